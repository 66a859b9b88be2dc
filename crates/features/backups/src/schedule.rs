//! Decides when a backup is due, what its file is called, and which files expire. Touches neither clock nor disk.

use std::time::Duration;

use chrono::{DateTime, NaiveDateTime};
use orana_core::Timestamp;

const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
const ENCRYPTED_SUFFIX: &str = ".age";

/// Zero if a backup is due. However long the server was stopped, one backup makes up for it. A backup from the
/// future means that the clock was set back; waiting for that time would skip backups.
pub(crate) fn time_until_due(latest: Option<Timestamp>, interval: Duration, now: Timestamp) -> Duration {
    match latest.and_then(|latest| now.checked_duration_since(latest)) {
        Some(age) => interval.saturating_sub(age),
        None => Duration::ZERO,
    }
}

/// The time comes first, so that `ls` sorts by it. The id of the member keeps members apart that share a directory,
/// and keeps a server with new, empty data from deleting the backups of the old ones.
pub(crate) fn file_name(member: &str, created: Timestamp, is_encrypted: bool) -> String {
    let time = DateTime::from_timestamp_millis(created.as_millis()).unwrap_or_default();
    let suffix = if is_encrypted { ENCRYPTED_SUFFIX } else { "" };
    format!("orana-{}-{member}.backup{suffix}", time.format(TIME_FORMAT))
}

/// The time in a name that [`file_name`] gives to a backup of this member. `None` for each other file.
pub(crate) fn time_of(name: &str, member: &str) -> Option<Timestamp> {
    let (time, _) = name.strip_prefix("orana-")?.split_once('-')?;
    let time = NaiveDateTime::parse_from_str(time, TIME_FORMAT).ok()?;
    let created = Timestamp::from_millis(time.and_utc().timestamp_millis());
    (file_name(member, created, name.ends_with(ENCRYPTED_SUFFIX)) == name).then_some(created)
}

/// The files to delete, so that `keep` backups of this member remain, with the one that was just `written`. Files
/// with a later time neither count nor expire: the clock was or is wrong, and either side may be the valuable one.
pub(crate) fn expired<'n>(names: &'n [String], member: &str, written: &str, keep: usize) -> Vec<&'n str> {
    let others = names.iter().map(String::as_str).filter(|name| *name != written);
    let mut own: Vec<(Timestamp, &str)> = others.filter_map(|name| Some((time_of(name, member)?, name))).collect();
    let now = time_of(written, member);
    own.retain(|(time, _)| Some(*time) <= now);
    own.sort_unstable();
    own.truncate(own.len().saturating_sub(keep.saturating_sub(1)));
    own.into_iter().map(|(_, name)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_hour(hour: i64) -> Timestamp {
        Timestamp::from_secs(hour * 3600)
    }

    #[test]
    fn a_backup_is_due_one_interval_after_the_latest_one() {
        let now = at_hour(100);
        let cases = [
            ("the first start", None, 0),
            ("just written", Some(now), 6),
            ("a restart", Some(now - Duration::from_hours(4)), 2),
            ("on time", Some(now - Duration::from_hours(6)), 0),
            ("a long stop", Some(now - Duration::from_hours(60)), 0),
            ("the clock was set back", Some(now + Duration::from_hours(1)), 0),
        ];
        for (case, latest, hours) in cases {
            let remaining = time_until_due(latest, Duration::from_secs(6 * 3600), now);
            assert_eq!(remaining, Duration::from_secs(hours * 3600), "{case}");
        }
    }

    #[test]
    fn only_the_exact_names_of_this_member_are_its_backups() {
        let cases = [
            ("orana-19700101T010000Z-a1.backup", Some(at_hour(1))),
            ("orana-19700101T010000Z-a1.backup.age", Some(at_hour(1))),
            ("orana-19700101T010000Z-b2.backup", None),
            ("orana-19700101T010000Z-a1.backup.keep", None),
            ("orana-19700101T010000Z-copy-a1.backup", None),
            ("orana-before-a1.backup", None),
            ("registry.backup", None),
        ];
        for (name, expected) in cases {
            assert_eq!(time_of(name, "a1"), expected, "{name}");
        }
    }

    #[test]
    fn the_oldest_own_files_expire_and_those_of_a_later_time_do_not_count() {
        let name = |hour| file_name("a1", at_hour(hour), hour == 2);
        let names = [name(3), name(1), file_name("b2", at_hour(0), false), name(4), name(2)];
        let cases: [(i64, usize, &[i64]); 7] = [
            (4, 9, &[]),
            (4, 4, &[]),
            (4, 2, &[1, 2]),
            (4, 1, &[1, 2, 3]),
            (1, 1, &[]),
            (2, 2, &[]),
            (3, 2, &[1]),
        ];
        for (written, keep, hours) in cases {
            let expected: Vec<String> = hours.iter().map(|hour| name(*hour)).collect();
            assert_eq!(expired(&names, "a1", &name(written), keep), expected);
        }
    }
}
