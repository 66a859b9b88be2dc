//! The configuration sources in their order of precedence.

use std::fmt;
use std::sync::Arc;

use super::error::ConfigError;
use super::layer::{ConfigEntry, ConfigLayer, LayerRank};
use super::origin::{ExternalScope, Origin};
use super::source::{self, SourceEntry, TextFormat};

/// The configuration sources outside of code. Within one kind of source, the entry that was added last
/// wins; the order of different kinds is fixed.
///
/// Strongest first: [properties](Layers::property), [environment variables](Layers::environment), the
/// config center's document for the [application](Layers::external), its document for all
/// applications, settings in code, and [files](Layers::file). This is Dubbo's order
/// (`Environment.getPrefixedConfiguration`).
#[derive(Clone, Default)]
#[must_use = "layers become a `LayeredConfig`"]
pub struct Layers {
    layers: Vec<ConfigLayer>,
    external_filter: Option<fn(&str) -> bool>,
}

impl Layers {
    /// Creates an empty list of sources.
    pub fn new() -> Layers {
        Layers::default()
    }

    /// Sets a property, the strongest source, for instance from a command-line flag. Corresponds to
    /// `-Dkey=value` in Java.
    pub fn property(mut self, key: &str, value: impl ToString) -> Layers {
        let entry = ConfigEntry {
            key: key.to_owned(),
            value: value.to_string(),
            origin: Origin::Property(key.into()),
        };
        self.add(LayerRank::Property, vec![entry]);
        self
    }

    /// Adds environment variables. `dubbo.registry.address` is set by a variable of the same name or by
    /// `DUBBO_REGISTRY_ADDRESS`. Other variables are available to placeholders.
    ///
    /// Variables that Kubernetes sets for a service called `dubbo-registry`
    /// (`DUBBO_REGISTRY_PORT=tcp://…`) are ignored.
    pub fn environment(mut self, variables: impl IntoIterator<Item = (String, String)>) -> Layers {
        let of_kubernetes = |(name, value): &(String, String)| {
            name.ends_with("_PORT") && (value.starts_with("tcp://") || value.starts_with("udp://"))
        };
        let entries = variables
            .into_iter()
            .filter(|variable| !of_kubernetes(variable))
            .map(|(key, value)| ConfigEntry {
                origin: Origin::Variable(key.as_str().into()),
                key,
                value,
            })
            .collect();
        self.add(LayerRank::Environment, entries);
        self
    }

    /// Ignores the keys of the config center's documents that `accepts` rejects. For tools whose
    /// command line names a registry, which the config center must not replace.
    pub fn filter_external(mut self, accepts: fn(&str) -> bool) -> Layers {
        self.external_filter = Some(accepts);
        self
    }

    /// Adds a document of the config center in `.properties` format: `dubbo.properties` for the
    /// application or for all applications.
    ///
    /// # Errors
    /// [`ConfigError::Syntax`] and [`ConfigError::TooLarge`].
    pub fn external(mut self, scope: ExternalScope, name: &str, text: &str) -> Result<Layers, ConfigError> {
        let rank = match scope {
            ExternalScope::Application => LayerRank::ApplicationExternal,
            ExternalScope::Global => LayerRank::GlobalExternal,
        };
        let origin = |name, line, key| Origin::External { scope, name, line, key };
        let mut entries = entries(name, text, TextFormat::Properties, origin)?;
        if let Some(accepts) = self.external_filter {
            entries.retain(|entry| accepts(&entry.key));
        }
        self.add(rank, entries);
        Ok(self)
    }

    /// Adds the text of a file. The extension selects the format: `.properties`, `.yaml` (`.yml`) or
    /// `.toml`.
    ///
    /// # Errors
    /// [`ConfigError::UnknownFormat`], [`ConfigError::Syntax`] and [`ConfigError::TooLarge`].
    pub fn file(mut self, name: &str, text: &str) -> Result<Layers, ConfigError> {
        let form = TextFormat::from_name(name).ok_or_else(|| ConfigError::UnknownFormat { name: name.to_owned() })?;
        let entries = entries(name, text, form, |name, line, key| Origin::File { name, line, key })?;
        self.add(LayerRank::File, entries);
        Ok(self)
    }

    /// The layers, weakest first.
    pub(super) fn sorted(mut self) -> Vec<ConfigLayer> {
        self.layers.sort_by_key(|layer| layer.rank);
        self.layers
    }

    fn add(&mut self, rank: LayerRank, entries: Vec<ConfigEntry>) {
        match self.layers.last_mut() {
            Some(layer) if layer.rank == rank => layer.entries.extend(entries),
            _ => self.layers.push(ConfigLayer { rank, entries }),
        }
    }
}

fn entries(
    name: &str,
    text: &str,
    form: TextFormat,
    origin: impl Fn(Arc<str>, usize, Arc<str>) -> Origin,
) -> Result<Vec<ConfigEntry>, ConfigError> {
    let entries = source::read(name, text, form)?;
    let name: Arc<str> = name.into();
    let entry = |SourceEntry { key, value, line }| ConfigEntry {
        origin: origin(Arc::clone(&name), line, key.as_str().into()),
        key,
        value,
    };
    Ok(entries.into_iter().map(entry).collect())
}

/// Prints no values, which can be secret.
impl fmt::Debug for Layers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = self.layers.iter().map(|layer| (layer.rank, layer.entries.len()));
        f.debug_map().entries(counts).finish()
    }
}
