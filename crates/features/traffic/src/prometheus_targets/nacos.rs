//! The targets as Nacos lists them: the registered address, with the metadata as labels. The job names the path, and
//! its relabeling the port, so a job that was written for Nacos works as before.

use std::collections::HashMap;

use ahash::RandomState;
use orana_api::monitor::PrometheusTargetList;
use orana_catalog::DEFAULT_CLUSTER;
use orana_state::Address;

use super::labels::LabelSet;
use super::{ReadableServices, ServiceEntry, better_state, group_by_labels};

/// One target for each address. `service` is a name in any group.
pub(super) fn list_targets(readable: &ReadableServices, service: Option<&str>) -> PrometheusTargetList {
    let mut by_address: HashMap<&Address<'_>, ServiceEntry<'_>, RandomState> = HashMap::default();
    for entry in readable.entries() {
        let is_wanted = service.is_none_or(|name| *entry.service.id.name == *name);
        if !is_wanted || entry.state.is_none() || entry.instance.address.port == 0 {
            continue;
        }
        let known = by_address.entry(&entry.instance.address).or_insert(entry);
        let state = better_state(known.state, entry.state);
        // The metadata of an application describe the process better than those of one of its interfaces.
        if known.is_of_interface() && !entry.is_of_interface() {
            *known = entry;
        }
        known.state = state;
    }
    let targets = by_address.into_iter();
    group_by_labels(targets.map(|(address, entry)| (address.to_string(), labels_of(entry))))
}

fn labels_of(entry: ServiceEntry<'_>) -> LabelSet {
    let record = entry.instance.record();
    let mut labels = LabelSet::of_process(entry, entry.state);
    labels.set("__meta_clusterName", record.zone.as_deref().unwrap_or(DEFAULT_CLUSTER));
    labels.add_metadata("", record.metadata);
    labels
}
