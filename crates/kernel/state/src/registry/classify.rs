//! Classifies an entry when it is written: whether it is a service registration, of which kind, and what its client
//! says about it. The result is stored in the node. Any other ephemeral znode is treated as a lock.
//!
//! Orana does things to registrations that ZooKeeper never does to a node: it hides them, lets a new session take
//! them over, keeps them after their session expired, and serves their owner without quorum. Each of these would
//! break a lock, and applications do keep locks next to their instances. So neither the location of a node nor an
//! address in it is enough: the node must be in a registry's format and must describe the path where it is stored.
//!
//! None of this matters for a node without a session, so a static instance only needs an address and a port.

mod curator_metadata;
pub(crate) mod provider_url;

use std::borrow::Cow;

use orana_core::registry::tree;
use orana_core::{Category, percent};
use serde::{Deserialize, Serialize};

use crate::path;
use crate::registry::instance::Address;
use crate::registry::instance_record::InstanceRecord;
use crate::registry::registration::{InstanceKind, RegistrationKey};
use crate::registry::status::{InstanceFacts, Restriction};
use crate::tree::node::TreeNode;

const DUBBO_INSTANCE_CLASS: &str = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";

/// The payload classes of Dubbo and Spring Cloud Zookeeper.
const INSTANCE_CLASSES: [&str; 2] = [
    DUBBO_INSTANCE_CLASS,
    "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance",
];

/// The length of the counter that ZooKeeper appends to the name of a sequential node.
const SEQUENCE_DIGITS: usize = 10;

/// What an entry of a service directory is. Snapshots store the fields by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryClass {
    /// The clients that can call it. Every Dubbo URL has [`InstanceKind::DubboProvider`].
    pub kind: InstanceKind,
    /// False for the URL of a consumer or a rule.
    pub is_provider: bool,
    /// What its client registered.
    pub facts: InstanceFacts,
}

/// The fields that identify a `ServiceInstance` of Curator's service discovery.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CuratorFields<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow)]
    id: Cow<'a, str>,
    #[serde(borrow)]
    address: Cow<'a, str>,
    port: Option<u16>,
    ssl_port: Option<u16>,
    #[serde(rename = "registrationTimeUTC")]
    registration_time: Option<i64>,
    service_type: Option<String>,
}

/// Whether the znode `name` in `directory` is certainly a registration. There are two formats:
///
/// - `/ROOT/INTERFACE/CATEGORY/URL`, where `URL` is an encoded Dubbo URL of that interface. The data is ignored.
/// - `/BASE/NAME/ID`, where the data is a Curator `ServiceInstance` with that name and ID.
pub fn is_registration_node(directory: &str, name: &str, data: &[u8]) -> bool {
    registered_address(directory, name, data).is_some()
}

/// Whether a znode is listed as an instance: a registration, or a static instance that an operator wrote by hand.
pub fn is_instance_node(directory: &str, name: &str, data: &[u8], is_ephemeral: bool) -> bool {
    instance_address(directory, name, data, is_ephemeral).is_some()
}

/// Classifies the znode `name` in `directory`. Returns `None` unless [`is_instance_node`] holds.
pub(crate) fn classify_znode(directory: &str, name: &str, node: &TreeNode) -> Option<EntryClass> {
    let data = node.data().unwrap_or_default();
    if !is_instance_node(directory, name, data, node.is_ephemeral()) {
        return None;
    }
    Some(match tree::category_of_directory(directory) {
        Some(category) => classify_url(category, name, InstanceFacts::READY),
        None => classify_curator_instance(data),
    })
}

/// Classifies a registration of Nacos, Eureka or `/v1`, or a copy from another registry or site.
pub(crate) fn classify_record(key: &RegistrationKey, kind: InstanceKind, record: &[u8]) -> EntryClass {
    // A record that a newer version wrote during a rolling upgrade stays listed.
    let facts = InstanceRecord::decode_facts(record).unwrap_or(InstanceFacts::READY);
    match tree::category_of_directory(&key.directory) {
        Some(category) => classify_url(category, &key.name, facts),
        None => EntryClass {
            kind,
            is_provider: true,
            facts,
        },
    }
}

fn classify_url(directory: Category, url: &str, mut facts: InstanceFacts) -> EntryClass {
    let is_provider = directory == Category::Providers && provider_url::is_provider(url);
    if is_provider {
        facts.restriction = provider_url::restriction(url);
    }
    // Records repeat the weight of their URL. That weight is for Dubbo consumers to evaluate, as it is in a rule.
    if !is_provider || facts.restriction == Some(Restriction::ZeroWeightInUrl) {
        facts.has_weight = true;
    }
    EntryClass {
        kind: InstanceKind::DubboProvider,
        is_provider,
        facts,
    }
}

fn classify_curator_instance(data: &[u8]) -> EntryClass {
    let is_dubbo = memchr::memmem::find(data, DUBBO_INSTANCE_CLASS.as_bytes()).is_some();
    let (kind, facts) = if is_dubbo {
        (InstanceKind::DubboApplication, InstanceFacts::READY)
    } else {
        (InstanceKind::Plain, curator_metadata::facts(data))
    };
    EntryClass {
        kind,
        is_provider: true,
        facts,
    }
}

/// The address of a registration or a static instance, or `None` if the node is neither.
pub(crate) fn instance_address<'a>(
    directory: &str,
    name: &'a str,
    data: &'a [u8],
    is_ephemeral: bool,
) -> Option<Address<'a>> {
    match registered_address(directory, name, data) {
        None if !is_ephemeral && tree::is_application_directory(directory) => static_address(data),
        registered => registered,
    }
}

