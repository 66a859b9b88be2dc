//! The measured products: how they are found and started.
//!
//! The harness of the tests starts Java with a small heap and without its optimizing compiler, and Orana with
//! short intervals. That would distort the figures, so these modules start each product as its users do.

pub(crate) mod all_protocols;
pub(crate) mod echo_provider;
pub(crate) mod haproxy;
pub(crate) mod nacos_server;
pub(crate) mod orana_cluster;
mod ports;
mod process;
pub(crate) mod zookeeper_servers;

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

pub(crate) use self::ports::grpc_address;
use crate::paths;

/// One of the two sides of a benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Product {
    Orana,
    /// The [`Upstream`] for the protocol of the benchmark.
    Upstream,
}

/// A product that Orana is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Upstream {
    Zookeeper,
    Rnacos,
    DubboJava,
}

impl Upstream {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Upstream::Zookeeper => "ZooKeeper",
            Upstream::Rnacos => "r-nacos",
            Upstream::DubboJava => "Dubbo Java",
        }
    }

    /// Makes sure that the peer can be started. Returns its name with its version.
    pub(crate) fn prepare(self) -> Result<String> {
        let version = match self {
            Upstream::Zookeeper => zookeeper_servers::zookeeper_version()?,
            Upstream::Rnacos => nacos_server::rnacos_version()?,
            Upstream::DubboJava => echo_provider::build_java_provider()?,
        };
        Ok(format!("{} {version}", self.name()))
    }
}

/// The version of the measured binary. The commit is known only for this repository's own build.
pub(crate) fn orana_version() -> Result<String> {
    let version = version_in(&output_of(Command::new(paths::orana_binary()?).arg("--version"))?)?;
    if std::env::var_os("ORANA_BIN").is_some() {
        return Ok(format!("{version} (unknown commit)"));
    }
    let mut git = Command::new("git");
    git.args(["describe", "--always", "--dirty"]);
    let commit = output_of(git.current_dir(paths::repository()))?;
    Ok(format!("{version} (commit {})", commit.trim()))
}

/// `orana server` with its defaults, apart from the ports. The caller adds the option `--nacos`.
fn orana_command(zookeeper_address: SocketAddr) -> Result<Command> {
    orana_command_of(&paths::orana_binary()?, zookeeper_address)
}

fn orana_command_of(binary: &Path, zookeeper_address: SocketAddr) -> Result<Command> {
    let mut command = Command::new(binary);
    command.args(["server", "--data=data", "--eureka=off"]);
    command.arg(format!("--zookeeper={zookeeper_address}"));
    command.arg(format!("--http={}", ports::free_address()?));
    Ok(command)
}

/// Runs a command that must succeed, and returns its standard output.
fn output_of(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?} failed:\n{printed}{errors}");
    Ok(printed.into_owned())
}

/// The first number with a dot in the text.
fn version_in(text: &str) -> Result<String> {
    let numbers = text.split(|character: char| !character.is_ascii_digit() && character != '.');
    let version = numbers
        .map(|number| number.trim_matches('.'))
        .find(|number| number.contains('.'));
    Ok(version.with_context(|| format!("no version in `{text}`"))?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_found_in_what_each_peer_tells() {
        for (text, version) in [
            ("Apache ZooKeeper, version 3.8.0 2024-12-29 17:54 UTC", "3.8.0"),
            ("rnacos 0.8.8\n", "0.8.8"),
            ("dubbo-3.3.6.jar", "3.3.6"),
        ] {
            assert_eq!(version_in(text).unwrap(), version);
        }
        assert!(version_in("No version.").is_err());
    }
}
