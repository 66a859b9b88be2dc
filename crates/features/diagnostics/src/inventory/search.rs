//! The search over everything: addresses, applications, services, methods, pods, metadata and configurations.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::configs::{ListConfigs, RuleState};
use orana_api::overview::{Search, SearchHit, SearchHitKind, SearchResult};
use orana_catalog::{ConfigId, Service, View};
use orana_configs::find_rules;
use orana_core::{NamespaceId, is_secret_name};
use orana_kernel::Blocking;
use orana_kernel::events::{EventQuery, REMOVALS};
use orana_kernel::lookup::{has_words, may_read_details, registrations_at, services_in};
use orana_kernel::masking::mask_text;
use orana_kernel::search_words::SearchWords;
use orana_traffic::methods_of;
use orana_transport::{ApiError, ApiResult};

use super::parse_address;
use crate::{Diagnostics, events};

const MAX_HITS: usize = 10;
const MAX_SERVICE_HITS: usize = 20;
/// Methods and metadata are decoded for each search. It ends with the hits that it has after this time.
const DECODING_TIME: Duration = Duration::from_millis(300);

fn hit(kind: SearchHitKind, id: String) -> SearchHit {
    SearchHit {
        kind,
        id,
        namespace: None,
        group: None,
        data_id: None,
        count: None,
        state: None,
        service: None,
        detail: None,
    }
}

fn hit_in(service: &Service, kind: SearchHitKind, id: String) -> SearchHit {
    SearchHit {
        namespace: Some(service.id.namespace.clone()),
        service: Some(service.id.to_string()),
        ..hit(kind, id)
    }
}

fn address_hit(services: &[Arc<Service>], text: &str) -> Option<SearchHit> {
    let address = parse_address("q", text).ok()?;
    let count = services
        .iter()
        .filter(|service| registrations_at(service, &address).next().is_some())
        .count();
    // An address without registrations still has its event log.
    let is_address = count > 0 || address.port != 0 || address.host.parse::<IpAddr>().is_ok();
    is_address.then(|| SearchHit {
        count: Some(count),
        ..hit(SearchHitKind::Address, address.to_string())
    })
}

/// The other hosts whose address starts with the text.
fn host_hits(services: &[Arc<Service>], text: &str) -> Vec<SearchHit> {
    if !text.contains(['.', ':']) {
        return Vec::new();
    }
    let prefix = text.trim_start_matches('[').to_ascii_lowercase();
    let mut hosts = BTreeMap::new();
    for service in services {
        for process in service.instances.iter().chain(service.registered_consumers.iter()) {
            let host = &*process.address.host;
            if host.starts_with(&prefix) && host != prefix {
                hosts.entry(host).or_insert(process.application());
            }
        }
    }
    let hits = hosts.into_iter().map(|(host, application)| SearchHit {
        detail: Some(application.to_string()),
        ..hit(SearchHitKind::Address, host.to_owned())
    });
    hits.take(MAX_HITS).collect()
}

fn application_hits(services: &[Arc<Service>], words: &SearchWords) -> Vec<SearchHit> {
    let mut applications = BTreeSet::new();
    for service in services {
        let names = service.provided_by.iter().chain(&service.called_by);
        applications.extend(names.map(|name| (name, &service.id.namespace)));
    }
    let found = applications.into_iter().filter(|(name, _)| words.occur_in(name));
    let hits = found.map(|(name, namespace)| SearchHit {
        namespace: Some(namespace.clone()),
        ..hit(SearchHitKind::Application, name.to_string())
    });
    hits.take(MAX_HITS).collect()
}

/// A definition that cannot be read has no methods here; the page of its service reports it.
fn method_hits(view: &View, service: &Service, words: &SearchWords) -> Vec<SearchHit> {
    let methods = methods_of(view, service).unwrap_or_default();
    let names: BTreeSet<String> = methods.into_iter().map(|method| method.name).collect();
    let found = names.into_iter().filter(|name| words.occur_in(name));
    found.map(|name| hit_in(service, SearchHitKind::Method, name)).collect()
}

