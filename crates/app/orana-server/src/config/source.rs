//! Collects settings from the file, the environment variables and the flags. Rejects unknown keys, except
//! unknown variables. Reads neither files nor the environment itself.

use std::fmt;
use std::path::PathBuf;

use orana_core::nearest_name;
use toml::de::{DeTable, DeValue};

use super::error::ServerConfigError;
use super::key::{KEYS, SettingKey, variable};

/// All inputs of the configuration.
#[derive(Clone, Debug, Default)]
pub struct ConfigSources {
    /// The configuration file, if there is one.
    pub file: Option<ConfigFile>,
    /// Environment variables of the process. Names without the prefix `ORANA_` are ignored.
    pub variables: Vec<(String, String)>,
    /// Flags without `--`, with their values.
    pub flags: Vec<(String, String)>,
}

/// A configuration file with its content.
#[derive(Clone, Debug)]
pub struct ConfigFile {
    /// The path for messages, as the operator wrote it.
    pub path: PathBuf,
    /// The content.
    pub text: String,
}

/// Where a value comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingOrigin {
    /// No value was given.
    Default,
    /// A line of the file.
    File {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
    },
    /// An environment variable.
    Variable(String),
    /// A flag.
    Flag(String),
}

/// One value from the file, a variable or a flag.
pub(super) struct RawSetting {
    pub(super) key: &'static SettingKey,
    pub(super) text: String,
    pub(super) origin: SettingOrigin,
}

/// Variables of the client commands. The shell that starts the server may have set them.
const OTHER_VARIABLES: &[&str] = &[
    "ORANA_CONFIG",
    "ORANA_SERVER",
    "ORANA_CONTEXT",
    "ORANA_REGISTRY",
    "ORANA_CONFIG_CENTER",
    "ORANA_TOKEN",
    "ORANA_USER",
    "ORANA_PASSWORD",
    "ORANA_ALLOW_PLAIN",
];

impl ConfigSources {
    /// Returns the given settings, lowest precedence first, and an error for each unknown variable. Unknown
    /// variables are ignored, because images and start scripts set some, such as `ORANA_HOME`.
    pub(super) fn settings(&self) -> Result<(Vec<RawSetting>, Vec<ServerConfigError>), ServerConfigError> {
        let (mut settings, mut unknown_variables) = (Vec::new(), Vec::new());
        if let Some(file) = &self.file {
            read_file(file, &mut settings)?;
        }
        for (name, text) in &self.variables {
            if !name.starts_with("ORANA_")
                || OTHER_VARIABLES.contains(&name.as_str())
                || is_kubernetes_service_link(name, text)
            {
                continue;
            }
            let origin = SettingOrigin::Variable(name.clone());
            match find_key(name, &origin, variable) {
                Ok(key) => settings.push(RawSetting {
                    key,
                    text: text.clone(),
                    origin,
                }),
                Err(unknown) => unknown_variables.push(unknown),
            }
        }
        for (name, text) in &self.flags {
            let origin = SettingOrigin::Flag(name.clone());
            let key = find_key(&format!("--{name}"), &origin, |key| format!("--{key}"))?;
            settings.push(RawSetting {
                key,
                text: text.clone(),
                origin,
            });
        }
        Ok((settings, unknown_variables))
    }
}

impl fmt::Display for SettingOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SettingOrigin::Default => f.write_str("default"),
            SettingOrigin::File { path, line } => write!(f, "{}:{line}", path.display()),
            SettingOrigin::Variable(name) => f.write_str(name),
            SettingOrigin::Flag(name) => write!(f, "--{name}"),
        }
    }
}

/// Whether Kubernetes has set this variable. For a service named `orana`, it sets `ORANA_SERVICE_HOST`,
/// `ORANA_PORT=tcp://…`, `ORANA_PORT_2181_TCP_ADDR` and others in every container of the namespace.
fn is_kubernetes_service_link(name: &str, text: &str) -> bool {
    let protocols = ["TCP", "UDP", "SCTP"];
    let of_port = |(_, rest): (&str, &str)| rest.split('_').any(|word| protocols.contains(&word));
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.ends_with("_PORT") && text.contains("://")
        || name.split_once("_PORT_").is_some_and(of_port)
}

fn read_file(file: &ConfigFile, settings: &mut Vec<RawSetting>) -> Result<(), ServerConfigError> {
    let line_of = |offset: usize| file.text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
    let table = DeTable::parse(&file.text).map_err(|error| ServerConfigError::Syntax {
        file: file.path.display().to_string(),
        line: line_of(error.span().map_or(0, |span| span.start)),
        message: error.message().to_owned(),
    })?;
    let mut read = Vec::with_capacity(table.get_ref().len());
    for (name, value) in table.get_ref() {
        // Tables such as `[dubbo.registry]` are settings of applications, which read a file of the same
        // name.
        if name.get_ref() == "dubbo" && matches!(value.get_ref(), DeValue::Table(_)) {
            continue;
        }
        let line = line_of(name.span().start);
        let origin = SettingOrigin::File {
            path: file.path.clone(),
            line,
        };
        let key = find_key(name.get_ref(), &origin, str::to_owned)?;
        let text = text_of(value.get_ref()).ok_or_else(|| ServerConfigError::InvalidValue {
            key: key.name,
            origin: origin.clone(),
            given: file.text.get(value.span()).unwrap_or_default().to_owned(),
            expected: "text, a number, `true` or `false`, or an array of words".to_owned(),
        })?;
        read.push((line, RawSetting { key, text, origin }));
    }
    // In the order of the file, so that the first error in the file is reported.
    read.sort_by_key(|(line, _)| *line);
    settings.extend(read.into_iter().map(|(_, setting)| setting));
    Ok(())
}

/// Converts a TOML value to the notation of a flag.
fn text_of(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        // The parser keeps only the digits of a hexadecimal number, which would read as another decimal
        // number.
        DeValue::Integer(number) if number.radix() == 10 => Some(number.as_str().to_owned()),
        DeValue::Boolean(flag) => Some(flag.to_string()),
        DeValue::Array(items) => {
            let words: Option<Vec<_>> = items.iter().map(|item| item.get_ref().as_str()).collect();
            words.map(|words| words.join(","))
        }
        _ => None,
    }
}

/// Finds the key with a name that is `name` after the conversion by `spell`.
fn find_key(
    name: &str,
    origin: &SettingOrigin,
    spell: impl Fn(&str) -> String,
) -> Result<&'static SettingKey, ServerConfigError> {
    if let Some(key) = KEYS.iter().find(|key| spell(key.name) == name) {
        return Ok(key);
    }
    let offered = KEYS.iter().filter(|key| !key.is_for_tests());
    let known: Vec<String> = offered.map(|key| spell(key.name)).collect();
    let nearest = nearest_name(name, known.iter().map(String::as_str));
    Err(ServerConfigError::UnknownKey {
        given: name.to_owned(),
        origin: origin.clone(),
        nearest: nearest.unwrap_or_default().to_owned(),
    })
}
