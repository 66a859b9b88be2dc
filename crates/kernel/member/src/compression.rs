//! Compresses log entries and messages between members.
//!
//! ```text
//!  u32 size without compression, little-endian | a block of LZ4, or a frame of Zstandard
//! ```
//!
//! A process registers all its interfaces before the next process does. So in a large entry the providers of
//! one service are further apart than the 64 KB in which LZ4 finds repetitions.

use std::io;

/// Zstandard takes longer to start. Blocks of snapshots are smaller: their names share templates already.
const MIN_ZSTANDARD_BYTES: usize = 320 << 10;
const ZSTANDARD_LEVEL: i32 = 1;
/// No block of LZ4 starts like this, because it would copy from before its start.
const ZSTANDARD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// `None` if the result would not be smaller.
pub(crate) fn compress(bytes: &[u8]) -> Option<Vec<u8>> {
    let size = u32::try_from(bytes.len()).ok()?.to_le_bytes();
    let packed = if bytes.len() < MIN_ZSTANDARD_BYTES {
        lz4_flex::block::compress_prepend_size(bytes)
    } else {
        [&size[..], &zstd::bulk::compress(bytes, ZSTANDARD_LEVEL).ok()?].concat()
    };
    (packed.len() < bytes.len()).then_some(packed)
}

/// The size that [`decompress`] allocates.
pub(crate) fn original_size(packed: &[u8]) -> Option<usize> {
    packed.first_chunk().map(|size| u32::from_le_bytes(*size) as usize)
}

pub(crate) fn decompress(packed: &[u8]) -> io::Result<Vec<u8>> {
    match original_size(packed).zip(packed.get(size_of::<u32>()..)) {
        Some((size, frame)) if frame.starts_with(&ZSTANDARD_MAGIC) => zstd::bulk::decompress(frame, size),
        _ => lz4_flex::block::decompress_size_prepended(packed).map_err(io::Error::other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distant_repetitions_are_stored_once_and_a_false_size_is_rejected() {
        let hashes = (0..25_000u64).map(|number| xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes()));
        let bytes = hashes.flat_map(u64::to_le_bytes).collect::<Vec<_>>().repeat(5);
        let mut packed = compress(&bytes).expect("fewer bytes");
        assert!(packed.len() < bytes.len() / 3, "{}", packed.len());
        assert!(decompress(&packed).is_ok_and(|original| original == bytes));
        packed[2] -= 1;
        assert!(decompress(&packed).is_err());
    }
}
