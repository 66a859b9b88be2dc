//! Clients that run inside the test process and send exactly what a scenario tells them to.

pub mod admin_client;
pub mod bystander;
pub mod cli_check;
pub mod http;
pub mod nacos_connection;
pub mod node_writer;
pub mod port_client;
pub mod protocol_clients;
pub mod raw_client;
pub mod raw_connection;
pub mod registry_client;
pub mod requests;
pub mod tree;
