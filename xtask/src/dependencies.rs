//! Checks of what the product depends on, and of what its users depend on.

use anyhow::{Context, Result};
use cargo_metadata::MetadataCommand;

use crate::cargo_command::{self, run};
use crate::{install, paths};

/// Compiles the SDK without features, and with each one alone. A build of the workspace enables all of them.
pub(crate) fn check_features() -> Result<()> {
    let metadata = MetadataCommand::new()
        .current_dir(paths::repository())
        .no_deps()
        .exec()?;
    let sdk = metadata
        .packages
        .iter()
        .find(|package| package.name.as_str() == "orana");
    let features = sdk.context("the workspace has no crate `orana`")?.features.keys();
    for feature in std::iter::once("").chain(features.map(String::as_str)) {
        let mut check = cargo_command::command();
        check.args([
            "check",
            "--locked",
            "-p",
            "orana",
            "--no-default-features",
            "--features",
            feature,
        ]);
        run(&mut check)?;
    }
    Ok(())
}

/// Runs `cargo deny`. It fails on a host that cannot fetch the advisory database, after the checks that need no network.
pub(crate) fn check_policy() -> Result<()> {
    install::tool("cargo-deny")?;
    let deny = |arguments: &[&str]| run(install::tool_command("cargo-deny").args(arguments));
    deny(&["--locked", "check", "bans", "licenses", "sources"])?;
    deny(&["fetch", "db"]).context("advisories were NOT checked, because their database cannot be fetched")?;
    deny(&["--locked", "check", "advisories"])
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The libraries behind the other features of the SDK.
    const OTHER_LIBRARIES: [&str; 8] = [
        "axum",
        "opentelemetry",
        "orana-api",
        "quick-xml",
        "redis",
        "reqwest",
        "tonic",
        "tower",
    ];

    /// One line for each dependency, with its version and enabled features.
    fn dependency_tree(arguments: &[&str]) -> Result<String> {
        let mut tree = cargo_command::command();
        tree.args(["tree", "--locked", "--prefix=none", "--format={p} {f}"]);
        Ok(cargo_command::output(tree.args(arguments))?.replace(" (*)", ""))
    }

    #[test]
    fn cargo_test_reuses_everything_that_cargo_run_compiles() -> Result<()> {
        let for_run = dependency_tree(&["--workspace", "--edges=normal"])?;
        let for_test = dependency_tree(&["--workspace", "--edges=normal,dev"])?;
        let for_run = BTreeSet::from_iter(for_run.lines());
        let for_test = BTreeSet::from_iter(for_test.lines());

        let compiled_twice = Vec::from_iter(for_run.difference(&for_test));
        assert!(
            compiled_twice.is_empty(),
            "a dev-dependency adds features to {compiled_twice:#?}; enable them under `[dependencies]` in tests/Cargo.toml"
        );
        Ok(())
    }

    #[test]
    fn the_release_binary_has_no_test_features() -> Result<()> {
        let tree = dependency_tree(&["--package=orana-cli", "--edges=normal"])?;
        let features = BTreeSet::from_iter(tree.split([' ', ',', '\n']));
        assert!(features.contains("rt-multi-thread"), "{tree}");
        for feature in ["test-util", "suite", "opentelemetry"] {
            assert!(!features.contains(feature), "the release binary enables `{feature}`");
        }
        Ok(())
    }

    /// Cargo unifies features, so one that the SDK enables changes how the program's own use of a library behaves.
    #[test]
    fn the_sdk_changes_no_library_that_a_program_uses_too() -> Result<()> {
        let tree = dependency_tree(&["--package=orana", "--edges=normal", "--all-features"])?;
        for (library, allowed) in [
            ("reqwest", &[][..]),
            ("serde_json", &["alloc", "default", "raw_value", "std"]),
        ] {
            let line = tree.lines().find(|line| line.split(' ').next() == Some(library));
            let line = line.ok_or_else(|| anyhow::anyhow!("the SDK does not use {library}"))?;
            let mut features = line.split(' ').nth(2).unwrap_or_default().split_terminator(',');
            assert!(features.all(|feature| allowed.contains(&feature)), "{line}");
        }
        Ok(())
    }

    /// The owner of an action can move a tag to other code, which would then run with the permissions of a release.
    #[test]
    fn every_action_is_pinned_to_a_commit() -> Result<()> {
        let mut files = vec![paths::repository().join(".github/actions/interop/action.yml")];
        for entry in std::fs::read_dir(paths::repository().join(".github/workflows"))? {
            files.push(entry?.path());
        }
        for file in files {
            let text = std::fs::read_to_string(&file)?;
            let actions = text.lines().filter_map(|line| Some(line.split_once("uses: ")?.1));
            for action in actions.filter(|action| !action.starts_with("./")) {
                let commit = action.split(['@', ' ']).nth(1).unwrap_or_default();
                let is_pinned = commit.len() == 40 && commit.bytes().all(|byte| byte.is_ascii_hexdigit());
                assert!(is_pinned, "{}: `{action}` names no commit", file.display());
            }
        }
        Ok(())
    }

    /// With two providers, `ClientConfig::builder()` panics in the program's other libraries.
    #[test]
    fn the_sdk_selects_no_crypto_provider_unless_the_program_asks() -> Result<()> {
        for (features, expected) in [
            ("full,axum,opentelemetry,reqwest,tonic", "std,tls12"),
            ("ring", "ring,std,tls12"),
        ] {
            let tree = dependency_tree(&["--package=orana", "--edges=normal", "--features", features])?;
            let line = tree.lines().find(|line| line.starts_with("rustls "));
            assert_eq!(line.and_then(|line| line.split(' ').nth(2)), Some(expected));
        }
        Ok(())
    }

    #[test]
    fn a_program_with_zookeeper_alone_compiles_no_other_client() -> Result<()> {
        let tree = dependency_tree(&[
            "--package=orana",
            "--edges=normal,build",
            "--no-default-features",
            "--features=zookeeper,dubbo",
        ])?;
        let crates: Vec<&str> = tree.lines().filter_map(|line| line.split(' ').next()).collect();

        assert!(crates.contains(&"orana-discovery"), "{tree}");
        let others: Vec<_> = OTHER_LIBRARIES.iter().filter(|name| crates.contains(name)).collect();
        assert!(others.is_empty(), "the smallest program compiles {others:?}");
        Ok(())
    }
}
