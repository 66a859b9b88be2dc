//! Invariants of decoding the data of Dubbo in Redis; see `invariants.rs`.

use orana_core::UrlPool;
use orana_wire::redis::{EntryExpiry, RegistryEntry, category_key, escape_pattern, parse_category_key};

const ROOT: &str = "/dubbo/";

/// The bytes are a key, or a field and its value in two lines.
pub(crate) fn redis(bytes: &[u8]) {
    let pool = UrlPool::new();
    let mut lines = bytes.split(|byte| *byte == b'\n');
    if let (Some(field), Some(value)) = (lines.next(), lines.next()) {
        entry(field, value, &pool);
    }
    if let Some((interface, category)) = parse_category_key(ROOT, bytes) {
        assert_eq!(category_key(ROOT, interface, category).as_bytes(), bytes);
        assert!(escape_pattern(interface).len() >= interface.len());
    }
}

fn entry(field: &[u8], value: &[u8], pool: &UrlPool) {
    if let Ok(entry) = RegistryEntry::read(field, value, pool) {
        assert!(entry.url.protocol().is_some_and(|protocol| protocol != "empty"));
        assert_eq!(EntryExpiry::of(&entry.url, value), Ok(entry.expiry));
        if entry.expiry == EntryExpiry::Never {
            assert!(!entry.expiry.has_passed(i64::MAX));
        }
    }
}
