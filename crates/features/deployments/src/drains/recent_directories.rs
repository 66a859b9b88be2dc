//! Finds the services that an address has just left, because their subscribers may still have it in their lists.

use std::collections::BTreeSet;
use std::time::Duration;

use orana_access::Caller;
use orana_catalog::Exception;
use orana_kernel::events::{EventQuery, REMOVALS, StoredEvent};
use orana_member::wall_time;
use orana_state::ServiceDirectory;
use orana_transport::ApiResult;

use super::record::is_own_instance;
use super::target::DrainTarget;
use crate::Deployments;

/// How long a drain assumes that a removed instance can remain in lists. It covers a client that has to move to another
/// member, poll, and refresh its cache.
const LOOKBACK: Duration = Duration::from_mins(3);
const MAX_REMOVALS: usize = 10_000;
/// An unresponsive member must not delay a drain. The other members have the same events.
const SEARCH_TIMEOUT: Duration = Duration::from_millis(500);

impl Deployments {
    /// The directories that list one of the caller's instances at the target, or did within [`LOOKBACK`].
    ///
    /// Other directories are left out, or else one team could block another's drain by briefly registering the address
    /// in a service with a stalled subscriber. All anonymous clients count as one account.
    pub(super) async fn recent_directories(
        &self,
        caller: &Caller,
        target: &DrainTarget,
    ) -> ApiResult<Vec<ServiceDirectory>> {
        let mut directories = BTreeSet::new();
        let mut provider_accounts = BTreeSet::new();
        // This comes first, so that an instance that leaves during the search is not missed.
        let view = self.kernel.unrestricted_view(Exception::DrainHistory).await?;
        for (service, instance) in target.instances(&view) {
            let directory = service.id.directory();
            if instance.is_remote() || !is_own_instance(caller, directory, instance.application()) {
                continue;
            }
            directories.insert(directory.clone());
            let leases = instance.registrations.iter().filter_map(|one| one.lease);
            provider_accounts.extend(leases.map(|lease| view.records().lease_account(lease)));
        }
        drop(view);

        for removal in self.recent_removals(target).await {
            let directory = ServiceDirectory::from_stored(&removal.namespace, &removal.directory);
            // An event does not name the application, so only its account links an interface to the caller's provider.
            if provider_accounts.contains(&removal.account) || caller.may_write(&directory.namespace, &directory.path) {
                directories.insert(directory);
            }
        }
        Ok(Vec::from_iter(directories))
    }

    async fn recent_removals(&self, target: &DrainTarget) -> Vec<StoredEvent<String>> {
        let query = EventQuery {
            subjects: Vec::from_iter((!target.is_whole_site()).then(|| target.address.to_string())),
            namespace: target.namespace.clone(),
            events: REMOVALS.to_vec(),
            from: Some(wall_time() - LOOKBACK),
            limit: MAX_REMOVALS,
            // Another account must not be able to push a removal out of the results.
            limit_of_a_share: Some(MAX_REMOVALS),
            ..EventQuery::default()
        };
        // This member has caught up, so its own log has every removal that was made with quorum.
        let mut removals = self
            .kernel
            .unfiltered_events(Exception::DrainHistory, query, SEARCH_TIMEOUT)
            .await;
        // A subject also matches a service that has the same name as the host.
        removals.retain(|removal| {
            removal.is_local_provider() && (target.is_whole_site() || target.address.covers(&removal.address()))
        });
        removals
    }
}
