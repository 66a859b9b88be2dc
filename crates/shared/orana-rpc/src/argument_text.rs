//! The text of an argument, for rules and consistent hashing. It does not depend on the other arguments, and
//! it is the same in typed and in generic calls.

use std::borrow::Cow;

use orana_core::ArgumentTexts;
use orana_wire::hessian::{Decoder, FromHessian, HessianKind, Value};
use serde_json::Value as Json;

use crate::generic_values::maps_to_objects;
use crate::json;

/// Maximum length of the text of a list, map or object. A small value can contain another one many times.
const MAX_TEXT_BYTES: usize = 1 << 20;

/// The text of the value at `index`, see [`value_text`].
pub(crate) fn text_at(bytes: &[u8], index: usize) -> Option<Cow<'_, str>> {
    let mut input = decoder_at(bytes, index)?;
    let start = input.mark();
    if let Some(text) = plain_text(&mut input) {
        return Some(text);
    }
    input.rewind(start).ok()?;
    value_text(Value::from_hessian(&mut input).ok()?).map(Cow::Owned)
}

/// The texts of the items of the list at `index`. `None` if there is no list.
pub(crate) fn list_texts_at(bytes: &[u8], index: usize) -> Option<ArgumentTexts<'_>> {
    let mut input = decoder_at(bytes, index)?;
    let list = Value::from_hessian(&mut input).ok()?;
    let items = list.as_list()?.items.iter();
    Some(items.map(|item| value_text(item.clone()).map(Cow::Owned)).collect())
}

/// A decoder at the value with this index.
fn decoder_at(bytes: &[u8], index: usize) -> Option<Decoder<'_>> {
    let mut input = Decoder::new(bytes);
    (0..index).try_for_each(|_| input.skip()).ok()?;
    Some(input)
}

/// The next value as text, if it is a text, number, boolean or null.
pub(crate) fn plain_text<'a>(input: &mut Decoder<'a>) -> Option<Cow<'a, str>> {
    Some(match input.peek().ok()? {
        HessianKind::Null => Cow::Borrowed("null"),
        HessianKind::Bool => Cow::Borrowed(if input.bool().ok()? { "true" } else { "false" }),
        HessianKind::Int | HessianKind::Long => Cow::Owned(input.integer().ok()?.to_string()),
        HessianKind::Double => Cow::Owned(java_double(input.double().ok()?)),
        HessianKind::Text => input.text().ok()?,
        _ => return None,
    })
}

/// The text of a value as printed by Java's `String.valueOf`. In Java, the text of an object depends on its
/// class; here it consists of its fields, like that of a map. Fields and keys are sorted, as the order in a
/// hash map is random. `None` if the text would be too long.
fn value_text(value: Value) -> Option<String> {
    if let Value::Double(number) = value {
        return Some(java_double(number));
    }
    if let Some(object) = value.as_object()
        && &*object.class.name == "java.math.BigDecimal"
        && let [Value::Text(digits)] = &object.values[..]
    {
        // A JSON number would lose digits.
        return Some(digits.to_string());
    }
    let [value] = &maps_to_objects(&[value])[..] else {
        return None;
    };
    let json = json::to_text(value, MAX_TEXT_BYTES).ok()?;
    // Deeply nested values cannot be parsed. Their fields keep the order.
    Some(serde_json::from_str(&json).map_or(json, |sorted| java_text(&sorted)))
}

