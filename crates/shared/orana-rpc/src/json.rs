//! Converts between Hessian values and JSON, for generic calls of the kind `gson`, mocks and displays.

use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::Arc;

use orana_wire::hessian::Value;
use serde::Serialize;
use serde::ser::{Error as _, SerializeMap};
use serde_json::ser::{CompactFormatter, Formatter, PrettyFormatter, Serializer};
use serde_json::value::RawValue;
use serde_json::{Number, Value as Json};

use crate::generic_values::enum_constant_name;

/// Converts a JSON text into a value for the Java type `declared`. Objects become maps.
///
/// # Errors
/// A description of the syntax error, or of a number that does not fit.
pub fn to_value(text: &str, declared: &str) -> Result<Value, String> {
    let json: Json = serde_json::from_str(text).map_err(|error| format!("invalid JSON in an argument: {error}"))?;
    from_json(&json, declared)
}

/// Converts parsed JSON, see [`to_value`].
pub(crate) fn from_json(json: &Json, declared: &str) -> Result<Value, String> {
    Ok(match json {
        Json::Null => Value::Null,
        Json::Bool(flag) => Value::Bool(*flag),
        Json::Number(number) => number_value(number, declared)?,
        Json::String(text) => Value::from(text.as_str()),
        Json::Array(items) if declared == "byte[]" => {
            // Java bytes are signed.
            let byte = |item: &Json| item.as_i64().map(|byte| byte.to_le_bytes()[0]);
            Value::Binary(items.iter().filter_map(byte).collect::<Arc<[u8]>>())
        }
        Json::Array(items) => {
            let element = declared.strip_suffix("[]").unwrap_or("java.lang.Object");
            let items = items.iter().map(|item| from_json(item, element));
            Value::list(items.collect::<Result<Vec<_>, _>>()?)
        }
        Json::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, field)| Ok((name.as_str(), from_json(field, "java.lang.Object")?)));
            Value::map(fields.collect::<Result<Vec<_>, String>>()?)
        }
    })
}

fn number_value(number: &Number, declared: &str) -> Result<Value, String> {
    let double = || Value::Double(number.as_f64().unwrap_or(f64::NAN));
    Ok(match (declared, number.as_i64()) {
        ("double" | "float" | "java.lang.Double" | "java.lang.Float", _) => double(),
        ("long" | "java.lang.Long", Some(whole)) => Value::Long(whole),
        (_, Some(whole)) => i32::try_from(whole).map_or(Value::Long(whole), Value::Int),
        // A double would silently lose digits.
        (_, None) if number.is_u64() => {
            return Err(format!(
                "{number} does not fit into a Java long; for a java.math.BigInteger, write it as a string"
            ));
        }
        (_, None) => double(),
    })
}

/// Formats a value as JSON with at most `limit` bytes, in one line. Objects become their fields, enum
/// constants their names, dates milliseconds since 1970. Values without a JSON form and cyclic references
/// become null.
///
/// # Errors
/// The text exceeds `limit`.
pub fn to_text(value: &Value, limit: usize) -> Result<String, JsonTooLong> {
    encode(value, limit, CompactFormatter)
}

/// Does the same as [`to_text`], with line breaks and indentation.
///
/// # Errors
/// The text exceeds `limit`.
pub fn to_pretty_text(value: &Value, limit: usize) -> Result<String, JsonTooLong> {
    encode(value, limit, PrettyFormatter::new())
}

/// The JSON form of a value exceeds the size limit. Shared parts of a value are repeated in JSON, so a small
/// value can become a long text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the result exceeds {0} bytes as JSON, which repeats shared parts")]
pub struct JsonTooLong(usize);

fn encode<F: Formatter>(value: &Value, limit: usize, formatter: F) -> Result<String, JsonTooLong> {
    let mut output = LimitedBuffer {
        written: Vec::new(),
        remaining: limit,
    };
    JsonForm { value, limit }
        .serialize(&mut Serializer::with_formatter(&mut output, formatter))
        .map_err(|_| JsonTooLong(limit))?;
    String::from_utf8(output.written).map_err(|_| JsonTooLong(limit))
}

/// A buffer with a size limit.
struct LimitedBuffer {
    written: Vec<u8>,
    /// Remaining number of bytes.
    remaining: usize,
}

impl Write for LimitedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.remaining = self
            .remaining
            .checked_sub(bytes.len())
            .ok_or(io::ErrorKind::StorageFull)?;
        self.written.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Serializes a value as described at [`to_text`].
struct JsonForm<'v> {
    value: &'v Value,
    /// Maximum size of a map key that is not a text.
    limit: usize,
}

impl JsonForm<'_> {
    fn of<'v>(&self, value: &'v Value) -> JsonForm<'v> {
        JsonForm {
            value,
            limit: self.limit,
        }
    }

    /// The name of a map entry. A key that is not a text is encoded as a JSON text.
    fn name<'k>(&self, key: &'k Value) -> Result<Cow<'k, str>, JsonTooLong> {
        match key.as_text() {
            Some(text) => Ok(Cow::Borrowed(text)),
            None => to_text(key, self.limit).map(Cow::Owned),
        }
    }
}

