//! The mapping and the metadata documents that travel with the Dubbo 3 instances of another site. These are the only
//! configurations that a link writes: it adds its application to a mapping, and creates a missing document.

use std::collections::BTreeMap;

use orana_access::Caller;
use orana_state::{ServiceDirectory, State};
use orana_wire::discovery::{ApplicationNames, MetadataInfo};

use super::dubbo::{MAX_MAPPED_APPLICATIONS, is_metadata_document};
use super::id::{MAPPING_GROUP, METADATA_ROOT};
use super::{Config, ConfigId, ConfigPlan, ConfigWrite, Version};
use crate::{Author, CatalogError, ServiceId};

/// The metadata in which an instance names its document.
pub const REVISION_KEY: &str = "dubbo.metadata.revision";
/// Revisions are hashes. A shorter one, such as `1`, could be the group of a configuration that people write.
const MIN_REVISION_BYTES: usize = 6;

fn document_id(application: &ServiceId, revision: &str) -> Option<ConfigId> {
    let id = ConfigId::new(&application.namespace, revision, &application.name).ok()?;
    (revision.len() >= MIN_REVISION_BYTES && id.may_be_metadata_document()).then_some(id)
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
    let text = config.current?.version.text;
    is_metadata_document(&id, &text).then_some(text)
}

/// The letters of the interfaces of Java, Go and Protocol Buffers.
fn is_interface_name(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_alphanumeric() || matches!(letter, '.' | '_' | '$' | '-');
    !name.starts_with('.') && name.chars().all(is_allowed)
}

impl ConfigPlan {
    /// The writes that let consumers here find and use the application of another site in `directory`. It is empty
    /// if this site has all that already.
    ///
    /// # Errors
    /// If a name or a document is invalid, or a record here cannot be read.
    pub fn for_site_copies(
        state: &State,
        directory: &ServiceDirectory,
        interfaces: &[String],
        documents: &BTreeMap<String, String>,
    ) -> Result<ConfigPlan, CatalogError> {
        let application = ServiceId::of_directory(directory, None);
        if application.name.contains(',') || application.name.trim() != &*application.name {
            return Err(CatalogError::Invalid(
                "no Dubbo application can have its name".to_owned(),
            ));
        }
        // Two spellings can name one configuration.
        let mut texts = BTreeMap::new();
        for (revision, text) in documents {
            let id = document_id(&application, revision);
            let id = id.filter(|id| is_metadata_document(id, text) && MetadataInfo::from_json(text).is_ok());
            let id = id.ok_or_else(|| CatalogError::Invalid("a text is no metadata document".to_owned()))?;
            let config = Config::read(state, &id)?;
            if !config.exists() {
                texts.insert(id, (text.clone(), config.changed));
            }
        }
        for interface in interfaces {
            if !is_interface_name(interface) {
                return Err(CatalogError::Invalid("the name of an interface is invalid".to_owned()));
            }
            let id = ConfigId::new(&application.namespace, MAPPING_GROUP, interface)?;
            let config = Config::read(state, &id)?;
            let mut names = ApplicationNames::parse(config.version().map_or("", |version| &version.text));
            if names.iter().count() < MAX_MAPPED_APPLICATIONS && names.add(&application.name) {
                texts.insert(id, (names.to_string(), config.changed));
            }
        }
        let mut plan = ConfigPlan::default();
        for (id, (text, changed)) in texts {
            let write = ConfigWrite {
                id,
                audience: None,
                version: Some(Version {
                    text,
                    ..Version::default()
                }),
                expected: Some(changed),
            };
            plan.add(state, &[], Author::Server, &write)?;
        }
        Ok(plan)
    }
}
