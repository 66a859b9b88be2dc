//! The snapshot of the SDK's public API, so that each change of it shows in a review.
//!
//! Much of the API is defined in lower crates. The tools that read rustdoc's JSON do not follow such exports, and
//! need a nightly compiler, so this module reads the sources. It does not see what macros generate.
//!
//! It also enforces one rule: a program can name each of our types that a public signature has.

mod source_tree;
mod surface;

use std::fs;

use anyhow::{Context, Result, ensure};

use self::source_tree::SourceTree;
use self::surface::Surface;
use crate::paths;

const SNAPSHOT: &str = "crates/sdk/orana/public-api.txt";
const HEADING: &str =
    "// The public API of the crate `orana`, with all features. `cargo xtask api` writes this file.\n\n";

/// The folders of the SDK and of the crates that it uses.
const CRATE_FOLDERS: [&str; 2] = ["crates/sdk", "crates/shared"];

/// Writes the snapshot.
///
/// # Errors
/// A source cannot be parsed, or a public signature has a type that is not exported.
pub(crate) fn write_snapshot() -> Result<()> {
    let surface = read_surface()?;
    fs::write(paths::repository().join(SNAPSHOT), snapshot(&surface))
        .with_context(|| format!("cannot write {SNAPSHOT}"))?;
    println!("wrote {SNAPSHOT}");
    check_types_are_exported(&surface)
}

fn read_surface() -> Result<Surface> {
    let mut tree = SourceTree::default();
    for folder in CRATE_FOLDERS {
        for entry in fs::read_dir(paths::repository().join(folder))? {
            tree.add_crate(&entry?.path())?;
        }
    }
    Ok(Surface::of_crate(&tree, "orana"))
}

fn snapshot(surface: &Surface) -> String {
    format!("{HEADING}{}", surface.text)
}

fn check_types_are_exported(surface: &Surface) -> Result<()> {
    ensure!(
        surface.unexported.is_empty(),
        "public signatures have types that a program cannot name; export the type or hide the item:\n  {}",
        Vec::from_iter(surface.unexported.iter().cloned()).join("\n  ")
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_snapshot_is_the_api_of_the_sources() -> Result<()> {
        let surface = read_surface()?;
        let stored = fs::read_to_string(paths::repository().join(SNAPSHOT))?;
        ensure!(
            stored == snapshot(&surface),
            "the public API of `orana` has changed; run `cargo xtask api`, and review {SNAPSHOT}"
        );
        check_types_are_exported(&surface)
    }

    #[test]
    fn exports_are_followed_into_lower_crates() -> Result<()> {
        let mut tree = SourceTree::default();
        tree.add_source(
            "top",
            "pub mod call { pub use low::Url as Address; } mod private { pub struct Unused; }",
        )?;
        tree.add_source(
            "low",
            "mod url { pub struct Url { pub port: u16, host: String } pub struct Pool; }
             mod methods {
                 use crate::url::{Pool, Url};
                 impl Url {
                     pub fn pool(&self) -> Pool { Pool }
                     #[doc(hidden)] pub fn hidden(&self) {}
                     fn private(&self) {}
                 }
             }
             pub use url::Url;",
        )?;

        let surface = Surface::of_crate(&tree, "top");

        for shown in ["pub struct Address", "pub port: u16", "pub fn pool(&self) -> Pool;"] {
            assert!(surface.text.contains(shown), "{shown} in {}", surface.text);
        }
        for absent in ["Unused", "host", "hidden", "private"] {
            assert!(!surface.text.contains(absent), "{absent} in {}", surface.text);
        }
        assert_eq!(
            Vec::from_iter(surface.unexported),
            ["low::url::Pool in `Address::pool`"]
        );
        Ok(())
    }
}
