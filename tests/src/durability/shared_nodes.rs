//! Invariants of the nodes that all workers write to: a queue of sequential nodes and a counter. No
//! model can predict the order, but no sequence number is used twice, the numbers rise with the
//! transactions, and each version has one writer.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use orana_wire::zookeeper::{ErrorCode, Stat};

use super::{check::FoundTree, operation::TreeOperation, worker::SharedWrite};

/// Parent of the shared nodes.
pub const ROOT: &str = "/shared";
/// The queue. Its children are sequential.
pub const QUEUE: &str = "/shared/queue";
/// The counter. All workers increment its version.
pub const COUNTER: &str = "/shared/counter";

/// An unacknowledged operation: the number of the worker, the position, and the operation.
pub type UnansweredOperation<'a> = (usize, usize, &'a TreeOperation);

/// The known state of the shared nodes.
#[derive(Debug, Default)]
pub struct SharedModel {
    /// The nodes of the queue: data and transaction.
    queue: BTreeMap<String, (Vec<u8>, i64)>,
    /// The sequence number of each transaction, over the whole run.
    numbers: BTreeMap<i64, i32>,
    deletions: i32,
    /// The newest transaction that changed the queue, if known.
    pzxid: i64,
    version: i32,
}

impl SharedModel {
    /// An empty queue and an unwritten counter.
    pub fn new(queue: &Stat) -> SharedModel {
        SharedModel {
            pzxid: queue.pzxid,
            ..SharedModel::default()
        }
    }

