//! The users of the server on the ZooKeeper port: `digest` and SASL logins, and the check of each request.
//! The access lists of nodes apply in addition.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::time::Duration;

use orana_access::{AccessDenied, Account, Caller, Credentials, DigestChallenge, Frontend, Role};
use orana_member::panic_policy::Mutex;
use orana_state::acl::limits;
use orana_state::audit::USER_SCHEME;
use orana_state::ensemble::CONFIG_PATH;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{ClientIdentities, ClientIdentity};
use orana_wire::zookeeper::request::{AuthRequest, SetWatchesRequest};
use orana_wire::zookeeper::response::token_body;
use orana_wire::zookeeper::{Acl, request::CreateRequest};
use orana_wire::zookeeper::{ClientRequest, ErrorCode, MultiOp};
use tokio::sync::watch;

use super::auth;
use super::client_connection::ClientConnection;
use super::frontend::ZooKeeperFrontend;
use super::response_queue::{CloseState, DeferredRequest};
use crate::admission::ClientRoute;

const ACCOUNT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The rights of one connection.
pub(super) struct ConnectionRights {
    caller: Mutex<Caller>,
    /// Spares the usual client all checks.
    is_unrestricted: AtomicBool,
    /// Later requests wait while a password is checked.
    is_checking: AtomicBool,
    challenge: Mutex<Option<DigestChallenge>>,
}

fn is_unrestricted(caller: &Caller) -> bool {
    caller.role() >= Some(Role::Client) && caller.patterns().is_none()
}

/// Clients need the directories above their nodes, and the list of members.
fn is_shared(caller: &Caller, path: &str) -> bool {
    path == CONFIG_PATH || caller.patterns().is_some_and(|patterns| patterns.lead_through(path))
}

/// Other clients can use such a node as a parent. Curator stores its IP address in it.
fn is_plain_directory(node: &CreateRequest<'_>) -> bool {
    const PERSISTENT: i32 = 0;
    const CONTAINER: i32 = 4;
    matches!(node.flags, PERSISTENT | CONTAINER)
        && node.acl.as_deref() == Some(&[Acl::open_unsafe()])
        && node.data.unwrap_or_default().len() <= 64
}

impl ConnectionRights {
    pub(super) fn new(frontend: &ZooKeeperFrontend, route: ClientRoute) -> ConnectionRights {
        let caller = frontend.access.anonymous(route.origin(Frontend::ZooKeeper));
        ConnectionRights {
            is_unrestricted: is_unrestricted(&caller).into(),
            caller: Mutex::new(caller),
            is_checking: false.into(),
            challenge: Mutex::default(),
        }
    }

    fn caller(&self) -> Caller {
        self.caller.lock().clone()
    }

    pub(super) fn has_role(&self) -> bool {
        self.caller.lock().role().is_some()
    }

    pub(super) fn is_checking(&self) -> bool {
        self.is_checking.load(Acquire)
    }

    /// Whether the client gets events about this path.
    pub(super) fn may_see(&self, path: &str) -> bool {
        self.is_unrestricted.load(Acquire) || {
            let caller = self.caller();
            caller.sees(PUBLIC_NAMESPACE, path) || is_shared(&caller, path)
        }
    }

    /// `None` is a malformed request, which can cost a write.
    pub(super) fn check(&self, request: Option<&ClientRequest<'_>>) -> Result<(), AccessDenied> {
        use ClientRequest as R;
        if self.is_unrestricted.load(Acquire) {
            return Ok(());
        }
        let caller = self.caller();
        let read = |path: Option<&str>| {
            let path = path.unwrap_or("/");
            caller.require(Role::Viewer, "read", path)?;
            if is_shared(&caller, path) {
                Ok(())
            } else {
                caller.check_reading(PUBLIC_NAMESPACE, path)
            }
        };
        let write = |path: Option<&str>| {
            caller.require(Role::Client, "write", path.unwrap_or("/"))?;
            caller.check_path(PUBLIC_NAMESPACE, path.unwrap_or("/"))
        };
        let restore = |watches: &SetWatchesRequest<'_>| {
            read(None)?;
            [&watches.data, &watches.exist, &watches.child]
                .into_iter()
                .flatten()
                .flatten()
                .try_for_each(|path| read(path.as_deref()))
        };
        match request {
            Some(R::Ping | R::CloseSession | R::WhoAmI | R::Sasl(_)) => Ok(()),
            Some(R::Exists(node) | R::GetData(node) | R::GetChildren(node) | R::GetChildren2(node)) => {
                read(node.path.as_deref())
            }
            Some(R::GetAcl(path) | R::GetAllChildrenNumber(path)) => read(path.as_deref()),
            Some(R::AddWatch(watch)) => read(watch.path.as_deref()),
            Some(R::Sync(_) | R::GetEphemerals(_) | R::CheckWatches(_) | R::RemoveWatches(_)) => read(None),
            Some(R::SetWatches(watches)) => restore(watches),
            Some(R::SetWatches2(watches)) => restore(&watches.one_shot),
            Some(R::MultiRead(ops)) => read(None).and_then(|()| ops.iter().map(MultiOp::path).try_for_each(read)),
            Some(R::Create(node) | R::Create2(node) | R::CreateContainer(node) | R::CreateTtl(node)) => {
                match node.path.as_deref() {
                    Some(path) if is_shared(&caller, path) && is_plain_directory(node) => {
                        caller.require(Role::Client, "write", path)
                    }
                    path => write(path),
                }
            }
            Some(R::Delete(node)) => write(node.path.as_deref()),
            Some(R::SetData(node)) => write(node.path.as_deref()),
            Some(R::SetAcl(node)) => write(node.path.as_deref()),
            Some(R::Multi(ops)) if !ops.is_empty() => ops.iter().map(MultiOp::path).try_for_each(write),
            _ => write(None),
        }
    }
}

