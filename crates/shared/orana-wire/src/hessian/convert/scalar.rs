//! Booleans, numbers and texts.

use std::borrow::Cow;
use std::sync::Arc;

use super::super::decode::Decoder;
use super::super::encode::Encoder;
use super::super::error::{DecodeError, EncodeError};
use super::{FromHessian, ToHessian};

/// Types that the encoder writes with one call.
macro_rules! to_hessian {
    ($($(#[$doc:meta])* $type:ty => |$value:ident, $out:ident| $write:expr;)*) => {
        $($(#[$doc])* impl ToHessian for $type {
            #[inline]
            fn to_hessian(&self, $out: &mut Encoder<'_>) -> Result<(), EncodeError> {
                let $value = self;
                $write;
                Ok(())
            }
        })*
    };
}

// Each integer is written as the smallest Java type that holds all its values.
to_hessian! {
    () => |_value, out| out.null();
    bool => |value, out| out.bool(*value);
    i8 => |value, out| out.int(i32::from(*value));
    i16 => |value, out| out.int(i32::from(*value));
    u16 => |value, out| out.int(i32::from(*value));
    i32 => |value, out| out.int(*value);
    u32 => |value, out| out.long(i64::from(*value));
    i64 => |value, out| out.long(*value);
    u64 => |value, out| out.long(i64::try_from(*value).map_err(|_| EncodeError::Range(*value))?);
    f64 => |value, out| out.double(*value);
    /// Written as the double with the same shortest decimal form, as Java does for a `Float`: 1.1 stays
    /// 1.1.
    f32 => |value, out| out.double(value.to_string().parse().unwrap_or(f64::from(*value)));
    char => |value, out| out.text(value.encode_utf8(&mut [0; 4]));
    str => |value, out| out.text(value);
    String => |value, out| out.text(value);
    Box<str> => |value, out| out.text(value);
    Arc<str> => |value, out| out.text(value);
    Cow<'_, str> => |value, out| out.text(value);
}

impl ToHessian for u8 {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.int(i32::from(*self));
        Ok(())
    }

    fn slice_to_hessian(items: &[u8], out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.binary(items);
        Ok(())
    }
}

impl FromHessian for () {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        input.skip()
    }

    fn absent() -> Option<Self> {
        Some(())
    }
}

impl FromHessian for bool {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        input.bool()
    }
}

/// Integers, which are read from any integral number.
macro_rules! integers {
    ($($number:ty)*) => {
        $(impl FromHessian for $number {
            #[inline]
            fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                <$number>::try_from(input.integer()?).map_err(|_| DecodeError::Range(stringify!($number)))
            }
        })*
    };
}

integers!(i8 i16 u16 i32 u32 i64 u64);

impl FromHessian for u8 {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        u8::try_from(input.integer()?).map_err(|_| DecodeError::Range("u8"))
    }

    fn vec_from_hessian(input: &mut Decoder<'_>) -> Result<Vec<u8>, DecodeError> {
        Ok(input.binary()?.into_owned())
    }
}

impl FromHessian for f64 {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        input.double()
    }
}

impl FromHessian for f32 {
    #[allow(clippy::cast_possible_truncation, reason = "the nearest value is correct")]
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(input.double()? as f32)
    }
}

impl FromHessian for char {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let text = input.text()?;
        let mut characters = text.chars();
        match (characters.next(), characters.next()) {
            (Some(character), None) => Ok(character),
            _ => Err(DecodeError::Range("char")),
        }
    }
}

/// Strings that own their text.
macro_rules! strings {
    ($($text:ty)*) => {
        $(impl FromHessian for $text {
            #[inline]
            fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                match input.ascii_text() {
                    Some(plain) => Ok(plain.into()),
                    None => Ok(input.text()?.into()),
                }
            }
        })*
    };
}

strings!(String Box<str> Arc<str>);
