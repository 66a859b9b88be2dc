//! Checks after a restart: reads the whole tree and determines how many unacknowledged operations of a
//! worker were applied. A server applies the requests of a connection in order, so these must be the
//! first ones, without a gap.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use orana_wire::zookeeper::{ServerReply, Stat};

use super::{
    model::TreeModel,
    operation::TreeOperation,
    worker::{SentOperation, SessionWorker},
};
use crate::clients::{
    raw_client::{RawClient, RawReply, ReceivedFrame, WAIT_TIMEOUT},
    requests,
};

/// Number of nodes that are requested at once.
const BATCH_SIZE: usize = 100;
/// Placeholder for the transaction in which an abandoned session expired.
const EXPIRY: i64 = i64::MIN + 1;

/// A node as found after the restart.
#[derive(Debug, PartialEq, Eq)]
pub struct FoundNode {
    /// Its data.
    pub data: Vec<u8>,
    /// Its stat.
    pub stat: Stat,
}

/// A subtree by path.
pub type FoundTree = BTreeMap<String, FoundNode>;

/// Reads the subtree of `root`.
pub fn read_tree(client: &mut RawClient, root: &str) -> Result<FoundTree> {
    let mut found = FoundTree::new();
    let mut level = vec![root.to_owned()];
    while !level.is_empty() {
        let mut next = Vec::new();
        for chunk in level.chunks(BATCH_SIZE) {
            for path in chunk {
                client.queue(&requests::get_data(path));
                client.queue(&requests::get_children(path));
            }
            client.flush()?;
            for path in chunk {
                let (data, children) = (receive_reply(client)?, receive_reply(client)?);
                let (ServerReply::Data(data, stat), ServerReply::ChildrenStat(names, again)) = (
                    data.reply(requests::get_data(path).op())?,
                    children.reply(requests::get_children(path).op())?,
                ) else {
                    bail!("{path}: the replies have the wrong types");
                };
                ensure!(stat == again, "{path} has two stats: {stat:?} and {again:?}");
                ensure!(
                    usize::try_from(stat.num_children) == Ok(names.len()),
                    "{path} has {} children, but its stat says {}",
                    names.len(),
                    stat.num_children
                );
                next.extend(names.iter().map(|name| format!("{path}/{name}")));
                let data = data.unwrap_or_default().to_vec();
                found.insert(path.clone(), FoundNode { data, stat });
            }
        }
        level = next;
    }
    Ok(found)
}

fn receive_reply(client: &mut RawClient) -> Result<RawReply> {
    match client.receive(WAIT_TIMEOUT)? {
        ReceivedFrame::Reply(response) => {
            ensure!(
                response.is_ok(),
                "a listed node cannot be read: {}",
                response.header.err
            );
            Ok(response)
        }
        ReceivedFrame::Event(event) => bail!("unexpected event: {event:?}"),
    }
}

/// Other knowledge about the unacknowledged operations of a worker.
#[derive(Debug, Default)]
pub struct SettleHints {
    /// Operations, by position, that were or were not applied.
    pub known: Vec<(usize, bool)>,
    /// Whether the session could be resumed. `None` if the worker did not try.
    pub resumed: Option<bool>,
    /// Whether the session has expired since.
    pub expired: bool,
}

/// Updates the model of a worker to the found state if some number of its unacknowledged operations
/// explains it. Returns that number.
pub fn settle_pending(
    worker: &mut SessionWorker,
    found: &FoundTree,
    newest: i64,
    hints: &SettleHints,
) -> Result<usize> {
    let mut reasons = Vec::new();
    for count in 0..=worker.pending.len() {
        let explained = check_hints(worker, count, hints)
            .and_then(|()| assume_applied(worker, count, hints.expired))
            .and_then(|model| compare(&model, found, worker.newest, newest).map(|()| model));
        match explained {
            Ok(mut model) => {
                for (path, node) in &mut model.nodes {
                    if let Some(seen) = found.get(path) {
                        node.update_from_stat(&seen.stat);
                    }
                }
                worker.model = model;
                worker.pending.clear();
                return Ok(count);
            }
            Err(reason) => reasons.push(format!("  {count} of them: {reason:#}")),
        }
    }
    let pending: Vec<&TreeOperation> = worker.pending.iter().map(|sent| &sent.operation).collect();
    bail!(
        "no number of the {1} unacknowledged operations explains the state of {0}:\n{2}\nthe operations are {pending:#?}",
        worker.home,
        pending.len(),
        reasons.join("\n")
    )
}

fn check_hints(worker: &SessionWorker, count: usize, hints: &SettleHints) -> Result<()> {
    for (place, applied) in &hints.known {
        ensure!(
            *applied == (*place < count),
            "the shared operation at position {place} {} applied",
            if *applied { "was" } else { "was not" }
        );
    }
    let close = worker
        .pending
        .iter()
        .position(|sent| sent.operation == TreeOperation::Close);
    let ended = worker.closed || close.is_some_and(|place| place < count);
    if let Some(resumed) = hints.resumed {
        ensure!(
            resumed != ended,
            "the session was {}",
            if resumed { "resumed" } else { "gone" }
        );
    }
    Ok(())
}

fn assume_applied(worker: &SessionWorker, count: usize, expired: bool) -> Result<TreeModel> {
    let mut model = worker.model.clone();
    let first = worker.pending.iter().take(count).enumerate();
    for (place, SentOperation { operation, .. }) in first.filter(|(_, sent)| !sent.operation.is_shared()) {
        model.apply(operation, -1 - i64::try_from(place)?, worker.key.id);
    }
    if expired {
        model.expire(worker.key.id, EXPIRY);
    }
    Ok(model)
}

/// Compares the found state with the model. Transactions without a reply have placeholders in the
/// model. They must be later than all acknowledged ones and in the order of their operations.
fn compare(model: &TreeModel, found: &FoundTree, answered: i64, newest: i64) -> Result<()> {
    let mut places: BTreeMap<i64, i64> = BTreeMap::new();
    for path in found.keys() {
        ensure!(model.nodes.contains_key(path), "{path} should not exist");
    }
    for (path, node) in &model.nodes {
        let seen = found.get(path).with_context(|| format!("{path} is missing"))?;
        ensure!(seen.data == node.data, "{path} has other data");
        let mut expected = node.clone();
        let zxids = [
            (&mut expected.czxid, seen.stat.czxid),
            (&mut expected.mzxid, seen.stat.mzxid),
            (&mut expected.pzxid, seen.stat.pzxid),
        ];
        for (zxid, seen) in zxids {
            if *zxid < 0 {
                // Positions count down from -1. Negated, they have the order of the operations.
                *zxid = *places.entry(-*zxid).or_insert(seen);
            }
        }
        let mut alone = TreeModel::default();
        alone.nodes.insert(path.clone(), expected);
        let stat = Stat {
            cversion: model.stat(path).map_or(0, |stat| stat.cversion),
            num_children: model.stat(path).map_or(0, |stat| stat.num_children),
            ..alone.stat(path).unwrap_or_default()
        };
        let stat = Stat {
            ctime: node.ctime.unwrap_or(seen.stat.ctime),
            mtime: node.mtime.unwrap_or(seen.stat.mtime),
            ..stat
        };
        ensure!(stat == seen.stat, "{path} is {:?}, expected was {stat:?}", seen.stat);
    }
    let mut last = answered;
    for zxid in places.values() {
        ensure!(
            last < *zxid && *zxid <= newest,
            "unacknowledged operations were applied under {places:x?}, after {answered:#x}"
        );
        last = *zxid;
    }
    Ok(())
}
