//! Runs the cycle of writing, killing, restarting and checking.

use std::{
    collections::BTreeSet,
    fmt, mem,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use orana_wire::zookeeper::{ClientRequest, ServerReply, Stat};

use super::{
    check::{self, FoundTree, SettleHints},
    shared_nodes::{self, SharedModel},
    worker::{AnsweredWrites, SessionWorker},
    zxid_history::ZxidHistory,
};
use crate::clients::{
    raw_client::{ConnectOptions, RawClient, RawError},
    requests::{self, NodeMode},
};
use crate::servers::test_server::TestServer;
use crate::{differential::rng::SeededRng, scenario::eventually};

/// Number of sessions that are always resumed.
const RESUMED_SESSIONS: usize = 4;
/// Their timeout, longer than a restart takes.
const LONG_TIMEOUT_MS: i32 = 20_000;
/// The timeout of the session that expires now and then.
const SHORT_TIMEOUT_MS: i32 = 1_500;
/// Tolerance beyond timeout and tick for a busy host.
const SLACK: Duration = Duration::from_secs(2);

/// A server under test and its expected state.
pub struct CrashTest<'a> {
    server: &'a mut TestServer,
    tick: Duration,
    rng: SeededRng,
    workers: Vec<SessionWorker>,
    shared: SharedModel,
    ledger: ZxidHistory,
    verdict: CrashReport,
}

/// The counts of a run.
#[derive(Debug, Default)]
pub struct CrashReport {
    /// Kills of a running server.
    pub kills: usize,
    /// Kills of a starting server.
    pub early_kills: usize,
    /// Acknowledged writes.
    pub answered: usize,
    /// Unacknowledged writes: applied ones and all.
    pub unanswered: (usize, usize),
    /// Sessions that expired.
    pub expired: usize,
    /// Sessions that were closed.
    pub closed: usize,
    /// The longest restart.
    pub slowest_start: Duration,
}

impl fmt::Display for CrashReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} kills and {} at the start; {} writes acknowledged, {} of {} unacknowledged ones applied; {} sessions \
             expired, {} were closed; slowest start {:.0?}",
            self.kills,
            self.early_kills,
            self.answered,
            self.unanswered.0,
            self.unanswered.1,
            self.expired,
            self.closed,
            self.slowest_start
        )
    }
}

