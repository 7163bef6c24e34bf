//! Writes the memory's layout of the board that is built for.

#![expect(clippy::panic, reason = "a build that cannot go on ends with a message")]

use std::env;
use std::fs;
use std::ops::Range;
use std::path::PathBuf;

/// Where a board's memory lies, in bytes.
struct Layout {
    flash: u32,
    flash_len: u32,
    /// The sectors that hold the settings, if they are in this flash.
    store: Option<Range<u32>>,
    /// What else the linker's script has to say.
    more: &'static str,
    /// The memory begins with the stack.
    stack: u32,
    stack_len: u32,
    data: u32,
    data_len: u32,
    /// The part of the memory that outlives a reset.
    kept: u32,
    kept_len: u32,
}

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is_target = env::var("CARGO_CFG_TARGET_OS").is_ok_and(|system| system == "none");
    if !is_target {
        return;
    }
    let has = |feature: &str| env::var_os(format!("CARGO_FEATURE_{feature}")).is_some();
    let boards = [
        ("BOARD_MPS2_AN385", MPS2_AN385),
        ("BOARD_RP2040", RP2040),
        ("BOARD_STM32F405", STM32F405),
    ];
    let mut chosen = boards.into_iter().filter(|(feature, _)| has(feature));
    let Some((_, layout)) = chosen.next() else { return };
    assert!(chosen.next().is_none(), "choose one board, not several");
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    let written = fs::write(out.join("memory.x"), layout.script())
        .and_then(|()| fs::write(out.join("device.x"), "/* vectors: board.rs */\n"));
    if let Err(error) = written {
        panic!("{}: {error}", out.display());
    }
    if let Some(store) = layout.store {
        println!("cargo::rustc-env=STORE_START={}", store.start);
    }
    println!("cargo::rustc-link-search={}", out.display());
}

/// The emulated board. Its two memories are as large as nobody needs; what outlives a reset lies
/// in the third, because the emulator writes the program's own memory anew at each reset.
const MPS2_AN385: Layout = Layout {
    flash: 0x0000_0000,
    flash_len: 1 << 20,
    store: None,
    more: "",
    stack: 0x2000_0000,
    stack_len: 64 << 10,
    data: 0x2001_0000,
    data_len: 64 << 10,
    kept: 0x2100_0000,
    kept_len: 2 << 10,
};

/// Flash can only be erased by sectors. Sector 0 holds the vector table, and the code begins with
/// sector 5. Sectors 3 (16 KiB) and 4 (64 KiB) hold the settings, and stay where they are in every
/// version of the firmware. The emulator keeps its store behind what outlives a reset.
const STM32F405: Layout = Layout {
    flash: 0x0800_0000,
    flash_len: 1 << 20,
    store: Some(0x0800_c000..0x0802_0000),
    more: "_stext = _store_end;",
    stack: 0x2000_0000,
    stack_len: 48 << 10,
    data: 0x2000_c000,
    data_len: 46 << 10,
    kept: 0x2001_7800,
    kept_len: 1 << 10,
};

/// The first 256 bytes of flash are the second stage of the boot loader. The last 128 KiB of the
/// Pico's 2 MiB hold the settings, in every version of the firmware. The boot ROM uses the memory
/// from 0x20040000 on.
const RP2040: Layout = Layout {
    flash: 0x1000_0100,
    flash_len: 0x1e_0000 - 0x100,
    store: Some(0x101e_0000..0x1020_0000),
    more: "MEMORY { BOOT2 : ORIGIN = 0x10000000, LENGTH = 0x100 }\n\
           SECTIONS { .boot2 ORIGIN(BOOT2) : { KEEP(*(.boot2)); } > BOOT2 }",
    stack: 0x2000_0000,
    stack_len: 128 << 10,
    data: 0x2002_0000,
    data_len: 127 << 10,
    kept: 0x2003_fc00,
    kept_len: 1 << 10,
};

impl Layout {
    /// Returns the linker's script: the stack below all else, so that a stack too deep leaves the
    /// memory and faults, and does not run into data.
    fn script(&self) -> String {
        let Self {
            flash,
            flash_len,
            store,
            more,
            stack,
            stack_len,
            data,
            data_len,
            kept,
            kept_len,
        } = self;
        let store = store.as_ref().map_or_else(String::new, |Range { start, end }| {
            format!("_store_start = {start:#x};\n_store_end = {end:#x};\n")
        });
        format!(
            "MEMORY\n{{\n\
             \x20 FLASH : ORIGIN = {flash:#x}, LENGTH = {flash_len:#x}\n\
             \x20 STACK : ORIGIN = {stack:#x}, LENGTH = {stack_len:#x}\n\
             \x20 RAM : ORIGIN = {data:#x}, LENGTH = {data_len:#x}\n\
             \x20 KEPT : ORIGIN = {kept:#x}, LENGTH = {kept_len:#x}\n\
             }}\n\
             _stack_start = ORIGIN(STACK) + LENGTH(STACK);\n\
             _stack_end = ORIGIN(STACK);\n\
             _kept_start = ORIGIN(KEPT);\n\
             _kept_end = ORIGIN(KEPT) + LENGTH(KEPT);\n\
             {store}{more}\n\
             _flash_start = ORIGIN(FLASH);\n\
             _flash_len = LENGTH(FLASH);\n\
             _data_len = LENGTH(RAM);\n"
        )
    }
}
