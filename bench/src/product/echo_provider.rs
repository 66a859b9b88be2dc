//! A provider of the service `Echo` in a process of its own: the SDK, or Dubbo Java from `tests/interop`.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs, future};

use anyhow::{Context, Result, bail};
use orana::Application;
use tokio::time::sleep;

use super::ports::free_address;
use super::process::{POLL_INTERVAL, ProductProcess};
use super::{Product, output_of, version_in};
use crate::paths;

/// Both providers print a line that begins with this word when they serve.
const READY: &str = "READY";

#[orana::service(interface = "org.example.peer.Echo")]
pub(crate) trait Echo {
    /// Returns its argument.
    async fn text(&self, text: String) -> orana::Result<String>;
}

struct EchoHandler;

impl Echo for EchoHandler {
    async fn text(&self, text: String) -> orana::Result<String> {
        Ok(text)
    }
}

/// A running provider. Dropping it kills it.
pub(crate) struct EchoProvider {
    /// `SCHEME://HOST:PORT`
    pub(crate) url: String,
    pub(crate) process: ProductProcess,
}

impl EchoProvider {
    /// Starts a provider for the protocol `dubbo` or `tri`, and waits until it serves.
    pub(crate) async fn start(product: Product, scheme: &str) -> Result<EchoProvider> {
        let address = free_address()?;
        let url = format!("{scheme}://{address}");
        let command = match product {
            Product::Orana => sdk_command(&url)?,
            Product::Upstream => java_command(scheme, address.port()),
        };
        let mut process = ProductProcess::new(command)?;
        process.spawn()?;
        while !process.log()?.lines().any(|line| line.starts_with(READY)) {
            process.check_starting()?;
            sleep(POLL_INTERVAL).await;
        }
        Ok(EchoProvider { url, process })
    }
}

/// Serves [`Echo`] with the defaults of the SDK until this process is killed.
pub(crate) async fn serve(url: &str) -> Result<()> {
    let builder = Application::new("provider").provider().listen(url);
    let _provider = builder.export(EchoService::new(EchoHandler)).start().await?;
    println!("{READY}");
    future::pending().await
}

/// Builds the provider of Dubbo Java, and returns the version of Dubbo.
pub(super) fn build_java_provider() -> Result<String> {
    let libraries = java_build_directory().join("lib");
    if libraries.exists() {
        // Maven would leave the libraries of an earlier version beside the new ones.
        fs::remove_dir_all(&libraries)?;
    }
    let mut maven = Command::new("mvn");
    maven.current_dir(paths::repository().join("tests/interop/java/dubbo33"));
    maven.arg(format!("-Dbuilt={}", java_build_directory().display()));
    maven.args(["--quiet", "--batch-mode", "compile", "dependency:copy-dependencies"]);
    output_of(&mut maven).context("no Dubbo Java; it needs a JDK and Maven")?;

    for library in fs::read_dir(&libraries)? {
        let name = library?.file_name().to_string_lossy().into_owned();
        if name.starts_with("dubbo-3.") {
            return version_in(&name);
        }
    }
    bail!("no Dubbo 3 in {}", libraries.display())
}

fn java_build_directory() -> PathBuf {
    paths::output().join("dubbo-java")
}

fn sdk_command(url: &str) -> Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.args(["provide", url]);
    Ok(command)
}

/// Dubbo Java with its defaults. Java chooses heap, garbage collector and compiler.
fn java_command(scheme: &str, port: u16) -> Command {
    let built = java_build_directory();
    let class_path = format!("{0}/lib/*:{0}/classes", built.display());
    let mut command = Command::new("java");
    command.args(["-Duser.home=.", "-cp", &class_path, "org.example.peer.EchoProvider"]);
    command.args(["--protocol", scheme, "--port", &port.to_string()]);
    command
}
