//! Compares [`ProviderSet`] with a naive model that processes every list from the beginning.

use std::collections::HashMap;

use indexmap::IndexMap;
use orana_core::{BoxFuture, RpcErrorCode};
use proptest::prelude::*;

use super::*;
use crate::Configurator;
use crate::endpoint::tests::StubInvoker;

/// Even ports have a connection already; odd ones must connect.
struct EvenPortsConnected;

impl Connector for EvenPortsConnected {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move { Ok(StubInvoker::new(url) as Arc<dyn Invoker>) })
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        is_connected(url).then(|| StubInvoker::new(url) as Arc<dyn Invoker>)
    }

    fn supports(&self, protocol: &str) -> bool {
        protocol == "dubbo"
    }
}

fn is_connected(url: &ServiceUrl) -> bool {
    url.port().is_some_and(|port| port % 2 == 0)
}

/// Sets a parameter for ports that are multiples of a number.
struct SetParameter(&'static str, &'static str, u16);

impl Configurator for SetParameter {
    fn configure(&self, url: &ServiceUrl) -> ServiceUrl {
        match url.port().is_some_and(|port| port % self.2 == 0) {
            true => url.edit().set(self.0, self.1).build(),
            false => url.clone(),
        }
    }
}

/// Events of a directory.
#[derive(Clone, Debug)]
enum Event {
    /// A list of these entries. `true` creates a new URL object for the entry.
    List(Vec<(u16, bool)>),
    /// The previous list without one entry and with a new one at its end.
    Change(prop::sample::Index, u16),
    /// The previous list in reverse order.
    Reverse,
    /// The previous list with a new URL object for each entry.
    NewObjects,
    EmptyList,
    UnusableList,
    Configure(usize),
    /// A connection attempt ends, successfully or not.
    Opened(prop::sample::Index, bool),
    Later,
}

fn event() -> impl Strategy<Value = Event> {
    let entries = || prop::collection::vec((0..60_u16, prop::bool::weighted(0.2)), 1..50);
    prop_oneof![
        2 => entries().prop_map(Event::List),
        4 => (any::<prop::sample::Index>(), 0..60_u16).prop_map(|(index, entry)| Event::Change(index, entry)),
        1 => Just(Event::Reverse),
        1 => Just(Event::NewObjects),
        1 => prop_oneof![Just(Event::EmptyList), Just(Event::UnusableList)],
        2 => (0..4_usize).prop_map(Event::Configure),
        6 => (any::<prop::sample::Index>(), any::<bool>()).prop_map(|(index, up)| Event::Opened(index, up)),
        1 => Just(Event::Later),
    ]
}

