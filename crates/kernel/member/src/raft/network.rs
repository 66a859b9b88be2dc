//! Sends the calls of the Raft engine to other members, and executes theirs.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::async_runtime::WatchReceiver;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::state_machine::{StateMachine, current_snapshot};
use super::{LogId, TypeConfig, Vote};
use crate::cluster::membership::MemberAddresses;
use crate::peer::{CallError, CallResult, ConnectionPurpose, MemberId, PeerError, PeerLinks};
use crate::store::{MemberStore, SnapshotReader, SnapshotWriter};

type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// The calls of the engine. The numbers are part of the peer protocol.
pub(crate) mod method {
    pub(crate) const APPEND_ENTRIES: u8 = 1;
    pub(crate) const VOTE: u8 = 2;
    pub(crate) const PRE_VOTE: u8 = 3;
    pub(crate) const TRANSFER_LEADER: u8 = 4;
    pub(crate) const START_SNAPSHOT: u8 = 5;
    pub(crate) const SNAPSHOT_BLOCK: u8 = 6;
    pub(crate) const INSTALL_SNAPSHOT: u8 = 7;
    /// The last of the methods above, which only the engine uses.
    pub(crate) const LAST_OF_ENGINE: u8 = INSTALL_SNAPSHOT;
    pub(crate) const PROPOSE: u8 = 8;
    pub(crate) const STATUS: u8 = 9;
    pub(crate) const ADOPT: u8 = 10;
    pub(crate) const JOIN: u8 = 11;
    pub(crate) const RENEW: u8 = 12;
    pub(crate) const READ_INDEX: u8 = 13;
    pub(crate) const CHANGE: u8 = 14;
    pub(crate) const MEMBERS: u8 = 15;
    pub(crate) const LOAD: u8 = 16;
    /// A query for data that is local to each member.
    pub(crate) const QUERY: u8 = 17;
    pub(crate) const HAS_QUORUM: u8 = 18;
    pub(crate) const RESYNC: u8 = 19;
}

/// Maximum time until a follower has received and flushed entries. The engine sends them again after an
/// error, so a short limit would keep a slow follower busy with the same entries.
const ENTRIES_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of append requests in flight.
const MAX_PIPELINED_REQUESTS: usize = 8;
/// Maximum time for one block of a snapshot.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_BLOCK_PAUSE: Duration = Duration::from_millis(10);
/// Maximum time for reading a received snapshot.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// Initial buffer for a request with entries, which saves most reallocations under load.
const ENTRIES_CAPACITY: usize = 64 << 10;

/// Creates the client for each member.
pub(super) struct PeerNetwork(pub(super) Arc<PeerLinks>);

/// Calls one member.
pub(super) struct PeerClient {
    links: Arc<PeerLinks>,
    member: MemberId,
}

impl RaftNetworkFactory<TypeConfig> for PeerNetwork {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, _node: &MemberAddresses) -> PeerClient {
        PeerClient {
            links: self.0.clone(),
            member: MemberId(target),
        }
    }
}

type AppendOutcome = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;
/// The form of an [`AppendResult`] between members. After a conflict, the leader searches for the matching entry.
type AppendResponse = StreamAppendResult<TypeConfig>;

impl PeerClient {
    /// Returns once the request's order on the connection is fixed. The returned future yields the response.
    async fn start_append(
        &self,
        purpose: ConnectionPurpose,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> BoxFuture<'static, AppendOutcome> {
        let sending = async {
            let capacity = if request.entries.is_empty() {
                0
            } else {
                ENTRIES_CAPACITY
            };
            let mut body = Vec::with_capacity(capacity);
            postcard::to_extend(request, &mut body).map_err(CallError::invalid_message)?;
            let connection = self.links.connected(self.member, purpose)?;
            connection.send(method::APPEND_ENTRIES, body).await
        };
        match sending.await {
            Ok(response) => Box::pin(async move {
                let response = tokio::time::timeout(ENTRIES_TIMEOUT, response).await;
                let response = response.unwrap_or(Err(PeerError::TimedOut(ENTRIES_TIMEOUT)));
                let response = response.map_err(|error| Unreachable::new(&error))?;
                let response: AppendResponse = decode(&response).map_err(|error| Unreachable::new(&error))?;
                Ok(response.map_err(Into::into))
            }),
            Err(error) => Box::pin(std::future::ready(Err(Unreachable::new(&error).into()))),
        }
    }

