//! Reports to each site that this site follows how far that site's drains have progressed here. It runs on the leader,
//! alongside the link. Without an open drain, it sends one small request every 20 seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orana_api::TimeSpan;
use orana_api::client::ApiClient;
use orana_api::drains::{DrainConsumers, DrainState};
use orana_api::site_drains::{DrainReport, DrainedDirectory, OpenDrains, ReportDrains};
use orana_catalog::{LinkRecord, ServiceId, View};
use orana_core::{Backoff, Revision};
use orana_kernel::SystemCaller;
use orana_kernel::paging::MAX_LISTED;
use orana_member::supervisor::Subtasks;
use orana_member::wall_time;
use orana_state::{ServiceDirectory, State, drain};
use orana_transport::{ApiError, ApiResult, shorten};
use tokio::task::AbortHandle;
use tokio::time::sleep;

use super::DrainRecord;
use super::followers::{MAX_OPEN_DRAINS, QUERY_TIMEOUT};
use super::progress::{DrainTimes, list_revisions};
use crate::Deployments;

/// The pause between two reports.
const INTERVAL: Duration = Duration::from_millis(200);
/// The other site audits each rejection.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(15);
/// The time in which the other site learns of a new token.
const HANDOVER_TIME: Duration = Duration::from_secs(4);
/// The timeout of a report, in addition to the time for which the other site holds the long poll.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A drain of the other site.
struct FollowedDrain {
    /// `None` for all.
    directories: Option<BTreeSet<ServiceDirectory>>,
    /// See [`DrainRecord::skips_eureka`].
    skips_eureka: bool,
    /// Set when the copies contain the drain: its place in the log of this site, and the lists that matter here.
    arrived: Option<DrainRecord>,
    times: DrainTimes,
}

/// The connection and credentials by which the other site knows this follower.
struct SiteContact {
    link: LinkRecord,
    client: ApiClient,
}

struct DrainReporter {
    deployments: Arc<Deployments>,
    system: SystemCaller,
    /// The other site.
    site: String,
    /// By their revisions.
    drains: BTreeMap<Revision, FollowedDrain>,
    /// `None` before the first report.
    contact: Option<SiteContact>,
}

/// Those of the `drained` directories (`None` for all) in which a consumer may have had an instance of the other site.
///
/// It does not matter whether the leader has ever shown a copy there, because a member without quorum fails over to
/// its own copies, and does not learn of the drain. A directory that does not exist can be left out, because an empty
/// service expires only after every member has reported that it has no subscribers.
fn exposed_directories(state: &State, drained: Option<&BTreeSet<ServiceDirectory>>) -> Vec<ServiceDirectory> {
    let mut exposed = match drained {
        Some(drained) => drained.iter().cloned().collect(),
        None => state.service_directories(),
    };
    exposed.retain(|directory| drain::applies_to(&directory.path) && state.directory_changed(directory).is_some());
    exposed
}

/// The first services in these directories in which no instance is serving.
fn services_without_provider(view: &View, directories: &[&ServiceDirectory]) -> Vec<String> {
    let mut unlisted: BTreeSet<&ServiceDirectory> = directories.iter().copied().collect();
    let mut services: Vec<_> = view.services().collect();
    services.retain(|service| unlisted.contains(service.id.directory()));
    let mut ids = Vec::new();
    for service in services {
        unlisted.remove(service.id.directory());
        if service.serving == 0 {
            ids.push(service.id.to_string());
        }
    }
    // A service that consisted only of copies has disappeared along with them.
    ids.extend(
        unlisted
            .iter()
            .map(|one| ServiceId::of_directory(one, None).to_string()),
    );
    ids.truncate(MAX_LISTED);
    ids
}

impl FollowedDrain {
    async fn report(
        &mut self,
        deployments: &Deployments,
        system: &SystemCaller,
        revision: Revision,
    ) -> ApiResult<DrainReport> {
        let mut report = DrainReport {
            revision,
            is_notified: false,
            is_unverified: false,
            consumers: DrainConsumers::default(),
            without_provider: Vec::new(),
        };
        let Some(arrived) = &self.arrived else {
            return Ok(report);
        };
        // This site's members need not respond if none of their clients can have had the instance.
        if arrived.directories.is_empty() {
            report.is_notified = true;
            return Ok(report);
        }
        let (catalog, member) = (system.catalog(), system.member());
        let mut subscribers = catalog.subscribers(&arrived.directories, arrived.revision).await;
        let revisions = member.read(|state| list_revisions(state, arrived));
        self.times.accept_clean_lists(arrived, revisions, &mut subscribers);
        let lists = arrived.directories.iter().zip(&subscribers.by_directory);
        let followed: Vec<&ServiceDirectory> = lists
            .filter(|(_, subscribers)| !subscribers.is_empty())
            .map(|(directory, _)| directory)
            .collect();
        report.without_provider = services_without_provider(&*catalog.unrestricted_view().await?, &followed);
        let times = &mut self.times;
        let progress = times.progress(arrived, subscribers, Vec::new(), wall_time());
        report.is_notified = progress.state != DrainState::Notifying;
        report.is_unverified = report.is_notified && !progress.is_verified;
        report.consumers = deployments.describe_consumers(arrived, &progress).await?;
        Ok(report)
    }
}

