//! Parses configuration texts of all supported formats into keys and values with line numbers. Does not
//! know the keys.
//!
//! The sizes of texts, keys and values and the number of entries are limited here, so that later steps
//! need no limits.

mod properties;
mod toml;
mod tree;
mod yaml;

use super::error::ConfigError;

/// Maximum size of a text, in bytes.
pub(super) const MAX_TEXT: usize = 4 << 20;

/// Maximum number of entries in a text.
const MAX_ENTRIES: usize = 10_000;

/// Maximum length of a key, in bytes.
const MAX_KEY: usize = 1024;

/// Maximum length of a value, in bytes.
pub(super) const MAX_VALUE: usize = 64 << 10;

/// An entry of a text.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SourceEntry {
    pub(super) key: String,
    pub(super) value: String,
    /// The line, from 1.
    pub(super) line: usize,
}

/// The format of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TextFormat {
    Properties,
    Yaml,
    Toml,
}

/// The reason why a text is invalid, with its line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SyntaxError {
    pub(super) line: usize,
    pub(super) why: String,
}

impl SyntaxError {
    fn new(line: usize, why: impl Into<String>) -> SyntaxError {
        SyntaxError { line, why: why.into() }
    }
}

impl TextFormat {
    /// The format for the extension of a file name.
    pub(super) fn from_name(name: &str) -> Option<TextFormat> {
        match name.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
            "properties" => Some(TextFormat::Properties),
            "yaml" | "yml" => Some(TextFormat::Yaml),
            "toml" => Some(TextFormat::Toml),
            _ => None,
        }
    }
}

/// Parses the entries of `text`. `name` appears in errors.
pub(super) fn read(name: &str, text: &str, form: TextFormat) -> Result<Vec<SourceEntry>, ConfigError> {
    if text.len() > MAX_TEXT {
        return Err(ConfigError::TooLarge {
            name: name.to_owned(),
            bytes: text.len(),
            limit: MAX_TEXT,
        });
    }
    let lines = match form {
        TextFormat::Properties => properties::read(text),
        TextFormat::Yaml => yaml::read(text),
        TextFormat::Toml => toml::read(text),
    };
    lines.map_err(|SyntaxError { line, why }| ConfigError::Syntax {
        name: name.to_owned(),
        line,
        why,
    })
}

/// Appends an entry after checking the limits.
fn push_entry(lines: &mut Vec<SourceEntry>, key: String, value: String, line: usize) -> Result<(), SyntaxError> {
    let reject = |why: String| Err(SyntaxError::new(line, why));
    if key.len() > MAX_KEY {
        return reject(format!("the key has {} bytes; the limit is {MAX_KEY}", key.len()));
    }
    if value.len() > MAX_VALUE {
        return reject(format!(
            "the value of `{key}` has {} bytes; the limit is {MAX_VALUE}",
            value.len()
        ));
    }
    if lines.len() == MAX_ENTRIES {
        return reject(format!("more than {MAX_ENTRIES} entries"));
    }
    lines.push(SourceEntry { key, value, line });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejected(name: &str, text: &str, form: TextFormat) -> String {
        read(name, text, form).unwrap_err().to_string()
    }

    #[test]
    fn the_extension_selects_the_format() {
        assert_eq!(
            TextFormat::from_name("conf/dubbo.properties"),
            Some(TextFormat::Properties)
        );
        assert_eq!(TextFormat::from_name("a.YML"), Some(TextFormat::Yaml));
        assert_eq!(TextFormat::from_name("orana.toml"), Some(TextFormat::Toml));
        assert_eq!(TextFormat::from_name("dubbo.json"), None);
        assert_eq!(TextFormat::from_name("dubbo"), None);
    }

    #[test]
    fn sizes_over_the_limit_are_rejected_with_name_line_and_reason() {
        let megabyte = "x".repeat(1 << 20);
        assert_eq!(
            rejected("d.properties", &format!("a=1\nb={megabyte}"), TextFormat::Properties),
            "`d.properties` line 2: the value of `b` has 1048576 bytes; the limit is 65536"
        );
        assert_eq!(
            rejected("d.properties", &format!("\n{megabyte}"), TextFormat::Properties),
            "`d.properties` line 2: the key has 1048576 bytes; the limit is 1024"
        );
        assert_eq!(
            rejected("o.toml", &format!("a = 1\nb = \"{megabyte}\""), TextFormat::Toml),
            "`o.toml` line 2: the value of `b` has 1048576 bytes; the limit is 65536"
        );
        assert_eq!(
            rejected("d.properties", &"a=1\n".repeat(10_001), TextFormat::Properties),
            "`d.properties` line 10001: more than 10000 entries"
        );
        assert_eq!(
            rejected("d.yaml", &" ".repeat(MAX_TEXT + 1), TextFormat::Yaml),
            "`d.yaml` has 4194305 bytes; the limit is 4194304"
        );
    }
}