    async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        purpose: ConnectionPurpose,
        method: u8,
        request: &Q,
        timeout: Duration,
    ) -> Result<A, Unreachable<TypeConfig>> {
        let body = encode(request).map_err(|error| Unreachable::new(&error))?;
        let response = self.links.call(self.member, purpose, method, body, timeout).await;
        decode(&response.map_err(|error| Unreachable::new(&error))?).map_err(|error| Unreachable::new(&error))
    }
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotReader;

    async fn append_entries(&mut self, request: AppendEntriesRequest<TypeConfig>, _option: RPCOption) -> AppendOutcome {
        self.start_append(ConnectionPurpose::Log, &request).await.await
    }

    /// Sends heartbeats and entries. Further requests follow before the response, so that a member has the
    /// next entries, and knows what is committed, while it flushes the previous ones.
    #[expect(
        clippy::async_yields_async,
        reason = "the stream waits for the responses, not for each one"
    )]
    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, AppendOutcome>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let this = &*self;
        // Heartbeats do not wait behind entries. They have a stream of their own.
        let mut purpose = ConnectionPurpose::Control;
        let started = requests.then(move |request| {
            if !request.entries.is_empty() {
                purpose = ConnectionPurpose::Log;
            }
            async move { this.start_append(purpose, &request).await }
        });
        let outcomes: BoxStream<'s, AppendOutcome> = Box::pin(started.buffered(MAX_PIPELINED_REQUESTS));
        Box::pin(std::future::ready(Ok(outcomes)))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let response = self.call(ConnectionPurpose::Control, method::VOTE, &rpc, option.soft_ttl());
        Ok(response.await?)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let response = self.call(ConnectionPurpose::Control, method::PRE_VOTE, &rpc, option.soft_ttl());
        Ok(response.await?)
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = option.soft_ttl();
        let response = self.call(ConnectionPurpose::Control, method::TRANSFER_LEADER, &request, timeout);
        Ok(response.await?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotReader>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            sent = self.send_snapshot(vote, snapshot) => sent.map_err(|error| Unreachable::new(&error).into()),
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }
}

impl PeerClient {
    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotReader>,
    ) -> Result<SnapshotResponse<TypeConfig>, PeerError> {
        let failed = |error: io::Error| PeerError::Local(CallError::invalid_message(error));
        let connection = self.links.open(self.member, ConnectionPurpose::Snapshot).await?;
        let (meta, mut blocks) = (snapshot.meta, snapshot.snapshot);
        let bytes = blocks.header().bytes;
        tracing::info!(member = %self.member, bytes, "sending a snapshot to a member that is too far behind");
        let transfer = getrandom::u64().map_err(CallError::internal)?;
        let body = with_transfer(transfer, encode(&meta).map_err(failed)?);
        connection.call(method::START_SNAPSHOT, body, BLOCK_TIMEOUT).await?;
        loop {
            let start = std::time::Instant::now();
            let (block, rest) = crate::runtime::blocking::spawn_blocking(move || (blocks.next(), blocks))
                .await
                .map_err(CallError::internal)?;
            blocks = rest;
            let Some(block) = block else { break };
            let block = with_transfer(transfer, block.map_err(CallError::storage)?);
            connection.call(method::SNAPSHOT_BLOCK, block, BLOCK_TIMEOUT).await?;
            // This leaves the disk and the network to client writes most of the time.
            tokio::time::sleep((3 * start.elapsed()).min(MAX_BLOCK_PAUSE)).await;
        }
        let body = with_transfer(transfer, encode(&vote).map_err(failed)?);
        let response = connection.call(method::INSTALL_SNAPSHOT, body, INSTALL_TIMEOUT).await?;
        decode(&response).map_err(failed)
    }
}

/// Executes the calls of the engines of other members.
pub(super) struct RaftService {
    pub(super) raft: Raft,
    pub(super) store: Arc<MemberStore>,
    /// The snapshot that this member receives. A new transfer replaces it.
    pub(super) receiving: Mutex<Option<IncomingSnapshot>>,
}

pub(super) struct IncomingSnapshot {
    /// Random number of the transfer.
    transfer: u64,
    last_log_id: Option<LogId>,
    writer: SnapshotWriter,
}

