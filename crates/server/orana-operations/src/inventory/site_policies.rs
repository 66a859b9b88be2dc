//! The instances of a service at each site, and the policy that says when its clients get those of other sites.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::site_policies::{
    self as api, GetServiceSites, ListSitePolicies, RemoteInstances, ServicePolicy, ServiceSites, SetSitePolicy,
    SitePolicyList, SiteSelection,
};
use orana_api::sites::{LinkState, SiteLink};
use orana_catalog::{DEFAULT_GROUP, Instance, LinkRecord, Service, ServiceId, Snapshot};
use orana_state::site::SitePolicy;
use orana_state::{InstanceRecord, State};

use super::site_reasons::{LocalAbsence, explain_selection};
use super::{ServiceRef, find_service, may_read_details, visible_services};
use crate::operations::{audit_note, record_change};
use crate::{OperationResult, Operations, sites};

fn policy_of(state: &State, service: &ServiceId) -> api::SitePolicy {
    match state.site_policy(service.directory(), service.key()) {
        SitePolicy::Fallback => api::SitePolicy::Fallback,
        SitePolicy::Both => api::SitePolicy::Both,
        SitePolicy::Local => api::SitePolicy::Local,
    }
}

/// The applications that Dubbo 3 maps an interface to. The mapping outlives them, so it can name more.
fn mapped_applications(snapshot: &Snapshot, interface: &Service) -> Vec<Arc<Service>> {
    let is_mapped = |id: &ServiceId| {
        id.key().is_none()
            && id.namespace == interface.id.namespace
            && *id.group == *DEFAULT_GROUP
            && interface.mapped_applications.iter().any(|name| **name == *id.name)
    };
    let mapped = snapshot.services.iter().filter(|service| is_mapped(&service.id));
    mapped.cloned().collect()
}

fn count_remote(state: &State, service: &Service, link: &SiteLink) -> RemoteInstances {
    let id = &service.id;
    // Without a majority, only the catalog knows which copies this member shows.
    let remote = service.instances.iter().filter(|instance| instance.is_remote());
    let listed = remote.filter(|instance| instance.health(i64::MAX).is_listed());
    let listed: BTreeSet<String> = listed.map(|instance| instance.address.to_string()).collect();
    let lease = LinkRecord::lease(state, &link.name);
    let mut copied = BTreeSet::new();
    for copy in state.site_copies_of_service(id.directory(), id.key()) {
        if copy.registration.lease != lease {
            continue;
        }
        copied.extend(InstanceRecord::decode(copy.registration.record).map(|record| record.address()));
    }
    RemoteInstances {
        site: link.name.clone(),
        link: link.state,
        is_excluded: !sites::is_copied(link, id.directory()),
        instances: copied.len(),
        shown: copied.intersection(&listed).count(),
        age_ms: link.age_ms.filter(|_| link.state != LinkState::Following),
        copies_end_at: link.copies_end_at,
    }
}

fn describe_selection(state: &State, service: &Service, links: &[SiteLink]) -> SiteSelection {
    let local: Vec<&Instance> = service.instances.iter().filter(|one| !one.is_remote()).collect();
    let absences: Vec<LocalAbsence> = local.iter().filter_map(|instance| LocalAbsence::of(instance)).collect();
    let mut selection = SiteSelection {
        service: service.id.to_string(),
        policy: policy_of(state, &service.id),
        local_instances: local.len(),
        local_serving: local.len() - absences.len(),
        sites: links.iter().map(|link| count_remote(state, service, link)).collect(),
        reasons: Vec::new(),
    };
    selection.reasons = explain_selection(&selection, absences);
    selection
}

impl Operations {
    /// Shows the policy of a service, its instances at each site, and why its calls leave this site or stay.
    pub async fn get_service_sites(
        self: &Arc<Self>,
        caller: &Caller,
        request: GetServiceSites,
    ) -> OperationResult<ServiceSites> {
        let snapshot = self.catalog.snapshot().await?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group);
        let service = find_service(&snapshot, caller, wanted)?;
        self.service_sites(caller, &snapshot, &service).await
    }

    /// Sets the policy of a service, and of the applications that Dubbo 3 maps it to.
    pub async fn set_site_policy(
        self: &Arc<Self>,
        caller: &Caller,
        request: SetSitePolicy,
    ) -> OperationResult<ServiceSites> {
        let snapshot = self.catalog.snapshot().await?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group).for_change();
        let service = find_service(&snapshot, caller, wanted)?;
        let policy = match request.policy {
            api::SitePolicy::Fallback => SitePolicy::Fallback,
            api::SitePolicy::Both => SitePolicy::Both,
            api::SitePolicy::Local => SitePolicy::Local,
        };
        let action = format!("site policy {}", request.policy);
        let mut changed = vec![service.clone()];
        changed.extend(mapped_applications(&snapshot, &service));
        changed.retain(|one| policy_of(&snapshot.state, &one.id) != request.policy);
        drop(snapshot);
        let mut writes = Vec::new();
        for one in &changed {
            // A policy puts instances into a list or takes them out, as a setting does.
            self.catalog
                .check_right_to_settings(caller, one.id.directory(), &action)?;
            writes.push(policy.write(one.id.directory(), one.id.key()));
        }
        if !writes.is_empty() {
            let names: Vec<String> = changed.iter().map(|one| one.id.to_string()).collect();
            let note = audit_note(&action, &names.join(", "), request.reason.as_deref());
            self.commit(caller, note, record_change(writes)).await??;
        }
        let snapshot = self.catalog.snapshot().await?;
        // A service that only its policy has kept is gone now.
        let present = snapshot.services.iter().find(|other| other.id == service.id);
        self.service_sites(caller, &snapshot, present.unwrap_or(&service)).await
    }

    /// Lists the services whose policy is not `fallback`.
    pub async fn list_site_policies(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListSitePolicies,
    ) -> OperationResult<SitePolicyList> {
        let snapshot = self.catalog.snapshot().await?;
        let mut policies = Vec::new();
        for service in visible_services(&snapshot, caller, request.namespace.as_deref()) {
            let policy = policy_of(&snapshot.state, &service.id);
            if policy != api::SitePolicy::default() {
                let service = service.id.to_string();
                policies.push(ServicePolicy { service, policy });
            }
        }
        Ok(SitePolicyList {
            revision: snapshot.revision,
            policies,
        })
    }

    /// The name of this site: the setting `site`.
    pub fn site(&self) -> Option<&str> {
        self.catalog.site()
    }

    pub(crate) async fn service_sites(
        self: &Arc<Self>,
        caller: &Caller,
        snapshot: &Snapshot,
        service: &Service,
    ) -> OperationResult<ServiceSites> {
        let links = self.describe_links().await?;
        let state = &snapshot.state;
        let mut applications = mapped_applications(snapshot, service);
        applications.retain(|application| application.is_visible(caller) && may_read_details(application, caller));
        let mut own = describe_selection(state, service, &links);
        let is_unused = own.local_instances == 0 && own.sites.iter().all(|remote| remote.instances == 0);
        if is_unused && !applications.is_empty() {
            // The providers register only their applications, so this list explains nothing.
            own.reasons.clear();
        }
        Ok(ServiceSites {
            revision: snapshot.revision,
            site: self.site().map(str::to_owned),
            own,
            applications: applications
                .iter()
                .map(|application| describe_selection(state, application, &links))
                .collect(),
        })
    }
}
