//! The sites that follow this one, as the state stores them: `site-followers / NAME@ACCOUNT`. Any reader can claim
//! a name, so the account is a part of the identity.

use std::time::Duration;

use orana_access::AccessScopes;
use orana_core::Timestamp;
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, State};
use serde::{Deserialize, Serialize};

use super::AwaitedDrain;
use crate::settings::MAX_KEEP;

/// A follower that goes on asking gets its record written again after this time.
const REFRESH_INTERVAL: Duration = Duration::from_mins(5);
/// Covers the wait of a question, and clocks that differ.
const FORGET_MARGIN: Duration = Duration::from_secs(60);

/// The stored part of a [`FollowerRecord`].
#[derive(Serialize, Deserialize)]
struct FollowerSettings {
    keep: Duration,
    scopes: Vec<AccessScopes>,
}

impl Record for FollowerSettings {
    const AREA: Area = Area::SiteFollowers;
    const VERSION: u8 = 2;
}

/// A site that links to this one.
#[derive(Clone, Debug, PartialEq)]
pub struct FollowerRecord {
    pub(crate) site: String,
    /// Empty for an anonymous follower.
    pub(crate) account: String,
    /// How long it keeps its copies after the last answer.
    pub(crate) keep: Duration,
    /// The scopes of each binding with which its account can read the offer.
    pub(crate) scopes: Vec<AccessScopes>,
    pub(crate) written_at: Timestamp,
}

impl FollowerRecord {
    /// A follower whose record is corrupted may keep copies of everything for the longest time.
    fn decode(record: RecordRef<'_>) -> FollowerRecord {
        let (site, account) = record.name.split_once('@').unwrap_or((record.name, ""));
        let settings = FollowerSettings::from_bytes(&[record.name], record.data);
        let settings = settings.unwrap_or_else(|_| FollowerSettings {
            keep: MAX_KEEP,
            scopes: vec![AccessScopes::default()],
        });
        FollowerRecord {
            site: site.to_owned(),
            account: account.to_owned(),
            keep: settings.keep.min(MAX_KEEP),
            scopes: settings.scopes,
            written_at: record.changed_at,
        }
    }

    /// Sorted by site and account.
    pub(crate) fn all(state: &State) -> Vec<FollowerRecord> {
        let mut followers: Vec<_> = state
            .records(Area::SiteFollowers, &[])
            .map(FollowerRecord::decode)
            .collect();
        followers.sort_by(|one, other| (&one.site, &one.account).cmp(&(&other.site, &other.account)));
        followers
    }

    /// The name of its record.
    pub(crate) fn id(&self) -> String {
        format!("{}@{}", self.site, self.account)
    }

    pub(crate) fn save(&self) -> RecordWrite {
        let settings = FollowerSettings {
            keep: self.keep,
            scopes: self.scopes.clone(),
        };
        settings.put(&[&self.id()])
    }

    pub(crate) fn removal(&self) -> RecordWrite {
        FollowerSettings::delete(&[&self.id()])
    }

    /// Whether the follower can have a copy of a drained instance. A drain waits for no other follower, so an account
    /// cannot delay the drains outside its scopes by claiming to be a site.
    pub(crate) fn may_hold_copies(&self, drain: &AwaitedDrain) -> bool {
        let mut directories = drain.directories.iter();
        directories.any(|directory| {
            let mut scopes = self.scopes.iter();
            scopes.any(|scopes| scopes.permit_reading(&directory.namespace, &directory.path))
        })
    }

    /// Whether a request of the follower at `now` must write the record again.
    pub(crate) fn is_outdated(&self, current: &FollowerRecord, now: Timestamp) -> bool {
        self.keep != current.keep || self.scopes != current.scopes || now >= self.written_at + REFRESH_INTERVAL
    }

    /// Whether the follower has been silent for so long that its copies must have gone.
    pub(crate) fn is_abandoned(&self, now: Timestamp) -> bool {
        now > self.written_at + REFRESH_INTERVAL + self.keep + FORGET_MARGIN
    }
}

#[cfg(test)]
mod tests {
    use orana_state::ServiceDirectory;

    use super::*;

    #[test]
    fn a_record_is_written_seldom_and_outlives_the_copies_of_its_follower() {
        let keep = Duration::from_secs(600);
        let record = FollowerRecord {
            site: "west".to_owned(),
            account: String::new(),
            keep,
            scopes: Vec::new(),
            written_at: Timestamp::UNIX_EPOCH,
        };
        for (now, is_outdated, is_abandoned) in [
            (299_999, false, false),
            (300_000, true, false),
            (960_000, true, false),
            (960_001, true, true),
        ] {
            let now = Timestamp::from_millis(now);
            assert_eq!(record.is_outdated(&record, now), is_outdated, "at {now}");
            assert_eq!(record.is_abandoned(now), is_abandoned, "at {now}");
        }
        let changed = FollowerRecord {
            keep: keep * 2,
            ..record.clone()
        };
        assert!(record.is_outdated(&changed, Timestamp::from_millis(1)));
    }

    #[test]
    fn a_drain_waits_only_for_followers_that_can_read_one_of_its_services() {
        let drain = AwaitedDrain {
            directories: vec![
                ServiceDirectory::public("/services/shop"),
                ServiceDirectory::public("/services/cart"),
            ],
            ..AwaitedDrain::default()
        };
        let parse = |binding: &str| {
            let texts: Vec<String> = binding.split_whitespace().map(str::to_owned).collect();
            AccessScopes::parse(&texts).unwrap()
        };
        for (case, bindings, expected) in [
            ("a binding without scopes", vec![""], true),
            ("one of the services", vec!["read:cart"], true),
            ("one of two bindings", vec!["bank", "shop"], true),
            ("another service", vec!["bank"], false),
            ("another namespace", vec!["namespace:dev shop"], false),
            ("no binding", vec![], false),
        ] {
            let follower = FollowerRecord {
                site: "west".to_owned(),
                account: "west".to_owned(),
                keep: MAX_KEEP,
                scopes: bindings.into_iter().map(parse).collect(),
                written_at: Timestamp::UNIX_EPOCH,
            };
            assert_eq!(follower.may_hold_copies(&drain), expected, "{case}");
        }
    }
}
