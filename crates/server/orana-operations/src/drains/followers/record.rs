//! The sites that follow this one, as the state stores them: `site-followers / NAME@ACCOUNT`. Any reader can claim
//! a name, so the account is a part of the identity.

use std::time::Duration;

use orana_core::Timestamp;
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, State};
use serde::{Deserialize, Serialize};

use super::MAX_KEEP;

/// A follower that goes on asking gets its record written again after this time.
const REFRESH_INTERVAL: Duration = Duration::from_mins(5);
/// Covers the wait of a question, and clocks that differ.
const FORGET_MARGIN: Duration = Duration::from_secs(60);

/// The stored part of a [`FollowerRecord`].
#[derive(Serialize, Deserialize)]
struct FollowerSettings {
    keep: Duration,
}

impl Record for FollowerSettings {
    const AREA: Area = Area::SiteFollowers;
    const VERSION: u8 = 1;
}

/// A site that links to this one.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct FollowerRecord {
    pub(super) site: String,
    /// Empty for an anonymous follower.
    pub(super) account: String,
    /// How long it keeps its copies after the last answer.
    pub(super) keep: Duration,
    pub(super) written_at: Timestamp,
}

impl FollowerRecord {
    /// A follower whose record is corrupted may keep its copies for the longest time.
    fn decode(record: RecordRef<'_>) -> FollowerRecord {
        let (site, account) = record.name.split_once('@').unwrap_or((record.name, ""));
        let settings = FollowerSettings::from_bytes(&[record.name], record.data);
        FollowerRecord {
            site: site.to_owned(),
            account: account.to_owned(),
            keep: settings.map_or(MAX_KEEP, |settings| settings.keep).min(MAX_KEEP),
            written_at: record.changed_at,
        }
    }

    /// Sorted by site and account.
    pub(super) fn all(state: &State) -> Vec<FollowerRecord> {
        let mut followers: Vec<_> = state
            .records(Area::SiteFollowers, &[])
            .map(FollowerRecord::decode)
            .collect();
        followers.sort_by(|one, other| (&one.site, &one.account).cmp(&(&other.site, &other.account)));
        followers
    }

    /// The name of its record.
    pub(super) fn id(&self) -> String {
        format!("{}@{}", self.site, self.account)
    }

    pub(super) fn save(&self) -> RecordWrite {
        FollowerSettings { keep: self.keep }.put(&[&self.id()])
    }

    pub(super) fn removal(&self) -> RecordWrite {
        FollowerSettings::delete(&[&self.id()])
    }

    /// Whether a question of the follower at `now` must write the record again.
    pub(super) fn is_outdated(&self, keep: Duration, now: Timestamp) -> bool {
        self.keep != keep || now >= self.written_at + REFRESH_INTERVAL
    }

    /// Whether the follower has been silent for so long that its copies must have gone.
    pub(super) fn is_abandoned(&self, now: Timestamp) -> bool {
        now > self.written_at + REFRESH_INTERVAL + self.keep + FORGET_MARGIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_written_seldom_and_outlives_the_copies_of_its_follower() {
        let keep = Duration::from_secs(600);
        let record = FollowerRecord {
            site: "west".to_owned(),
            account: String::new(),
            keep,
            written_at: Timestamp::UNIX_EPOCH,
        };
        for (now, is_outdated, is_abandoned) in [
            (299_999, false, false),
            (300_000, true, false),
            (960_000, true, false),
            (960_001, true, true),
        ] {
            let now = Timestamp::from_millis(now);
            assert_eq!(record.is_outdated(keep, now), is_outdated, "at {now}");
            assert_eq!(record.is_abandoned(now), is_abandoned, "at {now}");
        }
        assert!(record.is_outdated(keep * 2, Timestamp::from_millis(1)));
    }
}
