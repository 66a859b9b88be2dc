//! `-n`: the namespace of a command, by its id or by its name.

use clap::Args;
use orana_api::services::{ListNamespaces, Namespace};

use crate::failure::{CommandError, FailureKind};
use crate::server_args::ServerArgs;

/// The id of the namespace that always exists.
pub(crate) const PUBLIC: &str = "public";

/// The option `-n`. Subcommands inherit it.
#[derive(Args, Default)]
pub(crate) struct NamespaceArgs {
    /// Id or name of the namespace [default: all for lists and drains, else public]
    #[arg(short = 'n', long, global = true, value_name = "NAMESPACE")]
    namespace: Option<String>,
}

impl NamespaceArgs {
    /// Whether the command line has `-n`.
    pub(crate) fn is_given(&self) -> bool {
        self.namespace.is_some()
    }

    /// The id of the namespace; `None` without `-n`. `server` may be the `OperatorArgs`.
    pub(crate) fn resolve(&self, server: &impl AsRef<ServerArgs>) -> Result<Option<String>, CommandError> {
        let name = self.namespace.as_deref();
        name.map(|name| namespace_id(server, name)).transpose()
    }
}

/// The id of the namespace with this id or name. An unknown one is an error that lists the known ones.
pub(crate) fn namespace_id(server: &impl AsRef<ServerArgs>, name: &str) -> Result<String, CommandError> {
    let list = server.as_ref().send(&ListNamespaces { brief: true })?;
    find(&list.namespaces, name).map(str::to_owned)
}

/// An id wins against a name.
fn find<'a>(namespaces: &'a [Namespace], name: &str) -> Result<&'a str, CommandError> {
    if let Some(namespace) = namespaces.iter().find(|namespace| namespace.id == name) {
        return Ok(&namespace.id);
    }
    let mut named = namespaces.iter().filter(|namespace| namespace.name == name);
    match (named.next(), named.next()) {
        (Some(only), None) => Ok(&only.id),
        (Some(first), Some(second)) => {
            let message = format!("`{name}` is the name of `{}` and `{}`; use an id", first.id, second.id);
            Err(CommandError::new(FailureKind::Usage, message))
        }
        (None, _) => {
            let known: Vec<_> = namespaces.iter().map(describe).collect();
            let message = format!("there is no namespace `{name}`; the server has {}", known.join(", "));
            Err(CommandError::new(FailureKind::NotFound, message))
        }
    }
}

fn describe(Namespace { id, name, .. }: &Namespace) -> String {
    if name.is_empty() || name == id {
        id.clone()
    } else {
        format!("{id} ({name})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_is_found_by_its_id_or_by_a_unique_name() {
        let names = [("public", "dev"), ("dev", "开发环境"), ("a", "test"), ("b", "test")];
        let namespaces = names.map(|(id, name)| Namespace {
            id: id.to_owned(),
            name: name.to_owned(),
            ..Namespace::default()
        });
        for (name, expected) in [
            ("dev", Some("dev")),
            ("开发环境", Some("dev")),
            ("test", None),
            ("prod", None),
        ] {
            assert_eq!(find(&namespaces, name).ok(), expected, "{name}");
        }
    }
}
