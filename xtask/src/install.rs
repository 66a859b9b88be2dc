//! Installs missing programs by package name.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

use crate::paths;

/// A required program, a check for it, and the Debian package that contains it.
struct SystemPackage {
    what: &'static str,
    is_installed: fn() -> bool,
    package: &'static str,
}

/// System packages for the scenarios with real peers. The builds of the peers fetch their own Java,
/// Maven, Go, Python and JavaScript packages.
const PEERS: &[SystemPackage] = &[
    SystemPackage {
        what: "Apache ZooKeeper",
        is_installed: || exists("/usr/share/java/zookeeper.jar"),
        package: "zookeeper",
    },
    SystemPackage {
        what: "SLF4J for its log",
        is_installed: || exists("/usr/share/java/slf4j-simple.jar"),
        package: "libslf4j-java",
    },
    SystemPackage {
        what: "strace",
        is_installed: || runs("strace", &["-V"]),
        package: "strace",
    },
    SystemPackage {
        what: "Redis",
        is_installed: || runs("redis-server", &["--version"]),
        package: "redis-server",
    },
    SystemPackage {
        what: "e2fsprogs, for disks that fail",
        is_installed: || runs("mkfs.ext4", &["-V"]) && runs("e2fsck", &["-V"]),
        package: "e2fsprogs",
    },
    SystemPackage {
        what: "mount",
        is_installed: || runs("mount", &["-V"]),
        package: "mount",
    },
    SystemPackage {
        what: "a Java compiler",
        is_installed: || runs("javac", &["-version"]),
        package: "default-jdk-headless",
    },
    SystemPackage {
        what: "Maven",
        is_installed: || runs("mvn", &["-v"]),
        package: "maven",
    },
    SystemPackage {
        what: "Python",
        is_installed: || runs("python3", &["--version"]),
        package: "python3",
    },
    SystemPackage {
        what: "Python's venv",
        is_installed: || runs("python3", &["-c", "import ensurepip, venv"]),
        package: "python3-venv",
    },
    SystemPackage {
        what: "Chromium",
        is_installed: || exists("/usr/bin/chromium"),
        package: "chromium",
    },
    SystemPackage {
        what: "a font for Chinese",
        is_installed: || exists("/usr/share/fonts/opentype/noto/NotoSansCJK-Regular.ttc"),
        package: "fonts-noto-cjk",
    },
    SystemPackage {
        what: "the font of the console",
        is_installed: || exists("/usr/share/fonts/opentype/inter"),
        package: "fonts-inter",
    },
    SystemPackage {
        what: "Prometheus",
        is_installed: || runs("prometheus", &["--version"]),
        package: "prometheus",
    },
    SystemPackage {
        what: "Node.js",
        is_installed: || runs("node", &["--version"]),
        package: "nodejs",
    },
    SystemPackage {
        what: "its package manager",
        is_installed: || runs("npm", &["--version"]),
        package: "npm",
    },
];

/// Version of r-nacos, which plays the Nacos server. The newest version that passes the scenarios.
const RNACOS_VERSION: &str = "0.8.8";

/// Oldest Go version that builds the peers. Debian's may be older, so Go is checked and not installed.
const MIN_GO_VERSION: (u32, u32) = (1, 24);

/// Installs the requirements of the scenarios.
pub(crate) fn peers(log: &mut dyn Write) -> Result<()> {
    packages(log)?;
    go()
}

/// Installs the missing system packages.
pub(crate) fn packages(log: &mut dyn Write) -> Result<()> {
    let missing: Vec<&SystemPackage> = PEERS.iter().filter(|need| !(need.is_installed)()).collect();
    if !missing.is_empty() {
        let packages: Vec<&str> = missing.iter().map(|need| need.package).collect();
        run(log, "apt-get", &["update", "-q"])?;
        let install = ["install", "-q", "-y", "--no-install-recommends"];
        run(log, "apt-get", &[&install[..], &packages[..]].concat())?;
    }
    for need in missing {
        ensure!(
            (need.is_installed)(),
            "{} is still missing after installing `{}`",
            need.what,
            need.package
        );
    }
    Ok(())
}

