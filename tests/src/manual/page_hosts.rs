//! The hosts of a page with prompts such as `a$`. Each has a network of its own with a name and an address, its
//! own `/etc` and `/var/lib`, and the user `orana`, so that the commands of the page run unchanged. Only `ssh`, `scp`
//! and `systemctl` are imitations. The test must run in a [private network](crate::host::network).

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, thread};

use anyhow::{Context, Result, ensure};

use crate::host::process::LogFile;
use crate::host::{network, paths};
use crate::manual::manual_page::{ManualPage, PageCommand};
use crate::scenario::eventually;
use crate::{InteropProcess, InteropProgram, TestScenario};

/// The password that the reader types whenever a command asks for one.
pub const TYPED_PASSWORD: &str = "typed-by-the-reader";

/// The members of the manual, and the workstation.
const NAMES: [&str; 5] = ["a", "b", "c", "d", "w"];
const TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_DELAY: Duration = Duration::from_millis(400);

/// Commands that a reader repeats until the members have noticed a change.
const REPEATED: [&str; 5] = [
    "orana status",
    "orana cluster check",
    "orana instance list",
    "orana explain",
    "ls ",
];

/// Runs in the new namespaces, and keeps them until its input ends. That also happens when the test is killed.
const BOOT: &str = r#"
set -e
layers="$MACHINES/$1/.layers"
mkdir -p "$layers"
mount -t tmpfs tmpfs "$layers"
for directory in /etc /var/lib /usr/local/bin; do
    mkdir -p "$layers/upper$directory" "$layers/work$directory"
    mount -t overlay overlay -o "lowerdir=$directory,upperdir=$layers/upper$directory,workdir=$layers/work$directory" "$directory"
done
rm -rf /etc/orana /var/lib/orana /usr/local/bin/orana
mkdir /etc/orana
touch /usr/local/bin/orana
mount --bind "$2" /usr/local/bin/orana
cp "$MACHINES/hosts" /etc/hosts
echo "$1" > /etc/machine-name
id orana > /dev/null 2>&1 || useradd --system --user-group --no-log-init orana
ip link set lo up
echo $$ > "$MACHINES/$1.pid"
echo booted
read -r _ || systemctl kill orana
"#;

const SSH: &str = r#"#!/bin/sh
home="$MACHINES/$1"
pid=$(cat "$home.pid")
shift
exec nsenter --target "$pid" --net --mount env -C "$home" HOME="$home" sh -c "$*"
"#;

