//! Builds the package for RHEL and its relatives with `rpmbuild`.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::package_root::{self, packaging_file};
use super::{Platform, package_version};
use crate::cargo_command::run;

/// Writes the package into the directory `release`.
pub(super) fn build(platform: Platform, contents: &Path, work: &Path, release: &Path) -> Result<()> {
    let root = work.join("rpm");
    package_root::fill(contents, &root)?;
    let mut rpmbuild = Command::new("rpmbuild");
    rpmbuild.args([
        "-bb",
        "--quiet",
        "--target",
        &format!("{}-linux", platform.architecture()),
    ]);
    for definition in [
        format!("orana_version {}", package_version()),
        format!("orana_root {}", root.display()),
        format!("_topdir {}", work.join("rpmbuild").display()),
        format!("_dbpath {}", work.join("rpmbuild/database").display()),
        format!("_rpmdir {}", release.display()),
    ] {
        rpmbuild.args(["--define", &definition]);
    }
    run(rpmbuild.arg(packaging_file("orana.spec")))
}
