//! The encoding `application/x-www-form-urlencoded`, which Dubbo uses to turn a URL into a ZooKeeper node
//! name.
//!
//! `A–Z a–z 0–9 . - * _` stay unchanged. A space becomes `+`, every other byte of the UTF-8 text becomes
//! `%XX`. Other implementations also escape `*` or leave `~` unchanged. Decoding accepts all variants, so
//! names must be compared in decoded form.

use std::borrow::Cow;

/// Why a text cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// A `%` is not followed by two hexadecimal digits.
    #[error("`%` at {at} is not followed by two hexadecimal digits")]
    Escape {
        /// The byte offset of the `%` in the text.
        at: usize,
    },
    /// The decoded bytes are not UTF-8.
    #[error("the decoded bytes are not valid UTF-8 at {at}")]
    Utf8 {
        /// The offset of the first invalid byte in the decoded bytes.
        at: usize,
    },
}

impl DecodeError {
    /// The byte offset of the error.
    pub fn at(&self) -> usize {
        match self {
            DecodeError::Escape { at } | DecodeError::Utf8 { at } => *at,
        }
    }
}

/// Decodes `text` once. The result is borrowed if there is nothing to decode.
pub fn decode(text: &str) -> Result<Cow<'_, str>, DecodeError> {
    if !text
        .bytes()
        .fold(false, |is_encoded, byte| is_encoded | matches!(byte, b'%' | b'+'))
    {
        return Ok(Cow::Borrowed(text));
    }
    let bytes = text.as_bytes();
    let mut decoded = Vec::with_capacity(bytes.len());
    let mut copied = 0;
    // The digits of a valid escape are neither of these, so each position is behind the bytes that were copied.
    for at in memchr::memchr2_iter(b'%', b'+', bytes) {
        decoded.extend_from_slice(bytes.get(copied..at).unwrap_or_default());
        if bytes.get(at) == Some(&b'+') {
            decoded.push(b' ');
            copied = at + 1;
            continue;
        }
        let digit = |position| char::from(*bytes.get(position)?).to_digit(16);
        let (high, low) = digit(at + 1).zip(digit(at + 2)).ok_or(DecodeError::Escape { at })?;
        decoded.push((high * 16 + low) as u8);
        copied = at + 3;
    }
    decoded.extend_from_slice(bytes.get(copied..).unwrap_or_default());
    String::from_utf8(decoded)
        .map(Cow::Owned)
        .map_err(|error| DecodeError::Utf8 {
            at: error.utf8_error().valid_up_to(),
        })
}

/// Encodes `text` as a node name. The result is borrowed if there is nothing to encode.
pub fn encode(text: &str) -> Cow<'_, str> {
    let unreserved = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'*' | b'_');
    if text.bytes().all(unreserved) {
        return Cow::Borrowed(text);
    }
    let mut encoded = String::with_capacity(text.len() + text.len() / 2);
    let mut rest = text;
    while let Some(at) = rest.bytes().position(|byte| !unreserved(byte)) {
        // Unchanged characters are ASCII, so the first other byte starts a character.
        let (plain, escaped) = rest.split_at(at);
        encoded.push_str(plain);
        let mut characters = escaped.chars();
        match characters.next() {
            Some(' ') => encoded.push('+'),
            Some(character) => {
                for byte in character.encode_utf8(&mut [0; 4]).bytes() {
                    encoded.extend(['%', hex(byte >> 4), hex(byte & 0xf)]);
                }
            }
            None => {}
        }
        rest = characters.as_str();
    }
    encoded.push_str(rest);
    Cow::Owned(encoded)
}

fn hex(digit: u8) -> char {
    char::from(if digit < 10 { b'0' + digit } else { b'A' + digit - 10 })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_same_characters_are_escaped_as_in_java() {
        assert_eq!(encode("AZaz09.-*_"), "AZaz09.-*_");
        assert_eq!(
            encode("a b~/:?&=@+%é€"),
            "a+b%7E%2F%3A%3F%26%3D%40%2B%25%C3%A9%E2%82%AC"
        );
    }

    #[test]
    fn decoding_happens_once_and_accepts_both_letter_cases() {
        assert_eq!(decode("a%2fb%2Fc").as_deref(), Ok("a/b/c"));
        assert_eq!(decode("rule%3D%2520").as_deref(), Ok("rule=%20"));
        assert_eq!(decode("1+2%2B3").as_deref(), Ok("1 2+3"));
        assert_eq!(
            decode("~%2A*").as_deref(),
            Ok("~**"),
            "the encoding of dubbo-go is accepted"
        );
    }

    #[test]
    fn an_invalid_escape_is_an_error_with_its_offset() {
        for (text, at) in [
            ("ab%", 2),
            ("ab%2", 2),
            ("%zz", 0),
            ("a%2Fb%-1", 5),
            ("%é", 0),
            ("a%+1", 1),
        ] {
            assert_eq!(decode(text), Err(DecodeError::Escape { at }), "{text}");
        }
        assert_eq!(decode("a+%FF"), Err(DecodeError::Utf8 { at: 2 }));
    }

    proptest! {
        #[test]
        fn decoding_undoes_encoding(text in "\\PC*|[\\x00-\\x7f]*") {
            let encoded = encode(&text).into_owned();
            prop_assert!(encoded.bytes().all(|b| b.is_ascii_alphanumeric() || b".-*_+%".contains(&b)));
            let decoded = decode(&encoded);
            prop_assert_eq!(decoded.as_deref(), Ok(text.as_str()));
        }

        #[test]
        fn encoding_undoes_decoding_of_what_java_writes(text in "([A-Za-z0-9.*_+-]|%(2F|3A|3F|26|3D|25|7E|2B|0A)|%C3%A9)*") {
            let decoded = decode(&text).map(Cow::into_owned);
            prop_assert_eq!(decoded.as_deref().map(encode), Ok(Cow::Borrowed(text.as_str())));
        }

        #[test]
        fn no_text_makes_decoding_panic(text in any::<String>()) {
            if let Err(error) = decode(&text) {
                prop_assert!(error.at() <= text.len());
            }
        }
    }
}
