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
        type Fields<'a> = (u8, &'a [u8], u16, Vec<[&'a [u8]; 2]>, f64, bool, bool);
        matches!(postcard::from_bytes::<Fields<'_>>(bytes), Ok((FORMAT, .., true, true)))
    }

    /// `HOST:PORT`, with brackets around IPv6 addresses.
    pub fn address(&self) -> String {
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
        assert_eq!(InstanceRecord::decode_address(&bytes), Some(("10.0.0.1", 8080)));
        assert!(InstanceRecord::takes_calls(&bytes));
        assert!(!InstanceRecord::takes_calls(
            &InstanceRecord {
                healthy: false,
                ..record.clone()
            }
            .encode()
        ));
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
