//! The loop: what one turn does, and what a turn must have done for the watchdog to be fed.

use core::mem::MaybeUninit;

use lifesign_core::dongle::Cause;
use lifesign_core::relay::{PortId, PortSet};
use lifesign_core::time::Instant;
use lifesign_firmware::dongle::{self, Pins};
use lifesign_firmware::store::Store;

use crate::board::{self, Board, Flash, PORTS};
use crate::{fault, kept};

/// Each port may be sending a message while the frames of all members wait, and an answer.
type Dongle = lifesign_firmware::Large<'static, PORTS, { 2 * PORTS + 2 }>;

/// Where the dongle lies: not on the stack, which has no room for it.
pub(crate) struct Place(MaybeUninit<Dongle>);

impl Place {
    /// Returns an empty place.
    pub(crate) const fn new() -> Self {
        Self(MaybeUninit::uninit())
    }
}

/// Runs the dongle, for ever.
pub(crate) fn run(place: &'static mut Place) -> ! {
    let Some(peripherals) = cortex_m::Peripherals::take() else { fault::interrupt() };
    let mut board = Board::start(peripherals.SYST);
    let now = board.now();
    let dongle = put(place, now);
    let mut store = open_store();
    dongle.load(&mut store);
    let (mut due, mut pins) = (now, Pins::default());
    loop {
        let has_ended = take_in(&mut board, dongle);
        let now = board.now();
        let seen = look(&board);
        // A byte in the middle of a message changes nothing but the message.
        if has_ended || now.has_reached(due) || seen != pins {
            pins = seen;
            dongle.handle_timeout(pins, now);
            // Before flash is erased, which would make a pulse longer.
            board.set_lines(dongle.lines().bits());
            dongle.save(&mut store, now);
            board.set_leds(if board::HAS_ONE_LED {
                dongle.single_led(now).into()
            } else {
                dongle.leds(now).bits()
            });
            due = dongle.poll_timeout();
        }
        let sending = give_out(&mut board, dongle);
        // Only here, behind everything that a turn does: whatever hangs, hangs before.
        board.feed(now);
        board.sleep(due, sending);
    }
}

/// Puts the dongle into its place. A function of its own, as is the next: what they need of the
/// stack they need one after the other.
#[inline(never)]
fn put(place: &'static mut Place, now: Instant) -> &'static mut Dongle {
    let cause = match kept::take_mark() {
        Some(kept::Fault::Watchdog) => Cause::Watchdog,
        Some(_) => Cause::Fault,
        None => board::cause(),
    };
    let on = dongle::Board { name: board::NAME, cause };
    let ring = kept::ring();
    place.0.write(Dongle::idle(on, ring, board::seed(), now))
}

#[inline(never)]
fn open_store() -> Store<Flash> {
    Store::open(Flash)
}

/// Returns what the pins say.
fn look(board: &Board) -> Pins {
    let bits = board.lines();
    let lines = PortId::all().filter(|port| bits >> port.number() & 1 == 1);
    Pins { unlocked: board.is_unlocked(), lines: lines.fold(PortSet::EMPTY, PortSet::with) }
}

/// Gives the dongle what has come in, and returns whether a message may have ended.
fn take_in(board: &mut Board, dongle: &mut Dongle) -> bool {
    let (mut has_ended, mut bytes) = (false, [0; board::BATCH]);
    for (port, id) in (0..PORTS).zip(PortId::all()) {
        let count = board.receive(port, &mut bytes);
        if let Some(bytes) = bytes.get(..count).filter(|bytes| !bytes.is_empty()) {
            has_ended |= bytes.contains(&0);
            // A promise counts from this moment, which must not be before its frame has come.
            dongle.handle_bytes(id, bytes, board.now());
            dongle.set_overruns(id, board.lost(port));
        }
    }
    has_ended
}

/// Sends as much as there is room for, and returns the ports that have more, one bit each.
fn give_out(board: &mut Board, dongle: &mut Dongle) -> u8 {
    let mut sending = PortSet::EMPTY;
    for (port, id) in (0..PORTS).zip(PortId::all()) {
        loop {
            let bytes = dongle.pending(id);
            if bytes.is_empty() {
                break;
            }
            let count = board.transmit(port, bytes);
            if count == 0 {
                sending = sending.with(id);
                break;
            }
            dongle.sent(id, count);
        }
    }
    sending.bits()
}
