//! The dongle's real firmware in QEMU, and on an emulated Pico.

mod board;
mod cluster;
mod first_run;
mod pico;
mod relay;
mod reset;
