//! The binary `orana`: the registry server and the command-line tools for operators.
//!
//! Parses the command line, runs one command and converts its result to an exit code. Each command has
//! its own file in `command/`, and one line in `command.rs`. The commands share these parts:
//!
//! | need | part |
//! |---|---|
//! | the server, its TLS and its account; `-o` | [`operator_args::OperatorArgs`], [`output_args`] |
//! | `-n`, `-A` and the default namespace | [`namespace_args`] |
//! | a question before a risky change; `--yes` | [`confirmation::ConfirmationArgs`] |
//! | tables, differences and notes, in color on a terminal | [`print`], [`table_cell`] |
//! | the HTTP API of a Nacos server | [`nacos_api`] |
//! | progress bars | [`progress`] |
//! | durations and addresses | [`grammar`] |
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod client_failure;
mod command;
mod command_line;
mod confirmation;
mod consumer;
mod consumer_source;
mod container;
mod contexts;
mod disabled_providers;
mod failure;
mod grammar;
mod instance;
mod local_member;
mod logging;
mod nacos_api;
mod namespace_args;
mod operator_args;
mod output_args;
mod password;
mod print;
mod progress;
mod provider_tls_args;
mod query_results;
#[cfg(test)]
mod reference_pages;
mod registry;
mod server_args;
mod server_service;
mod server_target;
mod service_name;
mod source_args;
mod suggestion;
mod table_cell;
mod tls_args;
mod zookeeper_failure;
mod zookeeper_migration;

use std::process::ExitCode;

/// Commands are allocated by one thread and freed by another, which is slow with glibc's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let outcome = match container::entry_point_arguments() {
        Some(arguments) => container::run(&arguments),
        None => command_line::parse().run(),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}
