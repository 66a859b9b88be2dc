//! The parts of a URL that all providers of a service have in common. Providers of one interface differ only
//! in host, port and a few instance values, so a pool stores everything else once.
//!
//! The key alone decides whether a value is an instance value. Equal URLs are therefore always split in the
//! same way.

use std::borrow::Cow;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::NormalizedParts;

/// `default.key` also defines `key`.
pub(super) const DEFAULT_PREFIX: &str = "default.";

/// Protocol, credentials, path, all parameter keys, and all values except instance values.
#[derive(PartialEq)]
pub(super) struct SharedUrlParts {
    /// A hash over the other fields, compared first.
    pub(super) digest: u64,
    /// Protocol, user, password, path, then alternating keys and values, without separators.
    text: Box<str>,
    /// The ends of protocol, user, password and path in the text.
    head_ends: [u32; 4],
    /// Sorted by key. Keys are unique.
    entries: Box<[ParameterRange]>,
    has_defaults: bool,
}

/// The byte ranges of a parameter: the key is `start..middle`, the value `middle..end`. All are character
/// boundaries, because the text is a concatenation of strings.
///
/// Parameters beyond 4 GiB are read as empty.
#[derive(Clone, Copy, PartialEq)]
struct ParameterRange {
    start: u32,
    middle: u32,
    end: u32,
    /// The index in the instance text if this is an instance value.
    instance_index: Option<u8>,
}

/// Builds the instance text: all instance values, each followed by `&`, then the host.
pub(super) fn instance_text(parts: &NormalizedParts<'_>) -> Box<str> {
    let values = || {
        parts
            .parameters
            .iter()
            .filter(|(key, value)| is_instance_value(key, value))
    };
    let length = values().map(|(_, value)| value.len() + 1).sum::<usize>() + parts.host.len();
    let mut text = String::with_capacity(length);
    for (_, value) in values() {
        text.push_str(value);
        text.push('&');
    }
    text.push_str(parts.host);
    text.into_boxed_str()
}

/// Whether the value of a parameter differs between processes and is stored in the instance text.
fn is_instance_value(key: &str, value: &str) -> bool {
    let instance = matches!(
        key,
        "bind.ip"
            | "bind.port"
            | "instance-id"
            | "ipv6"
            | "pid"
            | "register.ip"
            | "remote.timestamp"
            | "timestamp"
            | "token"
    );
    // A parsed value never contains `&`, but a value from a builder can.
    instance && !value.contains('&')
}

impl SharedUrlParts {
    /// Creates the shared parts of a URL.
    pub(super) fn new(parts: &NormalizedParts<'_>) -> SharedUrlParts {
        let heads = [parts.protocol, parts.user, parts.password, parts.path];
        let length = |(key, value): &(&str, Cow<'_, str>)| match is_instance_value(key, value) {
            true => key.len(),
            false => key.len() + value.len(),
        };
        let length = heads.map(str::len).iter().sum::<usize>() + parts.parameters.iter().map(length).sum::<usize>();
        let mut text = String::with_capacity(length);
        let head_ends = heads.map(|head| {
            text.push_str(head);
            end_of(&text)
        });
        let mut instance_values = 0..;
        let mut entry = |(key, value): &(&str, Cow<'_, str>)| {
            let start = end_of(&text);
            text.push_str(key);
            let middle = end_of(&text);
            let instance_index = is_instance_value(key, value).then(|| instance_values.next()).flatten();
            if instance_index.is_none() {
                text.push_str(value);
            }
            ParameterRange {
                start,
                middle,
                end: end_of(&text),
                instance_index,
            }
        };
        SharedUrlParts {
            digest: SharedUrlParts::digest_of(parts),
            head_ends,
            entries: parts.parameters.iter().map(&mut entry).collect(),
            has_defaults: parts.parameters.iter().any(|(key, _)| key.starts_with(DEFAULT_PREFIX)),
            text: text.into_boxed_str(),
        }
    }

