//! The files in `deploy/monitoring`, the discovery of targets for Prometheus, and the probes of other products.

mod alerts;
mod dashboard;
mod discovery;
mod fixture;
pub(crate) mod probes;
mod reference;
