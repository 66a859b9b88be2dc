//! Namespaces. Clients can use one that was never created; its record only gives it a name.

use std::collections::BTreeMap;

use orana_access::{Caller, ProtocolKind, Role};
use orana_core::audit::AuditEvent;
use orana_core::{InvalidNamespaceId, NamespaceId, Revision};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{Area, CommandAction, Record, RecordWrite, RejectionReason, State};
use serde::{Deserialize, Serialize};

use crate::{Author, Catalog, CatalogError, ConfigId, CorruptRecord, View};

/// A namespace.
#[derive(Clone, Debug, PartialEq)]
pub struct Namespace {
    /// What clients name in their settings.
    pub id: NamespaceId,
    /// `None` for a namespace that clients use without having created it, and for `public` until it gets a name.
    pub label: Option<NamespaceLabel>,
}

/// What an operator has said about a namespace. Stored as JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NamespaceLabel {
    /// The name for people.
    pub name: String,
    /// Any text.
    pub description: String,
}

impl Record for NamespaceLabel {
    const AREA: Area = Area::Namespaces;
    const VERSION: u8 = 1;
}

impl NamespaceLabel {
    /// The longest name, in characters.
    pub const MAX_NAME_CHARS: usize = 128;
    /// The longest description, in characters.
    pub const MAX_DESCRIPTION_CHARS: usize = 1_024;

    /// The write that creates the namespace `id` with this label. It is rejected if that was created before.
    pub fn to_creation(&self, id: &NamespaceId) -> RecordWrite {
        self.put(&[id.as_str()]).expecting(Revision(0))
    }
}

impl Namespace {
    /// Whether a namespace is `public` or was created. Others exist only while clients use them.
    pub fn is_permanent(state: &State, id: &str) -> bool {
        id == PUBLIC_NAMESPACE || state.record(Area::Namespaces, &[id]).is_some()
    }

    /// The namespaces that were created, in the order of their creation. `public` is among them once it has a name.
    ///
    /// # Errors
    /// If a record cannot be read.
    pub fn created(state: &State) -> Result<Vec<Namespace>, CorruptRecord> {
        let read = |stored: orana_state::system::RecordRef<'_>| {
            Ok(Namespace {
                id: NamespaceId::from_stored(stored.name),
                label: Some(NamespaceLabel::from_bytes(&[stored.name], stored.data)?),
            })
        };
        state.records(Area::Namespaces, &[]).map(read).collect()
    }

    /// `public`, then the namespaces that were created or have services or configurations, sorted by id.
    ///
    /// # Errors
    /// If a record cannot be read.
    pub fn all(view: &View) -> Result<Vec<Namespace>, CorruptRecord> {
        let state = view.state();
        let counts = view.service_counts();
        let released = ConfigId::with_canary_release(state, None);
        let has_configs = |namespace: &&str| {
            let mut groups = state.record_names(Area::Configs, &[namespace]);
            groups.any(|group| {
                let mut records = state.records(Area::Configs, &[namespace, group]);
                records.any(|record| !ConfigId::from_stored(namespace, group, record.name).is_revision_record(state))
            })
        };
        let of_configs = state.record_names(Area::Configs, &[]).filter(has_configs);
        let used = counts
            .keys()
            .map(|namespace| &**namespace)
            .chain(of_configs)
            .chain(released.iter().map(|config| &*config.namespace));
        let used: std::collections::BTreeSet<&str> = used.chain([PUBLIC_NAMESPACE]).collect();
        let mut labels: BTreeMap<NamespaceId, Option<NamespaceLabel>> =
            used.iter().map(|id| (NamespaceId::from_stored(id), None)).collect();
        labels.extend(Namespace::created(state)?.into_iter().map(|one| (one.id, one.label)));
        let mut namespaces: Vec<_> = labels.into_iter().map(|(id, label)| Namespace { id, label }).collect();
        namespaces.sort_by_key(|namespace| !namespace.id.is_public());
        Ok(namespaces)
    }
}

impl From<InvalidNamespaceId> for CatalogError {
    fn from(error: InvalidNamespaceId) -> CatalogError {
        CatalogError::Invalid(error.to_string())
    }
}

impl Catalog {
    /// Creates a namespace. Besides operators, anonymous clients of an open Nacos port may do this: setup scripts
    /// expect it, and such a client can already write to any namespace.
    ///
    /// # Errors
    /// [`CatalogError::Conflict`] if it was created before. Also if the caller lacks the permission.
    pub async fn create_namespace(
        &self,
        caller: &Caller,
        id: &NamespaceId,
        label: &NamespaceLabel,
    ) -> Result<(), CatalogError> {
        let exists = || CatalogError::Conflict(format!("the namespace {id} already exists"));
        if id.is_public() {
            return Err(exists());
        }
        let is_on_open_port = caller.account().is_none() && caller.origin().protocol == ProtocolKind::Nacos;
        let role = if is_on_open_port { Role::Client } else { Role::Operator };
        let write = label.to_creation(id);
        let event = AuditEvent::NamespaceCreated { namespace: id.clone() };
        match self.write_namespace(caller, role, event, id, write).await {
            Err(CatalogError::Rejected(RejectionReason::BadVersion)) => Err(exists()),
            written => written,
        }
    }

    /// Gives a namespace another name and description.
    ///
    /// # Errors
    /// If the caller is no operator of all services, or this member cannot write.
    pub async fn label_namespace(
        &self,
        caller: &Caller,
        id: &NamespaceId,
        label: &NamespaceLabel,
    ) -> Result<(), CatalogError> {
        let write = label.put(&[id.as_str()]);
        let event = AuditEvent::NamespaceUpdated { namespace: id.clone() };
        self.write_namespace(caller, Role::Operator, event, id, write).await
    }

    /// Removes the record of a namespace, if it has one. Its services and configurations stay.
    ///
    /// # Errors
    /// If the caller is no operator of all services, or this member cannot write.
    pub async fn delete_namespace(&self, caller: &Caller, id: &NamespaceId) -> Result<(), CatalogError> {
        let write = NamespaceLabel::delete(&[id.as_str()]);
        let event = AuditEvent::NamespaceDeleted { namespace: id.clone() };
        match self.write_namespace(caller, Role::Operator, event, id, write).await {
            Err(CatalogError::Rejected(RejectionReason::NoNode)) => Ok(()),
            written => written,
        }
    }

    async fn write_namespace(
        &self,
        caller: &Caller,
        role: Role,
        event: AuditEvent,
        id: &str,
        write: RecordWrite,
    ) -> Result<(), CatalogError> {
        caller.assume(role, event.action(), id)?.check_path("*", "/")?;
        let change = AuditedChange {
            note: Some(AuditNote::new(event, None)),
            records: vec![write],
            ..AuditedChange::default()
        };
        let applied = self.execute(Author::Client(caller), id, CommandAction::Audited(Box::new(change)));
        applied.await.map(drop)
    }
}
