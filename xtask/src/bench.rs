//! Builds and runs the benchmarks.

use std::process::ExitCode;

use anyhow::Result;

use crate::{cargo_command, install};

pub(crate) fn run(arguments: &[String]) -> Result<ExitCode> {
    let _ = (arguments, install::optimised_rnacos, cargo_command::command);
    anyhow::bail!("placeholder")
}
