//! Deserializes the content of a config into a serde type. The format crates quote the offending value in their errors,
//! and a value can be a secret, so this file builds its own errors from safe parts only: the key, the line, and what
//! the type expects.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use serde::de::{DeserializeOwned, Deserializer};
use serde_path_to_error::{Path, Segment, Track};

use super::properties::Properties;

/// The syntax of a config.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ConfigFormat {
    /// One YAML document. For data IDs that end in `.yaml` or `.yml`.
    Yaml,
    /// For `.json`.
    Json,
    /// For `.toml`.
    Toml,
    /// Java's format, for `.properties`. As in Spring, `pool.size` is a nested key and `hosts[0]` an item of a list.
    Properties,
}

/// Why a text cannot be used.
#[derive(Clone, Debug, Default)]
pub(super) struct ContentError {
    pub(super) reason: String,
    pub(super) key: Option<String>,
    pub(super) line: Option<usize>,
    /// May quote the content, so it is never printed.
    pub(super) source: Option<Arc<dyn Error + Send + Sync>>,
}

const INVALID_VALUE: &str = "invalid value";

impl ConfigFormat {
    pub(super) fn of_data_id(data_id: &str) -> Option<ConfigFormat> {
        let (_, extension) = data_id.rsplit_once('.')?;
        match &*extension.to_ascii_lowercase() {
            "yaml" | "yml" => Some(ConfigFormat::Yaml),
            "json" => Some(ConfigFormat::Json),
            "toml" => Some(ConfigFormat::Toml),
            "properties" => Some(ConfigFormat::Properties),
            _ => None,
        }
    }

    pub(super) fn parse<T: DeserializeOwned>(self, text: &str) -> Result<T, ContentError> {
        // Some editors on Windows write a byte order mark.
        let text = text.trim_start_matches('\u{feff}');
        match self {
            ConfigFormat::Yaml => parse_yaml(text),
            ConfigFormat::Json => parse_json(text),
            ConfigFormat::Toml => parse_toml(text),
            ConfigFormat::Properties => {
                let properties = Properties::parse(text)?;
                deserialize(properties.root.clone()).map_err(|error| ContentError {
                    line: error.key.as_deref().and_then(|key| properties.line_of(key)),
                    ..error
                })
            }
        }
    }
}

impl ContentError {
    pub(super) fn new(reason: impl Into<String>, line: Option<usize>) -> ContentError {
        ContentError {
            reason: reason.into(),
            line,
            ..ContentError::default()
        }
    }

    fn at_key(self, path: &Path) -> ContentError {
        self.at_key_while(path, |_| true)
    }

    /// A typo can turn a value into a key, as in `{password:secret}`. So the path ends before the first key that does not
    /// look like a name, or that `is_key` rejects.
    fn at_key_while(self, path: &Path, is_key: impl Fn(&str) -> bool) -> ContentError {
        let is_name = |key: &str| key.chars().all(|c| c.is_alphanumeric() || "-_./".contains(c));
        let parts = path.iter().map_while(|segment| match segment {
            Segment::Seq { index } => Some(format!("[{index}]")),
            Segment::Map { key } | Segment::Enum { variant: key } if is_name(key) && is_key(key) => {
                Some(format!(".{key}"))
            }
            _ => None,
        });
        let key = String::from_iter(parts);
        ContentError {
            key: (!key.is_empty()).then(|| key.trim_start_matches('.').to_owned()),
            ..self
        }
    }
}

impl fmt::Display for ContentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.key, self.line) {
            (Some(key), Some(line)) => write!(f, "key `{key}` (line {line}): ")?,
            (Some(key), None) => write!(f, "key `{key}`: ")?,
            (None, Some(line)) => write!(f, "line {line}: ")?,
            (None, None) => {}
        }
        f.write_str(&self.reason)
    }
}

pub(super) fn deserialize<'de, T: DeserializeOwned>(source: impl Deserializer<'de>) -> Result<T, ContentError> {
    serde_path_to_error::deserialize(source)
        .map_err(|error| ContentError::new(without_value(&error.inner().to_string()), None).at_key(error.path()))
}

