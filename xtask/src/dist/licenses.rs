//! Lists the crates that are compiled into the program, with the texts of their licenses. Most of these licenses ask
//! for that.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};
use cargo_metadata::{MetadataCommand, Package};

use super::{Platform, files};
use crate::cargo_command::{self, output};
use crate::paths;

pub(super) const FILE_NAME: &str = "THIRD-PARTY-LICENSES.txt";

/// How the names of files with licenses start, in upper case.
const LICENSE_FILES: [&str; 5] = ["COPYING", "COPYRIGHT", "LICENCE", "LICENSE", "NOTICE"];

/// The content of the file. A text that several crates share is printed once.
pub(super) fn text(platform: Platform) -> Result<String> {
    let mut text = "The program `orana` contains these crates. The texts of their licences follow.\n\n".to_owned();
    let mut users: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in linked_packages(platform)? {
        let name = format!("{} {}", package.name, package.version);
        let license = package.license.as_deref().unwrap_or("see below");
        text.push_str(&format!("{name}: {license}\n"));
        let directory = package.manifest_path.parent().context("a manifest has no directory")?;
        for file in files::list(directory.as_std_path())? {
            if is_license(&file) {
                let license = files::read(&directory.as_std_path().join(file))?;
                users.entry(license).or_default().insert(name.clone());
            }
        }
    }
    let rule = "=".repeat(100);
    for (license, names) in users {
        let names = Vec::from_iter(names).join("\n");
        text.push_str(&format!("\n{rule}\n{names}\n{rule}\n\n{license}"));
    }
    Ok(text)
}

/// `cargo metadata` knows the files, but only `cargo tree` knows the features with which the program is built.
fn linked_packages(platform: Platform) -> Result<Vec<Package>> {
    let triple = platform.triple();
    let mut tree = cargo_command::command();
    tree.args([
        "tree",
        "--locked",
        "--package",
        "orana-cli",
        "--features=kubernetes",
        "--target",
        &triple,
    ]);
    let tree = output(tree.args(["--edges", "normal,no-proc-macro", "--prefix", "none"]))?;
    let linked: BTreeSet<&str> = tree.lines().collect();
    let metadata = MetadataCommand::new()
        .features(cargo_metadata::CargoOpt::SomeFeatures(vec![
            "orana-cli/kubernetes".to_owned(),
        ]))
        .current_dir(paths::repository())
        .other_options(["--locked".to_owned(), format!("--filter-platform={triple}")])
        .exec()?;
    let mut packages = metadata.packages;
    // The lines of our own crates end with a path, so they match no name.
    packages.retain(|package| linked.contains(format!("{} v{}", package.name, package.version).as_str()));
    Ok(packages)
}

fn is_license(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
    LICENSE_FILES.iter().any(|start| name.starts_with(start)) && !name.ends_with(".RS")
}
