//! The three kinds of records in the event log, and how they are encoded.

use orana_api::timeline::{Delivery, MemberEventKind};
use orana_catalog::ConfigId;
use orana_core::{NamespaceId, Revision, Timestamp};
use orana_state::AccountId;
use serde::{Deserialize, Serialize};

use super::StoredEvent;
use crate::fair_share::Charge;

/// One record of a file. `T` is `&str` while it borrows from the file's bytes.
#[derive(Serialize, Deserialize)]
pub(super) enum LogRecord<T> {
    Instance(StoredEvent<T>),
    /// Something that happened to this member itself.
    Member {
        at: Timestamp,
        kind: MemberEventKind,
    },
    Delivery(DeliveryRecord),
}

/// How one change reached the clients of one member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeliveryRecord {
    /// The revision of the change.
    pub revision: Revision,
    /// When the member stopped tracking the change.
    pub at: Timestamp,
    /// The namespace of the resource that a caller must be allowed to read.
    pub namespace: NamespaceId,
    /// The path of that resource.
    pub path: String,
    /// The changed service; `None` for a config.
    pub service_id: Option<String>,
    /// The changed config; `None` for a service.
    pub config: Option<ConfigId>,
    /// How many clients got the change, and how soon.
    pub delivery: Delivery,
    /// The account that made the change, which pays for the record.
    pub account: Option<AccountId>,
}

impl LogRecord<&str> {
    pub(super) fn at(&self) -> Timestamp {
        match self {
            LogRecord::Instance(event) => event.at,
            LogRecord::Member { at, .. } => *at,
            LogRecord::Delivery(record) => record.at,
        }
    }

    /// A member's own events have a share that no namespace can use up.
    pub(super) fn charge(&self) -> Charge<'_> {
        match self {
            LogRecord::Instance(event) => event.charge(),
            LogRecord::Member { .. } => Charge::one(None, ""),
            LogRecord::Delivery(record) => Charge::one(record.account, NamespaceId::owner_of(&record.namespace)),
        }
    }
}

/// The records at the start of `bytes`, up to the first torn one, each with the position of its end.
pub(super) fn decode_records(bytes: &[u8]) -> impl Iterator<Item = (LogRecord<&str>, usize)> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let (record, after) = postcard::take_from_bytes(rest).ok()?;
        rest = after;
        Some((record, bytes.len() - rest.len()))
    })
}
