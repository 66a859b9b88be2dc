//! Continues after a failed write without a restart of the process.
//!
//! ```text
//!  a write fails ─▶ the engine ends, the store is closed: clients can read the state in memory
//!     ▲                                      │ another member becomes the leader
//!     │                                      ▼
//!  new engine, as after a start ◀── the store is opened and checked, as soon as the disk works
//! ```
//!
//! After a failed flush, the content of the disk is unknown. So nothing is written into open files any more,
//! and nothing that was not flushed before counts as durable, unless the new check finds it on the disk.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use orana_core::Backoff;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::cluster::ClusterMember;
use crate::error::{EngineError, StartError};
use crate::limits::disk_reserve::DiskReserve;
use crate::raft::RaftEngine;
use crate::store::{DurableContent, MemberStore, StoreOptions};

/// Delay before the first attempt to open the store. It doubles up to [`MAX_RETRY_DELAY`].
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);
/// A disk that works for this time does not fail again because of the same problem.
const STABLE_TIME: Duration = Duration::from_secs(60);

/// What is needed to open the store again.
pub(crate) struct DiskRecovery {
    pub(crate) directory: PathBuf,
    pub(crate) raft: Arc<RaftEngine>,
    pub(crate) disk: Arc<DiskReserve>,
    pub(crate) cluster: Arc<ClusterMember>,
    /// Whether this member was started without a cluster.
    pub(crate) is_alone: bool,
}

impl DiskRecovery {
    /// Starts a new engine after each failure of the store. Ends if the engine has a fault.
    pub(crate) async fn run(self) {
        let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        loop {
            let started = Instant::now();
            let mut reason = match self.raft.wait_for_end().await {
                reason @ EngineError::Storage { .. } => reason,
                reason @ EngineError::Internal { .. } => return self.raft.report_fault(reason),
            };
            // A simulated disk never fails a write, so this is a bug.
            if crate::simulation::is_active() {
                return self.raft.report_fault(reason);
            }
            self.disk.set_failure(Some(reason.clone()));
            tracing::error!(
                %reason,
                "the disk of this member is failing: clients can read but not write here; the member will retry \
                 automatically"
            );
            if started.elapsed() > STABLE_TIME {
                backoff.reset();
            }
            let (closed, ()) = tokio::join!(self.raft.close_store(), self.raft.resign());
            let Some(mut durable) = closed else {
                return self.raft.report_fault(reason);
            };
            loop {
                tokio::time::sleep(backoff.next_delay()).await;
                let Err(error) = self.restart(&mut durable).await else {
                    break;
                };
                let latest = EngineError::storage(error);
                if latest != reason {
                    tracing::warn!(reason = %latest, "the disk of this member is still failing");
                    self.disk.set_failure(Some(latest.clone()));
                    reason = latest;
                }
            }
            if let Err(error) = self.take_up_role().await {
                tracing::debug!(%error, "the new engine has stopped");
                continue;
            }
            self.disk.set_failure(None);
            tracing::info!("the disk of this member has recovered");
        }
    }

    async fn restart(&self, durable: &mut DurableContent) -> Result<(), StartError> {
        let (directory, expected) = (self.directory.clone(), durable.clone());
        let opening = move || MemberStore::reopen(&directory, StoreOptions::default(), &expected);
        let opened = crate::runtime::blocking::spawn_blocking(opening).await;
        // The report has nothing new: the failed write has left an incomplete tail.
        let (store, _) = opened.map_err(StartError::Interrupted)??;
        let store = Arc::new(store);
        let started = self.raft.restart(store.clone()).await;
        if started.is_err() {
            // This attempt may have removed entries that were never committed.
            *durable = store.close().await;
        }
        started
    }

    /// Another member leads by now, unless this member is alone.
    async fn take_up_role(&self) -> Result<(), StartError> {
        if self.is_alone {
            self.raft.elect().await?;
            self.raft.wait_until_ready(None, &watch::Sender::default()).await?;
        }
        if self.is_alone || self.cluster.removal().is_some() {
            self.raft.stop_clock();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::sync::atomic::Ordering;

    use orana_state::{AclEntry, Command, CommandAction, NodeLifetime, State, WriteOp};

    use super::*;
    use crate::{MemberConfig, MemberError, MemberHandle};

    async fn start(directory: &Path) -> MemberHandle {
        let config = MemberConfig {
            write_timeout: Duration::from_secs(60),
            ..MemberConfig::new(directory)
        };
        MemberHandle::start(config, watch::Sender::default())
            .await
            .expect("a member")
    }

    async fn create(member: &MemberHandle, path: &str) -> Result<(), MemberError> {
        let write = WriteOp::Create {
            path: path.into(),
            data: None,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            sequential: false,
        };
        let command = Command {
            issuer: None,
            identities: Arc::from([]),
            received_at: None,
            payer: None,
            action: CommandAction::Write(write),
        };
        let outcome = member.propose(command).await?;
        assert!(outcome.result.is_ok(), "{path}: {outcome:?}");
        Ok(())
    }

    async fn wait_for_disk(member: &MemberHandle, is_working: bool) {
        let deadline = Instant::now() + Duration::from_secs(30);
        while member.status().disk_failure.is_none() != is_working {
            assert!(Instant::now() < deadline, "{:?}", member.status());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_member_answers_reads_while_its_disk_fails_and_continues_by_itself() {
        let parent = tempfile::tempdir().expect("a directory");
        let (data, away) = (parent.path().join("data"), parent.path().join("away"));
        let member = start(&data).await;
        for round in 0..3 {
            create(&member, &format!("/before-{round}")).await.expect("a write");
            fs::rename(&data, &away).expect("the disk is gone");
            let store = member.local.raft.store().expect("an open store");
            store.fails_to_flush.store(true, Ordering::Relaxed);
            drop(store);
            let waiting = {
                let (member, path) = (member.clone(), format!("/waiting-{round}"));
                tokio::spawn(async move { create(&member, &path).await })
            };
            wait_for_disk(&member, false).await;
            let rejected = create(&member, "/refused").await;
            assert!(matches!(rejected, Err(MemberError::DiskFailure(_))), "{rejected:?}");
            assert!(member.check_writable().is_err() && !member.has_quorum());
            assert!(member.read(|state| state.node(&format!("/before-{round}")).is_some()));

            fs::rename(&away, &data).expect("the disk is back");
            let written = waiting.await.expect("a task");
            written.expect("the write that was waiting");
            wait_for_disk(&member, true).await;
            create(&member, &format!("/after-{round}")).await.expect("a write");
        }
        let digest = member.read(State::digest);
        member.stop(Duration::from_secs(1)).await;
        drop(member);
        let member = start(&data).await;
        assert_eq!(member.read(State::digest), digest, "all writes are on the disk");
        assert!(member.read(|state| state.node("/refused").is_none()));
        member.stop(Duration::from_secs(1)).await;
    }
}
