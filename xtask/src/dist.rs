//! Makes the files of a release in `target/dist`. `cargo xtask nightly packages` installs and runs them.
//!
//! ```text
//!  program ─▶ contents (with licenses) ─▶ archive
//!                                     └─▶ package_root ─▶ deb, rpm
//! ```
//!
//! The scripts and descriptions of the packages are in `xtask/packaging`.

mod binary;
mod contents;
mod deb;
mod files;
mod glibc;
mod licenses;
mod package_root;
mod platform;
mod rpm;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::fs::Mode;

pub(crate) use self::binary::check_macos;
pub(crate) use self::platform::Platform;
use crate::cargo_command::{output, run, succeeds};
use crate::paths;

/// All crates of the workspace have this version.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Replaces `target/dist` by the files for `platforms`, or for all that this host can build.
pub(crate) fn make(platforms: &[Platform]) -> Result<()> {
    let mut platforms = platforms.to_vec();
    if platforms.is_empty() {
        platforms = Platform::defaults();
    }
    for platform in &platforms {
        require_tools(*platform)?;
    }
    // Packages keep the permissions of their files.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    let release = files::empty_directory(paths::built("dist"))?;
    for platform in platforms {
        let work = files::empty_directory(paths::built("dist-work"))?;
        let binary = binary::build(platform)?;
        let name = format!("orana-{VERSION}-{}", platform.name());
        let contents = work.join(&name);
        contents::collect(&binary, &contents)?;
        write_archive(&contents, &name, &release)?;
        if platform.is_linux() {
            deb::build(platform, &contents, &work, &release)?;
            rpm::build(platform, &contents, &work, &release)?;
        }
        fs::remove_dir_all(&work).with_context(|| format!("cannot remove {}", work.display()))?;
    }
    write_checksums(&release)
}

/// Fails before the build, which takes minutes, if a later step would.
fn require_tools(platform: Platform) -> Result<()> {
    ensure!(
        platform.is_linux() == cfg!(target_os = "linux"),
        "`{}` must be built on its own operating system; `cargo xtask macos` checks on Linux that the code compiles",
        platform.name()
    );
    if !platform.is_linux() {
        return Ok(());
    }
    for (binary, package) in [("readelf", "binutils"), ("dpkg-deb", "dpkg"), ("rpmbuild", "rpm")] {
        ensure!(
            succeeds(Command::new(binary).arg("--version")),
            "this host lacks `{binary}`; install the package `{package}`"
        );
    }
    binary::require_emulator(platform)
}

fn write_archive(contents: &Path, name: &str, release: &Path) -> Result<()> {
    let path = release.join(format!("{name}.tar"));
    let file = File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
    let mut archive = tar::Builder::new(file);
    // Without the user and the times of this host.
    archive.mode(tar::HeaderMode::Deterministic);
    archive
        .append_dir_all(name, contents)
        .and_then(|()| archive.finish())
        .with_context(|| format!("cannot write {}", path.display()))?;
    run(Command::new("gzip").arg("-n").arg(&path))
}

fn write_checksums(release: &Path) -> Result<()> {
    let names: Vec<PathBuf> = files::list(release)?;
    let mut checksum = if cfg!(target_os = "linux") {
        Command::new("sha256sum")
    } else {
        let mut shasum = Command::new("shasum");
        shasum.args(["-a", "256"]);
        shasum
    };
    let sums = output(checksum.current_dir(release).args(names))?;
    files::write(&release.join("SHA256SUMS"), &sums)?;
    println!("\n{}:\n{sums}", release.display());
    Ok(())
}

/// The version as dpkg and rpm need it: for them, only `~` sorts a pre-release before its release.
fn package_version() -> String {
    VERSION.replace('-', "~")
}