/// One of the entries that registries list. There are three for each port; two of them have the same
/// merged URL.
fn entry(number: u16) -> ServiceUrl {
    let port = number / 3 + 1;
    let text = match (number % 3, port % 7) {
        (0, 5) => format!("tri://h:{port}/i"),
        (0, 6) => format!("dubbo://h:{port}/i?disabled=true"),
        (0, _) => format!("dubbo://h:{port}/i?methods=say"),
        (1, _) => format!("dubbo://h:{port}/i?methods=say&threads=9"),
        (_, _) => format!("dubbo://h:{port}/i?methods=say,hear&weight=7"),
    };
    ServiceUrl::parse(&text).unwrap()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum NaiveState {
    Opening(u32),
    Up,
    Aside(u32),
}

/// Processes every list from the beginning.
#[derive(Default)]
struct NaiveProviderSet {
    governance: GovernanceRules,
    entries_before: Option<Arc<[ServiceUrl]>>,
    registered: Vec<ServiceUrl>,
    listed: IndexMap<ServiceUrl, (ServiceUrl, NaiveState)>,
    leaving: Vec<(ServiceUrl, ServiceUrl)>,
}

impl NaiveProviderSet {
    fn accept(&mut self, providers: &Arc<[ServiceUrl]>, consumer: &ServiceUrl) -> Vec<ServiceUrl> {
        self.entries_before = Some(Arc::clone(providers));
        if providers.is_empty() {
            *self = NaiveProviderSet {
                governance: self.governance.clone(),
                entries_before: self.entries_before.take(),
                ..NaiveProviderSet::default()
            };
            return Vec::new();
        }
        let mut listed = IndexMap::new();
        let mut open = Vec::new();
        for provider in providers
            .iter()
            .filter(|url| unusable_reason(url, consumer, &EvenPortsConnected).is_none())
        {
            let url = merge_for_consumer(provider, consumer, &self.governance);
            if is_disabled(&url) || listed.contains_key(&url) {
                continue;
            }
            let status = match self.listed.get(&url) {
                Some((_, status)) => *status,
                None if is_connected(&url) => NaiveState::Up,
                None => {
                    open.push(url.clone());
                    NaiveState::Opening(0)
                }
            };
            listed.insert(url, (provider.clone(), status));
        }
        if listed.is_empty() {
            let is_registered = |url: &ServiceUrl| providers.iter().any(|new| new.provider_id() == url.provider_id());
            self.listed.retain(|_, (original, _)| is_registered(original));
            self.registered.retain(is_registered);
            return Vec::new();
        }
        self.registered = providers.to_vec();
        let before = std::mem::replace(&mut self.listed, listed);
        let gone = before.into_iter().filter(|(url, _)| !self.listed.contains_key(url));
        let up = gone.filter(|(_, (_, status))| *status == NaiveState::Up);
        self.leaving.extend(up.map(|(url, (original, _))| (url, original)));
        open
    }

    fn untried(&self) -> impl Iterator<Item = &ServiceUrl> {
        let untried = self
            .listed
            .iter()
            .filter(|(_, (_, status))| *status == NaiveState::Opening(0));
        untried.map(|(url, _)| url)
    }

    fn up(&self) -> impl Iterator<Item = (ServiceUrl, ServiceUrl)> {
        let up = self.listed.iter().filter(|(_, (_, status))| *status == NaiveState::Up);
        up.map(|(url, (original, _))| (url.clone(), original.clone()))
    }

    fn is_settled(&self) -> bool {
        self.entries_before.is_some() && (self.up().next().is_some() || self.untried().next().is_none())
    }

    /// The connected providers in list order, then the replaced endpoints, sorted.
    fn list(&mut self) -> Vec<(String, String)> {
        let awaited: Vec<String> = self.untried().map(ServiceUrl::address).collect();
        self.leaving.retain(|(url, _)| awaited.contains(&url.address()));
        let mut leaving: Vec<_> = self.leaving.iter().map(texts).collect();
        leaving.sort();
        self.up().map(|pair| texts(&pair)).chain(leaving).collect()
    }
}

fn texts((url, original): &(ServiceUrl, ServiceUrl)) -> (String, String) {
    (url.full_text(), original.full_text())
}

fn governance(number: usize) -> GovernanceRules {
    let sets: Option<Arc<dyn Configurator>> = match number {
        0 => None,
        1 => Some(Arc::new(SetParameter("weight", "3", 1))),
        2 => Some(Arc::new(SetParameter("disabled", "true", 3))),
        _ => Some(Arc::new(SetParameter("mock", "force:return", 2))),
    };
    GovernanceRules {
        configurator: sets,
        ..GovernanceRules::default()
    }
}

proptest! {
    #[test]
    fn an_updated_list_equals_one_that_is_built_from_the_beginning(events in prop::collection::vec(event(), 1..40)) {
        let objects: Vec<ServiceUrl> = (0..60).map(entry).collect();
        let rules: Vec<GovernanceRules> = (0..4).map(governance).collect();
        let consumer = ServiceUrl::parse("consumer://me/i?timeout=5").unwrap();
        let mut provider_set = ProviderSet::new(consumer.clone(), Arc::new(EvenPortsConnected), DirectoryOptions::default());
        let mut naive = NaiveProviderSet::default();
        let mut opening: Vec<ServiceUrl> = Vec::new();
        let mut now = Instant::now();
        for event in events {
            let entries_before = naive.entries_before.clone().unwrap_or_default();
            let next: Option<Arc<[ServiceUrl]>> = match event {
                Event::List(entries) => Some(entries.iter().map(|(number, is_new_object)| match is_new_object {
                    true => entry(*number),
                    false => objects[usize::from(*number)].clone(),
                }).collect()),
                Event::Change(index, number) => {
                    let mut entries = entries_before.to_vec();
                    if !entries.is_empty() {
                        entries.remove(index.index(entries.len()));
                    }
                    entries.push(objects[usize::from(number)].clone());
                    Some(entries.into())
                }
                Event::Reverse => Some(entries_before.iter().rev().cloned().collect()),
                Event::NewObjects => Some(entries_before.iter().map(|url| ServiceUrl::parse(&url.full_text()).unwrap()).collect()),
                Event::EmptyList => Some(Arc::default()),
                Event::UnusableList => Some(Arc::from([ServiceUrl::parse("tri://h:1/i").unwrap()])),
                Event::Configure(number) => {
                    naive.governance = rules[number].clone();
                    provider_set.set_governance(rules[number].clone()).then_some(entries_before).filter(|_| naive.entries_before.is_some())
                }
                Event::Opened(index, up) => {
                    if !opening.is_empty() {
                        let url = opening.swap_remove(index.index(opening.len()));
                        let outcome = match up {
                            true => Ok(StubInvoker::new(&url) as Arc<dyn Invoker>),
                            false => Err(RpcError::new(RpcErrorCode::Network, "refused")),
                        };
                        provider_set.connect_finished(&url, outcome, now, 0);
                        if let Some((_, status @ NaiveState::Opening(_))) = naive.listed.get_mut(&url) {
                            let NaiveState::Opening(failures) = *status else { unreachable!() };
                            *status = if up { NaiveState::Up } else { NaiveState::Aside(failures + 1) };
                        }
                    }
                    None
                }
                Event::Later => {
                    now += Duration::from_secs(60);
                    let due = provider_set.start_due_retries(now);
                    let mut expected = 0;
                    for (url, (_, status)) in &mut naive.listed {
                        if let NaiveState::Aside(failures) = *status {
                            *status = NaiveState::Opening(failures);
                            prop_assert!(due.contains(url));
                            expected += 1;
                        }
                    }
                    prop_assert_eq!(due.len(), expected);
                    opening.extend(due);
                    None
                }
            };
            if let Some(next) = next {
                let (open, _) = provider_set.apply_list(&next);
                prop_assert_eq!(&open, &naive.accept(&next, &consumer));
                opening.retain(|url| provider_set.is_connecting(url));
                opening.extend(open);
            }
            let list = provider_set.build_list();
            prop_assert_eq!(provider_set.is_settled(), naive.is_settled());
            let expected = naive.list();
            let up = naive.up().count();
            let mut found: Vec<_> = list.endpoints().iter().map(|endpoint| {
                texts(&(endpoint.url().clone(), endpoint.original().clone()))
            }).collect();
            found[up.min(list.endpoints().len())..].sort();
            prop_assert_eq!(found, expected);
            for endpoint in list.endpoints() {
                let mut newest = naive.entries_before.iter().flat_map(|entries| entries.iter());
                prop_assert!(newest.any(|entry| entry.address() == **endpoint.address()), "a removed address is in use");
            }
            prop_assert_eq!((list.listed(), list.registered()), (naive.listed.len(), naive.registered.len()));
            let aside = naive.listed.values().any(|(_, status)| matches!(status, NaiveState::Aside(_)));
            prop_assert_eq!(provider_set.next_retry().is_some(), aside);
            let mut shared: HashMap<&str, &Arc<str>> = HashMap::new();
            for methods in list.endpoints().iter().filter_map(|endpoint| endpoint.methods()) {
                prop_assert!(Arc::ptr_eq(shared.entry(methods).or_insert(methods), methods));
            }
        }
    }
}
