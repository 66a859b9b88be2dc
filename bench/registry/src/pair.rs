//! Two client programs, in Rust or Java: one registers providers, the other one subscribes. Measures the
//! time between them.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::peer::PeerProcess;
use orana_tests::process::LogFile;

use crate::quantile::Quantiles;

/// Maximum time for a reply of a program.
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(60);

/// A registrant, a watcher, and the measured times.
pub struct PeerPair {
    /// The name of the client.
    pub name: &'static str,
    /// Registers and unregisters providers.
    pub registrant: PeerProcess,
    /// Reports each list that it receives.
    pub watcher: PeerProcess,
    /// Time from the start of a registration to the list, in microseconds.
    added: Vec<u64>,
    /// The same for an unregistration.
    removed: Vec<u64>,
    /// Time until `register` returns.
    answered: Vec<u64>,
}

/// The measured times of one client.
pub struct PairTimes {
    /// Time from the start of a registration to the list.
    pub added: Quantiles,
    /// The same for an unregistration.
    pub removed: Quantiles,
    /// Time until `register` returns.
    pub answered: Quantiles,
}

impl PeerPair {
    /// Starts both programs. `command` creates the command for a role.
    ///
    /// # Errors
    /// A program does not become ready.
    pub fn start(name: &'static str, home: &Path, command: impl Fn(&str) -> Result<Command>) -> Result<PeerPair> {
        let start = |role: &str| {
            let log = LogFile::new(home.join(format!("{name}-{role}.log")));
            let mut peer = PeerProcess::start(command(role)?, format!("{name} {role}"), log)?;
            peer.wait_for("READY", REPLY_TIMEOUT)?;
            Ok::<_, anyhow::Error>(peer)
        };
        Ok(PeerPair {
            name,
            registrant: start("registrant")?,
            watcher: start("watcher")?,
            added: Vec::new(),
            removed: Vec::new(),
            answered: Vec::new(),
        })
    }

    /// Suspends both programs, so that their background work does not affect others.
    ///
    /// # Errors
    /// A program has ended.
    pub fn pause(&mut self) -> Result<()> {
        self.registrant.process().pause()?;
        self.watcher.process().pause()
    }

    /// Resumes both programs.
    ///
    /// # Errors
    /// A program has ended.
    pub fn resume(&mut self) -> Result<()> {
        self.registrant.process().resume()?;
        self.watcher.process().resume()
    }

    /// Registers and unregisters one provider.
    ///
    /// # Errors
    /// The watcher does not report a change in time.
    pub fn measure_change(&mut self, port: u16, counts: bool) -> Result<()> {
        let (started_at, ended) = self.request_change("ADD", "ADDED", port)?;
        let added = self.wait_for_list(port, true)?;
        let (removal_started_at, _) = self.request_change("REMOVE", "REMOVED", port)?;
        let removed = self.wait_for_list(port, false)?;
        if counts {
            self.added.push(added.saturating_sub(started_at));
            self.answered.push(ended.saturating_sub(started_at));
            self.removed.push(removed.saturating_sub(removal_started_at));
        }
        Ok(())
    }

    /// Requests a change. Returns when it started and ended, in microseconds since 1970.
    fn request_change(&mut self, verb: &str, done: &str, port: u16) -> Result<(u64, u64)> {
        let answer = self
            .registrant
            .request(&format!("{verb} {port}"), done, REPLY_TIMEOUT)?;
        let numbers: Vec<u64> = answer.split(' ').map(str::parse).collect::<Result<_, _>>()?;
        let [answered, started_at, ended] = numbers.as_slice() else {
            anyhow::bail!("`{done} {answer}` does not have three numbers");
        };
        ensure!(*answered == u64::from(port), "requested {port}, got `{answer}`");
        Ok((*started_at, *ended))
    }

    /// Waits for the first list with (or without) this port. Returns its time.
    fn wait_for_list(&mut self, port: u16, there: bool) -> Result<u64> {
        let port = port.to_string();
        self.watcher.wait_until(REPLY_TIMEOUT, |line| {
            let mut words = line.strip_prefix("LIST ")?.split(' ');
            let time = words.next()?.parse().ok()?;
            (words.any(|word| word == port) == there).then_some(time)
        })
    }

    /// Returns the measured times.
    pub fn into_times(self) -> (&'static str, PairTimes) {
        let times = PairTimes {
            added: Quantiles::of(self.added),
            removed: Quantiles::of(self.removed),
            answered: Quantiles::of(self.answered),
        };
        (self.name, times)
    }
}
