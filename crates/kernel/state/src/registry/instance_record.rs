//! The record of a registration, as the state stores it.

use std::collections::BTreeMap;

use orana_core::{Address, join_host_port};
use serde::{Deserialize, Serialize};

use crate::registry::registration::InstanceKind;
use crate::registry::status::InstanceFacts;

/// An instance as its client has registered it. The fields are encoded by position: add new ones at the end, with a
/// new format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// Host name or IP address, as the client spelled it. To compare it, use [`InstanceRecord::normalized_address`].
    pub host: String,
    /// The port that consumers call.
    pub port: u16,
    /// Texts that the client has attached.
    pub metadata: BTreeMap<String, String>,
    /// Share of the traffic compared with the other instances. 100 is the default, and 1 for Nacos clients.
    pub weight: f64,
    /// Whether the client wants traffic for the instance.
    pub enabled: bool,
    /// Whether the client reports that the instance works.
    pub healthy: bool,
    /// What only clients of the same protocol see. Their protocol adapter defines the format.
    pub details: Option<String>,
    /// The port with TLS. Equal to `port` if the instance has no other one.
    pub tls_port: Option<u16>,
    /// The zone or cluster, if the protocol has a field for it.
    pub zone: Option<String>,
    /// Whether an instance that is not healthy is starting.
    pub is_starting: bool,
    /// Whether the parameters of the URL in the name of the registration are metadata, too. They are not
    /// repeated in `metadata`.
    pub has_url_metadata: bool,
}

/// Metadata that only instances of Dubbo 3 have.
const DUBBO_APPLICATION_KEYS: [&str; 3] = [
    "dubbo.metadata.revision",
    "dubbo.metadata-service.url-params",
    "dubbo.endpoints",
];

/// The kind of an instance with these metadata.
pub fn kind_of_metadata(metadata: &BTreeMap<String, String>) -> InstanceKind {
    if DUBBO_APPLICATION_KEYS.iter().any(|key| metadata.contains_key(*key)) {
        InstanceKind::DubboApplication
    } else {
        InstanceKind::Plain
    }
}

/// The first byte of an encoded record.
const FORMAT: u8 = 2;
/// Host, port and status, and then the fields of [`FORMAT`], compressed with LZ4.
const COMPRESSED_FORMAT: u8 = 3;
/// Smaller records save too little. Larger ones have long lists of similar names, such as methods.
const MIN_COMPRESSED_BYTES: usize = 512;
/// The limits of the state count the stored bytes, and lists have the plain ones. Usual records have a ratio of 3.
const MAX_STORED_RATIO: usize = 8;
/// LZ4 cannot shrink data further, so a record that claims a larger size is corrupted.
const MAX_COMPRESSION_RATIO: usize = 255;

/// The beginning of a record in [`COMPRESSED_FORMAT`]: what the state reads without decompressing it.
#[derive(Serialize, Deserialize)]
struct CompressedHead<'r> {
    host: &'r str,
    port: u16,
    facts: InstanceFacts,
    /// The size of the fields before compression.
    field_bytes: usize,
}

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
            tls_port: None,
            zone: None,
            is_starting: false,
            has_url_metadata: false,
        }
    }

    /// Whether it has one of the marks that Spring Cloud leaves in Nacos, Eureka and ZooKeeper.
    pub fn is_from_spring(&self) -> bool {
        self.metadata.iter().any(|(key, value)| {
            (key == "preserved.register.source" && value == "SPRING_CLOUD")
                || key.starts_with("management.")
                || key == "instance_status"
        })
    }

    /// The bytes of [`Registration::record`](crate::Registration::record).
    pub fn encode(&self) -> Vec<u8> {
        let mut plain = Vec::with_capacity(96);
        // Writing to memory cannot fail, and all fields have a known length.
        let _ = postcard::to_extend(&(FORMAT, self), &mut plain);
        if plain.len() < MIN_COMPRESSED_BYTES {
            return plain;
        }
        let fields = &plain[1..];
        let head = CompressedHead {
            host: &self.host,
            port: self.port,
            facts: facts_of(self.weight, self.enabled, self.healthy),
            field_bytes: fields.len(),
        };
        let mut compressed = postcard::to_vec(&(COMPRESSED_FORMAT, head)).unwrap_or_default();
        compressed.extend(lz4_flex::block::compress(fields));
        if compressed.len() < plain.len()
            && plain.len() <= MAX_STORED_RATIO * compressed.len().max(MIN_COMPRESSED_BYTES)
        {
            compressed
        } else {
            plain
        }
    }

    /// `None` if the record is corrupted, or if a newer version has written it.
    pub fn decode(bytes: &[u8]) -> Option<InstanceRecord> {
        match bytes.split_first()? {
            (&FORMAT, fields) => postcard::from_bytes(fields).ok(),
            (&COMPRESSED_FORMAT, rest) => postcard::from_bytes(&decompress_fields(rest)?).ok(),
            _ => None,
        }
    }

    /// False if an encoded record certainly lacks the text that `finder` looks for. Much faster than decoding it.
    pub fn may_contain(bytes: &[u8], finder: &memchr::memmem::Finder<'_>) -> bool {
        bytes.first() == Some(&COMPRESSED_FORMAT) || finder.find(bytes).is_some()
    }

    /// Host and port of an encoded record, without the cost of the other fields.
    pub(crate) fn decode_address(bytes: &[u8]) -> Option<(&str, u16)> {
        postcard::from_bytes(fields_of(bytes)?).ok()
    }

    /// The status in an encoded record, without the cost of the other fields.
    pub(crate) fn decode_facts(bytes: &[u8]) -> Option<InstanceFacts> {
        if let Some((&COMPRESSED_FORMAT, rest)) = bytes.split_first() {
            let head: CompressedHead<'_> = postcard::from_bytes(rest).ok()?;
            return Some(head.facts);
        }
        let (head, mut rest) = postcard::take_from_bytes::<(&[u8], u16, usize)>(fields_of(bytes)?).ok()?;
        let (_host, _port, metadata_entries) = head;
        for _ in 0..metadata_entries {
            (_, rest) = postcard::take_from_bytes::<(&[u8], &[u8])>(rest).ok()?;
        }
        let (weight, enabled, healthy): (f64, bool, bool) = postcard::from_bytes(rest).ok()?;
        Some(facts_of(weight, enabled, healthy))
    }

    /// `HOST:PORT` in the client's spelling, with brackets around an IPv6 address.
    pub fn address(&self) -> String {
        join_host_port(&self.host, self.port)
    }

    /// The address that identifies the instance.
    pub fn normalized_address(&self) -> Address<'_> {
        Address::new(&self.host, self.port)
    }

    /// Rewrites the host for clients of another protocol. Spring and Curator insert it into a URL unchanged, so an
    /// IPv6 address has brackets.
    pub fn normalize_host(&mut self) {
        if self.normalized_address().url_host() != self.host {
            let host = self.normalized_address().url_host().into_owned();
            self.host = host;
        }
    }
}