impl<'a> CrashTest<'a> {
    /// Creates the shared nodes and opens the sessions. `tick` is the interval at which the server
    /// checks for expired sessions.
    pub fn start(server: &'a mut TestServer, tick: Duration, seed: u64) -> Result<CrashTest<'a>> {
        let mut rng = SeededRng::new(seed);
        let port = server.port();
        let mut client = RawClient::connect(port, LONG_TIMEOUT_MS)?;
        for path in [shared_nodes::ROOT, shared_nodes::QUEUE, shared_nodes::COUNTER] {
            create_node(&mut client, path)?;
        }
        let queue = stat(&mut client, shared_nodes::QUEUE)?;
        let mut workers = Vec::new();
        for number in 0..=RESUMED_SESSIONS {
            let home = format!("/worker-{number}");
            create_node(&mut client, &home)?;
            let timeout = if number == RESUMED_SESSIONS {
                SHORT_TIMEOUT_MS
            } else {
                LONG_TIMEOUT_MS
            };
            let home_stat = stat(&mut client, &home)?;
            workers.push(SessionWorker::start(
                port,
                &home,
                &home_stat,
                timeout,
                rng.below(usize::MAX) as u64,
            )?);
        }
        client.close()?;
        Ok(CrashTest {
            server,
            tick,
            rng,
            workers,
            shared: SharedModel::new(&queue),
            ledger: ZxidHistory::default(),
            verdict: CrashReport::default(),
        })
    }

    /// Kills and checks the server `kills` times. `meanwhile` gets the data directory and the number of
    /// the kill while the server is down.
    pub fn run(self, kills: usize, mut meanwhile: impl FnMut(&Path, usize) -> Result<()>) -> Result<CrashReport> {
        self.run_with(kills, |server, nth| {
            server.kill()?;
            meanwhile(&server.data(), nth)
        })
    }

    /// Stops and checks the server `rounds` times. `strike` gets the server during the writes, and the
    /// number of the round. It must end the server and leave it restartable.
    pub fn run_with(
        mut self,
        rounds: usize,
        mut strike: impl FnMut(&mut TestServer, usize) -> Result<()>,
    ) -> Result<CrashReport> {
        for nth in 1..=rounds {
            self.work_until(|server| strike(server, nth))
                .and_then(|()| self.start_and_check(nth % 4 == 2))
                .with_context(|| format!("at kill {nth} of {rounds}"))?;
        }
        Ok(self.verdict)
    }

    fn start_and_check(&mut self, abandon: bool) -> Result<()> {
        if self.rng.chance(20) {
            let after = Duration::from_millis(1 + self.rng.below(60) as u64);
            self.server.start_and_kill(after)?;
            self.verdict.early_kills += 1;
        }
        self.verdict.slowest_start = self.verdict.slowest_start.max(self.server.restart()?);
        let served = Instant::now();
        self.check_after_restart(abandon, served)
    }

    fn work_until(&mut self, strike: impl FnOnce(&mut TestServer) -> Result<()>) -> Result<()> {
        let time = Duration::from_millis(20 + self.rng.below(280) as u64);
        let server = &mut *self.server;
        let workers = &mut self.workers;
        thread::scope(|scope| {
            let threads: Vec<_> = workers
                .iter_mut()
                .map(|worker| scope.spawn(|| worker.write_until_closed()))
                .collect();
            thread::sleep(time);
            let struck = strike(server);
            if struck.is_err() {
                // Otherwise the connections of the workers would stay open.
                let _ = server.kill();
            }
            let worked = threads
                .into_iter()
                .map(|thread| thread.join().map_err(|_| anyhow!("a worker panicked"))?);
            let worked = worked.collect::<Result<Vec<()>>>();
            match (struck, worked) {
                (Err(struck), Err(worked)) => Err(worked.context(format!("{struck:#}, and before that"))),
                (struck, worked) => struck.and(worked).map(drop),
            }
        })?;
        self.verdict.kills += 1;
        Ok(())
    }

    fn check_after_restart(&mut self, abandon: bool, served: Instant) -> Result<()> {
        let port = self.server.port();
        let mut facts = Vec::new();
        let mut windows = Vec::new();
        for worker in &mut self.workers {
            let news: AnsweredWrites = mem::take(&mut worker.answered);
            self.verdict.answered += news.zxids.len();
            news.zxids
                .into_iter()
                .try_for_each(|zxid| self.ledger.record_write(zxid))?;
            facts.extend(news.facts);
            windows.extend(news.windows);
        }
        let mut hints: Vec<SettleHints> = Vec::new();
        for (number, worker) in self.workers.iter_mut().enumerate() {
            let mut hint = SettleHints::default();
            if abandon && number == RESUMED_SESSIONS {
                hint.expired = true;
                wait_for_expiry(worker, port, served, self.tick)?;
                self.verdict.expired += 1;
            } else {
                hint.resumed = Some(worker.resume(port).with_context(|| worker.home.clone())?);
            }
            hints.push(hint);
        }
        let mut client = RawClient::open(
            port,
            &ConnectOptions::new(LONG_TIMEOUT_MS).last_seen(self.ledger.newest()),
        )
        .context("the server refuses a client that has seen the newest acknowledged zxid")?;
        let mark = client.call(&ClientRequest::Ping)?.header.zxid;
        self.ledger.record_restart(mark)?;
        let common = check::read_tree(&mut client, shared_nodes::ROOT)?;
        self.settle_shared(&common, facts, &mut hints)?;
        let mut shown = BTreeSet::new();
        self.check_times(&common, &windows, &mut shown)?;
        for number in 0..self.workers.len() {
            self.settle_worker(number, &mut client, &hints, &windows, &mut shown)?;
        }
        self.ledger.retain_times(&shown);
        client.close()?;
        for worker in &mut self.workers {
            if worker.closed {
                worker.renew(port)?;
            }
        }
        Ok(())
    }

    fn settle_shared(
        &mut self,
        found: &FoundTree,
        facts: Vec<super::worker::SharedWrite>,
        hints: &mut [SettleHints],
    ) -> Result<()> {
        let mut unanswered = Vec::new();
        for (number, worker) in self.workers.iter().enumerate() {
            let shared = worker
                .pending
                .iter()
                .enumerate()
                .filter(|(_, sent)| sent.operation.is_shared());
            unanswered.extend(shared.map(|(place, sent)| (number, place, &sent.operation)));
        }
        for (number, place, applied) in self.shared.check(found, facts, &unanswered)? {
            if let Some(hint) = hints.get_mut(number) {
                hint.known.push((place, applied));
            }
        }
        Ok(())
    }

    fn settle_worker(
        &mut self,
        number: usize,
        client: &mut RawClient,
        hints: &[SettleHints],
        windows: &[(i64, i64, i64)],
        shown: &mut BTreeSet<i64>,
    ) -> Result<()> {
        let (worker, hint) = (&mut self.workers[number], &hints[number]);
        let found = check::read_tree(client, &worker.home)?;
        let waiting = worker.pending.len();
        let applied = check::settle_pending(worker, &found, self.ledger.newest(), hint)?;
        self.verdict.unanswered.0 += applied;
        self.verdict.unanswered.1 += waiting;
        worker.newest = worker.newest.max(self.ledger.newest());
        if hint.expired || hint.resumed == Some(false) {
            self.verdict.closed += usize::from(!hint.expired);
            worker.closed = true;
        }
        self.check_times(&found, windows, shown)
    }

    /// Checks that the transactions and times of all nodes are consistent, and that acknowledged writes
    /// have the time at which they were made.
    fn check_times(&mut self, found: &FoundTree, windows: &[(i64, i64, i64)], shown: &mut BTreeSet<i64>) -> Result<()> {
        for (path, seen) in found {
            let stat = &seen.stat;
            self.ledger.check_node(path, stat)?;
            for (zxid, time) in [(stat.czxid, stat.ctime), (stat.mzxid, stat.mtime)] {
                shown.insert(zxid);
                if let Some((_, from, to)) = windows.iter().find(|(known, ..)| *known == zxid) {
                    ensure!(
                        (*from..=*to).contains(&time),
                        "{path} has the time {time}, but it was written between {from} and {to}"
                    );
                }
            }
        }
        Ok(())
    }
}

/// Waits until the timeout and a tick have passed. Then the session must be gone with all its nodes.
fn wait_for_expiry(worker: &mut SessionWorker, port: u16, served: Instant, tick: Duration) -> Result<()> {
    let latest = Duration::from_millis(SHORT_TIMEOUT_MS as u64) + tick + SLACK;
    let left = || latest.saturating_sub(served.elapsed());
    let mut client = RawClient::connect(port, LONG_TIMEOUT_MS)?;
    let mut owned = || -> Result<usize> {
        let found = match check::read_tree(&mut client, &worker.home) {
            Ok(found) => found,
            Err(error) => {
                // A node was deleted between two replies. Replies to the other requests are still on
                // their way.
                client = RawClient::connect(port, LONG_TIMEOUT_MS)?;
                return Err(error);
            }
        };
        let of_session = |seen: &&check::FoundNode| seen.stat.ephemeral_owner == worker.key.id;
        Ok(found.values().filter(of_session).count())
    };
    // A request of the session would renew it, so its nodes show when it has ended.
    if owned().is_ok_and(|nodes| nodes == 0) {
        thread::sleep(left());
    } else {
        eventually(left(), || {
            let nodes = owned()?;
            ensure!(nodes == 0, "{nodes} nodes of an expired session remain");
            Ok(())
        })?;
    }
    match RawClient::open(port, &ConnectOptions::resume(SHORT_TIMEOUT_MS, worker.key)) {
        Err(RawError::Rejected) => Ok(()),
        Err(error) => Err(error.into()),
        Ok(_) => Err(anyhow!("an expired session can still be resumed")),
    }
}

fn create_node(client: &mut RawClient, path: &str) -> Result<()> {
    let response = client.call(&requests::create(path, b"", NodeMode::Persistent))?;
    ensure!(response.is_ok(), "{path} cannot be created: {}", response.header.err);
    Ok(())
}

fn stat(client: &mut RawClient, path: &str) -> Result<Stat> {
    let request = requests::exists(path);
    match client.call(&request)?.reply(request.op())? {
        ServerReply::Stat(stat) => Ok(stat),
        other => Err(anyhow!("{path} was answered with {other:?}")),
    }
}
