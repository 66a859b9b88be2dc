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

/// Runs `cargo deny`. Advisories are in a database on the internet, which not every machine reaches.
pub(crate) fn check_policy() -> Result<()> {
    install::tool("cargo-deny")?;
    let deny = |arguments: &[&str]| run(install::tool_command("cargo-deny").args(arguments));
    deny(&["--locked", "check", "bans", "licenses", "sources"])?;
    if deny(&["fetch", "db"]).is_err() {
        println!("warning: advisories were NOT checked, because their database cannot be reached");
        return Ok(());
    }
    deny(&["--locked", "check", "--disable-fetch", "advisories"])
}

#[cfg(test)]
mod tests {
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

    #[test]
    fn a_program_with_zookeeper_alone_compiles_no_other_client() -> Result<()> {
        let output = cargo_command::command()
            .args([
                "tree",
                "--locked",
                "-p",
                "orana",
                "--edges",
                "normal,build",
                "--prefix",
                "none",
            ])
            .args(["--no-default-features", "--features", "zookeeper,dubbo"])
            .output()?;
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        let tree = String::from_utf8(output.stdout)?;
        let crates: Vec<&str> = tree.lines().filter_map(|line| line.split(' ').next()).collect();

        assert!(crates.contains(&"orana-discovery"), "{tree}");
        let others: Vec<_> = OTHER_LIBRARIES.iter().filter(|name| crates.contains(name)).collect();
        assert!(others.is_empty(), "the smallest program compiles {others:?}");
        Ok(())
    }
}
