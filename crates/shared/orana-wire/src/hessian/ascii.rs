//! A fast check for ASCII text.
//!
//! Nearly all names and most values in a stream are ASCII. The check is much cheaper than UTF-8
//! validation, but only the validation returns a `str` without `unsafe`. Doing both took a sixth of the
//! time for reading an object.
#![allow(unsafe_code)]

/// The bytes as text if they are ASCII.
#[inline]
pub(super) fn ascii_str(bytes: &[u8]) -> Option<&str> {
    // SAFETY: `from_utf8_unchecked` requires valid UTF-8, and every ASCII text is valid UTF-8.
    is_ascii(bytes).then(|| unsafe { str::from_utf8_unchecked(bytes) })
}

/// Whether all bytes are ASCII. `[u8]::is_ascii` is optimised for long texts; most texts here have 5 to
/// 40 bytes.
#[inline]
pub(super) fn is_ascii(bytes: &[u8]) -> bool {
    const LONG: usize = 64;
    let plain = |word: u64| word & 0x8080_8080_8080_8080 == 0;
    if bytes.len() > LONG {
        return bytes.is_ascii();
    }
    // The last word overlaps with bytes that are already checked, so that no remainder is left.
    if let Some(last) = bytes.last_chunk::<8>() {
        let (words, _) = bytes.as_chunks::<8>();
        return words.iter().all(|word| plain(u64::from_ne_bytes(*word))) && plain(u64::from_ne_bytes(*last));
    }
    if let (Some(first), Some(last)) = (bytes.first_chunk::<4>(), bytes.last_chunk::<4>()) {
        return plain(u64::from(u32::from_ne_bytes(*first) | u32::from_ne_bytes(*last)));
    }
    match *bytes {
        [] => true,
        [a] => plain(a.into()),
        [a, b] => plain((a | b).into()),
        [a, b, c, ..] => plain((a | b | c).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_that_is_not_ascii_is_found_at_any_position() {
        for length in 0..100 {
            let mut bytes = vec![0x7f; length];
            assert!(is_ascii(&bytes), "{length}");
            for at in 0..length {
                bytes[at] = 0x80;
                assert!(!is_ascii(&bytes), "{at} of {length}");
                bytes[at] = 0x7f;
            }
        }
    }
}