impl DrainReporter {
    /// Runs until the link is removed, or another member leads.
    async fn run(mut self) {
        let mut failures = 0_u32;
        while self.system.member().is_leader() {
            let link = self.system.member().read(|state| LinkRecord::read(state, &self.site));
            match link {
                Ok(Some(link)) => match Box::pin(self.report(link)).await {
                    Ok(()) => failures = 0,
                    Err(error) => {
                        // The link itself already reports an unresponsive site, so once is enough.
                        if failures == 0 {
                            let site = &self.site;
                            tracing::warn!(site, %error, "cannot report on the drains of another site; retrying");
                        }
                        failures = failures.saturating_add(1);
                    }
                },
                // The drains of the other site matter until the copies are gone.
                Ok(None) if self.has_copies() => {}
                Ok(None) => return self.leave(self.contact.as_ref()).await,
                // The state of the link says that its record is corrupted.
                Err(_) => {}
            }
            sleep(Backoff::new(INTERVAL, MAX_RETRY_DELAY).delay(failures)).await;
        }
    }

    fn has_copies(&self) -> bool {
        let member = self.system.member();
        member.read(|state| LinkRecord::lease(state, &self.site)).is_some()
    }

    fn request(&self, link: &LinkRecord) -> ReportDrains {
        ReportDrains {
            follower: self.deployments.kernel.site().unwrap_or_default().to_owned(),
            site: self.site.clone(),
            keep: TimeSpan(link.keep),
            reports: Vec::new(),
            leaves: false,
        }
    }

    /// Sends one report, and waits for its answer.
    async fn report(&mut self, link: LinkRecord) -> ApiResult<()> {
        let Some(mut channel) = self.deployments.sites.progress().remove(&self.site) else {
            return Ok(());
        };
        let progress = channel.borrow().clone();
        let Some(client) = progress.client else {
            return Ok(());
        };
        if let Some(applied) = progress.applied {
            self.note_arrivals(applied.remote, applied.local);
        }
        let mut request = self.request(&link);
        for (revision, drain) in &mut self.drains {
            request
                .reports
                .push(drain.report(&self.deployments, &self.system, *revision).await?);
        }
        let client = client.with_timeout(QUERY_TIMEOUT + RESPONSE_TIMEOUT);
        let contact = SiteContact {
            link: link.clone(),
            client: client.clone(),
        };
        // To the other site, another token is another follower. The new one is known before the old one leaves.
        let previous = self
            .contact
            .replace(contact)
            .filter(|previous| previous.link.key != link.key);
        let leaving = async {
            if previous.is_some() {
                sleep(HANDOVER_TIME).await;
                self.leave(previous.as_ref()).await;
            }
        };
        let link_ended = async { while channel.changed().await.is_ok() {} };
        let asking = async {
            tokio::select! {
                response = client.send(&request) => Some(response),
                () = link_ended => None,
            }
        };
        let (response, ()) = tokio::join!(asking, leaving);
        if let Some(response) = response {
            self.follow(response.map_err(|error| ApiError::internal(shorten(&error)))?);
        }
        Ok(())
    }

    /// The copies contain the other site's log up to `remote` since the command `local`.
    fn note_arrivals(&mut self, remote: Revision, local: Revision) {
        for (_, drain) in self.drains.range_mut(..=remote) {
            if drain.arrived.is_some() {
                continue;
            }
            let state = self.system.member().clone_state();
            drain.arrived = Some(DrainRecord {
                revision: local,
                skips_eureka: drain.skips_eureka,
                directories: exposed_directories(&state, drain.directories.as_ref()),
                ..DrainRecord::default()
            });
        }
    }

    fn follow(&mut self, open: OpenDrains) {
        let reported = BTreeSet::from_iter(open.reported);
        self.drains.retain(|revision, _| reported.contains(revision));
        let to_directory = |one: &DrainedDirectory| ServiceDirectory::from_stored(&one.namespace, &one.path);
        for new in open.new.iter().take(MAX_OPEN_DRAINS.saturating_sub(self.drains.len())) {
            let drain = FollowedDrain {
                directories: new
                    .directories
                    .as_ref()
                    .map(|all| all.iter().map(to_directory).collect()),
                skips_eureka: new.skips_eureka,
                arrived: None,
                times: DrainTimes::default(),
            };
            self.drains.insert(new.revision, drain);
        }
    }

    async fn leave(&self, contact: Option<&SiteContact>) {
        let Some(SiteContact { link, client }) = contact else {
            return;
        };
        let request = ReportDrains {
            leaves: true,
            ..self.request(link)
        };
        if let Err(error) = client.clone().with_timeout(RESPONSE_TIMEOUT).send(&request).await {
            tracing::warn!(
                site = self.site,
                error = shorten(&error),
                "cannot tell another site that a link has ended; its drains wait for this one until it forgets it, \
                 which `orana site forget` does at once"
            );
        }
    }
}

impl Deployments {
    /// Runs a reporter for each link while this member leads. Dropping it ends them, too.
    pub(crate) async fn report_to_sites(self: Arc<Self>, system: SystemCaller) {
        let mut tasks = Subtasks::<()>::default();
        let mut running: BTreeMap<String, AbortHandle> = BTreeMap::new();
        loop {
            sleep(INTERVAL).await;
            tasks.reap();
            running.retain(|_, task| !task.is_finished());
            for site in self.sites.progress().into_keys() {
                running.entry(site).or_insert_with_key(|site| {
                    let reporter = DrainReporter {
                        deployments: self.clone(),
                        system: system.clone(),
                        site: site.clone(),
                        drains: BTreeMap::new(),
                        contact: None,
                    };
                    tasks.spawn(reporter.run())
                });
            }
        }
    }
}
