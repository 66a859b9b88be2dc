//! Tells an observer when and why instances come, change and go.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use memchr::memmem::Finder;
use orana_core::Timestamp;
use orana_core::registry::tree;
use serde::{Deserialize, Serialize};

use crate::command::{Command, CommandAction, WriteOp};
use crate::growth_ledger::AccountId;
use crate::id::Zxid;
use crate::leases::lease::LeaseOrigin;
use crate::outcome::CommandEffect;
use crate::path;
use crate::registry::drain;
use crate::registry::instance::{Address, address_of_node, address_of_record};
use crate::registry::pod::PodIdentity;
use crate::registry::process::application_of;
use crate::registry::registration::{ClientProtocol, PUBLIC_NAMESPACE, RegistrationName, directory_of_change};
use crate::registry::setting::InstanceKey;
use crate::registry::status::Liveness;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::acl::ClientIdentity;
use crate::tree::change::{ChangeKind, TreeChange};

static VERSION: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("version%3D"));
static GROUP: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("group%3D"));

/// The reason of a change. Stored by position: add new variants at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InstanceEvent {
    /// A client has registered the instance.
    Registered,
    /// A client, an operator or a health check has changed it.
    Changed,
    /// A client has removed it.
    Removed,
    /// Its session or connection was closed.
    Closed,
    /// Its lease has expired.
    Expired,
    /// Its lease is overdue, but it stays listed, because many clients missed heartbeats at the same time.
    SelfPreservation,
    /// Its client has stopped to send beats.
    MissedHeartbeats,
    /// Its client renews the lease again.
    Renewed,
    /// An operator has taken it out of the lists.
    Drained,
    /// Its drain has ended.
    Restored,
    /// Its client has lost its connection, and has not returned.
    Disconnected,
    /// It is out of the lists until its client returns.
    Hidden,
    /// Its pod is starting, or fails its readiness probe.
    PodNotReady,
    /// Its pod is being stopped.
    PodTerminating,
    /// Its pod was deleted, or has finished.
    PodGone,
    /// Its pod no longer keeps it out of the lists.
    PodInService,
    /// A container of its pod was killed for exceeding its memory limit.
    PodOutOfMemory,
    /// Its pod was evicted.
    PodEvicted,
}

impl InstanceEvent {
    /// Whether a registration has ended, or may be about to end.
    fn is_departure(self) -> bool {
        use InstanceEvent::{Changed, Drained, Registered, Renewed, Restored};
        !matches!(self, Registered | Changed | Renewed | Drained | Restored)
    }
}

/// Where a change comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ChangeOrigin {
    /// A command of the log, for an instance of this site.
    #[default]
    Log,
    /// A command of a fork. Only this member has seen it, and its zxid is none of the log.
    Provisional,
    /// A copy from another site has entered the lists, has changed, or has left them.
    OtherSite,
}

/// One change of one instance.
pub struct InstanceChange<'a> {
    /// The command.
    pub zxid: Zxid,
    /// The time of the command.
    pub at: Timestamp,
    /// The namespace of the service.
    pub namespace: &'a str,
    /// The directory of the service.
    pub directory: &'a str,
    /// The address of the instance.
    pub address: Address<'a>,
    /// Which of the services in the directory it belongs to.
    pub variant: ServiceVariant<'a>,
    /// The reason.
    pub event: InstanceEvent,
    /// Where it comes from.
    pub origin: ChangeOrigin,
    /// Whether one registration departs while another connection keeps the instance registered, as after a reconnect.
    pub is_superseded: bool,
    /// The client that has sent the command.
    pub identities: &'a [ClientIdentity],
    /// The account of that client, or of the lease for which the server acts.
    pub account: Option<AccountId>,
    /// The Kubernetes pod of the instance.
    pub pod: Option<&'a PodIdentity>,
}

/// The version and the group that tell apart the services of one Dubbo interface. Both are empty for an application,
/// and can be percent-encoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServiceVariant<'a> {
    /// The parameter `version`.
    pub version: &'a str,
    /// The parameter `group`.
    pub group: &'a str,
}

