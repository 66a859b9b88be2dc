//! The sites that follow this one. A link goes one way, so this site knows them only from their requests.

mod contacts;
mod record;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::site_drains::{
    DrainReport, FollowerDrain, ForgetFollower, ForgottenFollower, ReportDrains, SiteFollower,
};
use orana_api::sites::{SITE_NAME_RULE, is_site_name};
use orana_api::{TimeSpan, message};
use orana_core::audit::AuditEvent;
use orana_core::{Revision, Timestamp};
use orana_kernel::{SystemCaller, record_change};
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_state::{CommandAction, RecordWrite, ServiceDirectory};
use orana_transport::{ApiError, ApiResult, shorten};

use crate::Sites;
use crate::settings::MAX_KEEP;

pub(crate) use contacts::{FollowerContacts, FollowersQuery, evaluate};
pub use record::FollowerRecord;

const MAX_FOLLOWERS_OF_ACCOUNT: usize = 16;
/// A follower that has sent no request for this long counts as unresponsive.
const MAX_SILENCE: Duration = Duration::from_secs(60);
/// No record can be written without quorum, so a new leader first gives each follower this time to ask.
const LEADER_GRACE: Duration = MAX_SILENCE;

/// A drain that has to wait for the sites that follow this one.
#[derive(Default)]
pub struct AwaitedDrain {
    /// The revision that identifies the drain in the followers' reports.
    pub revision: Revision,
    /// When it began.
    pub at: Timestamp,
    /// How long consumers need to use a list that they have received.
    pub apply_time: Duration,
    /// The directories of the drained instances.
    pub directories: Vec<ServiceDirectory>,
}

impl Sites {
    /// Remembers the site that sends this request, or forgets it if it leaves. Returns it unless it has left.
    ///
    /// # Errors
    /// If the request is meant for another site, or this member cannot write.
    pub async fn admit_follower(&self, caller: &Caller, request: &ReportDrains) -> ApiResult<Option<FollowerRecord>> {
        let follower = self.identify_follower(caller, request)?;
        if request.leaves {
            self.write_follower(caller, follower.removal()).await?;
            return Ok(None);
        }
        self.remember_follower(caller, &follower).await?;
        Ok(Some(follower))
    }

    /// Keeps a follower's reports on the `running` drains. Returns the drains that it has confirmed.
    pub fn note_reports(
        &self,
        follower: &FollowerRecord,
        reports: Vec<DrainReport>,
        running: &BTreeSet<Revision>,
    ) -> BTreeSet<Revision> {
        self.followers.note(follower, reports, running, wall_time())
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
        let mut of_account = FollowerRecord::all(&self.link_state());
        of_account.retain(|known| known.account == follower.account);
        match of_account.iter().find(|known| known.site == follower.site) {
            Some(known) if !known.is_outdated(follower, wall_time()) => Ok(()),
            None if of_account.len() >= MAX_FOLLOWERS_OF_ACCOUNT => Err(ApiError::conflict(format!(
                "{MAX_FOLLOWERS_OF_ACCOUNT} sites follow this one with the same token; give each site its own"
            ))),
            _ => self.write_follower(caller, follower.save()).await,
        }
    }

    async fn write_follower(&self, caller: &Caller, write: RecordWrite) -> ApiResult<()> {
        // The state rejects only the removal of a record that is gone, which a repeated request causes.
        let _ = self
            .kernel
            .commit_unaudited(caller, CommandAction::WriteRecord(write))
            .await?;
        Ok(())
    }

    /// Makes drains no longer wait for a site that followed this one.
    pub async fn forget_follower(
        self: &Arc<Self>,
        caller: &Caller,
        request: ForgetFollower,
    ) -> ApiResult<ForgottenFollower> {
        let followers = FollowerRecord::all(&self.link_state());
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
        let revision = self.kernel.commit(caller, note, record_change(removals)).await??;
        Ok(ForgottenFollower {
            name: request.name,
            revision,
        })
    }

    /// The sites that follow this one.
    pub(crate) async fn describe_followers(&self, caller: &Caller) -> Vec<SiteFollower> {
        let followers = FollowerRecord::all(&self.link_state());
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
    pub async fn observe_followers(&self, drain: &AwaitedDrain) -> Vec<FollowerDrain> {
        let mut followers = FollowerRecord::all(&self.link_state());
        followers.retain(|follower| follower.may_hold_copies(drain));
        if followers.is_empty() {
            return Vec::new();
        }
        // A report that only a silent member has is missing, so the drain keeps waiting for that follower.
        let answers = self.kernel.members().ask(&FollowersQuery(Some(drain.revision))).await;
        let heard = Vec::from_iter(answers.partial().flatten());
        let now = wall_time();
        followers.iter().map(|one| evaluate(one, drain, &heard, now)).collect()
    }

    /// Forgets the followers whose copies must have expired by now.
    pub(crate) fn forget_abandoned_followers(&self, system: &SystemCaller, now: Timestamp) {
        let followers = FollowerRecord::all(&self.link_state());
        self.followers.retain(&followers);
        if self.kernel.members().own_status().leading_for < Some(LEADER_GRACE) || !self.kernel.members().has_quorum() {
            return;
        }
        for follower in followers.iter().filter(|follower| follower.is_abandoned(now)) {
            tracing::info!(site = %follower.site, "a follower has stopped asking; drains no longer wait for it");
            system.submit(CommandAction::WriteRecord(follower.removal()));
        }
    }
}
