//! The web console. The server renders each page from answers of the public API, so a page can show nothing
//! that a script cannot get. JavaScript only adds live updates and keys.
//!
//! ```text
//!  request ─▶ PageRequest ─▶ pages/*.rs ─▶ ApiClient ─▶ PageBlocks ─▶ templates/*.html
//! ```
//!
//! A form posts to its own page, with the action in the field `do`.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

/// Pairs of a name in the API and its label: `labels!(words; id, state)`.
macro_rules! labels {
    ($words:expr; $($name:ident),*) => {
        &[$((stringify!($name), $words.$name)),*]
    };
}

/// A row of a table: `row!(words, identity; name: cell, state: cell)`. The name of a column is that of its
/// label, and that of the field by which the API sorts.
macro_rules! row {
    ($words:expr, $identity:expr; $($name:ident: $cell:expr),+ $(,)?) => {
        $crate::tables::RowContent {
            identity: $identity.to_string(),
            cells: vec![$(((stringify!($name), $words.$name), $crate::cells::Cell::from($cell))),+],
        }
    };
}

mod assets;
mod blocks;
mod cells;
mod charts;
mod commands;
mod forms;
mod layout;
mod pages;
mod request;
mod tables;
mod words;

pub use layout::{ConsoleContext, ask_for_login, serve};

/// Whether a client that has not logged in may use the path.
pub fn is_public(path: &str) -> bool {
    matches!(path, "/login" | "/setup" | "/preferences" | "/favicon.ico") || path.starts_with("/assets/")
}

/// Whether the path belongs to a page.
pub fn is_page(path: &str) -> bool {
    !path.starts_with("//") && pages::section_of(path).is_some()
}
