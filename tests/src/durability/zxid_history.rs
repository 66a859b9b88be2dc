//! Invariants of transaction ids over the whole run: a zxid is never reused, never goes backwards, and
//! times have the same order.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use orana_wire::zookeeper::Stat;

/// The transactions so far.
#[derive(Debug, Default)]
pub struct ZxidHistory {
    /// The newest transaction in any reply.
    newest: i64,
    /// Acknowledged writes since the last kill.
    record_write: BTreeSet<i64>,
    /// The first transaction after the last restart.
    restart_zxid: i64,
    /// The time of each transaction, as far as the stats of nodes show it.
    times: BTreeMap<i64, i64>,
}

impl ZxidHistory {
    /// The newest transaction in any reply.
    pub fn newest(&self) -> i64 {
        self.newest
    }

    /// Records the transaction of an acknowledged write.
    pub fn record_write(&mut self, zxid: i64) -> Result<()> {
        ensure!(
            zxid > self.restart_zxid,
            "a write was answered with zxid {zxid:#x}, but {:#x} had been seen before the last kill",
            self.restart_zxid
        );
        ensure!(self.record_write.insert(zxid), "two writes have zxid {zxid:#x}");
        self.newest = self.newest.max(zxid);
        Ok(())
    }

    /// Records the transaction in the first reply after a restart.
    pub fn record_restart(&mut self, zxid: i64) -> Result<()> {
        ensure!(
            zxid >= self.newest,
            "the zxid went backwards at the restart: {zxid:#x} after {:#x}",
            self.newest
        );
        self.newest = zxid;
        self.restart_zxid = zxid;
        self.record_write.clear();
        Ok(())
    }

    /// Checks the transactions and times of a node against each other and against all other nodes.
    pub fn check_node(&mut self, path: &str, stat: &Stat) -> Result<()> {
        ensure!(
            0 < stat.czxid && stat.czxid <= stat.mzxid && stat.czxid <= stat.pzxid,
            "zxids of {path} are out of order: {stat:?}"
        );
        ensure!(
            stat.ctime <= stat.mtime,
            "{path} was written before it was created: {stat:?}"
        );
        ensure!(
            stat.mzxid.max(stat.pzxid) <= self.newest,
            "{path} is newer than the server: {stat:?}"
        );
        self.check_time(path, stat.czxid, stat.ctime)?;
        self.check_time(path, stat.mzxid, stat.mtime)
    }

    fn check_time(&mut self, path: &str, zxid: i64, time: i64) -> Result<()> {
        let known = *self.times.entry(zxid).or_insert(time);
        ensure!(known == time, "{path}: zxid {zxid:#x} has the times {known} and {time}");
        let before = self.times.range(..zxid).next_back();
        let after = self.times.range(zxid + 1..).next();
        ensure!(
            before.is_none_or(|(_, before)| *before <= time) && after.is_none_or(|(_, after)| time <= *after),
            "{path}: time {time} of zxid {zxid:#x} does not fit its neighbours {before:?} and {after:?}"
        );
        Ok(())
    }

    /// Forgets the times of transactions that no stat shows any more.
    pub fn retain_times(&mut self, shown: &BTreeSet<i64>) {
        self.times.retain(|zxid, _| shown.contains(zxid));
    }
}
