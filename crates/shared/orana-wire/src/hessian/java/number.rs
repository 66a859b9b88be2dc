//! Numbers of arbitrary size, and UUIDs.

use std::fmt;
use std::str::FromStr;

use super::super::convert::{FromHessian, ToHessian};
use super::super::decode::Decoder;
use super::super::encode::Encoder;
use super::super::error::{DecodeError, EncodeError};
use super::super::kind::HessianKind;
use super::object::read_single_field;

/// Maximum digits of a number that is converted to or from decimal, since the conversion time grows
/// quadratically.
const MAX_DIGITS: usize = 4096;

/// `java.math.BigDecimal` as text, for instance `-1.50` or `1E+3`. The text preserves the scale, as in
/// Java.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BigDecimal(String);

/// `java.math.BigInteger`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BigInteger {
    negative: bool,
    /// The words of the absolute value, highest first, without leading zeros. Zero has no words.
    words: Vec<u32>,
}

/// `java.util.UUID`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Uuid(pub u128);

/// The text is not a valid number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a {0}")]
pub struct ParseNumberError(&'static str);

// ------------------------------------------------------------------------------------------------

impl BigDecimal {
    /// The text, as returned by Java's `toString`.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for BigDecimal {
    type Err = ParseNumberError;

    fn from_str(text: &str) -> Result<Self, ParseNumberError> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (number, exponent) = match unsigned.split_once(['e', 'E']) {
            Some((number, exponent)) => (number, exponent),
            None => (unsigned, "0"),
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let decimal = digits(whole) && digits(fraction) && !(whole.is_empty() && fraction.is_empty());
        if decimal && exponent.parse::<i32>().is_ok() {
            Ok(BigDecimal(text.to_owned()))
        } else {
            Err(ParseNumberError("decimal number"))
        }
    }
}

impl fmt::Display for BigDecimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl ToHessian for BigDecimal {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_object("java.math.BigDecimal", &["value"])?;
        out.text(&self.0);
        Ok(())
    }
}

impl FromHessian for BigDecimal {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let text = read_single_field(input, "value", String::from_hessian)?;
        text.parse().map_err(|_| DecodeError::Invalid("decimal number"))
    }
}

// ------------------------------------------------------------------------------------------------

impl BigInteger {
    /// Creates a number from its sign and the words of its absolute value, highest first.
    pub fn new(negative: bool, words: &[u32]) -> Self {
        let zeros = words.iter().take_while(|word| **word == 0).count();
        let words = words.get(zeros..).unwrap_or(&[]).to_vec();
        BigInteger {
            negative: negative && !words.is_empty(),
            words,
        }
    }

    /// Whether the number is below zero.
    pub fn is_negative(&self) -> bool {
        self.negative
    }

    /// The words of the absolute value, highest first. Zero has no words.
    pub fn words(&self) -> &[u32] {
        &self.words
    }

    fn signum(&self) -> i32 {
        match (self.negative, self.words.is_empty()) {
            (_, true) => 0,
            (false, false) => 1,
            (true, false) => -1,
        }
    }
}

impl From<i128> for BigInteger {
    fn from(value: i128) -> Self {
        let absolute = value.unsigned_abs();
        #[allow(clippy::cast_possible_truncation, reason = "word by word")]
        let words = [96, 64, 32, 0].map(|shift| (absolute >> shift) as u32);
        BigInteger::new(value < 0, &words)
    }
}

impl TryFrom<&BigInteger> for i128 {
    type Error = ParseNumberError;

    fn try_from(value: &BigInteger) -> Result<Self, ParseNumberError> {
        let beyond = ParseNumberError("number of 128 bits");
        if value.words.len() > 4 {
            return Err(beyond);
        }
        let absolute = value
            .words
            .iter()
            .fold(0u128, |sum, word| sum << 32 | u128::from(*word));
        if value.negative {
            0i128.checked_sub_unsigned(absolute).ok_or(beyond)
        } else {
            i128::try_from(absolute).map_err(|_| beyond)
        }
    }
}

impl FromStr for BigInteger {
    type Err = ParseNumberError;

    fn from_str(text: &str) -> Result<Self, ParseNumberError> {
        let negative = text.starts_with('-');
        let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
        if digits.is_empty() || digits.len() > MAX_DIGITS {
            return Err(ParseNumberError("whole number"));
        }
        // Lowest word first.
        let mut words: Vec<u32> = Vec::new();
        for digit in digits.chars() {
            let mut carry = u64::from(digit.to_digit(10).ok_or(ParseNumberError("whole number"))?);
            for word in &mut words {
                carry += u64::from(*word) * 10;
                *word = low_word(carry);
                carry >>= 32;
            }
            if carry > 0 {
                words.push(low_word(carry));
            }
        }
        words.reverse();
        Ok(BigInteger::new(negative, &words))
    }
}

