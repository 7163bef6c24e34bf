//! The Raspberry Pi Pico: an RP2040 at 125 MHz from a crystal. `linux/docs/dongle.md` has the pins.
//!
//! A reset line is active while its pin is high. Without power, in reset and in boot mode the chip
//! drives none of these pins, and pulls them down. GP15 stays free: the workaround for erratum
//! RP2040-E5 takes it, also in the boot ROM.

#[path = "rp2040/flash.rs"]
mod flash;
#[path = "rp2040/uart.rs"]
mod uart;
#[path = "rp2040/usb.rs"]
mod usb;

use core::cell::RefCell;

use cortex_m::interrupt::{self, Mutex};
use cortex_m::peripheral::NVIC;
use lifesign_core::dongle::Cause;
use rp2040_hal::fugit::MicrosDurationU32;
use rp2040_hal::gpio::{OutputDriveStrength, PinState, Pins};
use rp2040_hal::watchdog::ScratchRegister;
use rp2040_hal::{Clock, Sio, Timer, Watchdog, clocks, pac};

pub(super) use self::flash::{AREA_LEN, area, erase, program};
pub(super) use self::usb::{follow_vbus, is_due as is_usb_due};
use super::{Interrupt, Vector, port};

pub(super) const NAME: &str = "rp2040";
pub(super) const PORTS: usize = 3;
/// The port that is USB; those before it are the UARTs.
pub(super) const USB: usize = 2;
pub(super) const CLOCK_KHZ: u32 = 125_000;
pub(super) const INTERRUPTS: usize = 32;

const CRYSTAL_MHZ: u8 = 12;
/// Erasing a sector takes up to 400 ms.
const WATCHDOG_TIMEOUT: MicrosDurationU32 = MicrosDurationU32::millis(1000);
/// Marks the watchdog as started here. The boot ROM uses it too, to start a new image.
const STARTED_HERE: u32 = u32::from_le_bytes(*b"life");

/// The pins that [`start`] sets up, as bits of the SIO.
const FIRST_LINE: u32 = 18;
const LINES: u32 = 0b111 << FIRST_LINE;
const UNLOCK: u32 = 1 << 22;
/// The board connects it to the 5 V of its USB socket, by a divider.
const VBUS: u32 = 1 << 24;
const LED: u32 = 1 << 25;

const PORT_INTERRUPTS: [Interrupt; PORTS] = [
    Interrupt(pac::Interrupt::UART0_IRQ as u16),
    Interrupt(pac::Interrupt::UART1_IRQ as u16),
    Interrupt(pac::Interrupt::USBCTRL_IRQ as u16),
];

#[unsafe(link_section = ".boot2")]
#[used]
static BOOT2: [u8; 256] = rp2040_boot2::BOOT_LOADER_W25Q080;

static WATCHDOG: Driver<Watchdog> = Driver::new();
static CAUSE: Driver<Cause> = Driver::new();

/// A part of the HAL, once it is set up.
struct Driver<T>(Mutex<RefCell<Option<T>>>);

impl<T> Driver<T> {
    const fn new() -> Self {
        Self(Mutex::new(RefCell::new(None)))
    }

    fn set(&self, driver: T) {
        interrupt::free(|section| self.0.borrow(section).replace(Some(driver)));
    }

    /// Uses it while interrupts wait.
    fn with<R>(&self, work: impl FnOnce(&mut T) -> R) -> Option<R> {
        interrupt::free(|section| self.0.borrow(section).try_borrow_mut().ok()?.as_mut().map(work))
    }
}

/// Returns the registers, for what faults and the loop do with one access each.
fn registers() -> pac::Peripherals {
    // SAFETY: only `start` hands them to drivers. Everybody else reads, writes a register that
    // sets or clears bits at once, or one of USB, which only the loop touches.
    unsafe { pac::Peripherals::steal() }
}

/// Makes the reset lines inactive and starts watchdog, clocks and ports.
#[inline(never)]
pub(super) fn start() {
    let mut chip = registers();
    let resets = &mut chip.RESETS;
    let pins = Pins::new(chip.IO_BANK0, chip.PADS_BANK0, Sio::new(chip.SIO).gpio_bank0, resets);
    for mut line in [
        pins.gpio18.into_push_pull_output_in_state(PinState::Low).into_dyn_pin(),
        pins.gpio19.into_push_pull_output_in_state(PinState::Low).into_dyn_pin(),
        pins.gpio20.into_push_pull_output_in_state(PinState::Low).into_dyn_pin(),
    ] {
        line.set_drive_strength(OutputDriveStrength::TwelveMilliAmps);
    }
    pins.gpio22.into_pull_down_input();
    pins.gpio24.into_floating_input();
    pins.gpio25.into_push_pull_output_in_state(PinState::Low);

    // Before the crystal, which may not start.
    let mut watchdog = start_watchdog(chip.WATCHDOG);
    let crystal_hz = u32::from(CRYSTAL_MHZ) * 1_000_000;
    let Ok(clocks) = clocks::init_clocks_and_plls(
        crystal_hz,
        chip.XOSC,
        chip.CLOCKS,
        chip.PLL_SYS,
        chip.PLL_USB,
        resets,
        &mut watchdog,
    ) else {
        restart()
    };
    WATCHDOG.set(watchdog);
    Timer::new(chip.TIMER, resets, &clocks);

    let rate = clocks.peripheral_clock.freq();
    uart::FIRST.start(
        chip.UART0,
        (pins.gpio0.reconfigure(), pins.gpio1.reconfigure()),
        rate,
        resets,
    );
    uart::SECOND.start(
        chip.UART1,
        (pins.gpio4.reconfigure(), pins.gpio5.reconfigure()),
        rate,
        resets,
    );
    usb::start(chip.USBCTRL_REGS, chip.USBCTRL_DPRAM, clocks.usb_clock, resets);
}

