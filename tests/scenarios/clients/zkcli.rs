//! `zkCli`, the command line of ZooKeeper: all commands for a standalone server in the shells of 3.8
//! and 3.9, with their output.

use std::{path::Path, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};
use orana_tests::interop::program;
use orana_tests::{InteropProcess, InteropProgram, JavaProgram, TestScenario, run_scenario, tier};

const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The shell prints a watch event as a heading, an empty line and the event.
const EVENT_HEADING: &str = "WATCHER::";
const EVENT_PREFIX: &str = "WatchedEvent";

/// A shell. Its argument is the address of the server.
#[derive(Debug)]
struct ZkCli {
    class_path: String,
}

impl InteropProgram for ZkCli {
    fn command(&self, home: &Path) -> Result<Command> {
        let java = program::java(home);
        // Replies are on standard output and standard error. They are merged to keep their order.
        let mut command = Command::new("sh");
        command
            .args(["-c", "exec \"$@\" 2>&1", "sh"])
            .arg(java.get_program())
            .args(java.get_args());
        command.args(["-cp", &self.class_path, "org.apache.zookeeper.ZooKeeperMain", "-server"]);
        Ok(command)
    }
}

/// A connected shell that runs one command at a time.
struct ShellSession {
    shell: InteropProcess,
    commands_run: usize,
    /// Received events that [`expect_events`] has not checked yet. Another thread prints them before,
    /// after or much later than the output of the command that caused them.
    events: Vec<String>,
}

impl ShellSession {
    fn at(scenario: &TestScenario, class_path: String, name: &str, address: &str) -> Result<ShellSession> {
        let mut shell = scenario.start_program(&ZkCli { class_path }, name, &[address])?;
        shell.wait_for("WatchedEvent state:SyncConnected", WAIT_TIMEOUT)?;
        Ok(ShellSession {
            shell,
            commands_run: 0,
            events: Vec::new(),
        })
    }

    /// Runs a command and returns its output up to the reply of a second command for a missing node.
    /// Events are stored separately.
    fn run(&mut self, line: &str) -> Result<Vec<String>> {
        self.commands_run += 1;
        let end = format!("Node does not exist: /end-{}", self.commands_run);
        self.shell.send_line(line)?;
        self.shell.send_line(&format!("get /end-{}", self.commands_run))?;
        let mut lines = Vec::new();
        let events = &mut self.events;
        self.shell.wait_until(WAIT_TIMEOUT, |output| {
            if output.contains(&end) {
                return Some(());
            }
            if output.starts_with(EVENT_PREFIX) {
                events.push(output.to_owned());
            } else if !output.is_empty() && output != EVENT_HEADING {
                lines.push(output.to_owned());
            }
            None
        })?;
        Ok(lines)
    }

    /// Runs a command that must print exactly these lines.
    fn expect_output(&mut self, line: &str, expected: &[&str]) -> Result<()> {
        let output = self.run(line)?;
        ensure!(output == expected, "`{line}` printed {output:?}, not {expected:?}");
        Ok(())
    }

    /// Runs a command that prints a stat and must include these lines.
    fn expect_lines(&mut self, line: &str, expected: &[&str]) -> Result<()> {
        let output = self.run(line)?;
        for part in expected {
            ensure!(
                output.iter().any(|printed| printed == part),
                "`{line}` printed {output:?} without `{part}`"
            );
        }
        Ok(())
    }
    /// Quits the shell, which closes its session. Its exit code is that of the last command.
    fn quit(&mut self) -> Result<()> {
        self.shell.send_line("quit")?;
        let status = self.shell.stop(WAIT_TIMEOUT)?;
        ensure!(status.code().is_some(), "the shell ended with {status}");
        Ok(())
    }
}

#[tier(interop, upstream)]
fn the_commands_of_the_3_8_shell_work() {
    run_scenario("zkcli-3.8", 1, |scenario| {
        let jars = "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-nop.jar";
        check_commands(scenario, jars.to_owned())
    });
}

#[tier(interop, upstream)]
fn the_commands_of_the_3_9_shell_work() {
    run_scenario("zkcli-3.9", 1, |scenario| {
        let client = JavaProgram {
            project: "zk39",
            main: "orana.zk39.Main",
            with_sources_of: &["stage", "zkclient"],
        };
        let jars = format!("/usr/share/java/commons-cli.jar:{}", client.class_path()?);
        check_commands(scenario, jars)
    });
}

