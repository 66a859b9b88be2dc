//! Fills a namespace from files when the server starts.

use orana_api::transfers::LeftOutFile;
use orana_catalog::{Author, Config, ConfigPlan, Namespace, NamespaceLabel, latest_change};
use orana_state::State;
use orana_wire::nacos::archive::ArchiveFile;

use super::files::to_input;
use super::plan::IncomingConfig;
use crate::governance::planned_change::{PlannedChange, PlannedWrite};
use crate::governance::validation::check_encoding;
use crate::inventory::check_namespace_id;
use crate::operations::audit_note;
use crate::{OperationResult, Operations};

/// Creates the configurations that the server has never had. One with a history was deleted on purpose.
fn plan_preload(state: &State, namespace: &str, configs: Vec<IncomingConfig>) -> OperationResult<ConfigPlan> {
    let mut writes = Vec::new();
    for incoming in configs {
        let present = Config::read(state, &incoming.id)?;
        if !present.exists() && latest_change(state, &incoming.id)?.is_none() {
            let version = incoming.content.into_version(None);
            if let Some(warning) = check_encoding(&incoming.id, None, Some(&version)) {
                tracing::warn!(namespace, "{warning}");
            }
            writes.push(PlannedWrite::new(&present, Some(version)));
        }
    }
    let mut plan = ConfigPlan::default();
    PlannedChange::new("import", namespace, writes).add_to(&mut plan, state, &[], Author::Server)?;
    if !plan.is_empty() && !Namespace::is_permanent(state, namespace) {
        let label = NamespaceLabel {
            name: namespace.to_owned(),
            description: String::new(),
        };
        plan.change.records.push(label.to_creation(namespace));
    }
    Ok(plan)
}

impl Operations {
    /// Creates a namespace and those of its configurations that are new, as one change of the server itself. Returns
    /// the files that are no configurations.
    ///
    /// # Errors
    /// If the files are wrong, this member cannot write, or another member has just done the same.
    pub async fn preload_configs(&self, namespace: &str, files: Vec<ArchiveFile>) -> OperationResult<Vec<LeftOutFile>> {
        check_namespace_id(namespace)?;
        let input = to_input(namespace, files)?;
        self.member.catch_up().await?;
        let plan = plan_preload(&self.member.clone_state(), namespace, input.configs)?;
        if !plan.is_empty() {
            let note = audit_note("import", namespace, Some("load-configs"));
            self.catalog.commit(Author::Server, note, plan).await?;
        }
        Ok(input.left_out)
    }
}
