//! The entries of one category hash as of the last read: which are alive, when the next one expires, and
//! which are invalid. Parsed URLs are reused from one read to the next and found by a keyed hash of
//! their text. It knows no connection.

use std::collections::HashSet;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::Arc;

use indexmap::IndexMap;
use orana_core::{ServiceUrl, UrlPool};
use orana_wire::redis::{EntryError, EntryExpiry, RegistryEntry};
use redis::Value;

use super::failure::{error_code, error_text};
use crate::backend::watch_list::SourceList;
use crate::snapshot::SkippedEntries;

/// Maximum number of bytes of an invalid entry that are quoted.
const MAX_EXCERPT_BYTES: usize = 80;

/// The entries of a category, in the order in which they were first seen.
pub(super) struct RedisCategoryList {
    entries: IndexMap<u128, ListedEntry>,
    hashers: [RandomState; 2],
    /// Interns the common parts of URLs.
    pool: Arc<UrlPool>,
    /// The URLs of the last call, until an entry is added or removed.
    urls: Option<Arc<[ServiceUrl]>>,
    skipped: SkippedEntries,
    next_expiry: Option<i64>,
}

struct ListedEntry {
    url: ServiceUrl,
    /// Hash of the parsed URL. A URL with two spellings is listed once.
    url_hash: u128,
    /// Whether it had not expired at the last read.
    alive: bool,
}

impl RedisCategoryList {
    pub(super) fn new(pool: Arc<UrlPool>) -> RedisCategoryList {
        RedisCategoryList {
            entries: IndexMap::new(),
            hashers: [RandomState::new(), RandomState::new()],
            pool,
            urls: None,
            skipped: SkippedEntries::default(),
            next_expiry: None,
        }
    }

    /// Applies the reply of `HGETALL` at the server's time `now`. Returns whether the list or the
    /// skipped entries have changed. A key that is not a hash counts as an empty list with one skipped
    /// entry.
    ///
    /// # Errors
    /// The server's error text if it did not return the fields. The list is unchanged then.
    pub(super) fn update(&mut self, reply: &Value, now: i64) -> Result<bool, String> {
        let mut skipped = SkippedEntries::default();
        let fields = match (reply, error_text(reply)) {
            (Value::Array(fields), _) => fields.as_slice(),
            (_, Some(text)) if error_code(&text) == "WRONGTYPE" => {
                skipped.add(|| "the key is not a hash".to_owned());
                &[]
            }
            (_, Some(text)) => return Err(text),
            (_, None) => return Err("the reply is not a list of fields".to_owned()),
        };
        let mut changed = false;
        let mut present = HashSet::with_capacity(fields.len() / 2);
        self.next_expiry = None;
        for pair in fields.as_chunks::<2>().0 {
            let [Value::BulkString(field), Value::BulkString(value)] = pair else {
                skipped.add(|| "an entry that is not text".to_owned());
                continue;
            };
            if field.len() > ServiceUrl::MAX_BYTES {
                skipped.add(|| {
                    format!(
                        "an entry of {} bytes; the limit is {}",
                        field.len(),
                        ServiceUrl::MAX_BYTES
                    )
                });
                continue;
            }
            match self.update_entry(field, value, now) {
                Ok((hash, expiry, entry_changed)) => {
                    present.insert(hash);
                    changed |= entry_changed;
                    if let EntryExpiry::At(time) = expiry
                        && time >= now
                    {
                        self.next_expiry = Some(self.next_expiry.map_or(time, |next| next.min(time)));
                    }
                }
                Err(error) => skipped.add(|| describe_invalid_entry(field, &error)),
            }
        }
        self.entries.retain(|hash, entry| {
            let stays = present.contains(hash);
            changed |= !stays && entry.alive;
            stays
        });
        if changed {
            self.urls = None;
        }
        changed |= skipped != self.skipped;
        self.skipped = skipped;
        Ok(changed)
    }

    /// Applies one field. Returns its hash, its expiry and whether it became alive or expired.
    fn update_entry(&mut self, field: &[u8], value: &[u8], now: i64) -> Result<(u128, EntryExpiry, bool), EntryError> {
        let hash = self.hash(field);
        if let Some(entry) = self.entries.get_mut(&hash) {
            let expiry = EntryExpiry::of(&entry.url, value)?;
            let alive = !expiry.has_passed(now);
            let changed = entry.alive != alive;
            entry.alive = alive;
            return Ok((hash, expiry, changed));
        }
        let RegistryEntry { url, expiry } = RegistryEntry::read(field, value, &self.pool)?;
        let alive = !expiry.has_passed(now);
        let url_hash = self.hash(&url);
        self.entries.insert(hash, ListedEntry { url, url_hash, alive });
        Ok((hash, expiry, alive))
    }

    /// The server's time at which the next entry expires.
    pub(super) fn next_expiry(&self) -> Option<i64> {
        self.next_expiry
    }

    fn hash<T: Hash + ?Sized>(&self, value: &T) -> u128 {
        let [first, second] = &self.hashers;
        u128::from(first.hash_one(value)) << 64 | u128::from(second.hash_one(value))
    }
}

impl SourceList<Arc<str>> for RedisCategoryList {
    /// Whether there is a live or a skipped entry.
    fn exists(&self) -> bool {
        self.skipped.count > 0 || self.entries.values().any(|entry| entry.alive)
    }