impl<'a> ServiceVariant<'a> {
    /// Reads the name of a node, which is an encoded URL. Every change of an instance calls this while the state is
    /// locked, so it searches the name instead of decoding it.
    fn of_node(name: &'a str) -> ServiceVariant<'a> {
        ServiceVariant {
            version: encoded_parameter(name, &VERSION),
            group: encoded_parameter(name, &GROUP),
        }
    }

    fn of_change(directory: &str, change: &'a TreeChange) -> ServiceVariant<'a> {
        let entry = path::split(&change.path).filter(|_| tree::category_of_directory(directory).is_some());
        let Some((parent, name)) = entry else {
            return ServiceVariant::default();
        };
        if parent.starts_with('/') {
            return ServiceVariant::of_node(name);
        }
        match RegistrationName::parse(name.into()).map(|parsed| parsed.name) {
            Some(Cow::Borrowed(name)) => ServiceVariant::of_node(name),
            _ => ServiceVariant::default(),
        }
    }
}

/// The value after `key` in an encoded URL, or else that of `default.KEY`, which Dubbo 2.6 writes.
pub(crate) fn encoded_parameter<'a>(url: &'a str, key: &Finder<'_>) -> &'a str {
    let starts_parameter = |before: &str| before.ends_with("%26") || before.ends_with("%3F");
    let mut default = "";
    for start in key.find_iter(url.as_bytes()) {
        let (before, rest) = (&url[..start], &url[start + key.needle().len()..]);
        let value = rest.split("%26").next().unwrap_or_default();
        if starts_parameter(before) {
            return value;
        }
        if before.strip_suffix("default.").is_some_and(starts_parameter) {
            default = value;
        }
    }
    default
}

impl InstanceChange<'_> {
    /// Whether a client has sent the command, and not the server itself.
    pub fn is_from_client(&self) -> bool {
        !self.identities.is_empty()
    }
}

/// Follows the instances. It is called while the state is locked, so it must be fast and must not block.
pub trait InstanceObserver: Send + Sync {
    /// An instance has changed.
    fn instance_changed(&self, change: &InstanceChange<'_>);
    /// A node or record that is no instance has changed, or the ACL of any node. `revision` is the latest command
    /// of the log that the state contains.
    fn path_changed(&self, _path: &str, _revision: Zxid, _account: Option<AccountId>) {}
    /// A snapshot has replaced the whole state, which now contains the commands up to `_revision`.
    fn state_replaced(&self, _revision: Zxid) {}
    /// The member has made its fork again, or has dropped it. Any list can differ from the reported changes.
    fn fork_replaced(&self) {}
}

impl State {
    pub(crate) fn report_instances(
        &self,
        command: &Command,
        account: Option<AccountId>,
        lease_origin: Option<LeaseOrigin>,
        effect: &CommandEffect,
        changes: &[TreeChange],
        observers: &[Arc<dyn InstanceObserver>],
    ) {
        let report = |namespace: &str,
                      directory: &str,
                      address: Address<'_>,
                      variant: ServiceVariant<'_>,
                      event,
                      origin,
                      is_superseded,
                      pod: Option<PodIdentity>| {
            let change = InstanceChange {
                zxid: self.zxid,
                at: self.at,
                namespace,
                directory,
                address,
                variant,
                event,
                origin: if self.is_fork() {
                    ChangeOrigin::Provisional
                } else {
                    origin
                },
                is_superseded,
                identities: &command.identities,
                account,
                pod: pod.as_ref(),
            };
            observers.iter().for_each(|observer| observer.instance_changed(&change));
        };
        let revision = self.replicated_zxid();
        let report_path = |path: &str| {
            observers
                .iter()
                .for_each(|observer| observer.path_changed(path, revision, account))
        };
        let touched: Vec<TreeChange>;
        // These commands leave the nodes of ZooKeeper clients as they are.
        let changes = match (&command.action, effect) {
            (_, CommandEffect::SelfPreservation(lease) | CommandEffect::Disconnected(lease))
            | (CommandAction::ReportHeartbeatStatus { lease, .. }, _) => {
                touched = self
                    .owned_slots(*lease)
                    .map(|slot| self.change_of(slot, ChangeKind::DataSet))
                    .collect();
                &touched
            }
            (CommandAction::Write(WriteOp::SetAcl { path, .. }), _) => return report_path(path),
            (CommandAction::Audited(change), CommandEffect::AclSet(_)) => {
                if let [WriteOp::SetAcl { path, .. }] = &change.writes[..] {
                    report_path(path);
                }
                return;
            }
            (CommandAction::SetInstance(write), _) => {
                // The removal of a setting that has outlived its instance changes nothing.
                if self.has_instance(&write.directory, &write.instance) {
                    let directory = &write.directory;
                    let address = write.instance.address();
                    report(
                        &directory.namespace,
                        &directory.path,
                        address,
                        write.instance.variant(),
                        InstanceEvent::Changed,
                        ChangeOrigin::Log,
                        false,
                        write.setting.pod.as_ref().map(|binding| binding.pod.clone()),
                    );
                }
                return;
            }
            _ => changes,
        };
        for change in changes {
            match locate(change) {
                Some((namespace, directory, address)) => {
                    let event = event_of(command, change.kind);
                    let pod = self.pod_of_change(change, (namespace, directory), &address, lease_origin);
                    report(
                        namespace,
                        directory,
                        address,
                        ServiceVariant::of_change(directory, change),
                        event,
                        origin_of(change),
                        event.is_departure() && self.has_other_connection(namespace, directory, change),
                        pod,
                    );
                }
                None => report_path(&change.path),
            }
        }
    }

