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
use orana_api::site_drains::{DrainedDirectory, FollowerDrain, OpenDrain, OpenDrains, ReportDrains};
use orana_catalog::Exception;
use orana_core::Revision;
use orana_kernel::fair_share::{Charge, truncate_fairly};
use orana_sites::AwaitedDrain;
use orana_state::{AccountId, ServiceDirectory};
use orana_transport::ApiResult;

use super::{DrainRecord, drain_sequence};
use crate::Deployments;

/// How long a follower's long poll waits for a new drain.
pub(super) const QUERY_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of drains that a follower tracks at once.
pub(super) const MAX_OPEN_DRAINS: usize = 256;
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Describes the parts of a drain that the caller may see, which never include the address.
fn describe_open_drain(drain: &DrainRecord, caller: &Caller) -> OpenDrain {
    let describe = |directory: &ServiceDirectory| DrainedDirectory {
        namespace: directory.namespace.clone(),
        path: directory.path.to_string(),
    };
    let directories = if drain.is_whole_site() {
        None
    } else {
        Some(drain.visible_directories(caller).map(describe).collect())
    };
    OpenDrain {
        revision: drain.revision,
        directories,
        skips_eureka: drain.skips_eureka,
    }
}

impl Deployments {
    /// Takes the reports of a site that follows this one, and tells it the drains that it has not confirmed.
    pub async fn report_drains(self: &Arc<Self>, caller: &Caller, request: ReportDrains) -> ApiResult<OpenDrains> {
        let Some(follower) = self.sites.admit_follower(caller, &request).await? else {
            return Ok(OpenDrains::default());
        };

        let reported: BTreeSet<Revision> = request.reports.iter().map(|report| report.revision).collect();
        let mut reports = request.reports;
        let deadline = Instant::now() + QUERY_TIMEOUT;
        loop {
            let records = self.kernel.unrestricted_records(Exception::FollowerDrains);
            let (sequence, mut drains) = (drain_sequence(&records), DrainRecord::all(&records).drains);
            drop(records);
            drains.retain(DrainRecord::concerns_followers);
            let running: BTreeSet<Revision> = drains.iter().map(|drain| drain.revision).collect();
            let confirmed = self
                .sites
                .note_reports(&follower, std::mem::take(&mut reports), &running);
            drains.retain(|drain| !confirmed.contains(&drain.revision));
            // Drains that the follower is still working on stay open.
            drains.sort_by_key(|drain| !reported.contains(&drain.revision));
            truncate_fairly(&mut drains, MAX_OPEN_DRAINS, |drain| {
                Charge::one(Some(AccountId::new(&drain.by)), "")
            });
            let mut open = OpenDrains::default();
            for drain in &drains {
                if reported.contains(&drain.revision) {
                    open.reported.push(drain.revision);
                } else {
                    open.new.push(describe_open_drain(drain, caller));
                }
            }
            if !drains.is_empty() || !self.wait_for_drain(caller, sequence, deadline).await {
                return Ok(open);
            }
        }
    }

    /// Returns whether a drain has started after `sequence`.
    async fn wait_for_drain(&self, caller: &Caller, sequence: Revision, deadline: Instant) -> bool {
        while Instant::now() < deadline && !self.kernel.is_stopping() {
            if drain_sequence(&self.kernel.records(caller)) != sequence {
                return true;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        false
    }

    /// How far each site that follows this one has got with a drain.
    pub(super) async fn observe_followers(&self, drain: &DrainRecord) -> Vec<FollowerDrain> {
        if !drain.concerns_followers() {
            return Vec::new();
        }
        let awaited = AwaitedDrain {
            revision: drain.revision,
            at: drain.at,
            apply_time: drain.apply_time(),
            directories: drain.awaited_directories().cloned().collect(),
        };
        self.sites.observe_followers(&awaited).await
    }
}