impl Serialize for JsonForm<'_> {
    fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.value {
            Value::Null | Value::Back(_) => return out.serialize_unit(),
            Value::Bool(flag) => return out.serialize_bool(*flag),
            Value::Int(number) => return out.serialize_i32(*number),
            Value::Long(number) | Value::Date(number) => return out.serialize_i64(*number),
            Value::Double(number) => return out.serialize_f64(*number),
            Value::Text(text) => return out.serialize_str(text),
            Value::Binary(bytes) => return out.collect_seq(bytes.iter().map(|byte| i8::from_ne_bytes([*byte]))),
            Value::Node(_) => {}
        }
        if let Some(list) = self.value.as_list() {
            return out.collect_seq(list.items.iter().map(|item| self.of(item)));
        }
        if let Some(map) = self.value.as_map() {
            let mut entries = out.serialize_map(Some(map.entries.len()))?;
            for (key, value) in &map.entries {
                entries.serialize_entry(&self.name(key).map_err(S::Error::custom)?, &self.of(value))?;
            }
            return entries.end();
        }
        let Some(object) = self.value.as_object() else {
            return out.serialize_unit();
        };
        match (enum_constant_name(object), &object.values[..]) {
            (Some(name), _) => out.serialize_str(&name),
            // `BigDecimal` and `BigInteger` contain their number as text. Keep all digits.
            (None, [Value::Text(text)]) if object.class.name.starts_with("java.math.") => {
                match serde_json::from_str::<Number>(text).and_then(|_| serde_json::from_str::<&RawValue>(text)) {
                    Ok(digits) => digits.serialize(out),
                    Err(_) => out.serialize_str(text),
                }
            }
            (None, values) => {
                let fields = object.class.fields.iter().zip(values);
                out.collect_map(fields.map(|(name, value)| (&**name, self.of(value))))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_numbers_are_converted_to_the_parameter_type() {
        assert!(matches!(to_value("1", "long").unwrap(), Value::Long(1)));
        assert!(matches!(to_value("1", "int").unwrap(), Value::Int(1)));
        assert!(matches!(to_value("1", "double").unwrap(), Value::Double(1.0)));
        assert!(matches!(
            to_value("3000000000", "java.lang.Object").unwrap(),
            Value::Long(3_000_000_000)
        ));
        assert!(matches!(to_value("[1,-1]", "byte[]").unwrap(), Value::Binary(bytes) if *bytes == [1, 255]));
        assert!(
            to_value("[18446744073709551615]", "java.lang.Object")
                .unwrap_err()
                .contains("BigInteger")
        );
        assert!(
            to_value("{", "int")
                .unwrap_err()
                .starts_with("invalid JSON in an argument")
        );
    }

    #[test]
    fn json_survives_a_round_trip() {
        let text = r#"{"a":[1,2.5,"x",null,true],"b":{"c":"d"}}"#;
        let value = to_value(text, "java.lang.Object").unwrap();
        assert_eq!(to_text(&value, text.len()).unwrap(), text);
        assert_eq!(to_text(&value, text.len() - 1), Err(JsonTooLong(text.len() - 1)));
        let pretty = to_pretty_text(&value, 1000).unwrap();
        assert!(pretty.starts_with("{\n  \"a\": [\n    1,"), "{pretty}");
    }

    #[test]
    fn a_value_with_many_shared_parts_exceeds_the_json_limit_early() {
        // 2^100 leaves.
        let dense = (0..100).fold(Value::list([Value::Int(1)]), |inner, _| {
            Value::list([inner.clone(), inner])
        });
        assert_eq!(to_text(&dense, 1 << 20), Err(JsonTooLong(1 << 20)));
        // Nested keys count against the same limit.
        let keys = (0..100).fold(Value::Int(1), |inner, _| Value::map([(inner.clone(), inner)]));
        assert_eq!(to_text(&keys, 1 << 20), Err(JsonTooLong(1 << 20)));
        let message = JsonTooLong(9).to_string();
        assert!(message.starts_with("the result exceeds 9 bytes as JSON"), "{message}");
    }

    #[test]
    fn values_without_a_json_form_are_approximated() {
        let object = Value::object(
            "org.example.Order",
            [
                (
                    "price",
                    Value::object("java.math.BigDecimal", [("value", "12345678901234567890.10".into())]),
                ),
                ("odd", Value::object("java.math.BigDecimal", [("value", "much".into())])),
                ("bytes", Value::Binary(Arc::from([1, 255]))),
                ("nan", Value::Double(f64::NAN)),
                ("whole", Value::Double(2.0)),
                ("map", Value::map([(Value::Int(1), Value::from("\"x\n"))])),
                ("by", Value::map([(Value::list([Value::from("k")]), Value::Null)])),
            ],
        );
        let expected = r#"{"price":12345678901234567890.10,"odd":"much","bytes":[1,-1],"nan":null,"whole":2.0,"map":{"1":"\"x\n"},"by":{"[\"k\"]":null}}"#;
        assert_eq!(to_text(&object, 1000).unwrap(), expected);
    }
}
