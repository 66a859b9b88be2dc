//! Tells whether the instances at an address are serving and known to their consumers: the counterpart of a drain's progress.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::gates::{GetReadiness, Readiness};
use orana_catalog::ServiceKind;
use orana_member::wall_time;

use crate::inventory::{may_read_details, parse_address};
use crate::{OperationResult, Operations};

const MAX_REASONS: usize = 10;

impl Operations {
    /// Tells whether the instances at an address are serving, and how many of their consumers have a list with them.
    pub async fn get_readiness(self: &Arc<Self>, caller: &Caller, request: GetReadiness) -> OperationResult<Readiness> {
        let address = parse_address("address", &request.address)?;
        let snapshot = self.catalog.view(caller).await?;
        let mut found = Vec::from_iter(snapshot.instances_at(&address));
        found.retain(|(service, instance)| {
            let is_wanted = request
                .namespace
                .as_ref()
                .is_none_or(|wanted| *wanted == *service.id.namespace);
            is_wanted && !instance.is_remote() && may_read_details(service, caller)
        });
        let not_serving = found.iter().filter(|(_, instance)| !instance.is_serving());
        let reasons =
            not_serving.map(|(service, instance)| format!("{}: {}", service.id, instance.health(wall_time())));
        let mut readiness = Readiness {
            revision: snapshot.revision,
            instances: found.len(),
            not_serving: reasons.take(MAX_REASONS).collect(),
            consumers: 0,
            notified: 0,
            apply_ms: 0,
            missing_clients: false,
            unresponsive_members: Vec::new(),
        };
        if found.is_empty() || !readiness.not_serving.is_empty() {
            return Ok(readiness);
        }

        let needed = request.revision.unwrap_or(i64::MAX).min(snapshot.revision);
        let directories = Vec::from_iter(found.iter().map(|(service, _)| service.id.directory().clone()));
        let report = self.catalog.subscribers(&directories, needed).await;
        let mut is_notified = BTreeMap::new();
        let mut apply_time = Duration::ZERO;
        for ((service, instance), subscribers) in found.iter().zip(&report.by_directory) {
            let is_dubbo = service.kind == ServiceKind::Interface || instance.is_dubbo_application();
            for subscriber in subscribers.iter().filter(|one| one.subscribes_to(&service.id)) {
                *is_notified.entry(subscriber.client()).or_insert(true) &=
                    subscriber.revision >= needed.min(service.revision);
                apply_time = apply_time.max(if is_dubbo {
                    self.config.dubbo_apply_time
                } else {
                    self.config.plain_apply_time
                });
            }
        }
        readiness.consumers = is_notified.len();
        readiness.notified = is_notified.values().filter(|is_notified| **is_notified).count();
        readiness.apply_ms = apply_time.as_millis() as u64;
        readiness.missing_clients = report.members_missing_clients.iter().any(|(_, delay)| !delay.is_zero());
        readiness.unresponsive_members = report.unresponsive_members;
        Ok(readiness)
    }
}
