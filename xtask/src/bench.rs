//! `cargo xtask bench [NAME]`: builds the server and the program in `bench/` with optimizations, and runs the
//! program.

use std::env;
use std::process::ExitCode;

use anyhow::{Context, Result};

use crate::{cargo_command, install};

/// Runs `orana-bench` with `arguments`. `ORANA_BIN` and `RNACOS_BIN` name programs that need no build.
pub(crate) fn run(arguments: &[String]) -> Result<ExitCode> {
    // A build of its own, so that the server does not get the features of the benchmark's dependencies.
    if env::var_os("ORANA_BIN").is_none() {
        cargo_command::run(cargo_command::command().args([
            "build",
            "--release",
            "-p",
            "orana-cli",
            "--features=kubernetes",
        ]))?;
    }
    let mut command = cargo_command::command();
    command.args(["run", "--profile", "bench", "-p", "orana-bench", "--"]);
    command.args(arguments);
    if needs_rnacos(arguments) {
        command.env("RNACOS_BIN", install::optimized_rnacos()?);
    }
    let status = command.status().context("cannot start cargo")?;
    Ok(if status.success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Whether a benchmark of Nacos will run. The build of r-nacos takes long, and the others do without it.
fn needs_rnacos(arguments: &[String]) -> bool {
    match arguments.first().map(String::as_str) {
        None => true,
        Some("-h" | "--help") => false,
        Some("requests") => !arguments.iter().any(|argument| argument == "--without-peers"),
        Some("applications") => arguments.iter().any(|argument| argument.ends_with("rnacos")),
        Some(first) => first.starts_with("nacos") || first.starts_with('-'),
    }
}
