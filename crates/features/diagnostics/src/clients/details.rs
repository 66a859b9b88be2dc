//! The page of one application process, and the search for processes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::clients::{ClientDetails, ClientUse, GetClient, ProcessConnection, UseKind, UseState};
use orana_api::message;
use orana_catalog::DEFAULT_GROUP;
use orana_configs::describe_change_row;
use orana_core::NamespaceId;
use orana_kernel::Blocking;
use orana_kernel::audit::AuditQuery;
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_state::Address;
use orana_transport::{ApiError, ApiResult, shorten};

use super::near_match::TYPO_SEARCH_TIME;
use super::siblings::{ProcessProfile, differences};
use super::subjects;
use super::survey::ClientSurvey;
use crate::Diagnostics;
use crate::inventory::problems::complete_problems;

const MAX_COMPARED_SIBLINGS: usize = 100;
const MAX_REJECTIONS: usize = 10;
const REJECTION_PERIOD: Duration = Duration::from_hours(1);

/// A process that a search has found.
pub(crate) struct FoundProcess {
    /// The ID of its first connection.
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) namespace: Option<NamespaceId>,
}

/// Dubbo listens to many rules that nobody has written, so they come after what exists and what is probably a mistake.
fn rank(used: &ClientUse) -> (UseKind, bool, bool, &str) {
    let is_missing = used.state == Some(UseState::Missing);
    (used.kind, used.near_match.is_none(), is_missing, &used.name)
}

pub(super) fn unknown_client(name: &str) -> ApiError {
    ApiError::not_found(message!(
        UnknownClient,
        "there is no client `{name}`; it may have disconnected",
        name = shorten(&name)
    ))
}

impl ClientSurvey {
    /// The processes with this connection, name or application, or else at this address.
    pub(super) fn processes_named(&self, name: &str) -> Vec<usize> {
        let all = 0..self.processes.len();
        let has_name = |position: &usize| {
            let process = &self.processes[*position];
            process.application.as_deref() == Some(name)
                || (process.application.is_some() && process.name() == name)
                || self.connections(*position).any(|client| client.id() == name)
        };
        let named = Vec::from_iter(all.clone().filter(has_name));
        if !named.is_empty() {
            return named;
        }
        let address = Address::parse(name);
        all.filter(|position| self.connections(*position).any(|client| client.is_at(&address)))
            .collect()
    }

    /// The processes with these words in their name or addresses, or in a name for which they get nothing. A name that
    /// resolves has its own page, which lists its clients.
    pub(crate) fn search(
        &self,
        words: &SearchWords,
        namespace: Option<&NamespaceId>,
        limit: usize,
    ) -> Vec<FoundProcess> {
        let found = self.processes.iter().enumerate().filter_map(|(position, process)| {
            let name = process.name();
            let mut unanswered = self.requests[position].unanswered.iter();
            let is_found = words.occur_in(&name)
                || unanswered.any(|requested| words.occur_in(requested.name()))
                || self
                    .connections(position)
                    .any(|client| words.occur_in(client.peer_host()));
            let mut namespaces = is_found.then(|| self.namespaces(position))?;
            namespaces.retain(|one| namespace.is_none_or(|name| name == one));
            if namespaces.is_empty() {
                return None;
            }
            let shown = namespaces
                .into_iter()
                .find(|one| self.existing_namespaces.contains(*one));
            Some(FoundProcess {
                id: self.connections(position).next()?.id(),
                name,
                namespace: shown.map(NamespaceId::from_stored),
            })
        });
        found.take(limit).collect()
    }

    fn namespaces(&self, process: usize) -> BTreeSet<&str> {
        self.connections(process)
            .flat_map(|client| client.namespaces())
            .collect()
    }

    /// All that the connections of a process use, with near matches for the rows that `is_wanted` selects.
    pub(super) fn uses(&self, process: usize, is_wanted: impl Fn(&ClientUse) -> bool) -> Vec<ClientUse> {
        let deadline = Instant::now() + TYPO_SEARCH_TIME;
        let rows = self.connections(process).flat_map(|client| client.uses());
        let described = rows.filter(|(row, _)| is_wanted(row)).map(|(row, name)| ClientUse {
            near_match: name
                .and_then(|name| self.near_match(process, &name, deadline))
                .or(row.near_match),
            ..row
        });
        described.collect()
    }