    /// Compares the found state with the acknowledged writes. Returns which unacknowledged operations
    /// were or were not applied, as far as the state shows it.
    pub fn check(
        &mut self,
        found: &FoundTree,
        mut facts: Vec<SharedWrite>,
        unanswered: &[UnansweredOperation<'_>],
    ) -> Result<Vec<(usize, usize, bool)>> {
        facts.sort_by_key(|fact| fact.zxid);
        for fact in &facts {
            self.apply_write(fact)?;
        }
        let mut applied = Vec::new();
        let deleted = self.check_queue_nodes(found, unanswered, &mut applied)?;
        self.check_queue_stat(found, deleted)?;
        self.check_counter(found, &facts, unanswered, &mut applied)?;
        Ok(applied)
    }

    fn apply_write(&mut self, fact: &SharedWrite) -> Result<()> {
        match (&fact.operation, &fact.path) {
            (TreeOperation::Create { data, .. }, Some(path)) => self.insert(path, data.clone(), fact.zxid)?,
            (TreeOperation::Delete { path, .. }, _) => {
                self.queue
                    .remove(path)
                    .with_context(|| format!("{path} was deleted twice"))?;
                self.deletions += 1;
            }
            _ => return Ok(()),
        }
        self.pzxid = fact.zxid;
        Ok(())
    }

    fn insert(&mut self, path: &str, data: Vec<u8>, zxid: i64) -> Result<()> {
        let number = path.rsplit_once("q-").and_then(|(_, number)| number.parse().ok());
        let number: i32 = number.with_context(|| format!("`{path}` has no number"))?;
        let before = self.numbers.range(..zxid).next_back();
        let after = self.numbers.range(zxid + 1..).next();
        ensure!(
            before.is_none_or(|(_, before)| *before < number) && after.is_none_or(|(_, after)| number < *after),
            "the number of `{path}` (zxid {zxid:#x}) lies between {before:?} and {after:?}: reused or not rising"
        );
        self.numbers.insert(zxid, number);
        self.queue.insert(path.to_owned(), (data, zxid));
        Ok(())
    }

    /// Returns whether a deletion was applied in an unknown transaction.
    fn check_queue_nodes(
        &mut self,
        found: &FoundTree,
        unanswered: &[UnansweredOperation<'_>],
        applied: &mut Vec<(usize, usize, bool)>,
    ) -> Result<bool> {
        let mut deleted = false;
        for (worker, place, operation) in unanswered {
            if let TreeOperation::Delete { path, .. } = operation {
                let gone = !found.contains_key(path);
                applied.push((*worker, *place, gone));
                if gone && self.queue.remove(path).is_some() {
                    self.deletions += 1;
                    deleted = true;
                }
            }
        }
        let prefix = format!("{QUEUE}/");
        for (path, seen) in found
            .range(prefix.clone()..)
            .take_while(|(path, _)| path.starts_with(&prefix))
        {
            if let Some((data, zxid)) = self.queue.get(path) {
                ensure!(
                    *data == seen.data && *zxid == seen.stat.czxid,
                    "{path} is not the node that was acknowledged: {:?}",
                    seen.stat
                );
                continue;
            }
            let creator = unanswered
                .iter()
                .find(|(.., operation)| matches!(operation, TreeOperation::Create { data, .. } if *data == seen.data));
            let (worker, place, _) = creator.with_context(|| format!("no worker has created {path}"))?;
            applied.push((*worker, *place, true));
            self.insert(path, seen.data.clone(), seen.stat.czxid)?;
            self.pzxid = self.pzxid.max(seen.stat.czxid);
        }
        for (worker, place, operation) in unanswered {
            let known = applied
                .iter()
                .any(|(other_worker, other_position, _)| (other_worker, other_position) == (worker, place));
            if matches!(operation, TreeOperation::Create { .. }) && !known {
                applied.push((*worker, *place, false));
            }
        }
        let lost = self.queue.keys().find(|path| !found.contains_key(*path));
        ensure!(
            lost.is_none(),
            "the acknowledged node {} is missing",
            lost.map_or("", String::as_str)
        );
        Ok(deleted)
    }

    fn check_queue_stat(&mut self, found: &FoundTree, deleted: bool) -> Result<()> {
        let stat = &found.get(QUEUE).context("the queue is missing")?.stat;
        let created = i32::try_from(self.numbers.len())?;
        ensure!(
            stat.cversion == created + self.deletions,
            "{created} creations and {} deletions, but the queue is {stat:?}",
            self.deletions
        );
        ensure!(
            stat.pzxid == self.pzxid || (deleted && stat.pzxid > self.pzxid),
            "the queue was last changed under {:#x}, but it is {stat:?}",
            self.pzxid
        );
        self.pzxid = stat.pzxid;
        Ok(())
    }

    fn check_counter(
        &mut self,
        found: &FoundTree,
        facts: &[SharedWrite],
        unanswered: &[UnansweredOperation<'_>],
        applied: &mut Vec<(usize, usize, bool)>,
    ) -> Result<()> {
        let counter = found.get(COUNTER).context("the counter is missing")?;
        let mut versions: BTreeMap<i32, (&[u8], i64)> = BTreeMap::new();
        let mut last = self.version;
        for fact in facts.iter().filter(|fact| fact.code == ErrorCode::Ok) {
            let (TreeOperation::Set { data, .. }, Some(stat)) = (&fact.operation, &fact.stat) else {
                continue;
            };
            ensure!(
                stat.version > last && stat.mzxid == fact.zxid,
                "version {} of the counter was given under zxid {:#x}, after version {last}",
                stat.version,
                fact.zxid
            );
            last = stat.version;
            versions.insert(stat.version, (data, fact.zxid));
        }
        let current = counter.stat.version;
        ensure!(
            current >= last,
            "version {last} of the counter was acknowledged, but it has {current}"
        );
        let sets: Vec<_> = unanswered
            .iter()
            .filter(|(.., operation)| matches!(operation, TreeOperation::Set { .. }))
            .collect();
        let answered = versions.len();
        let raised = usize::try_from(current - self.version)?;
        ensure!(
            raised - answered <= sets.len(),
            "the counter was incremented {raised} times: {answered} acknowledged and at most {} unacknowledged writes",
            sets.len()
        );
        if let Some((data, zxid)) = versions.get(&current) {
            ensure!(
                counter.data == *data && counter.stat.mzxid == *zxid,
                "version {current} of the counter is not the acknowledged one: {:?}",
                counter.stat
            );
        } else if current > self.version {
            let author = sets
                .iter()
                .find(|(.., operation)| matches!(operation, TreeOperation::Set { data, .. } if *data == counter.data));
            let Some((worker, place, _)) = author else {
                bail!("no worker has written version {current} of the counter");
            };
            applied.push((*worker, *place, true));
        }
        self.version = current;
        Ok(())
    }
}
