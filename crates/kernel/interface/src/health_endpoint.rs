//! Finds the health endpoint of an instance, for rollouts and the readiness gate.
//!
//! A registration or a policy can choose the port and the path, but never the host: probes go only to the address that
//! consumers call.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::{HeaderValue, Uri};
use orana_access::Caller;
use orana_api::probes::{NO_ACCOUNT, ProbeSettings};
use orana_catalog::{FeatureRecord, HttpProbe, Instance, Records, Service, ServiceKind};
use orana_core::Secret;
use orana_state::gate::{WHOLE_NAMESPACE, policy_keys};
use orana_state::{AccountId, Area, ClientProtocol, InstanceKind, InstanceRecord, Record};
use orana_wire::eureka::decode_instance;
use orana_wire::spring::ManagementMetadata;
use serde::{Deserialize, Serialize};

/// The longest path of an endpoint.
pub const MAX_PATH_BYTES: usize = 256;
/// Spring Boot's health group, below its health endpoint.
const READINESS_GROUP: &str = "/readiness";

/// What an operator has set instead of the values in the registration.
#[derive(Default, Serialize, Deserialize)]
pub struct ProbePolicyRecord {
    /// What operators can read.
    pub settings: ProbeSettings,
    /// `USER:PASSWORD`, or a bearer token.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    pub credentials: Option<Secret>,
}

impl Record for ProbePolicyRecord {
    const AREA: Area = Area::ProbePolicies;
    const VERSION: u8 = 1;
}

impl FeatureRecord for ProbePolicyRecord {
    fn is_visible(_: &Records, caller: &Caller, key: &[&str], _: &[u8]) -> bool {
        sees_policy(caller, key)
    }
}

/// Whether a caller may see the probe policy or the readiness gate with this key.
pub fn sees_policy(caller: &Caller, key: &[&str]) -> bool {
    match *key {
        [namespace, WHOLE_NAMESPACE] => caller.may_use_namespace(namespace),
        [namespace, directory] => caller.sees(namespace, directory),
        _ => false,
    }
}

/// What a probe asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeKind {
    /// Whether the instance works.
    Health,
    /// Whether it has finished starting.
    Readiness,
}

impl ProbePolicyRecord {
    fn of_instance(records: &Records, service: &Service, instance: &Instance) -> ProbePolicyRecord {
        let is_interface = service.kind == ServiceKind::Interface;
        let application = if is_interface { &**instance.application() } else { "" };
        let mut keys = policy_keys(service.id.directory(), application).into_iter();
        // The list of policies reports a record that cannot be read.
        let stored = keys.find_map(|[namespace, path]| records.get::<Self>(&[&namespace, &path]).ok()?);
        stored.map(|stored| stored.value).unwrap_or_default()
    }

    /// The `Authorization` header; `None` without credentials, or if a header cannot hold them.
    pub fn authorization(&self) -> Option<HeaderValue> {
        let credentials = self.credentials.as_ref()?.expose();
        let text = if credentials.contains(':') {
            format!("Basic {}", BASE64_STANDARD.encode(credentials))
        } else {
            format!("Bearer {credentials}")
        };
        let mut header = HeaderValue::try_from(text).ok()?;
        header.set_sensitive(true);
        Some(header)
    }

    /// Anyone who may register the service could otherwise collect the credentials at an address of their own. A persistent
    /// or imported instance does not record whose process it is.
    fn trusts(&self, records: &Records, instance: &Instance) -> bool {
        let Some(account) = self.settings.account.as_deref() else {
            return false;
        };
        let wanted = (account != NO_ACCOUNT).then(|| AccountId::new(account));
        !instance.is_remote()
            && instance.registrations.iter().all(|registration| {
                let lease = registration
                    .lease
                    .filter(|_| registration.protocol != Some(ClientProtocol::Import));
                lease.is_some_and(|lease| records.lease_account(lease) == wanted)
            })
    }
}

/// The probe for an instance; `None` if it has no known plaintext HTTP port.
pub fn health_probe(records: &Records, service: &Service, instance: &Instance, kind: ProbeKind) -> Option<HttpProbe> {
    let policy = ProbePolicyRecord::of_instance(records, service, instance);
    let authorization = policy.authorization().filter(|_| policy.trusts(records, instance));
    let primary = instance.primary();
    // Other accounts can override the metadata, and would then choose the port that gets the credentials.
    let record = match authorization {
        Some(_) => primary.record(&instance.address),
        None => instance.record(),
    };
    let of_eureka = (primary.protocol == Some(ClientProtocol::Eureka)).then(|| eureka_endpoint(&record));
    let (port, path) = match of_eureka.flatten() {
        Some((port, path)) => (Some(port), path),
        None => spring_endpoint(&record, primary.kind),
    };
    let settings = policy.settings;
    let health_path = settings.path.unwrap_or(path);
    Some(HttpProbe {
        address: instance.address.with_port(settings.port.or(port)?).into_owned(),
        path: match kind {
            ProbeKind::Health => health_path,
            ProbeKind::Readiness => settings.readiness_path.unwrap_or(health_path + READINESS_GROUP),
        },
        authorization,
    })
}

/// Spring puts its context path only into `healthCheckUrl`.
fn eureka_endpoint(record: &InstanceRecord) -> Option<(u16, String)> {
    let instance = decode_instance(record.details.as_ref()?.as_bytes()).ok()?;
    let url: Uri = instance.health_check_url?.parse().ok()?;
    let is_usable = url.scheme_str() == Some("http") && url.path().len() <= MAX_PATH_BYTES;
    is_usable.then(|| {
        (
            url.port_u16().unwrap_or(80),
            url.path().trim_end_matches('/').to_owned(),
        )
    })
}

fn spring_endpoint(record: &InstanceRecord, kind: InstanceKind) -> (Option<u16>, String) {
    let management = ManagementMetadata::read(&record.metadata);
    let has_tls =
        record.tls_port == Some(record.port) || record.metadata.get("secure").is_some_and(|one| one == "true");
    let own_port = (kind == InstanceKind::Plain && !has_tls).then_some(record.port);
    (management.port.or(own_port), management.health_path())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plaintext_http_port_is_probed() {
        for (kind, metadata, expected) in [
            (InstanceKind::Plain, None, Some(8080)),
            (InstanceKind::Plain, Some(("management.port", "9090")), Some(9090)),
            (InstanceKind::Plain, Some(("secure", "true")), None),
            (InstanceKind::DubboApplication, None, None),
            (
                InstanceKind::DubboApplication,
                Some(("management.port", "9090")),
                Some(9090),
            ),
        ] {
            let metadata = metadata.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let record = InstanceRecord::new("10.0.0.1", 8080, metadata.into_iter().collect());
            assert_eq!(spring_endpoint(&record, kind).0, expected, "{record:?}");
        }
    }
}
