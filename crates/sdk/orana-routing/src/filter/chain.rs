//! Selects and orders the filters of a service or an endpoint (`ExtensionLoader.getActivateExtension`).

use std::sync::Arc;

use orana_core::{Filter, ServiceUrl};

use super::{
    FILTERS, FilterActivation, FilterContext, FilterDefinition, FilterPosition, IGNORED_FILTERS, RetainedState,
};

/// A filter that the program adds. If it has a name, the filter lists in the URL can place or remove
/// it.
#[derive(Clone)]
pub struct CustomFilter {
    /// Empty if the filter has no name.
    pub name: Box<str>,
    /// The filter itself.
    pub filter: Arc<dyn Filter>,
}

impl CustomFilter {
    /// A filter without a name. It runs after the built-in filters.
    pub fn new(filter: Arc<dyn Filter>) -> CustomFilter {
        CustomFilter::named("", filter)
    }

    /// A filter that filter lists can refer to by `name`.
    pub fn named(name: &str, filter: Arc<dyn Filter>) -> CustomFilter {
        CustomFilter {
            name: name.into(),
            filter,
        }
    }
}

/// A filter list contains a name that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{key}` contains the unknown filter `{name}`; known filters: {}", known.join(", "))]
pub struct UnknownFilter {
    /// The URL parameter that holds the list.
    pub key: &'static str,
    /// The unknown name.
    pub name: String,
    /// All names that are allowed here, sorted.
    pub known: Vec<String>,
}

/// Builds the filters for the service or endpoint that `url` describes, outermost first.
///
/// Without a filter list, the built-in filters that the URL activates come first, in their order,
/// followed by the custom filters in the order given. The list (`service.filter` for providers,
/// `reference.filter` for both positions of a consumer) changes this:
///
/// - `name` places the filter after the activated filters, whether or not the URL activates it.
/// - `default` sets the position of the activated filters.
/// - `-name` removes a filter, and `-default` removes all activated filters. The removed name need not
///   exist.
///
/// Filters with counters continue from `state`, which belongs to the service or provider and survives
/// changes of its URL.
pub fn build_chain(
    position: FilterPosition,
    url: &ServiceUrl,
    context: &FilterContext,
    state: &RetainedState,
    custom: &[CustomFilter],
) -> Result<Vec<Arc<dyn Filter>>, UnknownFilter> {
    let key = match position {
        FilterPosition::Provider => "service.filter",
        FilterPosition::ConsumerCall | FilterPosition::ConsumerAttempt => "reference.filter",
    };
    let list = FilterList::parse(url, key);
    list.validate(position, key, custom)?;
    // Custom filters run once per call around the cluster, not once per attempt.
    let custom = if position == FilterPosition::ConsumerAttempt {
        &[]
    } else {
        custom
    };
    let sources = resolve_order(position, url, &list, custom).into_iter();
    let filters = sources.filter_map(|source| match source {
        FilterSource::BuiltIn(row) => (row.build)(url, context, state),
        FilterSource::Custom(custom) => Some(Arc::clone(&custom.filter)),
    });
    Ok(filters.collect())
}

/// A parsed filter list.
struct FilterList<'a> {
    /// Names in order, without duplicates. `default` marks the activated filters.
    names: Vec<&'a str>,
    removed: Vec<&'a str>,
}

/// A selected filter that is not built yet.
enum FilterSource<'a> {
    BuiltIn(&'static FilterDefinition),
    Custom(&'a CustomFilter),
}

impl<'a> FilterList<'a> {
    fn parse(url: &'a ServiceUrl, key: &str) -> FilterList<'a> {
        let (removed, listed): (Vec<_>, Vec<_>) = url.list(key).partition(|name| name.starts_with('-'));
        let removed: Vec<&str> = removed.into_iter().filter_map(|name| name.strip_prefix('-')).collect();
        let mut names = Vec::new();
        // The activated filters come first unless the list says where.
        let first = (!listed.contains(&"default")).then_some("default");
        for name in first.into_iter().chain(listed) {
            if !removed.contains(&name) && !names.contains(&name) {
                names.push(name);
            }
        }
        FilterList { names, removed }
    }

    /// Returns true if the list places or removes the filter.
    fn mentions(&self, name: &str) -> bool {
        self.names.contains(&name) || self.removed.contains(&name)
    }

    /// Fails if the list contains a name that does not exist for this side of the connection.
    fn validate(
        &self,
        position: FilterPosition,
        key: &'static str,
        custom: &[CustomFilter],
    ) -> Result<(), UnknownFilter> {
        let provider = position == FilterPosition::Provider;
        let rows = FILTERS
            .iter()
            .filter(|row| (row.position == FilterPosition::Provider) == provider);
        let mut known: Vec<&str> = rows.map(|row| row.name).collect();
        known.extend(
            custom
                .iter()
                .map(|custom| &*custom.name)
                .filter(|name| !name.is_empty()),
        );
        known.sort_unstable();
        known.dedup();
        let exists = |name: &str| name == "default" || known.contains(&name) || IGNORED_FILTERS.contains(&name);
        match self.names.iter().find(|name| !exists(name)) {
            None => Ok(()),
            Some(name) => Err(UnknownFilter {
                key,
                name: (*name).to_owned(),
                known: known.into_iter().map(str::to_owned).collect(),
            }),
        }
    }
}

/// Selects the filters and puts them in order.
fn resolve_order<'a>(
    position: FilterPosition,
    url: &ServiceUrl,
    list: &FilterList<'_>,
    custom: &'a [CustomFilter],
) -> Vec<FilterSource<'a>> {
    let rows = || FILTERS.iter().filter(|row| row.position == position);
    let mut activated: Vec<_> = rows()
        .filter(|row| row.activation.matches(url) && !list.mentions(row.name))
        .collect();
    activated.sort_by_key(|row| (row.order, row.name));
    let mut sources = Vec::new();
    for name in &list.names {
        if *name == "default" {
            sources.extend(activated.drain(..).map(FilterSource::BuiltIn));
        }
        // A custom filter overrides a built-in filter with the same name.
        match custom.iter().find(|custom| *custom.name == **name) {
            Some(custom) => sources.push(FilterSource::Custom(custom)),
            None => sources.extend(rows().find(|row| row.name == *name).map(FilterSource::BuiltIn)),
        }
    }
    let rest = custom
        .iter()
        .filter(|custom| custom.name.is_empty() || !list.mentions(&custom.name));
    sources.extend(rest.map(FilterSource::Custom));
    sources
}

impl FilterActivation {
    /// Whether the URL activates the filter.
    pub fn matches(self, url: &ServiceUrl) -> bool {
        let is_enabled = |value: &str| {
            !matches!(
                value.trim().to_ascii_lowercase().as_str(),
                "" | "false" | "0" | "null" | "n/a"
            )
        };
        match self {
            FilterActivation::Always => true,
            FilterActivation::Parameter(key) => {
                let is_named =
                    |name: &str| name == key || name.strip_suffix(key).is_some_and(|rest| rest.ends_with('.'));
                url.parameters()
                    .any(|(name, value)| is_named(name) && is_enabled(value))
            }
        }
    }
}

#[cfg(test)]
mod tests;
