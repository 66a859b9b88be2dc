//! Several members that are killed, paused, isolated, replaced and restored.

mod applications;
mod applications_in_outage;
mod backup;
mod chaos;
mod clients;
mod drills;
mod isolated_member;
mod load_balancer;
mod locks;
mod manual;
mod members;
mod outage;
mod partitions;
mod provisional;
mod rebalancing;
mod sessions;
mod starting_providers;
mod updates;
mod upgrades;
