//! The command line of the Rust peer: a role, then `--key value` pairs, as for the Java and Go peers.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context, Result};
use orana::consumer::ReferenceBuilder;
use orana::{Application, Client};

/// The call timeout of the consumers in all languages. An unoptimized provider on a busy host needs seconds for 5 MB.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The flags of a program, and the application that they describe.
#[derive(Debug, Clone)]
pub struct ProgramFlags {
    values: HashMap<String, String>,
    application: Application,
}

impl ProgramFlags {
    /// Parses the arguments after the role.
    pub fn read(arguments: impl IntoIterator<Item = String>) -> Result<ProgramFlags> {
        let mut values = HashMap::new();
        let mut arguments = arguments.into_iter();
        while let Some(key) = arguments.next() {
            let name = key
                .strip_prefix("--")
                .with_context(|| format!("`{key}` is not a `--key`"))?;
            let value = arguments.next().with_context(|| format!("`{key}` has no value"))?;
            values.insert(name.to_owned(), value);
        }
        let application = Application::new(values.get("application").map_or("rust-peer", String::as_str));
        let application = match values.get("registry").map(String::as_str) {
            None | Some("N/A") => application,
            Some(url) => application.registry(url)?,
        };
        Ok(ProgramFlags { values, application })
    }

    /// The value of a flag.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// The application, with its registry unless that is `N/A`.
    pub fn application(&self) -> &Application {
        &self.application
    }

    /// A reference to the given address, or to the registered providers. It does not retry, because
    /// retries would hide failures.
    pub fn refer<C: Client>(&self) -> ReferenceBuilder<C> {
        let refer = self
            .application
            .consumer()
            .refer::<C>()
            .retries(0)
            .timeout(CALL_TIMEOUT);
        match self.get("address") {
            Some(address) => refer.direct(address),
            None => refer,
        }
    }
}
