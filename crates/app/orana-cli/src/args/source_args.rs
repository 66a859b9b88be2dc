//! Where a command reads a service: on the server, or with `--registry` in another product.

use clap::Args;
use orana_api::accounts::{GetSession, Role};
use orana_core::{NamespaceId, percent};

use crate::args::namespace_args::NamespaceArgs;
use crate::args::server_args::ServerArgs;
use crate::args::service_name::ServiceName;
use crate::connection::server_target::{Credentials, ServerTarget};
use crate::discovery::registry::Registries;
use crate::failure::{CommandError, FailureKind};

/// Names another product, unless the command line names a server or a namespace.
pub(crate) const REGISTRY_VARIABLE: &str = "ORANA_REGISTRY";

/// Arguments that select the server with a namespace, or other registries.
#[derive(Args)]
pub(crate) struct SourceArgs {
    /// Query another registry instead of the server, such as zookeeper://10.0.0.1:2181; can be repeated. See `orana
    /// registries` [default: ORANA_REGISTRY]
    #[arg(long, value_name = "URL", conflicts_with_all = ["server", "context", "namespace"])]
    registry: Vec<String>,
    #[command(flatten)]
    pub(crate) namespace: NamespaceArgs,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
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
            let message = "with another registry, its URL names group and namespace; omit the part with `@`";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        Ok(products)
    }

    /// The ID of the namespace in which to look for this service.
    pub(crate) fn namespace_of(&self, name: &ServiceName) -> Result<NamespaceId, CommandError> {
        self.namespace.of_service(&self.server, name)
    }

    /// The server as a registry of the SDK, which can ask Dubbo 3 instances for metadata that the server lacks.
    /// `None` in namespaces that `orana://` does not serve.
    pub(crate) fn server_as_registry(
        &self,
        namespace: &NamespaceId,
        name: &ServiceName,
    ) -> Result<Option<Registries>, CommandError> {
        // A subscription returns secrets, which a viewer may not read.
        if !namespace.is_public() || self.server.send(&GetSession::default())?.role < Some(Role::Reader) {
            return Ok(None);
        }
        let url = registry_url(self.server.target()?, name.registry_group.as_deref());
        Ok(Some(Registries::new(vec![url])))
    }
}

fn registry_url(target: &ServerTarget, group: Option<&str>) -> String {
    // A `+` is no space in the credentials of a URL.
    let encode = |text: &str| percent::encode(text).replace('+', "%20");
    let mut parameters = vec![format!("ssl-enabled={}", target.tls.is_some())];
    let mut account = String::new();
    match &target.credentials {
        Credentials::Anonymous => {}
        Credentials::Password { user, password } => {
            account = format!("{}:{}@", encode(user), encode(password.expose()))
        }
        Credentials::Token(token) => parameters.push(format!("password={}", token.expose())),
    }
    parameters.extend(group.map(|group| format!("group={group}")));
    if let Some(tls) = &target.tls {
        for (name, file) in [("ca", &tls.ca), ("certificate", &tls.certificate), ("key", &tls.key)] {
            parameters.extend(file.as_ref().map(|file| format!("ssl-{name}={}", file.display())));
        }
    }
    format!("orana://{account}{}?{}", target.server.address, parameters.join("&"))
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;
    use orana_tls::TlsClientFiles;

    use super::*;

    #[test]
    fn the_registry_url_carries_the_credentials_and_tls_files() {
        let target = ServerTarget {
            server: "registry".parse().unwrap(),
            tls: Some(TlsClientFiles {
                ca: Some("/ca.pem".into()),
                ..TlsClientFiles::default()
            }),
            credentials: Credentials::Password {
                user: "ada".to_owned(),
                password: "a &+b".into(),
            },
            allows_plain: false,
        };
        let url = ServiceUrl::parse(&registry_url(&target, None)).unwrap();
        assert_eq!(url.password(), Some("a%20%26%2Bb"));
        assert_eq!(url.parameter("ssl-enabled"), Some("true"));
        assert_eq!(url.parameter("ssl-ca"), Some("/ca.pem"));
    }
}
