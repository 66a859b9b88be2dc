//! The build directory of the steps `lints` and `documents`. They run beside the scenarios, and cargo locks
//! a build directory, so they need their own.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::paths;

/// The value of `CARGO_TARGET_DIR` for these steps.
pub(super) fn path() -> PathBuf {
    paths::built("checks")
}

/// Fills a new directory with copies from the build of the tests. A check needs the same procedural macros
/// and build scripts, which take minutes to build. Cargo rebuilds each copy that is out of date.
pub(super) fn prepare() -> Result<()> {
    let (from, to) = (paths::built("debug"), path().join("debug"));
    if to.exists() {
        return Ok(());
    }
    fs::create_dir_all(&to)?;
    let mut copy = Command::new("cp");
    // Cargo compares the times of modification.
    copy.current_dir(&from).args(["--archive", "--parents", "build"]);
    for entry in fs::read_dir(from.join("deps"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        // Test programs and the libraries of the workspace are large, and no check needs them.
        if name.starts_with("lib") && !name.starts_with("liborana") {
            copy.arg(format!("deps/{name}"));
        }
    }
    // The fingerprints come last, so that an interrupted copy does not count as built.
    let status = copy
        .arg(".fingerprint")
        .arg(&to)
        .status()
        .context("cannot start `cp`")?;
    ensure!(status.success(), "`cp` ended with {status}; remove {}", to.display());
    Ok(())
}
