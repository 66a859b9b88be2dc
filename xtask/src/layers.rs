//! Compares the block of arrows in ARCHITECTURE.md with the dependencies between the crates.
//!
//! Dependencies between the folders of `crates/` must point down. Within a folder, each crate has one line, which lists
//! exactly the crates of that folder on which it depends. Development dependencies do not count.

mod exceptions;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Context, Result, bail, ensure};
use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};

use crate::paths;

/// A crate and the crates it depends on.
type Layers = BTreeMap<String, BTreeSet<String>>;

/// Fails with every difference between the document and the workspace.
pub(crate) fn check() -> Result<()> {
    let path = paths::repository().join("ARCHITECTURE.md");
    let text = fs::read_to_string(&path).context("cannot read ARCHITECTURE.md")?;
    let metadata = MetadataCommand::new()
        .current_dir(paths::repository())
        .no_deps()
        .exec()?;
    let groups = groups(&metadata);
    let differences = differences(&written(&text)?, &within_groups(actual(&metadata), &groups));
    ensure!(
        differences.is_empty(),
        "ARCHITECTURE.md and the workspace differ:\n  {}",
        differences.join("\n  ")
    );
    let upward = upward_dependencies(&actual(&metadata), &groups);
    ensure!(
        upward.is_empty(),
        "dependencies must point down:\n  {}",
        upward.join("\n  ")
    );
    exceptions::check()?;
    println!("the dependencies match ARCHITECTURE.md, point down, and each unfiltered read is a listed exception");
    Ok(())
}

/// Reads the arrows of the document.
fn written(text: &str) -> Result<Layers> {
    let block = text
        .split_once("```layers\n")
        .and_then(|(_, rest)| rest.split_once("```"))
        .map(|(block, _)| block)
        .context("ARCHITECTURE.md has no block that begins with ```layers")?;
    let mut layers = Layers::new();
    for line in block.lines().filter(|line| !line.trim().is_empty()) {
        let (from, to) = line.split_once("->").with_context(|| format!("no arrow in `{line}`"))?;
        let to = to.split_whitespace().map(str::to_owned).collect();
        if layers.insert(from.trim().to_owned(), to).is_some() {
            bail!("`{}` has two lines", from.trim());
        }
    }
    Ok(layers)
}

/// Reads the arrows from the manifests below `crates/`.
fn actual(metadata: &Metadata) -> Layers {
    let packages = metadata.workspace_packages();
    let crates: Vec<_> = packages
        .iter()
        .filter(|package| {
            package
                .manifest_path
                .starts_with(metadata.workspace_root.join("crates"))
        })
        .collect();
    let names: BTreeSet<String> = crates.iter().map(|package| package.name.to_string()).collect();
    crates
        .iter()
        .map(|package| {
            let to = package
                .dependencies
                .iter()
                .filter(|dependency| dependency.kind != DependencyKind::Development);
            let to = to
                .map(|dependency| dependency.name.clone())
                .filter(|name| names.contains(name));
            (package.name.to_string(), to.collect())
        })
        .collect()
}

/// The folder below `crates/` that holds each crate.
fn groups(metadata: &Metadata) -> BTreeMap<String, String> {
    let group_of = |package: &&Package| {
        let path = package
            .manifest_path
            .strip_prefix(metadata.workspace_root.join("crates"))
            .ok()?;
        Some((package.name.to_string(), path.iter().next()?.to_owned()))
    };
    metadata.workspace_packages().iter().filter_map(group_of).collect()
}

/// Keeps the dependencies between crates of the same folder.
fn within_groups(mut layers: Layers, groups: &BTreeMap<String, String>) -> Layers {
    for (from, dependencies) in &mut layers {
        dependencies.retain(|to| groups[to] == groups[from]);
    }
    layers
}

/// Whether a crate in the folder `from` may depend on one in the folder `to`.
fn may_depend(from: &str, to: &str) -> bool {
    match from {
        "app" => true,
        "features" => matches!(to, "features" | "kernel" | "sdk" | "shared"),
        "protocols" | "kernel" => matches!(to, "kernel" | "shared"),
        "sdk" => matches!(to, "sdk" | "shared"),
        _ => to == "shared",
    }
}

fn upward_dependencies(layers: &Layers, groups: &BTreeMap<String, String>) -> Vec<String> {
    let mut found = Vec::new();
    for (from, dependencies) in layers {
        for to in dependencies
            .iter()
            .filter(|to| !may_depend(&groups[from], &groups[*to]))
        {
            found.push(format!(
                "`{from}` in {}/ depends on `{to}` in {}/",
                groups[from], groups[to]
            ));
        }
    }
    found
}

fn differences(written: &Layers, actual: &Layers) -> Vec<String> {
    let mut differences = Vec::new();
    for (from, real) in actual {
        let Some(stated) = written.get(from) else {
            differences.push(format!("`{from}` is missing in the block"));
            continue;
        };
        for to in real.difference(stated) {
            differences.push(format!("`{from}` depends on `{to}`, which the block does not allow"));
        }
        for to in stated.difference(real).filter(|to| actual.contains_key(*to)) {
            differences.push(format!(
                "the block says `{from} -> {to}`, but `{from}` does not depend on it"
            ));
        }
    }
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layers(block: &str) -> Layers {
        written(&format!("# Title\n```layers\n{block}\n```\nmore\n")).expect("a block")
    }

    #[test]
    fn the_same_dependencies_in_any_layout_do_not_differ() {
        assert!(differences(&layers("a   ->\nb -> a"), &layers("b->a\n\na ->")).is_empty());
    }

    #[test]
    fn a_dependency_too_many_or_too_few_is_a_difference() {
        assert_eq!(
            differences(&layers("a ->\nb ->"), &layers("a ->\nb -> a")),
            ["`b` depends on `a`, which the block does not allow"]
        );
        assert_eq!(
            differences(&layers("a ->\nb -> a"), &layers("a ->\nb ->")),
            ["the block says `b -> a`, but `b` does not depend on it"]
        );
        assert_eq!(
            differences(&layers("a ->"), &layers("a ->\nb ->")),
            ["`b` is missing in the block"]
        );
    }

    #[test]
    fn crates_that_are_still_to_come_may_stand_in_the_block() {
        assert!(differences(&layers("a -> later\nlater ->"), &layers("a ->")).is_empty());
    }

    #[test]
    fn an_adapter_may_use_neither_another_adapter_nor_a_feature() {
        let groups = [
            ("nacos", "protocols"),
            ("eureka", "protocols"),
            ("configs", "features"),
            ("catalog", "kernel"),
        ];
        let groups = BTreeMap::from(groups.map(|(name, group)| (name.to_owned(), group.to_owned())));
        let upward = |block| upward_dependencies(&layers(block), &groups).len();
        assert_eq!(upward("nacos -> catalog\nconfigs -> catalog"), 0);
        assert_eq!(
            upward("nacos -> eureka configs\nconfigs -> nacos\ncatalog -> configs"),
            4
        );
    }

    #[test]
    fn a_document_without_a_block_is_rejected() {
        assert!(written("# nothing").is_err());
        assert!(written("```layers\na b\n```").is_err());
        assert!(written("```layers\na ->\na ->\n```").is_err());
    }
}
