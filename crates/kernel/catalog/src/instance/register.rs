//! Registers, renews and deregisters instances for every protocol except ZooKeeper.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Instant;

use orana_access::resources::DirectoryEntry;
use orana_access::{Caller, Role};
use orana_core::registry::tree;
use orana_core::{Category, ServiceUrl};
use orana_state::{
    ClientInstance, CommandAction, CommandEffect, InstanceKind, InstanceRecord, LeaseId, Registration, RegistrationKey,
    RegistrationOwner, RegistrationRef, RejectionReason, ServiceDirectory, State,
};

use super::listed::tls_from_metadata;
use super::tree_node::omit_url_metadata;
use crate::{Author, Catalog, CatalogError};

/// Four times the largest URL that `dubbo://` clients can register.
const MAX_METADATA_BYTES: usize = 256 << 10;
/// The quotes and separators of an entry in JSON.
const METADATA_ENTRY_BYTES: usize = 6;

/// What a client registers.
#[derive(Clone, Debug)]
pub struct NewRegistration {
    /// The service, the id of the instance, and the client.
    pub key: RegistrationKey,
    /// The clients that can call the instance.
    pub kind: InstanceKind,
    /// The facts of the instance.
    pub record: InstanceRecord,
    /// How long the registration lasts.
    pub owner: RegistrationOwner,
}

impl Catalog {
    /// Sheds a polling client, which has no connection to close. Call this after renewing, so that the renewal counts
    /// even if the request is rejected. Registrations are never shed, because an application exits if its first
    /// registration fails.
    ///
    /// # Errors
    /// If the client should try another member.
    pub fn admit_renewal(&self, caller: &Caller, subject: impl Hash) -> Result<(), CatalogError> {
        Ok(self.member.admit_poll(("renew", caller.origin().address, subject))?)
    }

    /// Registers an instance, or replaces what the same client has registered. Returns whether the client has
    /// not registered it before.
    ///
    /// # Errors
    /// If the caller may not register there, the lease has ended, an ephemeral registration would replace a persistent
    /// one, or this member cannot write.
    pub async fn register(&self, caller: &Caller, registration: NewRegistration) -> Result<bool, CatalogError> {
        let registration = self.check_registration(caller, registration)?;
        self.store_registration(caller, registration).await
    }

    /// As [`Catalog::register`], but an identical registration on the same lease costs no write. All earlier writes for
    /// this lease must have a known outcome, because a late one would otherwise win.
    ///
    /// # Errors
    /// As [`Catalog::register`].
    pub async fn register_unless_stored(
        &self,
        caller: &Caller,
        registration: NewRegistration,
    ) -> Result<bool, CatalogError> {
        let registration = self.check_registration(caller, registration)?;
        // An operator may have removed the instance at another member, so this one catches up and looks again.
        if self.is_stored(&registration) && self.confirm_current().await && self.is_stored(&registration) {
            return Ok(false);
        }
        self.store_registration(caller, registration).await
    }

