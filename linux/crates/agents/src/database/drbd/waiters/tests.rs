//! Hosts as `/proc` and `/sys` show them. `tests/machines/drbd` has the real ones.

use lifesign_test_runner::files::Folder;

use super::*;

const KILL: u64 = 1 << 8;
const AIO: &str = "7f00-7f01 rw-s 00000000 00:12 31 /[aio] (deleted)\n";

struct Host(Folder);

impl Host {
    /// Has a killed writer and a killed `umount` on a suspended device, and an idle program.
    fn new(name: &str) -> Self {
        let host = Self(Folder::new(name));
        host.thread(2, "kthreadd) S", KERNEL_THREAD, 0);
        host.thread(3, "jbd2/drbd0-8) D", KERNEL_THREAD, 0);
        host.thread(4, "kworker/u2:1+flush-147:0) D", KERNEL_THREAD, 0);
        host.thread(5, "writer) D", 0, KILL);
        host.put("proc/5/task/5/maps", AIO);
        host.thread(6, "umount) D", EXITING, 0);
        host.thread(7, "idle) D (x) S", 0, 0);
        host.put("sys/devices/virtual/block/drbd0/inflight", "0 3\n");
        host.put("sys/devices/virtual/block/loop0/inflight", "1 0\n");
        assert_eq!(host.waiter(), None);
        host
    }

    fn put(&self, path: &str, text: &str) {
        let path = self.0.path.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn thread(&self, id: u32, name_and_state: &str, flags: u64, signals: u64) {
        let line =
            format!("{id} ({name_and_state} 1 1 1 0 -1 {flags} {}{signals} 0", "0 ".repeat(21));
        self.put(&format!("proc/{}/task/{id}/stat", id % 10), &line);
    }

    fn waiter(&self) -> Option<Waiter> {
        find(&self.0.path, 0).unwrap().pop_first()
    }
}

#[test]
fn whoever_sleeps_and_is_not_killed_may_wait() {
    for (name, flags, signals) in [
        ("dd", 0, 0),
        ("drbd-backup", 0, 1 << 14),
        ("nfsd", KERNEL_THREAD, KILL),
        ("kworker/u2:0+loop0", KERNEL_THREAD, 0),
    ] {
        let host = Host::new("drbd-sleepers");
        // A second thread of the idle program.
        host.thread(17, &format!("{name}) D"), flags, signals);
        assert_eq!(host.waiter(), Some(Waiter::Sleeper { id: 17, name: name.to_owned() }));
    }
}

#[test]
fn asynchronous_io_may_wait_without_a_sleeper() {
    let queue = |id, name: &str| Waiter::Queue { id, name: name.to_owned() };
    for (path, text, expected) in [
        ("proc/7/task/7/maps", AIO, queue(7, "idle) D (x")),
        ("proc/5/task/5/maps", RING, queue(5, "writer")),
        ("sys/module/nvmet/refcnt", "1", Waiter::Target("nvmet")),
        ("sys/module/scst/refcnt", "1", Waiter::Target("scst")),
    ] {
        let host = Host::new("drbd-queues");
        host.put(path, text);
        assert_eq!(host.waiter(), Some(expected));
    }
    for path in ["loop0/inflight", "drbd0/holders/dm-0"] {
        let host = Host::new("drbd-devices");
        host.put(&format!("sys/devices/virtual/block/{path}"), "0 1\n");
        assert!(matches!(host.waiter(), Some(Waiter::Device(_))), "{path}");
    }
}

#[test]
fn what_cannot_be_seen_may_wait() {
    let host = Host::new("drbd-unseen");
    (2..5).for_each(|id| host.thread(id, "program) S", 0, 0));
    assert_eq!(host.waiter(), Some(Waiter::Unseen));
    host.put("proc/7/task/7/stat", "7 (cut) S 1");
    assert!(matches!(find(&host.0.path, 0), Err(Error::File(..))));
}

#[test]
fn a_thread_of_this_kernel_is_read() {
    let path = fs::canonicalize("/proc/thread-self").unwrap();
    let thread = Thread::read(path).unwrap().unwrap();
    assert!(!thread.is_asleep && !thread.is_killed() && !thread.has(KERNEL_THREAD));
    assert!(!thread.has_queue().unwrap());
}
