//! The canonical text of a value. Peers in all languages use it to report which values have arrived.
//! `Corpus.java` defines the grammar. Of `java.time` only the types in the corpus are supported.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use orana::Value;
use orana::hessian::java::{BigDecimal, BigInteger, Date, JavaArray, JavaType, LocalDate};
use orana::hessian::{Class, FromHessian, List, Map, Object, ValueNode, from_value};

use super::beans::{Base, Colour, Item, Special};

/// Longer values, in UTF-16 units or bytes, are represented by length and checksum.
const MAX_INLINE_LENGTH: usize = 64;

/// A value with a canonical text.
pub trait ToCanonical {
    /// Appends the text of the value.
    fn write_canonical(&self, text: &mut CanonicalText);
}

/// A growing text, with the objects that it already contains.
#[derive(Debug, Default)]
pub struct CanonicalText {
    text: String,
    met: Vec<(ValueNode, usize)>,
    objects: usize,
}

/// The text of one value.
pub fn text_of<T: ToCanonical + ?Sized>(value: &T) -> String {
    let mut text = CanonicalText::default();
    value.write_canonical(&mut text);
    text.text
}

/// The texts of several values, separated by spaces.
pub fn texts_of(values: &[&dyn ToCanonical]) -> String {
    let texts: Vec<String> = values.iter().map(|value| text_of(*value)).collect();
    texts.join(" ")
}

impl CanonicalText {
    /// Appends canonical text.
    pub fn put(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Appends an object. The fields may have any order.
    pub fn object(&mut self, class: &str, fields: &mut [(&str, &dyn ToCanonical)]) {
        self.objects += 1;
        fields.sort_by_key(|(name, _)| *name);
        self.put(class);
        self.series("{", "}", fields.iter(), |text, (name, value)| {
            text.put(name);
            text.put("=");
            value.write_canonical(text);
        });
    }

    fn series<T>(
        &mut self,
        start: &str,
        end: &str,
        items: impl Iterator<Item = T>,
        mut tell: impl FnMut(&mut CanonicalText, T),
    ) {
        self.put(start);
        for (number, item) in items.enumerate() {
            if number > 0 {
                self.put(", ");
            }
            tell(self, item);
        }
        self.put(end);
    }

    fn list<T: ToCanonical>(&mut self, items: &[T]) {
        self.series("[", "]", items.iter(), |text, item| item.write_canonical(text));
    }

    fn set<'a, T: ToCanonical + 'a>(&mut self, items: impl Iterator<Item = &'a T>) {
        let mut texts: Vec<String> = items.map(|item| text_of(item)).collect();
        texts.sort();
        self.series("set{", "}", texts.iter(), |text, item| text.put(item));
    }

    fn map<'a, K: ToCanonical + 'a, V: ToCanonical + 'a>(&mut self, entries: impl Iterator<Item = (&'a K, &'a V)>) {
        let mut sorted: Vec<(String, &V)> = entries.map(|(key, value)| (text_of(key), value)).collect();
        sorted.sort_by(|(one, _), (other, _)| one.cmp(other));
        self.series("map{", "}", sorted.iter(), |text, (key, value)| {
            text.put(key);
            text.put("=");
            value.write_canonical(text);
        });
    }
}

fn check_sum(bytes: &[u8]) -> String {
    format!("{:08x}", crc32fast::hash(bytes))
}

macro_rules! plain {
    ($($kind:ty => $format:literal;)*) => {
        $(impl ToCanonical for $kind {
            fn write_canonical(&self, text: &mut CanonicalText) {
                let _ = write!(text.text, $format, self);
            }
        })*
    };
}

plain! {
    bool => "{}";
    i8 => "{}";
    i16 => "{}";
    i32 => "{}";
    i64 => "{}L";
    BigDecimal => "decimal:{}";
    BigInteger => "integer:{}";
}

impl ToCanonical for f32 {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let bits = if self.is_nan() { 0x7fc0_0000 } else { self.to_bits() };
        let _ = write!(text.text, "f{bits:08x}");
    }
}

impl ToCanonical for f64 {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let bits = if self.is_nan() { 0x7ff8 << 48 } else { self.to_bits() };
        let _ = write!(text.text, "d{bits:016x}");
    }
}

impl ToCanonical for char {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let _ = write!(text.text, "c{:04x}", u32::from(*self));
    }
}

impl ToCanonical for str {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let units: Vec<u16> = self.encode_utf16().collect();
        if units.len() > MAX_INLINE_LENGTH {
            let bytes: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
            let _ = write!(text.text, "text[{}]{}", units.len(), check_sum(&bytes));
            return;
        }
        text.put("\"");
        for unit in units {
            match char::from_u32(u32::from(unit)).filter(|unit| (' '..='~').contains(unit)) {
                Some(plain) if plain != '"' && plain != '\\' => text.text.push(plain),
                _ => {
                    let _ = write!(text.text, "\\u{unit:04x}");
                }
            }
        }
        text.put("\"");
    }
}

impl ToCanonical for String {
    fn write_canonical(&self, text: &mut CanonicalText) {
        self.as_str().write_canonical(text);
    }
}

impl ToCanonical for [u8] {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let _ = write!(text.text, "bytes[{}]", self.len());
        if self.len() > MAX_INLINE_LENGTH {
            return text.put(&check_sum(self));
        }
        for byte in self {
            let _ = write!(text.text, "{byte:02x}");
        }
    }
}

impl ToCanonical for Vec<u8> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        self.as_slice().write_canonical(text);
    }
}

impl ToCanonical for Date {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let _ = write!(text.text, "date:{}", self.0);
    }
}

