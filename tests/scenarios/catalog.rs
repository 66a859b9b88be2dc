//! Clients of all protocols and operators see the same instances and configurations.

mod addresses;
mod config_writes;
mod configs;
mod deregistration;
mod instances;
mod namespaces;
mod project_imports;
mod revisions;
mod transfers;