/// Builds r-nacos in `target/interop/rnacos/bin`, unless this version is installed. The build is not
/// optimised, and it has a target directory of its own so that other builds do not wait.
pub(crate) fn rnacos(log: &mut dyn Write) -> Result<()> {
    if is_rnacos(Path::new("rnacos")) {
        return Ok(());
    }
    let unoptimised = [
        ("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0"),
        ("CARGO_PROFILE_RELEASE_LTO", "off"),
        ("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "256"),
    ];
    build_rnacos(log, "interop/rnacos", &unoptimised).map(drop)
}

/// Builds r-nacos with its own release profile, for comparisons of the servers. Returns the program.
pub(crate) fn optimised_rnacos(log: &mut dyn Write) -> Result<PathBuf> {
    build_rnacos(log, "interop/rnacos-optimised", &[])
}

fn build_rnacos(log: &mut dyn Write, folder: &str, profile: &[(&str, &str)]) -> Result<PathBuf> {
    let root = paths::built(folder);
    let program = root.join("bin/rnacos");
    if is_rnacos(&program) {
        return Ok(program);
    }
    let scratch = root.join("build");
    let mut build = Command::new("cargo");
    build
        .args(["install", "--locked", "rnacos", "--version", RNACOS_VERSION, "--root"])
        .arg(&root)
        .env("CARGO_TARGET_DIR", &scratch)
        .env("CARGO_PROFILE_RELEASE_DEBUG", "0")
        .envs(profile.iter().copied());
    perform(log, build)?;
    ensure!(
        is_rnacos(&program),
        "`{}` does not say that it is r-nacos {RNACOS_VERSION}",
        program.display()
    );
    // The build directory takes a gigabyte and is not needed any more.
    std::fs::remove_dir_all(&scratch).with_context(|| format!("cannot remove {}", scratch.display()))?;
    Ok(program)
}

fn is_rnacos(program: &Path) -> bool {
    let said = Command::new(program).arg("--version").output();
    said.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).trim() == format!("rnacos {RNACOS_VERSION}"))
}

/// Installs `cargo deny` if it is missing, and runs it.
pub(crate) fn run_deny(log: &mut dyn Write) -> Result<()> {
    if !runs("cargo", &["deny", "--version"]) {
        run(log, "cargo", &["install", "--locked", "--quiet", "cargo-deny"])?;
    }
    run(
        log,
        "cargo",
        &["deny", "--locked", "check", "bans", "licenses", "sources"],
    )
}

/// Installs `cargo fuzz` if it is missing.
pub(crate) fn fuzz(log: &mut dyn Write) -> Result<()> {
    if runs("cargo", &["fuzz", "--version"]) {
        return Ok(());
    }
    run(log, "cargo", &["install", "--locked", "--quiet", "cargo-fuzz"])
}

fn go() -> Result<()> {
    let (major, minor) = MIN_GO_VERSION;
    let output = Command::new("go")
        .arg("version")
        .output()
        .context("cannot run `go`; install Go 1.24 or newer")?;
    let text = String::from_utf8_lossy(&output.stdout);
    // `go version go1.26.0 linux/amd64`
    let version = text
        .split_whitespace()
        .find_map(|word| word.strip_prefix("go1.").map(str::to_owned));
    let found = version.and_then(|rest| rest.split('.').next().and_then(|minor| minor.parse::<u32>().ok()));
    match found {
        Some(found) if found >= minor => Ok(()),
        _ => bail!("Go {major}.{minor} or newer is needed; this is `{}`", text.trim()),
    }
}

fn run(log: &mut dyn Write, program: &str, arguments: &[&str]) -> Result<()> {
    let mut command = Command::new(program);
    command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
    perform(log, command)
}

fn perform(log: &mut dyn Write, mut command: Command) -> Result<()> {
    let arguments: Vec<_> = command.get_args().map(|word| word.to_string_lossy()).collect();
    let line = format!("{} {}", command.get_program().to_string_lossy(), arguments.join(" "));
    writeln!(log, "$ {line}")?;
    let output = command
        .current_dir(paths::repository())
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("cannot start `{line}`"))?;
    log.write_all(&output.stdout)?;
    log.write_all(&output.stderr)?;
    ensure!(output.status.success(), "`{line}` ended with {}", output.status);
    Ok(())
}

fn exists(path: &str) -> bool {
    Path::new(path).exists()
}

fn runs(program: &str, arguments: &[&str]) -> bool {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}
