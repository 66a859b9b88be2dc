//! The subscribers of a session, the watched keys with their texts, and the next requests. Makes the
//! decisions for `session.rs`. Does no I/O.
//!
//! The client listens to a key before it reads the text, so every later change is reported. After each
//! report it listens again, because a server may drop the listener together with a text (r-nacos does),
//! and then reads again. Only one read per key runs at a time, so a later read never returns older data.

use std::collections::{HashMap, VecDeque};

use orana_wire::nacos::config::{ConfigListenContext, NacosConfigKey};

use crate::backend::ReadySender;
use crate::config_center::{ConfigContent, ConfigSender};
use crate::error::{RegistryError, RegistryErrorKind};

/// The maximum number of keys per request.
const MAX_KEYS_PER_REQUEST: usize = 500;

/// All watches of one session.
#[derive(Default)]
pub(super) struct NacosConfigWatchList {
    keys: HashMap<NacosConfigKey, WatchedText>,
    /// The pending listen requests in their order: `true` to start, `false` to stop.
    pending_listens: VecDeque<(bool, NacosConfigKey)>,
}

/// The response to a read.
#[derive(Default, PartialEq)]
pub(super) struct QueriedText {
    pub(super) content: ConfigContent,
    pub(super) md5: String,
    /// Whether it comes from an Orana member without quorum.
    pub(super) is_provisional: bool,
}

struct WatchedText {
    subscribers: Vec<TextSubscriber>,
    /// The text and its MD5 checksum, after the first read.
    known: Option<QueriedText>,
    /// Whether a request to listen to the key is pending.
    listen_pending: bool,
    reading: bool,
    /// Whether to read again after the running read.
    read_again: bool,
}

struct TextSubscriber {
    sender: ConfigSender,
    ready: Option<ReadySender>,
}

/// What follows after a failed read.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RetryAction {
    /// Nothing.
    Nothing,
    /// Read again now.
    ReadNow,
    /// Read again after a delay.
    ReadLater,
}

impl NacosConfigWatchList {
    /// Adds a subscriber.
    pub(super) fn add_subscriber(&mut self, key: NacosConfigKey, sender: ConfigSender, ready: ReadySender) {
        let mut subscriber = TextSubscriber {
            sender,
            ready: Some(ready),
        };
        match self.keys.get_mut(&key) {
            Some(watched) => {
                if let Some(text) = &watched.known {
                    subscriber.send(text);
                }
                watched.subscribers.push(subscriber);
            }
            None => {
                self.pending_listens.push_back((true, key.clone()));
                let watched = WatchedText {
                    subscribers: vec![subscriber],
                    known: None,
                    listen_pending: true,
                    reading: false,
                    read_again: false,
                };
                self.keys.insert(key, watched);
            }
        }
    }

    /// Removes subscribers that have dropped their receiver, and keys without subscribers.
    pub(super) fn remove_closed(&mut self) {
        for watched in self.keys.values_mut() {
            watched.subscribers.retain(|subscriber| !subscriber.sender.is_closed());
        }
        self.remove_unused();
    }

    /// Returns the next listen request: whether to start or stop, and the keys. Consecutive keys of the
    /// same kind are combined.
    pub(super) fn next_listen(&mut self) -> Option<(bool, Vec<ConfigListenContext>)> {
        let (listen, _) = *self.pending_listens.front()?;
        let mut keys = Vec::new();
        while keys.len() < MAX_KEYS_PER_REQUEST
            && let Some((_, key)) = self.pending_listens.pop_front_if(|(next, _)| *next == listen)
        {
            if listen && let Some(watched) = self.keys.get_mut(&key) {
                watched.listen_pending = false;
            }
            keys.push(self.listen_entry(key));
        }
        Some((listen, keys))
    }

    /// All keys, for the review. The response names those whose text has changed.
    pub(super) fn listened_keys(&self) -> Vec<ConfigListenContext> {
        self.keys.keys().map(|key| self.listen_entry(key.clone())).collect()
    }

    /// The keys whose text no quorum has confirmed.
    pub(super) fn provisional_keys(&self) -> Vec<NacosConfigKey> {
        let is_provisional = |watched: &WatchedText| watched.known.as_ref().is_some_and(|text| text.is_provisional);
        let provisional = self.keys.iter().filter(|(_, watched)| is_provisional(watched));
        provisional.map(|(key, _)| key.clone()).collect()
    }

    /// The server reports a change: listen again, then read. Reports before the next listen request are
    /// combined with it.
    pub(super) fn text_changed(&mut self, key: &NacosConfigKey) {
        if let Some(watched) = self.keys.get_mut(key)
            && !std::mem::replace(&mut watched.listen_pending, true)
        {
            self.pending_listens.push_back((true, key.clone()));
        }
    }

