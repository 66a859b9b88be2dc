//! Imports, exports and clones configurations, and compares namespaces.
//!
//! ```text
//!  ZIP, files ─▶ files.rs ──┬─▶ IncomingConfig ─▶ plan.rs: new, changed, same ─▶ one PlannedChange, so one undo
//!  SQL dump ─▶ dump/ ───────┤
//!  namespace ─▶ selection.rs ┘
//! ```

mod comparison;
mod directory;
mod dump;
mod files;
mod named_import;
mod plan;
mod preload;
mod selection;

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::{Caller, Role};
use orana_api::transfers::{
    CloneConfigs, ConflictPolicy, ExportConfigs, ExportedConfigs, ImportConfigs, TransferPlan, TransferStatus,
};
use orana_api::{ProblemCode, message};
use orana_catalog::{ConfigId, View};
use orana_core::NamespaceId;
use orana_core::audit::AuditEvent;
use orana_kernel::Blocking;
use orana_transport::{ApiError, ApiResult, parse_namespace};
use orana_wire::nacos::archive::MAX_CONFIGS;

use self::named_import::{NamedImport, set_import_tag};
use self::plan::{IncomingConfig, IncomingContent, TransferInput, TransferPolicy, plan_transfer};
use self::selection::{Selection, parse_name};
use crate::Configs;
use crate::planned_change::{ChangeOptions, PlannedChange};

pub use self::directory::{
    NamedEntry, list_entries, read_config_directory, read_flat_directory, read_import_file, read_namespace_directory,
};
pub use self::preload::ConfigPreload;

/// A dry run asks all members for the listeners of this many configurations.
const MAX_COUNTED_CONFIGS: usize = 200;

/// The entry in the audit log, and how to write.
struct TransferRequest {
    event: AuditEvent,
    terms: TransferPolicy,
    options: ChangeOptions,
}

fn too_large() -> ApiError {
    let cause = message!(
        TransferTooLarge,
        "a transfer is limited to {count} configurations and 10 MiB of content; transfer one group at a time",
        count = MAX_CONFIGS
    );
    ApiError::new(ProblemCode::PayloadTooLarge, cause)
}

/// The name of the copy of `source`.
fn clone_target(
    source: &ConfigId,
    to: &NamespaceId,
    renames: &BTreeMap<ConfigId, ConfigId>,
    request: &CloneConfigs,
) -> ApiResult<ConfigId> {
    let target = match renames.get(source) {
        Some(renamed) => renamed.clone(),
        None => {
            let group = request.to_group.as_deref().filter(|group| !group.is_empty());
            ConfigId::new(to, group.unwrap_or(&source.group), &source.data_id)?
        }
    };
    if target == *source {
        let reason = message!(CloneOntoItself, "choose another namespace or another group");
        return Err(ApiError::invalid("to", reason));
    }
    Ok(target)
}

/// Reads the originals. Blocks.
fn clone_input(view: &View, caller: &Caller, request: &CloneConfigs) -> ApiResult<TransferInput> {
    let from = parse_namespace("namespace", &request.namespace)?;
    let to = parse_namespace("to", &request.to)?;
    let mut renames = BTreeMap::new();
    for (source, target) in &request.renames {
        renames.insert(parse_name(&from, source)?, parse_name(&to, target)?);
    }
    let group = request.group.as_deref();
    let selection = Selection::read(view, caller, &from, group, &request.configs)?;
    let mut configs = Vec::new();
    for mut original in selection.configs {
        // The import of the original would otherwise prune the copy.
        set_import_tag(&mut original.version, None);
        configs.push(IncomingConfig {
            id: clone_target(&original.id, &to, &renames, request)?,
            content: IncomingContent::Copy {
                version: original.version,
                changed: original.changed,
            },
        });
    }
    Ok(TransferInput {
        configs,
        skipped: selection.skipped,
        ..TransferInput::default()
    })
}

impl Configs {
    /// Writes the configurations of a ZIP file, a SQL dump or a directory.
    pub async fn import_configs(self: &Arc<Self>, caller: &Caller, request: ImportConfigs) -> ApiResult<TransferPlan> {
        let order = TransferRequest {
            event: AuditEvent::ConfigsImported {
                namespace: (!request.all_namespaces).then(|| request.namespace.clone()),
            },
            terms: TransferPolicy {
                policy: request.policy,
                planned_at: request.planned_at,
            },
            options: ChangeOptions::new(request.dry_run, None, request.reason.clone()),
        };
        let named = NamedImport::of(&request)?;
        let load = move |_: &View, _: &Caller| {
            Ok(TransferInput {
                named,
                ..files::request_to_input(request)?
            })
        };
        self.transfer(caller, order, load).await
    }

