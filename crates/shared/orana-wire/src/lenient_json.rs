//! Lenient JSON for Nacos and Eureka, because their servers differ: a number may be a string, a flag may be
//! `"true"`, and any value may be `null`. A value that cannot be converted counts as absent, and the rest of
//! the message is still decoded.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// Any scalar. `null`, arrays and objects are [`JsonScalar::Other`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum JsonScalar {
    Text(String),
    /// Holds every `i64` and `u64`.
    Integer(i128),
    Number(f64),
    Flag(bool),
    Other,
}

/// Reads a value of any type, through [`LenientVisitor`].
pub(crate) trait LenientReader<'de>: Sized {
    type Value;

    /// Converts a scalar. Called with [`JsonScalar::Other`] for `null` and for a value that was skipped.
    fn read_scalar(self, scalar: JsonScalar) -> Self::Value;

    /// Reads an array. By default, it is skipped.
    fn read_list<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(self.read_scalar(JsonScalar::Other))
    }

    /// Reads an object. By default, it is skipped.
    fn read_object<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        while entries.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
        Ok(self.read_scalar(JsonScalar::Other))
    }
}

/// Passes a value of any type to a [`LenientReader`].
pub(crate) struct LenientVisitor<R>(pub(crate) R);

/// The fields of an object, which are read one by one.
pub(crate) trait ObjectFields: Default {
    /// Reads the value of one field.
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error>;
}

/// An object. Any other JSON value is an object without fields.
pub(crate) struct LenientObject<T>(pub(crate) T);

/// An object. Any other JSON value is an error.
pub(crate) struct StrictObject<T>(pub(crate) T);

/// The first items of a list.
pub(crate) struct BoundedList<T> {
    /// The valid items. `None` if the value is not a list.
    pub(crate) items: Option<Vec<T>>,
    /// Number of invalid items and of those above the limit.
    pub(crate) skipped: usize,
}

impl JsonScalar {
    /// Converts the value to text; numbers and flags as in JSON.
    pub(crate) fn into_text(self) -> Option<String> {
        match self {
            JsonScalar::Text(text) => Some(text),
            JsonScalar::Integer(number) => Some(number.to_string()),
            JsonScalar::Number(number) => Some(number.to_string()),
            JsonScalar::Flag(flag) => Some(flag.to_string()),
            JsonScalar::Other => None,
        }
    }

    /// The value as an integer, if `T` can hold it.
    pub(crate) fn integer<T: TryFrom<i128>>(&self) -> Option<T> {
        let number = match self {
            JsonScalar::Integer(number) => *number,
            JsonScalar::Number(number) if number.fract() == 0.0 && number.abs() < 9e15 => {
                // Every integer in this range has an exact `f64`, so the cast is exact.
                #[allow(clippy::cast_possible_truncation)]
                let number = *number as i128;
                number
            }
            JsonScalar::Text(text) => text.trim().parse().ok()?,
            _ => return None,
        };
        T::try_from(number).ok()
    }

    /// The value as a finite number.
    pub(crate) fn number(&self) -> Option<f64> {
        let number = match self {
            JsonScalar::Number(number) => *number,
            // Precise enough for weights.
            #[allow(clippy::cast_precision_loss)]
            JsonScalar::Integer(number) => *number as f64,
            JsonScalar::Text(text) => text.trim().parse().ok()?,
            _ => return None,
        };
        number.is_finite().then_some(number)
    }

    /// The value as a flag: `true` or `"true"` in any letter case.
    pub(crate) fn flag(&self) -> Option<bool> {
        match self {
            JsonScalar::Flag(flag) => Some(*flag),
            JsonScalar::Text(text) => text.trim().to_ascii_lowercase().parse().ok(),
            _ => None,
        }
    }
}

/// For `#[serde(deserialize_with)]`: a text, or empty if there is none.
pub(crate) fn text<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Ok(JsonScalar::deserialize(from)?.into_text().unwrap_or_default())
}

/// For `#[serde(deserialize_with)]`: an integer, or 0 if there is none.
pub(crate) fn integer<'de, D: Deserializer<'de>>(from: D) -> Result<i64, D::Error> {
    Ok(JsonScalar::deserialize(from)?.integer().unwrap_or_default())
}

/// For `#[serde(deserialize_with)]`: a flag, or `false` if there is none.
pub(crate) fn flag<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
    Ok(JsonScalar::deserialize(from)?.flag().unwrap_or_default())
}

/// Reads at most `limit` items of a list. `convert` returns `None` for an invalid item.
pub(crate) fn bounded_list<'de, D: Deserializer<'de>, R: Deserialize<'de>, T>(
    from: D,
    limit: usize,
    convert: fn(R) -> Option<T>,
) -> Result<BoundedList<T>, D::Error> {
    LenientVisitor(BoundedListReader { limit, convert }).deserialize(from)
}

/// Reads the fields of an object. A key without escapes is not copied.
pub(crate) fn read_fields<'de, T: ObjectFields, A: MapAccess<'de>>(mut map: A) -> Result<T, A::Error> {
    #[derive(serde::Deserialize)]
    struct ObjectKey<'a>(#[serde(borrow)] Cow<'a, str>);
    let mut fields = T::default();
    while let Some(ObjectKey(key)) = map.next_key()? {
        fields.read_field(&key, &mut map)?;
    }
    Ok(fields)
}

