//! Prints the effective configuration as a valid configuration file, with the origin of each value in a
//! comment.

use std::fmt;

use super::key::SettingField;
use super::{KEYS, LoadedConfig, ServerConfig, SettingOrigin};

/// Changing one of these cannot cost a member its quorum, and operators do so in the middle of an outage.
const HARMLESS_SETTINGS: [&str; 4] = ["data", "log-format", "log-level", "start-without-quorum"];

impl ServerConfig {
    /// The values of all other settings, one per line.
    pub(crate) fn cluster_settings(&self) -> String {
        // The table accesses fields for writing, too.
        let mut config = self.clone();
        let keys = KEYS.iter().filter(|key| !HARMLESS_SETTINGS.contains(&key.name));
        keys.map(|key| key.format(&mut config) + "\n").collect()
    }
}

impl fmt::Display for LoadedConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The table accesses fields for writing, too.
        let mut config = self.config.clone();
        let lines: Vec<(String, &SettingOrigin)> = self
            .rows()
            .filter(|(key, origin)| !key.is_for_tests() || **origin != SettingOrigin::Default)
            .map(|(key, origin)| {
                let text = key.format(&mut config);
                let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
                let line = match key.field {
                    SettingField::SuperDigest(_) if text.is_empty() => format!("# {} is not set", key.name),
                    SettingField::SuperDigest(_) => format!("# {} is set and not shown", key.name),
                    SettingField::HttpUrl(_) if text.contains('@') => {
                        format!("# {} has credentials and is not shown", key.name)
                    }
                    // Without a unit, TOML reads a size as a number.
                    SettingField::Flag(_) | SettingField::Count(..) => format!("{} = {text}", key.name),
                    SettingField::Size(..) if is_number => format!("{} = {text}", key.name),
                    SettingField::HostNames(_) | SettingField::FourLetterWords(_) => {
                        format!("{} = {:?}", key.name, text.split_terminator(',').collect::<Vec<_>>())
                    }
                    _ => format!("{} = {}", key.name, toml::Value::String(text)),
                };
                (line, origin)
            })
            .collect();
        // One very long line must not push the comments of all others to the right.
        let width = lines
            .iter()
            .map(|(line, _)| line.len())
            .filter(|width| *width <= 60)
            .max()
            .unwrap_or(0);
        for (line, origin) in &lines {
            writeln!(f, "{line:width$}  # {origin}")?;
        }
        for warning in self.warnings() {
            writeln!(f, "# {warning}")?;
        }
        Ok(())
    }
}