    /// Whether to read a key now. During a read, another one follows after it.
    pub(super) fn begin_read(&mut self, key: &NacosConfigKey) -> bool {
        let Some(watched) = self.keys.get_mut(key) else {
            return false;
        };
        if watched.reading {
            watched.read_again = true;
            return false;
        }
        watched.reading = true;
        watched.read_again = false;
        true
    }

    /// Applies a text. Returns whether to read again at once.
    pub(super) fn text_read(&mut self, key: &NacosConfigKey, text: QueriedText) -> bool {
        let Some(watched) = self.keys.get_mut(key) else {
            return false;
        };
        let is_news = watched.known.as_ref() != Some(&text);
        for subscriber in &mut watched.subscribers {
            if is_news || subscriber.ready.is_some() {
                subscriber.send(&text);
            }
        }
        watched.known = Some(text);
        watched.reading = std::mem::take(&mut watched.read_again);
        watched.reading
    }

    /// A read or listen request has failed. Subscribers without a first update fail with `error`. The
    /// others keep their text, unless the client has no permission.
    pub(super) fn read_failed(&mut self, key: &NacosConfigKey, error: &RegistryError) -> RetryAction {
        let Some(watched) = self.keys.get_mut(key) else {
            return RetryAction::Nothing;
        };
        let rejected = error.kind() == RegistryErrorKind::Rejected;
        watched.subscribers.retain_mut(|subscriber| {
            if let Some(ready) = subscriber.ready.take() {
                // The caller may have stopped waiting.
                let _ = ready.send(Err(error.clone()));
                return false;
            }
            if rejected {
                subscriber.sender.send(Err(error.clone()));
            }
            !rejected
        });
        let again = std::mem::take(&mut watched.read_again);
        watched.reading = false;
        if watched.subscribers.is_empty() {
            self.remove_unused();
            return RetryAction::Nothing;
        }
        if again {
            watched.reading = true;
            return RetryAction::ReadNow;
        }
        RetryAction::ReadLater
    }

    fn listen_entry(&self, key: NacosConfigKey) -> ConfigListenContext {
        let known = self.keys.get(&key).and_then(|watched| watched.known.as_ref());
        let md5 = known.map(|text| text.md5.clone()).unwrap_or_default();
        ConfigListenContext { key, md5 }
    }

    fn remove_unused(&mut self) {
        let pending = &mut self.pending_listens;
        self.keys.retain(|key, watched| {
            let is_read = !watched.subscribers.is_empty();
            if !is_read {
                pending.push_back((false, key.clone()));
            }
            is_read
        });
    }
}