/// Decimal for up to some thousand digits, hexadecimal for larger numbers.
impl fmt::Display for BigInteger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.negative {
            f.write_str("-")?;
        }
        // A word has almost ten decimal digits.
        if self.words.len() > MAX_DIGITS / 9 {
            f.write_str("0x")?;
            return self.words.iter().try_for_each(|word| write!(f, "{word:08x}"));
        }
        let mut rest = self.words.clone();
        let mut groups = Vec::new();
        while rest.iter().any(|word| *word != 0) {
            let mut remainder = 0;
            for word in &mut rest {
                let part = remainder << 32 | u64::from(*word);
                *word = low_word(part / 1_000_000_000);
                remainder = part % 1_000_000_000;
            }
            groups.push(remainder);
        }
        write!(f, "{}", groups.pop().unwrap_or(0))?;
        groups.iter().rev().try_for_each(|group| write!(f, "{group:09}"))
    }
}

#[allow(clippy::cast_possible_truncation, reason = "only the low half is needed")]
fn low_word(value: u64) -> u32 {
    value as u32
}

impl ToHessian for BigInteger {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        // The private fields of the Java class. The other fields are caches, which Java fills itself.
        out.start_object("java.math.BigInteger", &["signum", "mag"])?;
        out.int(self.signum());
        out.start_list(Some("[int"), self.words.len())?;
        for word in &self.words {
            out.int(word.cast_signed());
        }
        Ok(())
    }
}

impl FromHessian for BigInteger {
    /// Reads the Java object or any integral number.
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        if let HessianKind::Int | HessianKind::Long = input.peek()? {
            return Ok(i128::from(input.integer()?).into());
        }
        let (mut signum, mut words) = (None, None);
        input.fields(|input, name| {
            match name {
                "signum" => signum = Some(i32::from_hessian(input)?),
                "mag" => words = Some(input.list(|input| Ok(i32::from_hessian(input)?.cast_unsigned()))?),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        let signum = signum.ok_or(DecodeError::Missing("signum"))?;
        let number = BigInteger::new(signum < 0, &words.ok_or(DecodeError::Missing("mag"))?);
        if number.signum() == signum {
            Ok(number)
        } else {
            Err(DecodeError::Invalid("whole number"))
        }
    }
}

// ------------------------------------------------------------------------------------------------

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |shift: u32, bits: u32| self.0 >> shift & ((1 << bits) - 1);
        write!(f, "{:08x}-{:04x}-{:04x}-", part(96, 32), part(80, 16), part(64, 16))?;
        write!(f, "{:04x}-{:012x}", part(48, 16), part(0, 48))
    }
}

impl FromStr for Uuid {
    type Err = ParseNumberError;

    fn from_str(text: &str) -> Result<Self, ParseNumberError> {
        let shaped = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
        let digits = text.replace('-', "");
        let number = u128::from_str_radix(&digits, 16).map(Uuid);
        // `from_str_radix` accepts a leading sign, a UUID must not have one.
        match number {
            Ok(number) if shaped && !digits.starts_with('+') => Ok(number),
            _ => Err(ParseNumberError("UUID")),
        }
    }
}

impl ToHessian for Uuid {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_object("java.util.UUID", &["value"])?;
        out.text(&self.to_string());
        Ok(())
    }
}

impl FromHessian for Uuid {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let text = read_single_field(input, "value", String::from_hessian)?;
        text.parse().map_err(|_| DecodeError::Invalid("UUID"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_of_any_size_are_parsed_and_formatted() {
        for text in [
            "0",
            "1",
            "-1",
            "4294967296",
            "340282366920938463463374607431768211456",
            "-1000000000",
        ] {
            assert_eq!(text.parse::<BigInteger>().unwrap().to_string(), text);
        }
        for number in [0, -1, i128::MAX, i128::MIN, 1 << 64] {
            let big = BigInteger::from(number);
            assert_eq!(big.to_string(), number.to_string());
            assert_eq!(i128::try_from(&big), Ok(number));
        }
        assert_eq!("-0".parse(), Ok(BigInteger::from(0)));
        for text in ["", "-", "1x", "1.0", "--1"] {
            assert!(text.parse::<BigInteger>().is_err(), "{text}");
        }
    }

    #[test]
    fn decimals_are_accepted_if_java_can_parse_them() {
        for text in ["0", "1.50", "-.5", "1.", "1E+3", "1e-7", "+1"] {
            assert_eq!(text.parse::<BigDecimal>().unwrap().as_str(), text);
        }
        for text in ["", ".", "1,5", "1e", "1e1.5", "NaN", "0x1", "- 1"] {
            assert!(text.parse::<BigDecimal>().is_err(), "{text}");
        }
    }

    #[test]
    fn uuids_have_their_five_groups() {
        let text = "00112233-4455-6677-8899-aabbccddeeff";
        assert_eq!(text.parse::<Uuid>().unwrap().to_string(), text);
        for text in [
            "",
            "00112233445566778899aabbccddeeff",
            "0011223g-4455-6677-8899-aabbccddeeff",
        ] {
            assert!(text.parse::<Uuid>().is_err(), "{text}");
        }
    }
}
