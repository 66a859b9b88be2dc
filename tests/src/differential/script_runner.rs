//! One of the two servers and the connections of the script to it. Executes a step and returns the
//! observations of each connection once all of them have received every effect of the step.

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use bytes::{Bytes, BytesMut};
use orana_wire::zookeeper::{
    Acl, ClientRequest, EventKind, OpCode, ReplyHeader, ServerReply,
    header::PING_XID,
    request::{CreateRequest, PathAndWatch},
};

use super::{
    observation::{Observation, ReplyNormalizer},
    script::{ROOT, RequestForm, SLOTS, ScriptRequest, ScriptStep, SessionStart},
};
use crate::clients::raw_client::{ConnectOptions, RawClient, RawError, RawReply, ReceivedFrame, SessionKey};

/// Limit for a reply, an event or the end of a session on a busy host.
const WAIT_TIMEOUT: Duration = Duration::from_secs(15);

/// Parent of ephemeral nodes that show the end of a session.
const SENTINEL_ROOT: &str = "/sentinels";

/// The observations of one step, by slot.
pub type StepObservations = BTreeMap<usize, Vec<Observation>>;

/// A server and the connections to it.
#[derive(Debug)]
pub struct ScriptRunner {
    /// The name in reports.
    pub name: String,
    port: u16,
    observer: RawClient,
    root: String,
    normalizer: ReplyNormalizer,
    newest: i64,
    slots: [Option<SlotConnection>; SLOTS],
    sessions: BTreeMap<usize, SessionKey>,
}

#[derive(Debug)]
struct SlotConnection {
    client: RawClient,
    session: usize,
    /// The transaction in the newest reply. No later reply may have an earlier one.
    last_zxid: i64,
}

impl ScriptRunner {
    /// Connects to the server on this port of 127.0.0.1.
    pub fn new(name: impl Into<String>, port: u16) -> Result<ScriptRunner> {
        let mut observer = RawClient::connect(port, i32::MAX)?;
        observer.call(&create(SENTINEL_ROOT, 0))?;
        Ok(ScriptRunner {
            name: name.into(),
            port,
            observer,
            root: ROOT.to_owned(),
            normalizer: ReplyNormalizer {
                base: 0,
                sessions: BTreeMap::new(),
            },
            newest: 0,
            slots: [const { None }; SLOTS],
            sessions: BTreeMap::new(),
        })
    }

    /// Starts an episode with an empty node. Each episode needs a `number` of its own.
    pub fn start_episode(&mut self, number: u32) -> Result<()> {
        self.root = format!("/e{number:06}");
        ensure!(self.root.len() == ROOT.len(), "episode number {number} is too long");
        let root = self.root.clone();
        let response = self.observe(&create(&root, 0))?;
        ensure!(
            response.is_ok(),
            "{}: cannot create {}: {response:?}",
            self.name,
            self.root
        );
        self.newest = response.header.zxid;
        self.normalizer = ReplyNormalizer {
            base: response.header.zxid,
            sessions: BTreeMap::new(),
        };
        Ok(())
    }

    /// Closes every session of the episode, in the order of their numbers.
    pub fn finish_episode(&mut self) -> Result<()> {
        self.slots = [const { None }; SLOTS];
        for (_, key) in std::mem::take(&mut self.sessions) {
            match RawClient::open(self.port, &ConnectOptions::resume(i32::MAX, key)) {
                Ok(client) => client
                    .close()
                    .with_context(|| format!("{}: closing a session", self.name))?,
                Err(RawError::Rejected) => {}
                Err(error) => return Err(error).with_context(|| format!("{}: resuming to close", self.name)),
            }
        }
        let zxid = self.observe(&ClientRequest::Ping)?.header.zxid;
        self.newest = self.newest.max(zxid);
        Ok(())
    }

    /// Executes a step. A step for a slot or session that does not exist has no effect.
    pub fn perform(&mut self, step: &ScriptStep) -> Result<StepObservations> {
        let mut observations = Vec::new();
        let mut all_observations = StepObservations::new();
        match step {
            ScriptStep::Connect { random_slot: slot, how } => self.connect(*slot, how, &mut observations)?,
            ScriptStep::Send { slot, asks } => self.send(*slot, asks, &mut observations)?,
            ScriptStep::Disconnect { slot } => self.slots[*slot] = None,
            ScriptStep::Expire { slot } => self.expire(*slot, &mut observations, &mut all_observations)?,
        }
        all_observations
            .entry(step.slot())
            .or_default()
            .splice(0..0, observations);
        self.drain_events(&mut all_observations)?;
        if step.closes_session() {
            all_observations
                .values_mut()
                .for_each(|observations| sort_events(observations));
        }
        all_observations.retain(|_, observations| !observations.is_empty());
        Ok(all_observations)
    }

