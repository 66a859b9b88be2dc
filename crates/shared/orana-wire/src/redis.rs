//! The data that Dubbo stores in Redis: a hash `ROOT INTERFACE/CATEGORY` for each category of an
//! interface. Each field is a URL, and its value is the time at which it expires.

use std::str;

use orana_core::registry::EMPTY_PROTOCOL;
use orana_core::{Category, ServiceUrl, UrlPool};

/// A registered URL: one field of a hash and its value.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistryEntry {
    /// The registered URL.
    pub url: ServiceUrl,
    /// The expiry.
    pub expiry: EntryExpiry,
}

/// When an entry expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryExpiry {
    /// At this time, in milliseconds since 1970. The entry is still valid in that millisecond.
    At(i64),
    /// Never: the URL has `dynamic=false` and stays until it is removed.
    Never,
}

/// Why a field is not a valid entry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EntryError {
    /// The field is not UTF-8.
    #[error("the field is not valid UTF-8")]
    Encoding,
    /// The field is not a URL.
    #[error("{0}")]
    Url(String),
    /// An `empty://` URL, which is never registered.
    #[error("an `empty://` url is never registered")]
    Empty,
    /// The value is not a number.
    #[error("the expiry `{0}` is not a number")]
    Expiry(String),
}

/// Maximum number of bytes of an invalid value in an error message.
const MAX_SHOWN_BYTES: usize = 40;

impl RegistryEntry {
    /// Decodes a field and its value.
    ///
    /// # Errors
    /// The field is not a URL that can be registered, or the value is not a time.
    pub fn read(field: &[u8], value: &[u8], pool: &UrlPool) -> Result<RegistryEntry, EntryError> {
        let field = str::from_utf8(field).map_err(|_| EntryError::Encoding)?;
        let url = pool.parse(field).map_err(|error| EntryError::Url(error.to_string()))?;
        match url.protocol() {
            None => return Err(EntryError::Url("the url has no protocol".into())),
            // In a notification this URL clears a list. In a hash it is a mistake.
            Some(EMPTY_PROTOCOL) => return Err(EntryError::Empty),
            Some(_) => {}
        }
        let expiry = EntryExpiry::of(&url, value)?;
        Ok(RegistryEntry { url, expiry })
    }
}

impl EntryExpiry {
    /// The expiry of a URL with this value.
    ///
    /// # Errors
    /// [`EntryError::Expiry`] if the URL can expire and the value is not a number.
    pub fn of(url: &ServiceUrl, value: &[u8]) -> Result<EntryExpiry, EntryError> {
        if !url.flag_or("dynamic", true) {
            return Ok(EntryExpiry::Never);
        }
        let number = str::from_utf8(value).ok().and_then(|value| value.parse().ok());
        number.map(EntryExpiry::At).ok_or_else(|| {
            let shown = value.get(..MAX_SHOWN_BYTES).unwrap_or(value);
            EntryError::Expiry(String::from_utf8_lossy(shown).into_owned())
        })
    }

    /// Whether the entry has expired at `now`, in milliseconds since 1970.
    pub fn has_passed(self, now: i64) -> bool {
        match self {
            EntryExpiry::At(time) => time < now,
            EntryExpiry::Never => false,
        }
    }
}

/// The key of a category of an interface, which is also the channel for its changes. `root` ends with a
/// slash.
pub fn category_key(root: &str, interface: &str, category: Category) -> String {
    format!("{root}{interface}/{category}")
}

/// The interface and the category of a key or channel; `None` if `key` is not below `root`.
pub fn parse_category_key<'k>(root: &str, key: &'k [u8]) -> Option<(&'k str, Category)> {
    let (interface, category) = str::from_utf8(key).ok()?.strip_prefix(root)?.rsplit_once('/')?;
    let category = Category::from_name(category)?;
    (!interface.is_empty()).then_some((interface, category))
}

