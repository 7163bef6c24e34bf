//! What dongles store, and what they refuse.

use lifesign_core::dongle::settings::Settings as Stored;
use lifesign_core::dongle::{NotProvisioned, Signed};
use lifesign_host::config::Config;
use lifesign_lab::example::WITH_DONGLE;

use super::super::provision::{ProvisionOptions, Provisioning};
use super::*;
use crate::keygen::{self, Task};

/// Writes settings with a dongle, and a key file with `keys` keys, into `folder`.
pub(super) fn settings(folder: &Folder, keys: u8) -> Config {
    let key = folder.path.join("key");
    keygen::run(&key, Task::Create { may_replace: true }).unwrap();
    for _ in 1..keys {
        keygen::run(&key, Task::Add).unwrap();
    }
    let text = WITH_DONGLE.replace("DIRECTORY", &folder.path.to_string_lossy());
    Config::parse("web.toml", &text).unwrap_or_else(|mistakes| panic!("{mistakes}"))
}

pub(super) fn provision_options() -> ProvisionOptions {
    ProvisionOptions {
        ports: vec![(1, "alpha".to_owned()), (2, "beta".to_owned())],
        witness: None,
        resets: Vec::new(),
        pulse: Duration::from_millis(500),
    }
}

/// Accepts settings like a released dongle with the state `info` and the keys of `stored`.
fn taker(mut info: Info, mut stored: Option<Stored>) -> Other {
    Other::new(None, move |message| {
        let keyring = stored.as_ref().and_then(Stored::keyring);
        let control = keyring.map(|keyring| keyring.derive(dongle::PURPOSE));
        let decoded = dongle::decode::<Request>(message, control.as_ref());
        if decoded == Err(dongle::NotAMessage::Body) {
            return vec![encoded(&Reply::NotUnderstood)];
        }
        let Ok((request, sealed)) = decoded else {
            // Signed with an unknown key.
            return vec![encoded(&Reply::Provisioned(Err(NotProvisioned::Locked)))];
        };
        let reply = match request {
            Request::Info => Reply::Info(info.clone()),
            Request::Provision(provision) => {
                Reply::Provisioned(if info.lock == Lock::Locked && sealed == Signed::No {
                    Err(NotProvisioned::Locked)
                } else if provision.challenge != info.challenge {
                    Err(NotProvisioned::Challenge)
                } else {
                    let settings = provision.settings;
                    info.lock = Lock::Locked;
                    info.member = Some((settings.cluster, settings.me));
                    info.longest_promise_ms = settings.longest_promise_ms;
                    for (port, settings) in info.ports.iter_mut().zip(&settings.ports) {
                        port.name = settings.name.clone();
                        port.resets = settings.resets;
                    }
                    stored = Some(settings);
                    Ok(())
                })
            }
            _ => Reply::NotUnderstood,
        };
        vec![encoded(&reply)]
    })
}

fn provision(
    other: &Other,
    settings: &Config,
    options: &ProvisionOptions,
) -> Result<String, DongleError> {
    let plan = Provisioning::new(settings, options)?;
    let mut client = other.client();
    let info = client.info()?;
    plan.carry_out(&mut client, info)
}

#[test]
fn a_fresh_dongle_takes_settings_and_shows_them() {
    let folder = Folder::new("provision");
    let settings = settings(&folder, 3);
    let other = taker(fresh(), None);
    let plan = Provisioning::new(&settings, &provision_options()).unwrap();
    let explained = plan.explain(&fresh(), &other.device(), Some(9600));
    assert!(explained.contains("port 2    beta, reset by a pulse of 500 ms"), "{explained}");
    assert!(explained.contains("3 keys of the cluster, sent over this cable in clear text"));
    assert!(explained.contains("the dongle answers at 9600 baud"), "{explained}");
    let secret = std::fs::read_to_string(folder.path.join("key")).unwrap();
    let secrets = secret.split('"').filter(|text| text.len() == 64);
    assert!(secrets.clone().count() == 3 && secrets.clone().all(|it| !explained.contains(it)));
    let said = provision(&other, &settings, &provision_options()).unwrap();
    assert!(said.starts_with("The dongle is the witness dongle of cluster web."));
    assert!(said.contains("earlier"), "{said}");
    let info = other.client().info().unwrap();
    let state = DongleState::of(&info, &other.device(), Some(&settings));
    assert_eq!(state.faults, [""; 0]);
    let page = state.render(Page::PLAIN);
    assert!(page.contains("cluster   web (id "), "{page}");
    assert!(page.contains("as witness dongle, number 1"), "{page}");
    assert!(page.contains("     2 beta                   7        0"), "{page}");
    assert!(page.contains("  resets beta"), "{page}");
    let mut unwired = info;
    unwired.ports[1].resets = None;
    let state = DongleState::of(&unwired, &other.device(), Some(&settings));
    assert!(state.faults[0].contains("no reset line to beta"), "{:?}", state.faults);
    assert!(page.contains("boot number 3, after a reset by its watchdog"), "{page}");
    // The dongle accepts the present key, and also the one that will sign next.
    provision(&other, &settings, &provision_options()).unwrap();
    keygen::run(&folder.path.join("key"), Task::Sign(3)).unwrap();
    provision(&other, &settings, &provision_options()).unwrap();
}