    fn profile(&self, process: usize) -> ProcessProfile {
        let mut profile = ProcessProfile::new();
        for client in self.connections(process) {
            profile.extend(client.sdk().map(|sdk| (None, sdk.to_owned())));
            for (row, _) in client.uses() {
                let name = match row.group.filter(|group| group != DEFAULT_GROUP) {
                    Some(group) => format!("{} ({group})", row.name),
                    None => row.name,
                };
                profile.insert((Some(row.kind), name));
            }
        }
        profile
    }

    /// The other processes of the application that use one of the same namespaces.
    fn siblings(&self, process: usize) -> Vec<usize> {
        let application = &self.processes[process].application;
        let namespaces = self.namespaces(process);
        let is_sibling = |other: &usize| {
            *other != process
                && application.is_some()
                && self.processes[*other].application == *application
                && !self.namespaces(*other).is_disjoint(&namespaces)
        };
        (0..self.processes.len()).filter(is_sibling).collect()
    }

    /// Whether one service is registered at several addresses.
    fn may_be_several(&self, process: usize) -> bool {
        let rows = self.connections(process).flat_map(|client| client.uses());
        let registered = BTreeSet::from_iter(rows.filter_map(|(row, _)| Some((row.service?, row.address?))));
        let services = BTreeSet::from_iter(registered.iter().map(|(service, _)| service));
        services.len() < registered.len()
    }
}

impl Diagnostics {
    /// Shows the process of a client with what it registers, subscribes to and owns.
    pub async fn get_client(self: &Arc<Self>, caller: &Caller, request: GetClient) -> ApiResult<ClientDetails> {
        let pages = self.kernel.pages(&request);
        let survey = self.survey(caller).await?;
        self.run_job(caller, move |this, caller| {
            let position = match survey.processes_named(&request.id)[..] {
                [position] => position,
                [] => return Err(unknown_client(&request.id)),
                ref several => {
                    return Err(ApiError::conflict(message!(
                        SeveralClients,
                        "{count} clients match `{name}`; specify one by its ID, or as APPLICATION@HOST",
                        count = several.len(),
                        name = request.id
                    )));
                }
            };
            let (records, now) = (this.kernel.records(caller), wall_time());
            let words = SearchWords::new(request.q.as_deref());
            let mut uses = survey.uses(position, |row| words.occur_in(&row.name));
            for client in survey.connections(position) {
                let owned = client.lease.map(|lease| subjects::owned_nodes(&records, lease, caller));
                let owned = owned.into_iter().flatten().filter(|row| words.occur_in(&row.name));
                uses.extend(owned.map(|row| ClientUse {
                    connection: client.id(),
                    ..row
                }));
            }
            uses.sort_by(|one, other| rank(one).cmp(&rank(other)));
            let selected = pages.of(&uses)?;

            let siblings = survey.siblings(position);
            let compared = siblings.iter().take(MAX_COMPARED_SIBLINGS);
            let profiles = Vec::from_iter(compared.map(|sibling| survey.profile(*sibling)));
            let recent = AuditQuery {
                from: Some(now - REJECTION_PERIOD),
                limit: MAX_REJECTIONS,
                ..AuditQuery::default()
            };
            let rejections = recent.search(&records, |entry| {
                let mut connections = survey.connections(position);
                entry.note.event.is_rejection()
                    && connections
                        .any(|one| one.peer_host() == entry.address && one.protocol().to_string() == entry.protocol)
            });
            let process = &survey.processes[position];
            let connections = process
                .connections
                .iter()
                .map(|(client, matched_by)| ProcessConnection {
                    client: survey.table.clients[*client].describe(None),
                    matched_by: *matched_by,
                });
            Ok(ClientDetails {
                page: selected.page,
                application: process.application.clone(),
                host: process.host.clone(),
                connections: connections.collect(),
                may_be_several: survey.may_be_several(position),
                siblings: siblings.len(),
                differences: differences(&survey.profile(position), &profiles),
                problems: complete_problems(survey.problems(Some(position), now), &records, now),
                rejections: rejections
                    .iter()
                    .map(|entry| describe_change_row(&records, entry))
                    .collect(),
                uses: selected.rows,
            })
        })
        .await
    }
}
