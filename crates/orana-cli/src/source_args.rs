//! Where a command reads a service: on the server, or with `--registry` in another product.

use clap::Args;
use orana_core::percent;

use crate::failure::{CommandError, FailureKind};
use crate::namespace_args::{NamespaceArgs, PUBLIC};
use crate::registry::Registries;
use crate::server_args::ServerArgs;
use crate::server_target::{Credentials, ServerTarget};
use crate::service_name::ServiceName;

/// Names another product, unless the command line names a server or a namespace.
pub(crate) const REGISTRY_VARIABLE: &str = "ORANA_REGISTRY";

/// Arguments that select the server with a namespace, or other registries.
#[derive(Args)]
pub(crate) struct SourceArgs {
    /// Use another product instead of the server, such as zookeeper://10.0.0.1:2181 [default: ORANA_REGISTRY]. Repeat
    /// the option for several; `orana registries` lists the products
    #[arg(long, value_name = "URL", conflicts_with_all = ["server", "context", "namespace"])]
    registry: Vec<String>,
    #[command(flatten)]
    pub(crate) namespace: NamespaceArgs,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
}

/// Where the consumers of a service find it.
pub(crate) enum ServiceSource {
    /// The command can be such a consumer.
    Registries(Registries),
    /// A namespace of the server. Only Nacos clients can use it, so the command asks the API for operators.
    Namespace(String),
}

impl SourceArgs {
    /// The other products, if the command is to use them.
    pub(crate) fn other_products(&self) -> Option<Registries> {
        if !self.registry.is_empty() {
            return Some(Registries::new(self.registry.clone()));
        }
        if self.server.is_given() || self.namespace.is_given() {
            return None;
        }
        let url = std::env::var(REGISTRY_VARIABLE).ok().filter(|url| !url.is_empty())?;
        Some(Registries::new(vec![url]))
    }

    /// Like [`SourceArgs::other_products`]. Fails for a name that only the server understands.
    pub(crate) fn other_products_for(&self, name: &ServiceName) -> Result<Option<Registries>, CommandError> {
        let products = self.other_products();
        if products.is_some() && (name.namespace.is_some() || name.registry_group.is_some()) {
            let message = "with another registry, its URL names group and namespace; leave out the part with `@`";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        Ok(products)
    }

    /// The id of the namespace that `-n` or the name of the service has.
    pub(crate) fn namespace_of(&self, name: &ServiceName) -> Result<Option<String>, CommandError> {
        match (self.namespace.resolve(&self.server)?, &name.namespace) {
            (Some(given), Some(in_name)) if given != *in_name => {
                let message = format!("`-n` names the namespace `{given}`, but the service is in `{in_name}`");
                Err(CommandError::new(FailureKind::Usage, message))
            }
            (given, in_name) => Ok(given.or_else(|| in_name.clone())),
        }
    }

    /// Where the consumers of this service find it.
    pub(crate) fn of_service(&self, name: &ServiceName) -> Result<ServiceSource, CommandError> {
        if let Some(products) = self.other_products_for(name)? {
            return Ok(ServiceSource::Registries(products));
        }
        Ok(match self.namespace_of(name)? {
            Some(namespace) if namespace != PUBLIC => ServiceSource::Namespace(namespace),
            _ => ServiceSource::Registries(self.server_as_registry(name.registry_group.as_deref())?),
        })
    }

    /// The namespace `public` of the server, for the SDK.
    pub(crate) fn server_as_registry(&self, group: Option<&str>) -> Result<Registries, CommandError> {
        // A missing or silent server gets the time-out and the message of all other commands.
        self.server.download("/health/live", |_| Ok(()))?;
        Ok(Registries::new(vec![registry_url(self.server.target()?, group)]))
    }
}

fn registry_url(target: &ServerTarget, group: Option<&str>) -> String {
    // A `+` is no space in the credentials of a URL.
    let encode = |text: &str| percent::encode(text).replace('+', "%20");
    let mut parameters = vec![format!("ssl-enabled={}", target.tls.is_some())];
    let mut account = String::new();
    match &target.credentials {
        Credentials::Anonymous => {}
        Credentials::Password { user, password } => account = format!("{}:{}@", encode(user), encode(password)),
        Credentials::Token(token) => parameters.push(format!("password={token}")),
    }
    parameters.extend(group.map(|group| format!("group={group}")));
    if let Some(tls) = &target.tls {
        for (name, file) in [
            ("ca", &tls.authority),
            ("certificate", &tls.certificate),
            ("key", &tls.key),
        ] {
            parameters.extend(file.as_ref().map(|file| format!("ssl-{name}={}", file.display())));
        }
    }
    format!("orana://{account}{}?{}", target.server.address, parameters.join("&"))
}
