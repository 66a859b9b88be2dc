//! Frames log entries like other values (`frame.rs`), but compresses large ones. The names and URLs in the
//! commands of an entry resemble each other, and each byte is copied several times on its way to the disk.

use std::borrow::Cow;

use super::frame::{self, FrameCorruption, HEADER_BYTES};
use crate::compression;

/// Set in the stored number of a compressed entry.
const COMPRESSED: u64 = 1 << 63;
/// Smaller entries are not compressed: they contain few commands.
const MIN_COMPRESSED_BYTES: usize = 1024;

pub(super) fn encode(directory: u64, index: u64, entry: &[u8]) -> Vec<u8> {
    if entry.len() >= MIN_COMPRESSED_BYTES
        && let Some(compressed) = compression::compress(entry)
    {
        return frame::encode(directory, index | COMPRESSED, &compressed);
    }
    frame::encode(directory, index, entry)
}

/// Checks the entry that was stored as number `index`, and returns it.
pub(super) fn decode(directory: u64, index: u64, framed: &[u8]) -> Result<Cow<'_, [u8]>, FrameCorruption> {
    let payload = check(directory, index, framed)?;
    if !is_compressed(framed) {
        return Ok(Cow::Borrowed(payload));
    }
    // The checksum was right, so the size is the one that `encode` has written.
    let entry = compression::decompress(payload);
    entry.map(Cow::Owned).map_err(|_| FrameCorruption::Checksum)
}

/// Checks an entry without decompressing it, and returns its payload.
pub(super) fn check(directory: u64, index: u64, framed: &[u8]) -> Result<&[u8], FrameCorruption> {
    let flag = if is_compressed(framed) { COMPRESSED } else { 0 };
    frame::decode(directory, index | flag, framed).map_err(|error| match error {
        FrameCorruption::Number(number) => FrameCorruption::Number(number & !COMPRESSED),
        error => error,
    })
}

/// Size of a stored entry without compression. It decides when a snapshot is due, because each command takes
/// the same time at the next start, however small it is on disk.
pub(super) fn uncompressed_bytes(framed: &[u8]) -> u64 {
    let payload = framed.get(HEADER_BYTES..).unwrap_or_default();
    let size = compression::original_size(payload);
    match size.filter(|_| is_compressed(framed)) {
        Some(size) => (HEADER_BYTES + size) as u64,
        None => framed.len() as u64,
    }
}

fn is_compressed(framed: &[u8]) -> bool {
    frame::stored_number(framed).is_some_and(|number| number & COMPRESSED != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_entries_are_compressed_and_uncompressed_ones_are_readable() {
        let entry = b"/dubbo/com.shop.Cart/providers/".repeat(100);
        let stored = encode(7, 42, &entry);
        assert!(stored.len() < entry.len() / 10);
        assert_eq!(decode(7, 42, &stored).expect("the entry"), entry);
        assert_eq!(uncompressed_bytes(&stored), (HEADER_BYTES + entry.len()) as u64);
        assert_eq!(decode(7, 43, &stored), Err(FrameCorruption::Number(42)));
        assert_eq!(decode(8, 42, &stored), Err(FrameCorruption::Checksum));
        for plain in [&entry[..], b"small"] {
            let stored = frame::encode(7, 42, plain);
            assert_eq!(decode(7, 42, &stored).expect("the entry"), plain);
            assert_eq!(uncompressed_bytes(&stored), stored.len() as u64);
        }
        let random: Vec<u8> = (0..5000_u32)
            .map(|at| (at.wrapping_mul(2_654_435_761) >> 13) as u8)
            .collect();
        assert_eq!(decode(7, 1, &encode(7, 1, &random)).expect("the entry"), random);
    }
}