impl ClientConnection {
    /// Answers an `auth` request. Its name can be a user of the server, or only a name in access lists.
    pub(super) fn authenticate(self: &Arc<Self>, xid: i32, request: &AuthRequest<'_>) {
        let (known, super_digest) = (
            self.queue.lock().identities.clone(),
            self.frontend.config.super_digest.as_deref(),
        );
        let Some(identities) = auth::authenticate(&known, request.scheme.as_deref(), request.auth, super_digest) else {
            return self.answer_login(xid, Err(AccessDenied::WrongCredentials));
        };
        if let Err(limit) = limits::check_identities(&identities) {
            return self.answer_login(xid, Err(AccessDenied::Forbidden(limit.to_string())));
        }
        let (caller, proof) = (
            self.rights.caller(),
            String::from_utf8_lossy(request.auth.unwrap_or_default()),
        );
        let (name, password) = proof.split_once(':').unwrap_or((&proof, ""));
        let credentials = Credentials::Password(name.to_owned(), password.to_owned());
        // A connection has one account.
        if request.scheme.as_deref() != Some("digest")
            || caller.account().is_some()
            || self.frontend.access.ignores(caller.origin(), &credentials)
        {
            self.queue.lock().identities = identities;
            return self.answer_login(xid, Ok(()));
        }
        self.rights.is_checking.store(true, Release);
        let connection = self.clone();
        // Ends with the check of the password.
        tokio::spawn(async move {
            let checked = connection
                .frontend
                .access
                .authenticate(caller.origin(), credentials)
                .await;
            connection.answer_login(xid, checked.map(|caller| connection.accept(caller, &identities)));
            connection.rights.is_checking.store(false, Release);
            connection.wakeup.notify();
        });
    }

    fn accept(&self, caller: Caller, identities: &ClientIdentities) {
        let user = caller
            .identities()
            .iter()
            .filter(|identity| *identity.scheme == *USER_SCHEME);
        self.queue.lock().identities = identities.iter().chain(user).cloned().collect();
        self.rights.is_unrestricted.store(is_unrestricted(&caller), Release);
        *self.rights.caller.lock() = caller;
    }

    /// A failure closes the connection.
    fn answer_login(&self, xid: i32, result: Result<(), AccessDenied>) {
        if let Err(denial) = &result {
            self.frontend.stats.auth_failed.fetch_add(1, Relaxed);
            self.log_client_error(format_args!("authentication failed: {denial}"));
        }
        let code = result.map_or(ErrorCode::AuthFailed, |()| ErrorCode::Ok);
        self.queue.lock().defer(DeferredRequest::Ready { xid, zxid: 0, code });
        self.advance_queue();
    }

    /// Otherwise the server answers like a ZooKeeper without SASL.
    pub(super) fn offers_sasl(&self) -> bool {
        self.rights.caller().account().is_none() && self.frontend.access.users().iter().any(Account::has_digest_md5)
    }

    pub(super) fn continue_sasl(&self, xid: i32, token: &[u8]) {
        let sent = self.rights.challenge.lock().take();
        let reply = match sent {
            None => DigestChallenge::new()
                .map(|challenge| self.rights.challenge.lock().insert(challenge).text())
                .map_err(|error| AccessDenied::Forbidden(error.to_string())),
            Some(challenge) => self
                .frontend
                .access
                .authenticate_digest(
                    self.rights.caller().origin(),
                    &challenge,
                    &String::from_utf8_lossy(token),
                )
                .map(|(caller, proof)| {
                    // For access lists with the scheme `auth`.
                    let own = caller.account().map(|account| ClientIdentity {
                        scheme: "sasl".into(),
                        id: account.name.as_str().into(),
                    });
                    let identities = self.queue.lock().identities.iter().cloned().chain(own).collect();
                    self.accept(caller, &identities);
                    proof
                }),
        };
        match reply {
            Ok(text) => self
                .queue
                .lock()
                .reply(xid, 0, |body| token_body(body, Some(text.as_bytes()))),
            Err(denial) => self.answer_login(xid, Err(denial)),
        }
    }
}

impl ZooKeeperFrontend {
    pub(super) fn all_connections(&self) -> Vec<Arc<ClientConnection>> {
        self.connections.lock().values().cloned().collect()
    }

    /// Closes the connections of accounts that were changed or removed. Their clients keep their sessions and
    /// log in again. Runs until the server stops.
    pub(crate) async fn disconnect_changed_accounts(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        while tokio::time::timeout(ACCOUNT_CHECK_INTERVAL, stopping.wait_for(|stopping| *stopping))
            .await
            .is_err()
        {
            if self.access.users().is_empty() {
                continue;
            }
            for connection in self
                .all_connections()
                .iter()
                .filter(|connection| !connection.rights.caller().is_current())
            {
                connection.queue.lock().close(CloseState::Now);
                connection.wakeup.notify();
            }
        }
    }
}
