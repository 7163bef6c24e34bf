//! Boards in a directory that stands for a machine.

use lifesign_test_runner::files::Folder;

use super::*;

const DEVICE: &str = "dev/serial/by-id/usb-lifesign_dongle_e660-if00";

struct Machine(Folder);

impl Machine {
    fn new() -> Self {
        Self(Folder::new("flash"))
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
        let path = self.0.path.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, bytes).unwrap();
        path
    }

    fn plug(&self, disk: &str) -> PathBuf {
        self.write(&format!("sys/block/{disk}/device/vendor"), "RPI     \n");
        self.write(&format!("sys/block/{disk}/device/model"), "RP2             \n");
        self.write(&format!("dev/{disk}1"), "")
    }

    /// Has a board's drive mounted, twice.
    fn mount(&self, board: &str) -> PathBuf {
        self.plug("sdb");
        self.write("my pico/INFO_UF2.TXT", format!("UF2 Bootloader\r\nBoard-ID: {board}\r\n"));
        let line = format!("/dev/sdb1 {}/my\\040pico vfat rw 0 0\n", self.0.path.display());
        self.write("proc/self/mounts", line.repeat(2));
        self.0.path.join("my pico/LIFESIGN.UF2")
    }

    fn flash(&self, image: &[u8]) -> Result<PathBuf, FlashError> {
        flash(&self.0.path, &Drive::find(&self.0.path)?, Some(&self.write("image", image)))
    }

    fn refuses(&self, image: &[u8], words: &str) {
        let said = self.flash(image).unwrap_err().to_string();
        assert!(said.contains(words) && !said.contains('\n'), "{said}");
    }
}

fn image() -> Vec<u8> {
    let block = |number: u32| {
        let address = 0x1000_0000 + 256 * number;
        let head = [0x0a32_4655, 0x9e5d_5157, 0x2000, address, 256, number, 2, 0xe48b_ff56];
        let mut block = head.map(u32::to_le_bytes).concat();
        block.extend(b"lifesign dongle".repeat(number as usize));
        block.resize(508, 0);
        [block, 0x0ab1_6f30_u32.to_le_bytes().into()].concat()
    };
    [block(1), block(0)].concat()
}

#[test]
fn the_only_board_gets_the_image_and_is_waited_for() {
    let machine = Machine::new();
    machine.write("dev/serial/by-id/usb-lifesign_dongle_0123-if00", "");
    let copy = machine.mount("RPI-RP2");
    thread::scope(|scope| {
        let flashing = scope.spawn(|| machine.flash(&image()));
        while fs::read(&copy).ok() != Some(image()) {
            assert!(!flashing.is_finished());
            thread::yield_now();
        }
        let device = machine.write(DEVICE, "");
        assert_eq!(flashing.join().unwrap().unwrap(), device);
    });
}

#[test]
fn what_there_is_in_place_of_one_board_is_said() {
    let machine = Machine::new();
    machine.write("sys/block/sda/device/vendor", "ATA\n");
    machine.refuses(&image(), "no Pico in boot mode");
    machine.write(DEVICE, "");
    machine.refuses(&image(), "is a dongle already");
    machine.write("sys/bus/usb/devices/1-2/idVendor", "2e8a\n");
    machine.write("sys/bus/usb/devices/1-2/idProduct", "0005\n");
    machine.refuses(&image(), "\"1-2\" runs another firmware");
    let device = machine.plug("sdb");
    assert_eq!(Drive::find(&machine.0.path).unwrap(), Drive::Device(device));
    let copy = machine.mount("RP2350");
    machine.refuses(&image(), "not the drive of an RP2040");
    machine.plug("sdc");
    machine.refuses(&image(), "several boards");
    assert!(!copy.exists());
}

#[test]
fn an_image_that_is_cut_or_foreign_is_not_copied() {
    let machine = Machine::new();
    let copy = machine.mount("RPI-RP2");
    for len in [0, 511, 512, 1023] {
        machine.refuses(&image()[..len], "not a complete UF2 image");
    }
    for at in (0..47).chain(508..544) {
        let mut changed = image();
        changed[at] ^= 0x81;
        machine.refuses(&changed, "not a complete UF2 image");
    }
    assert!(!copy.exists());
}

#[test]
fn a_copy_that_breaks_off_is_no_success() {
    let machine = Machine::new();
    std::os::unix::fs::symlink("/dev/full", machine.mount("RPI-RP2")).unwrap();
    machine.refuses(&image(), "the board is unharmed");
}
