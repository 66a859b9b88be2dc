//! The binary `orana`: the registry server and the command-line tools for operators.
//!
//! Parses the command line, runs one command and converts its result to an exit code. Each command has
//! its own file in `command/`, and one line in `command.rs`. The commands share these parts:
//!
//! | need | part |
//! |---|---|
//! | the server, its TLS and its account; `-o` | [`args::operator_args::OperatorArgs`], [`args::output_args`] |
//! | `-n`, `-A` and the default namespace | [`args::namespace_args`] |
//! | a question before a risky change; `--yes` | [`terminal::confirmation::ConfirmationArgs`] |
//! | tables, differences and notes, in color on a terminal | [`terminal::print`], [`terminal::table_cell`] |
//! | the HTTP API of a Nacos server | [`migration::nacos`] |
//! | progress bars | [`terminal::progress`] |
//! | durations and addresses | [`args::grammar`] |
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod args;
mod command;
mod command_line;
mod connection;
mod container;
mod discovery;
mod failure;
mod migration;
#[cfg(test)]
mod reference_pages;
mod terminal;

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
