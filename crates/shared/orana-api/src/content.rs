//! The content of a config. Orana stores it as bytes and never guesses or converts its character encoding.

use std::borrow::Cow;
use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The exact bytes of a config, usually but not necessarily UTF-8.
///
/// In JSON, valid UTF-8 is a string and anything else is `{"base64": "…"}`, so a client that expects a string fails
/// instead of corrupting the content. The catalog stores its records in the same form.
///
/// Code that edits content as text has to start from [`as_utf8`](Self::as_utf8). The result of
/// [`display`](Self::display) deliberately has no conversion back:
///
/// ```compile_fail
/// let content = orana_api::ContentBytes::from(vec![0xff]);
/// orana_api::ContentBytes::from(content.display());
/// ```
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ContentBytes(Vec<u8>);

/// The content of a config: a string if it is valid UTF-8, and otherwise an object whose field `base64` has its bytes.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(untagged, expecting = "expected a string, or an object with the field `base64`")]
enum JsonContent {
    Utf8(String),
    Encoded { base64: String },
}

impl ContentBytes {
    /// The exact content.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The exact content, without a copy.
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    /// The exact content as text; `None` if it is not valid UTF-8.
    pub fn as_utf8(&self) -> Option<&str> {
        str::from_utf8(&self.0).ok()
    }

    /// A view for pages, diffs and searches, which must never be stored. Each byte that is not valid UTF-8 appears
    /// as `\xNN`, so a diff also shows a change from one such byte to another. Line breaks stay where they are.
    pub fn display(&self) -> Cow<'_, str> {
        if let Some(text) = self.as_utf8() {
            return Cow::Borrowed(text);
        }
        let mut view = String::with_capacity(self.len());
        for chunk in self.0.utf8_chunks() {
            view.push_str(chunk.valid());
            view.extend(chunk.invalid().escape_ascii().map(char::from));
        }
        Cow::Owned(view)
    }

    /// The size in bytes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no bytes, as for a config that does not exist.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl AsRef<[u8]> for ContentBytes {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl From<Vec<u8>> for ContentBytes {
    fn from(bytes: Vec<u8>) -> ContentBytes {
        ContentBytes(bytes)
    }
}

impl From<String> for ContentBytes {
    fn from(text: String) -> ContentBytes {
        ContentBytes(text.into_bytes())
    }
}

impl From<&str> for ContentBytes {
    fn from(text: &str) -> ContentBytes {
        ContentBytes(text.into())
    }
}

impl PartialEq<&str> for ContentBytes {
    fn eq(&self, text: &&str) -> bool {
        self.0 == text.as_bytes()
    }
}

impl fmt::Debug for ContentBytes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "b\"{}\"", self.0.escape_ascii())
    }
}

impl Serialize for ContentBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Some(text) = self.as_utf8() {
            return serializer.serialize_str(text);
        }
        let base64 = BASE64_STANDARD.encode(&self.0);
        JsonContent::Encoded { base64 }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ContentBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ContentBytes, D::Error> {
        match JsonContent::deserialize(deserializer)? {
            JsonContent::Utf8(text) => Ok(text.into()),
            JsonContent::Encoded { base64 } => {
                let bytes = BASE64_STANDARD.decode(base64).map_err(serde::de::Error::custom)?;
                Ok(bytes.into())
            }
        }
    }
}

#[cfg(feature = "schema")]
impl utoipa::PartialSchema for ContentBytes {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        <JsonContent as utoipa::PartialSchema>::schema()
    }
}

#[cfg(feature = "schema")]
impl utoipa::ToSchema for ContentBytes {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_every_byte_and_the_view_shows_it() {
        for (bytes, json, view) in [
            (&b""[..], r#""""#, ""),
            ("中\u{fffd}".as_bytes(), "\"中\u{fffd}\"", "中\u{fffd}"),
            (b"\xd6\xd0", r#"{"base64":"1tA="}"#, r"\xd6\xd0"),
            (b"a\xe9\n", r#"{"base64":"YekK"}"#, "a\\xe9\n"),
        ] {
            let content = ContentBytes::from(bytes.to_vec());
            assert_eq!(serde_json::to_string(&content).unwrap(), json);
            assert_eq!(serde_json::from_str::<ContentBytes>(json).unwrap(), content);
            assert_eq!(content.display(), view);
        }
        for json in ["1", "{}", r#"{"base64":"?"}"#] {
            assert!(serde_json::from_str::<ContentBytes>(json).is_err(), "{json}");
        }
    }
}
