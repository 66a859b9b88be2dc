//! What the followers have reported to this member, and what follows from it for a drain. The reports stay in
//! memory: a member that lacks one asks the follower again.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use orana_api::site_drains::{DrainReport, FollowerDrain, FollowerDrainState};
use orana_core::{Revision, Timestamp};
use orana_kernel::paging::MAX_LISTED;
use orana_member::panic_policy::Mutex;
use orana_member::{MemberQuery, QueryEncoding};
use serde::{Deserialize, Serialize};

use super::AwaitedDrain;
use super::record::FollowerRecord;
use crate::printable;

/// A follower that has an open drain reports several times in each second.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// An answer from before the drain can be on its way to the follower for this time.
const MAX_TRANSIT_TIME: Duration = Duration::from_secs(5);
const MAX_CONSUMERS: usize = 10_000_000;

/// By the id of the follower.
#[derive(Default)]
pub(crate) struct FollowerContacts(Mutex<HashMap<String, FollowerContact>>);

#[derive(Default)]
struct FollowerContact {
    last_contact_at: Timestamp,
    /// By the revision of the drain.
    reports: HashMap<Revision, DrainReport>,
}

/// What one member has heard from one follower.
#[derive(Serialize, Deserialize)]
pub(crate) struct HeardFollower {
    pub(crate) id: String,
    /// The clocks of the members can differ, so this is no point in time.
    silent_ms: u64,
    report: Option<DrainReport>,
}

/// Asks a member which followers it has heard from, with their reports on the drain that has this revision.
#[derive(Serialize, Deserialize)]
pub(crate) struct FollowersQuery(pub(crate) Option<Revision>);

impl MemberQuery for FollowersQuery {
    const NAME: &'static str = "site-followers";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Vec<HeardFollower>;
}

impl HeardFollower {
    /// The time since the member last heard from the follower.
    pub(crate) fn silence(&self) -> Duration {
        Duration::from_millis(self.silent_ms)
    }
}

/// Another site has written all of it.
fn within_limits(site: &str, mut report: DrainReport) -> DrainReport {
    let consumers = &mut report.consumers;
    consumers.total = consumers.total.min(MAX_CONSUMERS);
    consumers.notified = consumers.notified.min(consumers.total);
    consumers.missing = consumers.missing.iter().take(MAX_LISTED).cloned().collect();
    for consumer in &mut consumers.missing {
        consumer.client = printable(&consumer.client);
        consumer.application = consumer.application.as_ref().map(printable);
        consumer.site = Some(site.to_owned());
    }
    let services = report.without_provider.iter().take(MAX_LISTED);
    report.without_provider = services.map(printable).collect();
    report
}

impl FollowerContacts {
    /// Keeps the reports on the drains in `running`. Returns the drains that the follower has confirmed.
    pub(crate) fn note(
        &self,
        follower: &FollowerRecord,
        reports: Vec<DrainReport>,
        running: &BTreeSet<Revision>,
        now: Timestamp,
    ) -> BTreeSet<Revision> {
        let mut contacts = self.0.lock();
        let contact = contacts.entry(follower.id()).or_default();
        contact.last_contact_at = now;
        contact.reports.retain(|revision, _| running.contains(revision));
        for report in reports.into_iter().filter(|one| running.contains(&one.revision)) {
            let report = within_limits(&follower.site, report);
            contact.reports.insert(report.revision, report);
        }
        let confirmed = contact.reports.values().filter(|report| report.is_notified);
        confirmed.map(|report| report.revision).collect()
    }

    /// Each follower, with its report on the drain with this revision.
    pub(crate) fn heard(&self, drain: Option<Revision>, now: Timestamp) -> Vec<HeardFollower> {
        let describe = |(id, contact): (&String, &FollowerContact)| HeardFollower {
            id: id.clone(),
            silent_ms: (now - contact.last_contact_at).as_millis() as u64,
            report: drain.and_then(|revision| contact.reports.get(&revision).cloned()),
        };
        self.0.lock().iter().map(describe).collect()
    }

    /// Forgets all other followers.
    pub(crate) fn retain(&self, followers: &[FollowerRecord]) {
        let ids: BTreeSet<String> = followers.iter().map(FollowerRecord::id).collect();
        self.0.lock().retain(|id, _| ids.contains(id));
    }
}

