//! The small part of fastjson2 that is needed to read events and error texts.
//!
//! A Java provider of version 3.2 sends them in fastjson2, even if the consumer uses Hessian 2. The
//! body is a single string or null: a length of four bytes, followed by a value in fastjson2's binary
//! format.

/// The string in a body. `None` if the body is null or cannot be decoded.
pub(super) fn fastjson2_text(body: &[u8]) -> Option<String> {
    let (length, rest) = body.split_first_chunk::<4>()?;
    let value = rest.get(..usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    let (kind, rest) = value.split_first()?;
    if let 0x49..=0x78 = kind {
        let text = rest.get(..usize::from(kind - 0x49))?;
        return text.is_ascii().then(|| latin1(text));
    }
    let (length, rest) = small_number(rest)?;
    let text = rest.get(..length)?;
    let units = |read: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = text.as_chunks::<2>().0.iter().copied().map(read).collect();
        String::from_utf16_lossy(&units)
    };
    match kind {
        0x79 => Some(latin1(text)),
        0x7a => Some(String::from_utf8_lossy(text).into_owned()),
        0x7c => Some(units(u16::from_le_bytes)),
        0x7d => Some(units(u16::from_be_bytes)),
        _ => None,
    }
}

fn latin1(text: &[u8]) -> String {
    text.iter().copied().map(char::from).collect()
}

/// Decodes a length and returns the remaining bytes.
fn small_number(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let biased = |high: u8, base: u8| usize::from(high).checked_sub(usize::from(base));
    Some(match *bytes {
        [number @ 0x00..=0x2f, ref rest @ ..] => (usize::from(number), rest),
        [high @ 0x30..=0x3f, low, ref rest @ ..] => (biased(high, 0x38)? << 8 | usize::from(low), rest),
        [high @ 0x40..=0x47, b1, b0, ref rest @ ..] => {
            let low = u16::from_be_bytes([b1, b0]);
            (biased(high, 0x44)? << 16 | usize::from(low), rest)
        }
        [0x48, b3, b2, b1, b0, ref rest @ ..] => (usize::try_from(i32::from_be_bytes([b3, b2, b1, b0])).ok()?, rest),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_of_each_encoding_are_decoded() {
        for (body, text) in [
            (&b"\0\0\0\x02\x4aR"[..], "R"),
            (b"\0\0\0\x01\x49", ""),
            (b"\0\0\0\x04\x79\x02a\xe9", "aé"),
            (b"\0\0\0\x05\x7a\x03\xe4\xb8\xad", "中"),
            (b"\0\0\0\x04\x7c\x02\x2d\x4e", "中"),
            (b"\0\0\0\x05\x7d\x38\x02\x4e\x2d", "中"),
        ] {
            assert_eq!(fastjson2_text(body).as_deref(), Some(text), "{body:02x?}");
        }
    }

    #[test]
    fn other_values_are_rejected() {
        for body in [
            &b""[..],
            b"\0\0\0\x01\xaf",
            b"\0\0\0\x09\x4aR",
            b"\xff\xff\xff\xff\x4aR",
            b"\0\0\0\x02\x7a\x05",
        ] {
            assert_eq!(fastjson2_text(body), None, "{body:02x?}");
        }
    }
}
