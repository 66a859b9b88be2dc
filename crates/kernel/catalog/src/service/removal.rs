//! Removes services without instances: by hand, and by themselves once nothing has used them for a while.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::{Caller, Role};
use orana_core::audit::AuditEvent;
use orana_core::{Category, Revision};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::site::SitePolicy;
use orana_state::{CommandAction, RejectionReason, ServiceDirectory, State};

use super::{ServiceId, ServiceSettings, sibling};
use crate::{Author, Catalog, CatalogError, Instance};

/// Maximum number of directories that one round removes.
const MAX_REMOVALS: usize = 2000;

/// The directories that the leader has found empty.
#[derive(Default)]
pub(crate) struct EmptyServices {
    /// The revision of each directory, and when it was first seen empty at that revision.
    directories: HashMap<ServiceDirectory, (Revision, Instant)>,
    /// Whether a member did not respond to the last query for subscribers.
    is_member_missing: bool,
}

impl EmptyServices {
    /// Returns the directories that have stayed empty for `timeout`. `empty` has each one with its revision.
    fn due(
        &mut self,
        empty: Vec<(ServiceDirectory, Revision)>,
        timeout: Duration,
        now: Instant,
    ) -> Vec<ServiceDirectory> {
        let previous = std::mem::take(&mut self.directories);
        let mut due = Vec::new();
        for (directory, revision) in empty {
            let known = previous.get(&directory).filter(|(known, _)| *known == revision);
            let since = known.map_or(now, |(_, since)| *since);
            if now.saturating_duration_since(since) >= timeout && due.len() < MAX_REMOVALS {
                due.push(directory.clone());
            }
            self.directories.insert(directory, (revision, since));
        }
        due
    }
}

/// The directories of the service in `directory` that exist, the newest one first: the oldest one has made the
/// directory of the interface, which goes with it.
fn own_directories(state: &State, directory: &ServiceDirectory) -> Vec<ServiceDirectory> {
    let categories = [Category::Providers, Category::Consumers];
    let mut directories: Vec<_> = categories
        .iter()
        .filter_map(|category| sibling(directory, *category))
        .collect();
    if directories.is_empty() {
        directories.push(directory.clone());
    }
    directories.retain(|directory| state.directory_changed(directory).is_some());
    let created = |directory: &ServiceDirectory| state.node(&directory.path).map(|node| node.stat().czxid);
    directories.sort_by_key(|directory| std::cmp::Reverse(created(directory)));
    directories
}

/// Whether the service in `directory` has directories, and all of them can be removed.
fn is_removable(state: &State, directory: &ServiceDirectory) -> bool {
    let directories = own_directories(state, directory);
    let is_free = |directory: &ServiceDirectory| {
        state.check_directory_removal(directory).is_ok() && ServiceSettings::services_in(state, directory).is_empty()
    };
    !directories.is_empty() && directories.iter().all(is_free)
}

impl Catalog {
    /// Removes a service without instances, and its settings. Returns the revision that has the change.
    ///
    /// # Errors
    /// If the service is unknown or has instances, if ZooKeeper clients have made its directory, if the caller
    /// may not change it, or this member cannot write.
    pub async fn remove_service(
        &self,
        caller: &Caller,
        service: &ServiceId,
        reason: &str,
    ) -> Result<Revision, CatalogError> {
        let directory = service.directory();
        caller.require(Role::Client, "remove service", &directory.path)?;
        caller.check_path(&directory.namespace, &directory.path)?;
        let listing = self.index.listing(directory);
        let instances = listing.instances_of(service.key());
        if !instances.is_empty() {
            let hint = if instances.iter().all(Instance::is_remote) {
                "they are registered at other sites, so deregister them there"
            } else {
                "deregister them first"
            };
            return Err(CatalogError::Conflict(format!("`{service}` has instances; {hint}")));
        }
        let state = self.member.clone_state();
        if state.site_policy(directory, service.key()) != SitePolicy::default() {
            return Err(CatalogError::Conflict(format!(
                "`{service}` has a policy for other sites; set it to `fallback` with `orana site policy update` first"
            )));
        }
        let (_, settings_changed) = ServiceSettings::read(&state, service)?;
        let has_settings = ServiceSettings::exist(&state, service);
        let mut directories = own_directories(&state, directory);
        let rejection = directories
            .iter()
            .find_map(|one| state.check_directory_removal(one).err());
        drop(state);
        match rejection {
            Some(_) if has_settings => directories.clear(),
            Some(RejectionReason::NoAuth) => {
                return Err(CatalogError::Conflict(format!(
                    "ZooKeeper clients have made the directory `{}` and may rely on it; remove it with \
                     a ZooKeeper client",
                    directory.path
                )));
            }
            Some(_) => {
                return Err(CatalogError::Conflict(format!(
                    "`{service}` has consumers, other versions or other entries; it can be removed once they have gone"
                )));
            }
            None if directories.is_empty() && !has_settings => {
                return Err(CatalogError::NotFound(format!("there is no service `{service}`")));
            }
            None => {}
        }
        let author = Author::Client(caller);
        for directory in directories {
            self.remove_directory(author, directory).await?;
        }
        let event = AuditEvent::ServiceRemoved(service.audited());
        let audited = AuditedChange {
            note: Some(AuditNote::new(event, Some(reason))),
            records: Vec::from_iter(
                has_settings.then(|| ServiceSettings::default().to_write(service, settings_changed)),
            ),
            ..AuditedChange::default()
        };
        let applied = self.execute(author, &directory.path, CommandAction::Audited(Box::new(audited)));
        Ok(applied.await?.zxid)
    }

