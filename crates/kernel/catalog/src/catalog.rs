//! The parts of the catalog of one member, the way of its commands, and its background work.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_access::{Caller, JobError};
use orana_core::Revision;
use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_member::supervisor::Supervisor;
use orana_member::{MemberError, MemberHandle};
use orana_state::{AccountId, Command, CommandAction, CommandEffect, RejectionReason, State};
use tokio::sync::watch;

use crate::deregistration::WithdrawalHistory;
use crate::feed::ChangeFeed;
use crate::health_check::{Lookups, ProbeSlots};
use crate::index::{DirectoryIndex, ListCache};
use crate::service::ServiceCache;
use crate::subscriber::{ListReads, SubscriberSource};
use crate::{CatalogError, Listing, UpstreamLink};

/// Maximum number of attempts of a write if other clients change the same record.
pub(crate) const MAX_ATTEMPTS: usize = 16;

/// The shortest time between two rounds of the index, and the longest time of one round.
const INDEX_INTERVAL: Duration = Duration::from_millis(50);
/// After a round, the index rests this many times as long as the round took. So it has a tenth of one thread,
/// however many writes arrive. A request updates what it needs at once.
const INDEX_REST_FACTOR: u32 = 9;
/// The memory for encoded lists that readers share. A list that does not fit is encoded for each request.
const LIST_CACHE_BYTES: usize = 32 << 20;

/// The settings of the catalog.
#[derive(Clone, Debug)]
pub struct CatalogConfig {
    /// Time after which a service without instances, subscribers and settings is removed. Zero keeps it.
    pub empty_service_timeout: Duration,
    /// The networks that the health checks of remote clients may reach. If it is empty, they reach all but loopback
    /// and link-local addresses.
    pub health_check_networks: Arc<[ipnet::IpNet]>,
    /// The name of this site.
    pub site: Option<String>,
}

/// The catalog of one member.
pub struct Catalog {
    pub(crate) member: MemberHandle,
    pub(crate) config: CatalogConfig,
    pub(crate) feed: Arc<ChangeFeed>,
    pub(crate) index: DirectoryIndex,
    pub(crate) lists: ListCache,
    pub(crate) withdrawals: Arc<WithdrawalHistory>,
    pub(crate) services: Mutex<ServiceCache>,
    pub(crate) sources: Mutex<Vec<Weak<dyn SubscriberSource>>>,
    changes: watch::Sender<()>,
    /// The HTTP clients that follow lists.
    pub list_reads: ListReads,
    fork_changes: watch::Sender<()>,
    pub(crate) lookups: Arc<Lookups>,
    pub(crate) probe_slots: ProbeSlots,
    pub(crate) upstream_link: Mutex<Option<Weak<dyn UpstreamLink>>>,
}

