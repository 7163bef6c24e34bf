//! What the agent does before it sends a command. The simulator plays the commands.

use std::fs::File;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;

use lifesign_test_runner::files::Folder;
use lifesign_test_runner::needs;

use super::*;

#[test]
fn keys_tell_clusters_groups_nodes_and_turns_apart() {
    let key = |cluster, group, node, token| Owner::new(cluster, group).key(node, Token(token));
    let own = key("lab", "files", "alpha", 1);
    for other in [key("other", "files", "alpha", 1), key("lab", "mail", "alpha", 1), Key(0xabc)] {
        assert_ne!(other.of_group(), own.of_group());
    }
    for other in [key("lab", "files", "beta", 1), key("lab", "files", "alpha", 2)] {
        assert!(other != own && other.of_group() == own.of_group());
    }
}

#[test]
fn what_is_no_scsi_disk_is_said_to_be_none() {
    let check = |path| check(Path::new(path), Key(1));
    assert!(matches!(check("/dev/null"), Err(Error::Disk(Fault::Unsupported))));
    assert!(matches!(check("/dev/disk/by-id/wwn-0x0"), Err(Error::Gone)));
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
    let validated = validate(path, Key(1), true);
    let (while_claimed, after) = (start(), claim.map(drop).map(|()| start()));
    Command::new("losetup").arg("--detach").arg(path).status().unwrap();
    assert!(
        matches!(validated, Err(Error::Disk(Fault::Unsupported))),
        "it tries no claim: {validated:?}"
    );
    assert!(matches!(while_claimed, Err(Error::InUse)), "{while_claimed:?}");
    assert!(matches!(after, Ok(Err(Error::Disk(Fault::Unsupported)))), "{after:?}");
}

#[test]
fn a_stop_and_a_sweep_need_no_disk() {
    let disk = (Path::new("/dev/disk/by-id/wwn-0x0"), Owner::new("lab", "files"));
    run(Operation::Stop, disk, ("alpha", Token(1))).unwrap();
    assert!(matches!(
        run(Operation::Monitor, disk, ("alpha", Token(0))),
        Err(Error::Disk(Fault::Lost))
    ));
}
