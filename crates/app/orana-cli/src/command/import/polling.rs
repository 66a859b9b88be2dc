//! Imports from registries that are asked for everything again and again, because they report changes of
//! single services only: Nacos and Eureka.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use orana_api::imports::RegistrationCopy;

use super::checkpoint::ImportCheckpoint;
use super::live_copies::{COPY_TTL, LiveCopies};
use super::old_clients::OldClients;
use super::report::{ImportAction, ImportReport};
use super::{ImportCommand, stop_signal};
use crate::args::server_args::ServerArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Time between two copies of everything.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Reads a registry and copies its differences.
pub(super) trait PolledRegistry {
    /// `KIND://HOST:PORT`, without credentials.
    fn name(&self) -> &str;

    /// Copies everything that has changed, and returns the live instances.
    async fn copy(&mut self, import: &mut PolledImport<'_>) -> Result<LiveInstances, CommandError>;

    /// Removes everything that the checkpoint lists and that was not changed since. Returns the number of
    /// changed ones.
    async fn undo(&mut self, import: &mut PolledImport<'_>) -> Result<usize, CommandError>;
}

/// The live instances by their name.
pub(super) type LiveInstances = BTreeMap<String, LiveInstance>;

#[derive(Clone, PartialEq)]
pub(super) struct LiveInstance {
    pub(super) service: String,
    /// Describes the client.
    pub(super) client: String,
    pub(super) copy: RegistrationCopy,
}

/// The destination of a polled registry.
pub(super) struct PolledImport<'a> {
    pub(super) server: &'a ServerArgs,
    pub(super) checkpoint: ImportCheckpoint,
    pub(super) report: ImportReport,
    pub(super) is_dry_run: bool,
    only: &'a [String],
    live: LiveCopies,
    /// The live instances that may have a copy.
    known: LiveInstances,
    /// Those whose last change may not have arrived, because the round failed. The next round sends them again.
    unconfirmed: BTreeSet<String>,
    clients: OldClients,
}

impl ImportCommand {
    /// Imports from a registry, or removes what was imported.
    pub(super) async fn run_polled(&self, mut registry: impl PolledRegistry) -> Result<(), CommandError> {
        let mut import = PolledImport {
            server: &self.server,
            checkpoint: ImportCheckpoint::load(&self.server, registry.name()).await?,
            report: ImportReport::new(self.dry_run),
            is_dry_run: self.dry_run,
            only: &self.only,
            live: LiveCopies::default(),
            known: BTreeMap::new(),
            unconfirmed: BTreeSet::new(),
            clients: OldClients::default(),
        };
        import.report.paths_have_namespaces = self.from.starts_with("nacos://");
        if self.undo {
            return import.undo(&mut registry).await;
        }
        let copied = if self.follow {
            let stop = stop_signal()?;
            tokio::select! {
                followed = import.follow(&mut registry) => followed,
                () = stop => Ok(()),
            }
        } else {
            import.copy(&mut registry).await
        };
        if !self.dry_run {
            import.checkpoint.set_lease(import.live.lease());
            let saved = import.checkpoint.save(import.server).await;
            copied?;
            saved?;
            import.live.finish(import.server).await?;
        } else {
            copied?;
        }
        if self.follow {
            import.report.finish_following()
        } else {
            import.report.finish()
        }
    }
}

impl PolledImport<'_> {
    /// The first part of each path of `--only`.
    pub(super) fn named_roots(&self) -> impl Iterator<Item = &str> {
        let roots = self.only.iter().filter_map(|path| path.split('/').nth(1));
        roots.filter(|root| !root.is_empty())
    }

    /// Whether `--only` includes this path.
    pub(super) fn includes(&self, path: &str) -> bool {
        let is_below = |only: &String| {
            let rest = path.strip_prefix(only.trim_end_matches('/'));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        self.only.is_empty() || self.only.iter().any(is_below)
    }

    async fn copy(&mut self, registry: &mut impl PolledRegistry) -> Result<(), CommandError> {
        let mut live = registry.copy(self).await?;
        live.retain(|name, _| self.includes(name));
        if self.live.lease().is_none() {
            self.known.clear();
        }
        for (name, instance) in &live {
            if self.known.get(name) == Some(instance) && !self.unconfirmed.contains(name) {
                continue;
            }
            self.known.insert(name.clone(), instance.clone());
            self.unconfirmed.insert(name.clone());
            self.report.count(ImportAction::Register, name)?;
            self.clients
                .insert_named(instance.service.clone(), name, instance.client.clone());
            if !self.is_dry_run {
                self.live
                    .insert(self.server, instance.copy.clone(), &mut self.report)
                    .await?;
            }
        }
        for (name, instance) in self.known.iter().filter(|(name, _)| !live.contains_key(*name)) {
            self.unconfirmed.insert(name.clone());
            self.clients.remove_named(&instance.service, name);
            self.live
                .remove(self.server, instance.copy.clone(), &mut self.report)
                .await?;
        }
        if !self.is_dry_run {
            self.live.flush(self.server, &mut self.report).await?;
        }
        self.known = live;
        self.unconfirmed.clear();
        Ok(())
    }

    /// Copies changes until the rounds have failed for longer than the copies stay.
    ///
    /// Applications depend on the copies once the first round is complete. From then on, every error is retried, because
    /// a server that restarts or is overloaded can answer with any status.
    async fn follow(&mut self, registry: &mut impl PolledRegistry) -> Result<(), CommandError> {
        let mut has_copied = false;
        let mut failing_since = None::<Instant>;
        loop {
            match self.follow_once(registry, &mut has_copied).await {
                Ok(()) => failing_since = None,
                Err(CommandError::Message(kind, reason)) if has_copied || kind == FailureKind::Unreachable => {
                    match failing_since {
                        None => {
                            print::note(format_args!("{reason}; connecting again"));
                            // The copies have their full time from now on.
                            let _ = self.live.renew(self.server).await;
                            failing_since = Some(Instant::now());
                        }
                        Some(since) if since.elapsed() < COPY_TTL => {}
                        Some(_) if kind == FailureKind::Unreachable => {
                            print::note("the other registry is gone, and its copied registrations were removed");
                            return Ok(());
                        }
                        Some(_) => return Err(CommandError::Message(kind, reason)),
                    }
                }
                Err(error) => return Err(error),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn follow_once(
        &mut self,
        registry: &mut impl PolledRegistry,
        has_copied: &mut bool,
    ) -> Result<(), CommandError> {
        self.copy(registry).await?;
        // Later rounds report only problems.
        if !std::mem::replace(has_copied, true) {
            let _ = self.report.finish();
        }
        for line in self.clients.take_report() {
            print::text(&line)?;
        }
        self.live.renew_if_due(self.server).await?;
        self.checkpoint.set_lease(self.live.lease());
        self.checkpoint.save_if_due(self.server).await
    }

    async fn undo(mut self, registry: &mut impl PolledRegistry) -> Result<(), CommandError> {
        if self.checkpoint.is_empty() && self.checkpoint.lease.is_none() {
            let message = format!("nothing was imported from `{}`", registry.name());
            return Err(CommandError::new(FailureKind::NotFound, message));
        }
        if let Some(lease) = self.checkpoint.lease.take()
            && !self.is_dry_run
        {
            LiveCopies::end(self.server, &lease).await?;
        }
        let kept = registry.undo(&mut self).await?;
        if !self.is_dry_run {
            if self.only.is_empty() && !self.report.has_failures() {
                self.checkpoint.clear();
            }
            self.checkpoint.save(self.server).await?;
        }
        self.report.finish_undo(kept)
    }
}
