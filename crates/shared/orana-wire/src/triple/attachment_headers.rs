//! Attachments as HTTP headers and trailers.
//!
//! HTTP allows only lowercase names and visible ASCII. A name that changes is listed with its original in the
//! header [`CONVERTED_NAMES`]. Any other text is sent as base64 under `NAME-bin`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use base64::engine::{DecodePaddingMode, general_purpose::NO_PAD};
use orana_core::{Attachments, percent};

/// The header with the original names: a JSON object from header name to attachment name, URL-encoded.
pub const CONVERTED_NAMES: &str = "tri-header-convert";

/// Appended to the name of a header with base64.
const BINARY: &str = "-bin";

/// Base64 without padding; padding is accepted.
const BASE64: GeneralPurpose = {
    let lenient: GeneralPurposeConfig = NO_PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent);
    GeneralPurpose::new(&base64::alphabet::STANDARD, lenient)
};

/// Headers with a meaning of their own, which are no attachments (`TripleHeaderEnum`), and those that HTTP
/// programs add.
const RESERVED: [&str; 31] = [
    "accept",
    "accept-encoding",
    "application",
    "connection",
    "content-length",
    "content-type",
    "date",
    "group",
    "grpc-accept-encoding",
    "grpc-encoding",
    "grpc-message",
    "grpc-status",
    "grpc-status-details-bin",
    "grpc-timeout",
    "host",
    "http-status",
    "interface",
    "path",
    "remote.application",
    "serialization",
    "te",
    "trailer",
    "transfer-encoding",
    "tri-consumer-appname",
    "tri-exception-code",
    CONVERTED_NAMES,
    "tri-service-group",
    "tri-service-timeout",
    "tri-service-version",
    "upgrade",
    "user-agent",
];

/// Passes the headers for `attachments` to `add`, as names and values. Reserved names are skipped.
pub fn write_attachments(attachments: &Attachments, mut add: impl FnMut(&str, &str)) {
    let mut converted = BTreeMap::new();
    for (name, value) in attachments.iter() {
        let header: String = name.chars().map(header_character).collect();
        if header.is_empty() || is_reserved(&header) {
            continue;
        }
        let is_plain = value.bytes().all(|byte| (b' '..0x7f).contains(&byte)) && value.trim() == value;
        match is_plain {
            true => add(&header, value),
            false => add(&format!("{header}{BINARY}"), &BASE64.encode(value)),
        }
        if header != name {
            converted.insert(header, name);
        }
    }
    if !converted.is_empty() {
        // A map of texts always has a JSON form.
        let names = serde_json::to_string(&converted).unwrap_or_default();
        add(CONVERTED_NAMES, &percent::encode(&names));
    }
}

/// Reads the attachments among `headers`, which are names and values. Values that are not UTF-8 are Latin-1,
/// as Java sends them.
pub fn read_attachments<'h>(headers: impl IntoIterator<Item = (&'h str, &'h [u8])>) -> Attachments {
    let mut found: Vec<(&str, String)> = Vec::new();
    let mut converted: BTreeMap<String, String> = BTreeMap::new();
    for (name, value) in headers {
        let value = match std::str::from_utf8(value) {
            Ok(value) => Cow::Borrowed(value),
            Err(_) => value.iter().copied().map(char::from).collect(),
        };
        if name == CONVERTED_NAMES {
            let names = percent::decode(&value).ok();
            converted = names
                .and_then(|names| serde_json::from_str(&names).ok())
                .unwrap_or_default();
        } else if !name.starts_with(':') && !is_reserved(name) {
            let binary = name.strip_suffix(BINARY).and_then(|name| {
                let bytes = BASE64.decode(&*value).ok()?;
                Some((name, String::from_utf8(bytes).ok()?))
            });
            found.push(binary.unwrap_or_else(|| (name, value.into_owned())));
        }
    }
    let restored = found.into_iter().map(|(name, value)| {
        let original = converted.get(name).map_or(name, String::as_str);
        (original.to_owned(), value)
    });
    restored.collect()
}

fn is_reserved(header: &str) -> bool {
    // Most names differ in their length, so this compares fewer bytes than a binary search.
    RESERVED.contains(&header)
}

/// The character in a header name. Characters that HTTP does not allow become `-`.
fn header_character(character: char) -> char {
    match character.to_ascii_lowercase() {
        allowed @ ('a'..='z'
        | '0'..='9'
        | '.'
        | '_'
        | '-'
        | '!'
        | '#'
        | '$'
        | '&'
        | '\''
        | '*'
        | '+'
        | '^'
        | '`'
        | '|'
        | '~') => allowed,
        _ => '-',
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(attachments: &Attachments) -> Vec<(String, String)> {
        let mut headers = Vec::new();
        write_attachments(attachments, |name, value| {
            headers.push((name.to_owned(), value.to_owned()))
        });
        headers
    }

    fn read(headers: &[(String, String)]) -> Attachments {
        read_attachments(headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes())))
    }

    #[test]
    fn attachments_survive_the_headers() {
        let attachments: Attachments = [
            ("tenant", "a7"),
            ("userId", "x y"),
            ("city", "Zürich"),
            ("line", "a\nb"),
            ("with space", " padded "),
            ("empty", ""),
        ]
        .into_iter()
        .collect();
        let headers = headers(&attachments);
        for (name, value) in &headers {
            assert!(
                !name.contains([' ', 'I']) && value.is_ascii() && !value.contains('\n'),
                "{name}: {value}"
            );
        }
        let read = read(&headers);
        assert_eq!(read.len(), attachments.len());
        for (name, value) in attachments.iter() {
            assert_eq!(read.get(name), Some(value), "{name}");
        }
    }

    #[test]
    fn headers_of_the_protocol_are_no_attachments() {
        let reserved: Attachments = [("group", "g"), ("Content-Type", "x"), ("", "x")].into_iter().collect();
        assert_eq!(headers(&reserved), []);
        let request = [(":path", "/a"), ("te", "trailers"), ("x", "1"), ("grpc-status", "0")];
        let read = read_attachments(request.map(|(name, value)| (name, value.as_bytes())));
        assert_eq!(read.iter().collect::<Vec<_>>(), [("x", "1")]);
    }

    #[test]
    fn padding_and_invalid_values_are_accepted() {
        let headers = [
            ("a-bin", &b"Ym9i"[..]),
            ("b-bin", b"Ym8="),
            ("c-bin", b"?"),
            ("d", b"\xff"),
            (CONVERTED_NAMES, b"%"),
        ];
        let read = read_attachments(headers);
        assert_eq!(
            read.iter().collect::<Vec<_>>(),
            [("a", "bob"), ("b", "bo"), ("c-bin", "?"), ("d", "ÿ")]
        );
    }
}
