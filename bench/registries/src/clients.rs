//! The compared clients: this program and the Java client of the same product, if there is one.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use orana_tests::peer::PeerProcess;
use orana_tests::process::LogFile;
use orana_tests::program::{JavaProgram, java};

use crate::products::Product;

/// A registry client to measure.
pub(crate) struct RegistryClient {
    pub(crate) name: &'static str,
    kind: ClientKind,
}

enum ClientKind {
    Orana { threads: usize },
    Java(JavaProgram),
}

/// The clients of a product, Java first.
pub(crate) fn for_product(product: &Product, threads: usize, orana_only: bool) -> Vec<RegistryClient> {
    let java = product.java.filter(|_| !orana_only).map(|java| RegistryClient {
        name: "java",
        kind: ClientKind::Java(java),
    });
    let orana = RegistryClient {
        name: "orana",
        kind: ClientKind::Orana { threads },
    };
    java.into_iter().chain([orana]).collect()
}

impl RegistryClient {
    /// The command for a role with its arguments.
    pub(crate) fn command(&self, home: &Path, role: &str, arguments: &[String]) -> Result<Command> {
        match &self.kind {
            ClientKind::Orana { threads } => {
                let mut command = Command::new(env::current_exe()?);
                command.args(["--threads", &threads.to_string(), role]).args(arguments);
                Ok(command)
            }
            ClientKind::Java(program) => {
                let class_path = program.class_path()?;
                let home = home.join(format!("java-{role}"));
                std::fs::create_dir_all(&home)?;
                let mut command = java(&home);
                // The JVM may use its optimising compiler, unlike in tests, and logs only warnings.
                command.args([
                    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                    "-Xmx2g",
                    "-XX:TieredStopAtLevel=4",
                    "-XX:-UseSerialGC",
                    "-XX:+UseParallelGC",
                ]);
                command.args(["-cp", &class_path, program.main, "--role", role]);
                command.args(arguments);
                Ok(command)
            }
        }
    }

    /// Starts the program for a role. Its log is a file in `home`.
    pub(crate) fn start(&self, home: &Path, role: &str, arguments: &[String]) -> Result<PeerProcess> {
        let log = LogFile::new(home.join(format!("{}-{role}.log", self.name)));
        PeerProcess::start(
            self.command(home, role, arguments)?,
            format!("{} {role}", self.name),
            log,
        )
    }
}

/// Formats each pair as `--key value`.
pub(crate) fn flags(pairs: &[(&str, &str)]) -> Vec<String> {
    pairs
        .iter()
        .flat_map(|(key, value)| [format!("--{key}"), (*value).to_owned()])
        .collect()
}
