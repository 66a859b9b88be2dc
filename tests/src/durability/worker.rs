//! A session that writes as fast as the server replies, with many requests in flight. It compares every
//! reply with its model.

use std::{
    collections::VecDeque,
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, bail, ensure};
use orana_wire::zookeeper::{ErrorCode, MultiResult, ServerReply, Stat};

use super::{
    model::{OperationOutcome, TreeModel},
    operation::TreeOperation,
    shared_nodes,
};
use crate::clients::{
    raw_client::{ConnectOptions, RawClient, RawError, RawReply, ReceivedFrame, SessionKey},
    requests::NodeMode,
};
use crate::differential::rng::SeededRng;

/// Maximum number of requests in flight.
const MAX_IN_FLIGHT: usize = 24;
/// A write waits for a disk that does not work, but not longer than `write-timeout`.
const REPLY_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay after a rejected write.
const REJECTION_DELAY: Duration = Duration::from_millis(5);
/// Above this number of nodes, the worker deletes more than it creates.
const MAX_NODES: usize = 120;

/// An operation that was sent.
#[derive(Debug)]
pub struct SentOperation {
    /// The operation.
    pub operation: TreeOperation,
    xid: i32,
    at_ms: i64,
}

/// An acknowledged write to the shared nodes.
#[derive(Debug)]
pub struct SharedWrite {
    /// Its transaction.
    pub zxid: i64,
    /// The operation.
    pub operation: TreeOperation,
    /// The path of a created node.
    pub path: Option<String>,
    /// The stat in the reply.
    pub stat: Option<Stat>,
    /// The error, or `Ok`.
    pub code: ErrorCode,
}

/// The replies since the last kill, as far as they concern more than the directory of the worker.
#[derive(Debug, Default)]
pub struct AnsweredWrites {
    /// Transactions of all acknowledged writes.
    pub zxids: Vec<i64>,
    /// Acknowledged writes to the shared nodes.
    pub facts: Vec<SharedWrite>,
    /// Transactions, each with the time of the request and of its reply.
    pub windows: Vec<(i64, i64, i64)>,
}

/// A session and its directory.
#[derive(Debug)]
pub struct SessionWorker {
    /// The path of the directory.
    pub home: String,
    /// The expected state of the directory.
    pub model: TreeModel,
    /// The session.
    pub key: SessionKey,
    /// Whether the server has acknowledged the end of the session.
    pub closed: bool,
    /// Unacknowledged operations, in order.
    pub pending: VecDeque<SentOperation>,
    /// Acknowledged writes since this field was last taken.
    pub answered: AnsweredWrites,
    /// The newest transaction in a reply to this worker.
    pub newest: i64,
    timeout_ms: i32,
    rng: SeededRng,
    client: Option<RawClient>,
    serial: u64,
    counter: i32,
    queued: Vec<String>,
}

impl SessionWorker {
    /// Opens a session for the directory `home`, which must exist.
    pub fn start(port: u16, home: &str, stat: &Stat, timeout_ms: i32, seed: u64) -> Result<SessionWorker> {
        let client = RawClient::connect(port, timeout_ms)?;
        Ok(SessionWorker {
            home: home.to_owned(),
            model: TreeModel::new(home, stat),
            key: client.session(),
            closed: false,
            pending: VecDeque::new(),
            answered: AnsweredWrites::default(),
            newest: 0,
            timeout_ms,
            rng: SeededRng::new(seed),
            client: Some(client),
            serial: 0,
            counter: 0,
            queued: Vec::new(),
        })
    }

    /// Reconnects to the session. Returns false if it does not exist any more.
    pub fn resume(&mut self, port: u16) -> Result<bool> {
        match RawClient::open(
            port,
            &ConnectOptions::resume(self.timeout_ms, self.key).last_seen(self.newest),
        ) {
            Ok(client) => {
                ensure!(client.session() == self.key, "the server resumed another session");
                self.client = Some(client);
                Ok(true)
            }
            Err(RawError::Rejected) => Ok(false),
            Err(error) => Err(error).context("the session could not be resumed"),
        }
    }

