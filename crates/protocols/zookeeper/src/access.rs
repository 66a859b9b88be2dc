//! The users of the server on the ZooKeeper port: logins with `digest`, SASL or a certificate, and the end of sessions
//! with their accounts. `request_permissions.rs` decides about each request.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::time::Instant;

use orana_access::{ACCOUNT_CHECK_INTERVAL, AccessDenied, Account, Caller, Credentials, DigestChallenge, ProtocolKind};
use orana_core::registry::tree;
use orana_member::panic_policy::Mutex;
use orana_state::acl::limits;
use orana_state::audit::USER_SCHEME;
use orana_state::{ClientIdentities, ClientIdentity, Command, CommandAction};
use orana_transport::admission::ClientRoute;
use orana_wire::zookeeper::data::session_password;
use orana_wire::zookeeper::request::AuthRequest;
use orana_wire::zookeeper::response::token_body;
use orana_wire::zookeeper::{ClientRequest, ErrorCode};

use crate::adapter::ZooKeeperAdapter;
use crate::auth;
use crate::client_connection::ClientConnection;
use crate::request_permissions::{self, RequestPermissions};
use crate::response_queue::{CloseState, DeferredRequest};

/// The permissions of one connection.
pub(crate) struct ConnectionPermissions {
    caller: Mutex<Caller>,
    /// Spares the usual client all checks.
    is_unrestricted: AtomicBool,
    /// Later requests wait while a password is checked.
    is_checking: AtomicBool,
    challenge: Mutex<Option<DigestChallenge>>,
    /// Set until the session is bound to the user of a certificate.
    has_unbound_user: AtomicBool,
}

fn is_unrestricted(caller: &Caller) -> bool {
    caller.writes_everywhere() && !caller.is_guest()
}

impl ConnectionPermissions {
    /// `certificate` is the name in the certificate of the client.
    pub(crate) fn new(
        adapter: &ZooKeeperAdapter,
        route: ClientRoute,
        certificate: Option<&str>,
    ) -> ConnectionPermissions {
        let caller = adapter
            .access
            .identify(route.origin(ProtocolKind::ZooKeeper), certificate);
        ConnectionPermissions {
            is_unrestricted: is_unrestricted(&caller).into(),
            has_unbound_user: caller.account().is_some().into(),
            caller: Mutex::new(caller),
            is_checking: false.into(),
            challenge: Mutex::default(),
        }
    }

    pub(crate) fn caller(&self) -> Caller {
        self.caller.lock().clone()
    }

    pub(crate) fn has_role(&self) -> bool {
        self.is_unrestricted.load(Acquire) || self.caller.lock().role().is_some()
    }

    /// `None` if the client may read and write everywhere.
    pub(crate) fn restricted_caller(&self) -> Option<Caller> {
        (!self.is_unrestricted.load(Acquire)).then(|| self.caller())
    }

    pub(crate) fn is_checking(&self) -> bool {
        self.is_checking.load(Acquire)
    }

    /// Whether the client gets events about this path.
    pub(crate) fn may_see(&self, path: &str) -> bool {
        self.is_unrestricted.load(Acquire) || request_permissions::may_see(&self.caller.lock(), path)
    }

    /// Whether the client may list the children of this path.
    pub(crate) fn may_list(&self, path: &str) -> bool {
        self.is_unrestricted.load(Acquire) || request_permissions::may_list(&self.caller.lock(), path)
    }
}

impl ClientConnection {
    /// Whether the permissions of the client allow a request. `None` is a malformed one.
    pub(crate) fn permits(&self, request: Option<&ClientRequest<'_>>) -> bool {
        if self.permissions.has_unbound_user.load(Relaxed) {
            self.permissions.has_unbound_user.store(false, Relaxed);
            let identities = self.queue.lock().identities.clone();
            self.accept(self.permissions.caller(), &identities);
        }
        self.is_in_scope(request) && !request.is_some_and(|request| self.bypasses_acl_by_spelling(request))
    }

