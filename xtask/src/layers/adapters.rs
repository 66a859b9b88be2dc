//! Checks that no protocol adapter of the server imports another one, or `app`, which assembles them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::paths;

const ADAPTERS: &str = "crates/app/orana-server/src/protocol";

pub(super) fn check() -> Result<()> {
    let root = paths::repository().join(ADAPTERS);
    let mut found = BTreeSet::new();
    let adapters = subdirectories(&root)?;
    for adapter in &adapters {
        for file in rust_files(&root, adapter)? {
            let source = fs::read_to_string(root.join(&file))?;
            for import in forbidden_imports(&file, &source, &adapters)? {
                found.insert((file.clone(), import));
            }
        }
    }
    let describe = |(file, import): &(String, String)| format!("`{file}` must not import `{import}`");
    let problems: Vec<String> = found.iter().map(describe).collect();
    ensure!(problems.is_empty(), "in {ADAPTERS}:\n  {}", problems.join("\n  "));
    Ok(())
}

fn subdirectories(directory: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    Ok(names)
}

/// The Rust files in and below a directory. All paths are relative to `root`.
fn rust_files(root: &Path, directory: &str) -> Result<Vec<String>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(root.join(directory))? {
        let path = format!("{directory}/{}", entry?.file_name().to_string_lossy());
        if root.join(&path).is_dir() {
            files.extend(rust_files(root, &path)?);
        } else if path.ends_with(".rs") {
            files.push(path);
        }
    }
    Ok(files)
}

/// The other protocol adapters that a file names, and `app`. `file` is relative to the directory of the protocol
/// adapters.
fn forbidden_imports(file: &str, source: &str, adapters: &[String]) -> Result<BTreeSet<String>> {
    let tokens: TokenStream = source.parse().map_err(|error| anyhow::anyhow!("{file}: {error}"))?;
    let mut paths = Vec::new();
    collect_paths(tokens, &[], &mut paths);
    let own = file.split('/').next().unwrap_or_default();
    let mut imports = BTreeSet::new();
    for path in paths {
        match &resolve(file, &path)[..] {
            ["app", ..] => imports.insert("app".to_owned()),
            ["protocol", other, ..] if *other != own && adapters.iter().any(|name| name == other) => {
                imports.insert((*other).to_owned())
            }
            _ => false,
        };
    }
    Ok(imports)
}

/// Collects all paths such as `a::b`, with groups such as `a::{b, c}` spelled out. `prefix` precedes each one.
fn collect_paths(tokens: TokenStream, prefix: &[String], paths: &mut Vec<Vec<String>>) {
    let mut path = prefix.to_vec();
    let mut continues = true;
    for token in tokens {
        match token {
            TokenTree::Punct(punct) if punct.as_char() == ':' => {
                continues = punct.spacing() == proc_macro2::Spacing::Joint || continues
            }
            TokenTree::Ident(name) => {
                if !continues {
                    paths.push(std::mem::replace(&mut path, prefix.to_vec()));
                }
                path.push(name.to_string());
                continues = false;
            }
            TokenTree::Group(group) => {
                let is_use_group = continues && group.delimiter() == Delimiter::Brace;
                collect_paths(group.stream(), if is_use_group { &path } else { &[] }, paths);
                continues = false;
            }
            TokenTree::Punct(_) | TokenTree::Literal(_) => continues = false,
        }
    }
    paths.push(path);
}

/// A path from the root of the crate. Empty if it starts with neither `crate` nor `super`.
fn resolve<'p>(file: &'p str, path: &'p [String]) -> Vec<&'p str> {
    let words = path.iter().map(String::as_str);
    if path.first().is_some_and(|word| word == "crate") {
        return words.skip(1).collect();
    }
    let steps_up = words.clone().take_while(|word| *word == "super").count();
    if steps_up == 0 {
        return Vec::new();
    }
    let mut module = vec!["protocol"];
    module.extend(file.trim_end_matches(".rs").trim_end_matches("/mod").split('/'));
    module.truncate(module.len().saturating_sub(steps_up));
    module.extend(words.skip(steps_up));
    module
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_is_found_in_each_notation() {
        let adapters = ["eureka", "nacos"].map(str::to_owned);
        for (file, source, expected) in [
            ("nacos/a.rs", "use crate::protocol::eureka::List;", "eureka"),
            (
                "nacos/a.rs",
                "use crate::{http, protocol::{gzip, eureka::List}};",
                "eureka",
            ),
            ("nacos/a.rs", "fn f(server: &crate::app::RunningServer) {}", "app"),
            ("nacos/a.rs", "fn f() { super::super::eureka::list(); }", "eureka"),
            ("nacos/mod.rs", "use super::eureka;", "eureka"),
            ("nacos/a.rs", "use crate::protocol::{gzip, nacos::naming};", ""),
            ("nacos/a.rs", "use orana_wire::eureka; // crate::app", ""),
        ] {
            let found = forbidden_imports(file, source, &adapters).unwrap();
            assert_eq!(Vec::from_iter(found).join(" "), expected, "{source}");
        }
    }
}
