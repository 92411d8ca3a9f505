//! Decodes arbitrary bytes as a stored message. Decoding must succeed or fail without crashing.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| drop(hermod_engine::decode_buffered_message(
    &Bytes::copy_from_slice(data)
)));