    /// Opens a new session after the previous one has ended.
    pub fn renew(&mut self, port: u16) -> Result<()> {
        let client = RawClient::open(port, &ConnectOptions::new(self.timeout_ms).last_seen(self.newest))?;
        ensure!(client.session().id != self.key.id, "the server reused a session id");
        self.key = client.session();
        self.closed = false;
        self.client = Some(client);
        Ok(())
    }

    /// Writes until the server closes the connection.
    pub fn write_until_closed(&mut self) -> Result<()> {
        let mut client = self.client.take().context("a connection")?;
        loop {
            while self.pending.len() < MAX_IN_FLIGHT && !self.is_closing() {
                let operation = self.next_operation();
                let xid = client.queue(&operation.request());
                let at_ms = now_ms();
                self.pending.push_back(SentOperation { operation, xid, at_ms });
            }
            // Replies that arrived before a failure still count.
            let _ = client.flush();
            let enough = if self.is_closing() { 0 } else { MAX_IN_FLIGHT / 2 };
            while self.pending.len() > enough || self.closed {
                match client.receive(REPLY_TIMEOUT) {
                    Ok(ReceivedFrame::Reply(response)) => self.handle_reply(&response)?,
                    Ok(ReceivedFrame::Event(event)) => bail!("unexpected event: {event:?}"),
                    Err(RawError::Closed) => return Ok(()),
                    Err(error) => return Err(error).context("while writing"),
                }
            }
        }
    }

    fn is_closing(&self) -> bool {
        self.closed
            || self
                .pending
                .back()
                .is_some_and(|sent| sent.operation == TreeOperation::Close)
    }

    fn handle_reply(&mut self, response: &RawReply) -> Result<()> {
        let sent = self.pending.pop_front().context("a reply without a request")?;
        let header = response.header;
        ensure!(header.xid == sent.xid, "reply {} instead of {}", header.xid, sent.xid);
        ensure!(
            header.zxid >= self.newest,
            "the zxid went backwards within a connection: {:#x} after {:#x}",
            header.zxid,
            self.newest
        );
        self.newest = header.zxid;
        // The disk does not work, and the write was not executed.
        if sent.operation.is_write() && header.err == ErrorCode::OperationTimeout.as_i32() {
            thread::sleep(REJECTION_DELAY);
            return Ok(());
        }
        if sent.operation.is_write() {
            self.answered.zxids.push(header.zxid);
            self.answered.windows.push((header.zxid, sent.at_ms, now_ms()));
        }
        self.check_reply(sent.operation, response)
    }

    fn check_reply(&mut self, operation: TreeOperation, response: &RawReply) -> Result<()> {
        let decoded =
            DecodedResponse::of(&operation, response).with_context(|| format!("the reply to {operation:?}"))?;
        if operation.is_shared() {
            return self.record_shared_write(operation, response.header.zxid, decoded);
        }
        let expected = self.model.apply(&operation, response.header.zxid, self.key.id);
        ensure!(
            decoded.outcome == expected,
            "{}: the result of {operation:?} is {:?}, expected {expected:?}",
            self.home,
            decoded.outcome
        );
        self.closed |= operation == TreeOperation::Close;
        if let Some((path, stat, data)) = decoded.seen {
            check_stat(&self.model, &path, &stat).with_context(|| format!("the reply to {operation:?}"))?;
            if let Some(node) = self.model.nodes.get_mut(&path) {
                ensure!(data.is_none_or(|data| data == node.data), "{path} has unexpected data");
                node.update_from_stat(&stat);
            }
        }
        Ok(())
    }

