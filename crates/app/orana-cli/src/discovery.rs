//! Looks up providers and consumers, on an Orana server or in another registry.

pub(crate) mod consumer;
pub(crate) mod consumer_source;
pub(crate) mod disabled_providers;
pub(crate) mod instance;
pub(crate) mod query_results;
pub(crate) mod registry;
pub(crate) mod server_service;
pub(crate) mod suggestion;
