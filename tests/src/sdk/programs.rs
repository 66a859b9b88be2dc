//! The four peers of the compatibility matrix, and one cell of it: a provider of one peer and a
//! consumer of another.

use std::env;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::host::paths;
use crate::interop::interop_process::InteropProcess;
use crate::interop::program::{GoProgram, InteropProgram, JavaProgram};
use crate::scenario::TestScenario;

/// Limit for the start of a peer while others start as well.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Limit for all cases of a consumer.
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

const GO: GoProgram = GoProgram { project: "dubbo" };

/// The implementation of a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgramKind {
    /// The crate `orana`.
    Rust,
    /// Dubbo Java 3.3.6.
    Java33,
    /// Dubbo Java 2.7.23.
    Java27,
    /// dubbo-go 3.3.0.
    Go,
}

/// A program of this workspace that has already been built.
#[derive(Debug, Clone)]
pub struct BuiltBinary(pub PathBuf);

/// One cell of the matrix.
#[derive(Debug)]
pub struct MatrixCell<'a> {
    /// `dubbo` or `tri`.
    pub protocol: &'a str,
    /// The Rust peer.
    pub rust: &'a BuiltBinary,
    /// The implementation of the provider.
    pub provider: ProgramKind,
    /// The implementation of the consumer.
    pub consumer: ProgramKind,
    /// Prefixes of the cases that the consumer skips.
    pub except: &'a [&'a str],
}

impl BuiltBinary {
    /// A cargo example of the crate `orana` or of this crate. It is built if necessary.
    pub fn example(name: &str) -> Result<BuiltBinary> {
        let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo
            .args(["build", "-q", "--workspace", "--example", name])
            .current_dir(paths::repository());
        // The build script of `ring` reads the variables of the running package. With them, `ring` and all
        // crates above it would be built again, here and in the next step.
        for (name, _) in env::vars_os() {
            let text = name.to_string_lossy();
            if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
                cargo.env_remove(&name);
            }
        }
        ensure!(cargo.status()?.success(), "example `{name}` does not build");
        Ok(BuiltBinary(paths::target().join("debug/examples").join(name)))
    }
}

impl InteropProgram for BuiltBinary {
    fn command(&self, home: &Path) -> Result<Command> {
        ensure!(self.0.exists(), "no program at {}", self.0.display());
        let mut command = Command::new(&self.0);
        command.env("HOME", home);
        Ok(command)
    }
}

impl ProgramKind {
    /// The number of JVM permits for one program.
    pub fn jvm_count(self) -> usize {
        usize::from(matches!(self, ProgramKind::Java33 | ProgramKind::Java27))
    }

    fn java(self, main: &'static str) -> JavaProgram {
        match self {
            ProgramKind::Java27 => JavaProgram {
                project: "dubbo27",
                main,
                with_sources_of: &["dubbo33"],
            },
            _ => JavaProgram {
                project: "dubbo33",
                main,
                with_sources_of: &[],
            },
        }
    }

    /// Starts a program in a role, such as `corpus-provider` or `corpus-consumer`.
    pub fn start(
        self,
        scenario: &TestScenario,
        rust: &BuiltBinary,
        role: &str,
        flags: &[String],
    ) -> Result<InteropProcess> {
        let name = format!("{role}-{self}");
        let with_role = || {
            let mut arguments = vec![role.to_owned()];
            arguments.extend_from_slice(flags);
            arguments
        };
        match self {
            ProgramKind::Rust => scenario.start_program(rust, &name, &with_role()),
            ProgramKind::Go => scenario.start_program(&GO, &name, &with_role()),
            ProgramKind::Java33 | ProgramKind::Java27 => {
                let main = match role {
                    "corpus-provider" => "org.example.peer.CorpusProvider",
                    "corpus-consumer" => "org.example.peer.CorpusConsumer",
                    "greeter-provider" => "org.example.peer.GreeterProvider",
                    _ => "org.example.peer.GreeterConsumer",
                };
                scenario.start_program(&self.java(main), &name, flags)
            }
        }
    }
}

impl fmt::Display for ProgramKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ProgramKind::Rust => "rust",
            ProgramKind::Java33 => "java33",
            ProgramKind::Java27 => "java27",
            ProgramKind::Go => "go",
        })
    }
}

impl MatrixCell<'_> {
    /// Starts both programs with the registry at `registry` and runs all cases of the consumer. Fails
    /// with the name of each failed case. Returns the number of passed cases.
    pub fn run(&self, scenario: &TestScenario, registry: &str) -> Result<usize> {
        let registry = format!("zookeeper://{registry}");
        let port = scenario.reserve_port()?.to_string();
        let flags = |application: &str, more: &[&str]| -> Vec<String> {
            let common = [
                "--application",
                application,
                "--registry",
                &registry,
                "--protocol",
                self.protocol,
            ];
            common.iter().chain(more).map(|word| (*word).to_owned()).collect()
        };
        let provider_flags = flags("corpus-provider", &["--port", &port]);
        let mut provider = self
            .provider
            .start(scenario, self.rust, "corpus-provider", &provider_flags)?;
        let except = self.except.join(",");
        let timeout = super::flags::CALL_TIMEOUT.as_millis().to_string();
        let mut more = vec!["--timeout", &*timeout];
        if self.provider == ProgramKind::Go {
            more.extend(["--peer", "go"]);
        }
        if !except.is_empty() {
            more.extend(["--except", &*except]);
        }
        provider.wait_for("READY", START_TIMEOUT)?;
        let consumer_flags = flags("corpus-consumer", &more);
        let mut consumer = self
            .consumer
            .start(scenario, self.rust, "corpus-consumer", &consumer_flags)?;
        consumer.wait_for("READY", START_TIMEOUT)?;
        wait_for_result(&mut consumer)
    }
}

/// Waits for the result of a consumer. Fails with the name of each failed case. Returns the number of
/// passed cases.
fn wait_for_result(consumer: &mut InteropProcess) -> Result<usize> {
    let mut bad = Vec::new();
    let done = consumer.wait_until(WAIT_TIMEOUT, |line| {
        if let Some(what) = line.strip_prefix("bad ") {
            bad.push(what.to_owned());
        }
        line.strip_prefix("DONE ").map(str::to_owned)
    })?;
    let mut numbers = done.split(' ').filter_map(|word| word.parse::<usize>().ok());
    let (ok, counted) = numbers.next().zip(numbers.next()).context("`DONE` without numbers")?;
    ensure!(
        bad.is_empty() && counted == 0 && ok > 0,
        "{ok} cases passed, {counted} failed:\n  {}",
        bad.join("\n  ")
    );
    Ok(ok)
}
