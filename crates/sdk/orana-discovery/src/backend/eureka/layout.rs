//! Maps service URLs to Eureka instances and back.
//!
//! Eureka has applications and instances, but no services. A process registers one instance for each
//! pair of application and address. The URLs of its services are entries in the metadata of that
//! instance:
//!
//! | Eureka | here |
//! |---|---|
//! | application | `application` of the registry's URL or of the service's URL; upper case |
//! | `instanceId` | `HOST:APPLICATION:PORT`, Spring Cloud's default; special characters are replaced by `_` |
//! | `hostName`, `ipAddr`, `port` | from the URL, for Spring Cloud's `DiscoveryClient` |
//! | `vipAddress`, `secureVipAddress` | the application name, which Spring Cloud looks up |
//! | `metadata`: `dubbo.url.N` | the URLs |
//! | `metadata`: `dubbo.endpoints` | as in Dubbo's application-level discovery |
//! | `metadata`: `management.port`, `zone` | as in Spring Cloud |
//! | `metadata`: `orana.owner` | the process that registered the instance |
//!
//! Each URL is percent-encoded once as a whole, as in ZooKeeper. The result is plain ASCII and therefore
//! safe for clients that read XML. Consumers and rules serve nothing: their instance has no port and no
//! VIP address, so that no client calls it, and its id contains the owner. A Dubbo port serves no web
//! pages, so `homePageUrl`, `statusPageUrl` and `healthCheckUrl` are omitted and the secure port is
//! disabled.
//!
//! It knows no connection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_core::{Category, ServiceUrl, UrlPool};
use orana_wire::eureka::{AppInstanceKey, InstanceInfo, InstancePort, InstanceStatus, LeaseInfo, MAX_METADATA_ENTRIES};
use orana_wire::spring::MANAGEMENT_PORT_KEY;

use super::settings::{EurekaSettings, whole_seconds};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::snapshot::SkippedEntries;

/// Prefix of the metadata keys of URLs. A number follows.
const URL_KEY_PREFIX: &str = "dubbo.url.";

/// Metadata key of the process that registered the instance.
const OWNER_KEY: &str = "orana.owner";

/// Maximum size of an instance's metadata in bytes. Every Eureka client reads the metadata of all
/// instances.
pub(super) const MAX_METADATA: usize = 4 << 20;

/// Maximum number of URLs of one instance. Leaves room for the other metadata entries.
const MAX_URLS: usize = MAX_METADATA_ENTRIES - 100;

/// Host of URLs that serve nothing.
const UNSPECIFIED_HOST: &str = "0.0.0.0";

/// The instance that a URL belongs to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct InstanceKey {
    /// The application name as configured.
    pub(super) application: Arc<str>,
    pub(super) host: Arc<str>,
    /// 0 if nothing is served.
    pub(super) port: u16,
}

/// A service URL in the metadata of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ServiceEntry {
    pub(super) interface: Arc<str>,
    pub(super) category: Category,
    pub(super) url: ServiceUrl,
}

/// The services and the registration data of an instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct InstanceServices {
    /// The owner, if one of our processes registered the instance.
    pub(super) owner: Option<Arc<str>>,
    /// Time of the last change by the owner's clock.
    pub(super) last_dirty: u64,
    /// The status override of an operator.
    pub(super) overridden: InstanceStatus,
    pub(super) urls: Arc<[ServiceEntry]>,
    /// Entries that should be URLs but are invalid.
    pub(super) skipped: SkippedEntries,
}

