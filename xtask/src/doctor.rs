//! Knows the programs that tiers 2 and 3 need. Only `cargo xtask doctor --install` installs them.
//!
//! The peers fetch their own Maven, Go, Python and JavaScript packages when a scenario builds them.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::cargo_command::{run, succeeds};
use crate::install;

/// The first tier that needs a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RequiredBy {
    /// The scenarios of tier 2 that each change must pass.
    Quick,
    Interop,
    Nightly,
}

/// A program that the tests need.
struct Requirement {
    /// Its package in Debian or conda-forge, or its crate.
    package: &'static str,
    evidence: Evidence,
    required_by: RequiredBy,
}

/// Shows that a package is installed.
enum Evidence {
    File(&'static str),
    Command(&'static [&'static str]),
    /// A cargo subcommand that [`install::tool`] installs.
    Tool,
    /// A program of conda-forge that [`install::conda_package`] installs, for what Debian lacks.
    Conda {
        program: &'static str,
    },
    /// Debian's Go may be too old, so it is checked and not installed.
    Go,
}

/// The oldest Go 1.x that builds the peers.
const MIN_GO_MINOR: u32 = 27;

const REQUIREMENTS: &[Requirement] = &[
    quick("cargo-nextest", Evidence::Tool),
    quick("go (1.27 or newer)", Evidence::Go),
    quick("default-jdk-headless", Evidence::Command(&["javac", "-version"])),
    quick("maven", Evidence::Command(&["mvn", "-v"])),
    quick(
        "python3-venv",
        Evidence::Command(&["python3", "-c", "import ensurepip, venv"]),
    ),
    quick("nodejs", Evidence::Command(&["node", "--version"])),
    quick("npm", Evidence::Command(&["npm", "--version"])),
    quick("zookeeper", Evidence::File("/usr/share/java/zookeeper.jar")),
    quick("libslf4j-java", Evidence::File("/usr/share/java/slf4j-simple.jar")),
    quick("redis-server", Evidence::Command(&["redis-server", "--version"])),
    quick("nginx", Evidence::File("/usr/sbin/nginx")),
    quick("haproxy", Evidence::File("/usr/sbin/haproxy")),
    quick("prometheus", Evidence::Command(&["prometheus", "--version"])),
    quick("chromium", Evidence::File("/usr/bin/chromium")),
    quick("fonts-inter", Evidence::File("/usr/share/fonts/opentype/inter")),
    quick(
        "fonts-noto-cjk",
        Evidence::File("/usr/share/fonts/opentype/noto/NotoSansCJK-Regular.ttc"),
    ),
    quick("curl", Evidence::Command(&["curl", "--version"])),
    quick("strace", Evidence::Command(&["strace", "-V"])),
    quick("iproute2", Evidence::Command(&["ip", "-V"])),
    interop("postgresql", Evidence::File("/usr/lib/postgresql")),
    interop("mdbook", Evidence::Tool),
    interop("mount", Evidence::Command(&["mount", "-V"])),
    interop("lsof", Evidence::File("/usr/bin/lsof")),
    interop("wget", Evidence::File("/usr/bin/wget")),
    interop("clickhouse-server", Evidence::File("/usr/sbin/clickhouse-server")),
    interop("slapd", Evidence::File("/usr/sbin/slapd")),
    interop("ldap-utils", Evidence::File("/usr/bin/ldapmodify")),
    interop("etcd-server", Evidence::Command(&["etcd", "--version"])),
    interop(
        "kubernetes-server",
        Evidence::Conda {
            program: "kube-apiserver",
        },
    ),
    interop("kubernetes-client", Evidence::Conda { program: "kubectl" }),
    interop("kubernetes-helm", Evidence::Conda { program: "helm" }),
    interop(
        "docker-compose",
        Evidence::Conda {
            program: "docker-compose",
        },
    ),
    interop("mmdebstrap", Evidence::File("/usr/bin/mmdebstrap")),
    interop(
        "debian-archive-keyring",
        Evidence::File("/usr/share/keyrings/debian-archive-keyring.gpg"),
    ),
    interop("podman", Evidence::File("/usr/bin/podman")),
    interop("runc", Evidence::File("/usr/sbin/runc")),
    interop("netavark", Evidence::File("/usr/lib/podman/netavark")),
    interop("aardvark-dns", Evidence::File("/usr/lib/podman/aardvark-dns")),
    interop("iptables", Evidence::File("/usr/sbin/iptables")),
    nightly("binutils", Evidence::Command(&["readelf", "--version"])),
    nightly("rpm", Evidence::Command(&["rpmbuild", "--version"])),
    nightly("lintian", Evidence::File("/usr/bin/lintian")),
    nightly("qemu-user", Evidence::Command(&["qemu-aarch64", "--version"])),
    nightly(
        "libc6-arm64-cross",
        Evidence::File("/usr/aarch64-linux-gnu/lib/libc.so.6"),
    ),
    nightly("systemd-container", Evidence::Command(&["systemd-nspawn", "--version"])),
    nightly("actionlint", Evidence::Conda { program: "actionlint" }),
    nightly("e2fsprogs", Evidence::Command(&["mkfs.ext4", "-V"])),
];

