//! What operators and other features ask about the migration. A step is only stored here, and the leader carries it out.

use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_access::Role::Viewer;
use orana_api::findings::{Finding, ReportedFinding};
use orana_api::migration::{
    AdvanceMigration, CheckMigration, GetMigration, MigrationCheck, MigrationComparison, MigrationStage,
    MigrationStatus, MigrationStep, NacosSource, StartMigration,
};
use orana_api::{ProblemCode, Written};
use orana_catalog::ServiceId;
use orana_core::Revision;
use orana_core::audit::AuditEvent;
use orana_state::audit::AuditNote;
use orana_transport::routing::RouteAccess::{AdminOrServerUser, RoleEverywhere};
use orana_transport::routing::{Routes, route};
use orana_transport::{ApiError, ApiResult};
use tokio::time::{Instant, timeout};

use crate::check::{check, check_source};
use crate::error::MirrorError;
use crate::link::{APPLICATION, Link, LinkState, clients_of};
use crate::record::MigrationRecord;
use crate::{ComparisonQuery, Migration};

const SUBSCRIBERS_MAX_AGE: Duration = Duration::from_secs(5);
const SUBSCRIBERS_TIMEOUT: Duration = Duration::from_secs(2);

fn unusable(error: MirrorError) -> ApiError {
    ApiError::new(
        ProblemCode::BadGateway,
        format!("cannot migrate from this Nacos: {error}"),
    )
}

fn no_migration() -> ApiError {
    ApiError::not_found("there is no migration; `orana migration start` begins one".to_owned())
}

fn audit_note(step: String) -> AuditNote {
    AuditNote::new(AuditEvent::MigrationStep { step }, None)
}

/// Why a step is not possible at a stage.
fn obstacle(stage: MigrationStage, step: MigrationStep) -> Option<&'static str> {
    match (stage, step) {
        (MigrationStage::Finished, MigrationStep::Cleanup) => None,
        (MigrationStage::Finished, _) => {
            Some("the migration is finished; `orana export` copies the data back to Nacos")
        }
        (MigrationStage::OneWay, MigrationStep::Move) => {
            Some("clients on Nacos would not find those that have moved; run `orana migration two-way` first")
        }
        (MigrationStage::OneWay, MigrationStep::Rollback) => {
            Some("Orana writes nothing to Nacos at this stage; `orana migration cleanup` ends the mirror")
        }
        (MigrationStage::TwoWay, MigrationStep::Cleanup) => Some("finish the migration or roll it back first"),
        _ => None,
    }
}

impl Migration {
    /// The routes of this feature.
    pub fn routes(self: &Arc<Self>) -> Routes {
        Routes::default()
            .add(self, route(RoleEverywhere(Viewer), Migration::get_migration))
            .add(self, route(AdminOrServerUser, Migration::check_migration))
            .add(self, route(AdminOrServerUser, Migration::start_migration))
            .add(self, route(AdminOrServerUser, Migration::advance_migration))
    }

    fn record(&self, caller: &Caller) -> ApiResult<Option<MigrationRecord>> {
        Ok(MigrationRecord::read(&self.kernel.records(caller)).map_err(orana_catalog::CatalogError::from)?)
    }

    /// A malformed source is the caller's mistake. Only one that does not work is a bad gateway.
    async fn open_source(&self, source: &NacosSource) -> ApiResult<Link> {
        clients_of(source).map_err(|error| ApiError::field("source", error))?;
        Box::pin(self.open_link(source)).await.map_err(unusable)
    }

    async fn check_migration(self: &Arc<Self>, caller: &Caller, request: CheckMigration) -> ApiResult<MigrationCheck> {
        let is_new = request.source.is_some();
        let source = match request.source {
            Some(source) => source,
            None => self.record(caller)?.ok_or_else(no_migration)?.source,
        };
        let link = self.open_source(&source).await?;
        if is_new {
            check_source(&link, &source).await.map_err(unusable)?;
        }
        let view = self.kernel.view(caller).await?;
        Box::pin(check(
            &link,
            &source,
            &self.access,
            (!self.is_mirroring()).then_some(&view),
        ))
        .await
        .map_err(unusable)
    }