impl EurekaSettings {
    /// The key of the instance that a URL belongs to.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the URL or its application name is invalid,
    /// [`RegistryErrorKind::Unsupported`] for `dynamic=false`.
    pub(super) fn instance_key(&self, url: &ServiceUrl) -> Result<InstanceKey, RegistryError> {
        let invalid = |reason: &str| {
            self.error(RegistryErrorKind::Invalid, reason)
                .with_path(url.to_string())
        };
        let listed = service_entry(url.clone()).map_err(invalid)?;
        if !url.flag_or("dynamic", true) {
            let reason = "`dynamic=false` is not supported: Eureka removes every instance whose lease expires";
            return Err(self
                .error(RegistryErrorKind::Unsupported, reason)
                .with_path(url.to_string()));
        }
        let application = self.application_for(url);
        // Some servers reject paths with these characters even if they are escaped.
        if application.contains(['/', '\\', ';', '%']) || application.chars().any(char::is_control) {
            let reason = format!(
                "`{application}` is not a valid application name for Eureka; `/`, `\\`, `;`, `%` and control characters are not allowed"
            );
            return Err(self.error(RegistryErrorKind::Invalid, reason));
        }
        Ok(InstanceKey {
            application: application.into(),
            host: url
                .host()
                .filter(|host| !host.is_empty())
                .unwrap_or(UNSPECIFIED_HOST)
                .into(),
            port: match listed.category {
                Category::Providers => url.port().unwrap_or_default(),
                _ => 0,
            },
        })
    }

    /// Builds the instance with `urls` for `owner`. The time of the last change is not set.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Unsupported`] if the instance would exceed a limit.
    pub(super) fn build_instance(
        &self,
        key: &InstanceKey,
        location: &AppInstanceKey,
        owner: &str,
        urls: &[ServiceUrl],
    ) -> Result<InstanceInfo, RegistryError> {
        let mut metadata = BTreeMap::from([(OWNER_KEY.to_owned(), owner.to_owned())]);
        if let Some(zone) = &self.zone {
            metadata.insert("zone".into(), zone.clone());
        }
        let has_port = key.port != 0;
        if has_port {
            metadata.insert(MANAGEMENT_PORT_KEY.into(), key.port.to_string());
            metadata.insert("dubbo.endpoints".into(), endpoints(key, urls));
        }
        for (nth, url) in urls.iter().enumerate() {
            metadata.insert(format!("{URL_KEY_PREFIX}{nth}"), url.to_node_name());
        }
        let size: usize = metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
        if size > MAX_METADATA || urls.len() > MAX_URLS {
            let reason = format!(
                "the instance has {} urls and {size} bytes of metadata; the limits are {MAX_URLS} urls and {MAX_METADATA} bytes",
                urls.len()
            );
            return Err(self
                .error(RegistryErrorKind::Unsupported, reason)
                .with_path(&*location.id));
        }
        Ok(InstanceInfo {
            instance_id: location.id.to_string(),
            app: location.app.to_string(),
            host_name: key.host.to_string(),
            ip_addr: key.host.to_string(),
            port: InstancePort {
                number: key.port,
                enabled: has_port,
            },
            status: InstanceStatus::Up,
            lease: LeaseInfo {
                renewal_interval: whole_seconds(self.renewal_interval),
                duration: whole_seconds(self.lease_duration),
                ..LeaseInfo::default()
            },
            metadata,
            vip_address: has_port.then(|| key.application.to_string()),
            secure_vip_address: has_port.then(|| key.application.to_string()),
            ..InstanceInfo::default()
        })
    }
}

impl InstanceKey {
    /// The id of the instance: by default the one that Spring Cloud would use. With `shared`, it
    /// contains the owner, because another process uses the default id.
    pub(super) fn instance_id(&self, owner: &str, shared: bool) -> AppInstanceKey {
        let InstanceKey {
            application,
            host,
            port,
        } = self;
        let id = match (*port, shared) {
            (0, _) => format!("{host}:{application}:{owner}"),
            (port, false) => format!("{host}:{application}:{port}"),
            (port, true) => format!("{host}:{application}:{port}:{owner}"),
        };
        let plain = |c: char| c.is_ascii_alphanumeric() || ".:-_".contains(c);
        let id: String = id.chars().map(|c| if plain(c) { c } else { '_' }).collect();
        AppInstanceKey {
            app: application.to_uppercase().into(),
            id: id.into(),
        }
    }
}

impl InstanceServices {
    /// Reads an instance without its URLs. Used for our own instances.
    pub(super) fn without_urls(instance: &InstanceInfo) -> InstanceServices {
        InstanceServices {
            owner: owner(instance).map(Arc::from),
            last_dirty: instance.last_dirty,
            overridden: instance.overridden_status,
            ..InstanceServices::default()
        }
    }