/// The party in whose name a write is made.
#[derive(Clone, Copy)]
pub enum Author<'c> {
    /// A client, whose permissions are checked.
    Client(&'c Caller),
    /// The server itself.
    Server,
    /// The server, at the cost of the account with this name, as when the time of a temporary change is over. A site link
    /// pays in the same way. Records store an empty name for an anonymous client, and nobody is charged for it.
    ServerFor(&'c str),
}

/// A command that was applied.
pub(crate) struct Applied {
    pub(crate) zxid: Revision,
    pub(crate) effect: CommandEffect,
}

impl Catalog {
    /// The caller must start the background tasks with [`Catalog::spawn_tasks`].
    pub fn new(member: MemberHandle, config: CatalogConfig) -> Arc<Catalog> {
        let feed = Arc::new(ChangeFeed::default());
        member.add_instance_observer(feed.clone());
        let catalog = Arc::new(Catalog {
            index: DirectoryIndex::new(member.clone(), feed.clone()),
            lists: ListCache::new(LIST_CACHE_BYTES),
            withdrawals: Arc::default(),
            services: Mutex::default(),
            sources: Mutex::default(),
            changes: watch::Sender::new(()),
            list_reads: ListReads::default(),
            fork_changes: watch::Sender::new(()),
            lookups: Arc::default(),
            probe_slots: ProbeSlots::default(),
            upstream_link: Mutex::default(),
            member,
            config,
            feed,
        });
        catalog.answer_subscriber_queries();
        catalog.member.answer(&catalog.withdrawals, WithdrawalHistory::respond);
        catalog
    }

    /// The member whose state this catalog shows.
    pub fn member(&self) -> &MemberHandle {
        &self.member
    }

    /// The number of the latest command of the log that the lists of this member contain.
    pub fn revision(&self) -> Revision {
        self.member.read_instances(State::replicated_zxid)
    }

    /// Signals each provisional change, and their end. Watches of paths report only the changes of the log.
    pub fn fork_changes(&self) -> watch::Receiver<()> {
        self.fork_changes.subscribe()
    }

    /// Signals each change of a service. [`Catalog::generation`] has grown by then.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// The present listings of all directories, in no order. The caller of this function checks the scopes of its
    /// clients. Blocks.
    pub fn listings(&self) -> Vec<Arc<Listing>> {
        self.index.listings(|_| true)
    }

    /// Spawns the tasks that notify subscribers and listeners, check persistent instances, and remove unused data.
    pub fn spawn_tasks(self: &Arc<Self>, tasks: &Supervisor) {
        // A restart would lose the notifications that these two tasks have already dequeued.
        let catalog = self.clone();
        tasks.spawn_critical(
            "service-notifications",
            async move { catalog.watch_directories().await },
        );
        let catalog = self.clone();
        tasks.spawn_critical("config-notifications", async move { catalog.watch_configs().await });

        tasks.spawn_restarting("catalog-index", self, |catalog| async move {
            catalog.update_index().await;
        });
        tasks.spawn_restarting("health-checks", self, |catalog| async move {
            catalog.check_instances().await;
        });
        tasks.spawn_restarting("catalog-cleanup", self, |catalog| async move {
            catalog.maintain().await;
        });
    }

    async fn watch_directories(&self) {
        let mut replacements = 0;
        loop {
            self.feed.has_marks.notified().await;
            // This call also wakes the subscribers of the changed directories.
            let previous = std::mem::replace(&mut replacements, self.replacements());
            self.changes.send_replace(());
            if previous != replacements || self.member.is_provisional() {
                self.fork_changes.send_replace(());
            }
        }
    }

    /// Reads changed directories before a request needs them.
    async fn update_index(self: &Arc<Self>) {
        loop {
            tokio::time::sleep(INDEX_INTERVAL).await;
            if self.index.is_current() {
                continue;
            }
            let started = Instant::now();
            let round = self.blocking(move |catalog| catalog.index.update(Some(started + INDEX_INTERVAL)));
            if round.await.is_err() {
                return;
            }
            tokio::time::sleep(started.elapsed() * INDEX_REST_FACTOR).await;
        }
    }

    /// Runs work that takes longer than a task may block its thread.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Catalog) -> T + Send + 'static,
    ) -> Result<T, CatalogError> {
        let catalog = self.clone();
        let done = spawn_blocking(move || work(&catalog)).await;
        done.map_err(|_| JobError::Aborted.into())
    }

    /// Runs a search over a copy of the state, as a [job](Caller::run_job) of the caller.
    ///
    /// # Errors
    /// The error of `search`, or [`CatalogError::Overloaded`].
    pub async fn run_search<T: Send + 'static>(
        &self,
        caller: &Caller,
        search: impl FnOnce(&State, &Caller) -> Result<T, CatalogError> + Send + 'static,
    ) -> Result<T, CatalogError> {
        let member = self.member.clone();
        let searcher = caller.clone();
        caller.run_job(move || search(&member.clone_state(), &searcher)).await?
    }

    /// Applies everything that any member has acknowledged so far. A write that seems to change nothing must not succeed
    /// without this, because this member may have missed the change that the write is meant to undo.
    ///
    /// # Errors
    /// If there is no quorum. During an outage, it fails without waiting.
    pub async fn catch_up(&self) -> Result<(), MemberError> {
        if self.member.has_lost_quorum() {
            self.member.check_quorum()?;
        }
        if self.member.has_other_members() {
            self.member.catch_up().await?;
        }
        Ok(())
    }

    /// Executes a command. `subject` names the path in a rejection by an ACL.
    pub(crate) async fn execute(
        &self,
        author: Author<'_>,
        subject: &str,
        action: CommandAction,
    ) -> Result<Applied, CatalogError> {
        let command = match author {
            Author::Client(caller) => caller.command(action),
            Author::Server => Command::of_server(action),
            Author::ServerFor("") => Command::of_server(action),
            Author::ServerFor(account) => Command::of_server_for(Some(AccountId::new(account)), action),
        };
        let outcome = self.member.propose_for_instance(command).await?;
        match outcome.result {
            Ok(effect) => Ok(Applied {
                zxid: outcome.zxid,
                effect,
            }),
            Err(RejectionReason::NoAuth) => Err(CatalogError::Protected(subject.to_owned())),
            Err(rejection) => Err(CatalogError::Rejected(rejection)),
        }
    }
}
