//! Grants, ACLs, logins and secrets, on all protocol adapters.

mod accounts;
mod audit;
mod batches;
mod client;
mod cost_fuzzer;
mod costs;
mod derived_data;
mod drainers;
mod effects;
mod fixture;
mod full_state;
mod guests;
mod health_checks;
mod isolation;
mod nacos_passwords;
mod role_bindings;
mod rollouts;
mod routes;
mod same_data;
mod service_accounts;
mod service_urls;
mod subject;
mod tls_bridge;
