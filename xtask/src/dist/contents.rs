//! Collects what an archive contains: everything that a user without the repository needs.
//!
//! ```text
//!  bin/, share/      the program, its manual pages and completions, as below /usr/local
//!  deploy/, docs/    as in the repository, so that the paths and links of the manual hold
//! ```

use std::path::Path;

use anyhow::{Context, Result};

use super::binary::BuiltBinary;
use super::package_root::packaging_file;
use super::{files, licenses};
use crate::cargo_command::{self, output};
use crate::paths;

/// What is copied from the repository.
const COPIED: [&str; 4] = [":(glob)*.md", "LICENSE", "deploy", "docs"];

/// Each shell, with the file in which it looks for completions.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/orana"),
    ("fish", "share/fish/vendor_completions.d/orana.fish"),
    ("zsh", "share/zsh/site-functions/_orana"),
];

/// Fills the directory `contents`.
pub(super) fn collect(binary: &BuiltBinary, contents: &Path) -> Result<()> {
    files::copy(&binary.path, &contents.join("bin/orana"))?;
    for (shell, path) in COMPLETIONS {
        let script = output(binary.command().args(["shell", "completion", shell]))?;
        files::write(&contents.join(path), script)?;
    }
    let pages = files::empty_directory(contents.join("share/man/man1"))?;
    output(binary.command().args(["shell", "man"]).arg(pages))?;

    // Only what Git knows: somebody who has tried `deploy/` may have left keys there.
    let tracked = output(
        cargo_command::in_repository("git")
            .args(["ls-files", "-z", "--"])
            .args(COPIED),
    )?;
    for path in tracked.split_terminator('\0') {
        files::copy(&paths::repository().join(path), &contents.join(path))?;
    }
    replace_build_stage(&contents.join("deploy/Containerfile"))?;
    files::write(&contents.join(licenses::FILE_NAME), licenses::text(binary.platform)?)
}

/// An archive has no source, so its image takes the program of the archive.
fn replace_build_stage(containerfile: &Path) -> Result<()> {
    let original = files::read(containerfile)?;
    let stages = original.split_once("\n\n");
    let (_build, image) = stages.context("no empty line ends the first stage of `deploy/Containerfile`")?;
    let build = files::read(&packaging_file("Containerfile.archive"))?;
    files::write(containerfile, format!("{build}\n{image}"))
}
