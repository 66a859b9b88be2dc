//! Watch events, which the server sends without a request.

use std::borrow::Cow;

use bytes::BytesMut;

use super::frame::{finish_frame, start_frame};
use super::header::{NOTIFICATION_XID, ReplyHeader};
use super::record::{Record, RecordReader, WireError, record};

/// The connection state in every event on the wire: connected.
pub const SYNC_CONNECTED: i32 = 3;

/// What happened to the watched path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i32)]
pub enum EventKind {
    /// The node was created.
    NodeCreated = 1,
    /// The node was deleted.
    NodeDeleted = 2,
    /// The data was written, even if it did not change.
    NodeDataChanged = 3,
    /// A child was created or deleted.
    NodeChildrenChanged = 4,
}

impl EventKind {
    /// All kinds that exist on the wire.
    pub const ALL: [EventKind; 4] = [
        EventKind::NodeCreated,
        EventKind::NodeDeleted,
        EventKind::NodeDataChanged,
        EventKind::NodeChildrenChanged,
    ];

    /// The number on the wire.
    pub fn as_i32(self) -> i32 {
        self as i32
    }
}

impl<'a> Record<'a> for EventKind {
    const MIN_LEN: usize = 4;

    fn read(reader: &mut RecordReader<'a>) -> Result<Self, WireError> {
        let number = reader.read::<i32>()?;
        let kind = EventKind::ALL.into_iter().find(|kind| kind.as_i32() == number);
        kind.ok_or(WireError::Value(number))
    }

    fn write(&self, out: &mut BytesMut) {
        self.as_i32().write(out);
    }
}

record! {
    /// The body of a watch event.
    #[derive(Hash)]
    pub struct WatchedEvent<'a> {
        /// The change.
        pub kind: EventKind,
        /// Always [`SYNC_CONNECTED`].
        pub state: i32,
        /// The full path on the server, without the client's chroot.
        pub path: Cow<'a, str>,
    }
}

/// Appends a complete event frame. `zxid` is the transaction that caused the event; servers before 3.9
/// send -1.
pub fn put_event(out: &mut BytesMut, zxid: i64, kind: EventKind, path: &str) {
    let frame = start_frame(out);
    ReplyHeader {
        xid: NOTIFICATION_XID,
        zxid,
        err: 0,
    }
    .write(out);
    WatchedEvent {
        kind,
        state: SYNC_CONNECTED,
        path: path.into(),
    }
    .write(out);
    finish_frame(out, frame);
}