const SCP: &str = r#"#!/bin/sh
for word; do
    shift
    case "$word" in [a-z]*:/*) word="/proc/$(cat "$MACHINES/${word%%:*}.pid")/root${word#*:}" ;; esac
    set -- "$@" "$word"
done
exec cp "$@"
"#;

/// The server holds a lock while it runs, because nothing may reap its process afterwards.
const SYSTEMCTL: &str = r#"#!/bin/sh
own="$MACHINES/$(cat /etc/machine-name)"
signal() {
    flock --nonblock "$own.lock" true || kill "$1" "$(cat "$own.server")"
    flock --timeout 60 "$own.lock" true
}
start() {
    exec 9> "$own.lock"
    flock --nonblock 9 || return 0
    install -d -o orana -g orana -m 700 /var/lib/orana
    env -i -C /var/lib/orana setpriv --reuid orana --regid orana --clear-groups $EXEC_START < /dev/null >> "$own.log" 2>&1 &
    echo $! > "$own.server"
}
case "$*" in
    "start orana" | "enable --now orana") start ;;
    "stop orana") signal -TERM ;;
    "kill orana") signal -KILL ;;
    "restart orana") signal -TERM && start ;;
    *) echo "the test has no \`systemctl $*\`" >&2; exit 1 ;;
esac
"#;

/// Machines on which Orana is installed and not started.
#[derive(Debug)]
pub struct PageHosts {
    directory: PathBuf,
    variables: Vec<(&'static str, String)>,
    /// Each keeps the namespaces of a host.
    running: Vec<InteropProcess>,
}

/// A program that runs on the workstation.
#[derive(Debug)]
pub struct OnWorkstation<'m> {
    hosts: &'m PageHosts,
    program: &'m dyn InteropProgram,
}

impl PageHosts {
    /// The logs of the servers are in the directory of the scenario.
    pub fn start(scenario: &TestScenario) -> Result<PageHosts> {
        PageHosts::start_named(scenario, &NAMES)
    }

    /// Like [`PageHosts::start`], with other hosts. The first letters of their names must differ.
    pub fn start_named(scenario: &TestScenario, names: &[&str]) -> Result<PageHosts> {
        let directory = scenario.dir().to_owned();
        let programs = directory.join("bin");
        fs::create_dir_all(&programs)?;
        for (name, text) in [("ssh", SSH), ("scp", SCP), ("systemctl", SYSTEMCTL)] {
            fs::write(programs.join(name), text)?;
            fs::set_permissions(programs.join(name), fs::Permissions::from_mode(0o755))?;
        }
        let hosts = names
            .iter()
            .map(|name| format!("{} {name}\n", PageHosts::address(name)));
        fs::write(
            directory.join("hosts"),
            format!("127.0.0.1 localhost\n{}", hosts.collect::<String>()),
        )?;
        let unit = fs::read_to_string(paths::repository().join("deploy/orana.service"))?;
        let server = unit.lines().find_map(|line| line.strip_prefix("ExecStart="));
        let path = format!("{}:/usr/local/bin:{}:/usr/sbin", programs.display(), env::var("PATH")?);
        let mut machines = PageHosts {
            variables: vec![
                ("PATH", path),
                ("MACHINES", directory.display().to_string()),
                ("EXEC_START", server.context("the unit starts nothing")?.to_owned()),
            ],
            directory,
            running: Vec::new(),
        };
        network::shell("ip link add switch type bridge; ip link set switch up")?;
        for name in names {
            machines.boot(name)?;
        }
        Ok(machines)
    }

    /// The IP address of a host, in a network that is reserved for documentation.
    pub fn address(host: &str) -> String {
        format!("192.0.2.{}", host.bytes().next().unwrap_or_default())
    }

    fn boot(&mut self, name: &str) -> Result<()> {
        let mut boot = self.command("unshare");
        boot.args(["--net", "--mount", "sh", "-c", BOOT, "sh", name]);
        boot.arg(paths::orana_binary()?);
        let log = LogFile::new(self.directory.join(format!("{name}.log")));
        let mut process = InteropProcess::start(boot, name, log)?;
        process.wait_for("booted", TIMEOUT)?;
        let pid = process.process().id();
        self.running.push(process);
        network::shell(&format!(
            "ip link add to-{name} type veth peer name eth0 netns {pid}; ip link set to-{name} master switch up"
        ))?;
        let address = PageHosts::address(name);
        self.run(
            name,
            &format!("ip addr add {address}/24 dev eth0 && ip link set eth0 up"),
        )?;
        Ok(())
    }

    /// Runs all commands of a page or section in their order, and compares their output with the page.
    pub fn follow(&self, section: &ManualPage) -> Result<()> {
        section.commands()?.iter().try_for_each(|command| self.check(command))
    }

    /// Runs one command of a page.
    pub fn check(&self, command: &PageCommand) -> Result<()> {
        let shown = PageCommand {
            output: comparable(&command.output.join("\n")),
            ..command.clone()
        };
        let attempt = || {
            let (succeeded, text) = self.execute(&command.host, &command.text)?;
            ensure!(
                succeeded != command.fails() && shown.accepts(&comparable(&text).join("\n")),
                "`{}$ {}` printed\n{text}\nbut the page shows\n{}\n",
                command.host,
                command.text,
                command.output.join("\n")
            );
            Ok(())
        };
        if matches!(&*command.text, "orana cluster" | "orana sites")
            || REPEATED.iter().any(|start| command.text.starts_with(start))
        {
            return eventually(TIMEOUT, || attempt().inspect_err(|_| thread::sleep(RETRY_DELAY)));
        }
        attempt()
    }

    /// Runs a command that must succeed, and returns its standard output and error.
    pub fn run(&self, host: &str, script: &str) -> Result<String> {
        let (succeeded, text) = self.execute(host, script)?;
        ensure!(succeeded, "`{host}$ {script}` failed: {text}");
        Ok(text)
    }

    /// For [`TestScenario::start_program`].
    pub fn on_workstation<'m>(&'m self, program: &'m dyn InteropProgram) -> OnWorkstation<'m> {
        OnWorkstation { hosts: self, program }
    }

    fn execute(&self, host: &str, script: &str) -> Result<(bool, String)> {
        let typed = format!("exec 2>&1; echo {TYPED_PASSWORD} | {{ {script}\n}}");
        let mut ssh = self.command("timeout");
        ssh.arg(TIMEOUT.as_secs().to_string()).args(["ssh", host, &typed]);
        let output = ssh.stdin(Stdio::null()).output()?;
        let text = [output.stdout, output.stderr].concat();
        Ok((output.status.success(), String::from_utf8_lossy(&text).into_owned()))
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env_clear().envs(self.variables.iter().cloned());
        command
    }
}

impl Drop for PageHosts {
    fn drop(&mut self) {
        for host in &mut self.running {
            // The end of its input ends the server of a host.
            if let Err(error) = host.stop(TIMEOUT) {
                eprintln!("the host {} has not stopped: {error:#}", host.name());
            }
        }
    }
}

impl InteropProgram for OnWorkstation<'_> {
    fn command(&self, home: &Path) -> Result<Command> {
        let actual = self.program.command(home)?;
        let pid = fs::read_to_string(self.hosts.directory.join("w.pid"))?;
        let mut command = Command::new("nsenter");
        command.args(["--target", pid.trim(), "--net", "--mount", "env", "-C"]);
        command.arg(home).arg(actual.get_program()).args(actual.get_args());
        for (key, value) in actual.get_envs() {
            match value {
                Some(value) => command.env(key, value),
                None => command.env_remove(key),
            };
        }
        Ok(command)
    }
}

/// Removes what differs each time: the ids of members and clusters, the leader, and so the order of the members.
fn comparable(text: &str) -> Vec<String> {
    let general = |word| match word {
        "leader" | "follower" => "ROLE",
        word if is_id(word) => "ID",
        word => word,
    };
    let lines = text
        .lines()
        .map(|line| Vec::from_iter(line.split_whitespace().map(general)).join(" "));
    let (mut members, mut others): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("ID "));
    members.sort();
    others.append(&mut members);
    others
}

fn is_id(word: &str) -> bool {
    let word = word.trim_end_matches([',', ';']);
    word.len() >= 10 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}