    fn connect(&mut self, slot: usize, how: &SessionStart, observations: &mut Vec<Observation>) -> Result<()> {
        let opening = match *how {
            SessionStart::New {
                timeout_ms, read_only, ..
            } => ConnectOptions {
                read_only,
                ..ConnectOptions::new(timeout_ms)
            },
            SessionStart::Resume {
                session,
                password,
                ahead,
                timeout_ms,
            } => {
                let Some(mut key) = self.sessions.get(&session).copied() else {
                    return Ok(());
                };
                if !password {
                    key.password = key.password.map(|byte| !byte);
                }
                let seen = if ahead { self.newest + 1_000_000 } else { self.newest };
                ConnectOptions::resume(timeout_ms, key).last_seen(seen)
            }
        };
        self.slots[slot] = None;
        match RawClient::open(self.port, &opening) {
            Ok(client) => {
                let key = client.session();
                let session = match *how {
                    SessionStart::New { session, .. } => {
                        self.normalizer.sessions.insert(key.id, session);
                        self.sessions.insert(session, key);
                        session
                    }
                    SessionStart::Resume { session, .. } => session,
                };
                observations.push(Observation::Connected {
                    timeout_ms: client.connected().timeout_ms,
                    read_only: client.connected().read_only,
                    session: self.normalizer.sessions.get(&key.id).copied(),
                });
                self.slots[slot] = Some(SlotConnection {
                    client,
                    session,
                    last_zxid: 0,
                });
            }
            Err(RawError::Rejected) => observations.push(Observation::Rejected),
            Err(RawError::Closed) => observations.push(Observation::Closed),
            Err(RawError::Silent(_)) => observations.push(Observation::Silent),
            Err(error) => observations.push(Observation::Broken(error.to_string())),
        }
        Ok(())
    }

    fn send(&mut self, slot: usize, asks: &[ScriptRequest], observations: &mut Vec<Observation>) -> Result<()> {
        let Some(connection) = self.slots[slot].as_mut() else {
            return Ok(());
        };
        let mut bytes = BytesMut::new();
        for ask in asks {
            ask.encode(self.newest, &mut bytes);
        }
        connection.client.queue_bytes(&replaced(&bytes, ROOT, &self.root));
        // If the server has closed the connection, the next read reports it.
        let _ = connection.client.flush();
        for ask in asks {
            let silent_end = matches!(ask.form, RequestForm::Malformed(_));
            if !silent_end && !self.receive_reply(slot, Some(ask), observations) {
                return Ok(());
            }
            let rejected = |observations: &[Observation]| matches!(observations.last(), Some(Observation::Reply { op: "auth", code, .. }) if code != "OK");
            if ask.closes_connection() || rejected(observations) {
                while self.receive_reply(slot, None, observations) {}
                return Ok(());
            }
        }
        Ok(())
    }

    /// Receives until the reply to `ask` arrives. Without `ask` any frame but an event is a protocol
    /// error. Returns false if the connection is closed.
    fn receive_reply(&mut self, slot: usize, ask: Option<&ScriptRequest>, observations: &mut Vec<Observation>) -> bool {
        let Some(connection) = self.slots[slot].as_mut() else {
            return false;
        };
        loop {
            match connection.client.receive(WAIT_TIMEOUT) {
                // An event may belong to a later transaction than the next reply if the server delays
                // another event of that transaction.
                Ok(ReceivedFrame::Event(event)) => {
                    observations.push(seen_event(event.kind, &event.path, &self.root));
                }
                Ok(ReceivedFrame::Reply(response)) => {
                    let header = (response.header.xid, response.header.zxid, response.header.err);
                    if header.1 > 0 {
                        if header.1 < connection.last_zxid {
                            observations.push(Observation::Broken(format!(
                                "the replies have zxid {} and then {}",
                                connection.last_zxid, header.1
                            )));
                        }
                        connection.last_zxid = header.1;
                        self.newest = self.newest.max(header.1);
                    }
                    match ask {
                        Some(ask) => {
                            let body = replaced(&response.body, &self.root, ROOT);
                            observations.push(self.normalizer.answer(ask, header, &body));
                        }
                        None => observations.push(Observation::Broken(format!(
                            "{response:?} instead of the end of the connection"
                        ))),
                    }
                    return true;
                }
                Err(error) => {
                    observations.push(match error {
                        RawError::Closed => Observation::Closed,
                        RawError::Silent(_) => Observation::Silent,
                        error => Observation::Broken(error.to_string()),
                    });
                    self.slots[slot] = None;
                    return false;
                }
            }
        }
    }

