//! Identities of consumers. Rules distinguish consumers by application, address and parameters.

use anyhow::{Context, Result};

use super::providers::BLUE;

/// The attributes of a consumer that rules can match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConsumerIdentity {
    /// The name in rule files, and of the application.
    pub name: &'static str,
    /// The address.
    pub host: &'static str,
    /// Group and version of the service that the consumer refers to.
    pub wants: Option<(&'static str, &'static str)>,
    /// The parameters of its URL.
    pub parameters: &'static [(&'static str, &'static str)],
    /// The providers that it reaches without rules.
    pub baseline: &'static str,
}

/// All identities that rule files may name.
pub const IDENTITIES: &[ConsumerIdentity] = &[
    ConsumerIdentity {
        name: "shop",
        host: "10.20.0.31",
        wants: None,
        parameters: &[("region", "hangzhou"), ("env", "prod"), ("level", "5")],
        baseline: "all",
    },
    ConsumerIdentity {
        name: "crawler",
        host: "10.20.0.32",
        wants: None,
        parameters: &[("region", "beijing"), ("dubbo.tag", "gray")],
        baseline: "all",
    },
    ConsumerIdentity {
        name: "blue-shop",
        host: "10.20.0.33",
        wants: Some(BLUE),
        parameters: &[("region", "hangzhou")],
        // A consumer without a tag only reaches providers without a tag.
        baseline: "1 2 7-12",
    },
];

impl ConsumerIdentity {
    /// Finds an identity by its name.
    pub fn by_name(name: &str) -> Result<&'static ConsumerIdentity> {
        let found = IDENTITIES.iter().find(|identity| identity.name == name);
        found.with_context(|| format!("unknown consumer `{name}`"))
    }

    /// The flags that give this identity to a consumer program, in Java or Rust.
    pub fn flags(&self, registry: &str) -> Vec<String> {
        let mut flags: Vec<String> = ["--registry", registry, "--application", self.name, "--host", self.host]
            .map(str::to_owned)
            .into();
        if let Some((group, version)) = self.wants {
            flags.extend(["--group", group, "--version", version].map(str::to_owned));
        }
        for (key, value) in self.parameters {
            flags.extend(["--param".to_owned(), format!("{key}={value}")]);
        }
        flags
    }
}
