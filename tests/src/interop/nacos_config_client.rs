//! The configuration clients of Nacos as peers. Their commands are described in
//! `tests/interop/java/nacosclient/src/org/orana/interop/NacosConfigClient.java`.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use crate::interop::program::InteropProgram;
use crate::{GoProgram, InteropProcess, JavaProgram, NodeProgram, PythonProgram, TestScenario};

/// Limit for the start and for each action on a busy host.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

const fn java(project: &'static str) -> JavaProgram {
    JavaProgram {
        project,
        main: "org.orana.interop.NacosConfigPeer",
        with_sources_of: &["nacosclient"],
    }
}

/// `nacos-client` 1.4, over HTTP with long polls.
pub const JAVA_1: JavaProgram = java("nacos1");

/// `nacos-client` 2.5, over gRPC.
pub const JAVA_2: JavaProgram = java("nacos2");

/// `nacos-client` 3.0, over gRPC.
pub const JAVA_3: JavaProgram = java("nacos3");

/// `nacos-sdk-go` 2.3.6, over gRPC.
pub const GO: GoProgram = GoProgram { project: "nacosconfig" };

/// `nacos-sdk-python` 3.2.0, over gRPC.
pub const PYTHON: PythonProgram = PythonProgram {
    project: "nacos",
    script: "config.py",
};

/// The package `nacos` 2.6.3, over HTTP with long polls.
pub const NODE: NodeProgram = NodeProgram {
    project: "nacos",
    script: "config.js",
};

/// A running client.
#[derive(Debug)]
pub struct NacosConfigClient {
    peer: InteropProcess,
    /// A change that was printed before the answer to a command.
    early_change: Option<String>,
}

impl NacosConfigClient {
    /// Starts a client of the server at `address`.
    pub fn start(
        scenario: &TestScenario,
        program: &dyn InteropProgram,
        name: &str,
        address: &str,
        options: &[&str],
    ) -> Result<NacosConfigClient> {
        let mut arguments = vec![address];
        arguments.extend(options);
        Ok(NacosConfigClient {
            peer: scenario.start_program(program, name, &arguments)?,
            early_change: None,
        })
    }

    /// Waits until the client is connected.
    pub fn wait_until_ready(&mut self) -> Result<()> {
        self.answer("READY").map(drop)
    }

    /// Publishes a text.
    pub fn publish(&mut self, id: &str, group: &str, text: &str) -> Result<()> {
        self.peer.send_line(&format!("PUBLISH {id} {group} {text}"))?;
        let response = self.answer("PUBLISHED")?;
        ensure!(
            response == "true",
            "{} cannot publish {id}: {response}",
            self.peer.name()
        );
        Ok(())
    }

    /// Publishes a text in place of the one with this checksum. Returns false if there is another one.
    pub fn replace(&mut self, id: &str, group: &str, text: &str, md5: &str) -> Result<bool> {
        self.peer.send_line(&format!("REPLACE {id} {group} {text} {md5}"))?;
        Ok(self.answer("PUBLISHED")? == "true")
    }

    /// Reads a text; empty if there is none.
    pub fn get(&mut self, id: &str, group: &str) -> Result<String> {
        self.peer.send_line(&format!("GET {id} {group}"))?;
        self.answer("TEXT")
    }

    /// Removes a text.
    pub fn remove(&mut self, id: &str, group: &str) -> Result<()> {
        self.peer.send_line(&format!("REMOVE {id} {group}"))?;
        let response = self.answer("REMOVED")?;
        ensure!(
            response == "true",
            "{} cannot remove {id}: {response}",
            self.peer.name()
        );
        Ok(())
    }

    /// Starts to listen.
    pub fn listen(&mut self, id: &str, group: &str) -> Result<()> {
        self.peer.send_line(&format!("LISTEN {id} {group}"))?;
        self.answer("LISTENING").map(drop)
    }

    /// Waits until the client has received this text.
    pub fn wait_for_change(&mut self, id: &str, group: &str, text: &str) -> Result<()> {
        let wanted = format!("CHANGED {id} {group} {text}");
        if self.early_change.take().as_ref() == Some(&wanted) {
            return Ok(());
        }
        let found = self.peer.wait_until(WAIT_TIMEOUT, |line| {
            (line.trim_end() == wanted.trim_end()).then_some(())
        });
        found.with_context(|| format!("{} did not receive `{wanted:.200}`", self.peer.name()))
    }

    fn answer(&mut self, start: &str) -> Result<String> {
        let response = self.peer.wait_until(WAIT_TIMEOUT, |line| {
            if line.starts_with("CHANGED ") {
                self.early_change = Some(line.to_owned());
            }
            let failed = line.strip_prefix("ERROR ").map(|why| Err(why.to_owned()));
            failed.or(line.strip_prefix(start).map(|rest| Ok(rest.trim().to_owned())))
        })?;
        match response {
            Ok(response) => Ok(response),
            Err(why) => bail!("{}: {why}", self.peer.name()),
        }
    }
}
