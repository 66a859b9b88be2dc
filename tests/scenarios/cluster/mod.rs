//! Several members that are killed, frozen, cut off, replaced and restored.

mod applications;
mod applications_in_outage;
mod backup;
mod chaos;
mod clients;
mod drills;
mod load_balancer;
mod locks;
mod manual;
mod members;
mod outage;
mod partitions;
mod provisional;
mod rebalancing;
mod sessions;
mod updates;
