//! Generates the reference of the manual from the code, and fails if a page in `docs/reference` is stale.
//! `UPDATE_SNAPSHOTS=1 cargo test reference_pages` writes the pages.

mod api;
mod commands;
mod settings;

use std::fs;
use std::path::{Path, PathBuf};

const UPDATE_COMMAND: &str = "UPDATE_SNAPSHOTS=1 cargo test reference_pages";

fn reference_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../../docs/reference")
        .join(name)
}

fn assert_page_is_current(name: &str, content: &str) {
    let file = reference_file(name);
    let page = format!("<!-- `{UPDATE_COMMAND}` writes this page. -->\n{content}");
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        fs::write(&file, &page).unwrap();
    }
    let is_current = fs::read_to_string(&file).is_ok_and(|stored| stored == page);
    assert!(is_current, "docs/reference/{name} is stale; run `{UPDATE_COMMAND}`");
}

/// A Markdown table with an empty line after it, or nothing if there are no rows.
fn table<const COLUMNS: usize>(headings: [&str; COLUMNS], rows: Vec<[String; COLUMNS]>) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let mut text = format!("| {} |\n|{}\n", headings.join(" | "), "---|".repeat(COLUMNS));
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|").replace('\n', " "));
        text.push_str(&format!("| {} |\n", cells.join(" | ")));
    }
    text + "\n"
}