/// The instances whose metadata `key` starts with `value`. Secrets are never searched.
fn metadata_hits(service: &Service, key: &str, value: &str) -> Vec<SearchHit> {
    if is_secret_name(key) {
        return Vec::new();
    }
    let found = service.instances.iter().filter_map(|instance| {
        let url = instance.url();
        let present = mask_text(url.parameter(key)?, false);
        present.starts_with(value).then(|| SearchHit {
            detail: Some(format!("{key}={present}")),
            ..hit_in(service, SearchHitKind::Instance, instance.address.to_string())
        })
    });
    found.take(MAX_HITS).collect()
}

/// The addresses whose pod, workload or node has the words. A process has one hit, however many services it provides.
fn pod_hits(view: &View, services: &[Arc<Service>], text: &str) -> Vec<SearchHit> {
    let deadline = Instant::now() + DECODING_TIME;
    let words = SearchWords::new(Some(text));
    let mut hosts = BTreeSet::new();
    let searched = services
        .iter()
        .take_while(|_| view.records().has_pods() && Instant::now() < deadline);
    let instances = searched.flat_map(|service| service.instances.iter());
    let hits = instances
        .filter(|one| hosts.insert(&one.address.host))
        .filter_map(|instance| {
            let pod = view.records().pod_identity_of(instance)?.to_string();
            words.occur_in(&pod).then(|| SearchHit {
                detail: Some(pod),
                ..hit(SearchHitKind::Address, instance.address.host.to_string())
            })
        });
    hits.take(MAX_HITS).collect()
}

/// Metadata for a text `KEY=VALUE`, and otherwise methods.
fn detail_hits(view: &View, services: &[Arc<Service>], text: &str) -> Vec<SearchHit> {
    let deadline = Instant::now() + DECODING_TIME;
    let words = SearchWords::new(Some(text));
    let hits = services
        .iter()
        .take_while(|_| Instant::now() < deadline)
        .flat_map(|service| match text.split_once('=') {
            Some((key, value)) => metadata_hits(service, key.trim(), value.trim()),
            None => method_hits(view, service, &words),
        });
    hits.take(MAX_HITS).collect()
}

fn rule_hit(id: &ConfigId) -> SearchHit {
    SearchHit {
        namespace: Some(id.namespace.clone()),
        group: Some(id.group.to_string()),
        data_id: Some(id.display_data_id()),
        ..hit(SearchHitKind::Rule, id.display_data_id())
    }
}

impl Diagnostics {
    /// Finds addresses, applications, services, methods, instances and configurations.
    pub async fn search(self: &Arc<Self>, caller: &Caller, request: Search) -> ApiResult<SearchResult> {
        let text = request.q.trim().to_owned();
        if text.is_empty() {
            return Err(ApiError::missing("q"));
        }
        let view = self.kernel.view(caller).await?;
        let namespace = request.namespace.as_ref();
        let services = services_in(&view, namespace);
        let words = SearchWords::new(Some(&text));
        let mut readable = services.clone();
        readable.retain(|service| may_read_details(service, caller));
        let mut hits = Vec::from_iter(address_hit(&readable, &text));
        hits.extend(host_hits(&readable, &text));
        hits.extend(application_hits(&readable, &words));

        let found: Vec<&Arc<Service>> = services.iter().filter(|service| has_words(service, &words)).collect();
        let matching_services = found.len();
        let first = found.into_iter().take(MAX_SERVICE_HITS).cloned().collect();
        let book = self.features.traffic.rule_index(&view).await?;
        let mut first = self.shared_health(caller, &book, first).await?;
        self.mark_crashed(caller, view.records(), &mut first).await;
        for service_health in first {
            let id = &service_health.service.id;
            hits.push(SearchHit {
                namespace: Some(id.namespace.clone()),
                group: Some(id.group.to_string()),
                count: Some(service_health.service.provider_count()),
                state: Some(service_health.state),
                ..hit(SearchHitKind::Service, id.to_string())
            });
        }

        let rules = find_rules(&book, &view, namespace, |id| words.occur_in(&id.display_data_id()));
        let stored = rules.iter().filter(|rule| rule.state != RuleState::Misplaced);
        hits.extend(stored.take(MAX_HITS).map(|rule| rule_hit(&rule.id)));
        hits.extend(self.config_hits(caller, &request).await?);
        hits.extend(Box::pin(self.client_hits(caller, &request)).await?);
        if matching_services == 0 {
            hits.extend(self.former_service_hits(caller, &text, namespace).await);
        }

        let revision = view.revision;
        let details = self.run_job(caller, move |_, _| {
            Ok([pod_hits(&view, &readable, &text), detail_hits(&view, &readable, &text)].concat())
        });
        hits.extend(details.await?);
        Ok(SearchResult {
            revision,
            services: matching_services,
            hits,
        })
    }