#[test]
fn a_dongle_with_another_key_or_of_another_cluster_is_left_alone() {
    let folder = Folder::new("provision");
    let settings = settings(&folder, 1);
    let other = taker(fresh(), None);
    provision(&other, &settings, &provision_options()).unwrap();
    let elsewhere = Config { cluster: "mail".to_owned(), ..settings.clone() };
    let error = provision(&other, &elsewhere, &provision_options()).unwrap_err();
    assert_eq!(error.status(), 5);
    assert!(
        error.to_string().contains("hold its unlock pin (connect GP22 of a Pico, or PA0 of an"),
        "{error}"
    );
    let info = other.client().info().unwrap();
    let state = DongleState::of(&info, &other.device(), Some(&elsewhere));
    assert!(
        state.is_foreign && state.faults[0].starts_with("the dongle belongs to another cluster")
    );
    keygen::run(&folder.path.join("key"), Task::Create { may_replace: true }).unwrap();
    let error = provision(&other, &settings, &provision_options()).unwrap_err();
    assert_eq!(error.status(), 1);
    assert!(error.to_string().contains("it knows none of the keys in this key file"), "{error}");
    assert!(error.to_string().ends_with("is the witness dongle of cluster web."), "{error}");
}

#[test]
fn wishes_that_do_not_fit_the_settings_are_named() {
    let folder = Folder::new("provision");
    let settings = settings(&folder, 1);
    let refused = |change: &dyn Fn(&mut ProvisionOptions)| {
        let mut options = provision_options();
        change(&mut options);
        let error = Provisioning::new(&settings, &options).unwrap_err();
        assert_eq!(error.status(), 2);
        error.to_string()
    };
    let known = "there is no node \"gamma\"; known: alpha and beta";
    assert_eq!(refused(&|options| options.ports.push((3, "gamma".to_owned()))), known);
    assert_eq!(refused(&|options| options.resets.push("gamma".to_owned())), known);
    assert_eq!(refused(&|options| options.ports[1].0 = 1), "port 1 is given twice");
    assert_eq!(refused(&|options| options.ports[1].0 = 6), "ports are numbered from 1 to 5");
    assert_eq!(refused(&|options| options.ports[1].0 = 0), "ports are numbered from 1 to 5");
    assert_eq!(
        refused(&|options| options.ports.truncate(1)),
        "the dongle is to reset beta, but no port leads to that node: add --port N=beta"
    );
    assert_eq!(
        refused(&|options| options.witness = Some("quorum".to_owned())),
        "there is no witness \"quorum\"; known: dongle"
    );
    let pulse = "a pulse must last 10 ms to 3000 ms";
    assert_eq!(refused(&|options| options.pulse = Duration::from_millis(9)), pulse);
    std::fs::remove_file(folder.path.join("key")).unwrap();
    assert!(refused(&|_| {}).ends_with("key: no such file or directory"));
}

#[test]
fn what_is_stored_is_told_when_the_answer_is_lost() {
    let folder = Folder::new("provision");
    let settings = settings(&folder, 1);
    let stored = {
        let mut info = fresh();
        Other::dongle(move |request| match request {
            Request::Info => Some(Reply::Info(info.clone())),
            Request::Provision(provision) => {
                info.member = Some((provision.settings.cluster, provision.settings.me));
                info.longest_promise_ms = provision.settings.longest_promise_ms;
                for (port, settings) in info.ports.iter_mut().zip(&provision.settings.ports) {
                    port.name = settings.name.clone();
                }
                None
            }
            _ => None,
        })
    };
    assert!(provision(&stored, &settings, &provision_options()).is_ok());
    let liar = Other::dongle(|request| match request {
        Request::Provision(_) => Some(Reply::Provisioned(Ok(()))),
        _ => Some(Reply::Info(fresh())),
    });
    let error = provision(&liar, &settings, &provision_options()).unwrap_err();
    assert!(error.to_string().ends_with("The dongle has no configuration and forwards nothing."));
    let full = Other::dongle(|request| match request {
        Request::Provision(_) => Some(Reply::Provisioned(Err(NotProvisioned::Store))),
        _ => Some(Reply::Info(fresh())),
    });
    let error = provision(&full, &settings, &provision_options()).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("the dongle could not store the configuration; its journal in flash")
    );
    assert!(error.to_string().ends_with("The dongle has no configuration and forwards nothing."));
}

#[test]
fn keys_of_a_plan_are_not_shown() {
    let folder = Folder::new("provision");
    let plan = Provisioning::new(&settings(&folder, 1), &provision_options()).unwrap();
    assert_eq!(format!("{plan:?}"), "Provisioning { cluster: \"web\", .. }");
}