fn start_watchdog(registers: pac::WATCHDOG) -> Watchdog {
    let reason = registers.reason().read();
    let mut watchdog = Watchdog::new(registers);
    let is_ours = watchdog.read_scratch(ScratchRegister::Scratch0) == STARTED_HERE;
    CAUSE.set(match reason.bits() {
        0 => Cause::Power,
        _ if is_ours && reason.timer().bit() => Cause::Watchdog,
        _ => Cause::Software,
    });
    watchdog.write_scratch(ScratchRegister::Scratch0, STARTED_HERE);
    watchdog.enable_tick_generation(CRYSTAL_MHZ);
    watchdog.start(WATCHDOG_TIMEOUT);
    watchdog
}

/// Lets port `port` interrupt.
pub(super) fn start_port(port: usize) {
    if let Some(interrupt) = PORT_INTERRUPTS.get(port) {
        // SAFETY: no critical section relies on the mask, and the handler is in the table.
        unsafe { NVIC::unmask(*interrupt) };
    }
}

/// Has port `port` served, so that it begins to send.
pub(super) fn pend(port: usize) {
    match PORT_INTERRUPTS.get(port) {
        Some(interrupt) if port != USB => NVIC::pend(*interrupt),
        _ => usb::make_due(),
    }
}

/// Serves `port`: what came goes to `receive`, what is to go comes from `send`. Returns whether a
/// byte was lost.
pub(super) fn exchange(
    port: usize,
    receive: impl FnMut(u8),
    send: impl FnMut() -> Option<u8>,
) -> bool {
    match port {
        0 => uart::FIRST.exchange(receive, send),
        1 => uart::SECOND.exchange(receive, send),
        _ => {
            usb::exchange(receive, send);
            false
        }
    }
}

/// Returns the microseconds since the start, in 32 bits.
pub(super) fn counter() -> u32 {
    registers().TIMER.timerawl().read().bits()
}

pub(super) fn feed() {
    WATCHDOG.with(|watchdog| watchdog.feed());
}

/// Resets the chip by its watchdog. The processor's own reset would leave the pins as they are.
pub(super) fn restart() -> ! {
    loop {
        registers().WATCHDOG.ctrl().write(|it| it.trigger().set_bit());
    }
}

pub(super) fn cause() -> Cause {
    CAUSE.with(|cause| *cause).unwrap_or(Cause::Unknown)
}

/// Makes exactly the reset lines `lines` active, one bit for each port.
pub(super) fn set_lines(lines: u8) {
    set_pins(LINES, u32::from(lines) << FIRST_LINE);
}

/// Returns which reset lines are active, as the pins say.
pub(super) fn lines() -> u8 {
    let [lines, ..] = ((Sio::read_bank0() & LINES) >> FIRST_LINE).to_le_bytes();
    lines
}

pub(super) fn set_leds(leds: u8) {
    set_pins(LED, if leds == 0 { 0 } else { LED });
}

fn set_pins(pins: u32, high: u32) {
    let sio = registers().SIO;
    // SAFETY: any set of pins is a value of this register.
    sio.gpio_out_clr().write(|it| unsafe { it.bits(pins & !high) });
    // SAFETY: as above.
    sio.gpio_out_set().write(|it| unsafe { it.bits(pins & high) });
}

pub(super) fn is_unlocked() -> bool {
    Sio::read_bank0() & UNLOCK != 0
}

/// Returns bits that differ from board to board, and by the ring oscillator from start to start.
pub(super) fn seed() -> u64 {
    (0..u64::BITS).fold(flash::unique_id(), |seed, bit| {
        cortex_m::asm::delay(100);
        seed ^ u64::from(registers().ROSC.randombit().read().randombit().bit()) << bit
    })
}

#[expect(clippy::indexing_slicing, reason = "the compiler evaluates it")]
pub(super) const fn vectors(none: Vector) -> [Vector; INTERRUPTS] {
    let mut table = [none; INTERRUPTS];
    table[pac::Interrupt::UART0_IRQ as usize] = port::<0>;
    table[pac::Interrupt::UART1_IRQ as usize] = port::<1>;
    table[pac::Interrupt::USBCTRL_IRQ as usize] = usb::make_due;
    table
}
