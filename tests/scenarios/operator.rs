//! The API for operators, the console and the command line.

mod admin_api;
mod cli;
mod cli_registry;
mod clients_and_tree;
mod config_bytes;
mod config_safeguards;
mod configs;
mod console;
mod console_forms;
mod console_pages;
mod dubbo_monitor;
mod dubbo_rule_templates;
mod governance_explain;
mod import;
mod incidents;
mod instances;
mod large_registry;
mod migrations;
mod one_truth;
mod openapi;
mod provisional;
mod releases;
mod rule_namespaces;
mod wildcard_consumers;
mod zookeeper_data;
