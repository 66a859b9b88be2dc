//! What was imported from a registry: the transactions that have written nodes, so that a later run and
//! `--undo` can tell imported nodes that were not changed since from all others. A node of ZooKeeper names
//! the transaction that has created it and the one that has changed it last, so one number stands for
//! hundreds of nodes.
//!
//! The checkpoint is stored in the destination, where it is as safe as the nodes and can be used from any
//! host.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use http::Method;
use orana_api::encode_segment;
use orana_wire::zookeeper::Stat;
use serde::{Deserialize, Serialize};

use crate::args::server_args::{CHANGE_TIMEOUT, ServerArgs, unless_silent};
use crate::failure::{CommandError, FailureKind};

/// What is written after the last save is not undone if this process is killed.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct ImportCheckpoint {
    /// The path of its document.
    path: String,
    marks: BTreeSet<u64>,
    /// The marks that the current run has found or made. All others have no node any more.
    used: BTreeSet<u64>,
    /// The lease of the copied registrations.
    pub(super) lease: Option<String>,
    /// Documents that were written elsewhere than in nodes, with a number for their content.
    pub(super) documents: BTreeMap<String, u64>,
    is_changed: bool,
    saved: Instant,
}

#[derive(Default, Serialize, Deserialize)]
struct CheckpointDocument {
    /// Each one as the difference to the previous one, because most are neighbors.
    marks: Vec<u64>,
    lease: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    documents: BTreeMap<String, u64>,
}

impl ImportCheckpoint {
    /// Reads the checkpoint of a registry. It is empty before the first import.
    pub(super) async fn load(server: &ServerArgs, source: &str) -> Result<ImportCheckpoint, CommandError> {
        let path = format!("/v1/imports/checkpoints/{}", encode_segment(source));
        let api = server.api(CHANGE_TIMEOUT)?;
        let response = unless_silent(&api, async { Ok(api.get(&path).await) }).await?;
        let document: CheckpointDocument = match response {
            Err(error) if error.is_not_found() => CheckpointDocument::default(),
            document => document?,
        };
        let marks = document.marks.iter().scan(0_u64, |previous, difference| {
            *previous = previous.wrapping_add(*difference);
            Some(*previous)
        });
        Ok(ImportCheckpoint {
            path,
            marks: marks.collect(),
            used: BTreeSet::new(),
            lease: document.lease,
            documents: document.documents,
            is_changed: false,
            saved: Instant::now(),
        })
    }

    /// Whether anything was imported.
    pub(super) fn is_empty(&self) -> bool {
        self.marks.is_empty() && self.documents.is_empty()
    }

    /// Whether an import has created the node, and nothing else has changed its data since.
    pub(super) fn is_imported(&mut self, stat: &Stat) -> bool {
        let marks = [stat.czxid, stat.mzxid].map(|zxid| zxid as u64);
        let is_imported = marks.iter().all(|mark| self.marks.contains(mark));
        if is_imported {
            self.used.extend(marks);
        }
        is_imported
    }

    /// Remembers a transaction of the import.
    pub(super) fn insert(&mut self, zxid: i64) {
        self.used.insert(zxid as u64);
        self.is_changed |= self.marks.insert(zxid as u64);
    }

    /// Remembers a document.
    pub(super) fn insert_document(&mut self, name: String, content: u64) {
        self.is_changed |= self.documents.insert(name, content) != Some(content);
    }

    pub(super) fn remove_document(&mut self, name: &str) {
        self.is_changed |= self.documents.remove(name).is_some();
    }

    pub(super) fn set_lease(&mut self, lease: Option<String>) {
        self.is_changed |= self.lease != lease;
        self.lease = lease;
    }

    /// Forgets transactions whose nodes do not exist any more. All nodes have been seen since the last call.
    pub(super) fn forget_unused(&mut self) {
        self.is_changed |= self.used.len() != self.marks.len();
        self.marks = std::mem::take(&mut self.used);
    }

    /// Forgets everything.
    pub(super) fn clear(&mut self) {
        self.is_changed = true;
        self.marks.clear();
        self.documents.clear();
        self.lease = None;
    }

    /// Saves the checkpoint if it has changed some time ago.
    pub(super) async fn save_if_due(&mut self, server: &ServerArgs) -> Result<(), CommandError> {
        if self.saved.elapsed() >= SAVE_INTERVAL {
            self.save(server).await
        } else {
            Ok(())
        }
    }

    /// Saves the checkpoint if it has changed.
    pub(super) async fn save(&mut self, server: &ServerArgs) -> Result<(), CommandError> {
        self.saved = Instant::now();
        if !self.is_changed {
            return Ok(());
        }
        let marks = self.marks.iter().scan(0_u64, |previous, mark| {
            let difference = mark.wrapping_sub(*previous);
            *previous = *mark;
            Some(difference)
        });
        let document = CheckpointDocument {
            marks: marks.collect(),
            lease: self.lease.clone(),
            documents: self.documents.clone(),
        };
        let body = if self.is_empty() && self.lease.is_none() {
            Vec::new()
        } else {
            serde_json::to_vec(&document).map_err(|error| CommandError::new(FailureKind::Failed, error))?
        };
        let api = server.api(CHANGE_TIMEOUT)?;
        api.exchange(Method::PUT, &self.path, body.into()).await?;
        self.is_changed = false;
        Ok(())
    }
}