    fn is_in_scope(&self, request: Option<&ClientRequest<'_>>) -> bool {
        let Some(caller) = self.permissions.restricted_caller() else {
            return true;
        };
        let own = self.session.get().map(|session| session.lease.0);
        let is_foreign = |path: &str| {
            let owner = self
                .adapter
                .member
                .read(|state| Some(state.node(path)?.stat().ephemeral_owner));
            owner.is_some() && owner != own
        };
        let permissions = RequestPermissions {
            caller: &caller,
            is_foreign: &is_foreign,
        };
        let checked = match request {
            Some(ClientRequest::CloseSession) => match self.paths_of_imported_session() {
                Some(paths) => permissions.check_session_end(&paths),
                None => Ok(()),
            },
            _ => permissions.check(request),
        };
        // The protocol has only a code for the client.
        checked
            .inspect_err(|denial| self.log_client_error(format_args!("request rejected: {denial}")))
            .is_ok()
    }

    /// Whether the request creates an application such as `BANK` beside a `bank` in which the client may not register.
    fn bypasses_acl_by_spelling(&self, request: &ClientRequest<'_>) -> bool {
        let created = request_permissions::created_paths(request);
        let applications = Vec::from_iter(created.filter(|path| tree::is_application_directory(path)));
        if applications.is_empty() {
            return false;
        }
        let identities = self.queue.lock().identities.clone();
        let protected = self.adapter.catalog.protected_spelling(&applications, &identities);
        protected
            .inspect(|other| {
                self.log_client_error(format_args!(
                    "request rejected: only the case differs from `{other}`, which an ACL protects"
                ))
            })
            .is_some()
    }

    /// The nodes of the session, if it came from a ZooKeeper. Its password then follows from its id, and proves nothing.
    fn paths_of_imported_session(&self) -> Option<Vec<Arc<str>>> {
        let lease = self.session.get()?.lease;
        self.adapter.member.read(|state| {
            let is_imported = state.lease(lease)?.secret == session_password(lease.0);
            is_imported.then(|| state.owned_paths(lease).collect())
        })
    }

    /// Answers an `auth` request. Its name can be a user of the server, or only a name in ACLs.
    pub(crate) fn authenticate(self: &Arc<Self>, xid: i32, request: &AuthRequest<'_>) {
        let (known, super_digest) = (
            self.queue.lock().identities.clone(),
            self.adapter.config.super_digest.as_ref(),
        );
        let Some(identities) = auth::authenticate(&known, request.scheme.as_deref(), request.auth, super_digest) else {
            return self.handle_login(xid, Err(AccessDenied::WrongCredentials));
        };
        if let Err(limit) = limits::check_identities(&identities) {
            return self.handle_login(xid, Err(AccessDenied::Forbidden(limit.to_string())));
        }
        let (caller, proof) = (
            self.permissions.caller(),
            String::from_utf8_lossy(request.auth.unwrap_or_default()),
        );
        let (name, password) = proof.split_once(':').unwrap_or((&proof, ""));
        let credentials = Credentials::Password(name.to_owned(), password.into());
        // A connection has one account.
        if request.scheme.as_deref() != Some("digest")
            || caller.account().is_some()
            || self.adapter.access.ignores(caller.origin(), &credentials)
        {
            self.queue.lock().identities = identities;
            return self.handle_login(xid, Ok(()));
        }
        self.permissions.is_checking.store(true, Release);
        let connection = self.clone();
        // Ends with the check of the password.
        tokio::spawn(async move {
            let checked = connection
                .adapter
                .access
                .authenticate(caller.origin(), credentials)
                .await;
            connection.handle_login(xid, checked.map(|caller| connection.accept(caller, &identities)));
            connection.permissions.is_checking.store(false, Release);
            connection.wakeup.notify();
        });
    }

    fn accept(&self, caller: Caller, identities: &ClientIdentities) {
        let user = caller
            .identities()
            .iter()
            .filter(|identity| *identity.scheme == *USER_SCHEME);
        self.queue.lock().identities = identities.iter().chain(user).cloned().collect();
        self.permissions
            .is_unrestricted
            .store(is_unrestricted(&caller), Release);
        if let Some(session) = self.session.get().filter(|_| caller.account().is_some()) {
            self.adapter
                .session_accounts
                .lock()
                .insert(session.lease, caller.clone());
        }
        *self.permissions.caller.lock() = caller;
        self.renew_session();
    }