    async fn remove_directory(&self, author: Author<'_>, directory: ServiceDirectory) -> Result<(), CatalogError> {
        let path = directory.path.clone();
        match self
            .execute(author, &path, CommandAction::RemoveDirectory(directory))
            .await
        {
            Ok(_) | Err(CatalogError::Rejected(RejectionReason::NoNode)) => Ok(()),
            Err(CatalogError::Rejected(RejectionReason::NotEmpty) | CatalogError::Protected(_)) => Err(
                CatalogError::Conflict(format!("a client has just registered in `{path}`")),
            ),
            Err(error) => Err(error),
        }
    }

    /// One round of the leader.
    pub(crate) async fn remove_empty_services(self: &Arc<Self>, known: &mut EmptyServices) -> Result<(), CatalogError> {
        let timeout = self.config.empty_service_timeout;
        if timeout.is_zero() {
            return Ok(());
        }
        let empty = self.blocking(|catalog| {
            let listings = catalog.index.recent_listings().into_iter();
            let mut listings: Vec<_> = listings.filter(|listing| listing.groups.is_empty()).collect();
            listings.retain(|listing| catalog.member.read(|state| is_removable(state, &listing.directory)));
            let revisions = listings
                .iter()
                .map(|listing| (listing.directory.clone(), listing.revision));
            revisions.collect::<Vec<_>>()
        });
        let due = known.due(empty.await?, timeout, Instant::now());
        if due.is_empty() {
            return Ok(());
        }
        let providers = due
            .iter()
            .map(|one| sibling(one, Category::Providers).unwrap_or_else(|| one.clone()));
        let providers: Vec<_> = providers.collect();
        let report = self.subscribers(&providers, Revision::ZERO).await;
        // An isolated member may still serve subscribers, and a drain asks only about services that exist.
        if !report.unresponsive_members.is_empty() {
            known.is_member_missing = true;
            return Ok(());
        }
        // The member is back. Start over, so that its clients have time to subscribe again.
        if known.is_member_missing {
            *known = EmptyServices::default();
            return Ok(());
        }
        for (directory, subscribers) in due.iter().zip(&report.by_directory) {
            known.directories.remove(directory);
            if subscribers.iter().any(|subscriber| !subscriber.selects_any_interface()) {
                continue;
            }
            for directory in self.member.read(|state| own_directories(state, directory)) {
                match self.remove_directory(Author::Server, directory).await {
                    Ok(()) | Err(CatalogError::Conflict(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::application_directory;

    #[test]
    fn a_directory_is_due_when_it_has_not_changed_for_the_whole_time() {
        let start = Instant::now();
        let mut known = EmptyServices::default();
        let mut is_due = |revision, seconds| {
            let empty = vec![(application_directory("shop"), revision)];
            let now = start + Duration::from_secs(seconds);
            !known.due(empty, Duration::from_secs(60), now).is_empty()
        };
        assert!(!is_due(Revision(1), 0));
        assert!(!is_due(Revision(1), 59));
        assert!(!is_due(Revision(2), 60), "an instance has come and gone");
        assert!(is_due(Revision(2), 120));
    }
}
