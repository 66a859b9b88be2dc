//! Finds the files that `cargo xtask dist` has made: in `target/dist`, or in the directory of `ORANA_DIST`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use anyhow::{Context, Result, ensure};

use crate::host::paths;

/// The version in the names of the files.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The directory with all files.
pub fn directory() -> Result<PathBuf> {
    let directory = env::var_os("ORANA_DIST").map_or_else(|| paths::target().join("dist"), PathBuf::from);
    fs::canonicalize(&directory).with_context(|| format!("no {}; run `cargo xtask dist`", directory.display()))
}

/// The file whose name ends with `end`.
pub fn find(end: &str) -> Result<PathBuf> {
    let directory = directory()?;
    let mut paths = fs::read_dir(&directory)?.flatten().map(|entry| entry.path());
    let found = paths.find(|path| path.to_string_lossy().ends_with(end));
    found.with_context(|| format!("no `*{end}` in {}; run `cargo xtask dist`", directory.display()))
}

/// Unpacks the archive of `platform`, such as `linux-arm64`, in `parent`. Returns its directory.
pub fn unpack(platform: &str, parent: &Path) -> Result<PathBuf> {
    let archive = find(&format!("{platform}.tar.gz"))?;
    output_of(Command::new("tar").arg("-xzf").arg(archive).current_dir(parent))?;
    Ok(parent.join(format!("orana-{VERSION}-{platform}")))
}

/// Runs a command and returns its standard output. Fails with all of its output if the command does.
pub fn output_of(command: &mut Command) -> Result<String> {
    let output = command.stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("cannot start {command:?}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "{command:?} ended with {}:\n{text}{}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(text)
}
