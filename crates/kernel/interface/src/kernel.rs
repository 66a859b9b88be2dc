//! What a feature may read and write in the name of a caller.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use orana_access::{AccessControl, Caller};
use orana_api::{ListRequest, Written};
use orana_catalog::{
    Author, Catalog, ConfigPlan, Exception, HttpProbe, Instance, Listing, ProbeOutcome, ProbeOwner, Records,
    UnrestrictedView, View,
};
use orana_core::{BoxFuture, Revision};
use orana_member::supervisor::Supervisor;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{CommandAction, RecordWrite, RejectionReason, State};
use orana_transport::routing::{RequestCheck, RequestScope};
use orana_transport::{ApiError, ApiResult};
use tokio::sync::watch;

use crate::events::{EventLog, write_events};
use crate::members::Members;
use crate::paging::PageSelector;
use crate::system::SystemCaller;

/// The settings that the kernel's interface needs.
pub struct KernelSettings {
    /// The data directory.
    pub directory: PathBuf,
    /// The maximum size of the event log on disk, in bytes.
    pub event_log_bytes: usize,
    /// The address of the HTTP port. It names a standalone server, which has no peer address.
    pub http_address: Option<SocketAddr>,
}

/// The kernel of one member, as features see it.
pub struct Kernel {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) event_log: Arc<EventLog>,
    members: Members,
    stopping: watch::Receiver<bool>,
}

impl Kernel {
    /// Creates the interface and spawns the task that writes the event log. Give the [`SystemCaller`] only to background
    /// tasks.
    pub fn start(
        catalog: Arc<Catalog>,
        access: &Arc<AccessControl>,
        settings: KernelSettings,
        tasks: &Supervisor,
    ) -> (Arc<Kernel>, SystemCaller) {
        let member = catalog.member().clone();
        let event_log = Arc::new(EventLog::new(
            settings.directory.join("events"),
            settings.event_log_bytes,
        ));
        member.add_instance_observer(event_log.clone());
        tasks.spawn_graceful(
            "event-log",
            write_events(event_log.clone(), member.clone(), tasks.stopping()),
        );
        let viewer = access.system_viewer(&member);
        let kernel = Arc::new(Kernel {
            catalog,
            event_log,
            members: Members::new(member, settings.http_address),
            stopping: tasks.stopping(),
        });
        kernel.answer_event_queries();
        (kernel.clone(), SystemCaller::new(kernel, viewer))
    }

