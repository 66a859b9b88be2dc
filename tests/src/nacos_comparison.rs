//! Compares Orana with the Java Nacos server: both get the same generated requests, and must respond alike.
//!
//! ```text
//!  routes.toml ─▶ sequence.rs ─▶ runner.rs ─▶ Nacos ─▶ shape.rs ─▶ recording.rs ─╮
//!                                         ╰─▶ Orana ─▶ shape.rs ─────────────────┴▶ differences.rs ◀─ differences.toml
//! ```
//!
//! The data files are in `tests/nacos`. Nacos' side is recorded there, so tier 1 runs the comparison without Nacos.

pub mod differences;
pub mod recording;
pub mod routes;
pub mod runner;
pub mod sequence;
pub mod shape;

use std::fmt;
use std::path::PathBuf;

use serde::Deserialize;

use crate::host::paths;

/// The Nacos release line that is the reference for a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Judge {
    /// For HTTP v1 and v2, most of which Nacos 3 has disabled.
    Nacos2,
    /// For HTTP v3 and gRPC.
    Nacos3,
}

/// The conditions of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSetup {
    /// Selects the routes.
    pub judge: Judge,
    /// Whether the server needs a login. Such a run also uses a created namespace instead of `public`.
    pub has_auth: bool,
}

impl Judge {
    /// Its runs, with authentication off and on.
    pub fn setups(self) -> [RunSetup; 2] {
        [false, true].map(|has_auth| RunSetup { judge: self, has_auth })
    }
}

impl fmt::Display for RunSetup {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let judge = match self.judge {
            Judge::Nacos2 => "nacos2",
            Judge::Nacos3 => "nacos3",
        };
        write!(formatter, "{judge}-auth-{}", if self.has_auth { "on" } else { "off" })
    }
}

fn data_file(name: &str) -> PathBuf {
    paths::repository().join("tests/nacos").join(name)
}