    async fn start_migration(self: &Arc<Self>, caller: &Caller, request: StartMigration) -> ApiResult<MigrationCheck> {
        let source = request.source;
        let link = self.open_source(&source).await?;
        let key = check_source(&link, &source).await.map_err(unusable)?;
        let view = self.kernel.view(caller).await?;
        let found = Box::pin(check(
            &link,
            &source,
            &self.access,
            (!self.is_mirroring()).then_some(&view),
        ))
        .await
        .map_err(unusable)?;
        let source = NacosSource {
            token_key: None,
            ..source
        };
        let record = match self.record(caller)? {
            // The mirror would overwrite or delete what has been written here since.
            Some(record) if !record.is_mirroring() => {
                return Err(ApiError::conflict(
                    "the migration is finished; run `orana migration cleanup` before you start another one".to_owned(),
                ));
            }
            Some(record) => MigrationRecord { source, ..record },
            None => MigrationRecord {
                source,
                stage: MigrationStage::OneWay,
                namespaces: found.namespaces.clone(),
                lease: None,
                running: None,
                stopped: None,
                changed: Revision::ZERO,
            },
        };
        let mut writes = record.writes();
        writes.extend(key.map(|key| key.save()));
        self.kernel
            .commit_records(caller, audit_note("start".to_owned()), writes)
            .await?;
        Ok(found)
    }

    async fn advance_migration(self: &Arc<Self>, caller: &Caller, request: AdvanceMigration) -> ApiResult<Written> {
        if request.percent > 100 {
            return Err(ApiError::field("percent", "expected a number from 0 to 100"));
        }
        let mut record = self.record(caller)?.ok_or_else(no_migration)?;
        if let Some(reason) = obstacle(record.stage, request.step) {
            return Err(ApiError::conflict(reason.to_owned()));
        }
        (record.running, record.stopped) = (Some(request.clone()), None);
        let step = match request.step {
            MigrationStep::Move => format!("move {}%", request.percent),
            step => step.to_string().replace('_', "-"),
        };
        let step = if request.force { format!("{step} --force") } else { step };
        self.kernel
            .commit_records(caller, audit_note(step), record.writes())
            .await
    }

    async fn comparison(&self) -> Option<Result<MigrationComparison, String>> {
        self.kernel
            .members()
            .ask(&ComparisonQuery)
            .await
            .partial()
            .flatten()
            .last()
    }

    async fn get_migration(self: &Arc<Self>, caller: &Caller, _: GetMigration) -> ApiResult<MigrationStatus> {
        // A client that has just asked for a step at another member must not take it for done. Without quorum, nothing runs.
        let _ = self.kernel.catch_up().await;
        let Some(record) = self.record(caller)? else {
            return Ok(MigrationStatus::default());
        };
        let outcome = if record.is_mirroring() {
            self.comparison().await
        } else {
            None
        };
        Ok(MigrationStatus {
            stage: Some(record.stage),
            nodes: record.source.nodes,
            running: record.running,
            stopped: record.stopped,
            error: outcome.clone().and_then(Result::err),
            comparison: outcome.and_then(Result::ok),
        })
    }

    /// Whether this cluster mirrors Nacos.
    pub fn is_mirroring(&self) -> bool {
        !matches!(*self.link.lock(), LinkState::NoMigration)
    }

    /// The problem that the mirror does not work. Its reason can name nodes and services.
    pub async fn problem(&self, caller: &Caller) -> Option<ReportedFinding> {
        if !self.is_mirroring() {
            return None;
        }
        let reason = self
            .comparison()
            .await?
            .err()
            .map(|reason| caller.sees_everything().then_some(reason))?;
        Some(Finding::MirrorFailing { reason }.into())
    }

    /// Whether clients of Nacos subscribe to one of these services. True if Nacos does not tell.
    pub async fn may_have_subscribers(&self, services: Vec<ServiceId>) -> bool {
        let Ok(link) = self.link() else {
            return self.is_mirroring();
        };
        self.subscribed
            .lock()
            .retain(|_, (_, at)| at.elapsed() < SUBSCRIBERS_MAX_AGE);
        for id in services {
            let known = self
                .subscribed
                .lock()
                .get(&id)
                .map(|(has_subscribers, _)| *has_subscribers);
            let has_subscribers = match known {
                Some(known) => known,
                None => {
                    let listed = timeout(SUBSCRIBERS_TIMEOUT, link.api.subscribers(&id)).await;
                    let is_only_orana = matches!(listed, Ok(Ok(names)) if names.iter().all(|name| name == APPLICATION));
                    self.subscribed.lock().insert(id, (!is_only_orana, Instant::now()));
                    !is_only_orana
                }
            };
            if has_subscribers {
                return true;
            }
        }
        false
    }
}