    /// Resuming a session renews it only once the client has logged in. A deleted user could otherwise keep its nodes
    /// for as long as it reconnects.
    fn renew_session(&self) {
        if let Some(session) = self.session.get() {
            session.deadline.touch(Instant::now());
        }
    }

    /// Whether an account that still exists has logged in to this session at this member.
    fn has_session_of_valid_account(&self) -> bool {
        let owner = self
            .session
            .get()
            .and_then(|session| self.adapter.session_accounts.lock().get(&session.lease).cloned());
        owner.is_some_and(|owner| !owner.has_lost_account())
    }

    /// A failure closes the connection.
    fn handle_login(&self, xid: i32, result: Result<(), AccessDenied>) {
        if let Err(denial) = &result {
            self.adapter.stats.auth_failed.fetch_add(1, Relaxed);
            self.log_client_error(format_args!("authentication failed: {denial}"));
        }
        // Clients give up after "authentication failed". After a closed connection, they try again.
        if matches!(
            result,
            Err(AccessDenied::TooManyAttempts | AccessDenied::Unavailable(_))
        ) {
            // The password was not checked, and a guesser at the same address must not end the session.
            if self.has_session_of_valid_account() {
                self.renew_session();
            }
            self.queue.lock().close(CloseState::Now);
            return self.wakeup.notify();
        }
        let code = result.map_or(ErrorCode::AuthFailed, |()| ErrorCode::Ok);
        self.queue.lock().defer(DeferredRequest::Ready { xid, zxid: 0, code });
        self.advance_queue();
    }

    /// Otherwise the server answers like a ZooKeeper without SASL.
    pub(crate) fn offers_sasl(&self) -> bool {
        self.permissions.caller().account().is_none() && self.adapter.access.users().iter().any(Account::has_digest_md5)
    }

    pub(crate) fn continue_sasl(&self, xid: i32, token: &[u8]) {
        let sent = self.permissions.challenge.lock().take();
        let reply = match sent {
            None => DigestChallenge::new()
                .map(|challenge| self.permissions.challenge.lock().insert(challenge).text())
                .map_err(|error| AccessDenied::Forbidden(error.to_string())),
            Some(challenge) => self
                .adapter
                .access
                .authenticate_digest(
                    self.permissions.caller().origin(),
                    &challenge,
                    &String::from_utf8_lossy(token),
                )
                .map(|(caller, proof)| {
                    // For ACLs with the scheme `auth`.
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
            Err(denial) => self.handle_login(xid, Err(denial)),
        }
    }
}

impl ZooKeeperAdapter {
    pub(crate) fn all_connections(&self) -> Vec<Arc<ClientConnection>> {
        self.connections.lock().values().cloned().collect()
    }

    /// Ends the sessions of accounts that were removed or have a new password. If an account only has different
    /// permissions, its clients lose their connections, keep their sessions and log in again. Runs until the server
    /// stops.
    pub async fn disconnect_changed_accounts(self: Arc<Self>) {
        loop {
            tokio::time::sleep(ACCOUNT_CHECK_INTERVAL).await;
            if !self.access.has_administrator() {
                continue;
            }
            self.end_sessions_without_account();
            for connection in self
                .all_connections()
                .iter()
                .filter(|connection| !connection.permissions.caller().is_current())
            {
                connection.queue.lock().close(CloseState::Now);
                connection.wakeup.notify();
            }
        }
    }

    /// Also reaches sessions whose clients have disconnected, or have resumed them without a login.
    fn end_sessions_without_account(&self) {
        let sessions = self.session_accounts.lock().clone();
        for (lease, caller) in sessions {
            if self.member.find_lease(lease).is_none() {
                self.session_accounts.lock().remove(&lease);
            } else if caller.has_lost_account() && self.member.has_quorum() {
                tracing::info!(session = %lease, account = caller.name(), "session closed because its account or \
                                                                           password changed");
                self.member
                    .submit_and_forget(Command::of_server(CommandAction::Revoke(lease)));
            }
        }
    }
}
