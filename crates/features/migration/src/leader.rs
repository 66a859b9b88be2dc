//! The loops that run while this member leads, and what they have observed. Everything here can be read again, so a new leader
//! starts with nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use orana_access::{Caller, NacosTokenKey};
use orana_api::migration::{ApplicationConnections, MigrationComparison, MigrationDifference, MigrationStage};
use orana_catalog::{CatalogError, ConfigId, Namespace, NamespaceLabel, ServiceId};
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::SystemCaller;
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::{CommandAction, CommandEffect, LeaseId};
use orana_transport::ApiError;
use tokio::time::{Instant, sleep};

use crate::configs::ConfigMirror;
use crate::error::MirrorError;
use crate::link::Link;
use crate::nacos_api::NacosError;
use crate::record::{self, MigrationRecord};
use crate::services::{ServiceMirror, ServiceReport};
use crate::{ConnectionsQuery, Migration};

pub(crate) const ROUND_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How often all configs are listed, with and without a subscription.
const CONFIG_SCAN_INTERVALS: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(3));
const USER_INTERVAL: Duration = Duration::from_secs(10);
const CONNECTION_INTERVAL: Duration = Duration::from_secs(3);
/// Nacos delays its own lists, so a shorter difference is normal.
const LASTING: Duration = Duration::from_secs(10);
const MAX_LISTED_DIFFERENCES: usize = 100;
/// How long the copies in Orana stay while Nacos cannot be read.
const COPY_LEASE_MS: u32 = 600_000;

/// What can differ.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Service(String),
    Config(String),
    User(String),
}

/// What the loops tell each other and the operator.
#[derive(Default)]
pub(crate) struct Observed {
    pub(crate) is_subscribed: bool,
    /// By `GROUP@@NAME`.
    pub(crate) pushed_services: BTreeSet<String>,
    pub(crate) pushed_configs: BTreeSet<ConfigId>,
    pub(crate) services: BTreeMap<ServiceId, ServiceReport>,
    pub(crate) has_read_services: bool,
    /// The checksums in the latest scan.
    pub(crate) configs: Option<BTreeMap<ConfigId, Option<String>>>,
    has_read_users: bool,
    connections: Option<Vec<ApplicationConnections>>,
    differences: BTreeMap<Subject, (String, Timestamp)>,
    /// The latest failure of each loop.
    errors: BTreeMap<&'static str, MirrorError>,
}

/// One term of this member as the leader.
pub(crate) struct Leader {
    pub(crate) migration: Arc<Migration>,
    pub(crate) system: SystemCaller,
    /// Writes the copies.
    pub(crate) caller: Caller,
    pub(crate) configs: Arc<ConfigMirror>,
    pub(crate) observed: Arc<Mutex<Observed>>,
    pub(crate) started_at: Instant,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Service(name) => write!(f, "service {name}"),
            Subject::Config(name) => write!(f, "config {name}"),
            Subject::User(name) => write!(f, "user {name}"),
        }
    }
}

impl Observed {
    /// `None` until everything has been read once.
    pub(crate) fn comparison(&self, now: Timestamp) -> Result<Option<MigrationComparison>, MirrorError> {
        if let Some(error) = self.errors.values().next() {
            return Err(error.clone());
        }
        let Some(configs) = self
            .configs
            .as_ref()
            .filter(|_| self.has_read_services && self.has_read_users)
        else {
            return Ok(None);
        };
        let lasting = self
            .differences
            .iter()
            .filter(|(_, (_, since))| now - *since >= LASTING);
        let describe = |(subject, (detail, since)): (&Subject, &(String, Timestamp))| MigrationDifference {
            subject: subject.to_string(),
            detail: detail.clone(),
            since: *since,
        };
        Ok(Some(MigrationComparison {
            is_subscribed: self.is_subscribed,
            service_count: self.services.len(),
            config_count: configs.len(),
            instances_on_nacos: self.services.values().map(|report| report.on_nacos.len()).sum(),
            instances_on_orana: self.services.values().map(|report| report.on_orana.len()).sum(),
            connections: self.connections.clone(),
            difference_count: lasting.clone().count(),
            differences: lasting.take(MAX_LISTED_DIFFERENCES).map(describe).collect(),
        }))
    }

    /// The subjects that differ now, however briefly.
    pub(crate) fn differing(&self) -> BTreeSet<Subject> {
        self.differences.keys().cloned().collect()
    }
}

