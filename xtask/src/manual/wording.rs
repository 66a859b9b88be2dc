//! Keeps retired terms and British spellings out of the console messages and the generated reference pages.
//!
//! Only terms that are wrong in every context are listed. Words such as "text" or "answer" need a reviewer.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::paths_below;
use crate::paths;

const CONSOLE_MESSAGES: &str = "crates/app/orana-console/locales";

const GENERATED_PAGES: [&str; 4] = [
    "docs/reference/api.md",
    "docs/reference/commands.md",
    "docs/reference/metrics.md",
    "docs/reference/settings.md",
];

/// Each retired term, in lowercase, with its replacement.
const RETIRED_TERMS: &[(&str, &str)] = &[
    ("access list", "ACL"),
    ("back-end", "backend"),
    ("behaviour", "behavior"),
    ("cancelled", "canceled"),
    ("centre", "center"),
    ("colour", "color"),
    ("fell silent", "missed heartbeats"),
    ("front-end", "protocol"),
    ("gray text", "canary content"),
    ("licence", "license"),
    ("neighbour", "neighbor"),
    ("no majority", "no quorum"),
    ("recognise", "recognize"),
    ("switched off", "disabled"),
    ("take calls", "are serving"),
    ("takes calls", "is serving"),
    ("the gray release", "the canary release"),
    ("time-out", "timeout"),
    ("without a majority", "without quorum"),
    ("成员", "节点"),
    ("访问列表", "ACL"),
];

/// The first retired term in a line, with its replacement. Names in backticks are not prose, and are ignored.
fn find_retired_term(line: &str) -> Option<(&'static str, &'static str)> {
    let outside_code: Vec<&str> = line.split('`').step_by(2).collect();
    let prose = outside_code.join("`").to_lowercase();
    RETIRED_TERMS.iter().copied().find(|(term, _)| prose.contains(term))
}

#[test]
fn retired_terms_are_found_in_prose_only() {
    for (line, expected) in [
        ("Time-outs of `a`", Some(("time-out", "timeout"))),
        ("`a` is switched off", Some(("switched off", "disabled"))),
        ("此成员没有响应", Some(("成员", "节点"))),
        ("The field `colour`", None),
        ("Calls time out", None),
    ] {
        assert_eq!(find_retired_term(line), expected, "{line}");
    }
}

#[test]
fn the_console_and_the_reference_use_standard_terms() -> Result<()> {
    let mut files = paths_below(Path::new(CONSOLE_MESSAGES))?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "ftl"));
    assert!(!files.is_empty(), "no messages found in {CONSOLE_MESSAGES}");
    files.extend(GENERATED_PAGES.map(PathBuf::from));

    let mut errors = Vec::new();
    for path in files {
        let content = fs::read_to_string(paths::repository().join(&path))?;
        for (index, line) in content.lines().enumerate() {
            if let Some((term, replacement)) = find_retired_term(line) {
                let location = format!("{}:{}", path.display(), index + 1);
                errors.push(format!("{location}: write \"{replacement}\" instead of \"{term}\""));
            }
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}