fn java_text(json: &Json) -> String {
    match json {
        Json::String(text) => text.clone(),
        Json::Array(items) => format!("[{}]", items.iter().map(java_text).collect::<Vec<_>>().join(", ")),
        Json::Object(fields) => {
            // They keep their order if the program enables the feature `preserve_order` of `serde_json`.
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_unstable_by_key(|(name, _)| *name);
            let fields = fields
                .iter()
                .map(|(name, field)| format!("{name}={}", java_text(field)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
        Json::Number(number) if number.is_f64() => java_double(number.as_f64().unwrap_or(f64::NAN)),
        other => other.to_string(),
    }
}

/// Formats a number like Java's `Double.toString`.
fn java_double(number: f64) -> String {
    let magnitude = number.abs();
    if number.is_nan() {
        return "NaN".to_owned();
    }
    if number.is_infinite() {
        return if number > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    if magnitude == 0.0 || (1e-3..1e7).contains(&magnitude) {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    match text.split_once('E') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{Invocation, ServiceKey, ServiceMethod};

    use super::*;
    use crate::encode_arguments;

    #[test]
    fn argument_texts_equal_those_of_java() {
        let encoded = encode_arguments(|arguments| {
            arguments.push("tag")?;
            arguments.push(&-5_i64)?;
            arguments.push(&true)?;
            arguments.push(&1.5e10)?;
            arguments.push(&2.0)?;
            arguments.push(&1e-5)?;
            arguments.push(&Value::list([Value::Int(1), "b".into()]))?;
            arguments.push(&Value::object("java.math.BigDecimal", [("value", "12.50".into())]))?;
            arguments.push(&Option::<i32>::None)
        })
        .unwrap();
        let texts: Vec<_> = (0..10).map(|index| encoded.text(index)).collect();
        let texts: Vec<_> = texts.iter().map(Option::as_deref).collect();
        assert_eq!(
            texts,
            [
                Some("tag"),
                Some("-5"),
                Some("true"),
                Some("1.5E10"),
                Some("2.0"),
                Some("1.0E-5"),
                Some("[1, b]"),
                Some("12.50"),
                Some("null"),
                None
            ]
        );
        assert!(matches!(encoded.text(0), Some(Cow::Borrowed(_))), "without a copy");
    }

    #[test]
    fn the_target_arguments_of_a_generic_call_have_texts() {
        let generic = |carried: &Value| {
            let encoded = encode_arguments(|arguments| {
                arguments.push("find")?;
                arguments.push(&Value::typed_list("[string", ["java.lang.String".into()]))?;
                arguments.push(carried)
            });
            let method = ServiceMethod::new(ServiceKey::new("i", None, None), "$invoke", "");
            Invocation::new(method.into(), encoded.unwrap())
        };
        let object = Value::list(["in a list".into()]);
        let carried = Value::typed_list("[object", ["tag".into(), object, Value::from(7_i32), Value::Null]);
        let call = generic(&carried);
        let texts = call.effective_argument_texts().unwrap();
        let texts: Vec<_> = texts.iter().map(Option::as_deref).collect();
        assert_eq!(texts, [Some("tag"), Some("[in a list]"), Some("7"), Some("null")]);
        assert_eq!(generic(&Value::Null).effective_argument_texts(), None);
        let method = ServiceMethod::new(ServiceKey::new("i", None, None), "find", "");
        let typed = Invocation::new(method.into(), call.arguments().clone());
        assert_eq!(
            typed.effective_argument_texts(),
            None,
            "a method like any other has arguments of its own"
        );
    }

    /// The key of consistent hashing must neither depend on other arguments nor on the kind of the call.
    #[test]
    fn the_text_of_an_object_depends_only_on_its_fields() {
        let item = || Value::object("org.Item", [("name", "pen".into()), ("count", Value::Int(2))]);
        let order = |page| {
            let order = Value::object("org.Order", [("id", Value::Int(7)), ("item", item())]);
            encode_arguments(|arguments| {
                arguments.push(&item())?;
                arguments.push(&order)?;
                arguments.push(&Value::Int(page))?;
                arguments.push(&order)
            })
            .unwrap()
        };
        let expected = "{id=7, item={count=2, name=pen}}";
        assert_eq!(order(1).text(1).unwrap(), expected);
        assert_eq!(order(2).text(1).unwrap(), expected);
        assert_eq!(
            order(2).text(3).unwrap(),
            expected,
            "a reference to an earlier argument"
        );
        let item = Value::map([
            ("count", Value::Int(2)),
            ("class", "org.Item".into()),
            ("name", "pen".into()),
        ]);
        let order = Value::map([("item", item), ("class", "org.Order".into()), ("id", Value::Long(7))]);
        let generic = encode_arguments(|arguments| arguments.push(&Value::typed_list("[object", [order]))).unwrap();
        assert_eq!(list_texts_at(generic.bytes(), 0).unwrap(), [Some(expected.into())]);
    }
}
