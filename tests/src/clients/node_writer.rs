//! Sessions that write to a cluster without a pause, and notice each failure that an application would
//! notice.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, bail, ensure};
use orana_wire::zookeeper::{ClientRequest, ErrorCode, ServerReply};

use crate::clients::{
    raw_client::{ConnectOptions, RawClient, RawError, RawReply},
    requests::{self, NodeMode},
};
use crate::servers::test_cluster::MemberPort;

/// Maximum time until a session is resumed, while members restart on a busy host.
const RESUME_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// A session that creates one node after the other in a directory of its own. It also owns an ephemeral
/// node. If the scenario disturbs its member, it continues at another one, or at the same.
#[derive(Debug)]
pub struct NodeWriter {
    ports: Vec<Arc<MemberPort>>,
    /// The member of the current connection, and its era at that time.
    at: usize,
    era: usize,
    client: RawClient,
    timeout_ms: i32,
    directory: String,
    written: usize,
    newest_zxid: i64,
    longest_wait: Duration,
    moves: usize,
    expects_disconnects: bool,
}

/// Writers that run at the same time, each in a thread of its own.
#[derive(Debug)]
pub struct WriterGroup {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<NodeWriter>>>,
}

impl NodeWriter {
    /// Opens a session at member `at` and creates its nodes.
    pub fn start(ports: Vec<Arc<MemberPort>>, at: usize, directory: &str, timeout_ms: i32) -> Result<NodeWriter> {
        let port = ports.get(at).context("a member")?;
        let era = port.era().context("the member is stopped")?;
        let client = RawClient::connect(port.number, timeout_ms)?;
        let mut writer = NodeWriter {
            ports,
            at,
            era,
            client,
            timeout_ms,
            directory: directory.to_owned(),
            written: 0,
            newest_zxid: 0,
            longest_wait: Duration::ZERO,
            moves: 0,
            expects_disconnects: false,
        };
        writer.create(directory, NodeMode::Persistent)?;
        writer.create(&writer.session_node(), NodeMode::Ephemeral)?;
        writer.longest_wait = Duration::ZERO;
        Ok(writer)
    }

    /// Resumes the session at the same member if that closes the connection. The ephemeral node may be a lock, so a
    /// member does that when it has had no leader for a third of the session's timeout.
    pub fn expecting_disconnects(mut self) -> NodeWriter {
        self.expects_disconnects = true;
        self
    }

    /// The parent of the written nodes, which are named 0, 1, 2, …
    pub fn directory(&self) -> &str {
        &self.directory
    }

    /// The number of acknowledged nodes.
    pub fn written(&self) -> usize {
        self.written
    }

    /// The longest time until a write was acknowledged.
    pub fn longest_wait(&self) -> Duration {
        self.longest_wait
    }

    /// How often the session continued at another member.
    pub fn moves(&self) -> usize {
        self.moves
    }

    /// The current connection.
    pub fn client(&mut self) -> &mut RawClient {
        &mut self.client
    }

    /// Creates the next node.
    pub fn write(&mut self) -> Result<()> {
        self.create(&format!("{}/{}", self.directory, self.written), NodeMode::Persistent)?;
        self.written += 1;
        Ok(())
    }

    /// Checks that the session is alive: it still owns its ephemeral node.
    pub fn ensure_alive(&mut self) -> Result<()> {
        let path = self.session_node();
        let request = requests::exists(&path);
        let (response, _) = self.call(&request)?;
        ensure!(response.is_ok(), "{path} is gone, so the session has ended");
        match response.reply(request.op())? {
            ServerReply::Stat(stat) if stat.ephemeral_owner == self.client.session().id => Ok(()),
            other => Err(anyhow!("{path} has another owner: {other:?}")),
        }
    }

    /// Ends the session.
    pub fn close(self) -> Result<()> {
        Ok(self.client.close()?)
    }

    fn session_node(&self) -> String {
        format!("{}-session", self.directory)
    }

    fn create(&mut self, path: &str, mode: NodeMode) -> Result<()> {
        let started = Instant::now();
        let (response, is_repeated) = self.call(&requests::create(path, b"", mode))?;
        let error = ErrorCode::from_i32(response.header.err);
        // The connection has ended after the write, but before its response.
        let is_known = is_repeated && error == Some(ErrorCode::NodeExists);
        ensure!(response.is_ok() || is_known, "{path} cannot be created: {error:?}");
        self.longest_wait = self.longest_wait.max(started.elapsed());
        Ok(())
    }

