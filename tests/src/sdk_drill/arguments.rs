//! The arguments of the Rust application, equal to those of the Java one: a role, then `key=value`
//! pairs.

use std::collections::HashMap;
use std::str::FromStr;

use anyhow::{Context, Result, anyhow};
use orana::Application;

/// The parsed arguments.
#[derive(Debug, Clone)]
pub struct ProgramArguments {
    /// `provider` or `consumer`.
    pub role: String,
    values: HashMap<String, String>,
}

impl ProgramArguments {
    /// Parses a command line without the name of the program.
    pub fn read(arguments: impl IntoIterator<Item = String>) -> Result<ProgramArguments> {
        let mut arguments = arguments.into_iter();
        let role = arguments.next().context("missing role: `provider` or `consumer`")?;
        let pairs = arguments.map(|argument| {
            let pair = argument.split_once('=');
            let (key, value) = pair.with_context(|| format!("`{argument}` is not `key=value`"))?;
            Ok((key.to_owned(), value.to_owned()))
        });
        Ok(ProgramArguments {
            role,
            values: pairs.collect::<Result<_>>()?,
        })
    }

    /// The value of `key`.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// The numeric value of `key`.
    pub fn number<T: FromStr>(&self, key: &str) -> Result<Option<T>> {
        let text = self.text(key);
        text.map(|text| text.parse().map_err(|_| anyhow!("`{key}={text}` is not a number")))
            .transpose()
    }

    /// The application with its registry: `registry=HOST:PORT|URL name=APPLICATION [session=MILLIS]
    /// [check=off] [metadata=local|remote]`.
    pub fn application(&self) -> Result<Application> {
        let registry = self.text("registry").context("`registry=HOST:PORT|URL` is missing")?;
        let name = self.text("name").context("`name=APPLICATION` is missing")?;
        let check = self.text("check") != Some("off");
        let mut url = match registry.contains("://") {
            true => registry.to_owned(),
            false => format!("zookeeper://{registry}"),
        };
        url.push(if url.contains('?') { '&' } else { '?' });
        url.push_str(&format!("check={check}"));
        if let Some(session) = self.text("session") {
            url.push_str(&format!("&session={session}"));
        }
        let application = Application::new(name).registry(&url)?;
        Ok(match self.text("metadata") {
            Some(storage) => application.parameter("metadata-type", storage),
            None => application,
        })
    }
}
