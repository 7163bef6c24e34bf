//! The store in the Pico's flash, a W25Q16JV. The program runs from the same chip, so the processor
//! stands still while that is written: for up to 3 ms a page, and up to 400 ms a sector.

use cortex_m::interrupt;
use lifesign_firmware::store::Area;
use rp2040_flash::flash;

use super::feed;

/// The length of each of the two areas of the store, in bytes.
pub(in crate::board) const AREA_LEN: usize = 64 << 10;

/// Where the flash can be read.
const XIP: usize = 0x1000_0000;
const STORE: usize = 0x101e_0000;
const _: () = assert!(
    matches!(usize::from_str_radix(env!("STORE_START"), 10), Ok(STORE)),
    "build.rs must keep the image out of these sectors"
);
const SECTOR_LEN: u16 = 4096;
const PAGE_LEN: usize = 256;

/// Returns where `area` of the store begins.
pub(in crate::board) const fn area(area: Area) -> usize {
    match area {
        Area::First => STORE,
        Area::Second => STORE + AREA_LEN,
    }
}

#[expect(clippy::cast_possible_truncation, reason = "addresses have 32 bits")]
const fn in_flash(area: Area, offset: usize) -> u32 {
    (self::area(area) - XIP + offset) as u32
}

pub(in crate::board) fn erase(area: Area) {
    for offset in (0..AREA_LEN).step_by(SECTOR_LEN.into()) {
        feed();
        // SAFETY: nothing else reads the flash, since interrupts wait and neither DMA nor the
        // second core is used. The sector is the store's.
        interrupt::free(|_| unsafe {
            flash::flash_range_erase(in_flash(area, offset), SECTOR_LEN.into(), true);
        });
    }
}

/// Writes `bytes`, which lie within `area`. Ones leave the rest of a page as it is.
pub(in crate::board) fn program(area: Area, offset: usize, bytes: &[u8]) {
    let (mut rest, mut at) = (bytes.iter(), offset);
    while rest.len() > 0 {
        let (mut page, start) = ([0xff; PAGE_LEN], at - at % PAGE_LEN);
        page.iter_mut().skip(at - start).zip(&mut rest).for_each(|(to, from)| *to = *from);
        // SAFETY: as in `erase`; the page is in RAM.
        interrupt::free(|_| unsafe {
            flash::flash_range_program(in_flash(area, start), &page, true);
        });
        at = start + PAGE_LEN;
    }
}

/// Returns the number that the flash has from its maker; the RP2040 has none.
pub(super) fn unique_id() -> u64 {
    let mut id = [0; 8];
    // SAFETY: as in `erase`.
    interrupt::free(|_| unsafe { flash::flash_unique_id(&mut id, true) });
    u64::from_be_bytes(id)
}
