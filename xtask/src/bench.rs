//! Runs a benchmark program of `bench/`: the package `bench-NAME`, built with the profile `release`.

use std::io;
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};

use crate::{cargo_command, install, paths};

/// Installs the peers of the comparison, builds `orana` and `bench-NAME`, and runs the benchmark with
/// `arguments`.
pub(crate) fn run(name: &str, arguments: &[&str]) -> Result<ExitCode> {
    let folder = paths::repository().join("bench").join(name);
    let package =
        std::fs::read_to_string(folder.join("Cargo.toml")).with_context(|| format!("cannot find bench/{name}"))?;
    if package.contains("orana-tests") || package.contains("bench-zookeeper") {
        install::packages(&mut io::stdout())?;
    }
    let words = arguments.iter().flat_map(|argument| argument.split(','));
    let chosen = |part| !arguments.contains(&"--only") || words.clone().any(|word| word == part);
    if name == "registries" && chosen("nacos") {
        install::rnacos(&mut io::stdout())?;
    }
    // The benchmark starts the server's binary, which must be built from the same source.
    for step in [
        &["build", "--release", "-p", "orana-cli"][..],
        &["build", "--release", "-p", &format!("bench-{name}")],
    ] {
        let status = cargo_command::command()
            .args(step)
            .status()
            .context("cannot start cargo")?;
        ensure!(status.success(), "cargo {} failed", step.join(" "));
    }
    let package = format!("bench-{name}");
    let mut command = cargo_command::command();
    command
        .args(["run", "--release", "--quiet", "-p", &package, "--"])
        .args(arguments);
    // The other parts measure Orana alone, and the optimised r-nacos takes a quarter of an hour to build.
    if name == "clients"
        && ["registrations", "lists", "plain-lists", "beats", "pushes"]
            .into_iter()
            .any(chosen)
    {
        command.env("RNACOS_BIN", install::optimised_rnacos(&mut io::stdout())?);
    }
    let status = command.status().context("cannot start cargo")?;
    Ok(if status.success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
