//! The record of a registration, as the state stores it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::registration::InstanceKind;

/// An instance as its client has registered it. The fields are encoded by position: add new ones only with a
/// new format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// Host name or address, without brackets.
    pub host: String,
    /// The port that consumers call.
    pub port: u16,
    /// Texts that the client has attached.
    pub metadata: BTreeMap<String, String>,
    /// Share of the traffic compared with the other instances. 100 is the default, and 1 for Nacos clients.
    pub weight: f64,
    /// Whether an operator lets the instance receive traffic.
    pub enabled: bool,
    /// Whether the client or a health check reports that the instance works.
    pub healthy: bool,
    /// A JSON object with the fields that only clients of the same protocol see.
    pub details: Option<String>,
}

/// Metadata that only instances of Dubbo 3 have.
const DUBBO_APPLICATION_KEYS: [&str; 3] = [
    "dubbo.metadata.revision",
    "dubbo.metadata-service.url-params",
    "dubbo.endpoints",
];

/// The kind of an instance with these metadata.
pub fn kind_of_metadata(metadata: &BTreeMap<String, String>) -> InstanceKind {
    match DUBBO_APPLICATION_KEYS.iter().any(|key| metadata.contains_key(*key)) {
        true => InstanceKind::DubboApplication,
        false => InstanceKind::Plain,
    }
}

/// The first byte of an encoded record.
const FORMAT: u8 = 1;

impl InstanceRecord {
    /// An instance with default weight, enabled and healthy.
    pub fn new(host: &str, port: u16, metadata: BTreeMap<String, String>) -> InstanceRecord {
        InstanceRecord {
            host: host.to_owned(),
            port,
            metadata,
            weight: 100.0,
            enabled: true,
            healthy: true,
            details: None,
        }
    }

    /// The bytes of [`Registration::record`](crate::Registration::record).
    pub fn encode(&self) -> Vec<u8> {
        // Writing to memory cannot fail, and all fields have a known length.
        postcard::to_extend(&(FORMAT, self), Vec::with_capacity(96)).unwrap_or_default()
    }

    /// `None` if a newer version has written the record.
    pub fn decode(bytes: &[u8]) -> Option<InstanceRecord> {
        let (format, record) = bytes.split_first()?;
        (*format == FORMAT).then(|| postcard::from_bytes(record).ok()).flatten()
    }

    /// Host and port of an encoded record, without the cost of the other fields.
    pub(crate) fn decode_address(bytes: &[u8]) -> Option<(&str, u16)> {
        postcard::from_bytes(bytes.strip_prefix(&[FORMAT])?).ok()
    }

    /// Whether an encoded record is enabled and healthy. Faster than [`InstanceRecord::decode`].
    pub fn takes_calls(bytes: &[u8]) -> bool {
        let fields = visit_metadata(bytes, |_| {}).and_then(|rest| postcard::from_bytes(rest).ok());
        matches!(fields, Some::<(f64, _, _)>((_, true, true)))
    }

    /// [`kind_of_metadata`] of an encoded record. Faster than [`InstanceRecord::decode`].
    pub fn decode_kind(bytes: &[u8]) -> Option<InstanceKind> {
        let mut kind = InstanceKind::Plain;
        visit_metadata(bytes, |key| {
            if DUBBO_APPLICATION_KEYS.iter().any(|dubbo| dubbo.as_bytes() == key) {
                kind = InstanceKind::DubboApplication;
            }
        })?;
        Some(kind)
    }

    /// `HOST:PORT`, with brackets around IPv6 addresses.
    pub fn address(&self) -> String {
        match self.host.contains(':') {
            true => format!("[{}]:{}", self.host, self.port),
            false => format!("{}:{}", self.host, self.port),
        }
    }
}

/// Passes each key of the metadata of an encoded record to `visit`. Returns the fields after the metadata.
fn visit_metadata(record: &[u8], mut visit: impl FnMut(&[u8])) -> Option<&[u8]> {
    let fields = record.strip_prefix(&[FORMAT])?;
    let ((_host, _port, entries), mut rest) = postcard::take_from_bytes::<(&[u8], u16, usize)>(fields).ok()?;
    for _ in 0..entries {
        let entry: (&[u8], &[u8]);
        (entry, rest) = postcard::take_from_bytes(rest).ok()?;
        visit(entry.0);
    }
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_record_takes_little_memory() {
        let metadata = [("zone", "a"), ("version", "1.0")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        let record = InstanceRecord::new("10.0.0.1", 8080, metadata.into());
        let bytes = record.encode();
        assert_eq!(InstanceRecord::decode_address(&bytes), Some(("10.0.0.1", 8080)));
        assert!(InstanceRecord::takes_calls(&bytes));
        assert!(!InstanceRecord::takes_calls(
            &InstanceRecord {
                healthy: false,
                ..record.clone()
            }
            .encode()
        ));
        let mut dubbo = record.clone();
        dubbo.metadata.insert("dubbo.endpoints".to_owned(), "[]".to_owned());
        assert_eq!(
            [&bytes, &dubbo.encode(), &bytes[..20]].map(InstanceRecord::decode_kind),
            [Some(InstanceKind::Plain), Some(InstanceKind::DubboApplication), None]
        );
        assert_eq!(InstanceRecord::decode(&bytes), Some(record));
        assert!(bytes.len() <= 48, "{}", bytes.len());
        assert_eq!(InstanceRecord::decode(&[FORMAT + 1, 0]), None);
        assert_eq!(InstanceRecord::decode(&[]), None);
    }

    #[test]
    fn ipv6_addresses_have_brackets() {
        assert_eq!(InstanceRecord::new("::1", 80, BTreeMap::new()).address(), "[::1]:80");
        assert_eq!(InstanceRecord::new("a", 80, BTreeMap::new()).address(), "a:80");
    }
}
