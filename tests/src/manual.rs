//! Runs the commands and code blocks of the manual.

#[cfg(doctest)]
mod guide_pages;
pub mod manual_page;
pub mod page_hosts;
pub mod page_shell;