fn check_commands(scenario: &TestScenario, class_path: String) -> Result<()> {
    let server = scenario.start_default_server()?;
    let mut cli = ShellSession::at(scenario, class_path.clone(), "shell", &server.address())?;
    check_nodes(&mut cli)?;
    check_permissions(&mut cli)?;
    let mut other = ShellSession::at(scenario, class_path, "other", &server.address())?;
    check_watches(&mut cli, &mut other)?;
    check_sessions(&mut cli, &mut other)?;
    check_deletion(&mut cli)
}

fn check_nodes(cli: &mut ShellSession) -> Result<()> {
    let version = cli.run("version")?;
    ensure!(
        version.iter().any(|line| line.starts_with("ZooKeeper CLI version: 3.")),
        "{version:?}"
    );
    cli.expect_output("create /cli one", &["Created /cli"])?;
    cli.expect_output("create -e /cli/e", &["Created /cli/e"])?;
    cli.expect_output("create -s /cli/s- eph", &["Created /cli/s-0000000001"])?;
    cli.expect_output("create -c /cli/c", &["Created /cli/c"])?;
    cli.expect_output("create -t 60000 /cli/t", &["Created /cli/t"])?;
    cli.expect_output("create -e -s /cli/es-", &["Created /cli/es-0000000004"])?;
    cli.expect_output("create /cli", &["Node already exists: /cli"])?;
    cli.expect_output("create /cli/e/x", &["Ephemerals cannot have children: /cli/e/x"])?;
    cli.expect_output("ls /cli", &["[c, e, es-0000000004, s-0000000001, t]"])?;
    let all = [
        "/cli",
        "/cli/c",
        "/cli/e",
        "/cli/es-0000000004",
        "/cli/s-0000000001",
        "/cli/t",
    ];
    cli.expect_output("ls -R /cli", &all)?;
    cli.expect_lines(
        "ls -s /cli",
        &[
            "[c, e, es-0000000004, s-0000000001, t]",
            "cversion = 5",
            "numChildren = 5",
        ],
    )?;
    let deep = cli.run("ls -R -s /cli")?;
    ensure!(deep.iter().any(|line| line == "/cli/e"), "{deep:?}");
    cli.expect_output("get /cli", &["one"])?;
    cli.expect_lines(
        "get -s /cli",
        &["one", "dataVersion = 0", "dataLength = 3", "ephemeralOwner = 0x0"],
    )?;
    cli.expect_lines("set -s /cli two", &["dataVersion = 1", "dataLength = 3"])?;
    cli.expect_lines("set -s -v 1 /cli three", &["dataVersion = 2", "dataLength = 5"])?;
    cli.expect_output("set -v 1 /cli four", &["version No is not valid : /cli"])?;
    let stat = cli.run("stat /cli")?;
    ensure!(
        stat.len() == 11 && stat.iter().any(|line| line == "dataVersion = 2"),
        "{stat:?}"
    );
    cli.expect_output("sync /cli", &["Sync is OK"])?;
    cli.expect_output("config", &[])?;
    cli.expect_output("ls /none", &["Node does not exist: /none"])?;
    cli.expect_output("getAllChildrenNumber /cli", &["5"])
}

fn check_permissions(cli: &mut ShellSession) -> Result<()> {
    cli.expect_output("getAcl /cli", &["'world,'anyone", ": cdrwa"])?;
    cli.expect_lines("getAcl -s /cli", &["'world,'anyone", ": cdrwa", "aclVersion = 0"])?;
    cli.expect_lines("create /cli/m x auth::cdrwa", &["Acl is not valid : /cli/m"])?;
    cli.expect_output("addauth digest bob:secret", &[])?;
    cli.expect_output("create /cli/m x auth::cdrwa", &["Created /cli/m"])?;
    cli.expect_output(
        "getAcl /cli/m",
        &["'digest,'bob:fyVmFCwVbTJYrznoSu1koqYEYF0=", ": cdrwa"],
    )?;
    cli.expect_lines("setAcl -s -v 0 /cli/c world:anyone:r", &["aclVersion = 1"])?;
    let rejected = cli.run("setAcl /cli/c world:anyone:cdrwa")?;
    ensure!(
        rejected
            .iter()
            .any(|line| line.contains("Insufficient permission") || line.contains("NoAuth")),
        "{rejected:?}"
    );
    cli.expect_output("getAcl /cli/c", &["'world,'anyone", ": r"])?;
    let mut known = cli.run("whoami")?;
    known.sort();
    ensure!(
        known == ["Auth scheme: User", "digest: bob", "ip: 127.0.0.1"],
        "{known:?}"
    );
    Ok(())
}

