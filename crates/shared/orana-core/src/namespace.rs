//! The ID of a namespace, and the rules for it that all protocols share.
//!
//! Adapters call [`NamespaceId::parse`] on what a client sends, and identities and records hold the result. Lookups and
//! permission checks take `&str`, so that they also accept a name borrowed from a stored path.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

/// The name of [`NamespaceId::public`], for lookups that take a borrowed name.
pub const PUBLIC_NAMESPACE: &str = "public";

/// The parser rejects `@`, so no client can name a namespace with this suffix.
const APART_SUFFIX: &str = "@nacos";

/// Identifies a namespace. It compares, hashes and serializes as its name, and cloning it never allocates.
#[derive(Clone, Default)]
pub struct NamespaceId {
    /// `None` for `public`, so that the most common ID needs neither an allocation nor a shared reference count.
    name: Option<Arc<str>>,
}

/// The text is not a valid namespace ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a namespace ID can contain up to {} letters, digits, hyphens and underscores",
    NamespaceId::MAX_BYTES
)]
pub struct InvalidNamespaceId;

impl NamespaceId {
    /// The maximum length of an ID, which is that of a Nacos tenant.
    pub const MAX_BYTES: usize = 128;

    /// Returns the default namespace, the only one that ZooKeeper and Eureka clients see.
    pub const fn public() -> NamespaceId {
        NamespaceId { name: None }
    }

    /// Parses an ID that a client or an operator sent. The empty name means `public`.
    ///
    /// # Errors
    /// If the name exceeds [`NamespaceId::MAX_BYTES`] or contains anything but ASCII letters, digits, `-` and `_`.
    pub fn parse(name: &str) -> Result<NamespaceId, InvalidNamespaceId> {
        let name = NamespaceId::name_or_public(name);
        if !is_valid_name(name) {
            return Err(InvalidNamespaceId);
        }
        Ok(NamespaceId::from_stored(name))
    }

    /// Maps the empty name to `public` without validating it, for lookups in which an invalid name matches nothing.
    pub fn name_or_public(name: &str) -> &str {
        if name.is_empty() { PUBLIC_NAMESPACE } else { name }
    }

    /// Restores an ID that a server wrote, including one from [`NamespaceId::apart`]. Nothing is validated, so call
    /// [`NamespaceId::is_valid`] before storing an ID that came from another site.
    pub fn from_stored(name: &str) -> NamespaceId {
        NamespaceId {
            name: (name != PUBLIC_NAMESPACE).then(|| Arc::from(name)),
        }
    }

    /// Whether [`NamespaceId::parse`], optionally followed by [`NamespaceId::apart`], can produce this ID.
    pub fn is_valid(&self) -> bool {
        is_valid_name(self.owner_name())
    }

    /// Returns the name as it is stored.
    #[inline]
    pub fn as_str(&self) -> &str {
        self.name.as_deref().unwrap_or(PUBLIC_NAMESPACE)
    }

    /// Whether this is `public` itself. It is false for `public@nacos`, which ZooKeeper clients do not see.
    #[inline]
    pub fn is_public(&self) -> bool {
        self.name.is_none()
    }

    /// Returns `NAME@nacos`, which stores the services of this namespace whose names fit no ZooKeeper path.
    pub fn apart(&self) -> NamespaceId {
        NamespaceId::from_stored(&[self.owner_name(), APART_SUFFIX].concat())
    }

    /// Whether this ID came from [`NamespaceId::apart`].
    pub fn is_apart(&self) -> bool {
        self.as_str().ends_with(APART_SUFFIX)
    }

    /// Returns the namespace that clients name, and whose permissions, quota and drains apply: `dev` for both `dev`
    /// and `dev@nacos`.
    pub fn owner(&self) -> NamespaceId {
        if self.is_apart() {
            NamespaceId::from_stored(self.owner_name())
        } else {
            self.clone()
        }
    }

    /// Returns the name of [`NamespaceId::owner`] without allocating.
    pub fn owner_name(&self) -> &str {
        NamespaceId::owner_of(self.as_str())
    }

    /// Like [`NamespaceId::owner_name`], for a name borrowed from a stored path.
    pub fn owner_of(stored: &str) -> &str {
        stored.strip_suffix(APART_SUFFIX).unwrap_or(stored)
    }
}

fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    (1..=NamespaceId::MAX_BYTES).contains(&name.len()) && name.bytes().all(is_allowed)
}

impl AsRef<str> for NamespaceId {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl Deref for NamespaceId {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        self.as_str()
    }
}

// Equality, order and hash below must match those of `str`, or lookups by a borrowed name would miss.
impl Borrow<str> for NamespaceId {
    #[inline]
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl PartialEq for NamespaceId {
    #[inline]
    fn eq(&self, other: &NamespaceId) -> bool {
        self.name == other.name
    }
}

impl Eq for NamespaceId {}

impl PartialEq<&str> for NamespaceId {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == *other
    }
}

impl PartialEq<String> for NamespaceId {
    fn eq(&self, other: &String) -> bool {
        self.as_str() == other
    }
}

impl Ord for NamespaceId {
    #[inline]
    fn cmp(&self, other: &NamespaceId) -> Ordering {
        self.as_str().cmp(other.as_str())
    }
}

impl PartialOrd for NamespaceId {
    #[inline]
    fn partial_cmp(&self, other: &NamespaceId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for NamespaceId {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.as_str().hash(hasher);
    }
}

impl fmt::Display for NamespaceId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.as_str(), formatter)
    }
}

impl fmt::Debug for NamespaceId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), formatter)
    }
}

#[cfg(feature = "schema")]
impl utoipa::PartialSchema for NamespaceId {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        String::schema()
    }
}

#[cfg(feature = "schema")]
impl utoipa::ToSchema for NamespaceId {}

#[cfg(feature = "serde")]
impl serde::Serialize for NamespaceId {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// Does not validate, because a committed log entry must stay readable if the rules for new IDs change.
#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for NamespaceId {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<NamespaceId, D::Error> {
        struct NameVisitor;

        impl serde::de::Visitor<'_> for NameVisitor {
            type Value = NamespaceId;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("a namespace ID")
            }

            fn visit_str<E: serde::de::Error>(self, name: &str) -> Result<NamespaceId, E> {
                Ok(NamespaceId::from_stored(name))
            }
        }

        deserializer.deserialize_string(NameVisitor)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeSet, HashSet};

    use super::*;

    #[test]
    fn the_parser_validates_and_maps_the_empty_name_to_public() {
        for name in ["", "public"] {
            assert_eq!(NamespaceId::parse(name), Ok(NamespaceId::public()));
        }
        let longest = "a".repeat(NamespaceId::MAX_BYTES);
        for name in ["dev", "Public", "a-B_7", longest.as_str()] {
            let id = NamespaceId::parse(name).unwrap();
            assert_eq!(id.as_str(), name);
            assert!(!id.is_public(), "{name}");
        }
        let too_long = format!("{longest}a");
        for name in [" ", "*", "a/b", "a.b", "a:b", "dev@nacos", "é", too_long.as_str()] {
            assert_eq!(NamespaceId::parse(name), Err(InvalidNamespaceId), "{name}");
        }
    }

    #[test]
    fn services_kept_apart_belong_to_their_owner() {
        for (name, stored) in [("public", "public@nacos"), ("dev", "dev@nacos")] {
            let id = NamespaceId::parse(name).unwrap();
            let apart = id.apart();
            assert_eq!(apart.as_str(), stored);
            assert!(apart.is_apart() && apart.is_valid() && !apart.is_public());
            assert_eq!(apart.owner(), id);
            assert_eq!(id.owner(), id);
        }
        for stored in ["", "@nacos", "dev@other", "dev@nacos@nacos"] {
            assert!(!NamespaceId::from_stored(stored).is_valid(), "{stored}");
        }
    }

    #[test]
    fn collections_find_an_id_by_its_name() {
        let names = ["dev", "public", "test"];
        let sorted = BTreeSet::from(names.map(NamespaceId::from_stored));
        let hashed = HashSet::from(names.map(NamespaceId::from_stored));
        for name in names {
            assert!(sorted.contains(name) && hashed.contains(name), "{name}");
        }
        assert!(sorted.iter().map(NamespaceId::as_str).eq(names));
    }
}
