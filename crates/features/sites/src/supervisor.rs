//! Runs a follower for each link while this member leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_api::sites::LinkState;
use orana_catalog::LinkRecord;
use orana_core::Revision;
use orana_kernel::SystemCaller;
use orana_member::supervisor::Subtasks;
use orana_member::{MemberQuery, QueryEncoding};
use orana_transport::ApiResult;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::Sites;
use crate::connection::SiteConnection;
use crate::follower::{LinkProgress, LinkStatus, SiteFollower};
use crate::link_lease::cleanup;

const INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct RunningLink {
    /// The version of its record.
    version: Revision,
    progress: watch::Receiver<LinkProgress>,
    /// `None` if the link cannot start.
    task: Option<AbortHandle>,
}

/// Asks for the status of all links. Only the leader has an answer other than `None`.
#[derive(Serialize, Deserialize)]
pub(crate) struct LinkStatusQuery;

impl MemberQuery for LinkStatusQuery {
    const NAME: &'static str = "site-links";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Option<Vec<LinkStatus>>;
}

impl Drop for RunningLink {
    fn drop(&mut self) {
        if let Some(task) = &self.task {
            task.abort();
        }
    }
}

impl Sites {
    /// The links that this member follows as the leader, by name. A channel closes when its link is changed or
    /// removed, or when another member leads.
    pub fn progress(&self) -> BTreeMap<String, watch::Receiver<LinkProgress>> {
        let running = self.running.lock();
        let channels = running.iter().map(|(name, link)| (name.clone(), link.progress.clone()));
        channels.collect()
    }
}

impl Sites {
    /// The states of the links; `None` unless this member leads.
    pub(crate) fn link_statuses(&self) -> Option<Vec<LinkStatus>> {
        let channels = self.progress().into_values();
        let statuses = channels.map(|progress| progress.borrow().status.clone());
        self.follows_sites().then(|| statuses.collect())
    }

    fn follows_sites(&self) -> bool {
        self.kernel.members().is_in_charge()
    }

    /// Runs until it is dropped, which ends the followers, too.
    pub(crate) async fn follow_sites(self: Arc<Self>, system: SystemCaller) {
        // After a restart of this task, the followers of its previous run are gone.
        self.running.lock().clear();
        let mut tasks = Subtasks::<()>::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            tasks.reap();
            self.drop_idle_offer();
            if !self.follows_sites() {
                self.running.lock().clear();
                continue;
            }
            self.align_followers(&system, &mut tasks);
            for name in system.member().read(LinkRecord::removed_names) {
                if let Err(error) = Box::pin(clear_removed_link(&system, &name)).await {
                    tracing::debug!(site = name, %error, "cannot remove the copies of a removed link; retrying");
                }
            }
        }
    }

    fn align_followers(&self, system: &SystemCaller, tasks: &mut Subtasks<()>) {
        let wanted: BTreeMap<String, Revision> = system.member().read(|state| {
            let names = LinkRecord::names(state).into_iter();
            names
                .filter_map(|name| LinkRecord::version(state, &name).map(|version| (name, version)))
                .collect()
        });
        let is_wanted = |name: &String, link: &mut RunningLink| wanted.get(name) == Some(&link.version);
        self.running.lock().retain(is_wanted);
        for (name, version) in wanted {
            if self.running.lock().contains_key(&name) {
                continue;
            }
            let link = self.start_follower(system, &name, version, tasks);
            self.running.lock().insert(name, link);
        }
    }

    fn start_follower(
        &self,
        system: &SystemCaller,
        name: &str,
        version: Revision,
        tasks: &mut Subtasks<()>,
    ) -> RunningLink {
        let (sender, progress) = watch::channel(LinkProgress::default());
        sender.send_modify(|progress| {
            progress.status.name = name.to_owned();
            progress.status.version = version.0;
        });
        let task = match self.prepare_link(system, name) {
            Ok((link, connection)) => {
                let follower = SiteFollower::new(system.clone(), link, connection, sender);
                Some(tasks.spawn(follower.run()))
            }
            Err(reason) => {
                tracing::warn!(site = name, reason, "the link to another site cannot start");
                sender.send_modify(|progress| {
                    progress.status.state = LinkState::Rejected;
                    progress.status.error = Some(reason);
                });
                None
            }
        };
        RunningLink {
            version,
            progress,
            task,
        }
    }

    fn prepare_link(&self, system: &SystemCaller, name: &str) -> Result<(LinkRecord, SiteConnection), String> {
        let own_site = self.kernel.site();
        let own_site = own_site.ok_or("the leader of this site has no name; start all members with `--site NAME`")?;
        let link = system.member().read(|state| LinkRecord::read(state, name));
        let link = link.map_err(|error| format!("{error}; add the site again"))?;
        let link = link.ok_or("the link was removed")?;
        self.kernel.check_outbound()?;
        let connection = SiteConnection::new(own_site, &link)?;
        Ok((link, connection))
    }
}

async fn clear_removed_link(system: &SystemCaller, name: &str) -> ApiResult<()> {
    for action in system.member().read(|state| cleanup(state, name)) {
        system.propose(action).await?;
    }
    Ok(())
}