    /// Reads an instance.
    pub(super) fn from_instance(instance: &InstanceInfo, pool: &UrlPool) -> InstanceServices {
        let mut skipped = SkippedEntries::default();
        let entries = instance
            .metadata
            .iter()
            .filter(|(key, _)| key.starts_with(URL_KEY_PREFIX));
        let urls = entries
            .filter_map(|(key, name)| {
                let url = pool.from_node_name(name).map_err(|error| error.to_string());
                match url.and_then(|url| service_entry(url).map_err(str::to_owned)) {
                    Ok(listed) => Some(listed),
                    Err(reason) => {
                        skipped.add(|| format!("{}/{} {key}: {reason}", instance.app, instance.instance_id));
                        None
                    }
                }
            })
            .collect();
        InstanceServices {
            urls,
            skipped,
            ..InstanceServices::without_urls(instance)
        }
    }
}

/// The process that registered the instance; `None` if it was not one of ours.
pub(super) fn owner(instance: &InstanceInfo) -> Option<&str> {
    instance.metadata.get(OWNER_KEY).map(String::as_str)
}

/// Reads interface and category of a URL.
///
/// # Errors
/// The reason if one of them is missing or unknown.
pub(super) fn service_entry(url: ServiceUrl) -> Result<ServiceEntry, &'static str> {
    let interface = url.interface().filter(|interface| !interface.is_empty());
    let interface = interface.ok_or("the url has no interface")?.into();
    let category = url.category().ok_or("the url has an unknown category")?;
    Ok(ServiceEntry {
        interface,
        category,
        url,
    })
}

