//! The open streams of `/v1/events` of applications, for the list of clients. The catalog knows what they follow.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use orana_access::ProtocolKind;
use orana_catalog::{ClientCollector, ClientLabel, SubscriberSource};
use orana_core::Timestamp;
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::LeaseId;

/// Has one entry for each open request, so the limit of requests bounds it.
#[derive(Default)]
pub(crate) struct OpenStreams {
    streams: Mutex<HashMap<u64, OpenStream>>,
    next_number: AtomicU64,
}

struct OpenStream {
    address: SocketAddr,
    label: ClientLabel,
    lease: Option<LeaseId>,
    opened_at: Timestamp,
}

/// Dropping it removes the stream from the list.
pub(crate) struct StreamEntry {
    table: Arc<OpenStreams>,
    number: u64,
}

impl OpenStreams {
    pub(crate) fn add(
        self: &Arc<Self>,
        address: SocketAddr,
        label: ClientLabel,
        lease: Option<LeaseId>,
    ) -> StreamEntry {
        let number = self.next_number.fetch_add(1, Relaxed);
        let stream = OpenStream {
            address,
            label,
            lease,
            opened_at: wall_time(),
        };
        self.streams.lock().insert(number, stream);
        StreamEntry {
            table: self.clone(),
            number,
        }
    }
}

impl SubscriberSource for OpenStreams {
    fn collect_clients(&self, collector: &mut ClientCollector<'_>) {
        for stream in self.streams.lock().values() {
            let mut client = collector.client(ProtocolKind::Http, stream.address);
            client.set_connection(stream.opened_at, stream.lease);
            client.describe(&stream.label);
        }
    }
}

impl Drop for StreamEntry {
    fn drop(&mut self) {
        self.table.streams.lock().remove(&self.number);
    }
}
