//! Attachments: texts that are sent with the arguments or the result of a call.
//!
//! Attachments of other types than text are specific to a protocol and are handled there.

use std::fmt;
use std::sync::Arc;

/// Dubbo's attachments (implicit parameters): a small map from names to texts in insertion order.
///
/// Lookups are linear, because a call has only a few attachments. A clone needs one allocation and copies no
/// text.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Attachments(Vec<(Arc<str>, Arc<str>)>);

impl Attachments {
    /// Creates an empty map.
    pub const fn new() -> Attachments {
        Attachments(Vec::new())
    }

    /// The value of `name`.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(known, _)| **known == *name)
            .map(|(_, text)| &**text)
    }

    /// Sets the value of `name`. An existing entry keeps its position.
    pub fn set(&mut self, name: impl Into<Arc<str>>, text: impl Into<Arc<str>>) {
        let (name, text) = (name.into(), text.into());
        match self.0.iter_mut().find(|(known, _)| *known == name) {
            Some((_, old)) => *old = text,
            None => self.0.push((name, text)),
        }
    }

    /// Removes `name` and returns its value.
    pub fn remove(&mut self, name: &str) -> Option<Arc<str>> {
        let index = self.0.iter().position(|(known, _)| **known == *name)?;
        Some(self.0.remove(index).1)
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// All names with their values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, text)| (&**name, &**text))
    }
}

impl<N: Into<Arc<str>>, T: Into<Arc<str>>> FromIterator<(N, T)> for Attachments {
    fn from_iter<I: IntoIterator<Item = (N, T)>>(pairs: I) -> Attachments {
        let mut attachments = Attachments::new();
        for (name, text) in pairs {
            attachments.set(name, text);
        }
        attachments
    }
}

/// Prints all entries but hides the value of `token`, because the output can end up in logs.
impl fmt::Debug for Attachments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map()
            .entries(self.iter().map(|(name, text)| match name {
                "token" => (name, "***"),
                _ => (name, text),
            }))
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_name_again_replaces_its_value_in_place() {
        let mut attachments = Attachments::from_iter([("a", "1"), ("b", "2")]);
        attachments.set("a", "3");
        assert_eq!(attachments.iter().collect::<Vec<_>>(), [("a", "3"), ("b", "2")]);
        assert_eq!(attachments.remove("a").as_deref(), Some("3"));
        assert_eq!(attachments.get("a"), None);
        assert_eq!(attachments.len(), 1);
    }

    #[test]
    fn debug_output_hides_the_token() {
        let attachments = Attachments::from_iter([("token", "s3cret"), ("tag", "gray")]);
        let text = format!("{attachments:?}");
        assert!(!text.contains("s3cret"), "{text}");
        assert!(text.contains("gray"), "{text}");
    }
}
