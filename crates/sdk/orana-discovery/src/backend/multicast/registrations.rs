//! The URLs that this member has registered, and the schedule for repeating changes. A lost datagram
//! leaves no trace, so each change is sent several times. Dubbo ignores a repeated change.

use std::collections::BTreeMap;
use std::time::Duration;

use indexmap::IndexSet;
use orana_core::ServiceUrl;
use orana_wire::multicast::RegistryCommand;
use tokio::time::Instant;

/// Delays before a change is repeated, each counted from the previous time.
const REPEAT_DELAYS: [Duration; 3] = [
    Duration::from_millis(300),
    Duration::from_millis(1200),
    Duration::from_millis(3500),
];

/// Our registrations, and the changes that have to be repeated.
#[derive(Debug, Default)]
pub(super) struct MulticastRegistrations {
    registered: IndexSet<ServiceUrl>,
    /// By due time. The number distinguishes entries with the same time.
    due: BTreeMap<(Instant, u64), ScheduledRepeat>,
    count: u64,
    /// Nothing is repeated any more.
    closed: bool,
}

#[derive(Debug)]
struct ScheduledRepeat {
    command: RegistryCommand,
    url: ServiceUrl,
    /// Number of repetitions so far.
    repeated: usize,
}

impl MulticastRegistrations {
    /// Whether we have registered a URL.
    pub(super) fn contains(&self, url: &ServiceUrl) -> bool {
        self.registered.contains(url)
    }

    /// All our registrations.
    pub(super) fn registered(&self) -> impl Iterator<Item = &ServiceUrl> {
        self.registered.iter()
    }

    pub(super) fn insert(&mut self, url: ServiceUrl) {
        self.registered.insert(url);
    }

    pub(super) fn remove(&mut self, url: &ServiceUrl) {
        self.registered.shift_remove(url);
    }

    /// Removes all registrations and returns the dynamic ones, which have to be unregistered. A
    /// persistent one stays known to the members that have received it.
    pub(super) fn close(&mut self) -> Vec<ServiceUrl> {
        self.due.clear();
        self.closed = true;
        let registered = std::mem::take(&mut self.registered);
        registered
            .into_iter()
            .filter(|url| url.flag_or("dynamic", true))
            .collect()
    }

    /// Whether a message still matches our registrations.
    pub(super) fn is_current(&self, command: RegistryCommand, url: &ServiceUrl) -> bool {
        match command {
            RegistryCommand::Register => self.contains(url),
            RegistryCommand::Unregister => !self.contains(url),
            RegistryCommand::Subscribe | RegistryCommand::Unsubscribe => true,
        }
    }

    /// Records that a change was sent for the first time.
    pub(super) fn record_sent(&mut self, command: RegistryCommand, url: ServiceUrl, now: Instant) {
        if !self.closed && matches!(command, RegistryCommand::Register | RegistryCommand::Unregister) {
            self.schedule(command, url, 0, now);
        }
    }

    /// Returns the changes that have to be repeated now.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<(RegistryCommand, ServiceUrl)> {
        let mut repeats = Vec::new();
        while let Some(first) = self.due.first_entry().filter(|first| first.key().0 <= now) {
            let ScheduledRepeat { command, url, repeated } = first.remove();
            if self.is_current(command, &url) {
                repeats.push((command, url.clone()));
                self.schedule(command, url, repeated + 1, now);
            }
        }
        repeats
    }

    /// When the next change has to be repeated.
    pub(super) fn next_repeat(&self) -> Option<Instant> {
        self.due.first_key_value().map(|((at, _), _)| *at)
    }

    fn schedule(&mut self, command: RegistryCommand, url: ServiceUrl, repeated: usize, now: Instant) {
        if let Some(delay) = REPEAT_DELAYS.get(repeated) {
            self.count += 1;
            let due = ScheduledRepeat { command, url, repeated };
            self.due.insert((now + *delay, self.count), due);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    /// All repetitions until nothing is left.
    fn rest(registrations: &mut MulticastRegistrations) -> Vec<RegistryCommand> {
        let mut said = Vec::new();
        while let Some(next) = registrations.next_repeat() {
            said.extend(registrations.take_due(next).into_iter().map(|(command, _)| command));
        }
        said
    }

    #[test]
    fn a_change_is_repeated_several_times() {
        let (now, mut registrations, one) = (Instant::now(), MulticastRegistrations::default(), url("dubbo://h:1/a"));
        registrations.insert(one.clone());
        registrations.record_sent(RegistryCommand::Register, one.clone(), now);
        assert!(registrations.take_due(now).is_empty());
        assert_eq!(
            rest(&mut registrations),
            [RegistryCommand::Register; REPEAT_DELAYS.len()]
        );
        registrations.remove(&one);
        registrations.record_sent(RegistryCommand::Unregister, one, now);
        assert_eq!(
            rest(&mut registrations),
            [RegistryCommand::Unregister; REPEAT_DELAYS.len()]
        );
    }

    #[test]
    fn an_outdated_change_is_not_repeated() {
        let (now, mut registrations, one) = (Instant::now(), MulticastRegistrations::default(), url("dubbo://h:1/a"));
        registrations.insert(one.clone());
        registrations.record_sent(RegistryCommand::Register, one.clone(), now);
        registrations.remove(&one);
        registrations.record_sent(RegistryCommand::Unregister, one.clone(), now);
        registrations.insert(one.clone());
        registrations.record_sent(RegistryCommand::Register, one, now);
        assert!(!rest(&mut registrations).contains(&RegistryCommand::Unregister));
    }

    #[test]
    fn closing_returns_the_dynamic_registrations() {
        let mut registrations = MulticastRegistrations::default();
        registrations.insert(url("dubbo://h:1/a"));
        registrations.insert(url("override://h/a?category=configurators&dynamic=false"));
        assert_eq!(registrations.close(), [url("dubbo://h:1/a")]);
        assert_eq!(registrations.registered().count(), 0);
        registrations.record_sent(RegistryCommand::Unregister, url("dubbo://h:1/a"), Instant::now());
        assert_eq!(registrations.next_repeat(), None);
    }
}