    /// A hash over the shared parts.
    pub(super) fn digest_of(parts: &NormalizedParts<'_>) -> u64 {
        // `DefaultHasher::new` has fixed keys, so the digest is the same in every pool.
        let mut digest = DefaultHasher::new();
        (parts.protocol, parts.user, parts.password, parts.path).hash(&mut digest);
        for (key, value) in &parts.parameters {
            let value = (!is_instance_value(key, value)).then_some(value);
            (key, value).hash(&mut digest);
        }
        digest.finish()
    }

    /// Whether these are the shared parts of a URL with the given parts.
    pub(super) fn matches(&self, parts: &NormalizedParts<'_>) -> bool {
        self.heads() == [parts.protocol, parts.user, parts.password, parts.path]
            && self.entries.len() == parts.parameters.len()
            && self.entries.iter().zip(&parts.parameters).all(|(entry, (key, value))| {
                self.key(entry) == *key
                    && match entry.instance_index {
                        Some(_) => is_instance_value(key, value),
                        None => !is_instance_value(key, value) && self.slice(entry.middle, entry.end) == value,
                    }
            })
    }

    /// Protocol, user, password and path.
    pub(super) fn heads(&self) -> [&str; 4] {
        let mut start = 0;
        self.head_ends
            .map(|end| self.slice(std::mem::replace(&mut start, end), end))
    }

    pub(super) fn host<'a>(&self, instance: &'a str) -> &'a str {
        let values = self
            .entries
            .iter()
            .filter(|entry| entry.instance_index.is_some())
            .count();
        instance.splitn(values + 1, '&').nth(values).unwrap_or_default()
    }

    /// The value of `key`, or else of `default.key`. `instance` is the instance text of the URL.
    pub(super) fn value<'a>(&'a self, key: &str, instance: &'a str) -> Option<&'a str> {
        self.find(&[key], instance).or_else(|| {
            let defined = self.has_defaults && !key.is_empty();
            defined.then(|| self.find(&[DEFAULT_PREFIX, key], instance)).flatten()
        })
    }

    /// All parameters, sorted by key.
    pub(super) fn parameters<'a>(&'a self, instance: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.entries
            .iter()
            .map(move |entry| (self.key(entry), self.entry_value(entry, instance)))
    }

    /// The value of the key formed by concatenating `pieces`, ignoring `default.key`.
    pub(super) fn find<'a>(&'a self, pieces: &[&str], instance: &'a str) -> Option<&'a str> {
        let key = || pieces.iter().flat_map(|piece| piece.bytes());
        let found = match pieces {
            [key] => self.entries.binary_search_by(|entry| {
                let range = entry.start as usize..entry.middle as usize;
                let (own, key) = (self.text.as_bytes().get(range).unwrap_or_default(), key.as_bytes());
                // Most keys differ in their first byte, which saves a call of `memcmp`.
                own.first().cmp(&key.first()).then_with(|| own.cmp(key))
            }),
            _ => self
                .entries
                .binary_search_by(|entry| self.key(entry).bytes().cmp(key())),
        };
        let entry = self.entries.get(found.ok()?)?;
        Some(self.entry_value(entry, instance))
    }

    fn key(&self, entry: &ParameterRange) -> &str {
        self.slice(entry.start, entry.middle)
    }

    fn entry_value<'a>(&'a self, entry: &ParameterRange, instance: &'a str) -> &'a str {
        match entry.instance_index {
            Some(index) => instance.split('&').nth(index.into()).unwrap_or_default(),
            None => self.slice(entry.middle, entry.end),
        }
    }

    fn slice(&self, start: u32, end: u32) -> &str {
        self.text.get(start as usize..end as usize).unwrap_or_default()
    }
}

fn end_of(text: &str) -> u32 {
    u32::try_from(text.len()).unwrap_or(u32::MAX)
}
