//! Shows what a drain of one or several addresses would leave of each service.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::drains::{DrainPreview, DrainedService, PreviewDrain};
use orana_api::{TextList, message};
use orana_catalog::{Instance, Service};

use super::plan::loses_last_provider;
use super::target::DrainTarget;
use crate::inventory::may_read_details;
use crate::{OperationError, OperationResult, Operations};

const MAX_ADDRESSES: usize = 100;

fn describe(service: &Service, targets: &[DrainTarget]) -> DrainedService {
    let is_covered = |instance: &Instance| targets.iter().any(|target| target.address.covers(&instance.address));
    let lost = service
        .providers()
        .filter(|provider| provider.takes_calls() && is_covered(provider));
    DrainedService {
        id: service.id.to_string(),
        namespace: service.id.namespace.to_string(),
        taking_calls: service.taking_calls,
        remaining: service.taking_calls.saturating_sub(lost.count()),
        needs_force: loses_last_provider(service, is_covered),
    }
}

impl Operations {
    /// Shows the effect of a drain on the services that the caller may see.
    pub async fn preview_drain(
        self: &Arc<Self>,
        caller: &Caller,
        request: PreviewDrain,
    ) -> OperationResult<DrainPreview> {
        let TextList(addresses) = TextList::split(&request.addresses);
        if !(1..=MAX_ADDRESSES).contains(&addresses.len()) {
            let cause = message!(
                "drain-addresses",
                "select 1 to {limit} addresses",
                limit = MAX_ADDRESSES
            );
            return Err(OperationError::invalid("addresses", cause));
        }
        let mut targets = Vec::new();
        for address in &addresses {
            targets.push(DrainTarget::parse(address, request.namespace.as_deref())?);
        }
        let snapshot = self.catalog.snapshot().await?;
        let mut services: Vec<Arc<Service>> = Vec::new();
        let mut vacant = Vec::new();
        let mut elsewhere = BTreeSet::new();
        for target in &targets {
            let mut instances = target.instances(&snapshot);
            instances.retain(|(service, _)| service.is_visible(caller) && may_read_details(service, caller));
            if instances.is_empty() {
                vacant.push(target.address.to_string());
            }
            services.extend(instances.into_iter().map(|(service, _)| Arc::clone(service)));
            elsewhere.extend(target.serves_elsewhere(&snapshot, caller));
            // Each address reads all instances.
            tokio::task::yield_now().await;
        }
        services.sort_by(|one, other| one.id.cmp(&other.id));
        services.dedup_by(|one, other| one.id == other.id);

        let stranded = match &targets[..] {
            [target] => self.stranded_by_rules(&snapshot, &services, &target.address).await?,
            _ => Vec::new(),
        };
        let mut rows: Vec<DrainedService> = services.iter().map(|service| describe(service, &targets)).collect();
        for row in &mut rows {
            row.needs_force |= stranded.contains(&row.id);
        }
        rows.sort_by_key(|row| !row.needs_force);
        Ok(DrainPreview {
            services: rows,
            vacant,
            serves_elsewhere: Vec::from_iter(elsewhere),
        })
    }
}
