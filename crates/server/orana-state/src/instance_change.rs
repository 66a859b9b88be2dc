//! Tells an observer when and why instances come, change and go.

use serde::{Deserialize, Serialize};

use crate::acl::ClientIdentity;
use crate::change::{ChangeKind, TreeChange};
use crate::command::{Command, CommandAction};
use crate::drain;
use crate::id::Zxid;
use crate::instance::{InstanceAddress, is_service_directory};
use crate::outcome::CommandEffect;
use crate::path;
use crate::registration::PUBLIC_NAMESPACE;
use crate::state::State;

/// The reason of a change. Stored by position: add new variants at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InstanceEvent {
    /// A client has registered the instance.
    Registered,
    /// A client or a health check has changed its data.
    Changed,
    /// A client has removed it.
    Removed,
    /// Its session or connection was closed.
    Closed,
    /// Its lease has expired.
    Expired,
    /// Its lease is overdue, but it stays listed, because many clients fell silent together.
    HeldBack,
    /// Its client has stopped to send beats.
    Silent,
    /// Its client renews the lease again.
    Renewed,
    /// An operator has taken it out of the lists.
    Drained,
    /// Its drain has ended.
    Restored,
}

/// One change of one instance.
pub struct InstanceChange<'a> {
    /// The command.
    pub zxid: Zxid,
    /// Milliseconds since 1970.
    pub at: i64,
    /// The namespace of the service.
    pub namespace: &'a str,
    /// The directory of the service.
    pub directory: &'a str,
    /// The address of the instance.
    pub address: InstanceAddress<'a>,
    /// The reason.
    pub event: InstanceEvent,
    /// The client that has sent the command.
    pub identities: &'a [ClientIdentity],
}

/// Follows the instances. It is called while the state is locked, so it must be fast and must not block.
pub trait InstanceObserver: Send + Sync {
    /// An instance has changed.
    fn instance_changed(&self, change: &InstanceChange<'_>);
    /// The directory of a service, or Dubbo's mapping of an interface to applications, has changed.
    fn directory_changed(&self, path: &str);
    /// A snapshot has replaced the whole state.
    fn state_replaced(&self);
}

impl State {
    pub(crate) fn report_instances(
        &self,
        command: &Command,
        effect: &CommandEffect,
        changes: &[TreeChange],
        observer: &dyn InstanceObserver,
    ) {
        let touched: Vec<TreeChange>;
        // These commands leave the nodes of ZooKeeper clients as they are.
        let changes = match (&command.action, effect) {
            (_, CommandEffect::HeldBack(lease)) | (CommandAction::ReportSilence { lease, .. }, _) => {
                touched = self
                    .owned_slots(*lease)
                    .map(|slot| self.change_of(slot, ChangeKind::DataSet))
                    .collect();
                &touched
            }
            _ => changes,
        };
        for change in changes {
            match locate(change) {
                Some((namespace, directory, address)) => observer.instance_changed(&InstanceChange {
                    zxid: self.zxid,
                    at: self.at,
                    namespace,
                    directory,
                    address,
                    event: event_of(command, change.kind),
                    identities: &command.identities,
                }),
                None if is_service_directory(&change.path) || change.path.starts_with("/dubbo/mapping/") => {
                    observer.directory_changed(&change.path);
                }
                None => {}
            }
        }
    }
}

/// Namespace, directory and address of a changed instance.
fn locate(change: &TreeChange) -> Option<(&str, &str, InstanceAddress<'_>)> {
    let (parent, name) = path::split(&change.path)?;
    if parent.starts_with('/') {
        return Some((
            PUBLIC_NAMESPACE,
            parent,
            InstanceAddress::of_node(parent, name, change.data())?,
        ));
    }
    let place = parent.strip_prefix("\0/registrations/")?;
    let (namespace, directory) = place.split_at(place.find('/')?);
    Some((namespace, directory, InstanceAddress::of_record(change.data())?))
}

fn event_of(command: &Command, kind: ChangeKind) -> InstanceEvent {
    match (&command.action, drain::change_for_clients(command), kind) {
        (_, Some(ChangeKind::Deleted), _) => InstanceEvent::Drained,
        (_, Some(_), _) => InstanceEvent::Restored,
        (CommandAction::Expire { .. }, ..) => InstanceEvent::Expired,
        (CommandAction::Revoke(_), ..) => InstanceEvent::Closed,
        (CommandAction::HoldBack { .. }, ..) => InstanceEvent::HeldBack,
        (CommandAction::ReportSilence { is_silent: true, .. }, ..) => InstanceEvent::Silent,
        (CommandAction::ReportSilence { .. }, ..) => InstanceEvent::Renewed,
        (.., ChangeKind::Created) => InstanceEvent::Registered,
        (.., ChangeKind::DataSet) => InstanceEvent::Changed,
        (.., ChangeKind::Deleted) => InstanceEvent::Removed,
    }
}
