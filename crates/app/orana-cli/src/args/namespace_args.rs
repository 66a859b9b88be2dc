//! `-n` and `-A`: selects the namespaces of a command, as in `kubectl`.

use clap::Args;
use orana_api::services::{ListNamespaces, Namespace};
use orana_core::NamespaceId;

use crate::args::server_args::ServerArgs;
use crate::args::service_name::ServiceName;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Marks an ID that is also the name of another namespace. An ID cannot contain a colon.
const ID_PREFIX: &str = "id:";

/// The option `-n`. Subcommands inherit it.
#[derive(Args, Default)]
pub(crate) struct NamespaceArgs {
    /// Namespace ID or name [default: the context's namespace, or public]
    #[arg(short = 'n', long, global = true, value_name = "NAMESPACE")]
    namespace: Option<String>,
}

/// The `-A` flag of commands that can span namespaces.
#[derive(Args, Clone, Copy)]
pub(crate) struct AllNamespacesArgs {
    /// Include all namespaces; overrides -n
    #[arg(short = 'A', long)]
    all_namespaces: bool,
}

/// `-n` and `-A` for commands that cover the whole cluster by default. A default namespace would hide a failed
/// member or a rejected login, or drain only part of a host.
#[derive(Args)]
pub(crate) struct ClusterWideArgs {
    /// Limit the command to this namespace, by ID or name [default: all namespaces]
    #[arg(short = 'n', long, value_name = "NAMESPACE")]
    namespace: Option<String>,
    #[command(flatten)]
    all: AllNamespacesArgs,
}

impl AllNamespacesArgs {
    /// The namespace filter of a request: `None` with `-A`, otherwise the ID that `selected` returns.
    pub(crate) fn or(
        self,
        selected: impl FnOnce() -> Result<NamespaceId, CommandError>,
    ) -> Result<Option<NamespaceId>, CommandError> {
        if self.all_namespaces {
            Ok(None)
        } else {
            selected().map(Some)
        }
    }
}

impl ClusterWideArgs {
    /// Whether the command line has `-n`.
    pub(crate) fn is_given(&self) -> bool {
        self.namespace.is_some()
    }

    /// The ID of the selected namespace, or `None` for all.
    pub(crate) fn resolve(&self, server: &impl AsRef<ServerArgs>) -> Result<Option<NamespaceId>, CommandError> {
        match &self.namespace {
            Some(name) => self.all.or(|| namespace_id(server, name)),
            None => Ok(None),
        }
    }
}

impl NamespaceArgs {
    /// Whether the command line has `-n`.
    pub(crate) fn is_given(&self) -> bool {
        self.namespace.is_some()
    }

    /// The id of the namespace; `None` without `-n`. `server` may be the `OperatorArgs`.
    pub(crate) fn resolve(&self, server: &impl AsRef<ServerArgs>) -> Result<Option<NamespaceId>, CommandError> {
        let name = self.namespace.as_deref();
        name.map(|name| namespace_id(server, name)).transpose()
    }

    /// The ID of the namespace from `-n`, or else the default namespace.
    pub(crate) fn or_default(&self, server: &impl AsRef<ServerArgs>) -> Result<NamespaceId, CommandError> {
        match self.resolve(server)? {
            Some(id) => Ok(id),
            None => server.as_ref().default_namespace(),
        }
    }

    /// Like [`NamespaceArgs::or_default`], but a namespace in the service's ID replaces the default.
    ///
    /// # Errors
    /// If the ID and `-n` name different namespaces.
    pub(crate) fn of_service(
        &self,
        server: &impl AsRef<ServerArgs>,
        service: &ServiceName,
    ) -> Result<NamespaceId, CommandError> {
        let Some(in_name) = &service.namespace else {
            return self.or_default(server);
        };
        let given = self.resolve(server)?;
        // `-n id:ID` settles what the same word means in the service's ID.
        if given.as_deref() == Some(in_name) {
            return Ok(NamespaceId::from_stored(in_name));
        }
        let in_name = namespace_id(server, in_name)?;
        match given {
            Some(given) if given != in_name => {
                let message = format!("`-n` selects namespace `{given}`, but the service is in `{in_name}`");
                Err(CommandError::new(FailureKind::Usage, message))
            }
            _ => Ok(in_name),
        }
    }

