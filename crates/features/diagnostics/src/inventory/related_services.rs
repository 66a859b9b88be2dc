//! Finds the services of an application without looking at all services. The view knows what the application has
//! registered, and the members know what its clients subscribe to.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_catalog::{ClientScope, Service, SubscriptionTarget, View};
use orana_core::NamespaceId;
use orana_core::registry::tree;

use crate::Diagnostics;

/// The services behind a subscription.
fn subscribed_services(view: &View, subject: &SubscriptionTarget) -> Vec<Arc<Service>> {
    let is_public_application = |service: &&Arc<Service>| {
        let directory = service.id.directory();
        directory.namespace.is_public() && tree::is_application_directory(&directory.path)
    };
    match subject {
        SubscriptionTarget::List { directory, .. } => view.in_directory(directory).cloned().collect(),
        SubscriptionTarget::AllApplications => view.services().filter(is_public_application).cloned().collect(),
        SubscriptionTarget::Config(_) | SubscriptionTarget::Node(_) => Vec::new(),
    }
}

/// Those in the namespace, each once, in the order of the view.
fn distinct(mut services: Vec<Arc<Service>>, namespace: Option<&NamespaceId>) -> Vec<Arc<Service>> {
    services.sort_unstable_by(|one, other| one.id.sort_key().cmp(&other.id.sort_key()));
    services.dedup_by_key(|service| service.serial);
    services.retain(|service| namespace.is_none_or(|name| service.id.namespace == *name));
    services
}

impl Diagnostics {
    /// The services that one of these applications may call. Their health tells which ones it does call.
    pub(super) async fn possible_callees(
        &self,
        view: &View,
        applications: &BTreeSet<Arc<str>>,
        namespace: Option<&NamespaceId>,
    ) -> Vec<Arc<Service>> {
        let mut services = Vec::new();
        for name in applications {
            let called = view.involving(name).filter(|service| service.called_by.contains(name));
            services.extend(called.cloned());
        }
        let members = self
            .client_reports(ClientScope::Applications(applications.clone()))
            .await;
        for report in members.into_iter().filter_map(|member| member.report) {
            for subject in &report.subjects {
                services.extend(subscribed_services(view, subject));
            }
        }
        distinct(services, namespace)
    }

    /// The services that an application provides, and its [`Diagnostics::possible_callees`].
    pub(super) async fn services_around(
        &self,
        view: &View,
        application: &str,
        namespace: Option<&NamespaceId>,
    ) -> Vec<Arc<Service>> {
        let names = BTreeSet::from([Arc::from(application)]);
        let mut services = self.possible_callees(view, &names, namespace).await;
        services.extend(view.involving(application).cloned());
        distinct(services, namespace)
    }
}
