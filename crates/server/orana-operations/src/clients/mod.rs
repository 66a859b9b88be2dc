//! The clients of all members, with what they register and follow.
//!
//! ```text
//!  reports of the members ─▶ subjects.rs: what the caller may see of them ─┐
//!  registrations in the snapshot ──────────────────────────────────────────┴─▶ table.rs ─▶ rows of the API
//! ```

mod subjects;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::clients::{ClientDetails, ClientList, ClientUse, GetClient, ListClients, UseKind, UseState};
use orana_api::{Protocol, message, parse_term};
use orana_catalog::{ClientScope, Snapshot};
use orana_state::Address;

pub(crate) use self::table::{ClientTable, KnownClient};
use crate::search_words::SearchWords;
use crate::{OperationError, OperationResult, Operations};

/// Dubbo listens to many rules that nobody has written, so what exists comes first.
fn rank(used: &ClientUse) -> (UseKind, bool, &str) {
    (used.kind, used.state == Some(UseState::Missing), &used.name)
}

/// The address in the id of a client, which starts with its protocol. Any other name is an address itself.
fn address_of(name: &str) -> Address<'static> {
    let is_id = |(protocol, _): &(&str, &str)| parse_term::<Protocol>(protocol).is_ok();
    let address = name.split_once('-').filter(is_id).map_or(name, |(_, address)| address);
    Address::parse(address).into_owned()
}

/// The client with this id, or the only one with this address.
fn find_client<'t>(table: &'t ClientTable, name: &str) -> OperationResult<&'t KnownClient> {
    if let Some(client) = table.clients.iter().find(|client| client.id() == name) {
        return Ok(client);
    }
    let at_address = table.clients.iter().filter(|client| client.is_at(name));
    match at_address.collect::<Vec<_>>()[..] {
        [client] => Ok(client),
        [] => Err(OperationError::not_found(message!(
            UnknownClient,
            "there is no client `{name}`; it may have disconnected",
            name = crate::shorten(&name)
        ))),
        ref several => Err(OperationError::conflict(message!(
            SeveralClients,
            "{count} clients have the address `{name}`; specify one by its id",
            count = several.len(),
            name = name
        ))),
    }
}

impl Operations {
    /// Lists the clients of all members. A caller with patterns gets those that use something within them.
    pub async fn list_clients(self: &Arc<Self>, caller: &Caller, request: ListClients) -> OperationResult<ClientList> {
        let pages = self.pages(&request);
        self.with_clients(caller, ClientScope::All, None, move |table, _, _| {
            let namespace = request.namespace.as_deref();
            let words = SearchWords::new(request.q.as_deref());
            let mut protocols: BTreeMap<String, usize> = BTreeMap::new();
            let mut behind = 0;
            let mut rows = Vec::new();
            for client in table.in_namespace(namespace) {
                *protocols.entry(client.protocol().to_string()).or_default() += 1;
                behind += usize::from(client.behind(namespace) > 0);
                if request.protocol.is_none_or(|wanted| client.protocol() == wanted) && client.has_words(&words) {
                    rows.push(client);
                }
            }
            let selected = pages.describing(&rows, |client| client.describe(namespace))?;
            Ok(ClientList {
                page: selected.page,
                protocols,
                behind,
                unresponsive_members: table.unresponsive_members,
                clients: selected.rows,
            })
        })
        .await
    }

    /// Shows one client with what it registers, follows and owns.
    pub async fn get_client(self: &Arc<Self>, caller: &Caller, request: GetClient) -> OperationResult<ClientDetails> {
        let pages = self.pages(&request);
        let address = address_of(&request.id);
        let scope = ClientScope::Address {
            host: address.ip(),
            port: address.port,
        };
        self.with_clients(caller, scope, Some(address), move |table, snapshot, caller| {
            let client = find_client(&table, &request.id)?;
            let mut uses = client.uses();
            if let Some(lease) = client.lease {
                uses.extend(subjects::owned_nodes(&snapshot.state, lease, caller));
            }
            let words = SearchWords::new(request.q.as_deref());
            uses.retain(|one| words.occur_in(&one.name));
            uses.sort_by(|one, other| rank(one).cmp(&rank(other)));
            let selected = pages.of(&uses)?;
            Ok(ClientDetails {
                page: selected.page,
                client: client.describe(None),
                uses: selected.rows,
            })
        })
        .await
    }

    /// Asks all members for their clients, and runs `work` on a thread that may block. With `address`, the table
    /// has only the clients there.
    pub(crate) async fn with_clients<T: Send + 'static>(
        self: &Arc<Self>,
        caller: &Caller,
        scope: ClientScope,
        address: Option<Address<'static>>,
        work: impl FnOnce(ClientTable, &Snapshot, &Caller) -> OperationResult<T> + Send + 'static,
    ) -> OperationResult<T> {
        // The snapshot is older than the reports, so a client that was current counts as current.
        let snapshot = self.catalog.snapshot().await?;
        let mut responses = self.catalog.clients(scope).await;
        for response in &mut responses {
            response.address = self.member_name(&response.address);
        }
        let caller = caller.clone();
        self.blocking(move |_| {
            work(
                ClientTable::new(responses, address, &snapshot, &caller),
                &snapshot,
                &caller,
            )
        })
        .await
    }
}