    fn pod_of_change(
        &self,
        change: &TreeChange,
        (namespace, directory): (&str, &str),
        address: &Address<'_>,
        origin: Option<LeaseOrigin>,
    ) -> Option<PodIdentity> {
        if !self.has_pods() || origin_of(change) == ChangeOrigin::OtherSite {
            return None;
        }
        let (_, name) = path::split(&change.path)?;
        let name = registration_name(change).map_or(name.into(), |parsed| parsed.name);
        let application = application_of(directory, &name);
        if let Some((pod, _)) = origin.and_then(|origin| self.pod_claiming(&address.host, origin, application)) {
            return Some(pod.identity);
        }
        // Another pod may have taken over the address. Its binding is then the only trace of the instance's pod.
        let instance = InstanceKey::of_entry(directory, &name, address);
        let setting = self.setting_or_default(&ServiceDirectory::from_stored(namespace, directory), &instance);
        let binding = setting.pod.filter(|_| change.kind != ChangeKind::Created)?;
        Some(binding.pod)
    }

    /// Whether the changed registration belongs to a connection, and another live one has registered the same instance.
    fn has_other_connection(&self, namespace: &str, directory: &str, change: &TreeChange) -> bool {
        let Some(own) = registration_name(change).filter(|own| own.client.is_some()) else {
            return false;
        };
        let Some(directory) = self.registration_directory(namespace, directory) else {
            return false;
        };
        self.tree
            .registrations_named(directory, &own.name)
            .filter(|slot| self.liveness(*slot) == Liveness::Alive)
            .filter_map(|slot| self.registration_ref(slot))
            .any(|other| other.protocol == own.protocol && other.client.is_some() && other.client != own.client)
    }
}

/// Namespace, directory and address of a changed instance.
pub(crate) fn locate(change: &TreeChange) -> Option<(&str, &str, Address<'_>)> {
    // Ordinary nodes need no parsing.
    change.entry.kind()?;
    let (parent, name) = path::split(&change.path)?;
    if parent.starts_with('/') {
        return Some((
            PUBLIC_NAMESPACE,
            parent,
            address_of_node(parent, name, change.data(), change.is_ephemeral)?,
        ));
    }
    let (namespace, directory) = directory_of_change(parent)?;
    Some((namespace, directory, address_of_record(change.data())?))
}

/// `None` for the node of a ZooKeeper client.
fn registration_name(change: &TreeChange) -> Option<RegistrationName<'_>> {
    let node = path::split(&change.path).filter(|(parent, _)| !parent.starts_with('/'));
    node.and_then(|(_, name)| RegistrationName::parse(name.into()))
}

fn origin_of(change: &TreeChange) -> ChangeOrigin {
    if registration_name(change).is_some_and(|name| name.protocol == ClientProtocol::Site) {
        ChangeOrigin::OtherSite
    } else {
        ChangeOrigin::Log
    }
}

pub(crate) fn event_of(command: &Command, kind: ChangeKind) -> InstanceEvent {
    match (&command.action, drain::change_for_clients(command), kind) {
        (_, Some(ChangeKind::Deleted), _) => InstanceEvent::Drained,
        (_, Some(_), _) => InstanceEvent::Restored,
        (CommandAction::Expire { .. }, ..) => InstanceEvent::Expired,
        (CommandAction::Revoke(_), ..) => InstanceEvent::Closed,
        (CommandAction::Preserve { .. }, _, ChangeKind::Deleted) => InstanceEvent::Expired,
        (CommandAction::Preserve { .. }, ..) => InstanceEvent::SelfPreservation,
        (CommandAction::ReportDisconnection, ..) => InstanceEvent::Disconnected,
        (CommandAction::Hide { .. }, ..) => InstanceEvent::Hidden,
        (
            CommandAction::ReportHeartbeatStatus {
                has_missed_heartbeats: true,
                ..
            },
            ..,
        ) => InstanceEvent::MissedHeartbeats,
        (CommandAction::ReportHeartbeatStatus { .. }, ..) => InstanceEvent::Renewed,
        (.., ChangeKind::Created) => InstanceEvent::Registered,
        (.., ChangeKind::DataSet) => InstanceEvent::Changed,
        (.., ChangeKind::Deleted) => InstanceEvent::Removed,
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{ServiceUrl, percent};

    use super::*;

    #[test]
    fn the_variant_of_a_node_is_that_of_its_decoded_url() {
        for query in [
            "",
            "?version=1.0",
            "?group=a&version=*",
            "?application.version=7&dubbo.group=x&revision=2",
            "?default.group=old&default.version=1&version=2",
            "?a=version&group=b/c&version=",
        ] {
            let name = ServiceUrl::parse(&format!("dubbo://h:1/a.B{query}"))
                .unwrap()
                .to_node_name();
            let key = ServiceUrl::service_key_of_node(&name).unwrap().unwrap();
            let ServiceVariant { version, group } = ServiceVariant::of_node(&name);
            let found = [version, group].map(|part| percent::decode(part).unwrap());
            assert_eq!(
                found,
                [key.version(), key.group()].map(Option::unwrap_or_default),
                "{query}"
            );
        }
    }
}
