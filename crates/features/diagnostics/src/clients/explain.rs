//! Explains what clients get for the name of a service or a config.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use orana_access::Caller;
use orana_api::clients::{ClientUse, UseKind, UseState};
use orana_api::diagnosis::{ExplainName, NameExplanation, NameRequest};
use orana_api::service_id::ServiceIdParts;
use orana_api::{Message, Protocol, message};
use orana_catalog::{ConfigId, DEFAULT_GROUP, ServiceId, View};
use orana_core::NamespaceId;
use orana_kernel::Blocking;
use orana_kernel::lookup::{ServiceRef, may_read_details};
use orana_member::wall_time;
use orana_transport::{ApiError, ApiResult};

use super::details::unknown_client;
use super::near_match::{NameIndex, RequestedName, TYPO_SEARCH_TIME};
use super::survey::{ClientSurvey, add_configs, may_have_moved};
use crate::Diagnostics;

const MAX_REQUESTS: usize = 50;
const MAX_NAME_BYTES: usize = 1_024;

/// The name in a request, with the parts that it specifies.
#[derive(Clone)]
struct AskedName {
    name: String,
    namespace: NamespaceId,
    group: Option<String>,
}

/// Whether a name resolves, and why.
struct Verdict {
    resolves: bool,
    reasons: Vec<Message>,
}

impl Verdict {
    fn new(resolves: bool, reason: Message) -> Verdict {
        Verdict {
            resolves,
            reasons: vec![reason],
        }
    }
}

impl AskedName {
    fn of_row(row: &ClientUse) -> AskedName {
        AskedName {
            name: row.name.clone(),
            namespace: NamespaceId::from_stored(&row.namespace),
            group: row.group.clone(),
        }
    }

    /// All that it can be. A name with a package can be a service as well as a Dubbo interface.
    fn readings(&self) -> Vec<RequestedName> {
        let group = self.group.as_deref().unwrap_or(DEFAULT_GROUP);
        let service = |name: &str| RequestedName::Service(ServiceId::new(&self.namespace, group, name));
        let mut readings = match self.name.matches(':').count() {
            0 => vec![service(&self.name), service(&format!("providers:{}::", self.name))],
            2 => vec![service(&format!("providers:{}", self.name))],
            _ => vec![service(&self.name)],
        };
        readings.extend(ConfigId::new(&self.namespace, group, &self.name).map(RequestedName::Config));
        readings
    }

    /// The config in the specified group, or else in the default group, or else in any.
    fn find_config(&self, view: &View) -> Option<ConfigId> {
        let mut ids = view.config_ids(&self.namespace);
        ids.retain(|id| id.display_data_id() == self.name && self.group.as_ref().is_none_or(|one| **one == *id.group));
        ids.into_iter().min_by_key(|id| *id.group != *DEFAULT_GROUP)
    }
}

fn gets_nothing(row: &ClientUse) -> bool {
    row.state == Some(UseState::Missing) || row.instances == Some(0) || row.near_match.is_some()
}

/// The requests for a name in all namespaces and groups, those without an answer first.
fn requests_for(survey: &ClientSurvey, processes: &[usize], name: &str) -> Vec<NameRequest> {
    let has_name = |row: &ClientUse| {
        let interface = row.name.split_once(':').map(|(interface, _)| interface);
        match row.kind {
            UseKind::Calls | UseKind::Subscribes => row.name == name || interface == Some(name),
            UseKind::Listens => row.name == name,
            _ => false,
        }
    };
    let mut requests = Vec::new();
    for &position in processes {
        let mut rows = survey.uses(position, has_name);
        // A ZooKeeper client watches all versions of an interface. Its registration says which one it wants.
        if rows.iter().any(|row| row.kind == UseKind::Calls) {
            rows.retain(|row| row.kind == UseKind::Calls);
        }
        // Dubbo 3 also listens to the mapping of an interface, which has the same name and is optional.
        if rows
            .iter()
            .any(|row| row.kind == UseKind::Subscribes && row.name.contains(':'))
        {
            rows.retain(|row| row.kind == UseKind::Subscribes);
        }
        let process = survey.processes[position].name();
        requests.extend(rows.into_iter().map(|request| NameRequest {
            process: process.clone(),
            request,
        }));
    }
    requests.sort_by_key(|one| !gets_nothing(&one.request));
    requests
}

