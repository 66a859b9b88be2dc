//! The values of a registration over HTTP: which ones are valid, and where the instance belongs.

use std::ops::RangeInclusive;
use std::time::Duration;

use orana_api::instances::InstanceRequest;
use orana_catalog::{application_directory, read_tree_node};
use orana_core::registry::tree;
use orana_core::{Address, split_host_port};
use orana_state::{InstanceKind, InstanceRecord, ServiceDirectory, kind_of_metadata, path};
use orana_transport::ApiError;
use orana_transport::units::parse_duration;

use crate::shared_lease::LeaseToken;

const DEFAULT_TTL: Duration = Duration::from_secs(15);
const TTL_LIMITS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(3600);
/// The greatest weight of Nacos is 10,000, and its 1 is 100 here.
const WEIGHT_LIMITS: RangeInclusive<f64> = 0.0..=1_000_000.0;
/// Maximum length of the names of services and instances.
const MAX_NAME_CHARS: usize = 1000;

/// The directory of a service. `field` is the part of the request that names it.
pub(crate) fn service_directory(field: &str, service: &str) -> Result<ServiceDirectory, ApiError> {
    if service.starts_with('/') {
        return dubbo_directory(field, service);
    }
    check_name(field, service)?;
    Ok(application_directory(service))
}

/// A directory of a Dubbo registry: a category of an interface, or `/GROUP/APPLICATION`.
fn dubbo_directory(field: &str, directory: &str) -> Result<ServiceDirectory, ApiError> {
    let is_application = directory.matches('/').count() == 2
        && !["/dubbo/", "/zookeeper/"]
            .iter()
            .any(|root| directory.starts_with(root));
    let is_valid = (is_application || tree::category_of_directory(directory).is_some())
        && path::is_valid(directory)
        && directory.len() <= 4 * MAX_NAME_CHARS;
    if !is_valid {
        let expected = "expected a name without `/`, or a directory such as `/dubbo/INTERFACE/providers`";
        return Err(ApiError::field(field, expected));
    }
    Ok(ServiceDirectory::public(directory))
}

/// Names are parts of paths that ZooKeeper clients can read.
pub(crate) fn check_name(field: &str, name: &str) -> Result<(), ApiError> {
    let problem = if name.is_empty() {
        "a name cannot be empty"
    } else if name.chars().count() > MAX_NAME_CHARS {
        "a name has at most 1000 characters"
    } else if name.contains('/') || !path::is_valid(&format!("/{name}")) {
        "a name contains no `/`, no control characters and no characters beyond U+FFFF, and is not `.` or `..`"
    } else {
        return Ok(());
    };
    Err(ApiError::field(field, problem))
}

/// An [`InstanceRequest`] whose values are valid.
pub(crate) struct NewInstance {
    /// As in the request.
    pub(crate) service_name: String,
    pub(crate) directory: ServiceDirectory,
    pub(crate) id: String,
    pub(crate) kind: InstanceKind,
    pub(crate) record: InstanceRecord,
    pub(crate) owner: InstanceOwner,
}

/// Decides how long an instance exists.
pub(crate) enum InstanceOwner {
    Ttl(Duration),
    /// A lease of several instances, and its path.
    SharedLease(String, LeaseToken),
    Persistent,
}

impl NewInstance {
    pub(crate) fn new(request: InstanceRequest) -> Result<NewInstance, ApiError> {
        let directory = service_directory("service", &request.service)?;
        let owner = InstanceOwner::new(&request)?;
        let is_dubbo_directory = tree::category_of_directory(&directory.path).is_some();
        let (kind, record) = match &request.id {
            Some(url) if is_dubbo_directory => read_tree_node(&directory.path, url, None)
                .ok_or_else(|| ApiError::field("id", "expected a percent-encoded URL, as Dubbo writes it"))?,
            None if is_dubbo_directory => return Err(ApiError::field("id", "missing")),
            _ => (kind_of_metadata(&request.metadata), plain_record(&request)?),
        };
        let id = request.id.unwrap_or_else(|| record.normalized_address().to_string());
        // A URL can be longer than a name.
        if !is_dubbo_directory {
            check_name("id", &id)?;
        } else if !path::is_valid_name(&id) || id.contains('/') {
            return Err(ApiError::field("id", "the URL is not percent-encoded"));
        }
        Ok(NewInstance {
            service_name: request.service,
            directory,
            id,
            kind,
            record,
            owner,
        })
    }
}

