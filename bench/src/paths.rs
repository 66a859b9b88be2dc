//! Where the program finds the repository and the server, and where it writes.

use std::path::{Path, PathBuf};
use std::{env, path};

use anyhow::{Result, ensure};

pub(crate) fn repository() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package)
}

/// `target/bench`: results, builds of peers, and the data of running servers. `/tmp` would not do, because it can be
/// in memory.
pub(crate) fn output() -> PathBuf {
    let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    repository().join(target).join("bench")
}

/// The binary that `ORANA_BIN` names, or the one beside this program.
pub(crate) fn orana_binary() -> Result<PathBuf> {
    let binary = match env::var_os("ORANA_BIN") {
        // Each server runs in a directory of its own.
        Some(named) => path::absolute(named)?,
        None => env::current_exe()?.with_file_name("orana"),
    };
    ensure!(
        binary.exists(),
        "no server at {}; build `orana-cli` with the same profile, or set ORANA_BIN",
        binary.display()
    );
    Ok(binary)
}
