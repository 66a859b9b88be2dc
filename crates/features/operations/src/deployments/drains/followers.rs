//! The sites that follow this one. A drain waits for their consumers, but a link goes one way, so they must report.
//!
//! ```text
//!  follower: reporter.rs ── ReportDrains ─▶ any member here: record.rs in the state, contacts.rs in memory
//!                        ◀── OpenDrains ──
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::site_drains::{
    DrainedDirectory, FollowerDrain, ForgetFollower, ForgottenFollower, OpenDrain, OpenDrains, ReportDrains,
    SiteFollower,
};
use orana_api::sites::{SITE_NAME_RULE, is_site_name};
use orana_api::{TimeSpan, message};
use orana_core::Timestamp;
use orana_core::audit::AuditEvent;
use orana_kernel::fair_share::{Charge, truncate_fairly};
use orana_kernel::record_change;
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_state::{AccountId, Command, CommandAction, RecordWrite, ServiceDirectory, Zxid};
use orana_transport::{ApiError, ApiResult, shorten};

use super::{DrainRecord, drain_sequence};
use crate::Operations;
use crate::sites::{FollowerRecord, FollowersQuery, MAX_KEEP, evaluate};

/// How long a follower's long poll waits for a new drain.
pub(super) const QUERY_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of drains that a follower tracks at once.
pub(super) const MAX_OPEN_DRAINS: usize = 256;
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
const MAX_FOLLOWERS_OF_ACCOUNT: usize = 16;
/// A follower that has sent no request for this long counts as unresponsive.
const MAX_SILENCE: Duration = Duration::from_secs(60);
/// No record can be written without quorum, so a new leader first gives each follower this time to ask.
const LEADER_GRACE: Duration = Duration::from_secs(60);

/// Describes the parts of a drain that the caller may see, which never include the address.
fn describe_open_drain(drain: &DrainRecord, caller: &Caller) -> OpenDrain {
    let describe = |directory: &ServiceDirectory| DrainedDirectory {
        namespace: directory.namespace.to_string(),
        path: directory.path.to_string(),
    };
    let directories = if drain.is_whole_site() {
        None
    } else {
        Some(drain.visible_directories(caller).map(describe).collect())
    };
    OpenDrain {
        revision: drain.revision.0,
        directories,
        skips_eureka: drain.skips_eureka,
    }
}

impl Operations {
    /// Takes the reports of a site that follows this one, and tells it the drains that it has not confirmed.
    pub async fn report_drains(self: &Arc<Self>, caller: &Caller, request: ReportDrains) -> ApiResult<OpenDrains> {
        let follower = self.identify_follower(caller, &request)?;
        if request.leaves {
            self.write_follower(caller, follower.removal()).await?;
            return Ok(OpenDrains::default());
        }
        self.remember_follower(caller, &follower).await?;

        let reported: BTreeSet<i64> = request.reports.iter().map(|report| report.revision).collect();
        let mut reports = request.reports;
        let deadline = Instant::now() + QUERY_TIMEOUT;
        loop {
            let (sequence, mut drains) = self
                .member
                .read(|state| (drain_sequence(state), DrainRecord::unrestricted(state).drains));
            drains.retain(DrainRecord::concerns_followers);
            let running: BTreeSet<i64> = drains.iter().map(|drain| drain.revision.0).collect();
            let confirmed = self
                .followers
                .note(&follower, std::mem::take(&mut reports), &running, wall_time());
            drains.retain(|drain| !confirmed.contains(&drain.revision.0));
            // Drains that the follower is still working on stay open.
            drains.sort_by_key(|drain| !reported.contains(&drain.revision.0));
            truncate_fairly(&mut drains, MAX_OPEN_DRAINS, |drain| {
                Charge::one(Some(AccountId::new(&drain.by)), "")
            });
            let mut open = OpenDrains::default();
            for drain in &drains {
                if reported.contains(&drain.revision.0) {
                    open.reported.push(drain.revision.0);
                } else {
                    open.new.push(describe_open_drain(drain, caller));
                }
            }
            if !drains.is_empty() || !self.wait_for_drain(sequence, deadline).await {
                return Ok(open);
            }
        }
    }

