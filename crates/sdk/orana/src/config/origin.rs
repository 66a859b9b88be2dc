//! The origin of a value, in a form that helps a person to find it.

use std::fmt;
use std::sync::Arc;

/// The origin of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Origin {
    /// A property set by the program, like `-D` in Java.
    Property(Arc<str>),
    /// An environment variable.
    Variable(Arc<str>),
    /// A document of the config center.
    External {
        /// The scope of the document.
        scope: ExternalScope,
        /// The name of the document.
        name: Arc<str>,
        /// The line, from 1.
        line: usize,
        /// The key as written there.
        key: Arc<str>,
    },
    /// The code of the program.
    Code,
    /// A file.
    File {
        /// The file name as the program knows it.
        name: Arc<str>,
        /// The line, from 1.
        line: usize,
        /// The key as written there.
        key: Arc<str>,
    },
}

/// The scope of a document in the config center.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExternalScope {
    /// This application only.
    Application,
    /// All applications.
    Global,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Property(name) => write!(f, "property {name}"),
            Origin::Variable(name) => write!(f, "variable {name}"),
            Origin::External { scope, name, line, key } => {
                let whose = match scope {
                    ExternalScope::Application => "of the application",
                    ExternalScope::Global => "of all applications",
                };
                write!(f, "config center, {name} {whose}, line {line}: {key}")
            }
            Origin::Code => f.write_str("code"),
            Origin::File { name, line, key } => write!(f, "{name}:{line}: {key}"),
        }
    }
}