/// The fields of a record whose format is known. All formats begin with host and port.
fn fields_of(record: &[u8]) -> Option<&[u8]> {
    let (format, fields) = record.split_first()?;
    (FORMAT..=COMPRESSED_FORMAT).contains(format).then_some(fields)
}

fn facts_of(weight: f64, is_enabled: bool, is_healthy: bool) -> InstanceFacts {
    InstanceFacts {
        is_enabled,
        is_healthy,
        has_weight: weight > 0.0,
        restriction: None,
    }
}

fn decompress_fields(record: &[u8]) -> Option<Vec<u8>> {
    let (head, compressed) = postcard::take_from_bytes::<CompressedHead<'_>>(record).ok()?;
    if head.field_bytes / MAX_COMPRESSION_RATIO > compressed.len() {
        return None;
    }
    lz4_flex::block::decompress(compressed, head.field_bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> InstanceRecord {
        let metadata = [("zone", "a"), ("version", "1.0")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        InstanceRecord {
            healthy: false,
            ..InstanceRecord::new("10.0.0.1", 8080, metadata.into())
        }
    }

    #[test]
    fn single_fields_are_read_without_the_others() {
        let bytes = record().encode();
        assert_eq!(InstanceRecord::decode_address(&bytes), Some(("10.0.0.1", 8080)));
        let status = InstanceFacts {
            is_healthy: false,
            ..InstanceFacts::READY
        };
        assert_eq!(InstanceRecord::decode_facts(&bytes), Some(status));
        assert_eq!(InstanceRecord::decode(&bytes), Some(record()));
        assert!(bytes.len() <= 52, "{}", bytes.len());
    }

    #[test]
    fn an_unknown_format_is_not_read() {
        for format in [FORMAT - 1, COMPRESSED_FORMAT + 1] {
            let mut bytes = record().encode();
            bytes[0] = format;
            assert_eq!(InstanceRecord::decode(&bytes), None);
        }
        assert_eq!(InstanceRecord::decode(&[]), None);
    }

    #[test]
    fn ipv6_addresses_have_brackets() {
        assert_eq!(InstanceRecord::new("::1", 80, BTreeMap::new()).address(), "[::1]:80");
        assert_eq!(InstanceRecord::new("a", 80, BTreeMap::new()).address(), "a:80");
    }

    #[test]
    fn a_record_of_repeated_bytes_takes_its_whole_size() {
        let record = InstanceRecord::new("h", 1, [("a".into(), "x".repeat(100_000))].into());
        assert!(record.encode().len() > 100_000);
    }

    #[test]
    fn a_large_record_is_compressed_and_its_address_and_status_stay_readable() {
        let methods: Vec<_> = (0..60).map(|number| format!("findOrderByCustomer{number}")).collect();
        let mut record = InstanceRecord::new("127.0.0.7", 80, [("methods".to_owned(), methods.join(","))].into());
        record.healthy = false;
        let bytes = record.encode();
        assert!(bytes.len() < record.metadata["methods"].len() / 2);
        assert_eq!(InstanceRecord::decode(&bytes), Some(record));
        assert_eq!(InstanceRecord::decode_address(&bytes), Some(("127.0.0.7", 80)));
        let status = InstanceFacts {
            is_healthy: false,
            ..InstanceFacts::READY
        };
        assert_eq!(InstanceRecord::decode_facts(&bytes), Some(status));
        for length in 0..bytes.len() {
            assert_eq!(InstanceRecord::decode(&bytes[..length]), None);
        }
    }
}
