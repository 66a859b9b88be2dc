//! Lets a connection remember the check of its last token. Nacos clients send theirs with each request, and a full
//! check decodes the account, verifies a signature and takes locks that all clients share.
//!
//! Only the proof is remembered. Each request still checks that its account, its permissions and its session are
//! unchanged, so expiry, revocation and a logout take effect at once.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Secret, Timestamp};
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::State;

use crate::account::{AccountStatus, is_same_secret};
use crate::session_token::SessionToken;
use crate::{AccessControl, AccessDenied, Caller, ClientOrigin, Credentials};

/// A full check also records the use of a token, and that its client is active.
const FULL_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The last valid API token or session token of one connection.
#[derive(Default)]
pub struct LastToken(Mutex<Option<Arc<CheckedToken>>>);

struct CheckedToken {
    text: Secret,
    caller: Caller,
    /// `None` for an API token.
    session: Option<SessionToken>,
    /// Of a token of Nacos.
    expires_at: Option<Timestamp>,
    checked_at: Timestamp,
}

impl AccessControl {
    /// As [`AccessControl::authenticate`], for one of the many requests of a connection.
    ///
    /// # Errors
    /// The same.
    pub async fn authenticate_again(
        self: &Arc<Self>,
        last: &LastToken,
        origin: ClientOrigin,
        credentials: Credentials,
    ) -> Result<Caller, AccessDenied> {
        let token = match &credentials {
            Credentials::Bearer(text) => Some(text.expose()),
            Credentials::Password(..) => None,
        };
        let now = wall_time();
        let checked = last.0.lock().clone();
        if let Some((checked, token)) = checked.zip(token)
            && checked.caller.origin() == origin
            && is_same_secret(checked.text.expose(), token)
            && self.member.read(|state| checked.still_holds(state, now))
        {
            return Ok(checked.caller.clone());
        }
        let text = token.map(Secret::from);
        // Boxed, so that the future of the usual case stays small.
        let caller = Box::pin(self.authenticate(origin, credentials)).await?;
        if let Some(text) = text {
            *last.0.lock() = Some(Arc::new(CheckedToken {
                session: SessionToken::claimed_by(text.expose()),
                expires_at: crate::nacos_token::claimed_expiry(text.expose()),
                text,
                caller: caller.clone(),
                checked_at: now,
            }));
        }
        Ok(caller)
    }
}

impl CheckedToken {
    fn still_holds(&self, state: &State, now: Timestamp) -> bool {
        let Some(account) = self.caller.account() else {
            return false;
        };
        now.abs_diff(self.checked_at) < FULL_CHECK_INTERVAL
            && self.expires_at.is_none_or(|end| now < end)
            && account.account_status(state, now) == AccountStatus::Current
            && (self.session.as_ref()).is_none_or(|session| session.is_open(account, state, now))
    }
}

#[cfg(test)]
mod tests {
    use orana_member::{MemberConfig, MemberHandle};
    use orana_state::{Command, CommandAction, Record, RecordWrite};

    use super::*;
    use crate::{Account, AccountKind, ProtocolKind, Role, RoleBinding, SessionKey};

    const ORIGIN: ClientOrigin = ClientOrigin {
        protocol: ProtocolKind::Nacos,
        address: std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1)),
        is_loopback_port: false,
        is_encrypted: true,
        is_proxied: false,
    };

    #[derive(Clone, Copy, Debug)]
    enum Change {
        Nothing,
        OtherToken,
        NoTls,
        LowerRole,
        Revocation,
        Removal,
        Logout,
    }

    #[tokio::test]
    async fn a_remembered_token_is_judged_as_a_new_one_would_be() {
        let dir = tempfile::tempdir().unwrap();
        let member = MemberHandle::start(MemberConfig::new(dir.path()), Default::default()).await;
        let member = member.unwrap();
        let control = AccessControl::new(member.clone(), Default::default());
        let write = async |write: RecordWrite| {
            let command = Command::of_server(CommandAction::WriteRecord(write));
            member.propose(command).await.unwrap().result.unwrap();
        };
        for (change, expected) in [
            (Change::Nothing, Some(Role::Client)),
            (Change::OtherToken, None),
            (Change::NoTls, None),
            (Change::LowerRole, Some(Role::Reader)),
            (Change::Revocation, None),
            (Change::Removal, None),
            (Change::Logout, None),
        ] {
            let mut account = Account::new(AccountKind::Service, &format!("{change:?}").to_lowercase());
            account.bindings = vec![RoleBinding::everywhere(Role::Client)];
            let token = account.add_token(None, wall_time()).unwrap();
            write(account.save()).await;
            let mut account = control.service_account(&account.name).unwrap();
            let mut session = SessionKey::of_token(&token).unwrap().issue(&account, wall_time());
            let last = LastToken::default();
            let role = async |origin, session: &str| {
                let checked = control.authenticate_again(&last, origin, Credentials::Bearer(session.into()));
                checked.await.ok()?.role()
            };
            assert_eq!(role(ORIGIN, &session).await, Some(Role::Client));

            let mut origin = ORIGIN;
            match change {
                Change::Nothing => {}
                Change::OtherToken => session.push('A'),
                Change::NoTls => origin.is_encrypted = false,
                Change::LowerRole => {
                    account.bindings = vec![RoleBinding::everywhere(Role::Reader)];
                    write(account.save()).await;
                }
                Change::Revocation => {
                    account.credentials.clear();
                    account.add_token(None, wall_time()).unwrap();
                    write(account.save()).await;
                }
                Change::Removal => write(Account::delete(&account.key())).await,
                Change::Logout => {
                    let claimed = SessionToken::claimed_by(&session).unwrap();
                    write(member.read(|state| claimed.end(&account, state)).unwrap()).await;
                }
            }

            assert_eq!(role(origin, &session).await, expected, "{change:?}");
        }
        member.stop(Duration::from_secs(20)).await;
    }

    #[tokio::test]
    async fn a_remembered_token_expires_on_time() {
        let dir = tempfile::tempdir().unwrap();
        let member = MemberHandle::start(MemberConfig::new(dir.path()), Default::default()).await;
        let member = member.unwrap();
        let control = AccessControl::new(member.clone(), Default::default());
        let (now, lifetime) = (wall_time(), Duration::from_secs(600));
        let mut account = Account::new(AccountKind::Service, "shop");
        let token = account.add_token(Some(lifetime), now).unwrap();
        let save = Command::of_server(CommandAction::WriteRecord(account.save()));
        member.propose(save).await.unwrap();
        let caller = control.authenticate(ORIGIN, Credentials::Bearer(token.as_str().into()));
        let second = Duration::from_secs(1);
        let checked = CheckedToken {
            text: token.as_str().into(),
            caller: caller.await.unwrap(),
            session: None,
            checked_at: now + lifetime - 2 * second,
            expires_at: None,
        };

        let holds_at = |time| member.read(|state| checked.still_holds(state, time));

        assert!(holds_at(now + lifetime - second));
        assert!(!holds_at(now + lifetime + second));
        member.stop(Duration::from_secs(20)).await;
    }
}