    fn record_shared_write(&mut self, operation: TreeOperation, zxid: i64, decoded: DecodedResponse) -> Result<()> {
        let code = match &decoded.outcome {
            OperationOutcome::Rejected(code) => *code,
            _ => ErrorCode::Ok,
        };
        let may_fail = matches!(operation, TreeOperation::Set { .. }) && code == ErrorCode::BadVersion;
        ensure!(
            code == ErrorCode::Ok || may_fail,
            "{operation:?} was rejected with {code:?}"
        );
        let path = match decoded.outcome {
            OperationOutcome::Created(path) => Some(path),
            _ => None,
        };
        self.queued.extend(path.clone());
        let stat = decoded.seen.map(|(_, stat, _)| stat);
        if let (TreeOperation::Set { .. }, Some(stat)) = (&operation, &stat) {
            self.counter = stat.version;
        }
        let fact = SharedWrite {
            zxid,
            operation,
            path,
            stat,
            code,
        };
        self.answered.facts.push(fact);
        Ok(())
    }

    fn next_operation(&mut self) -> TreeOperation {
        self.serial += 1;
        match self.rng.below(100) {
            0..4 => TreeOperation::Create {
                path: shared_nodes::QUEUE.to_owned() + "/q-",
                data: self.unique_data(),
                mode: NodeMode::PersistentSequential,
                with_stat: false,
            },
            4..8 if !self.queued.is_empty() => TreeOperation::Delete {
                path: self.queued.swap_remove(self.rng.below(self.queued.len())),
                version: -1,
            },
            8..11 => TreeOperation::Set {
                path: shared_nodes::COUNTER.to_owned(),
                data: self.unique_data(),
                version: self.rng.pick(&[-1, self.counter]),
            },
            11..20 => TreeOperation::Read(self.some_path()),
            20..30 => {
                let parts = 1 + self.rng.below(4);
                TreeOperation::Multi((0..parts).map(|_| self.next_simple_operation()).collect())
            }
            30 if self.rng.chance(5) => TreeOperation::Close,
            _ => self.next_simple_operation(),
        }
    }

    /// An operation that is also valid inside a multi.
    fn next_simple_operation(&mut self) -> TreeOperation {
        let creates = if self.model.nodes.len() > MAX_NODES { 15 } else { 50 };
        match self.rng.below(100) {
            chance if chance < creates => {
                let mode = self.rng.pick(&[
                    NodeMode::Persistent,
                    NodeMode::Persistent,
                    NodeMode::Ephemeral,
                    NodeMode::PersistentSequential,
                    NodeMode::EphemeralSequential,
                ]);
                let parent = if self.rng.chance(60) {
                    self.home.clone()
                } else {
                    self.some_path()
                };
                let name = if mode.is_sequential() {
                    "s-".to_owned()
                } else {
                    format!("n{}", self.rng.below(40))
                };
                TreeOperation::Create {
                    path: format!("{parent}/{name}"),
                    data: self.data(),
                    mode,
                    with_stat: self.rng.chance(50),
                }
            }
            50..75 => TreeOperation::Set {
                path: self.some_path(),
                data: self.data(),
                version: self.version(),
            },
            75..80 => TreeOperation::Delete {
                path: format!("{}/n{}", self.home, self.rng.below(40)),
                version: -1,
            },
            _ => {
                let path = self.some_path();
                // The directory itself must stay.
                match path == self.home {
                    true => TreeOperation::Multi(vec![TreeOperation::Check { path, version: -1 }]),
                    false => TreeOperation::Delete {
                        path,
                        version: self.version(),
                    },
                }
            }
        }
        .flattened()
    }

    fn some_path(&mut self) -> String {
        let place = self.rng.below(self.model.nodes.len());
        let path = self.model.nodes.keys().nth(place);
        path.cloned().unwrap_or_else(|| self.home.clone())
    }

    fn version(&mut self) -> i32 {
        self.rng.pick(&[-1, -1, 0, 1, 2])
    }

    fn data(&mut self) -> Vec<u8> {
        let length = match self.rng.below(50) {
            0 => 20_000 + self.rng.below(40_000),
            1..5 => 0,
            _ => self.rng.below(300),
        };
        let mut data = self.unique_data();
        data.resize(length.max(data.len()), b'.');
        data
    }

    /// Data that no other write uses.
    fn unique_data(&self) -> Vec<u8> {
        format!("{}#{}#{:x}", self.home, self.serial, self.key.id).into_bytes()
    }
}

