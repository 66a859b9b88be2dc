//! Deserializes an `Arc<str>` with one allocation, and texts of nearly every command without any. The
//! implementation of serde allocates and copies twice.

use std::fmt;
use std::sync::{Arc, LazyLock};

use serde::Deserializer;
use serde::de::{Error, Visitor};

/// The access control list `world:anyone`, and the scheme of each client's address.
static FREQUENT: LazyLock<[Arc<str>; 3]> = LazyLock::new(|| ["world", "anyone", "ip"].map(Arc::from));

struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = Arc<str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a text")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Arc<str>, E> {
        let frequent = FREQUENT.iter().find(|frequent| ***frequent == *text);
        Ok(frequent.map_or_else(|| text.into(), Arc::clone))
    }
}

/// For `#[serde(deserialize_with)]`.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<str>, D::Error> {
    deserializer.deserialize_str(TextVisitor)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::acl::AclEntry;

    #[test]
    fn frequent_texts_are_shared() {
        let entry = AclEntry::open();
        let bytes = postcard::to_vec(&[&entry, &entry]).unwrap();
        let [one, other]: [AclEntry; 2] = postcard::from_bytes(&bytes).unwrap();
        assert_eq!(one, entry);
        assert!(Arc::ptr_eq(&one.scheme, &other.scheme) && Arc::ptr_eq(&one.id, &other.id));
    }
}