    /// Copies configurations to another namespace or group.
    pub async fn clone_configs(self: &Arc<Self>, caller: &Caller, request: CloneConfigs) -> ApiResult<TransferPlan> {
        self.kernel
            .check_namespaces(caller, std::slice::from_ref(&request.to), &[])
            .await?;
        let order = TransferRequest {
            event: AuditEvent::ConfigsCloned {
                from: request.namespace.clone(),
                to: request.to.clone(),
            },
            terms: TransferPolicy {
                policy: request.policy,
                planned_at: request.planned_at,
            },
            options: ChangeOptions::new(request.dry_run, None, request.reason.clone()),
        };
        let load = move |view: &View, caller: &Caller| clone_input(view, caller, &request);
        self.transfer(caller, order, load).await
    }

    /// Reads configurations as files. It changes nothing, but the audit log names who has taken the secrets.
    pub async fn export_configs(
        self: &Arc<Self>,
        caller: &Caller,
        request: ExportConfigs,
    ) -> ApiResult<ExportedConfigs> {
        let view = self.kernel.view(caller).await?;
        self.run_job(caller, move |_, caller| {
            let group = request.group.as_deref();
            let namespace = parse_namespace("namespace", &request.namespace)?;
            let selection = Selection::read(&view, caller, &namespace, group, &request.configs)?;
            let exported = files::export(selection, &request, view.revision)?;
            if !request.dry_run {
                caller.audit(AuditEvent::ConfigsExported {
                    namespace: namespace.clone(),
                });
            }
            Ok(exported)
        })
        .await
    }

    async fn transfer(
        self: &Arc<Self>,
        caller: &Caller,
        order: TransferRequest,
        load: impl FnOnce(&View, &Caller) -> ApiResult<TransferInput> + Send + 'static,
    ) -> ApiResult<TransferPlan> {
        // A dry run may use any binding. A clone would then show the secrets of a namespace in which the caller is only a
        // viewer as the new content of one in which it is not.
        let caller = &match caller.role() {
            Some(role) if order.options.dry_run => caller.acting_as(role.min(Role::Reader)),
            _ => caller.clone(),
        };
        caller
            .run_large_request(self.plan_and_write(caller, order, load))
            .await?
    }

    async fn plan_and_write(
        self: &Arc<Self>,
        caller: &Caller,
        order: TransferRequest,
        load: impl FnOnce(&View, &Caller) -> ApiResult<TransferInput> + Send + 'static,
    ) -> ApiResult<TransferPlan> {
        let view = self.kernel.view(caller).await?;
        let planner = caller.clone();
        let terms = order.terms;
        let planned = self.run_job(caller, move |_, _| {
            let plan = plan_transfer(&view, &planner, load(&view, &planner)?, terms)?;
            Ok((view, plan))
        });
        let (view, mut plan) = planned.await?;

        let conflicts = plan.rows.iter().filter(|row| row.status == TransferStatus::Changed);
        let conflicts = conflicts.count();
        if terms.policy == ConflictPolicy::Abort && conflicts > 0 && !order.options.dry_run {
            return Err(ApiError::conflict(message!(
                TransferAborted,
                "nothing was written, because some configurations exist with different content ({count}); choose to \
                 skip or to overwrite them",
                count = conflicts
            )));
        }
        let mut change = PlannedChange::new(order.event, plan.writes);
        change.warnings = plan.warnings;
        for (id, label) in &plan.new_namespaces {
            change.records.push(label.to_creation(id));
        }
        // These texts are in use elsewhere. The rows report their errors.
        change.allows_invalid_rules = true;
        let change = Box::pin(self.publish(view, caller, change, &order.options)).await?;

        if order.options.dry_run {
            let touched = plan.rows.iter().filter(|row| row.status != TransferStatus::Same);
            let ids = touched
                .take(MAX_COUNTED_CONFIGS)
                .map(|row| ConfigId::from_name(&row.name));
            let ids = ids.collect::<Result<Vec<_>, _>>()?;
            for (row, count) in plan.rows.iter_mut().zip(self.count_listeners_of(caller, ids).await?) {
                row.listeners = Some(count);
            }
        }
        Ok(TransferPlan {
            change,
            configs: plan.rows,
            new_namespaces: plan.new_namespaces.keys().cloned().collect(),
            skipped: plan.skipped,
        })
    }

    /// The number of listeners of each config.
    async fn count_listeners_of(self: &Arc<Self>, caller: &Caller, ids: Vec<ConfigId>) -> ApiResult<Vec<usize>> {
        let view = self.kernel.view(caller).await?;
        let configs = self
            .run_job(caller, move |_, _| {
                Ok(ids.iter().map(|id| view.config(id)).collect::<Result<Vec<_>, _>>()?)
            })
            .await?;
        let listeners = self.kernel.listeners(&Vec::from_iter(&configs)).await;
        Ok(listeners.by_config.iter().map(Vec::len).collect())
    }
}