/// How far a drain is at a follower. `heard` has the answers of all members.
pub(crate) fn evaluate(
    follower: &FollowerRecord,
    drain: &AwaitedDrain,
    heard: &[HeardFollower],
    now: Timestamp,
) -> FollowerDrain {
    let id = follower.id();
    let own = heard.iter().filter(|one| one.id == id);
    let reports = own.filter_map(|one| Some((one.report.as_ref()?, one.silence())));
    // A confirmation stays true. Of the other reports, the newest one counts.
    let best = reports.min_by_key(|(report, silence)| (!report.is_notified, *silence));
    let silence = best.map_or(now - drain.at, |(_, silence)| silence);
    let report = best.map(|(report, _)| report);
    // Either the follower has read the list without the instance by then, or its copies have expired. Its consumers
    // that poll need about as long to notice that as to apply a list.
    let waits_until = drain.at + MAX_TRANSIT_TIME + follower.keep + drain.apply_time;
    let state = if report.is_some_and(|report| report.is_unverified) {
        FollowerDrainState::Unverified
    } else if report.is_some_and(|report| report.is_notified) {
        FollowerDrainState::Notified
    } else if now >= waits_until {
        FollowerDrainState::Expired
    } else if silence > RESPONSE_TIMEOUT {
        FollowerDrainState::NoResponse
    } else {
        FollowerDrainState::Notifying
    };
    FollowerDrain {
        site: follower.site.clone(),
        state,
        consumers: report.map(|report| report.consumers.clone()).unwrap_or_default(),
        waits_until,
        without_provider: report.map(|report| report.without_provider.clone()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use orana_api::drains::DrainConsumers;
    use orana_api::site_drains::FollowerDrainState::{Expired, NoResponse, Notified, Notifying};

    use super::*;

    const DRAIN: Revision = Revision(10);

    fn west(account: &str) -> FollowerRecord {
        FollowerRecord {
            site: "west".to_owned(),
            account: account.to_owned(),
            keep: Duration::from_secs(60),
            scopes: Vec::new(),
            written_at: Timestamp::UNIX_EPOCH,
        }
    }

    fn report(revision: Revision, is_notified: bool) -> DrainReport {
        DrainReport {
            is_unverified: false,
            revision,
            is_notified,
            consumers: DrainConsumers::default(),
            without_provider: Vec::new(),
        }
    }

    /// Each report is an account, its time, and whether it confirms. Each reaches another member.
    #[test]
    fn a_drain_waits_until_a_follower_confirms_or_its_copies_must_have_gone() {
        for (reports, now, expected) in [
            (&[][..], 100, Notifying),
            (&[], 5_001, NoResponse),
            (&[], 64_999, NoResponse),
            (&[], 65_000, Expired),
            (&[("own", 9_000, false)], 10_000, Notifying),
            (&[("own", 1_000, false)], 10_000, NoResponse),
            (&[("own", 1_000, false), ("own", 9_000, false)], 10_000, Notifying),
            (&[("own", 65_000, false)], 65_000, Expired),
            (&[("own", 1_000, true), ("own", 9_000, false)], 99_000, Notified),
            (&[("other", 9_000, true)], 10_000, NoResponse),
        ] {
            let now = Timestamp::from_millis(now);
            let mut heard = Vec::new();
            for &(account, at, is_notified) in reports {
                let at = Timestamp::from_millis(at);
                let member = FollowerContacts::default();
                member.note(&west(account), vec![report(DRAIN, is_notified)], &[DRAIN].into(), at);
                heard.extend(member.heard(Some(DRAIN), now));
            }
            let evaluated = evaluate(&west("own"), &AwaitedDrain::default(), &heard, now);
            assert_eq!(evaluated.state, expected, "{reports:?} at {now}");
        }
    }

    #[test]
    fn a_member_keeps_only_bounded_reports_on_running_drains() {
        let contacts = FollowerContacts::default();
        let mut large = report(DRAIN, true);
        large.consumers.notified = usize::MAX;
        large.without_provider = vec!["\x1b".repeat(10_000); 100];
        let confirmed = contacts.note(
            &west(""),
            vec![large, report(DRAIN.next(), true)],
            &[DRAIN].into(),
            Timestamp::UNIX_EPOCH,
        );
        assert_eq!(confirmed, BTreeSet::from([DRAIN]));

        let kept = contacts
            .heard(Some(DRAIN), Timestamp::UNIX_EPOCH)
            .remove(0)
            .report
            .unwrap();
        assert_eq!((kept.consumers.notified, kept.without_provider.len()), (0, MAX_LISTED));
        assert!(kept.without_provider[0].len() < 3_000 && !kept.without_provider[0].contains('\x1b'));
        assert!(
            contacts
                .note(&west(""), Vec::new(), &BTreeSet::new(), Timestamp::UNIX_EPOCH)
                .is_empty()
        );
    }
}
