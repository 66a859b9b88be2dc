//! Where applications publish what they provide: metadata documents, and the mapping of each interface to
//! the applications that provide it. The records remain without a session.

use std::sync::Arc;
use std::time::Duration;

use orana_core::BoxFuture;
use orana_wire::discovery::MetadataInfo;
use tokio::time::sleep;

use super::DefinitionRecord;
use super::instance_store::NameStream;
use crate::backend::reconnect_loop::with_jitter;
use crate::error::{RegistryError, RegistryErrorKind};

/// How often a mapping is written while other applications keep changing it. Dubbo tries 11 times.
const MAX_MAPPING_ATTEMPTS: usize = 50;

/// The longest delay between two of these attempts, as in Dubbo.
const MAX_MAPPING_DELAY: Duration = Duration::from_millis(100);

/// How often an application checks that its document exists, unless the product reports the removal.
const DOCUMENT_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The mapping of an interface, as read for a later [`MetadataReport::replace_mapping`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MappingRecord {
    /// The names of the applications, separated by commas. `None` if there is no record.
    pub text: Option<Arc<str>>,
    /// The version of the record, if the product numbers them.
    pub version: i32,
}

/// The metadata of applications in one product.
pub trait MetadataReport: Send + Sync + 'static {
    /// Stores a metadata document. An existing one of the same revision has the same content.
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Stores the definition of a service, for consoles.
    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Reads the document of a revision; `None` if it does not exist.
    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>>;

    /// Returns when the document of a revision does not exist. By default, it reads the document once per minute.
    fn wait_document_removed<'a>(&'a self, application: &'a str, revision: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            loop {
                sleep(with_jitter(DOCUMENT_CHECK_INTERVAL)).await;
                if matches!(self.document(application, revision).await, Ok(None)) {
                    return;
                }
            }
        })
    }

    /// Reads the mapping of an interface.
    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>>;

    /// Replaces the mapping of an interface if it is still `before`. Returns whether it was replaced.
    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>>;

    /// Watches the mapping of an interface, whether it exists or not. Returns when the first names are known.
    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>>;

    /// Closes the connection.
    fn close(&self) -> BoxFuture<'_, ()>;
}

/// Parses the text of a document that the registry at `address` has stored as `path`.
///
/// # Errors
/// [`RegistryErrorKind::Failed`] if the text is no document.
pub(super) fn parse_document(text: &str, address: &Arc<str>, path: String) -> Result<MetadataInfo, RegistryError> {
    MetadataInfo::from_json(text).map_err(|error| {
        RegistryError::new(RegistryErrorKind::Failed, Arc::clone(address), error.to_string()).with_path(path)
    })
}

/// Adds an application to the mapping of an interface. Names that other applications add at the same time are
/// kept.
///
/// # Errors
/// Those of the report, and [`RegistryErrorKind::Failed`] if the mapping is corrupt or changes during every attempt.
pub(super) async fn add_to_mapping(
    report: &dyn MetadataReport,
    address: &Arc<str>,
    interface: &str,
    application: &str,
) -> Result<(), RegistryError> {
    for _ in 0..MAX_MAPPING_ATTEMPTS {
        let before = report.mapping(interface).await?;
        let text = match before.text.as_deref().map(str::trim) {
            None | Some("") => application.to_owned(),
            Some(names) if names.split(',').any(|name| name.trim() == application) => return Ok(()),
            // The backends decode invalid bytes as this character, which must not be written in their place.
            Some(names) if names.contains(char::REPLACEMENT_CHARACTER) => {
                let message = format!("cannot add `{application}` to a mapping with invalid characters; correct it");
                return Err(
                    RegistryError::new(RegistryErrorKind::Failed, Arc::clone(address), message).with_path(interface),
                );
            }
            Some(names) => format!("{names},{application}"),
        };
        if report.replace_mapping(interface, &before, &text).await? {
            return Ok(());
        }
        sleep(MAX_MAPPING_DELAY.mul_f64(fastrand::f64())).await;
    }
    let message = format!("cannot add `{application}` to the mapping: other applications keep changing it");
    Err(RegistryError::new(RegistryErrorKind::Failed, Arc::clone(address), message).with_path(interface))
}