    /// Like [`NamespaceArgs::of_service`], for an optional argument that may be a service ID.
    pub(crate) fn of_subject(
        &self,
        server: &impl AsRef<ServerArgs>,
        subject: Option<&str>,
    ) -> Result<NamespaceId, CommandError> {
        match subject.and_then(|subject| subject.parse().ok()) {
            Some(service) => self.of_service(server, &service),
            None => self.or_default(server),
        }
    }
}

/// Names namespaces in a message, such as "namespace `dev`". No IDs means all namespaces, as in a request's filter.
pub(crate) fn describe_namespaces(ids: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut ids: Vec<String> = ids.into_iter().map(|id| format!("`{}`", id.as_ref())).collect();
    ids.sort();
    ids.dedup();
    match ids.as_slice() {
        [] => "all namespaces".to_owned(),
        [only] => format!("namespace {only}"),
        _ => format!("namespaces {}", ids.join(", ")),
    }
}

/// Explains an empty list, because the usual cause is looking in the wrong namespace.
pub(crate) fn note_if_empty(count: usize, namespace: Option<&NamespaceId>) {
    if let (0, Some(namespace)) = (count, namespace) {
        print::note(format_args!(
            "nothing found in namespace `{namespace}`; use -A to include all namespaces"
        ));
    }
}

/// The id of the namespace with this id or name. An unknown one is an error that lists the known ones.
pub(crate) fn namespace_id(server: &impl AsRef<ServerArgs>, name: &str) -> Result<NamespaceId, CommandError> {
    let list = server.as_ref().send(&ListNamespaces { brief: true })?;
    find_namespace(&list.namespaces, name).cloned()
}

/// The only namespace with `name` as its ID or its name. Neither takes precedence: any client can make an ID exist by
/// using it, and an operator can give a name that someone else's scripts use as an ID.
pub(crate) fn find_namespace<'a>(namespaces: &'a [Namespace], name: &str) -> Result<&'a NamespaceId, CommandError> {
    let is_meant = |namespace: &&Namespace| match name.strip_prefix(ID_PREFIX) {
        Some(id) => namespace.id == id,
        None => namespace.is_called(name),
    };
    match Vec::from_iter(namespaces.iter().filter(is_meant)).as_slice() {
        [only] => Ok(&only.id),
        [] => {
            let known: Vec<_> = namespaces.iter().map(describe).collect();
            let message = format!("there is no namespace `{name}`; the server has {}", known.join(", "));
            Err(CommandError::new(FailureKind::NotFound, message))
        }
        several => {
            let choice = |one: &&Namespace| {
                let matching = if one.id == name {
                    "with that ID"
                } else {
                    "with that name"
                };
                format!("`{}` for the one {matching}", exact_id(&one.id))
            };
            let choices = Vec::from_iter(several.iter().map(choice)).join(", or ");
            let message = format!("the namespace `{name}` is ambiguous; write {choices}");
            Err(CommandError::new(FailureKind::Usage, message))
        }
    }
}

/// Spells an ID so that [`find_namespace`] does not take it for a name.
pub(crate) fn exact_id(id: &str) -> String {
    format!("{ID_PREFIX}{id}")
}

fn describe(Namespace { id, name, .. }: &Namespace) -> String {
    if name.is_empty() || id == name {
        id.to_string()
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
            id: NamespaceId::from_stored(id),
            name: name.to_owned(),
            ..Namespace::default()
        });
        for (name, expected) in [
            ("dev", None),
            ("id:dev", Some("dev")),
            ("id:test", None),
            ("public", Some("public")),
            ("开发环境", Some("dev")),
            ("test", None),
            ("prod", None),
        ] {
            let found = find_namespace(&namespaces, name).ok();
            assert_eq!(found.map(NamespaceId::as_str), expected, "{name}");
        }
    }
}
