//! All Rust code on the pages is compiled, and each example can be copied alone.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use orana::ErrorCode;
use orana_tests::host::paths;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::tier;

use super::examples::{AXUM, CONFIG, JAVA_SERVICE, RUST_SERVICE, SELF_CONTAINED};

const EXAMPLES: &str = "crates/sdk/orana/examples";

/// The code that the pages may quote. Tier 1 compiles all of it.
const QUOTED_FOLDERS: [&str; 4] = [EXAMPLES, "crates/sdk/orana/tests", "examples", "tests/scenarios"];

/// The list of the pages whose blocks are doc tests.
const DOC_TESTS: &str = include_str!("../../../src/manual/guide_pages.rs");

/// The files below a folder of the repository whose names end with `.EXTENSION`.
fn files(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(paths::repository().join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            found.extend(files(&path, extension)?);
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push(path);
        }
    }
    Ok(found)
}

fn read(path: impl AsRef<Path>) -> Result<String> {
    let path = paths::repository().join(path);
    fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
}

/// Drops what rustfmt changes with the depth of the code.
fn without_layout(code: &str) -> String {
    code.replace(|letter: char| letter.is_whitespace() || letter == ',', "")
}

fn read_all(folders: &[&str], extension: &str) -> Result<String> {
    let mut code = String::new();
    for folder in folders {
        for file in files(Path::new(folder), extension)? {
            code.push_str(&without_layout(&read(file)?));
        }
    }
    Ok(code)
}

#[tier(basic)]
fn each_block_of_code_is_a_doc_test_or_a_quotation() -> Result<()> {
    let rust = read_all(&QUOTED_FOLDERS, "rs")?;
    let java = read_all(&["tests/interop/java"], "java")?;
    let mut failures = Vec::new();
    for path in files(Path::new("docs/sdk"), "md")? {
        let path = path.to_string_lossy();
        let page = ManualPage::read(&path)?;
        let mut quotations = vec![(&rust, "rust,ignore"), (&java, "java")];
        if !DOC_TESTS.contains(&format!("{path}\"")) {
            quotations.extend([(&rust, "rust"), (&rust, "rust,no_run")]);
        }
        for (sources, language) in quotations {
            for paragraph in page.blocks(language).iter().flat_map(|block| block.split("\n\n")) {
                if !sources.contains(&without_layout(paragraph)) {
                    failures.push(format!("{path} has code that nothing compiles:\n{paragraph}"));
                }
            }
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(())
}

#[tier(basic)]
fn a_page_shows_its_example_whole() -> Result<()> {
    for example in SELF_CONTAINED
        .into_iter()
        .chain([RUST_SERVICE, JAVA_SERVICE, AXUM, CONFIG])
    {
        let source = read(format!("{EXAMPLES}/{}.rs", example.name))?;
        let (_head, program) = source.split_once("\n\n").context("an example without a head")?;
        let shown = ManualPage::read(example.page)?.blocks("rust").concat();
        ensure!(
            without_layout(&shown).contains(&without_layout(program)),
            "`{}` differs from the example `{}`",
            example.page,
            example.name
        );
    }
    Ok(())
}

#[tier(basic)]
fn an_example_is_one_file_that_names_the_crates_that_it_uses() -> Result<()> {
    let manifest = read("crates/sdk/orana/Cargo.toml")?;
    let (_, dependencies) = manifest.split_once("\n[dependencies]").context("no dependencies")?;
    let crates: Vec<&str> = dependencies
        .lines()
        .filter_map(|line| line.split(['.', ' ']).next())
        .collect();
    for path in files(Path::new(EXAMPLES), "rs")? {
        ensure!(path.parent() == Some(Path::new(EXAMPLES)), "{path:?} is a module");
        let source = read(&path)?;
        // A path that begins with a crate follows one of these.
        let words: Vec<&str> = source.split([' ', '\n', '(', '<', '[', '&']).collect();
        for name in crates.iter().filter(|name| !name.is_empty()) {
            let prefix = format!("{}::", name.replace('-', "_"));
            let is_used = words.iter().any(|word| word.starts_with(&prefix));
            let is_named = source.contains(&format!(" {name} = "));
            ensure!(!is_used || is_named, "the head of {path:?} lacks the crate `{name}`");
        }
    }
    Ok(())
}

#[tier(basic)]
fn the_page_about_features_lists_each_feature() -> Result<()> {
    let manifest = read("crates/sdk/orana/Cargo.toml")?;
    let (_, features) = manifest.split_once("\n[features]\n").context("no features")?;
    let features = features.split("\n[").next().unwrap_or_default();
    let names = features.lines().filter_map(|line| Some(line.split_once(" = [")?.0));
    let page = read("docs/sdk/features.md")?;
    for name in names.filter(|name| *name != "default") {
        ensure!(page.contains(&format!("\n| `{name}` |")), "the page lacks `{name}`");
    }
    Ok(())
}

#[tier(basic)]
fn the_table_of_error_codes_has_their_numbers_and_retries() -> Result<()> {
    let page = read("docs/sdk/calls.md")?;
    let table = page.split("\n\n").find(|part| part.starts_with("| `ErrorCode` |"));
    for row in table.context("no table of codes")?.lines().skip(2) {
        let is_in_row = |code: &ErrorCode| row.starts_with(&format!("| `{code:?}` | {} |", code.number()));
        let code = ErrorCode::ALL.into_iter().find(is_in_row);
        let code = code.with_context(|| format!("no code fits {row}"))?;
        ensure!(
            orana::Error::new(code, "").retryable() == row.ends_with("| yes |"),
            "{row}"
        );
    }
    Ok(())
}
