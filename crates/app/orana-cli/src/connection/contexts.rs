//! The servers that `orana login` has saved. The file contains tokens, so only its owner may read it.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use orana_core::{NamespaceId, Secret};
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use crate::failure::{CommandError, FailureKind};

/// The content of the file.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SavedContexts {
    /// The name of the context that commands use.
    pub(crate) current: Option<String>,
    pub(crate) contexts: BTreeMap<String, SavedContext>,
}

/// One server with all that is needed to use it.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct SavedContext {
    /// Its key in the file; empty if it has not been saved.
    #[serde(skip)]
    pub(crate) name: String,
    /// The ID of the namespace that commands use without `-n`.
    pub(crate) namespace: Option<NamespaceId>,
    /// The URL of its HTTP port.
    pub(crate) server: String,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    /// A token, or a session token.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    pub(crate) token: Option<Secret>,
    /// The user, if `token` is a session token.
    pub(crate) user: Option<String>,
    /// Whether the token may travel without TLS.
    pub(crate) allow_plain: bool,
}

impl SavedContexts {
    /// Reads the file. Without one there are no contexts.
    pub(crate) fn load() -> Result<SavedContexts, CommandError> {
        let Some(path) = file() else {
            return Ok(SavedContexts::default());
        };
        // The home of another user is no reason to fail, as after `sudo -u orana`.
        let Ok(metadata) = fs::metadata(&path) else {
            return Ok(SavedContexts::default());
        };
        if metadata.permissions().mode() & 0o077 != 0 {
            return Err(failure(
                &path,
                "it has tokens, and other users have access; run `chmod 600` on it",
            ));
        }
        let text = fs::read_to_string(&path).map_err(|error| failure(&path, error))?;
        // The whole error would quote a line, which may have a token.
        let mut saved: SavedContexts = toml::from_str(&text).map_err(|error| failure(&path, error.message()))?;
        for (name, context) in &mut saved.contexts {
            context.name.clone_from(name);
        }
        Ok(saved)
    }

    /// Replaces the file in one step.
    pub(crate) fn save(&self) -> Result<(), CommandError> {
        let no_home = || CommandError::new(FailureKind::Usage, "cannot save the context, because HOME is not set");
        let path = file().ok_or_else(no_home)?;
        let text = toml::to_string(self).map_err(|error| failure(&path, error))?;
        write_private(&path, &text).map_err(|error| failure(&path, error))
    }

    /// The context with this name.
    pub(crate) fn named(&self, name: &str) -> Result<&SavedContext, CommandError> {
        self.contexts.get(name).ok_or_else(|| {
            let message = format!("there is no context `{name}`; `orana context` lists them");
            CommandError::new(FailureKind::NotFound, message)
        })
    }

    /// The context that commands use unless they name a server.
    pub(crate) fn current(&self) -> Option<&SavedContext> {
        self.contexts.get(self.current.as_deref()?)
    }
}

/// `None` if the user has no home.
fn file() -> Option<PathBuf> {
    let directory = |name| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let settings = directory("XDG_CONFIG_HOME").or_else(|| Some(directory("HOME")?.join(".config")))?;
    Some(settings.join("orana/contexts.toml"))
}

fn write_private(path: &Path, text: &str) -> io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("."));
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    // A temporary file has the mode 600 from its start.
    let mut file = NamedTempFile::new_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    Ok(())
}

fn failure(path: &Path, reason: impl Display) -> CommandError {
    CommandError::new(FailureKind::Usage, format!("cannot use `{}`: {reason}", path.display()))
}
