//! The parts that all handlers share, and their background work.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_access::{AccessControl, Frontend, Role, SetupSecret};
use orana_member::panic_policy::spawn_blocking;
use orana_member::{MemberHandle, MemberQueryHandler, unix_ms};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{
    ClientIdentity, CommandAction, InstanceChange, InstanceObserver, RecordWrite, RefusalReason, ServiceDirectory, Zxid,
};
use serde_json::Value;
use tokio::sync::watch;

use crate::drains::DrainProgress;
use crate::inventory::{ServiceIndex, ServiceSummary};
use crate::journal::InstanceJournal;
use crate::monitor::SeriesStore;
use crate::{ApiError, ApiRequest, ConfigListener, ListReads, ServiceSubscriber, expiry};

/// The shortest time between two rounds of the index and the journal.
const UPDATE_INTERVAL: Duration = Duration::from_millis(50);
/// After a round, the index rests this many times as long as the round took. So it has a tenth of one thread,
/// however many writes arrive. A request updates it at once.
const INDEX_REST_FACTOR: u32 = 9;

/// The settings of the API.
pub struct AdminConfig {
    /// The data directory.
    pub directory: PathBuf,
    /// The ports for clients.
    pub ports: Vec<ClientPort>,
    /// The time that a Dubbo consumer needs to use a list that it has read.
    pub dubbo_apply_time: Duration,
    /// The same for all other consumers.
    pub plain_apply_time: Duration,
    /// The maximum size of the journal on disk.
    pub journal_bytes: usize,
    /// The address of the monitor service.
    pub monitor: Option<SocketAddr>,
    /// The base URL of a Prometheus server with the metrics of Dubbo 3.
    pub prometheus: Option<String>,
}

/// A port for clients, for the self-check.
pub struct ClientPort {
    /// Its protocol.
    pub frontend: Frontend,
    /// Its address.
    pub address: SocketAddr,
    /// Whether clients can use TLS.
    pub has_tls: bool,
    /// The role of a client without an account.
    pub anonymous: Option<Role>,
}

/// The knowledge of the front-ends of this member.
pub trait FrontendReports: Send + Sync {
    /// The connected clients that follow these directories, once for each directory.
    fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ServiceSubscriber>;
    /// The connected clients that follow a configuration: namespace, group and key.
    fn config_listeners(&self, place: [&str; 3]) -> Vec<ConfigListener>;
    /// The write that shows a text to the Nacos clients at some addresses only, or that ends this.
    fn gray_release(&self, place: [&str; 3], release: Option<(&str, Vec<String>)>) -> RecordWrite;
    /// Connections, requests and delays, as a JSON object.
    fn load(&self) -> Value;
}

/// The API of one member.
pub struct AdminApi {
    pub(crate) member: MemberHandle,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) config: AdminConfig,
    pub(crate) frontends: Box<dyn FrontendReports>,
    pub(crate) views: Arc<InstanceViews>,
    pub(crate) statistics: SeriesStore,
    pub(crate) drains: DrainProgress,
    pub(crate) stopping: watch::Receiver<bool>,
    /// The HTTP clients that follow lists.
    pub list_reads: ListReads,
}

/// The parts that follow each change of an instance.
pub(crate) struct InstanceViews {
    pub(crate) index: ServiceIndex,
    pub(crate) journal: InstanceJournal,
}

impl InstanceObserver for InstanceViews {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        self.index.mark(change.namespace, change.directory);
        self.journal.append(change);
    }

    fn directory_changed(&self, path: &str) {
        self.index.mark(orana_state::registration::PUBLIC_NAMESPACE, path);
    }

    fn state_replaced(&self) {
        self.index.mark_all();
    }
}

impl AdminApi {
    /// The caller must run [`AdminApi::run`].
    pub fn new(
        member: MemberHandle,
        access: Arc<AccessControl>,
        config: AdminConfig,
        frontends: Box<dyn FrontendReports>,
        stopping: watch::Receiver<bool>,
    ) -> Arc<AdminApi> {
        let journal = InstanceJournal::new(config.directory.join("instance-journal"), config.journal_bytes);
        let api = Arc::new(AdminApi {
            views: Arc::new(InstanceViews {
                index: ServiceIndex::default(),
                journal,
            }),
            statistics: SeriesStore::open(config.directory.join("monitor")),
            drains: DrainProgress::default(),
            list_reads: ListReads::default(),
            member,
            access,
            config,
            frontends,
            stopping,
        });
        api.member.set_instance_observer(api.views.clone());
        api.member
            .set_query_handler(Arc::downgrade(&api) as Weak<dyn MemberQueryHandler>);
        api.offer_setup();
        api
    }