/// The created namespaces of Nacos with `public`, and those that the operator has named.
pub(crate) async fn list_namespaces(
    link: &Link,
    named: &[NamespaceId],
) -> Result<BTreeMap<NamespaceId, Option<NamespaceLabel>>, NacosError> {
    let unlabeled = named.iter().cloned().chain([NamespaceId::public()]);
    let mut namespaces = BTreeMap::from_iter(unlabeled.map(|id| (id, None)));
    for document in link.api.namespaces().await? {
        let id = NamespaceId::parse(document.id.namespace()).map_err(|error| NacosError::Failed(error.to_string()))?;
        let text = |name| document.field(name).unwrap_or_default().to_owned();
        let label = NamespaceLabel {
            name: text("namespaceName"),
            description: text("namespaceDesc"),
        };
        namespaces.insert(id, Some(label));
    }
    Ok(namespaces)
}

/// Each client library has its own way to say that it has no name.
fn application_name(reported: String) -> String {
    if ["", "-"].contains(&&*reported) {
        "unknown".to_owned()
    } else {
        reported
    }
}

impl Migration {
    /// Runs on every member, until it is dropped.
    pub(crate) async fn run(self: Arc<Self>, system: SystemCaller) {
        let caller = self.access.mirror_caller(system.member());
        let configs = ConfigMirror::new(self.clone(), system.clone(), caller.clone());
        system.catalog().set_upstream_link(Arc::downgrade(&configs) as _);
        let is_in_charge = || self.kernel.members().is_in_charge() && MigrationRecord::current(&system).is_some();
        let lead = async {
            loop {
                *self.observed.lock() = None;
                while !is_in_charge() {
                    self.forget_expired_key(&system);
                    sleep(ROUND_INTERVAL * 2).await;
                }
                let leader = Leader {
                    migration: self.clone(),
                    system: system.clone(),
                    caller: caller.clone(),
                    configs: configs.clone(),
                    observed: Arc::default(),
                    started_at: Instant::now(),
                };
                *self.observed.lock() = Some(leader.observed.clone());
                let deposed = async {
                    while is_in_charge() {
                        sleep(ROUND_INTERVAL).await;
                    }
                };
                tokio::select! {
                    () = deposed => {}
                    () = Box::pin(leader.run()) => {}
                }
            }
        };
        tokio::join!(self.keep_link(&system), lead);
    }

    pub(crate) fn forget_expired_key(&self, system: &SystemCaller) {
        let end = system
            .member()
            .read(NacosTokenKey::read)
            .and_then(|key| key.accepted_until);
        if end.is_some_and(|end| end < wall_time()) && self.kernel.members().is_in_charge() {
            system.submit(CommandAction::WriteRecord(NacosTokenKey::removal()));
        }
    }
}

impl Leader {
    async fn run(&self) {
        let services = async {
            let mut mirror = ServiceMirror::default();
            loop {
                if let Some((link, record)) = self.next_round(ROUND_INTERVAL).await {
                    let outcome = self.mirror_services(&mut mirror, &link, &record).await;
                    self.note("services", outcome).await;
                }
            }
        };
        let scans = async {
            let mut scanned_at = None::<Instant>;
            loop {
                let (subscribed, polling) = CONFIG_SCAN_INTERVALS;
                let interval = if self.observed.lock().is_subscribed {
                    subscribed
                } else {
                    polling
                };
                if let Some((link, record)) = self.next_round(ROUND_INTERVAL).await
                    && scanned_at.is_none_or(|at| at.elapsed() >= interval)
                {
                    let outcome = self.scan(&link, &record).await;
                    scanned_at = outcome.is_ok().then(Instant::now);
                    self.note("configs", outcome).await;
                }
            }
        };
        tokio::join!(
            services,
            scans,
            self.copy_pushed_configs(),
            self.follow_users(),
            self.follow_connections(),
            self.subscribe(),
            self.send_heartbeats(),
            self.run_steps(),
        );
    }

    /// Pauses, and returns what a round needs, unless there is nothing to mirror or no link.
    async fn next_round(&self, pause: Duration) -> Option<(Arc<Link>, MigrationRecord)> {
        sleep(pause).await;
        let record = MigrationRecord::current(&self.system).filter(MigrationRecord::is_mirroring);
        if record.is_none() {
            *self.observed.lock() = Observed::default();
        }
        self.migration.link().ok().zip(record)
    }

