//! Makes the packages of the SDK's crates, as a registry of crates would get them. It publishes nothing.

use anyhow::Result;
use cargo_metadata::MetadataCommand;

use crate::cargo_command::{self, run};
use crate::paths;

/// Packages each crate without `publish = false` into `target/package`. Cargo then compiles each package from its
/// archive, which fails if the crate needs a file from outside its folder.
pub(crate) fn make() -> Result<()> {
    let metadata = MetadataCommand::new()
        .current_dir(paths::repository())
        .no_deps()
        .exec()?;
    let mut command = cargo_command::command();
    command.args(["package", "--locked", "--allow-dirty", "--all-features"]);
    for package in metadata.packages.iter().filter(|package| package.publish.is_none()) {
        command.args(["-p", package.name.as_str()]);
    }
    run(&mut command)
}
