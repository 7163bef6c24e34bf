//! The rules against a model of a disk after SPC-4, 5.13.

use std::fs::File;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;

use lifesign_test_runner::files::Folder;
use lifesign_test_runner::needs;

use super::*;

/// A change of the disk by others.
type Interference = fn(&mut Model);

#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    /// The key of each server, or zero.
    keys: [u64; 3],
    holder: Option<usize>,
    cannot_preempt: bool,
}

/// The disk for one server. Before its command with a certain number, something else happens.
struct View<'m>(&'m mut Model, usize, Option<(usize, Interference)>);

impl View<'_> {
    fn wait(&mut self) {
        if let Some((left, other)) = self.2.take() {
            self.2 = left.checked_sub(1).map(|left| (left, other));
            self.2.is_none().then(|| other(self.0));
        }
    }
}

impl Disk for View<'_> {
    fn keys(&mut self) -> Result<Keys, Error> {
        self.wait();
        let registered = self.0.keys.into_iter().filter(|key| *key != 0).map(Key::from).collect();
        Ok(Keys { holder: self.0.holder.map(|at| self.0.keys[at].into()), registered })
    }

    fn change(&mut self, change: Change) -> Result<(), Error> {
        self.wait();
        let (Model { keys, holder, cannot_preempt }, me) = (&mut *self.0, self.1);
        match change {
            Change::Register(key) => {
                keys[me] = key;
                holder.take_if(|holder| *holder == me && key == 0);
            }
            Change::Reserve(own) if keys[me] == own && holder.is_none_or(|it| it == me) => {
                *holder = Some(me);
            }
            Change::Preempt { .. } if *cannot_preempt => return Err(Error::Rejected),
            Change::Preempt { own, other } if keys[me] == own && keys.contains(&other) => {
                *holder = holder.map(|it| if keys[it] == other { me } else { it });
                keys.iter_mut().filter(|key| **key == other).for_each(|key| *key = 0);
            }
            Change::Reserve(_) | Change::Preempt { .. } => return Err(Error::Conflict),
        }
        Ok(())
    }
}

fn key(server: usize, token: u32) -> Key {
    Key::new(Owner::new("lab", "files"), ["alpha", "beta", "gamma"][server], Token(token))
}

fn start(disk: &mut Model, server: usize, token: u32) -> Result<(), Error> {
    take(&mut View(disk, server, None), key(server, token))
}

fn writers(disk: &Model) -> Vec<usize> {
    (0..3).filter(|at| disk.holder.is_none() || disk.keys[*at] != 0).collect()
}

#[test]
fn each_turn_has_one_writer() {
    let disk = &mut Model::default();
    // The third has died in the middle of its start.
    disk.keys[2] = key(2, 1).into();
    for (server, token) in [(0, 2), (1, 3), (1, 3), (1, 4), (0, 5)] {
        start(disk, server, token).unwrap();
        assert_eq!((writers(disk), disk.holder), (vec![server], Some(server)));
    }
}

/// The first server is paused before each of its commands, while others take the disk or try to.
#[test]
fn a_start_that_was_overtaken_leaves_one_writer() {
    let others: [Interference; 2] =
        [|disk| start(disk, 1, 9).unwrap(), |disk| disk.keys[1] = key(1, 9).into()];
    for (is_reserved, moment) in (0..14).map(|at| (at % 2 == 1, at / 2)) {
        for (other, has_mounted) in others.into_iter().zip([true, false]) {
            let disk = &mut Model::default();
            is_reserved.then(|| start(disk, 2, 1).unwrap());
            let view = &mut View(disk, 0, Some((moment, other)));
            let has_started = take(view, key(0, 2)).is_ok();
            let (has_met, writers) = (view.2.is_none(), writers(disk));
            let story = format!("{is_reserved} at {moment}: {disk:?}");
            assert!(!has_started || writers == [0], "{story}");
            assert!(has_started || !(has_met && has_mounted) || writers == [1], "{story}");
            // The mount of the third server is still there.
            assert!(!is_reserved || disk.holder.is_some(), "{story}");
        }
    }
}

#[test]
fn the_disk_of_another_cluster_or_group_is_left_alone() {
    let others = [("other", "files"), ("lab", "mail")].map(|(a, b)| Owner::new(a, b).trial_key());
    for foreign in others.map(u64::from).into_iter().chain([0xabc]) {
        for holder in [None, Some(1)] {
            let before = Model { keys: [0, foreign, 0], holder, ..Model::default() };
            let disk = &mut before.clone();
            assert!(matches!(start(disk, 0, 1), Err(Error::Foreign(key)) if key == foreign.into()));
            assert_eq!(*disk, before);
        }
    }
}

#[test]
fn a_disk_that_cannot_preempt_fails_the_first_start() {
    let disk = &mut Model { cannot_preempt: true, ..Model::default() };
    assert!(matches!(start(disk, 0, 1), Err(Error::NoPreemption)));
    assert_eq!((disk.keys, disk.holder), ([0; 3], None));
}

/// A claim by another program stands for a mount: the kernel has one mechanism for both.
#[test]
fn a_disk_that_is_in_use_here_is_not_registered_with() {
    let folder = Folder::new("disk");
    let image = folder.path.join("image");
    File::create(&image).unwrap().set_len(1 << 20).unwrap();
    needs::program("losetup");
    let made = Command::new("losetup").args(["--find", "--show"]).arg(&image).output().unwrap();
    if !made.status.success() {
        needs::skip("no loop device; run the tests as root");
    }
    let path = Path::new(str::from_utf8(&made.stdout).unwrap().trim());
    let claim = File::options().read(true).custom_flags(libc::O_EXCL).open(path);
    let start = || run(Operation::Start, (path, Owner::new("lab", "files")), ("alpha", Token(1)));
    let validated = validate(path, Owner::new("lab", "files"), true);
    let (while_claimed, after) = (start(), claim.map(drop).map(|()| start()));
    Command::new("losetup").arg("--detach").arg(path).status().unwrap();
    assert!(matches!(validated, Err(Error::Unsupported)), "it tries no claim: {validated:?}");
    assert!(matches!(while_claimed, Err(Error::InUse)), "{while_claimed:?}");
    assert!(matches!(after, Ok(Err(Error::Unsupported))), "{after:?}");
}

#[test]
fn a_stop_and_a_sweep_need_no_disk() {
    let disk = (Path::new("/dev/disk/by-id/wwn-0x0"), Owner::new("lab", "files"));
    run(Operation::Stop, disk, ("alpha", Token(1))).unwrap();
    assert!(matches!(run(Operation::Monitor, disk, ("alpha", Token(0))), Err(Error::Lost)));
}