    fn expire(
        &mut self,
        slot: usize,
        observations: &mut Vec<Observation>,
        others: &mut StepObservations,
    ) -> Result<()> {
        let Some(connection) = self.slots[slot].as_mut() else {
            return Ok(());
        };
        let sentinel = format!("{SENTINEL_ROOT}{}-{}", self.root, connection.session);
        let created = connection.client.call(&create(&sentinel, 1));
        self.slots[slot] = None;
        let Ok(RawReply {
            header: ReplyHeader { err: 0, .. },
            ..
        }) = created
        else {
            observations.push(Observation::Broken("the sentinel node cannot be created".to_owned()));
            return Ok(());
        };
        let start = Instant::now();
        let exists = ClientRequest::Exists(PathAndWatch {
            path: Some(sentinel.into()),
            watch: false,
        });
        loop {
            let response = self.observe(&exists)?;
            self.newest = self.newest.max(response.header.zxid);
            if !response.is_ok() {
                return Ok(());
            }
            if start.elapsed() > WAIT_TIMEOUT {
                observations.push(Observation::Silent);
                return Ok(());
            }
            thread::sleep(Duration::from_millis(20));
            // Keeps the other sessions alive.
            self.drain_events(others)?;
        }
    }

    /// Waits until every connection has received all events: the reply to a ping that carries the
    /// newest transaction follows every event before that transaction.
    fn drain_events(&mut self, all_observations: &mut StepObservations) -> Result<()> {
        let ping = ScriptRequest::whole(PING_XID, ClientRequest::Ping);
        for slot in 0..SLOTS {
            let start = Instant::now();
            while self.slots[slot].is_some() {
                let observations = all_observations.entry(slot).or_default();
                let before = observations.len();
                if let Some(connection) = self.slots[slot].as_mut() {
                    connection.client.queue_bytes(&encoded(&ping));
                    let _ = connection.client.flush();
                }
                if !self.receive_reply(slot, Some(&ping), observations) {
                    break;
                }
                // The ping does not belong to the script.
                let answered = observations
                    .iter()
                    .skip(before)
                    .position(|one| matches!(one, Observation::Reply { .. }));
                if let Some(position) = answered {
                    observations.remove(before + position);
                }
                if self.slots[slot]
                    .as_ref()
                    .is_none_or(|connection| connection.last_zxid >= self.newest)
                {
                    break;
                }
                if start.elapsed() > WAIT_TIMEOUT {
                    observations.push(Observation::Silent);
                    break;
                }
                thread::sleep(Duration::from_millis(1));
            }
        }
        Ok(())
    }

    fn observe(&mut self, request: &ClientRequest<'_>) -> Result<RawReply> {
        let response = self.observer.call(request);
        response.with_context(|| format!("{}: the observer's {}", self.name, request.op()))
    }

    /// The number of nodes. Both servers must have the same.
    pub fn node_count(&mut self) -> Result<i32> {
        let response = self.observe(&ClientRequest::GetAllChildrenNumber(Some("/".into())))?;
        match response.reply(OpCode::GetAllChildrenNumber)? {
            ServerReply::Number(number) => Ok(number),
            other => anyhow::bail!("{}: {other:?} is not a number", self.name),
        }
    }
}

fn encoded(ask: &ScriptRequest) -> Bytes {
    let mut bytes = BytesMut::new();
    ask.encode(0, &mut bytes);
    bytes.freeze()
}

fn create(path: &str, flags: i32) -> ClientRequest<'_> {
    ClientRequest::Create(CreateRequest {
        path: Some(path.into()),
        data: Some(b""),
        acl: Some(vec![Acl::open_unsafe()]),
        flags,
        ttl: None,
    })
}

fn seen_event(kind: EventKind, path: &str, root: &str) -> Observation {
    Observation::Event {
        kind,
        path: path.replace(root, ROOT),
    }
}

/// Replaces text in encoded data. `from` and `to` have the same length, so that length fields stay
/// valid.
fn replaced(bytes: &[u8], from: &str, to: &str) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let mut at = 0;
    while let Some(found) = bytes[at..]
        .windows(from.len())
        .position(|window| window == from.as_bytes())
    {
        bytes[at + found..at + found + to.len()].copy_from_slice(to.as_bytes());
        at += found + to.len();
    }
    bytes
}

/// Sorts each run of consecutive events.
fn sort_events(observations: &mut [Observation]) {
    for run in observations
        .chunk_by_mut(|one, next| matches!((one, next), (Observation::Event { .. }, Observation::Event { .. })))
    {
        run.sort_by_key(|one| format!("{one:?}"));
    }
}