fn plain_record(request: &InstanceRequest) -> Result<InstanceRecord, ApiError> {
    let address = request
        .address
        .as_deref()
        .ok_or_else(|| ApiError::field("address", "missing"))?;
    let (host, port) = parse_address(address).ok_or_else(|| {
        let expected = "expected HOST:PORT, such as `10.0.0.5:8080` or `[2001:db8::5]:8080`";
        ApiError::field("address", expected)
    })?;
    let mut record = InstanceRecord::new(host, port, request.metadata.clone());
    record.tls_port = request.tls_port;
    if let Some(weight) = request.weight {
        if !WEIGHT_LIMITS.contains(&weight) {
            return Err(ApiError::field("weight", "expected a number from 0 to 1000000"));
        }
        record.weight = weight;
    }
    Ok(record)
}

impl InstanceOwner {
    fn new(request: &InstanceRequest) -> Result<InstanceOwner, ApiError> {
        match (&request.ttl, &request.lease) {
            (None, None) if request.persistent => Ok(InstanceOwner::Persistent),
            (Some(_), _) if request.persistent => Err(ApiError::field("ttl", "a persistent instance has none")),
            (_, Some(_)) if request.persistent => Err(ApiError::field("lease", "a persistent instance has none")),
            (Some(_), Some(_)) => Err(ApiError::field("ttl", "the lease has its own")),
            (None, Some(path)) => Ok(InstanceOwner::SharedLease(path.clone(), LeaseToken::from_field(path)?)),
            (ttl, None) => parse_ttl(ttl.as_deref()).map(InstanceOwner::Ttl),
        }
    }
}

pub(crate) fn parse_ttl(ttl: Option<&str>) -> Result<Duration, ApiError> {
    let ttl = ttl.map_or(Ok(DEFAULT_TTL), |ttl| parse_duration(ttl, &TTL_LIMITS));
    ttl.map_err(|expected| ApiError::field("ttl", format_args!("expected {expected}")))
}

/// Returns the host in the client's spelling, without brackets.
fn parse_address(address: &str) -> Option<(&str, u16)> {
    address.parse::<Address<'static>>().ok()?;
    let (host, port) = split_host_port(address);
    Some((host.trim_matches(['[', ']']), port?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_a_host_and_a_port() {
        for (address, parsed) in [
            ("10.0.0.5:8080", ("10.0.0.5", 8080)),
            ("shop-1.example.com:1", ("shop-1.example.com", 1)),
            ("[::1]:65535", ("::1", 65535)),
        ] {
            assert_eq!(parse_address(address), Some(parsed));
        }
        for address in [
            "",
            "a",
            ":1",
            "a:",
            "a:0",
            "a:+1",
            "a:65536",
            "::1:80",
            "[a]:80",
            "[::1]80",
            "a b:1",
            "http://a:1",
        ] {
            assert_eq!(parse_address(address), None, "{address}");
        }
    }

    #[test]
    fn the_id_of_an_instance_is_its_address_by_default() {
        let request = |fields: &str| {
            let body = format!(r#"{{"service":"shop","address":"[::1]:80"{fields}}}"#);
            NewInstance::new(InstanceRequest::decode(body.as_bytes()).expect("a request"))
        };
        let instance = request("").expect("an instance");
        assert_eq!(instance.id, "[::1]:80");
        assert!(matches!(instance.owner, InstanceOwner::Ttl(DEFAULT_TTL)));
        assert_eq!(&*instance.directory.path, "/services/shop");
        assert_eq!(request(r#","id":"%@:日本""#).expect("an instance").id, "%@:日本");
        for wrong in [
            r#""id":"""#,
            r#""id":"a/b""#,
            r#""id":".""#,
            r#""id":"\u0000""#,
            r#""ttl":"0s""#,
            r#""ttl":"61m""#,
            r#""ttl":"soon""#,
            r#""weight":-1"#,
            r#""persistent":true,"ttl":"1s""#,
            r#""lease":"a""#,
        ] {
            assert!(request(&format!(",{wrong}")).is_err(), "{wrong}");
        }
    }

    #[test]
    fn directories_of_dubbo_contain_urls() {
        let request = |service: &str, id: &str| {
            let body = format!(r#"{{"service":"{service}","id":"{id}","persistent":true}}"#);
            NewInstance::new(InstanceRequest::decode(body.as_bytes()).expect("a request"))
        };
        let url = "dubbo%3A%2F%2F10.0.0.5%3A20880%2Fa.B%3Finterface%3Da.B";
        let provider = request("/dubbo/a.B/providers", url).expect("a provider");
        assert_eq!(
            (provider.kind, &*provider.record.address()),
            (InstanceKind::DubboProvider, "10.0.0.5:20880")
        );
        assert_eq!(&*provider.directory.path, "/dubbo/a.B/providers");
        for (service, id) in [
            ("/dubbo/a.B/providers", "a1"),
            ("/dubbo/a.B", url),
            ("/services/shop", url),
            ("/", url),
        ] {
            assert!(request(service, id).is_err(), "{service} {id}");
        }
    }
}
