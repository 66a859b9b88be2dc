//! The entry to the API: totals, with the problems that need an operator.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::RuleState;
use orana_api::overview::{GetOverview, Overview};
use orana_api::services::ServiceState;
use orana_core::audit::AuditEvent;
use orana_member::wall_time;
use orana_state::InstanceEvent;

use super::applications::summarize;
use super::problems::{MAX_PROBLEMS_OF_A_KIND, ProblemSources, find_problems};
use super::visible_services;
use crate::audit::{self, AuditQuery};
use crate::drains::DrainRecord;
use crate::events::{self, EventQuery};
use crate::governance::canary::open_canary_releases;
use crate::governance::rule_list::find_rules;
use crate::{OperationResult, Operations};

const LATEST_CHANGES: usize = 6;
/// The events after which an instance is not serving.
const DEPARTURES: [InstanceEvent; 8] = [
    InstanceEvent::Removed,
    InstanceEvent::Closed,
    InstanceEvent::Expired,
    InstanceEvent::SelfPreservation,
    InstanceEvent::MissedHeartbeats,
    InstanceEvent::Drained,
    InstanceEvent::Disconnected,
    InstanceEvent::Hidden,
];

impl Operations {
    /// Shows totals, and the problems that need an operator.
    pub async fn overview(self: &Arc<Self>, caller: &Caller, request: GetOverview) -> OperationResult<Overview> {
        let snapshot = self.catalog.snapshot().await?;
        let services = visible_services(&snapshot, caller, request.namespace.as_deref());
        let book = self.rule_index(&snapshot).await?;
        let departures = EventQuery {
            namespace: request.namespace.clone(),
            events: DEPARTURES.into(),
            limit: 500,
            max_files: Some(2),
            ..EventQuery::default()
        };
        let (standings, departures, of_server, error_jumps) = tokio::join!(
            self.shared_health(&book, services.clone()),
            self.search_events(caller, departures),
            self.server_problems(caller),
            self.error_jumps(caller, request.namespace.as_deref()),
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
            let mut rules = find_rules(&book, &snapshot, &caller, namespace, |_| true);
            rules.retain(|rule| !matches!(rule.state, RuleState::Active | RuleState::Disabled));
            rules.truncate(MAX_PROBLEMS_OF_A_KIND);
            let mut sources = ProblemSources {
                now: wall_time(),
                of_server,
                error_jumps,
                canary_releases: open_canary_releases(state, &caller, namespace),
                services: &standings,
                departures: departures.iter().map(events::describe).collect(),
                rules: rules.iter().map(|rule| rule.summarize(&snapshot, &caller)).collect(),
                drains: drains.map(DrainRecord::describe).collect(),
                corrupt: Vec::new(),
            };
            if caller.reads_everywhere() && !caller.is_guest() {
                sources.corrupt = [book.corrupt(), &stored.corrupt].concat();
            }
            let latest = AuditQuery {
                namespace: request.namespace.clone(),
                hides_routine: true,
                limit: LATEST_CHANGES,
                ..AuditQuery::default()
            };
            let changes = latest.search(state, &caller, |entry| {
                let event = &entry.note.event;
                !event.is_rejection()
                    && !matches!(event, AuditEvent::LoggedIn { .. } | AuditEvent::BackupStarted { .. })
            });
            let applications = summarize(&services);
            let ports = operations.config.ports.iter();
            Ok(Overview {
                revision: snapshot.revision,
                services: services.len(),
                failing_services: standings
                    .iter()
                    .filter(|service_health| service_health.is_failing())
                    .count(),
                healthy_services: standings
                    .iter()
                    .filter(|service_health| service_health.state == ServiceState::Ok)
                    .count(),
                instances: applications
                    .values()
                    .map(|application| application.processes().len())
                    .sum(),
                applications: applications.len(),
                problems: find_problems(&sources),
                changes: changes
                    .iter()
                    .map(|entry| audit::describe_row(state, entry, &caller))
                    .collect(),
                ports: ports
                    .map(|port| (port.protocol.name().to_owned(), port.address.to_string()))
                    .collect(),
            })
        })
        .await
    }
}
