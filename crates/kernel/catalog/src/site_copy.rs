//! Decides what a site offers, and makes the copies of what another site offers. The other site is not trusted: it
//! can register providers, and nothing else.

use std::borrow::Cow;
use std::sync::Arc;

use orana_access::resources::MAX_DIRECTORY_BYTES;
use orana_core::registry::{is_reserved_protocol, tree};
use orana_core::{Category, ServiceUrl, Timestamp};
use orana_state::setting::InstanceSetting;
use orana_state::site::{SITE_KEY, SiteCopy};
use orana_state::{Address, ClientProtocol, InstanceKind, InstanceRecord, ServiceDirectory, path};

use crate::instance::{check_metadata_size, omit_url_metadata};
use crate::{DEFAULT_CLUSTER, EntryRole, Instance, Listing, Registration, ServiceId, health};

/// The metadata, or the parameter of a URL, with which Spring Cloud and Dubbo name a zone.
const ZONE_KEY: &str = "zone";
const MAX_HOST_BYTES: usize = 255;
/// Below a root of Dubbo, these directories contain configurations.
const CONFIG_DIRECTORIES: [&str; 3] = ["config", "mapping", "metadata"];

/// A registration that other sites may copy. It shares its name and data with the state.
#[derive(Clone, Debug)]
pub struct OfferedEntry {
    address: Address<'static>,
    registration: Registration,
    setting: Option<Arc<InstanceSetting>>,
}

/// What a site offers of one directory.
#[derive(Debug, Default)]
pub struct DirectoryOffer {
    /// Two of them can have the same name.
    pub entries: Vec<OfferedEntry>,
    /// The providers that are protected, or in a directory that cannot have copies.
    pub skipped: usize,
}

impl OfferedEntry {
    /// Its id, or its encoded URL.
    pub fn name(&self) -> Cow<'_, str> {
        self.registration.id()
    }

    /// The clients that can call it.
    pub fn kind(&self) -> InstanceKind {
        self.registration.kind
    }

    /// `None` if it is persistent.
    pub fn lease(&self) -> Option<orana_state::LeaseId> {
        self.registration.lease
    }

    /// The record with the operator setting applied. A provider's metadata omits what is already in its URL.
    pub fn record(&self) -> InstanceRecord {
        let mut record = self.registration.record(&self.address);
        record.details = self.registration.details_for_other_sites(&self.address);
        if let Some(setting) = &self.setting {
            setting.apply_to(&mut record);
        }
        if self.kind() == InstanceKind::DubboProvider {
            omit_url_metadata(&self.name(), &mut record);
        }
        record
    }
}

/// Entries of two listings of one directory are equal if their copies are. Nothing is decoded.
impl PartialEq for OfferedEntry {
    fn eq(&self, other: &OfferedEntry) -> bool {
        self.registration.version == other.registration.version && self.setting == other.setting
    }
}

impl DirectoryOffer {
    /// Offers the serving providers that were registered at this site. If a service has none, offers the providers that
    /// are still listed for local consumers.
    pub fn of(listing: &Listing) -> DirectoryOffer {
        let mut offer = DirectoryOffer::default();
        let is_copyable = check_copy_directory(&listing.directory).is_ok();
        for group in listing.groups.iter().filter(|group| group.role == EntryRole::Provider) {
            let mut listed = Vec::new();
            for instance in group.instances.iter() {
                for registration in listed_registrations(instance) {
                    if registration.is_protected || !is_copyable {
                        offer.skipped += 1;
                    } else {
                        listed.push((instance, registration, instance.status_of(registration).is_serving()));
                    }
                }
            }
            for kind in [
                InstanceKind::Plain,
                InstanceKind::DubboApplication,
                InstanceKind::DubboProvider,
            ] {
                let of_kind = listed.iter().filter(|(_, registration, _)| registration.kind == kind);
                let has_live = of_kind.clone().any(|(.., is_serving)| *is_serving);
                let offered = of_kind.filter(|(.., is_serving)| *is_serving || !has_live);
                offer
                    .entries
                    .extend(offered.map(|(instance, registration, _)| OfferedEntry {
                        address: instance.address.clone(),
                        registration: (*registration).clone(),
                        setting: instance.setting.clone(),
                    }));
            }
        }
        offer
    }
}