fn check_watches(cli: &mut ShellSession, other: &mut ShellSession) -> Result<()> {
    cli.expect_output("get -w /cli", &["three"])?;
    cli.expect_output("ls -w /cli/t", &["[]"])?;
    other.expect_output("set /cli x", &[])?;
    other.expect_output("create /cli/t/x", &["Created /cli/t/x"])?;
    expect_events(
        cli,
        &["type:NodeDataChanged path:/cli", "type:NodeChildrenChanged path:/cli/t"],
    )?;
    cli.expect_output("addWatch -m PERSISTENT_RECURSIVE /cli/t", &[])?;
    other.expect_output("set /cli/t y", &[])?;
    other.expect_output("delete /cli/t/x", &[])?;
    expect_events(
        cli,
        &["type:NodeDataChanged path:/cli/t", "type:NodeDeleted path:/cli/t/x"],
    )?;
    cli.expect_output("removewatches /cli/t", &[])?;
    expect_events(cli, &["WatchRemoved path:/cli/t"])?;
    other.expect_output("set /cli/t z", &[])?;
    expect_events(cli, &[])?;
    let none = cli.run("removewatches /cli/t")?;
    ensure!(none.iter().any(|line| line.contains("No such watcher")), "{none:?}");
    Ok(())
}

/// Waits until the shell has received exactly these events, in any order.
fn expect_events(cli: &mut ShellSession, expected: &[&str]) -> Result<()> {
    cli.expect_output("sync /", &["Sync is OK"])?;
    while cli.events.len() < expected.len() {
        let event = cli
            .shell
            .wait_until(WAIT_TIMEOUT, |output| {
                output.starts_with(EVENT_PREFIX).then(|| output.to_owned())
            })
            .with_context(|| format!("received {:?}, not {expected:?}", cli.events))?;
        cli.events.push(event);
    }
    let events = std::mem::take(&mut cli.events);
    let all = expected
        .iter()
        .all(|part| events.iter().any(|event| event.contains(part)));
    ensure!(
        all && events.len() == expected.len(),
        "received {events:?}, not {expected:?}"
    );
    Ok(())
}

fn check_sessions(cli: &mut ShellSession, other: &mut ShellSession) -> Result<()> {
    let mine = cli.run("getEphemerals")?;
    let mine = mine.first().context("a reply")?;
    ensure!(
        mine == "[/cli/e, /cli/es-0000000004]" || mine == "[/cli/es-0000000004, /cli/e]",
        "{mine}"
    );
    cli.expect_output("getEphemerals /cli/es", &["[/cli/es-0000000004]"])?;
    other.expect_output("getEphemerals", &["[]"])?;
    let history = cli.run("history")?;
    ensure!(
        history.iter().any(|line| line.ends_with("- getEphemerals")),
        "{history:?}"
    );
    let unknown = cli.run("nonsense")?;
    ensure!(
        unknown.iter().any(|line| line.contains("Command not found")),
        "{unknown:?}"
    );
    other.expect_output("create -e /cli/theirs", &["Created /cli/theirs"])?;
    other.quit()?;
    cli.expect_output("ls /cli", &["[c, e, es-0000000004, m, s-0000000001, t]"])
}

fn check_deletion(cli: &mut ShellSession) -> Result<()> {
    let rejected = cli.run("reconfig -remove 1")?;
    ensure!(rejected.iter().any(|line| line.contains("econfig")), "{rejected:?}");
    cli.expect_output("delete -v 9 /cli/c", &["version No is not valid : /cli/c"])?;
    cli.expect_output("delete -v 0 /cli/c", &[])?;
    cli.expect_output("delete /cli", &["Node not empty: /cli"])?;
    cli.run("deleteall /cli")?;
    cli.expect_output("ls /cli", &["Node does not exist: /cli"])?;
    cli.expect_output("ls /", &["[zookeeper]"])?;
    cli.quit()
}