    async fn note(&self, task: &'static str, outcome: Result<(), MirrorError>) {
        match outcome {
            Ok(()) => drop(self.observed.lock().errors.remove(task)),
            Err(error) => {
                self.observed.lock().errors.insert(task, error);
                sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn copy_pushed_configs(&self) {
        loop {
            let Some((link, _)) = self.next_round(ROUND_INTERVAL).await else {
                continue;
            };
            let pushed = std::mem::take(&mut self.observed.lock().pushed_configs);
            // The next scan repeats a failure, and reports it.
            let _ = self.mirror_configs(&link, pushed).await;
        }
    }

    async fn follow_users(&self) {
        loop {
            if let Some((link, _)) = self.next_round(ROUND_INTERVAL).await {
                let outcome = self.mirror_users(&link).await;
                let is_read = outcome.is_ok();
                self.observed.lock().has_read_users |= is_read;
                self.note("users", outcome).await;
                sleep(if is_read { USER_INTERVAL } else { Duration::ZERO }).await;
            }
        }
    }

    async fn follow_connections(&self) {
        loop {
            if let Some((link, _)) = self.next_round(ROUND_INTERVAL).await {
                self.count_connections(&link).await;
                sleep(CONNECTION_INTERVAL).await;
            }
        }
    }

    pub(crate) async fn count_connections(&self, link: &Link) {
        let on_nacos = link.connections().await.ok().flatten();
        let on_orana = self.migration.kernel.members().ask(&ConnectionsQuery).await;
        let counts = on_nacos.map(|on_nacos| {
            let mut counts = BTreeMap::<String, ApplicationConnections>::new();
            on_nacos
                .into_iter()
                .for_each(|(_, one)| counts.entry(application_name(one.app_name)).or_default().on_nacos += 1);
            on_orana
                .partial()
                .flatten()
                .for_each(|name| counts.entry(application_name(name)).or_default().on_orana += 1);
            Vec::from_iter(
                counts
                    .into_iter()
                    .map(|(application, counts)| ApplicationConnections { application, ..counts }),
            )
        });
        self.observed.lock().connections = counts;
    }

    /// Copies new namespaces, and compares all configs.
    pub(crate) async fn scan(&self, link: &Link, record: &MigrationRecord) -> Result<(), MirrorError> {
        let listed = list_namespaces(link, &record.source.namespaces).await?;
        for (id, label) in &listed {
            if let Some(label) = label
                .as_ref()
                .filter(|_| !self.system.member().read(|state| Namespace::is_permanent(state, id)))
            {
                record::write(&self.system, vec![label.to_creation(id)]).await?;
            }
        }
        // Nacos keeps serving what is in a namespace after that was deleted.
        let namespaces = Vec::from_iter(BTreeSet::from_iter(listed.into_keys().chain(record.namespaces.clone())));
        let extend = |record: &mut MigrationRecord| {
            record.namespaces.clone_from(&namespaces);
            Vec::new()
        };
        MigrationRecord::update(&self.system, extend).await?;
        self.scan_configs(link, &namespaces).await
    }

    /// Whether the operator has allowed writes to Nacos.
    pub(crate) fn may_write(&self) -> bool {
        MigrationRecord::current(&self.system).is_some_and(|record| record.stage == MigrationStage::TwoWay)
    }

    /// The lease of the copies in Orana.
    pub(crate) async fn lease(&self, record: &MigrationRecord) -> Result<LeaseId, MirrorError> {
        if let Some(lease) = record
            .lease
            .filter(|lease| self.system.member().lease_deadline(*lease).is_some())
        {
            return Ok(lease);
        }
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(ApiError::internal)?;
        let grant = CommandAction::Grant {
            period_ms: COPY_LEASE_MS,
            secret,
            client: None,
        };
        let CommandEffect::Granted(lease) = self
            .system
            .propose(grant)
            .await?
            .result
            .map_err(CatalogError::Rejected)?
        else {
            return Err(MirrorError::new("the state has granted no lease"));
        };
        let store = |record: &mut MigrationRecord| {
            record.lease = Some(lease);
            Vec::new()
        };
        MigrationRecord::update(&self.system, store).await?;
        Ok(lease)
    }

    /// A difference keeps its start while its detail changes.
    pub(crate) fn set_difference(&self, subject: Subject, detail: Option<String>) {
        let differences = &mut self.observed.lock().differences;
        let since = differences.remove(&subject).map_or_else(wall_time, |(_, since)| since);
        differences.extend(detail.map(|detail| (subject, (detail, since))));
    }

    /// Replaces all differences of one kind.
    pub(crate) fn replace_differences(&self, is_of_kind: fn(&Subject) -> bool, found: Vec<(Subject, String)>) {
        let found = BTreeMap::from_iter(found);
        self.observed
            .lock()
            .differences
            .retain(|subject, _| !is_of_kind(subject) || found.contains_key(subject));
        found
            .into_iter()
            .for_each(|(subject, detail)| self.set_difference(subject, Some(detail)));
    }
}
