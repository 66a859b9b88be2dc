//! The header of the PROXY protocol never claims more bytes than there are.

#![no_main]

use libfuzzer_sys::fuzz_target;
use orana_wire::proxy::{MAX_HEADER_BYTES, ProxyPreamble, decode};

fuzz_target!(|bytes: &[u8]| {
    match decode(bytes) {
        Ok(ProxyPreamble::Header(header)) => assert!(header.length <= bytes.len().min(MAX_HEADER_BYTES)),
        Ok(ProxyPreamble::Incomplete) => assert!(bytes.len() < MAX_HEADER_BYTES),
        Ok(ProxyPreamble::Absent) | Err(_) => {}
    }
});
