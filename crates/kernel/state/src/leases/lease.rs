//! Leases, which own ephemeral nodes. A ZooKeeper session is a lease; other protocols keep a lease alive
//! by a connection, a heartbeat or a renewal. This crate does not measure time: the leader proposes
//! [`crate::CommandAction::Expire`] when a lease has expired.

use std::net::IpAddr;
use std::time::Duration;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::command::{Command, CommandAction};
use crate::growth_ledger::AccountId;
use crate::outcome::CommandEffect;
use crate::records::audit::describe_client;
use crate::registry::process::ClientFingerprint;
use crate::registry::registration::RegistrationOwner;
use crate::state::State;
use crate::tree::change::TreeChange;
use crate::tree::owner_list::OwnerList;

/// A lease. Snapshots contain the fields by position, so any change of them needs a new snapshot format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Time without a renewal after which the lease may be revoked, in milliseconds.
    pub period_ms: u32,
    /// A client presents this secret to resume the lease.
    pub secret: [u8; 16],
    /// Identifies the client, if the lease belongs to a connection.
    pub client: Option<ClientFingerprint>,
    /// Number of nodes owned by the lease.
    pub owned: u32,
    pub(crate) owned_nodes: OwnerList,
    /// Set if the lease is older than a restore or recovery. No ZooKeeper client may resume it, because the client may
    /// rely on writes that were lost.
    pub is_orphaned: bool,
    /// The first account that has used the lease. It is credited when the lease ends.
    pub(crate) account: Option<AccountId>,
    /// `None` until it owns a registration.
    pub origin: Option<LeaseOrigin>,
}

/// Where and when the process behind a lease registered. It tells a pod from another owner of the pod's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseOrigin {
    /// The source address of the request; `None` if the server has made the registration.
    pub source: Option<IpAddr>,
    /// The first registration of a session or connection. A lease of a single instance can pass to another process, so it has
    /// the latest registration.
    pub at: Timestamp,
}

impl Lease {
    /// [`Lease::period_ms`] as a duration.
    pub fn period(&self) -> Duration {
        Duration::from_millis(u64::from(self.period_ms))
    }
}

impl State {
    /// The origin of a registration that this command makes.
    pub(crate) fn origin_of_command(&self, command: &Command) -> LeaseOrigin {
        let [_, _, address] = describe_client(&command.identities);
        LeaseOrigin {
            source: address.parse().ok().map(|source: IpAddr| source.to_canonical()),
            at: command.received_at.map_or(self.at, |at| at.min(self.at)),
        }
    }

    /// Sets [`Lease::origin`] if the command has registered an instance. Returns the origin of that lease.
    pub(crate) fn note_origin(
        &mut self,
        command: &Command,
        effect: &CommandEffect,
        changes: &[TreeChange],
    ) -> Option<LeaseOrigin> {
        let (id, is_shared) = match (&command.action, effect) {
            (CommandAction::Register(registration), CommandEffect::Registered { lease, .. }) => {
                ((*lease)?, matches!(registration.owner, RegistrationOwner::Lease(_)))
            }
            _ if changes.iter().any(|change| change.entry.kind_after.is_some()) => (command.issuer?, true),
            _ => return None,
        };
        if let Some(known) = self.lease(id)?.origin.filter(|_| is_shared) {
            return Some(known);
        }
        let origin = self.origin_of_command(command);
        self.leases.get_mut(&id)?.origin = Some(origin);
        Some(origin)
    }
}
