//! The workflows of GitHub cannot run here. actionlint checks their syntax, expressions and inputs.

use std::process::Command;

use anyhow::Result;
use orana_tests::host::paths;
use orana_tests::host::release_files::output_of;
use orana_tests::tier;

#[tier(packages)]
fn actionlint_accepts_the_workflows() -> Result<()> {
    let mut actionlint = Command::new(paths::tool("actionlint", "actionlint")?);
    output_of(actionlint.current_dir(paths::repository())).map(drop)
}
