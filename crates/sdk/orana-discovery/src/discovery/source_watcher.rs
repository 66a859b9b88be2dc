//! Watches one source, and starts again after a failure.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt};
use orana_wire::discovery::ApplicationNames;
use tokio::sync::watch;
use tokio::time::sleep;

use super::instance_store::{InstanceList, InstanceStore};
use super::metadata_report::MetadataReport;
use super::provider_index::DiscoverySource;
use crate::backend::ConnectionStatus;
use crate::backend::reconnect_loop::with_jitter;
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay before a failed watch is started again.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Watches a source in one session.
pub(super) struct SourceWatcher {
    pub(super) source: DiscoverySource,
    pub(super) instances: Arc<dyn InstanceStore>,
    pub(super) report: Arc<dyn MetadataReport>,
    pub(super) status: watch::Receiver<ConnectionStatus>,
    pub(super) state: WatchState,
}

/// The progress of a watch.
#[derive(Default)]
pub(super) enum WatchState {
    #[default]
    New,
    Failed,
    Running(BoxStream<'static, SourceUpdate>),
    Ended,
}

/// News about a source.
#[derive(Debug)]
pub(super) enum SourceUpdate {
    /// The instances of the application.
    Instances(Arc<InstanceList>),
    /// The names of the applications.
    Names(Arc<ApplicationNames>),
    /// The source cannot be read. The watcher tries again.
    Failed(RegistryError),
    /// The session has ended. No update follows.
    Ended,
}

impl SourceWatcher {
    /// Waits for the next update.
    pub(super) async fn next_update(&mut self) -> SourceUpdate {
        match &self.state {
            WatchState::Running(_) => {}
            WatchState::Ended => return std::future::pending().await,
            WatchState::New | WatchState::Failed => {
                if matches!(self.state, WatchState::Failed) {
                    sleep(with_jitter(RETRY_DELAY)).await;
                }
                match self.start().await {
                    Ok(updates) => self.state = WatchState::Running(updates),
                    Err(error) => {
                        self.state = WatchState::Failed;
                        return SourceUpdate::Failed(error);
                    }
                }
            }
        }
        if let WatchState::Running(updates) = &mut self.state
            && let Some(update) = updates.next().await
        {
            return update;
        }
        self.state = WatchState::Ended;
        SourceUpdate::Ended
    }

    async fn start(&mut self) -> Result<BoxStream<'static, SourceUpdate>, RegistryError> {
        // An error means that the store was closed. Then the watch fails, too.
        let _ = self.status.wait_for(ConnectionStatus::is_connected).await;
        Ok(match &self.source {
            DiscoverySource::AllApplications => {
                let names = self.instances.watch_applications().await?;
                names.map(SourceUpdate::Names).boxed()
            }
            DiscoverySource::Mapping(interface) => {
                let names = self.report.watch_mapping(interface).await?;
                names.map(SourceUpdate::Names).boxed()
            }
            DiscoverySource::Instances(application) => match self.instances.watch(application).await {
                // Any client can write a mapping. One bad name must not hide the other applications.
                Err(error) if error.kind() == RegistryErrorKind::Invalid => {
                    tracing::warn!(%error, "an application with an invalid name is skipped; check the mapping");
                    stream::iter([SourceUpdate::Instances(Arc::default())])
                        .chain(stream::pending())
                        .boxed()
                }
                lists => lists?.map(SourceUpdate::Instances).boxed(),
            },
        })
    }
}
