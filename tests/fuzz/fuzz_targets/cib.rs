//! Hands [`lifesign_system_tests::fuzz::cib`] to libFuzzer.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| lifesign_system_tests::fuzz::cib(input));
