//! The mapping and the metadata documents that travel with the Dubbo 3 instances of another site. These are the only
//! configurations that a link writes: it adds its application to a mapping, and creates a missing document.
//! A name in a mapping gets the calls of that interface, so the limits of the link and the policy `local` hold here too.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use orana_access::{AccessScopes, Caller};
use orana_core::ServiceKey;
use orana_state::site::SitePolicy;
use orana_state::{ServiceDirectory, State};
use orana_wire::discovery::{ApplicationNames, MetadataInfo};

use super::dubbo::{MAX_MAPPED_APPLICATIONS, is_metadata_document};
use super::id::{MAPPING_GROUP, MAPPING_ROOT, METADATA_ROOT};
use super::{AttributePatch, Config, ConfigId, ConfigPlan, ConfigWrite, Version};
use crate::{Author, CatalogError, ServiceId};

/// The metadata in which an instance names its document.
pub const REVISION_KEY: &str = "dubbo.metadata.revision";
/// Revisions are hashes. A shorter one, such as `1`, could be the group of a configuration that people write.
const MIN_REVISION_BYTES: usize = 6;

fn document_id(application: &ServiceId, revision: &str) -> Option<ConfigId> {
    let id = ConfigId::new(&application.namespace, revision, &application.name).ok()?;
    (revision.len() >= MIN_REVISION_BYTES && id.may_be_metadata_document()).then_some(id)
}

/// Whether this site has a text for a revision of the application in `directory`.
pub fn has_document(state: &State, directory: &ServiceDirectory, revision: &str) -> bool {
    let id = document_id(&ServiceId::of_directory(directory, None), revision);
    id.is_some_and(|id| Config::read(state, &id).is_ok_and(|config| config.current.is_some()))
}

/// The metadata document of a revision of the application in `directory`, if the caller may read it. Never the text
/// of another configuration.
pub fn offered_document(
    state: &State,
    caller: &Caller,
    directory: &ServiceDirectory,
    revision: &str,
) -> Option<String> {
    let application = ServiceId::of_directory(directory, None);
    let id = document_id(&application, revision)?;
    if !caller.sees(
        &id.namespace,
        &format!("{METADATA_ROOT}/{}/{revision}", application.name),
    ) {
        return None;
    }
    let config = Config::read(state, &id).ok().filter(|config| !config.is_protected)?;
    let content = config.version()?.content.as_utf8()?.to_owned();
    is_metadata_document(&id, &content).then_some(content)
}

/// The letters of the interfaces of Java, Go and Protocol Buffers.
fn is_interface_name(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_alphanumeric() || matches!(letter, '.' | '_' | '$' | '-');
    !name.starts_with('.') && name.chars().all(is_allowed)
}

/// The services of a namespace that have the policy `local`.
fn local_services(state: &State, namespace: &str) -> Vec<ServiceId> {
    let mut services = Vec::new();
    for directory in state.directories_with_site_policies() {
        if directory.namespace.owner_name() != namespace {
            continue;
        }
        for (key, policy) in state.site_policies(&directory) {
            if policy == SitePolicy::Local {
                services.push(ServiceId::of_directory(&directory, key.as_ref()));
            }
        }
    }
    services
}

/// Whether a service is the interface of a mapping, or one of its applications. All versions and groups of an
/// interface share one mapping.
fn belongs_to_mapping(service: &ServiceId, mapping: &ConfigId, names: &ApplicationNames) -> bool {
    match service.key().map(ServiceKey::interface) {
        Some(interface) => ConfigId::of_names(&mapping.namespace, MAPPING_GROUP, interface) == *mapping,
        None => names.contains(&service.name),
    }
}

/// What a link writes for one application of another site, and what it leaves out.
#[derive(Default)]
pub struct SiteDocumentPlan {
    /// Empty if this site has all that it accepts.
    pub writes: ConfigPlan,
    /// The interfaces that are not mapped to the application, because the link does not include them.
    pub excluded: Vec<String>,
    /// The services whose policy `local` has prevented a write.
    pub kept_local: Vec<ServiceId>,
}

impl SiteDocumentPlan {
    /// Plans the writes that let consumers here find and use the application of another site in `directory`.
    /// `filter` has the limits of the link.
    ///
    /// # Errors
    /// If a name or a document is invalid, or a record here cannot be read.
    pub fn new(
        state: &State,
        filter: &AccessScopes,
        directory: &ServiceDirectory,
        interfaces: &[String],
        documents: &BTreeMap<String, String>,
    ) -> Result<SiteDocumentPlan, CatalogError> {
        let application = ServiceId::of_directory(directory, None);
        if application.name.contains(',') || application.name.trim() != &*application.name {
            return Err(CatalogError::Invalid(
                "no Dubbo application can have its name".to_owned(),
            ));
        }
        let mut plan = SiteDocumentPlan::default();
        // Consumers would use its documents for local instances of the same revision, too.
        if state.site_policy(directory, None) == SitePolicy::Local {
            plan.kept_local.push(application);
            return Ok(plan);
        }
        // Two spellings can name one configuration.
        let mut texts = BTreeMap::new();
        for (revision, content) in documents {
            let id = document_id(&application, revision);
            let id = id.filter(|id| is_metadata_document(id, content) && MetadataInfo::from_json(content).is_ok());
            let id = id.ok_or_else(|| CatalogError::Invalid("the content is not a metadata document".to_owned()))?;
            let config = Config::read(state, &id)?;
            if !config.exists() {
                texts.insert(id, (content.clone(), config.changed));
            }
        }
        let local = LazyCell::new(|| local_services(state, &application.namespace));
        for interface in interfaces {
            if !is_interface_name(interface) {
                return Err(CatalogError::Invalid("the name of an interface is invalid".to_owned()));
            }
            let id = ConfigId::new(&application.namespace, MAPPING_GROUP, interface)?;
            let config = Config::read(state, &id)?;
            let Some(mapping) = config.version().map_or(Some(""), |version| version.content.as_utf8()) else {
                let reason = format!("the mapping of `{interface}` is not valid UTF-8; correct or delete it");
                return Err(CatalogError::Invalid(reason));
            };
            let mut names = ApplicationNames::parse(mapping);
            if names.contains(&application.name) || names.iter().count() >= MAX_MAPPED_APPLICATIONS {
                continue;
            }
            if !filter.permit_reading(&application.namespace, &format!("{MAPPING_ROOT}/{interface}")) {
                plan.excluded.push(interface.clone());
            } else if let Some(service) = local.iter().find(|service| belongs_to_mapping(service, &id, &names)) {
                plan.kept_local.push(service.clone());
            } else if names.add(&application.name) {
                texts.insert(id, (names.to_string(), config.changed));
            }
        }
        for (id, (content, changed)) in texts {
            let write = ConfigWrite {
                id,
                audience: None,
                version: Some(Version {
                    content: content.into(),
                    ..Version::default()
                }),
                named: Some(AttributePatch::default()),
                expected: Some(changed),
            };
            plan.writes.add(state, &[], Author::Server, &write)?;
        }
        Ok(plan)
    }
}
