//! The record of a registration, as the state stores it.

use std::collections::BTreeMap;

use orana_state::InstanceKind;
use serde::{Deserialize, Serialize};

/// An instance as its client has registered it. The fields are encoded by position: add new ones only with a
/// new [`FORMAT`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct InstanceRecord {
    /// Host name or address, without brackets.
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) metadata: BTreeMap<String, String>,
    /// Share of the traffic compared with the other instances. 100 is the default, and 1 for Nacos clients.
    pub(crate) weight: f64,
    /// Whether an operator lets the instance receive traffic.
    pub(crate) enabled: bool,
    pub(crate) healthy: bool,
    /// A JSON object with the fields that only clients of the same protocol see.
    pub(crate) details: Option<String>,
}

/// Metadata that only instances of Dubbo 3 have.
const DUBBO_APPLICATION_KEYS: [&str; 3] = [
    "dubbo.metadata.revision",
    "dubbo.metadata-service.url-params",
    "dubbo.endpoints",
];

/// The kind of an instance with these metadata.
pub(crate) fn kind_of_metadata(metadata: &BTreeMap<String, String>) -> InstanceKind {
    match DUBBO_APPLICATION_KEYS.iter().any(|key| metadata.contains_key(*key)) {
        true => InstanceKind::DubboApplication,
        false => InstanceKind::Plain,
    }
}

/// The first byte of an encoded record.
const FORMAT: u8 = 1;

impl InstanceRecord {
    /// An instance with default weight, enabled and healthy.
    pub(crate) fn new(host: &str, port: u16, metadata: BTreeMap<String, String>) -> InstanceRecord {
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

    pub(crate) fn encode(&self) -> Vec<u8> {
        // Writing to memory cannot fail, and all fields have a known length.
        postcard::to_extend(&(FORMAT, self), Vec::with_capacity(96)).unwrap_or_default()
    }

    /// `None` if a newer version has written the record.
    pub(crate) fn decode(bytes: &[u8]) -> Option<InstanceRecord> {
        let (format, record) = bytes.split_first()?;
        (*format == FORMAT).then(|| postcard::from_bytes(record).ok()).flatten()
    }

    /// `HOST:PORT`, with brackets around IPv6 addresses.
    pub(crate) fn address(&self) -> String {
        match self.host.contains(':') {
            true => format!("[{}]:{}", self.host, self.port),
            false => format!("{}:{}", self.host, self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_record_takes_little_memory() {
        let metadata = [("zone", "a"), ("version", "1.0")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        let record = InstanceRecord::new("10.0.0.1", 8080, metadata.into());
        let bytes = record.encode();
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
