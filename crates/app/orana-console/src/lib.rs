//! The web console. The server renders each page from answers of the public API, so a page can show nothing
//! that a script cannot get. Every page works without JavaScript.
//!
//! ```text
//!  request ─▶ PageRequest ─▶ pages/*.rs ─▶ ApiClient ─▶ templates/*.html ─▶ Page ─▶ frame.rs
//! ```
//!
//! A page is a function and a template. Its sentences are in `locales/`, and the parts that pages share in `ui/`.
//! A form posts to its own page, with the action in the field `do`. A change has a `Review` first.
//!
//! Imports go one way: `serve` → `frame` → `pages` → `page` → `ui` → `request` → `words`. If two sections would
//! import each other, the part that they share belongs in `ui/`.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod assets;
mod commands;
mod context;
mod form;
mod frame;
mod html;
mod link;
mod number;
mod page;
mod pages;
mod permissions;
mod request;
mod serve;
mod ui;
mod words;

pub use context::ConsoleContext;
pub use serve::{ask_for_login, serve};

/// Whether a client that has not logged in may use the path.
pub fn is_public(path: &str) -> bool {
    let is_login = matches!(
        path,
        "/login" | "/login/oidc" | orana_api::sso::OIDC_CALLBACK_PATH | "/setup"
    );
    is_login || matches!(path, "/preferences" | "/favicon.ico") || path.starts_with("/assets/")
}

/// Whether the path belongs to a page.
pub fn is_page(path: &str) -> bool {
    !path.starts_with("//") && pages::Section::of(path).is_some()
}
