//! The first server without a network: what is asked, written and refused.

use std::collections::VecDeque;

use lifesign_os::persist::with_ending;
use lifesign_test_runner::files::Folder;
use lifesign_test_runner::files::Image;

use super::super::plan::tests::server;
use super::*;

/// Knows beta, and hears nobody.
#[derive(Debug)]
struct Quiet;

impl Surroundings for Quiet {
    fn lookup(&self, name: &str) -> Vec<IpAddr> {
        if name == "beta" { vec![[10, 77, 0, 2].into()] } else { Vec::new() }
    }

    fn name_of(&self, _: IpAddr) -> Option<String> {
        None
    }

    fn holder_of(&self, _: IpAddr, _: &str) -> Result<Option<String>, String> {
        Err("not permitted".to_owned())
    }
}

/// Gives these answers, one after the other, and agrees to nothing.
#[derive(Default)]
struct Scripted {
    answers: VecDeque<&'static str>,
    is_there: bool,
    said: Vec<String>,
}

impl Scripted {
    fn with(answers: &[&'static str]) -> Self {
        Self { answers: answers.iter().copied().collect(), is_there: true, said: Vec::new() }
    }
}

impl Administrator for Scripted {
    fn is_there(&self) -> bool {
        self.is_there
    }

    fn ask(&mut self, question: &Question) -> Option<String> {
        self.said.push(format!("{}?", question.text));
        self.answers.pop_front().map(str::to_owned)
    }

    fn agrees(&mut self, question: &str) -> bool {
        self.said.push(question.to_owned());
        false
    }

    fn say(&mut self, text: &str) {
        self.said.push(text.to_owned());
    }
}

fn places(folder: &Folder) -> Places {
    let [file, key_file] = ["lifesign.toml", "lifesign/key"].map(|name| folder.path.join(name));
    Places { file: Some(file), key_file, may_replace: false }
}

fn begin(given: &Given, places: &Places, own: &Facts, by: &mut Scripted) -> Result<(), String> {
    let span = Duration::from_millis(600_000);
    run(given, places, span, (own, &Quiet), by).map_err(|error| error.to_string())
}

fn alpha() -> Facts {
    server("alpha", &[("eth0", "10.77.0.1", 24)])
}

#[test]
fn three_answers_make_settings_and_a_key() {
    let folder = Folder::new("init-first");
    let places = places(&folder);
    let mut by = Scripted::with(&["gamma", "beta", "10.78.0.1", "10.77.0.100", "10.77.0.9"]);
    begin(&Given::default(), &places, &alpha(), &mut by).unwrap();
    let file = places.file.as_ref().unwrap();
    let settings = Config::load(file).unwrap();
    assert!(KeyFile::load(&places.key_file).is_ok());
    let plan = Plan::of(&settings, "beta").unwrap();
    assert_eq!(plan.names, ["beta", "alpha"]);
    assert_eq!(plan.service, ([10, 77, 0, 100].into(), 24));
    let questions: Vec<&String> = by.said.iter().filter(|line| line.ends_with('?')).collect();
    assert_eq!(questions.len(), 5, "a wrong answer is asked for again: {questions:?}");
    let said = by.said.join("\n");
    for part in [
        "This node is alpha: 10.77.0.1/24 on eth0",
        "  no address is known for gamma: write gamma=ADDRESS",
        "SAFE: no two nodes can answer for one virtual IP",
        "Offer this configuration and the key to beta and tiebreak over the network, for 10 \
         minutes",
        "scp -p ",
        "ssh root@10.77.0.9 'cat > /etc/lifesign-witness.toml'",
        "lifesign status",
    ] {
        assert!(said.contains(part), "{part} is not in\n{said}");
    }
    let again = begin(&Given::default(), &places, &alpha(), &mut Scripted::with(&[]));
    assert!(again.unwrap_err().contains("lifesign.toml: file exists; --force replaces it"));
    let anew = Places { may_replace: true, ..places };
    let given = Given {
        peer: Some("beta".to_owned()),
        address: Some("10.77.0.101".to_owned()),
        witness: Some("nobody".to_owned()),
        offer: None,
    };
    begin(&given, &anew, &alpha(), &mut Scripted::default()).unwrap();
    let old = fs::read_to_string(with_ending(anew.file.as_ref().unwrap(), ".old")).unwrap();
    assert!(old.contains("10.77.0.100/24"), "{old}");
}

#[test]
fn whatever_is_missing_or_wrong_is_one_line_and_nothing_is_written() {
    let folder = Folder::new("init-wrong");
    let places = places(&folder);
    let given = |peer: &str, address: &str| Given {
        peer: Some(peer.to_owned()),
        address: Some(address.to_owned()),
        ..Given::default()
    };
    let lent = server("alpha", &[]);
    let unnamed = server("localhost", &[("eth0", "10.77.0.1", 24)]);
    let mut absent = Scripted::default();
    for (given, own, why) in [
        (
            Given::default(),
            alpha(),
            "not a terminal, so no questions can be asked: answer with --peer, --address and \
             --witness",
        ),
        (
            given("beta", "10.77.0.100"),
            alpha(),
            "not a terminal, so no questions can be asked: answer with --witness",
        ),
        (given("beta", "10.77.0.100"), lent, "no address on an Ethernet interface that is up"),
        (given("beta", "10.77.0.100"), unnamed, "hostnamectl set-hostname"),
    ] {
        let said = begin(&given, &places, &own, &mut absent).unwrap_err();
        assert!(said.contains(why) && said.lines().count() == 1, "{said}");
    }
    let witness = Some("nobody".to_owned());
    for (peer, address, why) in [
        ("beta", "10.79.0.1", "--address 10.79.0.1: 10.79.0.1 is in no network of this node"),
        ("10.77.0.2", "10.77.0.100", "write --peer NAME=ADDRESS"),
    ] {
        let given = Given { witness: witness.clone(), ..given(peer, address) };
        let said = begin(&given, &places, &alpha(), &mut absent).unwrap_err();
        assert!(said.contains(why) && said.lines().count() == 1, "{said}");
    }
    let silent = begin(&Given::default(), &places, &alpha(), &mut Scripted::with(&["beta"]));
    assert_eq!(silent.unwrap_err(), "no answer; nothing was written");
    assert_eq!(fs::read_dir(&folder.path).unwrap().count(), 0);
}

#[test]
fn a_quorum_disk_is_an_answer_and_is_prepared() {
    let (folder, image) = (Folder::new("init-disk"), Image::new("init", 1 << 20));
    let (places, answer) = (places(&folder), format!("disk={}", image.0.display()));
    let mut by = Scripted::with(&["beta", "10.77.0.100", "disk", "disk=/dev/null", answer.leak()]);
    begin(&Given::default(), &places, &alpha(), &mut by).unwrap();
    let said = by.said.join("\n");
    assert!(
        said.contains("/dev/disk/by-id/") && said.contains("/dev/null is not a disk"),
        "{said}"
    );
    let settings = Config::load(places.file.as_ref().unwrap()).unwrap();
    assert_eq!(settings.quorum_disk_path(), Some(&*image.0));
    assert_eq!(quorum_disk::prepare(&image.0, &settings), Ok(quorum_disk::Prepared::Before));
}
