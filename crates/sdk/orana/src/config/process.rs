//! The configuration sources of a process: its environment variables and configuration files. The only
//! part of the module that does I/O.

use std::ffi::OsString;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

use super::error::ConfigError;
use super::layers::Layers;
use super::origin::Origin;
use super::source::MAX_TEXT;
use super::spelling::strip_prefix_any_case;

/// The default configuration files, strongest first.
const FILES: &[&str] = &["orana.toml", "dubbo.yaml", "dubbo.yml", "dubbo.properties"];

/// Environment variables that name another configuration file (`CommonConstants.DubboProperty`).
const FILE_VARIABLES: &[&str] = &["DUBBO_PROPERTIES_FILE", "dubbo.properties.file"];

impl Layers {
    /// Reads the environment variables and the configuration files of the process. If
    /// `DUBBO_PROPERTIES_FILE` is set, only that file is read. Otherwise `orana.toml`, `dubbo.yaml`
    /// (`dubbo.yml`) and `dubbo.properties` in `directory` are read, as far as they exist; the first of
    /// them is the strongest.
    ///
    /// # Errors
    /// [`ConfigError::Read`] if a file exists but cannot be read, or if the file named by the variable
    /// does not exist; [`ConfigError::Value`] if a variable of Dubbo is not UTF-8; and the errors of [`Layers::file`].
    pub fn of_process(directory: &Path) -> Result<Layers, ConfigError> {
        let variables = unicode_variables(std::env::vars_os())?;
        let named = FILE_VARIABLES.iter().find_map(|wanted| {
            let named = |(name, value): &&(String, String)| name == wanted && !value.trim().is_empty();
            variables.iter().find(named).map(|(_, value)| value.clone())
        });
        let layers = Layers::new().environment(variables);
        match named {
            Some(file) => layers.read_file(&directory.join(file)),
            None => layers.read_files(directory),
        }
    }

    /// Reads the default configuration files in `directory`, as far as they exist.
    ///
    /// # Errors
    /// The errors of [`Layers::of_process`].
    pub fn read_files(self, directory: &Path) -> Result<Layers, ConfigError> {
        // The file that is added last is the strongest.
        FILES.iter().rev().try_fold(self, |layers, name| {
            let path = directory.join(name);
            match path.try_exists() {
                Ok(false) => Ok(layers),
                _ => layers.read_file(&path),
            }
        })
    }

    /// Reads a file, see [`Layers::file`].
    ///
    /// # Errors
    /// [`ConfigError::Read`], and the errors of [`Layers::file`].
    pub fn read_file(self, path: &Path) -> Result<Layers, ConfigError> {
        let name = path.display().to_string();
        let unreadable = |why: String| ConfigError::Read {
            name: name.clone(),
            why,
        };
        let file = File::open(path).map_err(|error| unreadable(error.to_string()))?;
        let mut text = String::new();
        // One byte over the limit is enough to detect a file that is too large.
        let limit = u64::try_from(MAX_TEXT).unwrap_or(u64::MAX).saturating_add(1);
        file.take(limit)
            .read_to_string(&mut text)
            .map_err(|error| match error.kind() {
                ErrorKind::InvalidData => unreadable("it is not UTF-8".to_owned()),
                _ => unreadable(error.to_string()),
            })?;
        self.file(&name, &text)
    }
}

/// The variables that are texts. The others are left out, unless they are meant for Dubbo.
fn unicode_variables(all: impl Iterator<Item = (OsString, OsString)>) -> Result<Vec<(String, String)>, ConfigError> {
    let mut variables = Vec::new();
    for (name, value) in all {
        let name = name.to_string_lossy().into_owned();
        let is_for_dubbo = ["DUBBO_", "dubbo."]
            .iter()
            .any(|start| strip_prefix_any_case(&name, start).is_some());
        match value.into_string() {
            Ok(value) => variables.push((name, value)),
            Err(_) if is_for_dubbo => {
                return Err(ConfigError::Value {
                    origin: Origin::Variable(name.as_str().into()),
                    key: name,
                    // The value may be a secret.
                    given: "…".to_owned(),
                    expected: "a UTF-8 string",
                });
            }
            Err(_) => {}
        }
    }
    Ok(variables)
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::ffi::OsStringExt;

    use super::*;

    #[test]
    fn only_a_variable_of_dubbo_must_be_unicode() {
        let read = |name: &str| unicode_variables([(name.into(), OsString::from_vec(vec![0xff]))].into_iter());
        assert_eq!(read("LANG"), Ok(Vec::new()));
        let error = read("DUBBO_REGISTRY_ADDRESS").unwrap_err().to_string();
        assert!(
            error.contains("DUBBO_REGISTRY_ADDRESS") && error.contains("UTF-8"),
            "{error}"
        );
    }
}
