//! Small objects: enum constants, classes and dates.

use super::super::convert::{FromHessian, ToHessian};
use super::super::decode::Decoder;
use super::super::encode::Encoder;
use super::super::error::{DecodeError, EncodeError};
use super::super::kind::HessianKind;

/// `java.util.Date` in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Date(pub i64);

/// `java.sql.Timestamp` in milliseconds since 1970. Hessian does not transmit the nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(pub i64);

/// A constant of a Java enum. The Java side checks whether the constant exists.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct EnumConstant {
    /// The enum class, for instance `java.util.concurrent.TimeUnit`.
    pub class: String,
    /// The name of the constant.
    pub name: String,
}

/// `java.lang.Class`, which only consists of its name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct JavaClass(pub String);

impl ToHessian for Date {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.date(self.0);
        Ok(())
    }
}

impl FromHessian for Date {
    /// Reads a date or one of the date objects of `java.sql`.
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        if input.peek()? == HessianKind::Date {
            return input.date().map(Date);
        }
        read_single_field(input, "value", Decoder::date).map(Date)
    }
}

impl ToHessian for Timestamp {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_object("java.sql.Timestamp", &["value"])?;
        out.date(self.0);
        Ok(())
    }
}

impl FromHessian for Timestamp {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Date::from_hessian(input).map(|date| Timestamp(date.0))
    }
}

impl ToHessian for EnumConstant {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_object(&self.class, &["name"])?;
        out.text(&self.name);
        Ok(())
    }
}

impl FromHessian for EnumConstant {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let class = input.peek_type()?;
        let name = read_single_field(input, "name", String::from_hessian)?;
        Ok(EnumConstant {
            class: class.map(|class| class.to_string()).unwrap_or_default(),
            name,
        })
    }
}

impl ToHessian for JavaClass {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_object("java.lang.Class", &["name"])?;
        out.text(&self.0);
        Ok(())
    }
}

impl FromHessian for JavaClass {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        read_single_field(input, "name", String::from_hessian).map(JavaClass)
    }
}

/// Reads an object and returns one of its fields.
pub(super) fn read_single_field<'a, T>(
    input: &mut Decoder<'a>,
    wanted: &'static str,
    read: impl Fn(&mut Decoder<'a>) -> Result<T, DecodeError>,
) -> Result<T, DecodeError> {
    let mut found = None;
    input.fields(|input, name| {
        let known = name == wanted;
        if known {
            found = Some(read(input)?);
        }
        Ok(known)
    })?;
    found.ok_or(DecodeError::Missing(wanted))
}
