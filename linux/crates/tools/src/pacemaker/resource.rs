//! The primitives of a CIB, with what they inherit from groups, clones, templates and defaults.

use core::ops::Range;
use std::collections::HashMap;

use lifesign_core::group::MAX_GROUPS;
use lifesign_host::config::MOST_SERVICES;
use lifesign_host::process::agent::pacemaker::replacement;

use super::pairs::Pairs;
use super::rule::Node;
use super::value;
use super::xml::Element;
use crate::import::account::{Remark, open, shown};

const MOST: usize = MAX_GROUPS * MOST_SERVICES;

/// On how many nodes a primitive runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Single,
    Everywhere,
    Promotable,
}

/// What a primitive becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Service,
    Address,
    Ping,
    /// `ethmonitor`.
    Carrier,
    Fence,
    /// Nothing, and a remark says why.
    Omitted,
}

#[derive(Debug)]
pub(super) struct Resource<'c> {
    pub(super) element: Element<'c>,
    pub(super) template: Option<Element<'c>>,
    /// The outermost group or clone around it, or else itself.
    pub(super) outer: Element<'c>,
    pub(super) class: &'c str,
    pub(super) provider: &'c str,
    pub(super) agent: &'c str,
    pub(super) parameters: Pairs<'c>,
    pub(super) meta: Pairs<'c>,
    pub(super) mode: Mode,
    pub(super) kind: Kind,
    pub(super) is_stopped: bool,
}

#[derive(Debug, Default)]
pub(super) struct Resources<'c> {
    pub(super) all: Vec<Resource<'c>>,
    /// Pacemaker's groups, with their members.
    pub(super) groups: Vec<(Element<'c>, Range<usize>)>,
    /// What an id stands for: one resource with its primitives, or several for a template or tag.
    by_id: HashMap<&'c str, Vec<Range<usize>>>,
}