impl<'de, R: LenientReader<'de>> DeserializeSeed<'de> for LenientVisitor<R> {
    type Value = R::Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<R::Value, D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de, R: LenientReader<'de>> Visitor<'de> for LenientVisitor<R> {
    type Value = R::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_bool<E>(self, flag: bool) -> Result<R::Value, E> {
        Ok(self.0.read_scalar(JsonScalar::Flag(flag)))
    }

    fn visit_i64<E>(self, number: i64) -> Result<R::Value, E> {
        Ok(self.0.read_scalar(JsonScalar::Integer(number.into())))
    }

    fn visit_u64<E>(self, number: u64) -> Result<R::Value, E> {
        Ok(self.0.read_scalar(JsonScalar::Integer(number.into())))
    }

    fn visit_f64<E>(self, number: f64) -> Result<R::Value, E> {
        Ok(self.0.read_scalar(JsonScalar::Number(number)))
    }

    fn visit_str<E>(self, text: &str) -> Result<R::Value, E> {
        Ok(self.0.read_scalar(JsonScalar::Text(text.to_owned())))
    }

    fn visit_unit<E>(self) -> Result<R::Value, E> {
        Ok(self.0.read_scalar(JsonScalar::Other))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<R::Value, A::Error> {
        self.0.read_list(items)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<R::Value, A::Error> {
        self.0.read_object(entries)
    }
}

impl<'de> Deserialize<'de> for JsonScalar {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<JsonScalar, D::Error> {
        struct ScalarReader;
        impl LenientReader<'_> for ScalarReader {
            type Value = JsonScalar;

            fn read_scalar(self, scalar: JsonScalar) -> JsonScalar {
                scalar
            }
        }
        LenientVisitor(ScalarReader).deserialize(from)
    }
}

impl<'de, T: ObjectFields> Deserialize<'de> for LenientObject<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<LenientObject<T>, D::Error> {
        LenientVisitor(LenientObject(T::default())).deserialize(from)
    }
}

impl<'de, T: ObjectFields> LenientReader<'de> for LenientObject<T> {
    type Value = LenientObject<T>;

    fn read_scalar(self, _: JsonScalar) -> LenientObject<T> {
        self
    }

    fn read_object<A: MapAccess<'de>>(self, map: A) -> Result<LenientObject<T>, A::Error> {
        read_fields(map).map(LenientObject)
    }
}

impl<'de, T: ObjectFields> Deserialize<'de> for StrictObject<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<StrictObject<T>, D::Error> {
        from.deserialize_map(StrictObject(T::default()))
    }
}

impl<'de, T: ObjectFields> Visitor<'de> for StrictObject<T> {
    type Value = StrictObject<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<StrictObject<T>, A::Error> {
        read_fields(map).map(StrictObject)
    }
}

struct BoundedListReader<R, T> {
    limit: usize,
    convert: fn(R) -> Option<T>,
}

impl<'de, R: Deserialize<'de>, T> LenientReader<'de> for BoundedListReader<R, T> {
    type Value = BoundedList<T>;

    fn read_scalar(self, _: JsonScalar) -> BoundedList<T> {
        BoundedList {
            items: None,
            skipped: 0,
        }
    }

    fn read_list<A: SeqAccess<'de>>(self, mut elements: A) -> Result<BoundedList<T>, A::Error> {
        let (mut items, mut skipped) = (Vec::new(), 0);
        while items.len() < self.limit
            && let Some(element) = elements.next_element::<R>()?
        {
            match (self.convert)(element) {
                Some(item) => items.push(item),
                None => skipped += 1,
            }
        }
        while elements.next_element::<IgnoredAny>()?.is_some() {
            skipped += 1;
        }
        let items = Some(items);
        Ok(BoundedList { items, skipped })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scalar(json: &str) -> JsonScalar {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn values_of_another_type_are_converted() {
        assert_eq!(scalar("\"8080\"").integer(), Some(8080));
        assert_eq!(scalar("8080.0").integer(), Some(8080));
        assert_eq!(scalar("8080.5").integer::<i64>(), None);
        assert_eq!(scalar("\"true\"").flag(), Some(true));
        assert_eq!(scalar("\"FALSE\"").flag(), Some(false));
        assert_eq!(scalar("1.5").into_text().as_deref(), Some("1.5"));
        assert_eq!(scalar("false").into_text().as_deref(), Some("false"));
        for nothing in ["null", "[1,{\"a\":[]}]", "{\"a\":{\"b\":1}}"] {
            assert_eq!(scalar(nothing), JsonScalar::Other, "{nothing}");
        }
    }

    #[test]
    fn an_integer_outside_the_range_of_its_type_is_absent() {
        let large = scalar("18446744073709551615");
        assert_eq!(large.integer::<i64>(), None);
        assert_eq!(large.integer(), Some(u64::MAX));
        assert_eq!(large.into_text().as_deref(), Some("18446744073709551615"));
        assert_eq!(scalar("-1").integer::<u64>(), None);
        assert_eq!(scalar("\"65536\"").integer::<u16>(), None);
    }

    #[test]
    fn a_list_is_read_up_to_its_limit_without_invalid_items() {
        let list = |json: &str| {
            let mut read = serde_json::Deserializer::from_str(json);
            let list = bounded_list(&mut read, 3, JsonScalar::into_text).unwrap();
            (list.items, list.skipped)
        };
        assert_eq!(list("[\"a\",null,1]"), (Some(vec!["a".into(), "1".into()]), 1));
        let (items, skipped) = list("[1,2,3,4,5]");
        assert_eq!((items.unwrap().len(), skipped), (3, 2));
        for none in ["null", "{}", "\"a\"", "1", "1.5", "true", "-1"] {
            assert_eq!(list(none), (None, 0), "{none}");
        }
    }
}
