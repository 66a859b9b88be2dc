//! The binary `orana`: the registry server and the command-line tools for operators.
//!
//! Parses the command line, runs one command and converts its result to an exit code. Each command has
//! its own file in `command/`.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod client_failure;
mod command;
mod consumer;
mod disabled_providers;
mod failure;
mod instance;
mod logging;
mod operator_args;
mod password;
mod print;
mod query_results;
mod registry;
mod server_args;
mod server_service;
mod suggestion;
mod table_cell;
mod tls_args;
mod zookeeper_client;

use std::process::ExitCode;

use clap::Parser;

use crate::command::CliCommand;

/// Commands are allocated by one thread and freed by another, which is slow with glibc's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Registry server for Dubbo applications, compatible with ZooKeeper clients
#[derive(Parser)]
#[command(name = "orana", version, after_help = failure::EXIT_CODES)]
struct CommandLine {
    #[command(subcommand)]
    command: CliCommand,
}

fn main() -> ExitCode {
    // For an invalid command line, clap exits with code 2; for `--help` and `--version` with 0.
    match CommandLine::parse().command.run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}
