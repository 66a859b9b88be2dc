//! The parameters of an HTTP request of a Nacos client, in the format `application/x-www-form-urlencoded`.

use std::ops::Range;

use orana_core::percent;

/// Maximum number of fields.
const MAX_FIELDS: usize = 200;

/// Decoded names and values, in the order of the request.
#[derive(Debug, Default)]
pub struct FormFields {
    /// The positions of each name and value in `decoded`.
    values: Vec<[Range<u32>; 2]>,
    decoded: String,
}

/// Why the fields cannot be read. The texts are for the client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormError {
    /// The field with this name has a wrong escape, or is not UTF-8.
    #[error("Param '{0}' is not encoded correctly")]
    Encoding(String),
    /// There are more than 200 fields.
    #[error("too many params")]
    TooManyFields,
}

impl FormFields {
    /// Adds the fields of a query or a form of less than 4 GiB. Splits and decodes in one pass, because
    /// names and values are short.
    ///
    /// # Errors
    /// [`FormError`]; the fields are unusable then.
    pub fn add(&mut self, encoded: &str) -> Result<(), FormError> {
        let mut decoded = std::mem::take(&mut self.decoded).into_bytes();
        decoded.reserve(encoded.len() + 1);
        self.values.reserve(8);
        let (mut start, mut equals, mut bytes) = (decoded.len() as u32, None, encoded.bytes());
        loop {
            let (next, at) = (bytes.next(), decoded.len() as u32);
            // The separators stay, so that no character can begin in one text and end in the next one.
            decoded.push(match next {
                Some(b'%') => {
                    let mut digit = || char::from(bytes.next()?).to_digit(16);
                    let (high, low) = digit().zip(digit()).ok_or_else(|| encoding_error(encoded))?;
                    (high * 16 + low) as u8
                }
                Some(b'+') => b' ',
                Some(b'=') => {
                    equals.get_or_insert(at);
                    b'='
                }
                Some(b'&') | None => {
                    if self.values.len() == MAX_FIELDS && at > start {
                        return Err(FormError::TooManyFields);
                    }
                    match equals.take() {
                        Some(equals) => self.values.push([start..equals, equals + 1..at]),
                        None if at > start => self.values.push([start..at, at..at]),
                        None => {}
                    }
                    start = at + 1;
                    b'&'
                }
                Some(plain) => plain,
            });
            if next.is_none() {
                break;
            }
        }
        self.decoded = String::from_utf8(decoded).map_err(|_| encoding_error(encoded))?;
        Ok(())
    }

    /// The first value with this name.
    #[inline]
    pub fn get(&self, name: &str) -> Option<&str> {
        let text = |range: &Range<u32>| self.decoded.get(range.start as usize..range.end as usize);
        let has_name = |key: &Range<u32>| (key.end - key.start) as usize == name.len() && text(key) == Some(name);
        let [_, value] = self.values.iter().find(|[key, _]| has_name(key))?;
        text(value)
    }
}

/// Names the first field that cannot be decoded.
fn encoding_error(encoded: &str) -> FormError {
    let pair = encoded.split('&').find(|pair| percent::decode(pair).is_err());
    FormError::Encoding(
        pair.and_then(|pair| pair.split('=').next())
            .unwrap_or_default()
            .to_owned(),
    )
}