fn parse_yaml<T: DeserializeOwned>(text: &str) -> Result<T, ContentError> {
    use serde_saphyr::Error as Yaml;

    let mut track = Track::new();
    let parsed = serde_saphyr::with_deserializer_from_str(text, |source| {
        T::deserialize(serde_path_to_error::Deserializer::new(source, &mut track))
    });
    parsed.map_err(|error| {
        let reason = match error.original_error() {
            Yaml::InvalidScalar { ty: expected, .. } | Yaml::Unexpected { expected, .. } => {
                format!("expected {expected}")
            }
            Yaml::SerdeInvalidType { expected, .. }
            | Yaml::SerdeInvalidValue { expected, .. }
            | Yaml::SerdeInvalidLength { expected, .. } => format!("expected {expected}"),
            Yaml::SerdeUnknownVariant { expected, .. } => format!("expected one of `{}`", expected.join("`, `")),
            Yaml::SerdeUnknownField { expected, .. } => format!("unknown key; expected `{}`", expected.join("`, `")),
            Yaml::SerdeMissingField { field, .. } => format!("missing field `{field}`"),
            Yaml::DuplicateMappingKey { .. } => "duplicate key".to_owned(),
            Yaml::MultipleDocuments { .. } => "expected a single YAML document".to_owned(),
            Yaml::ExternalMessage { .. } => "invalid YAML".to_owned(),
            _ => INVALID_VALUE.to_owned(),
        };
        let line = error.location().and_then(|location| location.line().try_into().ok());
        ContentError::new(reason, line).at_key_while(&track.path(), |key| is_block_key(text, key))
    })
}

/// Whether a line of YAML starts with this key. Between braces, any part of an unquoted value can become a key.
fn is_block_key(text: &str, key: &str) -> bool {
    let starts = text.lines().map(|line| line.trim_start_matches([' ', '-', '"', '\'']));
    starts
        .filter_map(|line| line.strip_prefix(key))
        .any(|rest| rest.trim_start_matches([' ', '"', '\'']).starts_with(':'))
}

fn parse_json<T: DeserializeOwned>(text: &str) -> Result<T, ContentError> {
    let describe = |error: &serde_json::Error| {
        let message = error.to_string();
        let position = format!(" at line {} column {}", error.line(), error.column());
        let reason = match error.classify() {
            serde_json::error::Category::Data => without_value(message.trim_end_matches(&position)),
            _ => "invalid JSON".to_owned(),
        };
        ContentError::new(reason, Some(error.line()).filter(|line| *line > 0))
    };
    let mut source = serde_json::Deserializer::from_str(text);
    let value = serde_path_to_error::deserialize(&mut source);
    let value =
        value.map_err(|error| describe(error.inner()).at_key_while(error.path(), |_| error.inner().is_data()))?;
    source.end().map_err(|error| describe(&error))?;
    Ok(value)
}

fn parse_toml<T: DeserializeOwned>(text: &str) -> Result<T, ContentError> {
    let line_of = |error: &toml::de::Error| Some(text.get(..error.span()?.start)?.split('\n').count());
    let source = toml::Deserializer::parse(text).map_err(|error| ContentError::new("invalid TOML", line_of(&error)))?;
    serde_path_to_error::deserialize(source).map_err(|error| {
        ContentError::new(without_value(error.inner().message()), line_of(error.inner())).at_key(error.path())
    })
}

