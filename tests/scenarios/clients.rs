//! Unmodified clients and applications of other products against the server.

mod access_clients;
mod curator;
mod dubbo_application;
mod dubbo_interface;
mod dubbo_restart;
mod dubbo_rules;
mod dubbo_swap;
mod eureka_clients;
mod go_zk;
mod kazoo;
mod mixed_clients;
mod nacos_addresses;
mod nacos_clients;
mod nacos_grpc;
mod nacos_maintainer;
mod nacos_sdks;
mod nacos_watches;
mod newest_dubbo;
mod newest_nacos;
mod recovery;
mod rust_client;
mod simple_registry;
mod tls_clients;
mod upstream_suites;
mod zkcli;
mod zookeeper_java;