impl RaftService {
    /// Executes a call.
    ///
    /// # Errors
    /// The reason for which it failed.
    pub(super) async fn call(&self, method: u8, body: Vec<u8>) -> CallResult {
        match method {
            method::APPEND_ENTRIES => {
                let appended = self.raft.append_entries(request(&body)?).await;
                respond::<AppendResponse, _>(appended.map(|result| result.map_err(Into::into)))
            }
            method::VOTE => respond(self.raft.vote(request(&body)?).await),
            method::PRE_VOTE => respond(self.raft.pre_vote(request(&body)?).await),
            method::TRANSFER_LEADER => respond(self.raft.handle_transfer_leader(request(&body)?).await),
            method::START_SNAPSHOT => {
                let (transfer, meta) = split_transfer(body)?;
                let last_log_id = request::<SnapshotMetaOf<TypeConfig>>(&meta)?.last_log_id;
                let store = self.store.clone();
                let writer = blocking(move || store.start_snapshot(meta)).await?;
                *self.receiving.lock() = Some(IncomingSnapshot {
                    transfer,
                    last_log_id,
                    writer,
                });
                Ok(Vec::new())
            }
            method::SNAPSHOT_BLOCK => {
                let (transfer, block) = split_transfer(body)?;
                let mut incoming = self.take_receiving(transfer)?;
                let incoming = blocking(move || incoming.writer.write_block(block).map(|()| incoming)).await?;
                // Unless another transfer has started in the meantime.
                self.receiving.lock().get_or_insert(incoming);
                Ok(Vec::new())
            }
            method::INSTALL_SNAPSHOT => {
                let (transfer, vote) = split_transfer(body)?;
                self.install(request(&vote)?, self.take_receiving(transfer)?).await
            }
            _ => Err(CallError::UnknownMethod(method)),
        }
    }

    async fn install(&self, vote: Vote, incoming: IncomingSnapshot) -> CallResult {
        let last_log_id = incoming.last_log_id;
        let (own_vote, applied) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.vote, metrics.last_applied)
        };
        // Otherwise the next start would use a snapshot that the engine rejects, although the log no longer continues
        // from it.
        if own_vote > vote || last_log_id <= applied {
            return respond(Ok::<_, CallError>(SnapshotResponse::<TypeConfig>::new(own_vote)));
        }
        let store = self.store.clone();
        let received = blocking(move || {
            incoming.writer.finish()?;
            current_snapshot(&store)
        });
        let snapshot = received
            .await?
            .filter(|snapshot| snapshot.meta.last_log_id == last_log_id);
        let snapshot = snapshot.ok_or(CallError::SnapshotReplaced)?;
        respond(self.raft.install_full_snapshot(vote, snapshot).await)
    }

    fn take_receiving(&self, transfer: u64) -> Result<IncomingSnapshot, CallError> {
        let receiving = self.receiving.lock().take_if(|incoming| incoming.transfer == transfer);
        receiving.ok_or(CallError::SnapshotReplaced)
    }
}

/// Appends the number of the transfer.
fn with_transfer(transfer: u64, mut body: Vec<u8>) -> Vec<u8> {
    body.extend_from_slice(&transfer.to_be_bytes());
    body
}

fn split_transfer(mut body: Vec<u8>) -> Result<(u64, Vec<u8>), CallError> {
    let Some((_, transfer)) = body.split_last_chunk() else {
        return Err(CallError::invalid_message("the transfer number is missing"));
    };
    let transfer = u64::from_be_bytes(*transfer);
    body.truncate(body.len() - size_of::<u64>());
    Ok((transfer, body))
}

async fn blocking<T: Send + 'static, E: std::fmt::Display + Send + 'static>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, CallError> {
    let done = crate::runtime::blocking::spawn_blocking(work).await;
    done.map_err(CallError::internal)?.map_err(CallError::storage)
}

fn request<T: DeserializeOwned>(body: &[u8]) -> Result<T, CallError> {
    decode(body).map_err(CallError::invalid_message)
}

fn respond<T: Serialize, E: std::fmt::Display>(result: Result<T, E>) -> CallResult {
    encode(&result.map_err(CallError::internal)?).map_err(CallError::invalid_message)
}

fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    postcard::to_vec(value).map_err(io::Error::other)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}
