//! Checks that each `Exception` of the catalog is used in exactly one file, so that the list stays complete. Otherwise a
//! feature could read unfiltered data under the name of an exception that was granted for something else.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use crate::paths;

const LIST: &str = "crates/kernel/catalog/src/view/exception.rs";

pub(super) fn check() -> Result<()> {
    let list = fs::read_to_string(paths::repository().join(LIST))?;
    let mut sources = Vec::new();
    read_sources(&paths::repository().join("crates/features"), &mut sources)?;
    let problems = problems(&list, &sources);
    ensure!(problems.is_empty(), "in {LIST}:\n  {}", problems.join("\n  "));
    Ok(())
}

fn read_sources(directory: &Path, sources: &mut Vec<String>) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            read_sources(&path, sources)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.push(fs::read_to_string(path)?);
        }
    }
    Ok(())
}

fn problems(list: &str, sources: &[String]) -> Vec<String> {
    let variants = list.lines().filter_map(|line| line.trim().strip_suffix(','));
    let describe = |variant: &str| {
        let path = format!("Exception::{variant}");
        let files = sources.iter().filter(|source| source.contains(&path)).count();
        (files != 1).then(|| format!("`{variant}` is used in {files} files instead of one"))
    };
    variants
        .filter(|variant| variant.chars().all(char::is_alphanumeric))
        .filter_map(describe)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exception_must_be_neither_unused_nor_shared() {
        let list = "pub enum Exception {\n    /// For this, and that,\n    Once,\n    Twice,\n    Never,\n}";
        let sources = ["Exception::Once Exception::Once Exception::Twice", "Exception::Twice"].map(str::to_owned);
        assert_eq!(
            problems(list, &sources),
            [
                "`Twice` is used in 2 files instead of one",
                "`Never` is used in 0 files instead of one"
            ]
        );
    }
}