impl Diagnostics {
    /// Explains what clients get when they ask for a service or a config.
    pub async fn explain_name(self: &Arc<Self>, caller: &Caller, request: ExplainName) -> ApiResult<NameExplanation> {
        if request.name.is_empty() || request.name.len() > MAX_NAME_BYTES {
            let reason = format!("expected a service or a data ID of 1 to {MAX_NAME_BYTES} bytes");
            return Err(ApiError::field("name", reason));
        }
        let parts = ServiceIdParts::of(&request.name);
        let namespace = parts.namespace.or(request.namespace.as_deref()).unwrap_or_default();
        let mut asked = AskedName {
            name: parts.name.to_owned(),
            namespace: NamespaceId::parse(namespace).map_err(|error| ApiError::field("namespace", error))?,
            group: parts.group.map(str::to_owned).or(request.group),
        };

        let survey = self.survey(caller).await?;
        let unresponsive_members = survey.table.unresponsive_members.join(", ");
        let (client, name) = (request.client.clone(), asked.name.clone());
        let find_requests = self.run_job(caller, move |_, _| {
            let processes = match &client {
                Some(client) => Some(survey.processes_named(client))
                    .filter(|found| !found.is_empty())
                    .ok_or_else(|| unknown_client(client))?,
                None => (0..survey.processes.len()).collect(),
            };
            let requests = requests_for(&survey, &processes, &name);
            let mut stale = processes
                .iter()
                .flat_map(|process| survey.stale_uses(*process, wall_time()));
            let names = BTreeSet::from_iter(requests.iter().map(|one| (one.request.kind, &one.request.name)));
            let is_stale = stale.any(|row| names.contains(&(row.kind, &row.name)));
            // A Eureka client downloads all services, and looks up a name without telling the server.
            let mut connections = processes.iter().flat_map(|process| survey.connections(*process));
            let may_use_any_service = connections.any(|client| client.protocol() == Protocol::Eureka);
            Ok((requests, is_stale, may_use_any_service))
        });
        let (mut requests, is_stale, may_use_any_service) = find_requests.await?;

        let view = self.kernel.view(caller).await?;
        let worst = requests.first().filter(|_| request.client.is_some());
        if let Some(worst) = worst {
            asked = AskedName::of_row(&worst.request);
        }
        let mut verdict = self.judge_name(caller, &view, asked.clone()).await?;
        if let Some(near_match) = worst.and_then(|worst| worst.request.near_match.as_ref()) {
            verdict.reasons.truncate(1);
            verdict.reasons.extend(near_match.differences.iter().cloned());
            // The first reason must explain the failure, not that other clients get instances.
            verdict.reasons.rotate_left(usize::from(verdict.resolves));
            verdict.resolves = false;
        }
        if let (Some(client), None) = (&request.client, worst)
            && (!may_use_any_service || !asked.namespace.is_public() || asked.find_config(&view).is_some())
        {
            let reason = message!(
                ExplainClientAbsent,
                "`{client}` does not subscribe or listen to `{name}`; `orana client get` shows what it asks for",
                client = client,
                name = asked.name
            );
            verdict.resolves = false;
            verdict.reasons.insert(0, reason);
        }
        if let Some(client) = request.client.as_ref().filter(|_| is_stale && verdict.resolves) {
            let reason = message!(
                ExplainClientStale,
                "`{client}` has not received a change of `{name}` for more than a minute",
                client = client,
                name = asked.name
            );
            verdict.resolves = false;
            verdict.reasons.insert(0, reason);
        }
        if !unresponsive_members.is_empty() {
            verdict.reasons.push(message!(
                ExplainPartial,
                "the clients of these members are missing, because they are not responding: {members}",
                members = unresponsive_members
            ));
        }
        let total = requests.len();
        requests.truncate(MAX_REQUESTS);
        Ok(NameExplanation {
            revision: view.revision,
            resolves: verdict.resolves,
            reasons: verdict.reasons,
            total,
            requests,
        })
    }

    async fn judge_name(self: &Arc<Self>, caller: &Caller, view: &View, asked: AskedName) -> ApiResult<Verdict> {
        let namespace = Some(asked.namespace.clone());
        let mut services = ServiceRef::new(&asked.name, &namespace, &asked.group).find_all(view);
        services.retain(|service| service.provider_count() > 0 && may_read_details(service, caller));
        if !services.is_empty() {
            let reasons = self.describe_availability(caller, view, services).await?;
            return Ok(Verdict {
                resolves: reasons.iter().any(|(is_available, _)| *is_available),
                reasons: reasons.into_iter().flat_map(|(_, reasons)| reasons).collect(),
            });
        }
        let departures = self.last_departures(caller, asked.readings().iter()).await;
        let view = view.clone();
        self.run_job(caller, move |_, _| {
            if let Some(id) = asked.find_config(&view) {
                let mut verdict = Verdict::new(true, message!(ExplainConfigExists, "`{id}` exists", id = id));
                if view.config(&id).is_ok_and(|config| !config.canary.is_empty()) {
                    verdict.reasons.push(message!(
                        ExplainCanaryRelease,
                        "a canary release is in progress; its clients get its content, also after later changes"
                    ));
                }
                return Ok(verdict);
            }
            let mut index = NameIndex::default();
            index.add_services(&view);
            add_configs(&mut index, &view);
            let deadline = Instant::now() + TYPO_SEARCH_TIME;
            let readings = asked.readings();
            let similar = readings.iter().find_map(|name| {
                let similar = index.nearest(name, deadline)?;
                let is_likely = departures
                    .get(name)
                    .is_none_or(|at| may_have_moved(&view, &similar.name, *at));
                is_likely.then(|| similar.describe(name))
            });
            let unmapped = readings.iter().find_map(|name| {
                let similar = index.unmapped_application(name).filter(|_| departures.is_empty())?;
                Some(similar.describe(name))
            });
            let (name, namespace) = (&asked.name, &asked.namespace);
            let reason = if !departures.is_empty() {
                message!(
                    ExplainServiceLost,
                    "`{name}` has lost all its instances in namespace `{namespace}`; `orana events` shows when and why",
                    name = name,
                    namespace = namespace
                )
            } else {
                message!(
                    ExplainNameMissing,
                    "no instance or config has the name `{name}` in namespace `{namespace}`, group `{group}`",
                    name = name,
                    namespace = namespace,
                    group = asked.group.as_deref().unwrap_or(DEFAULT_GROUP)
                )
            };
            let mut verdict = Verdict::new(false, reason);
            verdict
                .reasons
                .extend(similar.or(unmapped).into_iter().flat_map(|one| one.differences));
            Ok(verdict)
        })
        .await
    }
}
