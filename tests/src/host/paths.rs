//! Paths of the repository, of the peer sources, and of all files that the tests write
//! (`target/interop`).

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

/// The root of the repository.
pub fn repository() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.parent().unwrap_or(here).to_path_buf()
}

/// The sources of the peer programs.
pub fn sources() -> PathBuf {
    repository().join("tests/interop")
}

/// The target directory of cargo.
pub fn target() -> PathBuf {
    match env::var_os("CARGO_TARGET_DIR") {
        Some(dir) => repository().join(dir),
        None => repository().join("target"),
    }
}

/// The binary of Orana: the one that `ORANA_BIN` names, or the one that was built with the same profile as
/// this program.
///
/// # Errors
/// If the binary does not exist.
pub fn orana_binary() -> anyhow::Result<PathBuf> {
    let binary = match env::var_os("ORANA_BIN") {
        // Programs run in directories of their own, so the path must be absolute.
        Some(path) => std::path::absolute(path)?,
        None => {
            let program = env::current_exe()?;
            // Cargo puts tests several levels below the programs of their profile.
            let mut candidates = program.ancestors().skip(1).map(|directory| directory.join("orana"));
            let found = candidates.find(|candidate| candidate.is_file());
            found.unwrap_or_else(|| program.with_file_name("orana"))
        }
    };
    anyhow::ensure!(
        binary.exists(),
        "no binary at {}; build `orana-cli` with the same profile, or set `ORANA_BIN`",
        binary.display()
    );
    Ok(binary)
}

/// A program of a conda-forge package that `cargo xtask doctor --install` has installed.
///
/// # Errors
/// If the program does not exist.
pub fn tool(package: &str, program: &str) -> anyhow::Result<PathBuf> {
    let path = target().join("tools").join(package).join("bin").join(program);
    anyhow::ensure!(
        path.exists(),
        "no program at {}; run `cargo xtask doctor --install`",
        path.display()
    );
    Ok(path)
}

/// A subdirectory of `target/interop`. It is created if necessary.
pub fn output_directory(under: impl AsRef<Path>) -> io::Result<PathBuf> {
    let dir = target().join("interop").join(under);
    fs::create_dir_all(&dir)?;
    Ok(dir)
}