impl<'c> Resources<'c> {
    pub(super) fn read(top: Element<'c>, nodes: &[Node<'c>]) -> Self {
        let mut resources = Self::default();
        for element in top.parts("resources").flat_map(Element::children) {
            resources.add(&[element], top, nodes);
        }
        for tag in top.parts("tags").flat_map(|it| it.parts("tag")) {
            let members = tag.parts("obj_ref").flat_map(|it| resources.meant(it, it.id()));
            resources.by_id.insert(tag.id(), members.collect());
        }
        if resources.all.len() > MOST {
            top.leave(&format!("it has more than {MOST} resources"));
        }
        resources
    }

    /// Returns the resources that `element` means by `id`, each as the indices of its primitives.
    pub(super) fn meant(&self, element: Element<'c>, id: &str) -> Vec<Range<usize>> {
        let found = self.by_id.get(id);
        if found.is_none() {
            element.note(open("These name a resource that does not exist: look for a typo."));
        }
        let is_affordable =
            |all: &&Vec<Range<usize>>| element.spend(all.iter().map(Range::len).sum());
        found.filter(is_affordable).cloned().unwrap_or_default()
    }

    /// Adds the first of `line`, in which the groups and clones around it follow.
    fn add(&mut self, line: &[Element<'c>], top: Element<'c>, nodes: &[Node<'c>]) {
        let (element, first) = (line[0], self.all.len());
        match element.tag() {
            _ if first > MOST => return,
            "primitive" => {
                let resource = Resource::read(line, top, nodes);
                if let Some(template) = resource.template {
                    self.by_id.entry(template.id()).or_default().push(first..first + 1);
                }
                self.all.push(resource);
            }
            "group" | "clone" | "master" => {
                element
                    .take()
                    .children()
                    .for_each(|it| self.add(&[&[it], line].concat(), top, nodes));
            }
            "bundle" => element.leave("lifesign has no bundles"),
            _ => return,
        }
        let members = first..self.all.len();
        self.groups.extend((element.tag() == "group").then(|| (element, members.clone())));
        self.by_id
            .insert(element.id(), Some(members).into_iter().filter(|it| !it.is_empty()).collect());
    }
}

impl<'c> Resource<'c> {
    fn read(line: &[Element<'c>], top: Element<'c>, nodes: &[Node<'c>]) -> Self {
        let element = line[0].take();
        let template = element.get_if("template", |id| top.find(id)).map(Element::take);
        let owners = || [element].into_iter().chain(template).chain(line[1..].iter().copied());
        let [class, provider, agent] = ["class", "provider", "type"]
            .map(|name| template.unwrap_or(element).get(name).unwrap_or_default());
        let meta = Pairs::of(owners().chain(top.parts("rsc_defaults")), "meta_attributes");
        let is_stopped =
            meta.get_if("target-role", |it| it.eq_ignore_ascii_case("stopped").then_some(()));
        let mut resource = Self {
            element,
            template,
            class,
            provider,
            agent,
            meta,
            outer: line[line.len() - 1],
            parameters: Pairs::on_nodes(owners(), "instance_attributes", nodes),
            mode: Mode::Single,
            kind: match (class, agent) {
                ("stonith", _) => Kind::Fence,
                ("ocf", "IPaddr" | "IPaddr2" | "IPv6addr") => Kind::Address,
                ("ocf", "ping" | "pingd") => Kind::Ping,
                ("ocf", "ethmonitor") => Kind::Carrier,
                _ => Kind::Service,
            },
            is_stopped: is_stopped.is_some(),
        };
        if matches!(resource.outer.tag(), "clone" | "master") {
            resource.mode = resource.mode_of_clone();
        }
        resource.judge();
        resource
    }

    fn mode_of_clone(&self) -> Mode {
        let count = |names: &[&str]| self.meta.any(names, value::score).unwrap_or(1);
        let is_on = |name| self.meta.get_if(name, value::boolean) == Some(true);
        let is_promotable = is_on("promotable") || self.outer.tag() == "master";
        let is_unique = is_on("globally-unique") || count(&["clone-node-max"]) > 1;
        if is_promotable && count(&["promoted-max", "master-max"]) > 1 {
            self.outer.leave("it is promoted on several nodes, and a group has one holder");
        } else if !is_promotable && self.meta.peek("clone-max").is_some_and(|it| it.value == "1") {
            self.meta.get("clone-max");
            return Mode::Single;
        } else if self.kind == Kind::Address {
            self.outer.leave("a virtual IP has one holder, and this one is cloned");
        } else if is_unique && self.kind == Kind::Service {
            self.outer.leave("lifesign has no clones whose instances differ");
        }
        if is_promotable { Mode::Promotable } else { Mode::Everywhere }
    }

    /// Refuses or omits a service that lifesign does not run.
    fn judge(&mut self) {
        const PROMOTABLE: [&str; 6] =
            ["drbd", "pgsql", "pgsqlms", "redis", "conntrackd", "Stateful"];
        let (element, agent) = (self.element, shown(self.agent));
        match (self.class, self.agent) {
            _ if self.kind != Kind::Service || self.is_stopped => {}
            _ if self.is("remote") || self.meta.peek("remote-node").is_some() => {
                element.leave("lifesign has no remote or guest nodes");
            }
            ("ocf", "controld" | "o2cb" | "clvm" | "clvmd" | "lvmlockd") | (_, "dlm") => {
                element.leave(
                    "it is part of a lock manager, which only two nodes can have, as in gfs2.md",
                );
            }
            (_, "mysql" | "mariadb") if self.mode == Mode::Promotable => {
                element
                    .leave("lifesign promotes no MySQL; mariadb.md has one on a disk that moves");
            }
            (_, name) if self.mode == Mode::Promotable && !PROMOTABLE.contains(&name) => {
                element.leave(&format!(
                    "{agent} is promoted by node attributes, which lifesign lacks"
                ));
            }
            ("ocf", "IPsrcaddr") => {
                let ip = self.parameters.get("ipaddress").unwrap_or("ADDRESS");
                self.omit(open(&format!(
                    "IPsrcaddr is left out, as it would cost the node its default route. In its \
                     group, write routes = [\"default via GATEWAY src {} prepend\"].",
                    shown(ip)
                )));
            }
            ("ocf", name) => {
                if let Some(instead) = replacement(name) {
                    self.omit(open(&format!(
                        "{agent} needs Pacemaker, and is left out: {instead}."
                    )));
                }
            }
            ("systemd" | "lsb" | "service" | "heartbeat", _) => {}
            (class, _) => {
                let what = format!("lifesign has no agents of the class {:?}", shown(class));
                element.fault(&what, "make it a `systemd` or `ocf` resource first");
            }
        }
    }

    pub(super) fn omit(&mut self, remark: Remark<'_>) {
        self.element.set_aside(remark);
        self.kind = Kind::Omitted;
    }

    /// Returns whether it has this OCF agent.
    pub(super) fn is(&self, agent: &str) -> bool {
        (self.class, self.agent) == ("ocf", agent)
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = Element<'c>> + use<'c> {
        let owners = [self.element].into_iter().chain(self.template);
        owners.flat_map(|it| it.parts("operations")).flat_map(|it| it.named("op"))
    }

    /// Takes the operations and options of what lifesign does by itself, at its own pace.
    pub(super) fn take_operations(&self) {
        for operation in self.operations() {
            let _replaced = ["name", "interval", "timeout", "role", "depth", "start-delay"]
                .map(|name| operation.take().get(name));
        }
        let _replaced =
            ["migration-threshold", "failure-timeout", "resource-stickiness", "clone-max"]
                .map(|name| self.meta.get(name));
    }

    /// Returns the node attribute in which it publishes its result, if it has one.
    pub(super) fn attribute(&self) -> Option<String> {
        let usual = match self.kind {
            Kind::Ping => "pingd".to_owned(),
            Kind::Carrier => format!("ethmonitor-{}", self.parameters.get("interface")?),
            _ => return None,
        };
        Some(self.parameters.get("name").map_or(usual, str::to_owned))
    }
}