/// Clients call such an instance whatever its name and ID are, so operators must be able to see and drain it.
fn static_address(data: &[u8]) -> Option<Address<'static>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct StaticInstance {
        address: String,
        port: Option<u16>,
        ssl_port: Option<u16>,
    }
    if !data.starts_with(b"{") {
        return None;
    }
    let instance: StaticInstance = serde_json::from_slice(data).ok()?;
    Some(Address::new(instance.address, instance.port.or(instance.ssl_port)?))
}

/// The address that a znode registers, or `None` if the node is not a registration.
fn registered_address<'a>(directory: &str, name: &'a str, data: &'a [u8]) -> Option<Address<'a>> {
    if tree::category_of_directory(directory).is_none() {
        return curator_address(directory, name, data);
    }
    let (_, interface) = path::split(path::parent(directory))?;
    dubbo_address(interface, name)
}

/// Reads the URL without decoding it, and usually only its beginning, because this runs for every write.
fn dubbo_address<'a>(interface: &str, url: &'a str) -> Option<Address<'a>> {
    let (scheme, rest) = url.split_at(url.bytes().position(|byte| byte == b'%')?);
    let rest = rest.strip_prefix("%3A%2F%2F")?;
    let (address, path_and_query) = split_address(rest)?;
    (is_scheme(scheme) && names_interface(path_and_query, interface)).then_some(address)
}

fn is_scheme(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
    text.starts_with(|first: char| first.is_ascii_alphabetic()) && text.bytes().all(is_allowed)
}

/// Splits an encoded `[USER@]HOST[:PORT]` from the path or query that follows it.
fn split_address(text: &str) -> Option<(Address<'_>, &str)> {
    let (mut start, mut colon, mut end) = (0, None, text.len());
    for (at, escape) in text.as_bytes().windows(3).enumerate() {
        match escape {
            b"%2F" | b"%3F" => {
                end = at;
                break;
            }
            b"%40" => (start, colon) = (at + 3, None),
            b"%3A" => colon = Some(at),
            _ => {}
        }
    }
    let port = colon.and_then(|colon| Some((colon, text.get(colon + 3..end)?.parse().ok()?)));
    let (host_end, port) = port.unwrap_or((end, 0));
    let host = text.get(start..host_end)?;
    let host = percent::decode(host).ok()?;
    Some((Address::new(host, port), text.get(end..)?))
}

/// Dubbo names the directory after the `interface` parameter, or after the path if the URL has no such parameter.
/// Both arguments are encoded.
fn names_interface(path_and_query: &str, interface: &str) -> bool {
    let after_interface = path_and_query
        .strip_prefix("%2F")
        .and_then(|path| path.strip_prefix(interface));
    if after_interface.is_some_and(|rest| rest.is_empty() || rest.starts_with("%3F")) {
        return true;
    }
    let (_, query) = path_and_query.split_once("%3F").unwrap_or_default();
    query
        .split("%26")
        .any(|pair| pair.strip_prefix("interface%3D") == Some(interface))
}

fn curator_address<'a>(directory: &str, node: &str, data: &'a [u8]) -> Option<Address<'a>> {
    if !data.starts_with(b"{") {
        return None;
    }
    let fields: CuratorFields<'a> = serde_json::from_slice(data).ok()?;
    // A leader often publishes its own instance as the data of its lock. That copy describes another path.
    if !fields.names_directory(directory) || !fields.names_node(node) {
        return None;
    }
    // Curator always writes the registration time. dubbo-go leaves it out, but names the payload class.
    if fields.registration_time.is_none() && !has_instance_class(data) {
        return None;
    }
    Some(Address::new(
        fields.address,
        fields.port.or(fields.ssl_port).unwrap_or(0),
    ))
}

impl CuratorFields<'_> {
    /// A service name can span several levels, as in `/shop/orders`.
    fn names_directory(&self, directory: &str) -> bool {
        let base = directory.strip_suffix(self.name.trim_matches('/'));
        base.is_some_and(|base| base.ends_with('/'))
    }

    fn names_node(&self, node: &str) -> bool {
        let Some(suffix) = node.strip_prefix(&*self.id) else {
            return false;
        };
        match self.service_type.as_deref() {
            Some("DYNAMIC_SEQUENTIAL") => {
                suffix.len() == SEQUENCE_DIGITS && suffix.bytes().all(|byte| byte.is_ascii_digit())
            }
            _ => suffix.is_empty(),
        }
    }
}

/// Parsed separately from [`CuratorFields`], because a payload can be any JSON value.
fn has_instance_class(data: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct TypedInstance {
        payload: TypedPayload,
    }
    #[derive(Deserialize)]
    struct TypedPayload {
        #[serde(rename = "@class")]
        class: String,
    }
    let instance = serde_json::from_slice::<TypedInstance>(data);
    instance.is_ok_and(|instance| INSTANCE_CLASSES.contains(&instance.payload.class.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_is_read_from_the_beginning_of_a_url() {
        for (url, address) in [
            ("dubbo://10.0.0.1:20880/a.B?x=h:1", "10.0.0.1:20880"),
            ("consumer://web/a.B", "web"),
            ("tri://ann:secret@[::1]:50051?interface=a.B", "[::1]:50051"),
            ("consumer://[::1]/a.B", "::1"),
        ] {
            let name = percent::encode(url);
            assert_eq!(dubbo_address("a.B", &name), Some(Address::parse(address)), "{url}");
            assert_eq!(Address::parse(address).to_string(), address);
        }
        assert_eq!(dubbo_address("a.B", "lock-0000000001"), None);
    }
}