/// The instance's local registrations that are listed for consumers. An application needs only the best registration of
/// each kind, but a provider can have one URL per protocol on the same port.
fn listed_registrations(instance: &Instance) -> impl Iterator<Item = &Registration> {
    let all = instance.registrations.iter();
    let local = all.filter(|registration| registration.protocol != Some(ClientProtocol::Site));
    local.clone().filter(move |&registration| {
        let is_rival =
            |other: &&Registration| other.kind == registration.kind && other.is_protected == registration.is_protected;
        let is_needed = registration.kind == InstanceKind::DubboProvider
            || instance
                .best_of(local.clone().filter(is_rival))
                .is_some_and(|best| std::ptr::eq(best, registration));
        is_needed && health(instance, registration, Timestamp::MAX).is_listed()
    })
}

/// Checks that a directory is that of an application, or of the providers of an interface.
///
/// # Errors
/// Why it cannot have copies.
pub fn check_copy_directory(directory: &ServiceDirectory) -> Result<(), &'static str> {
    if !directory.namespace.is_valid() {
        return Err("its namespace is invalid");
    }
    if directory.path.len() > MAX_DIRECTORY_BYTES || !path::is_valid(&directory.path) {
        return Err("its path is invalid");
    }
    let is_service = match tree::category_of_directory(&directory.path) {
        Some(category) => {
            let is_reserved = |name: &str| CONFIG_DIRECTORIES.contains(&name) || Category::from_name(name).is_some();
            let mut below_root = path::parent(&directory.path).split('/').skip(2);
            category == Category::Providers
                && !directory.path.starts_with("/zookeeper/")
                && !below_root.any(is_reserved)
        }
        None => {
            let id = ServiceId::of_directory(directory, None);
            id.is_reachable_by_name() && dubbo_category(&id).is_none_or(|category| category == Category::Providers)
        }
    };
    if is_service {
        Ok(())
    } else {
        Err("it is not a directory of providers")
    }
}

/// Dubbo's consumers follow Nacos services such as `configurators:INTERFACE::`, and read their instances as URLs.
fn dubbo_category(id: &ServiceId) -> Option<Category> {
    Category::from_name(id.name.split_once(':')?.0)
}

/// The name of the copy of the instance that `site` offers as `name`. It differs from local names, and from those of
/// other sites.
///
/// # Errors
/// Why no provider can have this name.
pub fn site_copy_name(site: &str, directory: &ServiceDirectory, name: &str) -> Result<String, String> {
    let copied = if tree::category_of_directory(&directory.path).is_some() {
        let url = ServiceUrl::from_node_name(name).map_err(|error| format!("its name is not a valid URL: {error}"))?;
        let is_callable = url.protocol().is_some_and(|protocol| !is_reserved_protocol(protocol));
        if !is_callable || url.host().is_none() || url.category() != Some(Category::Providers) {
            return Err("its URL is not a provider".to_owned());
        }
        if url.parameters().count() + 2 > ServiceUrl::MAX_PARAMETERS {
            return Err("its URL has too many parameters".to_owned());
        }
        let copy = url.edit().set(SITE_KEY, site).set_if_absent(ZONE_KEY, site);
        copy.build().to_node_name()
    } else {
        format!("{name}@{site}")
    };
    if name.is_empty() || !path::is_valid_name(&copied) {
        return Err("its name is invalid".to_owned());
    }
    Ok(copied)
}

