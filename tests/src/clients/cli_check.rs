//! Checks that the commands of `orana` find a service in a registry of any scheme: `providers`,
//! `services`, `call` and `watch`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::host::paths;
use crate::host::process::LogFile;
use crate::interop::interop_process::InteropProcess;
use crate::scenario::eventually;

/// Limit for a change, determined by the slowest registry.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A service that the commands must find.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedService<'s> {
    /// The URL of the registry.
    pub registry: &'s str,
    /// The interface.
    pub service: &'s str,
    /// The ports of all its providers.
    pub ports: &'s [u16],
    /// A method and its arguments as JSON. The result must contain `Ada`.
    pub call: (&'s str, &'s str),
}

/// Runs all four commands. `home` is the directory for the log of `watch`.
pub fn check_cli(expected_service: ExpectedService<'_>, home: &Path) -> Result<()> {
    let ExpectedService {
        registry,
        service,
        ports,
        call: (method, arguments),
    } = expected_service;
    let expected: BTreeSet<u16> = ports.iter().copied().collect();
    let ask = |arguments: &[&str]| ask(registry, arguments);
    eventually(WAIT_TIMEOUT, || {
        let listed = ask(&["instance", "list", service, "-o", "json"])?;
        let listed: BTreeSet<u16> = listed.as_array().into_iter().flatten().filter_map(port).collect();
        ensure!(
            listed == expected,
            "`orana instance list` lists {listed:?}, not {expected:?}"
        );
        Ok(())
    })?;
    let services = ask(&["services", "-o", "json"])?;
    let mut names = services["services"].as_array().into_iter().flatten();
    ensure!(
        names.any(|one| one["interface"] == service),
        "`orana services` lacks `{service}`: {services}"
    );
    let response = ask(&["call", service, method, arguments, "-o", "json"])?;
    ensure!(
        response["result"].as_str().is_some_and(|result| result.contains("Ada")),
        "`orana call`: {response}"
    );
    check_watch(registry, service, expected, home)
}

/// Checks that `orana instance watch` reports each provider once.
fn check_watch(registry: &str, service: &str, mut missing: BTreeSet<u16>, home: &Path) -> Result<()> {
    let mut watch = Command::new(paths::orana_binary()?);
    watch.args(["instance", "watch", service, "-o", "json", "--registry", registry]);
    let mut watch = InteropProcess::start(
        watch,
        "orana instance watch",
        LogFile::new(home.join("orana-watch.log")),
    )?;
    watch.wait_until(WAIT_TIMEOUT, |line| {
        let line: Value = serde_json::from_str(line).ok()?;
        if line["event"] == "added" {
            let port = port(&line["entry"])?;
            assert!(missing.remove(&port), "`orana instance watch` reports {port} twice");
        }
        missing.is_empty().then_some(())
    })
}

/// Checks that each provider has exactly these registrations (`interface`, `application`), and that the
/// applications are listed with one instance each.
pub fn check_registrations(
    registry: &str,
    service: &str,
    providers: &[(&str, u16)],
    registrations: &[&str],
    home: &Path,
) -> Result<()> {
    eventually(WAIT_TIMEOUT, || {
        let listed = ask(registry, &["instance", "list", service, "-o", "json"])?;
        let listed = listed.as_array().into_iter().flatten();
        let mut listed: Vec<_> = listed
            .filter_map(|entry| Some((port(entry)?, entry["registered"].as_str()?.to_owned())))
            .collect();
        listed.sort();
        let of_provider = |(_, port): &(&str, u16)| {
            let port = *port;
            registrations.iter().map(move |kind| (port, (*kind).to_owned()))
        };
        let mut expected: Vec<_> = providers.iter().flat_map(of_provider).collect();
        expected.sort();
        ensure!(
            listed == expected,
            "`orana instance list` lists {listed:?}, not {expected:?}"
        );
        Ok(())
    })?;
    let listed = ask(registry, &["application", "list", "-o", "json"])?;
    for (application, _) in providers {
        let mut applications = listed["registries"][0]["applications"].as_array().into_iter().flatten();
        let found = applications.find(|one| one["application"] == *application);
        ensure!(
            found.is_some_and(|found| found["instances"] == 1),
            "`orana application list` has no single instance of `{application}`: {listed}"
        );
    }
    check_watch(
        registry,
        service,
        providers.iter().map(|(_, port)| *port).collect(),
        home,
    )
}

/// Runs a command and returns its JSON.
fn ask(registry: &str, arguments: &[&str]) -> Result<Value> {
    let mut command = Command::new(paths::orana_binary()?);
    let Output { status, stdout, stderr } = command.args(arguments).args(["--registry", registry]).output()?;
    let (output, error) = (String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    ensure!(status.success(), "`orana {}`: {status}: {error}", arguments.join(" "));
    serde_json::from_str(&output).with_context(|| format!("`orana {}`: {output}", arguments.join(" ")))
}

/// The port of an entry.
fn port(entry: &Value) -> Option<u16> {
    let (_, port) = entry["address"].as_str()?.rsplit_once(':')?;
    port.parse().ok()
}
