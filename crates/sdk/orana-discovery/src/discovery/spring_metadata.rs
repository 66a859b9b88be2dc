//! Weight, zone and TLS of a plain instance. Within this crate they are entries of its metadata, under the keys of
//! Spring Cloud. This file translates them from and to the fields that some registries have for them.

#[cfg(any(feature = "nacos", feature = "orana"))]
use orana_core::spring_metadata::COPIED_WEIGHT_KEY;
pub(super) use orana_core::spring_metadata::WEIGHT_KEY;
use orana_core::spring_metadata::parse_weight;
#[cfg(feature = "zookeeper")]
use orana_core::spring_metadata::{STATUS_KEY, is_up};
use orana_wire::discovery::ServiceInstance as InstanceRecord;
#[cfg(feature = "zookeeper")]
use orana_wire::discovery::{CuratorNode, PayloadKind, tls_port_of_node};

pub(crate) const ZONE_KEY: &str = "zone";
pub(super) const SECURE_KEY: &str = "secure";

/// The weight of an instance that has none, in Nacos and in Spring's load balancer.
const DEFAULT_WEIGHT: f64 = 1.0;

/// The entry `weight`. Like Spring, this ignores a text that is no weight.
pub(super) fn weight(record: &InstanceRecord) -> f64 {
    let entry = record.metadata.get(WEIGHT_KEY);
    entry.and_then(|text| parse_weight(text)).unwrap_or(DEFAULT_WEIGHT)
}

/// Whether the port of the instance has TLS.
pub(crate) fn is_secure(record: &InstanceRecord) -> bool {
    let entry = record.metadata.get(SECURE_KEY);
    entry.is_some_and(|text| text.eq_ignore_ascii_case("true"))
}

/// Returns the value for the weight field of a registry. The entry stays for callers that read no such field.
#[cfg(any(feature = "nacos", feature = "orana"))]
pub(super) fn export_weight(record: &mut InstanceRecord) -> f64 {
    if record.metadata.contains_key(WEIGHT_KEY) {
        record.metadata.insert(COPIED_WEIGHT_KEY.to_owned(), "true".to_owned());
    }
    weight(record)
}

/// Applies the weight field of a registry. It wins over the entry, unless nobody has set it.
#[cfg(any(feature = "nacos", feature = "orana"))]
pub(super) fn import_weight(record: &mut InstanceRecord, field: f64) {
    let is_copy = record.metadata.remove(COPIED_WEIGHT_KEY).is_some();
    if is_copy || field != DEFAULT_WEIGHT {
        record.metadata.insert(WEIGHT_KEY.to_owned(), field.to_string());
    }
}

/// Applies the TLS port of a registry. Like Spring, callers prefer it to the plain port.
#[cfg(any(feature = "eureka", feature = "orana", feature = "zookeeper"))]
pub(crate) fn import_tls_port(record: &mut InstanceRecord, tls_port: Option<u16>) {
    if let Some(port) = tls_port {
        record.port = port;
        record.metadata.insert(SECURE_KEY.to_owned(), "true".to_owned());
    }
}

/// The data of a node as Spring Cloud Zookeeper writes it. `registered_at` is in milliseconds since 1970.
#[cfg(feature = "zookeeper")]
pub(super) fn to_node(record: &InstanceRecord, registered_at: i64) -> String {
    record.to_node_json(&CuratorNode {
        id: &record.id(),
        registered_at,
        tls_port: is_secure(record).then_some(record.port),
        payload: PayloadKind::Spring,
    })
}

/// Reads the data of a node with any payload. The error says why callers cannot use it.
#[cfg(feature = "zookeeper")]
pub(super) fn from_node(data: &[u8]) -> Result<InstanceRecord, &'static str> {
    let mut record = InstanceRecord::from_plain_json(data).ok_or("not an instance of Curator")?;
    if record.metadata.get(STATUS_KEY).is_some_and(|status| !is_up(status)) {
        return Err("its `instance_status` is not `UP`");
    }
    import_tls_port(&mut record, tls_port_of_node(data));
    Ok(record)
}

#[cfg(all(test, feature = "nacos", feature = "zookeeper"))]
mod tests {
    use super::*;

    fn record_with(key: &str, text: &str) -> InstanceRecord {
        let mut record = InstanceRecord::new("shop", "10.0.0.5", 8080);
        record.metadata.insert(key.to_owned(), text.to_owned());
        record
    }

    #[test]
    fn the_field_of_the_registry_wins_over_the_entry_once_it_is_set() {
        for (entry, field, expected) in [
            ("3", 1.0, 3.0),
            ("3", 0.5, 0.5),
            ("3", 0.0, 0.0),
            ("0", 1.0, 0.0),
            ("heavy", 1.0, 1.0),
            ("-2", 1.0, 1.0),
            ("NaN", 1.0, 1.0),
            ("inf", 1.0, 1.0),
        ] {
            let mut record = record_with(WEIGHT_KEY, entry);
            import_weight(&mut record, field);
            assert_eq!(weight(&record), expected, "entry {entry}, field {field}");
        }
    }

    #[test]
    fn an_operator_can_set_an_exported_weight_back_to_one() {
        let mut record = record_with(WEIGHT_KEY, "3");
        assert_eq!(export_weight(&mut record), 3.0);
        import_weight(&mut record, 1.0);
        assert_eq!(record, record_with(WEIGHT_KEY, "1"));
    }

    #[test]
    fn a_node_has_the_payload_and_the_tls_port_of_spring() {
        let record = record_with(SECURE_KEY, "true");
        let node = to_node(&record, 1);
        assert_eq!(PayloadKind::of_node(node.as_bytes()), Some(PayloadKind::Spring));
        assert_eq!(tls_port_of_node(node.as_bytes()), Some(8080));
        assert_eq!(from_node(node.as_bytes()), Ok(record));
    }

    #[test]
    fn a_node_that_is_out_of_service_is_not_listed() {
        for (status, is_listed) in [("UP", true), ("", true), ("OUT_OF_SERVICE", false)] {
            let node = to_node(&record_with("instance_status", status), 1);
            assert_eq!(from_node(node.as_bytes()).is_ok(), is_listed, "{status}");
        }
    }
}
