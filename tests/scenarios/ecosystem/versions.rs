//! The page on compatibility names the versions that the manifests of the peers have.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use orana_tests::host::paths;
use orana_tests::tier;
use serde_json::Value;

const PAGE: &str = "docs/reference/compatibility.md";
/// The only client that is a dependency of the tests themselves.
const RUST_CLIENT: &str = "zookeeper-client";

/// The versions of each package.
type PackageVersions = BTreeMap<String, BTreeSet<String>>;

#[tier(basic)]
fn the_page_has_the_versions_of_the_manifests() {
    let listed = listed_versions().expect("a page");
    let mut manifests = BTreeMap::new();
    read_manifests(&paths::sources(), &mut manifests).expect("manifests");

    let mut pinned = PackageVersions::new();
    add(&mut pinned, RUST_CLIENT, &rust_client_version().expect("a version"));
    for (path, packages) in manifests {
        let is_listed = packages.keys().any(|package| listed.contains_key(package));
        assert!(is_listed, "{PAGE} names no package of {}", path.display());
        for (package, versions) in packages {
            pinned.entry(package).or_default().extend(versions);
        }
    }
    for (package, versions) in &listed {
        assert_eq!(
            Some(versions),
            pinned.get(package),
            "`{package}` in {PAGE} and in the peers"
        );
    }
}

fn add(packages: &mut PackageVersions, package: &str, version: &str) {
    packages
        .entry(package.to_owned())
        .or_default()
        .insert(version.to_owned());
}

/// Reads the rows with the columns product, package and versions.
fn listed_versions() -> Result<PackageVersions> {
    let mut listed = PackageVersions::new();
    for line in fs::read_to_string(paths::repository().join(PAGE))?.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        if let ["", _product, package, versions, ..] = cells[..]
            && package.starts_with('`')
        {
            for version in versions.split(", ") {
                add(&mut listed, package.trim_matches('`'), version);
            }
        }
    }
    Ok(listed)
}

fn rust_client_version() -> Option<String> {
    let manifest = fs::read_to_string(paths::repository().join("Cargo.toml")).ok()?;
    let line = manifest.lines().find(|line| line.starts_with(RUST_CLIENT))?;
    line.split('"').nth(1).map(str::to_owned)
}

fn read_manifests(directory: &Path, manifests: &mut BTreeMap<PathBuf, PackageVersions>) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let packages = match path.file_name().and_then(|name| name.to_str()) {
            Some("pom.xml") => of_maven(&fs::read_to_string(&path)?),
            Some("go.mod") => of_go(&fs::read_to_string(&path)?),
            Some("requirements.txt") => of_python(&fs::read_to_string(&path)?),
            Some("package.json") => of_node(&serde_json::from_slice(&fs::read(&path)?)?),
            // What a build by hand leaves behind.
            Some("target" | "node_modules") => continue,
            _ => {
                if path.is_dir() {
                    read_manifests(&path, manifests)?;
                }
                continue;
            }
        };
        manifests.insert(path, packages);
    }
    Ok(())
}

/// The peers have each element on a line of its own.
fn of_maven(text: &str) -> PackageVersions {
    let mut packages = PackageVersions::new();
    let mut group = "";
    let mut artifact = "";
    for line in text.lines() {
        let parts: Vec<&str> = line.trim().split(['<', '>']).collect();
        match parts[..] {
            ["", "groupId", value, ..] => group = value,
            ["", "artifactId", value, ..] => artifact = value,
            ["", "version", value, ..] => add(&mut packages, &format!("{group}:{artifact}"), value),
            _ => {}
        }
    }
    packages
}

/// Leaves out indirect dependencies, whose lines end with a comment.
fn of_go(text: &str) -> PackageVersions {
    let mut packages = PackageVersions::new();
    for line in text.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        if let ["require", module, version] | [module, version] = words[..]
            && let Some(version) = version.strip_prefix('v')
        {
            add(&mut packages, module, version);
        }
    }
    packages
}

fn of_python(text: &str) -> PackageVersions {
    let mut packages = PackageVersions::new();
    for (package, version) in text.lines().filter_map(|line| line.split_once("==")) {
        add(&mut packages, package, version);
    }
    packages
}

fn of_node(manifest: &Value) -> PackageVersions {
    let mut packages = PackageVersions::new();
    for (package, version) in manifest["dependencies"].as_object().into_iter().flatten() {
        add(&mut packages, package, version.as_str().unwrap_or_default());
    }
    packages
}
