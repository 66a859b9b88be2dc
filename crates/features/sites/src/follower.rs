//! Follows one other site. It runs at the leader, and no local write waits for it.

use std::time::Duration;

use orana_api::client::ApiClient;
use orana_api::site_offer::OfferPage;
use orana_api::sites::LinkState;
use orana_catalog::LinkRecord;
use orana_core::{Backoff, Revision, Timestamp};
use orana_kernel::SystemCaller;
use orana_member::wall_time;
use orana_state::State;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::connection::{LinkFailure, SiteConnection, printable};
use crate::copier::SiteCopier;
use crate::link_lease::{end_link_lease, renew_link_lease, store_silence};

/// The timeout of the long poll.
const MAX_WAIT: Duration = Duration::from_secs(2);
/// Prevents a busy loop if the other site always responds immediately.
const MIN_ROUND: Duration = Duration::from_millis(10);
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(2);
/// The other site audits each rejection.
const MAX_DELAY_AFTER_REJECTION: Duration = Duration::from_secs(15);
/// Behind a load balancer, the next request may reach the member that knows the cursor.
const MAX_CURSOR_ATTEMPTS: usize = 6;
/// Instances that were not copied are tried again in a new pass. The pause doubles between these limits.
const MIN_PASS_INTERVAL: Duration = Duration::from_secs(2);
const MAX_PASS_INTERVAL: Duration = Duration::from_secs(600);
const VERIFY_INTERVAL: Duration = Duration::from_secs(60);

/// What the leader knows about a link. Other members ask for it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LinkStatus {
    pub(crate) name: String,
    /// The version of the record of the link.
    pub(crate) version: i64,
    pub(crate) state: LinkState,
    pub(crate) lag_ms: Option<u64>,
    pub(crate) responded_at: Option<Timestamp>,
    pub(crate) copies_end_at: Option<Timestamp>,
    pub(crate) revision: Option<Revision>,
    pub(crate) skipped: usize,
    pub(crate) error: Option<String>,
}

/// How up to date a link's copies are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppliedRevision {
    /// The copies contain all commands of the other site up to this one.
    pub remote: Revision,
    /// The local zxid by which the copies had reached `remote`.
    pub local: Revision,
}

/// What a follower publishes after each round.
#[derive(Clone, Default)]
pub struct LinkProgress {
    pub(crate) status: LinkStatus,
    /// A client with the link's key, for the address that responded last. `None` before the first response.
    pub client: Option<ApiClient>,
    /// `None` until the first copy is complete.
    pub applied: Option<AppliedRevision>,
}

/// Where the follower is in the offer.
struct OfferPass {
    copier: SiteCopier,
    cursor: String,
    /// The number of consecutive responses from members that did not recognize the cursor.
    misses: usize,
    verified_at: Instant,
    /// When a new pass retries the instances that this pass skipped.
    ends_at: Option<Instant>,
}

pub(crate) struct SiteFollower {
    system: SystemCaller,
    link: LinkRecord,
    connection: SiteConnection,
    progress: watch::Sender<LinkProgress>,
    /// The number of the address in use.
    address: usize,
    pass: Option<OfferPass>,
    pass_interval: Duration,
    /// The copies stay for `keep` after this time.
    last_contact_at: Timestamp,
}

impl SiteFollower {
    pub(crate) fn new(
        system: SystemCaller,
        link: LinkRecord,
        connection: SiteConnection,
        progress: watch::Sender<LinkProgress>,
    ) -> SiteFollower {
        SiteFollower {
            system,
            link,
            connection,
            progress,
            address: 0,
            pass: None,
            pass_interval: MIN_PASS_INTERVAL,
            last_contact_at: wall_time(),
        }
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(mut self) {
        // A new leader may not have applied the copies of the previous one yet.
        while self.system.member().catch_up().await.is_err() {
            sleep(MIN_RETRY_DELAY).await;
        }
        let unresponsive_since =
            (self.system.member()).read(|state| LinkRecord::unresponsive_since(state, &self.link.name));
        self.last_contact_at = unresponsive_since.unwrap_or(self.last_contact_at);
        self.progress
            .send_modify(|progress| progress.status.responded_at = unresponsive_since);
        let mut failures = 0_usize;
        let mut of_earlier_address = None;
        let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_DELAY_AFTER_REJECTION);
        loop {
            let started = Instant::now();
            let Err(failure) = Box::pin(self.follow_page()).await else {
                failures = 0;
                of_earlier_address = None;
                backoff.reset();
                sleep_until(started + MIN_ROUND).await;
                continue;
            };
            self.address += 1;
            failures += 1;
            let failure = failure.or_earlier(of_earlier_address.take());
            if !failures.is_multiple_of(self.link.urls.len()) {
                of_earlier_address = Some(failure);
                continue;
            }
            let max_delay = match failure.state {
                LinkState::Rejected => MAX_DELAY_AFTER_REJECTION,
                _ => MAX_RETRY_DELAY,
            };
            Box::pin(self.note_failure(failure)).await;
            sleep(backoff.next_delay().min(max_delay)).await;
        }
    }

