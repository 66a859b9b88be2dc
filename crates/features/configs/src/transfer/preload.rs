//! Creates configs and namespaces from files when the server starts.

use orana_api::transfers::SkippedFile;
use orana_catalog::{Author, ConfigPlan, NamespaceLabel, View};
use orana_core::NamespaceId;
use orana_core::audit::AuditEvent;
use orana_kernel::SystemCaller;
use orana_state::audit::AuditNote;
use orana_transport::{ApiResult, parse_namespace};
use orana_wire::nacos::archive::ArchiveFile;

use super::files::{file_to_input, to_input};
use super::plan::TransferInput;
use crate::Configs;
use crate::planned_change::{PlannedChange, PlannedWrite};
use crate::validation::check_encoding;

/// Parsed configs that are written as one change. Parsing is a separate step, so that the server can reject a malformed
/// file before it writes anything.
pub struct ConfigPreload(TransferInput);

impl ConfigPreload {
    /// Parses the files `GROUP/DATA_ID` of one namespace.
    ///
    /// # Errors
    /// If the namespace ID or the metadata is invalid, or there are no configs or too many.
    pub fn from_directory(namespace: &NamespaceId, files: Vec<ArchiveFile>) -> ApiResult<ConfigPreload> {
        let id = parse_namespace("namespace", namespace)?;
        let mut input = to_input(&id, files)?;
        let label = NamespaceLabel {
            name: namespace.to_string(),
            description: String::new(),
        };
        input.namespaces.insert(id, label);
        Ok(ConfigPreload(input))
    }

    /// Parses a SQL dump of Nacos with all its namespaces, or a ZIP file for `public`.
    ///
    /// # Errors
    /// If the file is malformed, has no configs, or exceeds the limits of one import.
    pub fn from_file(file: &[u8]) -> ApiResult<ConfigPreload> {
        file_to_input(file, None).map(ConfigPreload)
    }

    /// The files or rows that will not be loaded.
    pub fn skipped(&self) -> &[SkippedFile] {
        &self.0.skipped
    }
}

/// Creates the configurations that the server has never had. One with a history was deleted on purpose.
fn plan_preload(view: &View, event: AuditEvent, input: &TransferInput) -> ApiResult<ConfigPlan> {
    let mut writes = Vec::new();
    for incoming in &input.configs {
        let present = view.config(&incoming.id)?;
        if !present.exists() && view.latest_change(&incoming.id)?.is_none() {
            let version = incoming.content.clone().into_version(None);
            if let Some(warning) = check_encoding(&incoming.id, None, Some(&version)) {
                tracing::warn!(namespace = &*incoming.id.namespace, "{warning}");
            }
            writes.push(PlannedWrite::new(&present, Some(version)));
        }
    }
    let mut plan = ConfigPlan::default();
    PlannedChange::new(event, writes).add_to(&mut plan, view)?;
    // A restart with the same files must not bring back a deleted namespace.
    if !plan.is_empty() {
        let missing = input
            .namespaces
            .iter()
            .filter(|(id, _)| !view.is_permanent_namespace(id));
        plan.change
            .records
            .extend(missing.map(|(id, label)| label.to_creation(id)));
    }
    Ok(plan)
}

impl Configs {
    /// Creates the configs that are new and their namespaces, as one change of the server itself.
    ///
    /// # Errors
    /// If this member cannot write, or another member has just done the same.
    pub async fn preload_configs(&self, system: &SystemCaller, preload: &ConfigPreload) -> ApiResult<()> {
        let input = &preload.0;
        let namespace = input
            .configs
            .first()
            .map_or(NamespaceId::public(), |config| config.id.namespace.clone());
        let is_one_namespace = input.configs.iter().all(|config| config.id.namespace == namespace);
        let event = AuditEvent::ConfigsImported {
            namespace: is_one_namespace.then_some(namespace),
        };
        system.member().catch_up().await?;
        let plan = plan_preload(&*system.view().await?, event.clone(), input)?;
        if !plan.is_empty() {
            let note = AuditNote::new(event, Some("load-configs"));
            system.catalog().commit(Author::Server, note, plan).await?;
        }
        Ok(())
    }
}
