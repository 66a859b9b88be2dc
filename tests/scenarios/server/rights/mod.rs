//! Grants, ACLs, logins and secrets, on all protocol adapters.

mod accounts;
mod audit;
mod client;
mod drainers;
mod guests;
mod health_checks;
mod nacos_passwords;
mod rig;
mod routes;
mod same_data;
mod subject;
mod tls_bridge;