    /// Returns whether a drain has started after `sequence`.
    async fn wait_for_drain(&self, sequence: Zxid, deadline: Instant) -> bool {
        while Instant::now() < deadline && !self.kernel.is_stopping() {
            if self.member.read(drain_sequence) != sequence {
                return true;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        false
    }

    fn identify_follower(&self, caller: &Caller, request: &ReportDrains) -> ApiResult<FollowerRecord> {
        if self.kernel.site() != Some(request.site.as_str()) {
            return Err(ApiError::field("site", "this server belongs to another site"));
        }
        if !is_site_name(&request.follower) || request.follower == request.site {
            let reason = format!("expected the name of another site: {SITE_NAME_RULE}");
            return Err(ApiError::field("follower", reason));
        }
        let TimeSpan(keep) = request.keep;
        if keep > MAX_KEEP {
            let reason = format!("expected at most {}", TimeSpan(MAX_KEEP));
            return Err(ApiError::field("keep", reason));
        }
        let account = caller.account().map_or("", |_| caller.name());
        Ok(FollowerRecord {
            site: request.follower.clone(),
            account: account.to_owned(),
            keep,
            scopes: caller
                .reading_bindings()
                .map(|binding| binding.scopes.clone())
                .collect(),
            written_at: Timestamp::UNIX_EPOCH,
        })
    }

    async fn remember_follower(&self, caller: &Caller, follower: &FollowerRecord) -> ApiResult<()> {
        let mut of_account = self.member.read(FollowerRecord::all);
        of_account.retain(|known| known.account == follower.account);
        match of_account.iter().find(|known| known.site == follower.site) {
            Some(known) if !known.is_outdated(follower, wall_time()) => Ok(()),
            None if of_account.len() >= MAX_FOLLOWERS_OF_ACCOUNT => Err(ApiError::conflict(format!(
                "{MAX_FOLLOWERS_OF_ACCOUNT} sites follow this one with the same token; give each site its own"
            ))),
            _ => self.write_follower(caller, follower.save()).await,
        }
    }

    /// The state rejects only the removal of a record that is gone.
    async fn write_follower(&self, caller: &Caller, write: RecordWrite) -> ApiResult<()> {
        self.member.wait_for_capacity().await;
        let command = caller.command(CommandAction::WriteRecord(write));
        self.member.propose(command).await?;
        Ok(())
    }

    /// Makes drains no longer wait for a site that followed this one.
    pub async fn forget_follower(
        self: &Arc<Self>,
        caller: &Caller,
        request: ForgetFollower,
    ) -> ApiResult<ForgottenFollower> {
        let followers = self.member.read(FollowerRecord::all);
        let named = followers.iter().filter(|follower| follower.site == request.name);
        let removals: Vec<RecordWrite> = named.map(FollowerRecord::removal).collect();
        if removals.is_empty() {
            return Err(ApiError::not_found(message!(
                NoFollower,
                "no site `{name}` follows this one",
                name = shorten(&request.name)
            )));
        }
        let event = AuditEvent::FollowerForgotten {
            site: request.name.clone(),
        };
        let note = AuditNote::new(event, request.reason.as_deref());
        let Zxid(revision) = self.kernel.commit(caller, note, record_change(removals)).await??;
        Ok(ForgottenFollower {
            name: request.name,
            revision,
        })
    }

    /// The sites that follow this one.
    pub(crate) async fn describe_followers(&self, caller: &Caller) -> Vec<SiteFollower> {
        let followers = self.member.read(FollowerRecord::all);
        if followers.is_empty() {
            return Vec::new();
        }
        // A follower that only a silent member has heard from is shown as not responding.
        let heard = Vec::from_iter(
            self.kernel
                .members()
                .ask(&FollowersQuery(None))
                .await
                .partial()
                .flatten(),
        );
        let now = wall_time();
        let sees_accounts = caller.sees_everything();
        let describe = |follower: FollowerRecord| {
            let id = follower.id();
            let own = heard.iter().filter(|one| one.id == id);
            let last_contact_at = own
                .map(|one| now - one.silence())
                .fold(follower.written_at, Timestamp::max);
            SiteFollower {
                name: follower.site,
                account: Some(follower.account).filter(|account| sees_accounts && !account.is_empty()),
                responsive: now - last_contact_at < MAX_SILENCE,
                last_contact_at,
                keep: TimeSpan(follower.keep),
            }
        };
        followers.into_iter().map(describe).collect()
    }

    /// The progress of a drain at each follower.
    pub(super) async fn observe_followers(&self, drain: &DrainRecord) -> Vec<FollowerDrain> {
        let mut followers = self.member.read(FollowerRecord::all);
        followers.retain(|follower| follower.may_hold_copies(drain));
        if followers.is_empty() || !drain.concerns_followers() {
            return Vec::new();
        }
        // A report that only a silent member has is missing, so the drain keeps waiting for that follower.
        let answers = self.kernel.members().ask(&FollowersQuery(Some(drain.revision.0))).await;
        let heard = Vec::from_iter(answers.partial().flatten());
        let now = wall_time();
        followers.iter().map(|one| evaluate(one, drain, &heard, now)).collect()
    }

    /// Forgets the followers whose copies must have expired by now.
    pub(crate) fn forget_abandoned_followers(&self, now: Timestamp) {
        let followers = self.member.read(FollowerRecord::all);
        self.followers.retain(&followers);
        if self.kernel.members().own_status().leading_for < Some(LEADER_GRACE) || !self.kernel.members().has_quorum() {
            return;
        }
        for follower in followers.iter().filter(|follower| follower.is_abandoned(now)) {
            tracing::info!(site = %follower.site, "a follower has stopped asking; drains no longer wait for it");
            let removal = CommandAction::WriteRecord(follower.removal());
            self.member.submit_and_forget(Command::of_server(removal));
        }
    }
}
