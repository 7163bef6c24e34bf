//! What keepalived.conf says to one node.

use std::collections::BTreeMap;

use lifesign_host::config::keepalived::{Fault, FaultExt, Place, Statement};
use lifesign_net::virtual_ip::MAX_ADDRESSES;

use super::check::{Check, Definitions, Tracking};
use super::command::Users;
use super::instance::{Instance, switch};
use super::keywords::REPEATED;
use super::notify::{Action, Owner};
use super::{File, balancer};
use crate::import::account::{Account, open, settled};
use crate::linux_ha::surroundings::Surroundings;

/// The part of a file that lifesign has counterparts for.
#[derive(Debug)]
pub(super) struct Node<'f> {
    pub(super) file: &'f File,
    pub(super) router_id: Option<&'f Statement>,
    pub(super) instances: Vec<Instance<'f>>,
    pub(super) sync_groups: Vec<SyncGroup<'f>>,
    /// Who gets mail, with the line.
    pub(super) mails: Vec<(&'f Place, &'f str)>,
    /// The lines of the virtual servers.
    pub(super) balancers: Vec<&'f Place>,
}

/// Instances that move together.
#[derive(Debug)]
pub(super) struct SyncGroup<'f> {
    pub(super) name: &'f str,
    pub(super) members: Vec<&'f str>,
    pub(super) checks: Vec<Check<'f>>,
    pub(super) actions: Vec<Action<'f>>,
    pub(super) alerts: bool,
    /// Whether the weights in its instances count.
    has_weights: bool,
}

/// What the instances of a file depend on.
#[derive(Debug)]
pub(super) struct Context<'f, 's> {
    pub(super) definitions: Definitions<'f>,
    pub(super) users: Users<'f, 's>,
    /// Whether mail is sent where nothing else is said.
    pub(super) alerts: bool,
}

impl<'f> Node<'f> {
    pub(super) fn read(file: &'f File, here: &dyn Surroundings, account: &mut Account) -> Self {
        let statements = &file.reading.statements;
        let all = |keyword| statements.iter().filter(move |it| it.keyword() == keyword);
        let (instances, sync_groups, mails, balancers) = Default::default();
        let mut node = Self { file, router_id: None, instances, sync_groups, mails, balancers };
        let definitions = Definitions::of(statements, account);
        let mut context = Context { definitions, users: Users::new(here), alerts: false };
        all("global_defs").for_each(|it| node.read_global(it, &mut context, account));
        for it in all("virtual_server") {
            it.take_whole();
            balancer::note_scripts(it, account);
            node.balancers.push(&it.place);
        }
        if let Some(it) = all("vrrp_instance").nth(MAX_ADDRESSES) {
            let what = format!("there can be {MAX_ADDRESSES} instances, and this is one more");
            account.fault(Fault::new(&it.place, what, "import one cluster at a time"));
            return node;
        }
        let mut named: BTreeMap<&str, Option<usize>> =
            all("vrrp_instance").map(|it| (it.peek(1), None)).collect();
        for it in all("vrrp_sync_group") {
            node.read_sync_group(it, &mut named, &context, account);
        }
        for it in all("vrrp_instance") {
            match named.remove(it.peek(1)) {
                None => account.set_aside(it, REPEATED),
                Some(sync) => {
                    let has_weights = sync.is_none_or(|at| node.sync_groups[at].has_weights);
                    node.instances.push(Instance::read(it, has_weights, &context, account));
                }
            }
        }
        let globals = all("global_defs").flat_map(Statement::inside);
        for it in globals.filter(|it| it.keyword() == "lvs_sync_daemon") {
            balancer::note_sync_daemon(it, &node.instances, account);
        }
        if node.instances.is_empty() {
            account.fault(match file.reading.unmatched.first() {
                Some((place, _)) => {
                    let what = "this matches no file, and there is no vrrp_instance without it";
                    Fault::new(place, what, "copy what keepalived.conf includes beside it")
                }
                None if !node.balancers.is_empty() => {
                    Fault::new(&file.place, "it only balances", "keep keepalived; see lvs.md")
                }
                None => Fault::new(
                    &file.place,
                    "this file has no vrrp_instance",
                    "give the path of keepalived.conf",
                ),
            });
        }
        node
    }

    fn read_global(
        &mut self,
        global: &'f Statement,
        context: &mut Context<'f, '_>,
        account: &mut Account,
    ) {
        global.take(0);
        for it in global.inside() {
            match it.keyword() {
                "router_id" => self.router_id = Some(it),
                "notification_email" => {
                    let bare = |(place, word): (_, &'f str)| (place, word.trim_matches(['[', ']']));
                    self.mails.extend(values(it).map(bare).filter(|it| !it.1.is_empty()));
                }
                "script_user" | "enable_script_security" => context.users.read(it, account),
                "smtp_alert" | "smtp_alert_vrrp" => context.alerts = switch(it),
                _ => {}
            }
        }
    }

    /// Reads a sync group. `named` has the instances, each with the index of its sync group.
    fn read_sync_group(
        &mut self,
        group: &'f Statement,
        named: &mut BTreeMap<&str, Option<usize>>,
        context: &Context<'f, '_>,
        account: &mut Account,
    ) {
        let (name, mut members) = (group.take_value(), Vec::new());
        let lists = group.inside().iter().filter(|it| it.keyword() == "group");
        for (place, member) in lists.flat_map(values) {
            match named.get_mut(member).filter(|sync| sync.is_none()) {
                Some(sync) => {
                    *sync = Some(self.sync_groups.len());
                    members.push(member);
                }
                None => account.note(place, member, NO_MEMBER),
            }
        }
        if members.is_empty() {
            return account
                .set_aside(group, settled("keepalived ignores a sync group without instances."));
        }
        let (mut alerts, mut has_weights) = (false, false);
        for it in group.inside() {
            match it.keyword() {
                "smtp_alert" => alerts = switch(it),
                "global_tracking" | "sync_group_tracking_weight" => {
                    it.take(0);
                    has_weights = true;
                }
                _ => {}
            }
        }
        let checks = Check::read_all(group, Tracking::Weighted, context, account);
        let actions = Action::read_all(group, Owner::Group, &context.users, account);
        self.sync_groups.push(SyncGroup { name, members, checks, actions, alerts, has_weights });
    }

    /// Returns the sync group of an instance.
    pub(super) fn sync_group(&self, instance: &Instance<'_>) -> Option<&SyncGroup<'f>> {
        self.sync_groups.iter().find(|sync| sync.members.contains(&instance.name))
    }
}

const NO_MEMBER: crate::import::account::Remark<'_> =
    open("This is no instance, or one of another sync group. keepalived ignores it, too.");

/// Takes a statement whose block is a list of words, and returns them with their lines.
fn values(list: &Statement) -> impl Iterator<Item = (&Place, &str)> {
    let lines = core::iter::once(list).chain(list.inside());
    lines.flat_map(|line| line.take_words().into_iter().map(|word| (&line.place, word))).skip(1)
}
