//! Borrowed URL parts, the common result of the parser and the builders.

use std::borrow::Cow;

/// The parts of a URL. An empty part is absent.
pub(super) struct NormalizedParts<'a> {
    pub(super) protocol: &'a str,
    pub(super) user: &'a str,
    pub(super) password: &'a str,
    pub(super) host: &'a str,
    /// 0 means no port.
    pub(super) port: u16,
    pub(super) path: &'a str,
    /// Sorted by key. Keys are unique and not empty.
    pub(super) parameters: Vec<(&'a str, Cow<'a, str>)>,
}

impl NormalizedParts<'_> {
    /// Whether all parts are absent.
    pub(super) fn is_empty(&self) -> bool {
        let texts = [self.protocol, self.user, self.host, self.path];
        texts.iter().all(|text| text.is_empty()) && self.port == 0 && self.parameters.is_empty()
    }
}

/// Sorts parameters by key. The last value of a repeated key wins.
pub(super) fn sort_parameters(parameters: &mut Vec<(&str, Cow<'_, str>)>) {
    // Most texts were written by Dubbo, which sorts.
    if !parameters.is_sorted_by(|(one, _), (other, _)| one < other) {
        parameters.reverse();
        parameters.sort_by_key(|(key, _)| *key);
        parameters.dedup_by_key(|(key, _)| *key);
    }
}