/// Keeps the part of a message of `serde::de::Error` that comes from the type. A generic deserializer offers only this
/// text, and a message of any other form says nothing that is known to be safe.
fn without_value(message: &str) -> String {
    let has_prefix = |prefixes: &[&str]| prefixes.iter().any(|prefix| message.starts_with(prefix));
    let expected = message.rsplit_once(", expected ").map(|(_, expected)| expected);
    // The `config` crate appends the whole key.
    let expected = expected.and_then(|expected| expected.split(" for key `").next());
    match expected {
        _ if has_prefix(&["missing field ", "missing configuration field ", "duplicate field "]) => message.to_owned(),
        Some(expected)
            if has_prefix(&[
                "invalid type: ",
                "invalid value: ",
                "invalid length ",
                "unknown variant ",
            ]) =>
        {
            format!("expected {expected}")
        }
        Some(expected) if has_prefix(&["unknown field "]) => format!("unknown key; expected {expected}"),
        _ => INVALID_VALUE.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use proptest::prelude::*;
    use serde::Deserialize;

    use super::ConfigFormat::{Json, Properties, Toml, Yaml};

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct Settings {
        pool: Option<Pool>,
        mode: Mode,
        address: Option<IpAddr>,
        password: String,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Pool {
        size: u8,
        ports: Vec<u16>,
    }

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(rename_all = "lowercase")]
    enum Mode {
        #[default]
        Slow,
        Fast,
    }

    #[test]
    fn all_formats_give_the_same_value() {
        let expected = Settings {
            pool: Some(Pool {
                size: 50,
                ports: vec![1, 2],
            }),
            mode: Mode::Fast,
            address: None,
            password: "0010".to_owned(),
        };
        for (format, text) in [
            (Yaml, "pool:\n  size: 50\n  ports: [1, 2]\nmode: fast\npassword: 0010"),
            (
                Json,
                "\u{feff}{\"pool\": {\"size\": 50, \"ports\": [1, 2]}, \"mode\": \"fast\", \"password\": \"0010\"}",
            ),
            (
                Toml,
                "mode = 'fast'\npassword = '0010'\n[pool]\nsize = 50\nports = [1, 2]",
            ),
            (
                Properties,
                "pool.ports[10]=2\npool.size=50 \npool.ports[9]=1\nmode=fast\npassword=0010",
            ),
            (Properties, "pool.ports=1, 2\npool.size=50\nmode=fast\npassword=0010"),
        ] {
            assert_eq!(format.parse::<Settings>(text).unwrap(), expected, "{format:?}");
        }
    }

    #[test]
    fn an_error_names_the_key_and_the_line() {
        for (format, text, expected) in [
            (Yaml, "pool:\n  size: 5O", "key `pool.size` (line 2): expected u8"),
            (
                Yaml,
                "mode: quick",
                "key `mode` (line 1): expected one of `slow`, `fast`",
            ),
            (Yaml, "pool:\n  size: 5", "missing field `ports`"),
            (Yaml, "mode: fast\n---\nmode: slow", "expected a single YAML document"),
            (
                Json,
                "{\"pool\":\n{\"size\": \"5O\"}}",
                "key `pool.size` (line 2): expected u8",
            ),
            (
                Properties,
                "pool.size=off",
                "key `pool.size` (line 1): expected an integer",
            ),
            (
                Properties,
                "pool.ports=1,x",
                "key `pool.ports[1]` (line 1): expected an integer",
            ),
            (Json, "{}\nx", "line 2: invalid JSON"),
            (Toml, "[pool]\nsize = 300", "key `pool.size` (line 2): expected u8"),
            (Toml, "[pool]\nsize = 5O", "line 2: invalid TOML"),
            (
                Properties,
                "#\npool.size=5O",
                "key `pool.size` (line 2): expected an integer",
            ),
            (
                Properties,
                "pool.size=1\npool.ports[0]=x",
                "key `pool.ports[0]` (line 2): expected an integer",
            ),
        ] {
            let error = format.parse::<Settings>(text).unwrap_err().to_string();
            assert!(error.contains(expected), "{format:?} {text:?}: {error}");
        }
    }

    proptest! {
        #[test]
        fn no_error_quotes_a_value(
            key in "mode|address|pool|password|pool.size|pool.ports",
            value in "[\"'\\[{&*!|>%@ ]{0,2}(, expected |size:)?hunter2[\"'\\]}:\\\\ ]{0,2}",
        ) {
            for (format, text) in [
                (Yaml, format!("{key}: {value}")),
                (Yaml, format!("{{{key}:{value}}}")),
                (Json, format!("{{\"{key}\": {value}}}")),
                (Json, format!("{{\"{key}\": {value:?}}}")),
                (Toml, format!("{key} = {value}")),
                (Toml, format!("{key} = {value:?}")),
                (Properties, format!("{key}={value}")),
            ] {
                if let Err(error) = format.parse::<Settings>(&text) {
                    prop_assert!(!error.to_string().contains("hunter2"), "{text}: {error}");
                }
            }
        }
    }
}