    fn is_stored(&self, wanted: &Registration) -> bool {
        let RegistrationOwner::Lease(lease) = wanted.owner else {
            return false;
        };
        let is_identical = |stored: RegistrationRef<'_>| {
            stored.lease == Some(lease) && stored.kind == wanted.kind && *stored.record == *wanted.record
        };
        !self.member.is_provisional()
            && self
                .member
                .read_instances(|state| state.registration(&wanted.key).is_some_and(is_identical))
    }

    /// Checks size and permissions, and encodes the record.
    fn check_registration(&self, caller: &Caller, registration: NewRegistration) -> Result<Registration, CatalogError> {
        let NewRegistration {
            key,
            kind,
            mut record,
            owner,
        } = registration;
        tls_from_metadata(&mut record);
        if kind == InstanceKind::DubboProvider {
            omit_url_metadata(&key.name, &mut record);
        }
        let texts = [Some(&record.host), record.zone.as_ref(), record.details.as_ref()];
        let other_bytes = key.name.len() + texts.into_iter().flatten().map(String::len).sum::<usize>();
        check_metadata_size(&key.directory, &record.metadata, other_bytes)?;
        let record = record.encode();
        let is_ephemeral = !matches!(owner, RegistrationOwner::Persistent);
        check_permissions(
            caller,
            &key,
            record.len(),
            is_ephemeral && !self.is_persistent(caller, &key),
        )?;
        caller.check_provider_application(&key.namespace, &key.directory, &key.name)?;
        self.check_registry_directory(caller, &key.namespace, &key.directory)?;
        self.check_other_spellings(&key)?;
        Ok(Registration {
            key,
            kind,
            record,
            owner,
        })
    }

    fn check_other_spellings(&self, key: &RegistrationKey) -> Result<(), CatalogError> {
        let is_new = |state: &State| state.registrations(&key.namespace, &key.directory).next().is_none();
        if !key.namespace.is_public() || !self.member.read_instances(is_new) {
            return Ok(());
        }
        match self.protected_spelling(&[&key.directory], &[]) {
            Some(other) => Err(CatalogError::Protected(other)),
            None => Ok(()),
        }
    }

    async fn store_registration(&self, caller: &Caller, registration: Registration) -> Result<bool, CatalogError> {
        let key = &registration.key;
        let directory = ServiceDirectory::new(&key.namespace, &key.directory);
        let is_copy = key.protocol.is_copy();
        let is_persistent = matches!(registration.owner, RegistrationOwner::Persistent);
        let action = CommandAction::Register(registration);
        if is_persistent {
            // A rejected registration must leave nothing behind.
            self.member.check_admission(&caller.command(action.clone()))?;
            self.note_author_of_checks(caller, &directory).await?;
        }
        match self.execute(Author::Client(caller), &directory.path, action).await {
            Ok(applied) => Ok(matches!(applied.effect, CommandEffect::Registered { is_new: true, .. })),
            Err(CatalogError::Rejected(RejectionReason::NodeExists)) if !is_copy => {
                Err(CatalogError::replaces_persistent(&directory.path))
            }
            Err(error) => Err(error),
        }
    }

    /// Removes a registration, and with `ends_lease` its lease, if that owns nothing else. Returns whether the
    /// registration existed.
    ///
    /// # Errors
    /// If the author may not change the service, or this member cannot write.
    pub async fn deregister(
        &self,
        author: Author<'_>,
        key: RegistrationKey,
        ends_lease: bool,
    ) -> Result<bool, CatalogError> {
        if let Author::Client(caller) = author {
            self.check_own_registration(caller, &key)?;
        }
        let directory = key.directory.clone();
        match self
            .execute(author, &directory, CommandAction::Deregister { key, ends_lease })
            .await
        {
            Ok(_) => Ok(true),
            Err(CatalogError::Rejected(RejectionReason::NoNode)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Logs a deregistration for the members that this one cannot reach, which may hold the registration.
    pub(crate) async fn note_deregistration(
        &self,
        caller: &Caller,
        directory: &ServiceDirectory,
        instance: ClientInstance,
    ) -> Result<(), CatalogError> {
        let note = CommandAction::NoteDeregistration(Box::new(instance));
        let noted = self.execute(Author::Client(caller), &directory.path, note).await;
        noted.map(drop)
    }

    /// Checks that the caller may renew or remove a registration.
    ///
    /// # Errors
    /// [`CatalogError::Denied`]. The rejection is audited.
    pub fn check_own_registration(&self, caller: &Caller, key: &RegistrationKey) -> Result<(), CatalogError> {
        check_permissions(caller, key, 0, !self.is_persistent(caller, key))
    }

    /// Whether a read-only caller would affect a persistent registration. The lookup is skipped for other callers.
    fn is_persistent(&self, caller: &Caller, key: &RegistrationKey) -> bool {
        !caller.may_write(&key.namespace, &key.directory)
            && self
                .member
                .read_instances(|state| state.registration(key).is_some_and(|stored| stored.lease.is_none()))
    }

    /// The keys of the registrations of all clients that have the name and the protocol of `key`.
    pub fn registrations_like(&self, key: &RegistrationKey) -> Vec<RegistrationKey> {
        self.member.read_instances(|state| {
            let found = state.registrations_like(key).into_iter();
            let keys = found.map(|registration| RegistrationKey {
                client: registration.client,
                ..key.clone()
            });
            keys.collect()
        })
    }

    /// Renews the lease of a registration in memory. Returns false if the client must register again.
    ///
    /// # Errors
    /// If the renewal would not count.
    pub fn renew(&self, key: &RegistrationKey, now: Instant) -> Result<bool, CatalogError> {
        let lease: Option<LeaseId> = self.member.read_instances(|state| state.registration(key)?.lease);
        match lease {
            Some(lease) => Ok(self.member.renew_registration(key, lease, now)?),
            None => Ok(false),
        }
    }
}

impl CatalogError {
    /// The response to an ephemeral registration with the identity of a persistent instance in `directory`.
    pub fn replaces_persistent(directory: &str) -> CatalogError {
        CatalogError::Invalid(format!(
            "this instance of `{directory}` is persistent; register it as persistent, or deregister it first"
        ))
    }
}

/// Every subscriber of a service gets the metadata of all its instances.
pub(crate) fn check_metadata_size(
    directory: &str,
    metadata: &BTreeMap<String, String>,
    other_bytes: usize,
) -> Result<(), CatalogError> {
    let entry_bytes = |(key, value): (&String, &String)| METADATA_ENTRY_BYTES + key.len() + value.len();
    let bytes = other_bytes + metadata.iter().map(entry_bytes).sum::<usize>();
    if bytes > MAX_METADATA_BYTES {
        return Err(CatalogError::Invalid(format!(
            "an instance of `{directory}` has {bytes} bytes of metadata, and the limit is {MAX_METADATA_BYTES}; store \
             large values in a configuration"
        )));
    }
    Ok(())
}

fn check_permissions(
    caller: &Caller,
    key: &RegistrationKey,
    data_bytes: usize,
    is_ephemeral: bool,
) -> Result<(), CatalogError> {
    caller.require(Role::Client, "register", &key.directory)?;
    caller.check_entry(DirectoryEntry {
        namespace: &key.namespace,
        directory: &key.directory,
        name: &key.name,
        data_bytes,
        is_ephemeral,
    })?;
    if !caller.acting_as(Role::Operator).writes_everywhere() && is_rule(&key.directory, &key.name) {
        let operator = caller.assume(Role::Operator, "write", &key.directory)?;
        operator.check_path(&key.namespace, &key.directory)?;
    }
    Ok(())
}

/// Dubbo takes the category from the URL itself, whichever directory has it (`UrlUtils.isConfigurator`).
fn is_rule(directory: &str, name: &str) -> bool {
    let is_provider = |url: ServiceUrl| !url.has_rule_protocol() && url.category() == Some(Category::Providers);
    match tree::category_of_directory(directory) {
        Some(Category::Providers) => !ServiceUrl::from_node_name(name).is_ok_and(is_provider),
        Some(Category::Consumers) | None => false,
        Some(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_that_changes_the_calls_of_others_is_a_rule_in_any_directory() {
        for (category, url, expected) in [
            ("providers", "dubbo://h:1/a.B", false),
            ("providers", "override://0.0.0.0/a.B?timeout=1", true),
            ("providers", "dubbo://h:1/a.B?category=configurators", true),
            ("consumers", "consumer://h/a.B?category=consumers", false),
            ("routers", "dubbo://h:1/a.B", true),
        ] {
            let name = ServiceUrl::parse(url).expect("a URL").to_node_name();
            assert_eq!(is_rule(&format!("/dubbo/a.B/{category}"), &name), expected, "{url}");
        }
        assert!(!is_rule("/services/providers", "h:1"));
    }

    #[test]
    fn an_instance_has_at_most_256_kib_of_metadata() {
        let limit = 256 * 1024;
        let longest_value = limit - r#""k":"","#.len();
        for (case, value_bytes, other_bytes, is_accepted) in [
            ("at the limit", longest_value, 0, true),
            ("one byte more", longest_value + 1, 0, false),
            ("at the limit with other fields", longest_value - 100, 100, true),
            ("one byte more in other fields", longest_value - 100, 101, false),
        ] {
            let metadata = BTreeMap::from([("k".to_owned(), "v".repeat(value_bytes))]);
            let result = check_metadata_size("/services/shop", &metadata, other_bytes);
            assert_eq!(result.is_ok(), is_accepted, "{case}");
        }
    }
}
