//! Checks the pages of the manual, and builds it with mdBook. The checks also run in tier 1.

mod checks;
mod page;
#[cfg(test)]
mod wording;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use self::checks::Manual;
use self::page::MarkdownPage;
use crate::cargo_command::run;
use crate::{install, paths};

/// Folders whose files pages may link to, besides the files in the root.
const LINKED_FOLDERS: [&str; 2] = ["docs", "deploy"];

/// Writes the manual to `target/manual`.
pub(crate) fn build() -> Result<()> {
    check()?;
    install::tool("mdbook")?;
    let destination = paths::built("manual");
    let mut mdbook = install::tool_command("mdbook");
    run(mdbook.args(["build", "docs", "--dest-dir"]).arg(&destination))?;
    println!("open {}", destination.join("index.html").display());
    Ok(())
}

fn check() -> Result<()> {
    let problems = read_manual()?.problems();
    ensure!(problems.is_empty(), "the manual has faults:\n{}", problems.join("\n"));
    Ok(())
}

fn read_manual() -> Result<Manual> {
    let root = paths::repository();
    let mut manual = Manual::default();
    for entry in fs::read_dir(&root)? {
        manual.files.insert(entry?.file_name().into());
    }
    for folder in LINKED_FOLDERS {
        manual.files.extend(paths_below(Path::new(folder))?);
    }
    for path in &manual.files {
        if path.extension().is_some_and(|extension| extension == "md") {
            let text =
                fs::read_to_string(root.join(path)).with_context(|| format!("cannot read {}", path.display()))?;
            manual.pages.insert(path.clone(), MarkdownPage::parse(&text));
        }
    }
    manual.scenario_names = scenario_names()?;
    Ok(manual)
}

/// The names of the files of scenarios. Names of one word are left out, because they are also ordinary words.
fn scenario_names() -> Result<BTreeSet<String>> {
    let paths = paths_below(Path::new("tests/scenarios"))?;
    let names = paths.iter().filter_map(|path| path.file_stem()?.to_str());
    Ok(names.filter(|name| name.contains('_')).map(str::to_owned).collect())
}

/// All files and folders below a folder, relative to the root of the repository.
fn paths_below(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(paths::repository().join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            paths.extend(paths_below(&path)?);
        }
        paths.push(path);
    }
    Ok(paths)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_manual_of_this_repository_has_no_faults() -> anyhow::Result<()> {
        super::check()
    }

    mod interop {
        #[test]
        #[ignore = "needs mdBook; run `cargo xtask interop`"]
        fn mdbook_builds_the_manual() -> anyhow::Result<()> {
            crate::manual::build()
        }
    }
}
