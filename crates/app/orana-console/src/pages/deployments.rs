//! Drains, readiness gates, and the overrides of operators.

pub(crate) mod drain;
pub(crate) mod drain_progress;
pub(crate) mod edit_instance;
pub(crate) mod gates;
mod metadata_form;
pub(crate) mod new_instance;
pub(crate) mod overrides;
pub(crate) mod probes;
pub(crate) mod site_drain;
pub(crate) mod undrain;
