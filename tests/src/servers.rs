//! Starts and inspects the servers under test: Orana, and the upstream servers that it replaces.

pub(crate) mod embedded_server;
pub mod eureka;
pub mod health;
pub mod java_nacos;
pub mod kafka;
pub mod keycloak;
pub mod kubernetes;
pub mod nacos_server;
pub mod protocol_cluster;
pub mod redis;
pub mod shared_server;
pub mod slapd;
pub mod test_cluster;
pub mod test_server;
pub mod test_sites;
pub mod zookeeper_data;
