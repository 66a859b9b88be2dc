//! Installs the programs that do not come from Debian. They go below `target`, so the system stays unchanged.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cargo_command::{self, run, succeeds};
use crate::paths;

/// Version of r-nacos, which plays the Nacos server. The newest version that passes the scenarios.
const RNACOS_VERSION: &str = "0.8.8";

/// The packages of PyPI with which releases are built. Both come from their own projects.
const ZIGBUILD_PACKAGES: [&str; 2] = ["cargo-zigbuild==0.24.1", "ziglang==0.17.1"];

/// A command for a cargo subcommand such as `cargo-nextest`: the one that [`tool`] has installed, or that of the
/// system.
pub(crate) fn tool_command(name: &str) -> Command {
    let own = tool_path(name, name);
    cargo_command::in_repository(if own.exists() { own.as_path() } else { Path::new(name) })
}

pub(crate) fn has_tool(name: &str) -> bool {
    succeeds(tool_command(name).arg("--version"))
}

/// Installs a cargo subcommand if it is missing. A package of conda-forge takes seconds, and a build minutes.
pub(crate) fn tool(name: &str) -> Result<()> {
    if has_tool(name) {
        return Ok(());
    }
    let directory = tool_directory(name);
    if !succeeds(&mut conda_command(name)) {
        run(cargo_command::command()
            .args(["install", "--locked", name, "--root"])
            .arg(&directory))?;
    }
    ensure!(
        has_tool(name),
        "`{name}` does not run after its installation in {}",
        directory.display()
    );
    Ok(())
}

/// Installs a package of conda-forge, `NAME` or `NAME=VERSION`, into a directory of its own.
pub(crate) fn conda_package(package: &str) -> Result<()> {
    run(&mut conda_command(package)).with_context(|| format!("cannot install `{package}`, which needs `micromamba`"))
}

/// The place of a program after its package was installed. The tests look there, too.
pub(crate) fn tool_path(package: &str, program: &str) -> PathBuf {
    tool_directory(package).join("bin").join(program)
}

fn conda_command(package: &str) -> Command {
    let mut micromamba = Command::new("micromamba");
    micromamba.args(["create", "--yes", "--quiet", "--channel", "conda-forge", package]);
    let name = package.split_once('=').map_or(package, |(name, _version)| name);
    micromamba.arg("--prefix").arg(tool_directory(name));
    micromamba
}

fn tool_directory(name: &str) -> PathBuf {
    paths::built("tools").join(name)
}

/// Installs cargo-zigbuild and zig, unless they have their versions. Returns the directory of their programs.
pub(crate) fn zigbuild() -> Result<PathBuf> {
    let directory = tool_directory("cargo-zigbuild");
    let programs = directory.join("bin");
    if !programs.join("pip").exists() {
        run(Command::new("python3").args(["-m", "venv"]).arg(&directory))?;
    }
    let mut pip = Command::new(programs.join("pip"));
    pip.args(["install", "--quiet", "--disable-pip-version-check"]);
    run(pip.args(ZIGBUILD_PACKAGES))?;
    Ok(programs)
}

/// Installs glibc 2.17 for both architectures, with which the scenarios run the programs of a release.
pub(crate) fn old_glibc() -> Result<()> {
    for package in ["sysroot_linux-64", "sysroot_linux-aarch64"] {
        if !tool_directory(package).exists() {
            conda_package(&format!("{package}=2.17"))?;
        }
    }
    Ok(())
}

/// Builds r-nacos for the scenarios, without optimization, unless `RNACOS_BIN` names one.
pub(crate) fn rnacos() -> Result<()> {
    let unoptimized = [
        ("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0"),
        ("CARGO_PROFILE_RELEASE_LTO", "off"),
        ("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "256"),
    ];
    build_rnacos("interop/rnacos", &unoptimized).map(drop)
}

/// Builds r-nacos with its own release profile, for comparisons of the servers, unless `RNACOS_BIN` names one.
/// Returns the program.
pub(crate) fn optimized_rnacos() -> Result<PathBuf> {
    build_rnacos("interop/rnacos-optimized", &[])
}

fn build_rnacos(folder: &str, profile: &[(&str, &str)]) -> Result<PathBuf> {
    if let Some(program) = std::env::var_os("RNACOS_BIN") {
        return Ok(program.into());
    }
    let root = paths::built(folder);
    let program = root.join("bin/rnacos");
    if is_rnacos(&program) {
        return Ok(program);
    }
    let scratch = root.join("build");
    let mut build = cargo_command::command();
    build
        .args(["install", "--locked", "rnacos", "--version", RNACOS_VERSION, "--root"])
        .arg(&root)
        .env("CARGO_TARGET_DIR", &scratch)
        .env("CARGO_PROFILE_RELEASE_DEBUG", "0")
        .envs(profile.iter().copied());
    run(&mut build)?;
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