    /// The services, configs and records that the caller may read.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn view(&self, caller: &Caller) -> ApiResult<View> {
        Ok(self.catalog.view(caller).await?)
    }

    /// The records and the audit log that the caller may read. This is cheaper than a whole view.
    pub fn records(&self, caller: &Caller) -> Records {
        self.catalog.records(caller)
    }

    /// The data of all accounts, for one of the listed exceptions.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn unrestricted_view(&self, _: Exception) -> ApiResult<UnrestrictedView> {
        Ok(self.catalog.unrestricted_view().await?)
    }

    /// The records of all accounts, for one of the listed exceptions.
    pub fn unrestricted_records(&self, _: Exception) -> Records {
        self.catalog.unrestricted_records()
    }

    /// A copy of the whole state, for one of the listed exceptions.
    pub fn unfiltered_state(&self, _: Exception) -> State {
        self.catalog.member().clone_state()
    }

    /// The listings of all directories, for one of the listed exceptions. Blocks.
    pub fn unfiltered_listings(&self, _: Exception) -> Vec<Arc<Listing>> {
        self.catalog.listings()
    }

    /// Makes a change in the name of the caller: charges its account, and writes `note` to the audit log in the same
    /// command. Returns the revision, or the reason why the state rejected the change.
    ///
    /// # Errors
    /// If this member cannot write.
    pub async fn commit(
        &self,
        caller: &Caller,
        note: AuditNote,
        change: AuditedChange,
    ) -> ApiResult<Result<Revision, RejectionReason>> {
        let change = AuditedChange {
            note: Some(note),
            ..change
        };
        self.commit_unaudited(caller, CommandAction::Audited(Box::new(change)))
            .await
    }

    /// [`Kernel::commit`] for a change of records, where a rejection is an error like any other.
    ///
    /// # Errors
    /// If this member cannot write, or a record has changed since it was read.
    pub async fn commit_records(
        &self,
        caller: &Caller,
        note: AuditNote,
        writes: Vec<RecordWrite>,
    ) -> ApiResult<Written> {
        let revision = self.commit(caller, note, record_change(writes)).await??;
        Ok(Written { revision })
    }

    /// [`Kernel::commit`] for config writes, which [`View::plan_write`] has checked.
    ///
    /// # Errors
    /// If this member cannot write, or a config has changed since it was read.
    pub async fn commit_configs(&self, caller: &Caller, note: AuditNote, plan: ConfigPlan) -> ApiResult<Revision> {
        Ok(self.catalog.commit(Author::Client(caller), note, plan).await?)
    }

    /// [`Kernel::commit`] without an audit log entry, for writes that are no operator's action, such as saving a draft.
    ///
    /// # Errors
    /// If this member cannot write.
    pub async fn commit_unaudited(
        &self,
        caller: &Caller,
        action: CommandAction,
    ) -> ApiResult<Result<Revision, RejectionReason>> {
        let member = self.catalog.member();
        member.wait_for_capacity().await;
        let outcome = member.propose(caller.command(action)).await?;
        Ok(outcome.result.map(|_| outcome.zxid))
    }

    /// The members of the cluster, and queries to them.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// The name of this site.
    pub fn site(&self) -> Option<&str> {
        self.catalog.site()
    }

    /// The latest command that this member has applied.
    pub fn revision(&self) -> Revision {
        self.catalog.revision()
    }

    /// Signals each change of a service.
    pub fn service_changes(&self) -> watch::Receiver<()> {
        self.catalog.changes()
    }

    /// A number that grows with each change of a service, including provisional ones, which have no revision.
    pub fn service_generation(&self) -> u64 {
        self.catalog.generation()
    }

    /// Applies everything that any member has acknowledged so far.
    ///
    /// # Errors
    /// If there is no quorum.
    pub async fn catch_up(&self) -> ApiResult<()> {
        Ok(self.catalog.catch_up().await?)
    }

    /// Must precede each request, so that a change is decided on the latest state, also at a follower.
    ///
    /// # Errors
    /// If this member was removed from its cluster, or cannot catch up.
    pub async fn prepare_request(&self, is_change: bool) -> ApiResult<()> {
        let member = self.catalog.member();
        if let Some(removal) = member.removal() {
            return Err(ApiError::unavailable(removal));
        }
        if is_change && member.has_other_members() && member.has_quorum() {
            member.catch_up().await?;
        }
        Ok(())
    }

    /// Selects the page that a list request asks for.
    pub fn pages(&self, request: &impl ListRequest) -> PageSelector {
        PageSelector::new(request.options(), self.revision())
    }

    /// Sends a health probe within the outbound policy and the owner's share of probes.
    pub async fn probe(&self, owner: ProbeOwner, target: &HttpProbe) -> ProbeOutcome {
        self.catalog.probe(owner, target).await
    }

    /// Reads the metrics of an instance within the outbound policy and the owner's share of scrapes.
    ///
    /// # Errors
    /// As [`Catalog::scrape`].
    pub async fn scrape(
        &self,
        owner: ProbeOwner,
        target: &HttpProbe,
    ) -> Result<impl AsRef<[u8]> + Send + use<>, ProbeOutcome> {
        self.catalog.scrape(owner, target).await
    }

    /// The address for a test call to a provider, within the outbound policy.
    ///
    /// # Errors
    /// As [`Catalog::test_call_target`].
    pub async fn test_call_target(&self, caller: &Caller, provider: &Instance) -> ApiResult<SocketAddr> {
        Ok(self.catalog.test_call_target(caller, provider).await?)
    }

    /// Must precede each connection to a webhook or another site.
    ///
    /// # Errors
    /// The reason why this cluster contacts nothing.
    pub fn check_outbound(&self) -> Result<(), &'static str> {
        self.catalog.check_outbound()
    }

    /// Whether the server is stopping.
    pub fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Completes when the server stops.
    pub async fn stopped(&self) {
        // An error means that the server has stopped, too.
        let _ = self.stopping.clone().wait_for(|stopping| *stopping).await;
    }
}

impl RequestCheck for Kernel {
    fn admit<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a RequestScope,
        is_change: bool,
    ) -> BoxFuture<'a, ApiResult<()>> {
        Box::pin(async move {
            self.prepare_request(is_change).await?;
            self.check_namespaces(caller, &scope.namespaces, &scope.services).await
        })
    }
}

/// A change of records only.
pub fn record_change(records: impl Into<Vec<RecordWrite>>) -> AuditedChange {
    AuditedChange {
        records: records.into(),
        ..AuditedChange::default()
    }
}