/// Escapes a text for use in a Redis pattern.
pub fn escape_pattern(text: &str) -> String {
    let mut pattern = String::with_capacity(text.len());
    for char in text.chars() {
        if matches!(char, '*' | '?' | '[' | ']' | '\\') {
            pattern.push('\\');
        }
        pattern.push(char);
    }
    pattern
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(field: &str, value: &str) -> Result<RegistryEntry, EntryError> {
        RegistryEntry::read(field.as_bytes(), value.as_bytes(), &UrlPool::new())
    }

    #[test]
    fn a_field_is_a_url_and_its_value_a_time() {
        let entry = read("dubbo://10.0.0.1:20880/com.a.B?side=provider", "1700000060000").unwrap();
        assert_eq!(entry.url.port(), Some(20880));
        assert_eq!(entry.expiry, EntryExpiry::At(1_700_000_060_000));
        assert!(!entry.expiry.has_passed(1_700_000_060_000));
        assert!(entry.expiry.has_passed(1_700_000_060_001));
    }

    #[test]
    fn a_url_with_dynamic_false_never_expires() {
        for value in ["1", "never", ""] {
            let entry = read("override://0.0.0.0/com.a.B?category=configurators&dynamic=false", value).unwrap();
            assert_eq!(entry.expiry, EntryExpiry::Never);
            assert!(!entry.expiry.has_passed(i64::MAX));
        }
    }

    #[test]
    fn the_error_explains_why_an_entry_is_invalid() {
        let pool = UrlPool::new();
        assert_eq!(RegistryEntry::read(b"\xff", b"1", &pool), Err(EntryError::Encoding));
        assert_eq!(read("empty://0.0.0.0/i", "1"), Err(EntryError::Empty));
        assert!(matches!(read("lock", "1"), Err(EntryError::Url(_))));
        assert!(matches!(read(&"x".repeat(300_000), "1"), Err(EntryError::Url(_))));
        let error = read("dubbo://h:1/i", "soon").unwrap_err();
        assert_eq!(error.to_string(), "the expiry `soon` is not a number");
        let error = read("dubbo://h:1/i", &"9".repeat(1000)).unwrap_err();
        assert!(error.to_string().len() < 80, "{error}");
    }

    #[test]
    fn a_key_contains_interface_and_category() {
        let key = category_key("/dubbo/", "com.a.B$C", Category::Routers);
        assert_eq!(key, "/dubbo/com.a.B$C/routers");
        assert_eq!(
            parse_category_key("/dubbo/", key.as_bytes()),
            Some(("com.a.B$C", Category::Routers))
        );
        for other in [
            "/dubbo/com.a.B",
            "/dubbo/com.a.B/metadata",
            "/dubbo//providers",
            "/dubbo/providers",
            "/other/com.a.B/providers",
            "providers",
            "",
        ] {
            assert_eq!(parse_category_key("/dubbo/", other.as_bytes()), None, "{other}");
        }
        assert_eq!(parse_category_key("/", b"\xff/providers"), None);
    }

    #[test]
    fn special_characters_are_escaped_in_patterns() {
        assert_eq!(escape_pattern("/a*b?[c]\\$/"), "/a\\*b\\?\\[c\\]\\\\$/");
    }

    proptest! {
        #[test]
        fn a_key_parses_to_its_interface_and_category(interface in "[^/]{1,20}", which in 0usize..4) {
            let category = Category::ALL[which];
            let key = category_key("/dubbo/", &interface, category);
            prop_assert_eq!(parse_category_key("/dubbo/", key.as_bytes()), Some((interface.as_str(), category)));
        }

        #[test]
        fn decoding_any_field_does_not_panic(
            field in proptest::collection::vec(any::<u8>(), 0..64),
            value in proptest::collection::vec(any::<u8>(), 0..24),
        ) {
            if let Ok(entry) = RegistryEntry::read(&field, &value, &UrlPool::new()) {
                prop_assert!(entry.url.protocol().is_some());
            }
        }
    }
}
