//! Finds the instances in the JSON of a push or a response without parsing it.
//!
//! The scan does not depend on the order of fields. It does rely on compact JSON, which all servers send, and on
//! the benchmark's own metadata, which has no key `ip` or `healthy`.

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use memchr::{memchr, memmem, memrchr};
use xxhash_rust::xxh3::xxh3_64;

/// The JSON of a message, split around its array of instances.
pub(super) struct ListJson<'a> {
    before: &'a [u8],
    /// Equal for all subscribers, even where the server gives each push its own request ID and time.
    pub(super) hosts: &'a [u8],
    after: &'a [u8],
}

/// The healthy instances in a list. Each instance of the benchmark has its own IP address.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InstanceSet {
    /// Sorted, without duplicates.
    ips: Vec<Ipv4Addr>,
    /// The wrapping sum of [`instance_digest`] over all instances.
    pub(crate) digest: u64,
}

impl<'a> ListJson<'a> {
    /// `None` if the message has no list, as in a failed response.
    pub(super) fn split(json: &'a [u8]) -> Option<ListJson<'a>> {
        let (before, rest) = json.split_at(memmem::find(json, br#""hosts":["#)?);
        // `hosts` is the only array in these messages.
        let (hosts, after) = rest.split_at(memrchr(b']', rest)?);
        Some(ListJson { before, hosts, after })
    }

    /// The name of the service without its group.
    pub(super) fn service(&self) -> Option<&'a str> {
        self.text_after(br#""name":""#)?.rsplit("@@").next()
    }

    /// Only pushes have a request ID.
    pub(super) fn request_id(&self) -> Option<&'a str> {
        self.text_after(br#""requestId":""#)
    }

    fn text_after(&self, key: &[u8]) -> Option<&'a str> {
        let find = |part: &'a [u8]| until_quote(&part[memmem::find(part, key)? + key.len()..]);
        find(self.before).or_else(|| find(self.after))
    }
}

impl InstanceSet {
    /// Scans [`ListJson::hosts`]. Every instance has both fields, so the nth address belongs to the nth health flag.
    pub(super) fn scan(hosts: &[u8]) -> Result<InstanceSet> {
        let mut health_flags = values(hosts, br#""healthy":"#);
        let mut ips = Vec::new();
        for value in values(hosts, br#""ip":""#) {
            let ip: Ipv4Addr = until_quote(value).context("an address is truncated")?.parse()?;
            let health = health_flags.next().context("an instance has no field `healthy`")?;
            if health.starts_with(b"true") {
                ips.push(ip);
            }
        }
        ensure!(health_flags.next().is_none(), "an instance has no field `ip`");
        ips.sort_unstable();
        ips.dedup();
        let digest = ips.iter().copied().map(instance_digest).fold(0, u64::wrapping_add);
        Ok(InstanceSet { ips, digest })
    }

    /// The instances of this set that `newer` lacks.
    pub(crate) fn missing_from(&self, newer: &InstanceSet) -> Vec<Ipv4Addr> {
        let mut remaining = newer.ips.iter().peekable();
        let mut missing = Vec::new();
        for ip in &self.ips {
            while remaining.next_if(|other| *other < ip).is_some() {}
            if remaining.peek() != Some(&ip) {
                missing.push(*ip);
            }
        }
        missing
    }
}

/// The share of one instance in the digest of a list.
pub(crate) fn instance_digest(ip: Ipv4Addr) -> u64 {
    xxh3_64(&ip.octets())
}

/// The rest of the JSON after each occurrence of `key`.
fn values<'a>(json: &'a [u8], key: &'static [u8]) -> impl Iterator<Item = &'a [u8]> {
    memmem::find_iter(json, key).map(move |start| &json[start + key.len()..])
}

fn until_quote(json: &[u8]) -> Option<&str> {
    str::from_utf8(&json[..memchr(b'"', json)?]).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set_of(last_octets: &[u8]) -> InstanceSet {
        let host = |octet| format!(r#"{{"ip":"127.1.0.{octet}","healthy":true}}"#);
        let hosts: String = last_octets.iter().map(host).collect();
        InstanceSet::scan(hosts.as_bytes()).unwrap()
    }

    #[test]
    fn the_order_of_fields_and_instances_does_not_matter() {
        let id_first = br#"{"requestId":"7","serviceInfo":{"name":"pay","groupName":"G","hosts":[
            {"ip":"127.1.0.1","healthy":true},{"ip":"127.1.0.2","healthy":true}]}}"#;
        let id_last = br#"{"serviceInfo":{"hosts":[
            {"healthy":true,"ip":"127.1.0.2"},{"healthy":true,"ip":"127.1.0.1"}],"name":"G@@pay"},"requestId":"7"}"#;
        for json in [&id_first[..], &id_last[..]] {
            let list = ListJson::split(json).unwrap();
            assert_eq!((list.service(), list.request_id()), (Some("pay"), Some("7")));
            assert_eq!(InstanceSet::scan(list.hosts).unwrap(), set_of(&[1, 2]));
        }
    }

    #[test]
    fn an_unhealthy_instance_counts_as_absent() {
        let hosts = br#"{"ip":"127.1.0.1","healthy":false},{"ip":"127.1.0.2","healthy":true}"#;
        assert_eq!(InstanceSet::scan(hosts).unwrap(), set_of(&[2]));
    }

    #[test]
    fn an_empty_list_differs_from_no_list() {
        let empty = ListJson::split(br#"{"serviceInfo":{"name":"pay","hosts":[]}}"#).unwrap();
        assert_eq!(InstanceSet::scan(empty.hosts).unwrap(), set_of(&[]));
        assert!(ListJson::split(br#"{"resultCode":500}"#).is_none());
    }

    #[test]
    fn only_removed_instances_are_missing() {
        let missing = set_of(&[1, 3, 5, 7]).missing_from(&set_of(&[2, 3, 4, 5]));
        assert_eq!(missing, [Ipv4Addr::new(127, 1, 0, 1), Ipv4Addr::new(127, 1, 0, 7)]);
    }
}