    async fn follow_page(&mut self) -> Result<(), LinkFailure> {
        self.review_pass().await?;
        let cursor = self.pass.as_ref().map(|pass| pass.cursor.clone());
        // After a failure, the operator should see immediately that the link has recovered.
        let is_current = self.progress.borrow().status.copies_end_at.is_none();
        let wait = if is_current {
            MAX_WAIT.min(self.link.keep / 4)
        } else {
            Duration::ZERO
        };
        let asked = Instant::now();
        let mut page = self.connection.read(self.address, cursor, wait).await?;
        // The other site must learn of this follower before the first copy is complete, because its drains wait for it.
        let client = self.connection.client(self.address).clone();
        self.progress.send_modify(|progress| progress.client = Some(client));
        let one_way = asked.elapsed().saturating_sub(Duration::from_millis(page.waited_ms)) / 2;
        let arrived = Instant::now();
        let Some(cursor) = page.cursor.take() else {
            self.note_unknown_cursor();
            return Ok(());
        };
        let mut pass = match self.pass.take() {
            Some(pass) => OfferPass {
                cursor,
                misses: 0,
                ..pass
            },
            None => self.start_pass(cursor).await?,
        };
        let directories = std::mem::take(&mut page.directories);
        pass.copier.copy(directories, page.has_more).await?;
        // Renew only after validation, because invalid responses must not keep old copies alive.
        let lease = renew_link_lease(&self.system, &self.link).await;
        if lease.map_err(LinkFailure::local)? != pass.copier.lease() {
            // The copies have expired in the meantime.
            return Ok(());
        }
        self.last_contact_at = wall_time();
        let stored = store_silence(&self.system, &self.link.name, None).await;
        stored.map_err(LinkFailure::local)?;
        if !page.has_more {
            self.note_success(&mut pass, &page, one_way + arrived.elapsed());
        }
        self.pass = Some(pass);
        Ok(())
    }

    async fn start_pass(&self, cursor: String) -> Result<OfferPass, LinkFailure> {
        let current = self.system.member().read(|state| {
            let lease = LinkRecord::lease(state, &self.link.name)?;
            state.lease(lease).and(Some(lease))
        });
        let lease = match current {
            Some(lease) => lease,
            None => (renew_link_lease(&self.system, &self.link).await).map_err(LinkFailure::local)?,
        };
        Ok(OfferPass {
            copier: SiteCopier::start(&self.system, &self.link, lease).await?,
            cursor,
            misses: 0,
            verified_at: Instant::now(),
            ends_at: None,
        })
    }

    /// Ends a pass whose copies are incomplete or gone.
    async fn review_pass(&mut self) -> Result<(), LinkFailure> {
        let Some(pass) = &mut self.pass else {
            return Ok(());
        };
        let lease = pass.copier.lease();
        let is_current = |state: &State| state.lease(lease).is_some() && pass.copier.matches_policies(state);
        let mut is_valid = self.system.member().read(is_current) && pass.ends_at.is_none_or(|end| Instant::now() < end);
        if is_valid && pass.verified_at.elapsed() >= VERIFY_INTERVAL {
            pass.verified_at = Instant::now();
            is_valid = pass.copier.matches_state().await?;
        }
        if !is_valid {
            self.pass = None;
        }
        Ok(())
    }

    fn note_unknown_cursor(&mut self) {
        if let Some(pass) = &mut self.pass {
            pass.misses += 1;
        }
        self.pass.take_if(|pass| pass.misses >= MAX_CURSOR_ATTEMPTS);
    }

    fn note_success(&mut self, pass: &mut OfferPass, page: &OfferPage, lag: Duration) {
        let shortfall = &pass.copier.shortfall;
        if shortfall.reason.is_none() {
            self.pass_interval = MIN_PASS_INTERVAL;
        } else if pass.ends_at.is_none() {
            pass.ends_at = Some(Instant::now() + self.pass_interval);
            self.pass_interval = (self.pass_interval * 2).min(MAX_PASS_INTERVAL);
        }
        let state = if shortfall.is_over_limit {
            LinkState::Rejected
        } else {
            LinkState::Following
        };
        let error = shortfall.reason.as_ref().map(printable);
        self.log_change(state, error.as_deref());
        let applied = AppliedRevision {
            remote: page.revision,
            local: self.system.member().read(State::zxid),
        };
        self.progress.send_modify(|progress| {
            progress.applied = Some(applied);
            let status = &mut progress.status;
            status.state = state;
            status.error = error;
            status.lag_ms = Some(lag.as_millis() as u64);
            status.responded_at = Some(self.last_contact_at);
            status.copies_end_at = None;
            status.revision = Some(page.revision);
            status.skipped = page.skipped.saturating_add(shortfall.count);
        });
    }

    async fn note_failure(&self, failure: LinkFailure) {
        let name = &self.link.name;
        let copies_end_at = self.last_contact_at + self.link.keep;
        let mut written = store_silence(&self.system, name, Some(self.last_contact_at)).await;
        // The lease alone is not enough, because a leader change or self-preservation extends it.
        if wall_time() >= copies_end_at
            && self
                .system
                .member()
                .read(|state| LinkRecord::lease(state, name).is_some())
        {
            tracing::warn!(
                site = name,
                "the copies of another site are removed, because it has not responded in time"
            );
            written = end_link_lease(&self.system, name).await;
        }
        if let Err(error) = written {
            tracing::debug!(site = name, %error, "cannot record that another site is not responding; retrying");
        }
        self.log_change(failure.state, Some(&failure.reason));
        self.progress.send_modify(|progress| {
            let status = &mut progress.status;
            status.state = failure.state;
            status.error = Some(failure.reason);
            status.lag_ms = None;
            status.copies_end_at = Some(copies_end_at);
        });
    }

    /// Errors that differ only in their details are logged once, so that the other site cannot flood the log.
    fn log_change(&self, state: LinkState, error: Option<&str>) {
        let before = &self.progress.borrow().status;
        if before.state == state && before.error.is_some() == error.is_some() {
            return;
        }
        let site = &self.link.name;
        match error {
            Some(reason) => tracing::warn!(site, %state, reason, "the link to another site has a problem"),
            None => tracing::info!(site, "this site follows another one"),
        }
    }
}