    async fn client_hits(self: &Arc<Self>, caller: &Caller, request: &Search) -> ApiResult<Vec<SearchHit>> {
        if caller.is_guest() {
            return Ok(Vec::new());
        }
        let survey = self.survey(caller).await?;
        let (words, namespace) = (SearchWords::new(Some(&request.q)), request.namespace.clone());
        self.run_job(caller, move |_, _| {
            let found = survey.search(&words, namespace.as_ref(), MAX_HITS).into_iter();
            let hits = found.map(|process| SearchHit {
                namespace: process.namespace,
                detail: Some(process.name),
                ..hit(SearchHitKind::Client, process.id)
            });
            Ok(hits.collect())
        })
        .await
    }

    /// The services in the event log with exactly this name or interface.
    async fn former_service_hits(
        &self,
        caller: &Caller,
        name: &str,
        namespace: Option<&NamespaceId>,
    ) -> Vec<SearchHit> {
        let query = EventQuery {
            subjects: vec![name.to_owned()],
            namespace: namespace.cloned(),
            events: REMOVALS.into(),
            limit: MAX_HITS,
            ..EventQuery::default()
        };
        let entries = self.kernel.search_events(caller, query).await;
        let named = entries
            .iter()
            .map(events::describe)
            .filter(|entry| entry.service == name);
        let services = BTreeSet::from_iter(named.map(|entry| (entry.service_id, entry.namespace)));
        let hits = services.into_iter().map(|(id, namespace)| SearchHit {
            namespace: Some(namespace.clone()),
            ..hit(SearchHitKind::FormerService, id)
        });
        hits.collect()
    }

    /// By name and by text.
    async fn config_hits(self: &Arc<Self>, caller: &Caller, request: &Search) -> ApiResult<Vec<SearchHit>> {
        let query = ListConfigs {
            namespace: request.namespace.clone(),
            q: Some(request.q.clone()),
            size: Some(MAX_HITS as u32),
            ..ListConfigs::default()
        };
        let configs = self.features.configs.list_configs(caller, query).await?.configs;
        let hits = configs.into_iter().map(|config| SearchHit {
            namespace: Some(config.name.namespace),
            group: Some(config.name.group),
            data_id: Some(config.name.data_id.clone()),
            ..hit(SearchHitKind::Config, config.name.data_id)
        });
        Ok(hits.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use orana_kernel::fixture::view_of;

    #[test]
    fn prefixes_methods_and_metadata_are_found_but_no_secrets() {
        let view = view_of(&[
            "dubbo://10.0.2.1:1/a.Stock?methods=reserve,query&revision=2.4.0&token=abc",
            "dubbo://10.0.3.1:1/a.Stock?methods=reserve,query&revision=2.3.1",
        ]);
        let services: Vec<Arc<Service>> = view.services().cloned().collect();
        let ids = |hits: Vec<SearchHit>| hits.into_iter().map(|hit| hit.id).collect::<Vec<_>>();
        assert_eq!(ids(host_hits(&services, "10.0.2")), ["10.0.2.1"]);
        let words = SearchWords::new(Some("RESER"));
        assert_eq!(ids(method_hits(&view, &services[0], &words)), ["reserve"]);
        assert_eq!(ids(metadata_hits(&services[0], "revision", "2.4")), ["10.0.2.1:1"]);
        assert!(metadata_hits(&services[0], "token", "a").is_empty());
    }
}
