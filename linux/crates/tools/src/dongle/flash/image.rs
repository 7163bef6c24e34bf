//! The firmware as a UF2 file: where it is, and whether a board would take it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::FlashError;

const INSTALLED: &str = "/usr/lib/lifesign/lifesign-dongle-rp2040.uf2";
const BUILT: &str = "firmware/target/images/lifesign-dongle-rp2040.uf2";

const BLOCK_LEN: usize = 512;
const PAGE_LEN: u32 = 256;
const FLASH: u32 = 0x1000_0000;
/// The dongle's journal lies behind so many pages.
const MOST_PAGES: u32 = 0x1e00;
const MAGIC: [u32; 3] = [0x0a32_4655, 0x9e5d_5157, 0x0ab1_6f30];
const HAS_FAMILY: u32 = 0x2000;
const RP2040: u32 = 0xe48b_ff56;

/// Reads the image at `path`, or else the one that belongs to this program.
pub(super) fn load(path: Option<&Path>) -> Result<Vec<u8>, FlashError> {
    let path = path.map_or_else(own, Path::to_owned);
    if !path.is_file() {
        return Err(FlashError::NoImage(path));
    }
    let (mut bytes, most) = (Vec::new(), u64::from(MOST_PAGES) * BLOCK_LEN as u64);
    match File::open(&path).and_then(|file| file.take(most + 1).read_to_end(&mut bytes)) {
        Ok(_) if program(&bytes).is_some_and(|it| is_dongle(&it)) => Ok(bytes),
        Ok(_) => Err(FlashError::BadImage(path)),
        Err(error) => Err(FlashError::Open(path, error)),
    }
}

/// Returns the image of the source tree in which this program was built, or the package's.
fn own() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let tree = program.ancestors().find(|it| it.ends_with("target")).and_then(Path::parent);
    tree.map(|it| it.join(BUILT)).filter(|it| it.is_file()).unwrap_or_else(|| INSTALLED.into())
}

/// Returns what an image puts into the flash of an RP2040, if it is whole. The boot ROM ignores
/// wrong blocks without a word.
fn program(image: &[u8]) -> Option<Vec<u8>> {
    let (blocks, []) = image.as_chunks::<BLOCK_LEN>() else { return None };
    let count = u32::try_from(blocks.len()).ok()?;
    let mut pages = BTreeMap::new();
    for block in blocks {
        let words: Vec<u32> =
            block.as_chunks().0.iter().map(|it| u32::from_le_bytes(*it)).collect();
        let [first, second, HAS_FAMILY, address, PAGE_LEN, number, of, RP2040, .., last] =
            words[..]
        else {
            return None;
        };
        let is_placed = of == count && number < count && address == FLASH + number * PAGE_LEN;
        if [first, second, last] == MAGIC && is_placed {
            pages.insert(number, &block[32..][..PAGE_LEN as usize]);
        }
    }
    (pages.len() == blocks.len()).then(|| pages.into_values().flatten().copied().collect())
}

/// Another program could drive the reset lines.
fn is_dongle(program: &[u8]) -> bool {
    let mark = lifesign_core::dongle::PURPOSE;
    program.windows(mark.len()).any(|bytes| bytes == mark)
}
