//! The clients of Nacos as peers. A test controls them with the commands in
//! `tests/interop/go/nacos/main.go`.

use std::{fmt::Write, time::Duration};

use anyhow::{Context, Result, bail};

use crate::interop::program::InteropProgram;
use crate::{GoProgram, InteropProcess, JavaProgram, PythonProgram, TestScenario};

/// Limit for the start of a client on a busy host.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Limit for all other actions of a client.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// `nacos-sdk-go` 2.3.6.
pub const GO: GoProgram = GoProgram { project: "nacos" };

/// `nacos-sdk-python` 3.2.0.
pub const PYTHON: PythonProgram = PythonProgram {
    project: "nacos",
    script: "client.py",
};

/// `nacos-sdk-python` 0.1.14, which speaks HTTP.
pub const PYTHON_HTTP: PythonProgram = PythonProgram {
    project: "nacos1",
    script: "client.py",
};

/// `nacos-client` 1.4.7, which speaks HTTP.
pub const JAVA_1: JavaProgram = java("nacos1");

/// `nacos-client` 2.5.1.
pub const JAVA_2: JavaProgram = java("nacos2");

/// `nacos-client` 3.0.3.
pub const JAVA_3: JavaProgram = java("nacos3");

/// The client for JavaScript, which uses HTTP.
pub const NODE: crate::NodeProgram = crate::NodeProgram {
    project: "nacos",
    script: "naming.js",
};

const fn java(project: &'static str) -> JavaProgram {
    JavaProgram {
        project,
        main: "org.orana.interop.NacosPeer",
        with_sources_of: &["nacosclient"],
    }
}

/// A running client.
#[derive(Debug)]
pub struct NacosSdk {
    process: InteropProcess,
    /// A push can overtake the response to the request that caused it. This is the latest list that has.
    early_list: Option<String>,
}

impl NacosSdk {
    /// Starts a client that is connected to the server at `address`. `login` is a user and a password.
    ///
    /// # Errors
    /// Also if the server rejects the login.
    pub fn start(
        scenario: &TestScenario,
        program: &dyn InteropProgram,
        name: &str,
        address: &str,
        login: Option<(&str, &str)>,
    ) -> Result<NacosSdk> {
        let mut arguments = vec![address.to_owned()];
        if let Some((user, password)) = login {
            arguments.extend([format!("username={user}"), format!("password={password}")]);
        }
        NacosSdk::start_with(scenario, program, name, &arguments)
    }

    /// Starts a client with an address followed by `KEY=VALUE` arguments, which Java clients use as properties.
    pub fn start_with(
        scenario: &TestScenario,
        program: &dyn InteropProgram,
        name: &str,
        arguments: &[String],
    ) -> Result<NacosSdk> {
        let mut sdk = NacosSdk {
            process: scenario.start_program(program, name, arguments)?,
            early_list: None,
        };
        sdk.answer("READY", START_TIMEOUT)?;
        Ok(sdk)
    }

    /// The process.
    pub fn peer(&mut self) -> &mut InteropProcess {
        &mut self.process
    }

    /// Registers an instance on 127.0.0.1.
    pub fn register(&mut self, service: &str, port: u16, metadata: &[(&str, &str)]) -> Result<()> {
        let mut line = format!("REGISTER {service} 127.0.0.1 {port}");
        for (key, value) in metadata {
            write!(line, " {key}={value}")?;
        }
        self.request(&line, "REGISTERED").map(drop)
    }

    /// Deregisters an instance.
    pub fn deregister(&mut self, service: &str, port: u16) -> Result<()> {
        self.request(&format!("DEREGISTER {service} 127.0.0.1 {port}"), "DEREGISTERED")
            .map(drop)
    }

    /// Subscribes to a service.
    pub fn subscribe(&mut self, service: &str) -> Result<()> {
        self.request(&format!("SUBSCRIBE {service}"), "SUBSCRIBED").map(drop)
    }

    /// Waits until the client has received exactly these instances.
    pub fn wait_for_ports(&mut self, service: &str, ports: &[u16]) -> Result<()> {
        let wanted = format!("LIST {service}{}", words(ports));
        let mut last = self.early_list.take().unwrap_or_else(|| "nothing".to_owned());
        if last == wanted {
            return Ok(());
        }
        let found = self.process.wait_until(WAIT_TIMEOUT, |line| {
            if line.starts_with("LIST") {
                line.clone_into(&mut last);
            }
            (line == wanted).then_some(())
        });
        found.with_context(|| format!("{} did not receive `{wanted}`; last: {last}", self.process.name()))
    }

    /// The ports of the instances that the client would call now.
    pub fn selected_ports(&mut self, service: &str) -> Result<Vec<u16>> {
        let reply = self.request(&format!("SELECT {service}"), "SELECTED")?;
        reply.split_whitespace().map(|port| Ok(port.parse()?)).collect()
    }

    /// The metadata of an instance under `key`.
    pub fn metadata(&mut self, service: &str, port: u16, key: &str) -> Result<String> {
        self.request(&format!("METADATA {service} {port} {key}"), "METADATA")
    }

    fn request(&mut self, line: &str, start: &str) -> Result<String> {
        self.process.send_line(line)?;
        self.answer(start, WAIT_TIMEOUT)
    }

    fn answer(&mut self, start: &str, timeout: Duration) -> Result<String> {
        let response = self.process.wait_until(timeout, |line| {
            if line.starts_with("LIST ") {
                self.early_list = Some(line.to_owned());
            }
            let failed = line.strip_prefix("ERROR ").map(|why| Err(why.to_owned()));
            let done = line.strip_prefix(start).map(|rest| Ok(rest.trim().to_owned()));
            failed.or(done)
        })?;
        match response {
            Ok(response) => Ok(response),
            Err(why) => bail!("{}: {why}", self.process.name()),
        }
    }
}

fn words(ports: &[u16]) -> String {
    let mut sorted = ports.to_vec();
    sorted.sort_unstable();
    sorted.iter().map(|port| format!(" {port}")).collect()
}
