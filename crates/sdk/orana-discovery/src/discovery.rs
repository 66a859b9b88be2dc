//! Application-level discovery of Dubbo 3, as one more registry backend.
//!
//! ```text
//!   provider:  URLs ─▶ publisher ─▶ mapping, document, instance
//!   consumer:  interface ─▶ applications ─▶ instances ─▶ documents ─▶ the same URLs
//! ```
//!
//! - An [`InstanceStore`] lists the instances of applications, for as long as their sessions last.
//! - A [`MetadataReport`] has the mapping of interfaces to applications, and the documents of providers that
//!   do not serve their own metadata.
//! - The [`ApplicationBackend`] combines both into a [`RegistryBackend`](crate::backend::RegistryBackend). So
//!   retries, cache, directory and rules work as for other registries.
//! - [`MetadataService`] serves consumers that ask this process for its services.

mod application_state;
mod backend;
mod definition_record;
mod discovery_loop;
mod document_cache;
mod document_reader;
mod instance_store;
mod memory;
mod metadata_report;
mod metadata_service;
#[cfg(feature = "nacos")]
mod nacos;
#[cfg(feature = "orana")]
mod orana;
mod plain_backend;
mod plain_services;
mod product;
mod provider_index;
mod publication;
mod published_documents;
mod publisher;
mod record_guard;
#[cfg(feature = "redis")]
mod redis;
mod service_instance;
mod source_watcher;
pub(crate) mod spring_metadata;
#[cfg(test)]
mod tests;
#[cfg(feature = "zookeeper")]
mod zookeeper;

pub use backend::{ApplicationBackend, ApplicationBackendParts};
pub use definition_record::{DefinitionRecord, describe_interface};
pub use instance_store::{InstanceList, InstanceStore, InstanceStream, NameStream};
pub use memory::{MemoryDiscovery, MemoryDiscoveryClient};
pub use metadata_report::{MappingRecord, MetadataReport};
pub use metadata_service::MetadataService;
pub use plain_services::{InstanceRegistration, KnownInstances, PlainServices};
pub(crate) use product::ENTRY;
pub use product::{SCHEME, application_registry, check_metadata_report};
pub use service_instance::ServiceInstance;