const fn quick(package: &'static str, evidence: Evidence) -> Requirement {
    Requirement {
        package,
        evidence,
        required_by: RequiredBy::Quick,
    }
}

const fn interop(package: &'static str, evidence: Evidence) -> Requirement {
    Requirement {
        package,
        evidence,
        required_by: RequiredBy::Interop,
    }
}

const fn nightly(package: &'static str, evidence: Evidence) -> Requirement {
    Requirement {
        package,
        evidence,
        required_by: RequiredBy::Nightly,
    }
}

/// Prints each requirement of a tier with its state. Fails if one is missing.
pub(crate) fn report(tier: RequiredBy) -> Result<()> {
    for requirement in requirements(tier) {
        let state = if requirement.is_met() { "ok" } else { "MISSING" };
        let number = match requirement.required_by {
            RequiredBy::Quick | RequiredBy::Interop => 2,
            RequiredBy::Nightly => 3,
        };
        println!("{state:8} tier {number}  {}", requirement.package);
    }
    if !rustix::process::geteuid().is_root() {
        println!("tier 3 needs root, and so do the scenarios of tier 2 that have a network namespace of their own");
    }
    require(tier)
}

/// Fails if this host lacks something that the tier needs.
pub(crate) fn require(tier: RequiredBy) -> Result<()> {
    let missing: Vec<&str> = missing(tier).map(|requirement| requirement.package).collect();
    ensure!(
        missing.is_empty(),
        "this host lacks {}; `cargo xtask doctor --install` installs all of them but Go",
        missing.join(", ")
    );
    Ok(())
}

/// Installs what a tier needs and this host lacks.
pub(crate) fn install(tier: RequiredBy) -> Result<()> {
    let mut packages = Vec::new();
    for requirement in missing(tier) {
        match requirement.evidence {
            Evidence::File(_) | Evidence::Command(_) => packages.push(requirement.package),
            Evidence::Tool => install::tool(requirement.package)?,
            Evidence::Conda { .. } => install::conda_package(requirement.package)?,
            Evidence::Go => {}
        }
    }
    if !packages.is_empty() {
        run(apt_get().args(["update", "-q"]))?;
        run(apt_get()
            .args(["install", "-q", "-y", "--no-install-recommends"])
            .args(packages))?;
    }
    report(tier)
}

fn apt_get() -> Command {
    let mut command = Command::new(if rustix::process::geteuid().is_root() {
        "env"
    } else {
        "sudo"
    });
    command.args(["DEBIAN_FRONTEND=noninteractive", "apt-get"]);
    command
}

fn missing(tier: RequiredBy) -> impl Iterator<Item = &'static Requirement> {
    requirements(tier).filter(|requirement| !requirement.is_met())
}

fn requirements(tier: RequiredBy) -> impl Iterator<Item = &'static Requirement> {
    REQUIREMENTS
        .iter()
        .filter(move |requirement| requirement.required_by <= tier)
}

impl Requirement {
    fn is_met(&self) -> bool {
        match self.evidence {
            Evidence::File(path) => Path::new(path).exists(),
            Evidence::Command(words) => succeeds(Command::new(words[0]).args(&words[1..])),
            Evidence::Tool => install::has_tool(self.package),
            Evidence::Conda { program } => install::tool_path(self.package, program).exists(),
            Evidence::Go => {
                let output = Command::new("go").arg("version").output();
                output.is_ok_and(|output| is_recent_go(&String::from_utf8_lossy(&output.stdout)))
            }
        }
    }
}

/// `version` is the output of `go version`.
fn is_recent_go(version: &str) -> bool {
    let number = version.split_whitespace().find_map(|word| word.strip_prefix("go1."));
    let minor = number.and_then(|rest| rest.split('.').next()?.parse::<u32>().ok());
    minor >= Some(MIN_GO_MINOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_go_counts() {
        for (version, is_recent) in [
            ("go version go1.28.0 linux/amd64", true),
            ("go version go1.27 linux/amd64", true),
            ("go version go1.19.8 linux/amd64", false),
            ("", false),
        ] {
            assert_eq!(is_recent_go(version), is_recent, "{version}");
        }
    }
}