impl TreeOperation {
    /// Replaces a multi of one operation by that operation.
    fn flattened(self) -> TreeOperation {
        match self {
            TreeOperation::Multi(mut parts) if parts.len() == 1 => parts.swap_remove(0),
            operation => operation,
        }
    }
}

/// Compares a stat with the model, as far as the model knows it.
pub fn check_stat(model: &TreeModel, path: &str, decoded: &Stat) -> Result<()> {
    let mut expected = model
        .stat(path)
        .with_context(|| format!("{path} should not be there"))?;
    let node = model.nodes.get(path).context("the node")?;
    if node.ctime.is_none() {
        expected.ctime = decoded.ctime;
    }
    if node.mtime.is_none() {
        expected.mtime = decoded.mtime;
    }
    ensure!(*decoded == expected, "{path} is {decoded:?}, expected {expected:?}");
    Ok(())
}

/// A reply in terms of the model.
struct DecodedResponse {
    outcome: OperationOutcome,
    seen: Option<(String, Stat, Option<Vec<u8>>)>,
}

impl DecodedResponse {
    fn of(operation: &TreeOperation, response: &RawReply) -> Result<DecodedResponse> {
        let plain = |outcome| DecodedResponse { outcome, seen: None };
        if !response.is_ok() {
            let code = ErrorCode::from_i32(response.header.err).context("an unknown error code")?;
            return Ok(plain(OperationOutcome::Rejected(code)));
        }
        let path_of = |operation: &TreeOperation| match operation {
            TreeOperation::Set { path, .. } | TreeOperation::Read(path) => path.clone(),
            _ => String::new(),
        };
        Ok(match response.reply(operation.request().op())? {
            ServerReply::Path(path) => plain(OperationOutcome::Created(path.context("no path")?.into_owned())),
            ServerReply::PathStat(path, stat) => DecodedResponse {
                outcome: OperationOutcome::Created(path.clone().into_owned()),
                seen: Some((path.into_owned(), stat, None)),
            },
            ServerReply::Stat(stat) => DecodedResponse {
                outcome: OperationOutcome::Seen(path_of(operation)),
                seen: Some((path_of(operation), stat, None)),
            },
            ServerReply::Data(data, stat) => DecodedResponse {
                outcome: OperationOutcome::Seen(path_of(operation)),
                seen: Some((path_of(operation), stat, Some(data.unwrap_or_default().to_vec()))),
            },
            ServerReply::Multi(results) => {
                let parts: &[TreeOperation] = match operation {
                    TreeOperation::Multi(parts) => parts,
                    single => std::slice::from_ref(single),
                };
                ensure!(parts.len() == results.len(), "{} results", results.len());
                let decoded = parts
                    .iter()
                    .zip(&results)
                    .map(|(part, result)| multi_outcome(part, result));
                let decoded = decoded.collect::<Result<Vec<_>>>()?;
                match operation {
                    TreeOperation::Multi(_) => plain(OperationOutcome::Multi(decoded)),
                    _ => plain(decoded.into_iter().next().context("a result")?),
                }
            }
            ServerReply::Empty => plain(OperationOutcome::Done),
            other => bail!("an unexpected reply: {other:?}"),
        })
    }
}

fn multi_outcome(part: &TreeOperation, result: &MultiResult<'_>) -> Result<OperationOutcome> {
    Ok(match (part, result) {
        (TreeOperation::Create { .. }, MultiResult::Create { path }) => {
            OperationOutcome::Created(path.clone().into_owned())
        }
        (TreeOperation::Delete { .. }, MultiResult::Delete) | (TreeOperation::Check { .. }, MultiResult::Check) => {
            OperationOutcome::Done
        }
        (TreeOperation::Set { path, .. }, MultiResult::SetData(_)) => OperationOutcome::Seen(path.clone()),
        (_, MultiResult::Error(code)) => OperationOutcome::Rejected(ErrorCode::from_i32(*code).context("an error")?),
        (part, result) => bail!("the result of {part:?} in a multi is {result:?}"),
    })
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}