    /// Sends a request. Repeats it if the scenario has disturbed the member, and returns whether it did so.
    fn call(&mut self, request: &ClientRequest<'_>) -> Result<(RawReply, bool)> {
        let started = Instant::now();
        let mut is_repeated = false;
        loop {
            match self.client.call(request) {
                // The member has no quorum, and the write had no effect.
                Ok(response) if response.header.err == ErrorCode::OperationTimeout as i32 => {
                    ensure!(
                        started.elapsed() < RESUME_TIMEOUT,
                        "member {} keeps refusing the writes of {}",
                        self.at,
                        self.directory
                    );
                    thread::sleep(RETRY_DELAY);
                    continue;
                }
                Ok(response) => {
                    self.newest_zxid = response.header.zxid;
                    return Ok((response, is_repeated));
                }
                Err(RawError::Closed) if self.ports[self.at].may_disconnect(self.era) => self.resume()?,
                Err(RawError::Closed) if self.expects_disconnects => drop(self.move_to(self.at)?),
                Err(error) => {
                    let waited = started.elapsed();
                    return Err(error).with_context(|| {
                        format!("{} failed at member {} after {waited:.1?}", self.directory, self.at)
                    });
                }
            }
            is_repeated = true;
        }
    }

    /// Continues the session at member `at`. Returns the previous connection.
    pub fn move_to(&mut self, at: usize) -> Result<RawClient> {
        let deadline = Instant::now() + RESUME_TIMEOUT;
        loop {
            if let Some(previous) = self.try_resume(at)? {
                return Ok(previous);
            }
            ensure!(
                Instant::now() < deadline,
                "{} cannot continue at member {at}",
                self.directory
            );
            thread::sleep(RETRY_DELAY);
        }
    }

    /// Continues the session at the next member that accepts it.
    fn resume(&mut self) -> Result<()> {
        let deadline = Instant::now() + RESUME_TIMEOUT;
        let mut at = self.at;
        loop {
            at = (at + 1) % self.ports.len();
            if self.try_resume(at)?.is_some() {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "{} cannot continue", self.directory);
            thread::sleep(RETRY_DELAY);
        }
    }

    /// Returns the previous connection, or `None` if the member does not accept the session now: it stops or
    /// starts, or has not seen the newest write of the session yet.
    fn try_resume(&mut self, at: usize) -> Result<Option<RawClient>> {
        let port = self.ports.get(at).context("a member")?;
        let Some(era) = port.era() else { return Ok(None) };
        let session = self.client.session();
        let options = ConnectOptions::resume(self.timeout_ms, session).last_seen(self.newest_zxid);
        match RawClient::open(port.number, &options) {
            Ok(client) => {
                ensure!(client.session() == session, "the server has resumed another session");
                (self.at, self.era) = (at, era);
                self.moves += 1;
                Ok(Some(std::mem::replace(&mut self.client, client)))
            }
            Err(RawError::Rejected) => bail!("member {at} does not know the session of {}", self.directory),
            Err(_) => Ok(None),
        }
    }
}

impl WriterGroup {
    /// Lets all writers write.
    pub fn start(writers: Vec<NodeWriter>) -> WriterGroup {
        let stop = Arc::new(AtomicBool::new(false));
        let start = |mut writer: NodeWriter| {
            let stop = stop.clone();
            thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    writer.write()?;
                }
                Ok(writer)
            })
        };
        let threads = writers.into_iter().map(start).collect();
        WriterGroup { stop, threads }
    }

    /// Stops the writers after their current write. Fails if one has noticed a failure.
    pub fn stop(self) -> Result<Vec<NodeWriter>> {
        self.stop.store(true, Ordering::Relaxed);
        let ended = self.threads.into_iter().map(JoinHandle::join);
        // All of them, so that none runs on.
        let ended: Vec<_> = ended.collect();
        let ended = ended
            .into_iter()
            .map(|one| one.map_err(|_| anyhow!("a writer panicked"))?);
        ended.collect()
    }
}
