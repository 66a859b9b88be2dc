//! Asks all members for the clients that subscribe to services and listen to configs.

use orana_access::ProtocolKind;
use orana_catalog::{ClientScope, Config, Exception, Listeners, MemberClients, Service, SubscriberReport};
use orana_core::Revision;
use orana_state::ServiceDirectory;

use crate::kernel::Kernel;

impl Kernel {
    /// The subscribers of the directories of these services, which come from a caller's view. `by_directory` has one list
    /// for each service. A member that has not applied `revision` counts as unresponsive.
    pub async fn subscribers<'s>(
        &self,
        services: impl IntoIterator<Item = &'s Service>,
        revision: Revision,
    ) -> SubscriberReport {
        let directories = Vec::from_iter(services.into_iter().map(|service| service.id.directory().clone()));
        self.catalog.subscribers(&directories, revision).await
    }

    /// Like [`Kernel::subscribers`], for any directories.
    pub async fn unfiltered_subscribers(
        &self,
        _: Exception,
        directories: &[ServiceDirectory],
        revision: Revision,
    ) -> SubscriberReport {
        self.catalog.subscribers(directories, revision).await
    }

    /// Whether some clients may be unknown, because a member is silent or its clients are still reconnecting.
    pub async fn may_lack_clients(&self) -> bool {
        let report = self.catalog.subscribers(&[], self.revision()).await;
        let is_waiting = report.members_missing_clients.iter().any(|(_, delay)| !delay.is_zero());
        is_waiting || !report.unresponsive_members.is_empty()
    }

    /// The listeners of configs that were read through a caller's view.
    pub async fn listeners(&self, configs: &[&Config]) -> Listeners {
        let ids = Vec::from_iter(configs.iter().map(|config| config.id.clone()));
        self.catalog.listeners(&ids).await
    }

    /// What each member reports about its clients, starting with this member.
    pub async fn unfiltered_clients(&self, _: Exception, scope: ClientScope) -> Vec<MemberClients> {
        let mut members = self.catalog.clients(scope).await;
        for member in &mut members {
            member.address = self.members().name_of(&member.address);
        }
        members
    }

    /// The protocol of each client of this member. Blocks.
    pub fn own_client_protocols(&self) -> Vec<ProtocolKind> {
        let report = self.catalog.own_clients(&ClientScope::Counts);
        report.clients.iter().map(|client| client.protocol).collect()
    }
}