    /// Keeps index, journal and statistics up to date, and ends drains and temporary changes. Runs until the
    /// server stops.
    pub async fn run(self: Arc<Self>) {
        tokio::select! {
            () = self.update_views() => {}
            () = expiry::run(&self) => {}
            () = self.stopped() => {}
        }
        let _ = self
            .blocking(|api| {
                api.views.journal.flush();
                api.statistics.save();
            })
            .await;
    }

    pub(crate) async fn stopped(&self) {
        // An error means that the server has stopped, too.
        let _ = self.stopping.clone().wait_for(|stopping| *stopping).await;
    }

    async fn update_views(self: &Arc<Self>) {
        let mut index_due = Instant::now();
        loop {
            tokio::time::sleep(UPDATE_INTERVAL).await;
            let started = Instant::now();
            let updates_index = started >= index_due && self.views.index.is_stale();
            if !updates_index && !self.views.journal.is_due(unix_ms()) {
                continue;
            }
            let round = self.blocking(move |api| {
                api.views.journal.flush();
                if updates_index {
                    api.views
                        .index
                        .update(&api.member, Some(Instant::now() + UPDATE_INTERVAL));
                }
            });
            if let Err(error) = round.await {
                tracing::warn!(?error, "cannot update the index of services and the journal");
            }
            if updates_index {
                index_due = Instant::now() + started.elapsed() * INDEX_REST_FACTOR;
            }
        }
    }

    pub(crate) fn has_administrator(&self) -> bool {
        self.access.users().iter().any(|user| user.role == Role::Admin)
    }

    fn offer_setup(&self) {
        let setup = SetupSecret::of_directory(&self.config.directory);
        if self.has_administrator() || setup.path.exists() {
            return;
        }
        let file = setup.path.display();
        match setup.draw(false) {
            Ok(secret) => {
                tracing::info!(
                    %secret,
                    %file,
                    "there is no administrator yet; create one with this setup secret, in the console or with \
                     `orana users setup`"
                )
            }
            Err(error) => tracing::warn!(%error, %file, "cannot write the setup secret; `orana users reset` makes one"),
        }
    }

    /// The number of the latest command that this member has applied.
    pub fn revision(&self) -> i64 {
        self.member.read(|state| state.zxid().0)
    }

    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&AdminApi) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let api = self.clone();
        spawn_blocking(move || work(&api)).await.map_err(ApiError::internal)
    }

    /// All services, sorted by name. They include all changes up to this call.
    pub(crate) async fn services(self: &Arc<Self>) -> Result<Vec<Arc<ServiceSummary>>, ApiError> {
        self.blocking(|api| api.views.index.services(&api.member)).await
    }

    /// Makes a change in the name of the client. The inner error is the refusal by the state.
    pub(crate) async fn commit(
        &self,
        request: &ApiRequest,
        action: &str,
        subject: &str,
        mut change: AuditedChange,
    ) -> Result<Result<Zxid, RefusalReason>, ApiError> {
        change.note = AuditNote {
            action: action.to_owned(),
            subject: crate::shorten(&subject),
            reason: request.reason(),
            is_refusal: false,
        };
        let mut command = request.caller.command(CommandAction::Audited(change.into()));
        if request.is_administrator() {
            // The access lists of ZooKeeper clients do not apply to administrators.
            let identity = ClientIdentity {
                scheme: "super".into(),
                id: "".into(),
            };
            command.identities = command.identities.iter().cloned().chain([identity]).collect();
        }
        self.member.wait_for_capacity().await;
        let outcome = self.member.propose(command).await?;
        Ok(outcome.result.map(|_| outcome.zxid))
    }
}

/// A change of records only.
pub(crate) fn record_change(records: impl Into<Vec<RecordWrite>>) -> AuditedChange {
    AuditedChange {
        records: records.into(),
        ..AuditedChange::default()
    }
}