    /// The URLs of the live entries, without duplicates.
    fn urls(&mut self) -> Arc<[ServiceUrl]> {
        if let Some(urls) = &self.urls {
            return Arc::clone(urls);
        }
        let mut seen = HashSet::with_capacity(self.entries.len());
        let alive = self.entries.values().filter(|entry| entry.alive);
        let urls: Arc<[ServiceUrl]> = alive
            .filter(|entry| seen.insert(entry.url_hash))
            .map(|entry| entry.url.clone())
            .collect();
        self.urls = Some(Arc::clone(&urls));
        urls
    }

    fn add_skipped(&self, key: &Arc<str>, skipped: &mut SkippedEntries) {
        if let (None, Some(reason)) = (&skipped.first, &self.skipped.first) {
            skipped.first = Some(format!("{key}: {reason}").into());
        }
        skipped.count += self.skipped.count;
    }
}

/// Quotes the start of an invalid entry with the reason.
fn describe_invalid_entry(field: &[u8], error: &EntryError) -> String {
    let text = String::from_utf8_lossy(field.get(..MAX_EXCERPT_BYTES).unwrap_or(field));
    let ellipsis = if field.len() > MAX_EXCERPT_BYTES { "…" } else { "" };
    format!("`{}{ellipsis}`: {error}", text.trim_end_matches('\u{fffd}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: impl Into<Vec<u8>>) -> Value {
        Value::BulkString(text.into())
    }

    fn url(port: u16) -> String {
        format!("dubbo://10.0.0.1:{port}/com.a.B?side=provider")
    }

    fn fields(entries: &[(&str, &str)]) -> Value {
        Value::Array(
            entries
                .iter()
                .flat_map(|(field, value)| [text(*field), text(*value)])
                .collect(),
        )
    }

    fn ports(list: &mut RedisCategoryList) -> Vec<u16> {
        list.urls().iter().filter_map(ServiceUrl::port).collect()
    }

    fn list() -> RedisCategoryList {
        RedisCategoryList::new(Arc::default())
    }

    #[test]
    fn an_entry_is_listed_until_it_expires() {
        let mut list = list();
        let (one, two) = (url(1), url(2));
        let read = fields(&[(&one, "1000"), (&two, "2000")]);
        assert_eq!(list.update(&read, 1000), Ok(true));
        assert_eq!((ports(&mut list), list.next_expiry()), (vec![1, 2], Some(1000)));
        assert_eq!(list.update(&read, 1001), Ok(true));
        assert_eq!((ports(&mut list), list.next_expiry()), (vec![2], Some(2000)));
        // After a renewal it is listed again, in its old position.
        assert_eq!(list.update(&fields(&[(&one, "3000"), (&two, "2000")]), 1002), Ok(true));
        assert_eq!((ports(&mut list), list.next_expiry()), (vec![1, 2], Some(2000)));
        assert_eq!(list.update(&read, 9999), Ok(true));
        assert_eq!((ports(&mut list), list.next_expiry()), (vec![], None));
        assert!(!list.exists());
    }

    #[test]
    fn a_removal_is_a_change_and_a_renewal_is_not() {
        let mut list = list();
        let one = url(1);
        assert_eq!(list.update(&fields(&[(&one, "1000")]), 1), Ok(true));
        let before = list.urls();
        assert_eq!(list.update(&fields(&[(&one, "2000")]), 900), Ok(false));
        assert!(Arc::ptr_eq(&before, &list.urls()));
        assert_eq!(list.next_expiry(), Some(2000));
        assert_eq!(list.update(&fields(&[]), 901), Ok(true));
        assert_eq!(list.update(&fields(&[]), 902), Ok(false));
    }

    #[test]
    fn invalid_entries_are_skipped_and_the_others_listed() {
        let mut list = list();
        let reply = Value::Array(vec![
            text("lock"),
            text("1"),
            text(url(1)),
            text("9"),
            text(vec![b'x'; 1_048_576]),
            text("9"),
            text(url(2)),
            text("soon"),
            text(vec![0xff; 200]),
            text("9"),
            text(format!("{}&dynamic=false", url(3))),
            text(vec![b'x'; 300_000]),
        ]);
        assert_eq!(list.update(&reply, 5), Ok(true));
        assert_eq!(ports(&mut list), [1, 3]);
        let mut skipped = SkippedEntries::default();
        list.add_skipped(&"/dubbo/com.a.B/providers".into(), &mut skipped);
        assert_eq!(skipped.count, 4);
        let first = skipped.first.unwrap();
        assert!(first.starts_with("/dubbo/com.a.B/providers: `lock`: "), "{first}");
        assert_eq!(list.update(&reply, 5), Ok(false));
    }

    #[test]
    fn a_key_of_another_type_is_an_empty_list_with_one_skipped_entry() {
        let mut list = list();
        assert_eq!(list.update(&fields(&[(&url(1), "9")]), 5), Ok(true));
        let wrong = redis::parse_redis_value(b"-WRONGTYPE Operation against a key\r\n").unwrap();
        assert_eq!(list.update(&wrong, 5), Ok(true));
        assert!(ports(&mut list).is_empty());
        assert_eq!(list.skipped.count, 1);
        assert_eq!(list.update(&wrong, 5), Ok(false));
    }

    #[test]
    fn a_failed_read_changes_nothing() {
        let mut list = list();
        assert_eq!(list.update(&fields(&[(&url(1), "9")]), 5), Ok(true));
        let rejection = redis::parse_redis_value(b"-NOPERM no\r\n").unwrap();
        assert_eq!(list.update(&rejection, 5), Err("NOPERM no".to_owned()));
        assert!(list.update(&Value::Int(5), 5).is_err());
        assert_eq!(ports(&mut list), [1]);
    }
}