impl ToCanonical for LocalDate {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let sign = if self.year < 0 { "-" } else { "" };
        let year = self.year.unsigned_abs();
        let _ = write!(text.text, "LocalDate:{sign}{year:04}-{:02}-{:02}", self.month, self.day);
    }
}

impl<T: ToCanonical> ToCanonical for Option<T> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        match self {
            Some(value) => value.write_canonical(text),
            None => text.put("null"),
        }
    }
}

impl<T: ToCanonical + ?Sized> ToCanonical for &T {
    fn write_canonical(&self, text: &mut CanonicalText) {
        (**self).write_canonical(text);
    }
}

impl<T: ToCanonical> ToCanonical for Box<T> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        (**self).write_canonical(text);
    }
}

impl<T: ToCanonical> ToCanonical for Vec<T> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        text.list(self);
    }
}

impl<T: ToCanonical + JavaType> ToCanonical for JavaArray<T> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let item = T::java_type();
        text.put(item.rsplit('.').next().unwrap_or(&item));
        text.list(self);
    }
}

impl<T: ToCanonical> ToCanonical for BTreeSet<T> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        text.set(self.iter());
    }
}

impl<K: ToCanonical, V: ToCanonical> ToCanonical for BTreeMap<K, V> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        text.map(self.iter());
    }
}

impl ToCanonical for Value {
    fn write_canonical(&self, text: &mut CanonicalText) {
        match self {
            Value::Null => text.put("null"),
            Value::Bool(value) => value.write_canonical(text),
            Value::Int(value) => value.write_canonical(text),
            Value::Long(value) => value.write_canonical(text),
            Value::Double(value) => value.write_canonical(text),
            Value::Date(value) => Date(*value).write_canonical(text),
            Value::Text(value) => value.write_canonical(text),
            Value::Binary(value) => value.write_canonical(text),
            Value::Node(_) | Value::Back(_) => match self.node() {
                Some(node) => node.write_canonical(text),
                None => text.put("(gone)"),
            },
        }
    }
}

impl ToCanonical for ValueNode {
    fn write_canonical(&self, text: &mut CanonicalText) {
        if let Some(list) = self.as_list() {
            return list.write_canonical(text);
        }
        if let Some(Map { entries, .. }) = self.as_map() {
            return text.map(entries.iter().map(|(key, value)| (key, value)));
        }
        let Some(object) = self.as_object() else {
            return text.put("(unfilled)");
        };
        let met = text.met.iter().find(|(known, _)| known.is_same(self));
        if let Some((_, number)) = met {
            let number = *number;
            let _ = write!(text.text, "#{number}");
            return;
        }
        let value = Value::from(self.clone());
        match &*object.class.name {
            "java.math.BigDecimal" => tell_as::<BigDecimal>(&value, text),
            "java.math.BigInteger" => tell_as::<BigInteger>(&value, text),
            "org.example.peer.Colour" => tell_as::<Colour>(&value, text),
            name if name.ends_with(".LocalDateHandle") => tell_as::<LocalDate>(&value, text),
            name => {
                text.met.push((self.clone(), text.objects));
                match name {
                    "org.example.peer.Item" => tell_as::<Item>(&value, text),
                    "org.example.peer.Special" => tell_as::<Special>(&value, text),
                    "org.example.peer.Base" => tell_as::<Base>(&value, text),
                    _ => object.write_canonical(text),
                }
            }
        }
    }
}

impl ToCanonical for List {
    fn write_canonical(&self, text: &mut CanonicalText) {
        match self.kind.as_deref() {
            Some(kind) if kind.starts_with('[') => {
                let element = kind.split_at(1).1;
                let dimensions = element.chars().take_while(|letter| *letter == '[').count();
                let simple = match element.trim_start_matches('[') {
                    "string" => "String",
                    "object" => "Object",
                    name => name.rsplit('.').next().unwrap_or(name),
                };
                text.put(simple);
                text.put(&"[]".repeat(dimensions));
                text.list(&self.items);
            }
            Some(kind) if kind.ends_with("Set") => text.set(self.items.iter()),
            _ => text.list(&self.items),
        }
    }
}

impl ToCanonical for Object {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let Class { name, fields } = &*self.class;
        let simple = name.rsplit('.').next().unwrap_or(name);
        let fields = fields.iter().zip(&self.values);
        let mut fields: Vec<(&str, &dyn ToCanonical)> = fields
            .map(|(name, value)| (&**name, value as &dyn ToCanonical))
            .collect();
        text.object(simple, &mut fields);
    }
}

/// Appends the text of the value as an instance of a known class.
fn tell_as<T: FromHessian + ToCanonical>(value: &Value, text: &mut CanonicalText) {
    match from_value::<T>(value) {
        Ok(known) => known.write_canonical(text),
        Err(error) => text.put(&format!("(unreadable: {error})")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::samples;
    use super::*;

    #[test]
    fn values_have_the_text_that_the_contract_defines() {
        assert_eq!(text_of("a\"\u{e9}"), "\"a\\u0022\\u00e9\"");
        assert_eq!(text_of(&"x".repeat(32769)), "text[32769]c1c5cb89");
        assert_eq!(
            texts_of(&[&1, &2i64, &1.5f64, &'A', &1f32]),
            "1 2L d3ff8000000000000 c0041 f3f800000"
        );
        let matrix = Value::typed_list("[[int", [Value::typed_list("[int", [Value::Int(1)])]);
        assert_eq!(text_of(&matrix), "int[][int[1]]");
        assert_eq!(
            text_of(&Value::typed_list("java.util.HashSet", [Value::Int(2), Value::Int(1)])),
            "set{1, 2}"
        );
        assert_eq!(
            text_of(&samples::self_reference()),
            "Node{name=\"self\", next=#0, others=[#0], self=#0}"
        );
    }
}