/// The protocols at the address, in the format of Dubbo's application-level discovery.
fn endpoints(key: &InstanceKey, urls: &[ServiceUrl]) -> String {
    let protocols: BTreeSet<_> = urls.iter().filter_map(ServiceUrl::protocol).collect();
    let each = protocols.into_iter();
    let endpoints: Vec<_> = each
        .map(|protocol| serde_json::json!({ "port": key.port, "protocol": protocol }))
        .collect();
    serde_json::Value::Array(endpoints).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> EurekaSettings {
        EurekaSettings::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    fn instance(settings: &EurekaSettings, urls: &[ServiceUrl]) -> InstanceInfo {
        let key = settings.instance_key(&urls[0]).unwrap();
        settings
            .build_instance(&key, &key.instance_id("me", false), "me", urls)
            .unwrap()
    }

    #[test]
    fn a_provider_is_an_instance_like_those_of_spring_cloud() {
        let settings = settings("eureka://e?application=Shop&zone=east&lease-renewal-interval=2500");
        let urls = [
            url("dubbo://10.0.0.1:20880/com.a.B?application=other&interface=com.a.B"),
            url("tri://10.0.0.1:20880/com.a.C"),
        ];
        let instance = instance(&settings, &urls);
        assert_eq!(
            (&*instance.app, &*instance.instance_id),
            ("SHOP", "10.0.0.1:Shop:20880")
        );
        assert_eq!((&*instance.host_name, &*instance.ip_addr), ("10.0.0.1", "10.0.0.1"));
        assert_eq!(instance.vip_address.as_deref(), Some("Shop"));
        assert_eq!(
            instance.port,
            InstancePort {
                number: 20880,
                enabled: true
            }
        );
        assert_eq!(
            instance.lease,
            LeaseInfo {
                renewal_interval: 3,
                ..LeaseInfo::default()
            }
        );
        let metadata = |key: &str| instance.metadata.get(key).map(String::as_str);
        assert_eq!(metadata("zone"), Some("east"));
        assert_eq!(metadata("management.port"), Some("20880"));
        assert_eq!(
            metadata("dubbo.endpoints"),
            Some(r#"[{"port":20880,"protocol":"dubbo"},{"port":20880,"protocol":"tri"}]"#)
        );
        assert_eq!(metadata("dubbo.url.1"), Some("tri%3A%2F%2F10.0.0.1%3A20880%2Fcom.a.C"));
    }

    #[test]
    fn a_consumer_is_an_instance_without_port_and_vip_address() {
        let instance = instance(
            &settings("eureka://e"),
            &[url("consumer://10.0.0.1/com.a.B?application=shop&category=consumers")],
        );
        assert_eq!(&*instance.instance_id, "10.0.0.1:shop:me");
        assert_eq!(
            instance.port,
            InstancePort {
                number: 0,
                enabled: false
            }
        );
        assert_eq!(instance.vip_address, None);
    }

    #[test]
    fn urls_survive_a_round_trip_through_an_instance() {
        let urls = [
            url("dubbo://10.0.0.1:20880/com.a.B?application=\u{5546} x&interface=com.a.B"),
            url("dubbo://10.0.0.1:20880/com.a.C?group=g&version=1.0"),
        ];
        let services =
            InstanceServices::from_instance(&instance(&settings("eureka://e?application=x"), &urls), &UrlPool::new());
        let read: Vec<_> = services.urls.iter().map(|listed| listed.url.clone()).collect();
        assert_eq!(read, urls);
        assert_eq!((services.owner.as_deref(), services.skipped.count), (Some("me"), 0));
    }

    #[test]
    fn plain_spring_applications_have_no_services_and_invalid_urls_are_counted() {
        let mut instance = InstanceInfo {
            app: "A".into(),
            instance_id: "h:a:1".into(),
            ..InstanceInfo::default()
        };
        instance.metadata.insert("management.port".into(), "1".into());
        assert_eq!(
            InstanceServices::from_instance(&instance, &UrlPool::new()),
            InstanceServices::default()
        );
        for (nth, value) in ["%", "dubbo%3A%2F%2Fh%3A1", "dubbo%3A%2F%2Fh%3A1%2Fi"]
            .into_iter()
            .enumerate()
        {
            instance.metadata.insert(format!("dubbo.url.{nth}"), value.into());
        }
        let services = InstanceServices::from_instance(&instance, &UrlPool::new());
        assert_eq!((services.urls.len(), services.skipped.count), (1, 2));
        let first = services.skipped.first.unwrap();
        assert!(first.starts_with("A/h:a:1 dubbo.url.0: "), "{first}");
    }

    #[test]
    fn special_characters_in_an_id_are_replaced() {
        let key = InstanceKey {
            application: "a shop \u{5546}".into(),
            host: "fe80::1%eth0".into(),
            port: 1,
        };
        let location = key.instance_id("me", false);
        assert_eq!(
            (&*location.app, &*location.id),
            ("A SHOP \u{5546}", "fe80::1_eth0:a_shop__:1")
        );
        assert_eq!(&*key.instance_id("me", true).id, "fe80::1_eth0:a_shop__:1:me");
    }

    #[test]
    fn five_hundred_services_fit_into_an_instance_and_too_many_are_rejected() {
        let settings = settings("eureka://e?application=x");
        let methods = "method,".repeat(60);
        let service = |nth: usize| {
            let interface = format!("com.example.shop.warehouse.api.Service{nth}");
            url(&format!(
                "dubbo://10.0.0.1:20880/{interface}?interface={interface}&methods={methods}"
            ))
        };
        let many: Vec<_> = (0..500).map(service).collect();
        assert_eq!(instance(&settings, &many).metadata.len(), 503);
        let far_too_many: Vec<_> = (0..9_000).map(service).collect();
        let key = settings.instance_key(&far_too_many[0]).unwrap();
        let error = settings
            .build_instance(&key, &key.instance_id("me", false), "me", &far_too_many)
            .unwrap_err();
        assert_eq!(error.kind(), RegistryErrorKind::Unsupported);
        assert!(error.to_string().contains("4194304 bytes"), "{error}");
    }

    #[test]
    fn invalid_and_unsupported_urls_are_rejected() {
        use RegistryErrorKind::{Invalid, Unsupported};
        let settings = settings("eureka://e");
        for (text, kind) in [
            ("dubbo://h:1", Invalid),
            ("dubbo://h:1/i?category=mine", Invalid),
            ("dubbo://h:1/i?application=a/b", Invalid),
            ("dubbo://h:1/i?dynamic=false", Unsupported),
        ] {
            assert_eq!(settings.instance_key(&url(text)).unwrap_err().kind(), kind, "{text}");
        }
    }
}
