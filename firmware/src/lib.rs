//! The dongle: a microcontroller on the serial ports of servers, which passes their heartbeats on,
//! is their witness, and has its hand on their reset lines.
//!
//! This library is all of it but the hardware. It decides nothing that the
//! [core](lifesign_core) has not decided already: relay, witness and resets are the core's, and the
//! same ones that daemons and quorum servers run.
//!
//! # The files, in reading order
//!
//! | file | what it is |
//! |---|---|
//! | [`dongle`] | bytes and moments in; bytes, lines and lights out |
//! | `dongle/request` | requests of people and servers, and what is answered |
//! | `dongle/saving` | what is loaded and saved, and when flash may be erased |
//! | `dongle/reset_lines` | which line leads to a server, and whether its pin follows |
//! | `dongle/setup`, `dongle/random` | checked settings; boot ids and challenges |
//! | [`store`] | what outlives a cut of power at any moment |
//! | [`events`] | the last 64 things that happened |
//! | [`lights`] | what the LEDs tell |
//! | [`clock`] | a counter of 32 bits, continued over its wraps |
//! | [`queue`] | bytes on their way between an interrupt and the loop |
//! | `main`, `turn` | the program: reset, and one turn of its loop |
//! | `board`, `board/*` | ports, clock, watchdog, lines, LEDs and store of each board |
//! | `fault`, `kept` | what is left of a fault, and where it outlives a reset |
//! | `build`, `uf2`, `stack` | builds images, and computes how deep the stack becomes |
//!
//! # Building
//!
//! ```text
//! firmware/build            images of all boards, in firmware/target/images
//! firmware/build --check    besides: clippy for the target
//! firmware/build --test     besides: the processor's own stories, in QEMU
//! cargo test                in firmware/: the library's stories, on the host
//! ```
//!
//! `firmware/build` names all that it needs. `linux/docs/dongle.md` has wiring and flashing.
//! `tests/pico` runs the Pico's image in an emulator.
//!
//! # Under QEMU
//!
//! ```text
//! qemu-system-arm -M mps2-an385 -kernel lifesign-dongle-mps2-an385.elf -display none \
//!     -trace led_change_intensity -qmp unix:qmp,server=on,wait=off \
//!     -chardev socket,id=p0,path=p0,server=on,wait=off -serial chardev:p0    (and so on, up to 5)
//! qemu-system-arm -M netduinoplus2 -kernel lifesign-dongle-stm32f405.elf ... (up to 3 ports)
//! ```
//!
//! Settings, starts and events outlive `system_reset`, not the emulator. On mps2-an385 the LEDs
//! `SCC LED0` to `SCC LED4` are the reset lines of ports 0 to 4; at each reset of the machine the
//! emulator itself shows all LEDs lit until the program's first instructions, which no pin would
//! do. On netduinoplus2 lines appear with `-d unimp` as writes to `GPIOB`, offset 0x18 (bits 29 to
//! 31 make lines 0 to 2 active, bits 13 to 15 let them go), the watchdog as writes to `I2S2ext`. A
//! peer that stops reading there stops the whole emulator, which on silicon it cannot.
#![no_std]
#![forbid(unsafe_code)]

#[cfg(test)]
extern crate std;

pub mod clock;
pub mod dongle;
pub mod events;
pub mod lights;
pub mod queue;
pub mod store;

use lifesign_core::stream::line_len;

/// The version of this firmware: major, minor, patch.
pub const VERSION: [u8; 3] = [0, 4, 0];

/// The longest frame that a [`Small`] dongle takes and passes on.
const SMALL_FRAME: usize = 320;
/// The longest frame there is.
const LARGE_FRAME: usize = lifesign_core::frame::MAX_FRAME_LEN;

/// A dongle for a chip with little memory: 4 servers and 8 groups. A frame that says more is passed
/// on and noted, but its sender gets no promise.
pub type Small<'r, const PORTS: usize, const SLOTS: usize> = dongle::Dongle<
    'r,
    PORTS,
    4,
    6,
    8,
    SLOTS,
    { line_len(SMALL_FRAME) },
    { line_len(SMALL_FRAME) - 2 },
>;

/// A dongle with room for the largest cluster, as on all boards here.
pub type Large<'r, const PORTS: usize, const SLOTS: usize> = dongle::Dongle<
    'r,
    PORTS,
    16,
    18,
    32,
    SLOTS,
    { line_len(LARGE_FRAME) },
    { line_len(LARGE_FRAME) - 2 },
>;