impl TextSubscriber {
    fn send(&mut self, text: &QueriedText) {
        self.sender.send_marked(Ok(text.content.clone()), text.is_provisional);
        if let Some(ready) = self.ready.take() {
            // The caller may have stopped waiting.
            let _ = ready.send(Ok(()));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;
    use crate::config_center::ConfigReceiver;

    fn key(id: &str) -> NacosConfigKey {
        NacosConfigKey {
            data_id: id.into(),
            group: "dubbo".into(),
            tenant: String::new(),
        }
    }

    fn text(content: &str, md5: &str) -> QueriedText {
        QueriedText {
            content: Some(content.into()),
            md5: md5.into(),
            is_provisional: false,
        }
    }

    fn subscribe(
        watch_list: &mut NacosConfigWatchList,
        id: &str,
    ) -> (ConfigReceiver, oneshot::Receiver<Result<(), RegistryError>>) {
        let (sender, receiver) = ConfigReceiver::channel();
        let (ready, first) = oneshot::channel();
        watch_list.add_subscriber(key(id), sender, ready);
        (receiver, first)
    }

    fn update(receiver: &mut ConfigReceiver) -> Option<Option<String>> {
        Some(receiver.try_recv()?.unwrap().map(|text| text.to_string()))
    }

    fn next_request(watch_list: &mut NacosConfigWatchList) -> Option<(bool, Vec<String>)> {
        let (listen, keys) = watch_list.next_listen()?;
        Some((
            listen,
            keys.into_iter().map(|listening| listening.key.data_id).collect(),
        ))
    }

    #[test]
    fn changes_during_a_read_cause_one_more_read() {
        let mut watch_list = NacosConfigWatchList::default();
        let (mut first, mut ready) = subscribe(&mut watch_list, "a");
        let (mut other, _) = subscribe(&mut watch_list, "a");
        assert_eq!(next_request(&mut watch_list), Some((true, vec!["a".into()])));
        assert_eq!(next_request(&mut watch_list), None);
        assert!(watch_list.begin_read(&key("a")));
        assert!(
            !watch_list.begin_read(&key("a")) && !watch_list.begin_read(&key("a")),
            "one read is running"
        );
        assert!(
            watch_list.text_read(&key("a"), text("one", "1")),
            "and one more must follow"
        );
        assert!(matches!(ready.try_recv(), Ok(Ok(()))));
        assert!(!watch_list.text_read(&key("a"), text("two", "2")));
        assert_eq!(update(&mut first), Some(Some("two".into())));
        assert_eq!(update(&mut other), Some(Some("two".into())));
        // An equal text causes no update. A later subscriber receives the known text at once.
        assert!(watch_list.begin_read(&key("a")));
        watch_list.text_read(&key("a"), text("two", "2"));
        assert_eq!(update(&mut first), None);
        let (mut late, mut ready) = subscribe(&mut watch_list, "a");
        assert!(matches!(ready.try_recv(), Ok(Ok(()))));
        assert_eq!(update(&mut late), Some(Some("two".into())));
        assert_eq!(watch_list.listened_keys()[0].md5, "2");
    }

    #[test]
    fn the_client_listens_again_after_a_reported_change() {
        let mut watch_list = NacosConfigWatchList::default();
        let (_watching, _ready) = subscribe(&mut watch_list, "a");
        watch_list.text_changed(&key("a"));
        assert_eq!(next_request(&mut watch_list), Some((true, vec!["a".into()])));
        assert_eq!(next_request(&mut watch_list), None);
        watch_list.text_changed(&key("a"));
        watch_list.text_changed(&key("a"));
        watch_list.text_changed(&key("b"));
        assert_eq!(next_request(&mut watch_list), Some((true, vec!["a".into()])));
        assert_eq!(next_request(&mut watch_list), None);
    }

    #[test]
    fn listen_requests_keep_their_order_and_are_combined() {
        let mut watch_list = NacosConfigWatchList::default();
        let subscriptions: Vec<_> = ["a", "b"].map(|id| subscribe(&mut watch_list, id)).into();
        drop(subscriptions);
        watch_list.remove_closed();
        let _again = subscribe(&mut watch_list, "a");
        assert_eq!(
            next_request(&mut watch_list),
            Some((true, vec!["a".into(), "b".into()]))
        );
        let (listen, mut keys) = next_request(&mut watch_list).unwrap();
        keys.sort();
        assert_eq!((listen, keys), (false, vec!["a".into(), "b".into()]));
        assert_eq!(next_request(&mut watch_list), Some((true, vec!["a".into()])));
        assert!(!watch_list.begin_read(&key("b")), "it has no subscribers");
        let many: Vec<_> = (0..1200)
            .map(|id| subscribe(&mut watch_list, &id.to_string()))
            .collect();
        let lengths: Vec<_> = std::iter::from_fn(|| Some(watch_list.next_listen()?.1.len())).collect();
        assert_eq!((many.len(), lengths), (1200, vec![500, 500, 200]));
    }

    #[test]
    fn a_failure_is_reported_to_waiting_subscribers_and_retried_for_the_others() {
        let mut watch_list = NacosConfigWatchList::default();
        let (mut first, _) = subscribe(&mut watch_list, "a");
        watch_list.begin_read(&key("a"));
        watch_list.text_read(&key("a"), QueriedText::default());
        assert_eq!(update(&mut first), Some(None));
        let failed = RegistryError::new(RegistryErrorKind::Failed, "h", "no");
        watch_list.begin_read(&key("a"));
        assert_eq!(watch_list.read_failed(&key("a"), &failed), RetryAction::ReadLater);
        assert!(first.try_recv().is_none());
        watch_list.begin_read(&key("a"));
        watch_list.begin_read(&key("a"));
        assert_eq!(watch_list.read_failed(&key("a"), &failed), RetryAction::ReadNow);
        let rejected = RegistryError::new(RegistryErrorKind::Rejected, "h", "no");
        assert_eq!(watch_list.read_failed(&key("a"), &rejected), RetryAction::Nothing);
        assert!(first.try_recv().unwrap().is_err());

        let (_new, mut ready) = subscribe(&mut watch_list, "b");
        assert_eq!(watch_list.read_failed(&key("b"), &failed), RetryAction::Nothing);
        assert!(matches!(ready.try_recv(), Ok(Err(_))));
        assert_eq!(
            watch_list.read_failed(&key("b"), &failed),
            RetryAction::Nothing,
            "it was removed"
        );
    }
}
