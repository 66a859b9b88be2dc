//! Lists the instances whose clients may have ended, and ends their hold.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_access::Caller;
use orana_api::suspects::{ListSuspects, ReleaseSuspects, ReleasedSuspects, Suspect, SuspectList, SuspicionCause};
use orana_catalog::{Health, Service, health};
use orana_core::Timestamp;
use orana_core::audit::AuditEvent;
use orana_kernel::lookup::{ServiceRef, find_service, may_read_details, services_in};
use orana_kernel::search_words::SearchWords;
use orana_kernel::{Blocking, Leases};
use orana_member::MemberError;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{CommandAction, LeaseId, ServiceDirectory};
use orana_transport::ApiResult;

use crate::Deployments;

struct SuspectRegistration {
    lease: LeaseId,
    directory: ServiceDirectory,
    row: Suspect,
}

fn find_suspects(leases: &Leases, services: &[Arc<Service>]) -> Vec<SuspectRegistration> {
    let mut suspects = Vec::new();
    for service in services {
        for instance in service.instances.iter() {
            for registration in &instance.registrations {
                let Some(lease) = registration.lease else { continue };
                let Some(suspicion) = leases.suspicion(lease) else {
                    continue;
                };
                let row = Suspect {
                    service: service.id.to_string(),
                    namespace: service.id.namespace.clone(),
                    address: instance.address.to_string(),
                    cause: match suspicion.cause {
                        orana_state::SuspicionCause::MissedHeartbeats => SuspicionCause::MissedHeartbeats,
                        orana_state::SuspicionCause::LostConnection => SuspicionCause::LostConnection,
                    },
                    since: suspicion.since,
                    listed: !matches!(
                        health(instance, registration, Timestamp::MAX),
                        Health::Hidden | Health::Drained
                    ),
                };
                let directory = service.id.directory().clone();
                suspects.push(SuspectRegistration { lease, directory, row });
            }
        }
    }
    suspects
}

impl Deployments {
    /// Lists the instances whose clients may have ended.
    pub async fn list_suspects(self: &Arc<Self>, caller: &Caller, request: ListSuspects) -> ApiResult<SuspectList> {
        let view = self.kernel.view(caller).await?;
        let mut services = services_in(&view, request.namespace.as_ref());
        services.retain(|service| may_read_details(service, caller));
        self.run_job(caller, move |deployments, _| {
            let words = SearchWords::new(request.q.as_deref());
            let mut suspects = find_suspects(&deployments.kernel.leases(), &services);
            suspects.retain(|suspect| words.occur_in(&suspect.row.service) || words.occur_in(&suspect.row.address));
            let selected = deployments
                .kernel
                .pages(&request)
                .describing(&suspects, |suspect| suspect.row.clone())?;
            Ok(SuspectList {
                page: selected.page,
                suspects: selected.rows,
            })
        })
        .await
    }

    /// Takes suspects out of the lists. The leader then ends the leases that no list needs any more.
    pub async fn release_suspects(
        self: &Arc<Self>,
        caller: &Caller,
        request: ReleaseSuspects,
    ) -> ApiResult<ReleasedSuspects> {
        // The log does not know the suspects of a minority.
        if self.kernel.members().is_provisional() {
            return Err(MemberError::NoQuorum.into());
        }
        let view = self.kernel.view(caller).await?;
        let services = match &request.service {
            Some(id) => vec![find_service(
                &view,
                caller,
                ServiceRef::new(id, &request.namespace, &None).for_change(),
            )?],
            None => {
                let mut services = services_in(&view, request.namespace.as_ref());
                services.retain(|service| service.is_writable(caller));
                services
            }
        };
        let named_service = services.first().filter(|_| request.service.is_some());
        let event = AuditEvent::SuspectsReleased {
            service: named_service.map(|service| service.id.audited()),
            namespace: request.namespace.clone(),
        };
        let suspects = self
            .run_job(caller, move |deployments, _| {
                Ok(find_suspects(&deployments.kernel.leases(), &services))
            })
            .await?;
        let mut by_lease: BTreeMap<LeaseId, BTreeSet<ServiceDirectory>> = BTreeMap::new();
        let mut released = 0;
        for suspect in suspects.into_iter().filter(|suspect| suspect.row.listed) {
            by_lease.entry(suspect.lease).or_default().insert(suspect.directory);
            released += 1;
        }
        if released > 0 {
            let note = AuditNote::new(event, request.reason.as_deref());
            self.kernel.commit(caller, note, AuditedChange::default()).await??;
        }
        let hiding = by_lease.into_iter().map(|(lease, directories)| {
            let directories = Vec::from_iter(directories);
            self.kernel
                .commit_unaudited(caller, CommandAction::Hide { lease, directories })
        });
        // The state rejects a command if its client has returned since. That instance shall stay.
        futures_util::future::try_join_all(hiding).await?;
        Ok(ReleasedSuspects { released })
    }
}