/// The copy of an instance that `site` offers. `name` comes from [`site_copy_name`], and the directory has passed
/// [`check_copy_directory`].
///
/// # Errors
/// Why the instance is rejected.
pub fn make_site_copy(
    site: &str,
    directory: &ServiceDirectory,
    name: &str,
    is_dubbo_application: bool,
    mut record: InstanceRecord,
) -> Result<SiteCopy, String> {
    let is_host = |host: &str| !host.contains(|letter: char| letter.is_control() || letter.is_whitespace());
    if !(1..=MAX_HOST_BYTES).contains(&record.host.len()) || !is_host(&record.host) {
        return Err("its host is invalid".to_owned());
    }
    if !record.weight.is_finite() || record.weight < 0.0 {
        return Err("its weight is invalid".to_owned());
    }
    let kind = match tree::category_of_directory(&directory.path) {
        Some(_) => InstanceKind::DubboProvider,
        None if is_dubbo_application => InstanceKind::DubboApplication,
        None => InstanceKind::Plain,
    };
    let is_provider = kind == InstanceKind::DubboProvider;
    if is_provider || dubbo_category(&ServiceId::of_directory(directory, None)).is_some() {
        // A Dubbo consumer that uses Nacos builds the provider URL from the metadata.
        let (protocol, category) = (record.metadata.get("protocol"), record.metadata.get("category"));
        if protocol.is_some_and(|protocol| is_reserved_protocol(protocol))
            || category.is_some_and(|category| category != Category::Providers.name())
        {
            return Err("its metadata describe no provider".to_owned());
        }
    }
    let own_zone = record
        .zone
        .take()
        .filter(|zone| zone != DEFAULT_CLUSTER && !zone.is_empty());
    let zone = own_zone.or_else(|| record.metadata.get(ZONE_KEY).cloned());
    let zone = zone.unwrap_or_else(|| site.to_owned());
    if is_provider {
        record.metadata.remove(SITE_KEY);
    } else {
        record.metadata.insert(SITE_KEY.to_owned(), site.to_owned());
        record
            .metadata
            .entry(ZONE_KEY.to_owned())
            .or_insert_with(|| zone.clone());
    }
    record.has_url_metadata = is_provider;
    let other_bytes = name.len() + zone.len() + record.details.as_ref().map_or(0, String::len);
    record.zone = Some(zone);
    check_metadata_size(&directory.path, &record.metadata, other_bytes).map_err(|error| error.to_string())?;
    Ok(SiteCopy {
        name: name.into(),
        kind,
        record: record.encode(),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use orana_core::percent;

    use super::*;

    fn public(path: &str) -> ServiceDirectory {
        ServiceDirectory::public(path)
    }

    fn record(metadata: &[(&str, &str)]) -> InstanceRecord {
        let pairs = metadata
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        InstanceRecord::new("10.0.0.1", 80, BTreeMap::from_iter(pairs))
    }

    #[test]
    fn only_directories_of_providers_can_have_copies() {
        for path in [
            "/services/shop",
            "/G/shop",
            "/dubbo/a.B/providers",
            "/one/two/a.B/providers",
        ] {
            assert_eq!(check_copy_directory(&public(path)), Ok(()), "{path}");
        }
        for path in [
            "",
            "/",
            "/services",
            "/services/../dubbo",
            "/services/shop/below",
            "/services/configurators:a.B::",
            "/dubbo/config",
            "/dubbo/config/dubbo",
            "/dubbo/config/dubbo/providers",
            "/dubbo/mapping/providers",
            "/dubbo/a.B",
            "/dubbo/a.B/routers",
            "/dubbo/a.B/routers/providers",
            "/dubbo/a.B/consumers",
            "/zookeeper/quota",
            "/zookeeper/quota/providers",
        ] {
            assert!(check_copy_directory(&public(path)).is_err(), "{path}");
        }
        for namespace in ["", "a/b", "a@b", "a@nacos@nacos"] {
            assert!(check_copy_directory(&ServiceDirectory::from_stored(namespace, "/services/shop")).is_err());
        }
    }

    #[test]
    fn a_url_names_its_site_and_is_never_a_rule() {
        let directory = public("/dubbo/a.B/providers");
        let name = |url: &str| site_copy_name("west", &directory, &percent::encode(url));
        let copy = ServiceUrl::from_node_name(&name("tri://10.0.0.1:80/a.B?orana.site=east").unwrap()).unwrap();
        assert_eq!(copy.parameter(SITE_KEY), Some("west"));
        assert_eq!(copy.parameter("zone"), Some("west"));
        for url in [
            "override://0.0.0.0/a.B?disabled=true",
            "empty://0.0.0.0/a.B",
            "dubbo://10.0.0.1:80/a.B?category=routers",
            "nonsense",
        ] {
            assert!(name(url).is_err(), "{url}");
        }
        for metadata in [("category", "configurators"), ("protocol", "override")] {
            assert!(make_site_copy("west", &directory, "name", false, record(&[metadata])).is_err());
        }
    }

    #[test]
    fn the_site_is_the_zone_of_a_copy_without_one() {
        for (cluster, in_metadata, expected_cluster, expected_zone) in [
            (None, None, "west", "west"),
            (Some("DEFAULT"), None, "west", "west"),
            (Some("rack"), None, "rack", "rack"),
            (Some("DEFAULT"), Some("west-a"), "west-a", "west-a"),
        ] {
            let mut original = record(&Vec::from_iter(in_metadata.map(|zone| ("zone", zone))));
            original.zone = cluster.map(str::to_owned);
            let copy = make_site_copy("west", &public("/services/shop"), "1@west", false, original).unwrap();
            let copied = InstanceRecord::decode(&copy.record).unwrap();
            assert_eq!(copied.zone.as_deref(), Some(expected_cluster));
            assert_eq!(copied.metadata["zone"], expected_zone);
            assert_eq!(copied.metadata[SITE_KEY], "west");
        }
    }
}
