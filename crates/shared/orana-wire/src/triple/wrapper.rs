//! The messages that carry the arguments and the result of plain Java methods (`triple_wrapper.proto`).

use std::borrow::Cow;

use bytes::Bytes;

/// Java's name for Hessian 2.
const HESSIAN: &str = "hessian4";

/// The arguments of a call. Each is a separate stream of its serialization.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RequestWrapper {
    /// The serialization.
    #[prost(string, tag = "1")]
    pub serialize_type: String,
    /// The encoded arguments.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub args: Vec<Bytes>,
    /// The names of the parameter classes, see [`class_name`].
    #[prost(string, repeated, tag = "3")]
    pub arg_types: Vec<String>,
}

/// The result of a call, or its exception.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ResponseWrapper {
    /// The serialization, the same as in the request.
    #[prost(string, tag = "1")]
    pub serialize_type: String,
    /// The encoded value.
    #[prost(bytes = "bytes", tag = "2")]
    pub data: Bytes,
    /// The name of the class of the value.
    #[prost(string, tag = "3")]
    pub r#type: String,
}

impl RequestWrapper {
    /// Wraps arguments in Hessian.
    pub fn hessian(args: Vec<Bytes>, arg_types: Vec<String>) -> RequestWrapper {
        RequestWrapper {
            serialize_type: HESSIAN.to_owned(),
            args,
            arg_types,
        }
    }
}

/// Whether `serialize_type` means Hessian 2. Java writes `hessian4`, dubbo-go `hessian2`.
pub fn serialization_is_hessian(serialize_type: &str) -> bool {
    matches!(serialize_type, HESSIAN | "hessian2")
}

/// The name of a type as `Class.getName()` returns it: `int`, `[I`, `[Ljava.lang.String;`. `java_name` is the
/// name in Java source code: `int`, `int[]`, `java.lang.String[]`.
pub fn class_name(java_name: &str) -> Cow<'_, str> {
    let element = java_name.trim_end_matches("[]");
    let dimensions = (java_name.len() - element.len()) / 2;
    if dimensions == 0 {
        return Cow::Borrowed(java_name);
    }
    let brackets = "[".repeat(dimensions);
    Cow::Owned(match PRIMITIVES.iter().find(|(name, _)| *name == element) {
        Some((_, letter)) => format!("{brackets}{letter}"),
        None => format!("{brackets}L{element};"),
    })
}

/// The name in Java source code of a type with this `Class.getName()`. The opposite of [`class_name`].
pub fn java_name(class_name: &str) -> Cow<'_, str> {
    let element = class_name.trim_start_matches('[');
    let dimensions = class_name.len() - element.len();
    if dimensions == 0 {
        return Cow::Borrowed(class_name);
    }
    let name = match element.strip_prefix('L').and_then(|name| name.strip_suffix(';')) {
        Some(name) => name,
        None => PRIMITIVES
            .iter()
            .find(|(_, letter)| *letter == element)
            .map_or(element, |(name, _)| name),
    };
    Cow::Owned(format!("{name}{}", "[]".repeat(dimensions)))
}

const PRIMITIVES: [(&str, &str); 8] = [
    ("boolean", "Z"),
    ("byte", "B"),
    ("char", "C"),
    ("double", "D"),
    ("float", "F"),
    ("int", "I"),
    ("long", "J"),
    ("short", "S"),
];

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn a_request_has_the_bytes_that_java_sends() {
        let request = RequestWrapper::hessian(
            vec![Bytes::from_static(b"\x03bob")],
            vec![class_name("java.lang.String").into_owned()],
        );
        let java = b"\x0a\x08hessian4\x12\x04\x03bob\x1a\x10java.lang.String";
        assert_eq!(request.encode_to_vec(), java);
        assert_eq!(RequestWrapper::decode(&java[..]).unwrap(), request);
        assert!(serialization_is_hessian("hessian2") && !serialization_is_hessian("fastjson2"));
    }

    #[test]
    fn class_names_have_the_form_of_the_virtual_machine() {
        for (java, class) in [
            ("int", "int"),
            ("int[]", "[I"),
            ("byte[][]", "[[B"),
            ("java.lang.String", "java.lang.String"),
            ("java.lang.String[]", "[Ljava.lang.String;"),
        ] {
            assert_eq!(class_name(java), class);
            assert_eq!(java_name(class), java);
        }
    }
}
