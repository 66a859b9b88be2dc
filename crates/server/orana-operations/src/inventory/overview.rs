//! The entries to the API: totals with the problems that need an operator, and the search over everything.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::overview::{GetOverview, Overview, Search, SearchHit, SearchHitKind, SearchResult};
use orana_catalog::{ConfigId, Service};
use orana_member::unix_ms;
use orana_state::InstanceEvent;
use orana_state::audit::{BACK_UP, LOG_IN};

use super::addresses::registrations_at;
use super::applications::summarize;
use super::lookup::has_words;
use super::problems::{ProblemSources, find_problems};
use super::{parse_address, visible_services};
use crate::audit::{self, AuditQuery};
use crate::drains::DrainRecord;
use crate::governance::rule_list::summarize_rules;
use crate::journal::{self, JournalQuery};
use crate::search_words::SearchWords;
use crate::{OperationError, OperationResult, Operations, members};

const MAX_HITS: usize = 10;
const MAX_SERVICE_HITS: usize = 20;
const LATEST_CHANGES: usize = 6;
const RECENT_MS: i64 = 30 * 60_000;

fn hit(kind: SearchHitKind, id: String) -> SearchHit {
    SearchHit {
        kind,
        id,
        namespace: None,
        group: None,
        key: None,
        count: None,
        state: None,
        service: None,
        detail: None,
    }
}

fn address_hit(services: &[Arc<Service>], text: &str) -> Option<SearchHit> {
    let address = parse_address("q", text).ok()?;
    let count = services
        .iter()
        .filter(|service| registrations_at(service, &address).next().is_some())
        .count();
    // An address without registrations still has its journal.
    let is_address = count > 0 || address.port != 0 || address.host.parse::<IpAddr>().is_ok();
    is_address.then(|| SearchHit {
        count: Some(count),
        ..hit(SearchHitKind::Address, address.to_string())
    })
}

fn application_hits(services: &[Arc<Service>], words: &SearchWords) -> Vec<SearchHit> {
    let mut applications = BTreeSet::new();
    for service in services {
        let names = service.provided_by.iter().chain(&service.called_by);
        applications.extend(names.map(|name| (name, &service.id.namespace)));
    }
    let found = applications.into_iter().filter(|(name, _)| words.occur_in(name));
    let hits = found.map(|(name, namespace)| SearchHit {
        namespace: Some(namespace.to_string()),
        ..hit(SearchHitKind::Application, name.to_string())
    });
    hits.take(MAX_HITS).collect()
}

fn config_hit(id: &ConfigId) -> SearchHit {
    let kind = if id.is_rule() {
        SearchHitKind::Rule
    } else {
        SearchHitKind::Config
    };
    SearchHit {
        namespace: Some(id.namespace.to_string()),
        group: Some(id.group.to_string()),
        key: Some(id.shown_key()),
        ..hit(kind, id.shown_key())
    }
}

impl Operations {
    /// Shows totals, and the problems that need an operator.
    pub async fn overview(self: &Arc<Self>, caller: &Caller, request: GetOverview) -> OperationResult<Overview> {
        let snapshot = self.catalog.snapshot().await?;
        let services = visible_services(&snapshot, caller, request.namespace.as_deref());
        let book = self.rule_book(&snapshot).await?;
        let expiries = JournalQuery {
            namespace: request.namespace.clone(),
            events: vec![InstanceEvent::Expired, InstanceEvent::HeldBack],
            from: Some(unix_ms() - RECENT_MS),
            limit: 500,
            max_files: Some(2),
            ..JournalQuery::default()
        };
        let (standings, expiries, failing_members) = tokio::join!(
            self.standings(&book, services.clone()),
            self.search_journal(caller, expiries),
            self.failing_members()
        );
        let standings = standings?;
        let caller = caller.clone();
        self.blocking(move |operations| {
            let state = &snapshot.state;
            let namespace = request.namespace.as_deref();
            let stored = DrainRecord::all(state);
            let drains = stored
                .drains
                .iter()
                .filter(|drain| drain.is_visible(&caller) && drain.concerns(namespace));
            let mut sources = ProblemSources {
                members: failing_members
                    .iter()
                    .map(|member| (member.addresses.peer.clone(), members::state_of(member)))
                    .collect(),
                services: &standings,
                expiries: expiries.iter().map(journal::describe).collect(),
                rules: summarize_rules(&book, &services, &caller, namespace),
                drains: drains.map(DrainRecord::describe).collect(),
                damaged: Vec::new(),
            };
            if caller.patterns().is_none() && !caller.is_guest() {
                sources.damaged = [&book.damaged[..], &stored.damaged].concat();
            }
            let latest = AuditQuery {
                namespace: request.namespace.clone(),
                limit: LATEST_CHANGES,
                ..AuditQuery::default()
            };
            let changes = latest.search(state, &caller, |entry| {
                !entry.note.is_refusal && !matches!(&*entry.note.action, LOG_IN | BACK_UP)
            });
            let applications = summarize(&services);
            let ports = operations.config.ports.iter();
            Ok(Overview {
                revision: snapshot.revision,
                services: services.len(),
                failing_services: standings.iter().filter(|standing| standing.is_failing()).count(),
                healthy_services: standings
                    .iter()
                    .filter(|standing| standing.state == api::ServiceState::Ok)
                    .count(),
                instances: applications
                    .values()
                    .map(|application| application.processes().len())
                    .sum(),
                applications: applications.len(),
                problems: find_problems(&sources),
                changes: changes
                    .iter()
                    .map(|entry| audit::describe(state, entry, &caller))
                    .collect(),
                ports: ports
                    .map(|port| (port.frontend.name().to_owned(), port.address.to_string()))
                    .collect(),
            })
        })
        .await
    }

    /// Finds addresses, applications, services and configurations.
    pub async fn search(self: &Arc<Self>, caller: &Caller, request: Search) -> OperationResult<SearchResult> {
        if request.q.is_empty() {
            return Err(OperationError::missing("q"));
        }
        let snapshot = self.catalog.snapshot().await?;
        let namespace = request.namespace.as_deref();
        let services = visible_services(&snapshot, caller, namespace);
        let words = SearchWords::new(Some(&request.q));
        let mut hits = Vec::from_iter(address_hit(&services, &request.q));
        hits.extend(application_hits(&services, &words));

        let found: Vec<&Arc<Service>> = services.iter().filter(|service| has_words(service, &words)).collect();
        let first = found
            .iter()
            .take(MAX_SERVICE_HITS)
            .map(|service| Arc::clone(service))
            .collect();
        for standing in self.standings(&self.rule_book(&snapshot).await?, first).await? {
            let id = &standing.service.id;
            hits.push(SearchHit {
                namespace: Some(id.namespace.to_string()),
                group: Some(id.group.to_string()),
                count: Some(standing.service.provider_count()),
                state: Some(standing.state),
                ..hit(SearchHitKind::Service, id.to_string())
            });
        }

        let mut configs = ConfigId::all(&snapshot.state, namespace);
        configs.retain(|id| words.occur_in(&id.shown_key()) && id.is_visible(&services, caller));
        hits.extend(configs.iter().take(MAX_HITS).map(config_hit));
        Ok(SearchResult {
            revision: snapshot.revision,
            services: found.len(),
            hits,
        })
    }
}
