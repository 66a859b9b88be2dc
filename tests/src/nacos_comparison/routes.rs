//! Reads `routes.toml`, which declares each route with a valid request. The file explains its own syntax.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result};
use serde::Deserialize;

use super::{Judge, data_file};

/// All routes.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouteTable {
    parameters: BTreeMap<String, SampleValues>,
    #[serde(rename = "topic")]
    pub(super) topics: Vec<Topic>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct SampleValues {
    valid: String,
    invalid: Option<String>,
}

/// Routes that need the same objects. Each string is a request line.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Topic {
    pub(super) judge: Judge,
    /// Topics with the same subject are mixed in random walks.
    pub(super) subject: Option<String>,
    /// Creates the objects.
    #[serde(default)]
    pub(super) given: Vec<String>,
    /// Shows what a write has done.
    #[serde(default)]
    pub(super) effect: Vec<String>,
    #[serde(default)]
    pub(super) reads: Vec<String>,
    #[serde(default)]
    pub(super) writes: Vec<String>,
}

/// A request whose values may contain placeholders such as `$name`.
#[derive(Clone, Debug)]
pub struct RequestTemplate {
    /// An HTTP method, or `gRPC`.
    pub(super) method: String,
    /// A path below `/nacos` or the class of a gRPC request, with the query that selects the function.
    pub(super) target: String,
    pub(super) parameters: Vec<Parameter>,
}

#[derive(Clone, Debug)]
pub(super) struct Parameter {
    pub(super) name: String,
    pub(super) value: String,
    /// `None` if every value is valid.
    pub(super) invalid: Option<String>,
}

impl RouteTable {
    /// # Errors
    /// If the file cannot be read.
    pub fn load() -> Result<RouteTable> {
        Ok(toml::from_str(&fs::read_to_string(data_file("routes.toml"))?)?)
    }

    /// Whether a route has this HTTP method and this path below `/nacos`.
    pub fn has_route(&self, method: &str, path: &str) -> bool {
        let mut lines = self
            .topics
            .iter()
            .flat_map(|topic| topic.reads.iter().chain(&topic.writes));
        lines.any(|line| line.split([' ', '?']).take(2).eq([method, path]))
    }

    pub(super) fn parse(&self, line: &str) -> Result<RequestTemplate> {
        let mut words = line.split_whitespace();
        let (method, target) = words.next().zip(words.next()).context("expected a method and a path")?;
        let parameters = words.map(|word| self.parse_parameter(word));
        Ok(RequestTemplate {
            method: method.to_owned(),
            target: target.to_owned(),
            parameters: parameters.collect::<Result<_>>().with_context(|| line.to_owned())?,
        })
    }

    fn parse_parameter(&self, word: &str) -> Result<Parameter> {
        let (name, value) = word
            .split_once('=')
            .map_or((word, None), |(name, value)| (name, Some(value)));
        let samples = name.rsplit('.').next().and_then(|field| self.parameters.get(field));
        let value = value.or(samples.map(|samples| samples.valid.as_str()));
        Ok(Parameter {
            name: name.to_owned(),
            value: value.with_context(|| format!("`{name}` has no value"))?.to_owned(),
            invalid: samples.and_then(|samples| samples.invalid.clone()),
        })
    }
}

impl RequestTemplate {
    /// The name of its route in recordings and differences.
    pub(super) fn route(&self) -> String {
        format!("{} {}", self.method, self.target)
    }
}
