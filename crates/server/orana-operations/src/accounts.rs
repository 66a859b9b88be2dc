//! Users, tokens, the first administrator, and sessions.

use std::ops::RangeInclusive;
use std::sync::Arc;

use orana_access::{
    AccessDenied, AccessScopes, Account, AccountKind, Caller, Credentials, Role, SessionKey, SessionToken, SetupSecret,
};
use orana_api::TextList;
use orana_api::accounts::{
    self as api, AddToken, AddUser, ChangePassword, ChangeUser, ClosedSession, GetSession, ListTokens, ListUsers,
    LogIn, LogOut, Login, NewToken, RemoveToken, RemoveUser, Session, SetUp, Token, TokenList, User, UserList,
};
use orana_api::message;
use orana_core::audit::{AuditEvent, AuditedAccount};
use orana_member::wall_time;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Command, CommandAction, RecordWrite, RejectionReason};

use crate::operations::record_change;
use crate::search_words::SearchWords;
use crate::{OperationError, OperationResult, Operations};

const PASSWORD_BYTES: RangeInclusive<usize> = 8..=1024;
const MAX_NAME_BYTES: usize = 64;
const SETUP_NOTICE: &str = "From now on, drains, changes of rules and configurations through the API, imports, backups and \
    membership changes need a user or a token, also on the server host: `orana token create NAME --role \
    operator` (`admin` for backups and members) makes one for ORANA_TOKEN. Probes, `/metrics`, applications and `orana \
    user reset` work as before.";

fn role_of(role: api::Role) -> Role {
    match role {
        api::Role::Drainer => Role::Drainer,
        api::Role::Viewer => Role::Viewer,
        api::Role::Client => Role::Client,
        api::Role::Operator => Role::Operator,
        api::Role::Admin => Role::Admin,
    }
}

fn describe_role(role: Role) -> api::Role {
    match role {
        Role::Drainer => api::Role::Drainer,
        Role::Viewer => api::Role::Viewer,
        Role::Client => api::Role::Client,
        Role::Operator => api::Role::Operator,
        Role::Admin => api::Role::Admin,
    }
}

fn describe_user(account: &Account) -> User {
    User {
        name: account.name.clone(),
        role: describe_role(account.role),
        scopes: account.scopes.texts().to_vec(),
        digest_md5: account.has_digest_md5(),
        by_certificate: account.by_certificate,
    }
}

fn describe_token(account: &Account) -> Token {
    Token {
        name: account.name.clone(),
        role: describe_role(account.role),
        scopes: account.scopes.texts().to_vec(),
        expires_at: account.expires_at,
        used_at: account.used_at,
    }
}

fn new_login(user: &Account, session_token: String) -> Login {
    Login {
        user: describe_user(user),
        session_token,
        notice: None,
    }
}

fn new_account(kind: AccountKind, name: &str) -> OperationResult<Account> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-@".contains(&byte);
    if name.is_empty() || name.len() > MAX_NAME_BYTES || name.starts_with('.') || !name.bytes().all(is_plain) {
        return Err(OperationError::invalid(
            "name",
            message!(InvalidAccountName, "expected at most 64 letters, digits and `._-@`"),
        ));
    }
    Ok(Account::new(kind, name))
}

/// Absent values stay as they are.
fn set_permissions(account: &mut Account, role: Option<api::Role>, scopes: Option<TextList>) -> OperationResult<()> {
    if let Some(role) = role {
        account.role = role_of(role);
    }
    if let Some(TextList(scopes)) = scopes {
        account.scopes = AccessScopes::parse(&scopes).map_err(|error| OperationError::field("scopes", error))?;
    }
    if account.role == Role::Admin && !account.scopes.is_empty() {
        let reason = message!(
            AdministratorWithScopes,
            "an administrator can change its own scopes; use the role `operator`"
        );
        return Err(OperationError::invalid("scopes", reason));
    }
    if account.role == Role::Drainer && account.kind == AccountKind::User {
        let reason = message!(DrainerIsToken, "only a token can have the role `drainer`");
        return Err(OperationError::invalid("role", reason));
    }
    if account.role == Role::Drainer && account.scopes.is_empty() {
        let reason = message!(
            DrainerWithoutScopes,
            "the role `drainer` needs the name of its application as a scope, or `*` for all"
        );
        return Err(OperationError::invalid("scopes", reason));
    }
    Ok(())
}

fn audited(account: &Account) -> AuditedAccount {
    AuditedAccount {
        name: account.name.clone(),
        role: account.role.name().to_owned(),
    }
}

impl Operations {
    /// Lists the users.
    pub async fn list_users(self: &Arc<Self>, _: &Caller, request: ListUsers) -> OperationResult<UserList> {
        let users = self.find_accounts(AccountKind::User, request.q.as_deref());
        let selected = self.pages(&request).describing(&users, describe_user)?;
        Ok(UserList {
            page: selected.page,
            users: selected.rows,
        })
    }

    /// Creates a user.
    pub async fn add_user(self: &Arc<Self>, caller: &Caller, request: AddUser) -> OperationResult<User> {
        let mut user = new_account(AccountKind::User, &request.name)?;
        set_permissions(&mut user, request.role, request.scopes)?;
        user.by_certificate = request.by_certificate.unwrap_or_default();
        if user.by_certificate && request.password.is_empty() && request.digest_md5 != Some(true) {
            user.lock_password().map_err(OperationError::internal)?;
        } else {
            (user, _) = self.set_password(user, request.password, request.digest_md5).await?;
        }
        self.store_account(caller, AuditEvent::UserAdded, request.reason, &user, user.save())
            .await?;
        Ok(describe_user(&user))
    }

    /// Changes a user.
    pub async fn change_user(self: &Arc<Self>, caller: &Caller, request: ChangeUser) -> OperationResult<User> {
        let mut user = self.stored_account(AccountKind::User, &request.name)?;
        set_permissions(&mut user, request.role, request.scopes)?;
        user.by_certificate = request.by_certificate.unwrap_or(user.by_certificate);
        if let Some(password) = request.password {
            (user, _) = self.set_password(user, password, request.digest_md5).await?;
        } else if request.digest_md5.is_some_and(|wanted| wanted != user.has_digest_md5()) {
            return Err(OperationError::invalid(
                "digest_md5",
                message!(DigestNeedsPassword, "a change needs the password"),
            ));
        }
        self.store_account(caller, AuditEvent::UserUpdated, request.reason, &user, user.save())
            .await?;
        Ok(describe_user(&user))
    }

    /// Changes the password of the caller, and starts a new session.
    pub async fn change_password(self: &Arc<Self>, caller: &Caller, request: ChangePassword) -> OperationResult<Login> {
        let own = caller.account().filter(|account| account.kind == AccountKind::User);
        let own = own.ok_or_else(|| AccessDenied::Forbidden("only a user has a password; log in as one".into()))?;
        // A stolen session must not be enough to take over the account.
        let credentials = Credentials::Password(own.name.clone(), request.current);
        let wrong = || {
            OperationError::invalid(
                "current",
                message!(WrongPresentPassword, "the current password is incorrect"),
            )
        };
        let proved = match self.access.authenticate(caller.origin(), credentials).await {
            Err(AccessDenied::WrongCredentials) => return Err(wrong()),
            checked => checked?,
        };
        let user = proved.account().filter(|account| account.kind == AccountKind::User);
        let user = user.ok_or_else(wrong)?.clone();
        let (user, key) = self.set_password(user, request.password, None).await?;
        self.store_account(caller, AuditEvent::PasswordChanged, None, &user, user.save())
            .await?;
        Ok(new_login(&user, key.issue(&user, wall_time())))
    }

    /// Removes a user.
    pub async fn remove_user(self: &Arc<Self>, caller: &Caller, request: RemoveUser) -> OperationResult<User> {
        let user = self.stored_account(AccountKind::User, &request.name)?;
        self.store_account(caller, AuditEvent::UserRemoved, request.reason, &user, user.remove())
            .await?;
        Ok(describe_user(&user))
    }

    /// Lists the tokens.
    pub async fn list_tokens(self: &Arc<Self>, _: &Caller, request: ListTokens) -> OperationResult<TokenList> {
        let tokens = self.find_accounts(AccountKind::Token, request.q.as_deref());
        let selected = self.pages(&request).describing(&tokens, describe_token)?;
        Ok(TokenList {
            page: selected.page,
            tokens: selected.rows,
        })
    }

    /// Creates a token. Only this answer has its text.
    pub async fn add_token(self: &Arc<Self>, caller: &Caller, request: AddToken) -> OperationResult<NewToken> {
        let mut account = new_account(AccountKind::Token, &request.name)?;
        set_permissions(&mut account, request.role, request.scopes)?;
        account.expires_at = request.duration.map(|lifetime| wall_time() + lifetime.0);
        let token = account.draw_token().map_err(OperationError::internal)?;
        self.store_account(caller, AuditEvent::TokenAdded, request.reason, &account, account.save())
            .await?;
        Ok(NewToken {
            account: describe_token(&account),
            token,
        })
    }

    /// Revokes a token.
    pub async fn remove_token(self: &Arc<Self>, caller: &Caller, request: RemoveToken) -> OperationResult<Token> {
        let token = self.stored_account(AccountKind::Token, &request.name)?;
        // Each use can change the record.
        let removal = RecordWrite {
            expected: None,
            ..token.remove()
        };
        self.store_account(caller, AuditEvent::TokenRemoved, request.reason, &token, removal)
            .await?;
        Ok(describe_token(&token))
    }

    /// Creates an administrator with the setup secret, and logs in.
    pub async fn set_up(self: &Arc<Self>, caller: &Caller, request: SetUp) -> OperationResult<Login> {
        self.check_accounts_enabled()?;
        let reject = |denial| OperationError::from(caller.reject("set up", "", denial));
        let wrong_secret = || {
            let reason = "the setup secret is wrong, used or too old; `orana user reset` on the server host \
                          makes a new one";
            reject(AccessDenied::Forbidden(reason.into()))
        };
        let origin = caller.origin();
        if !self.access.policy().accepts_secrets(origin) {
            return Err(reject(AccessDenied::PlainText(origin.protocol)));
        }
        let setup = SetupSecret::of_directory(&self.config.directory);
        if !setup.matches(request.secret.trim(), self.has_administrator()) {
            return Err(wrong_secret());
        }
        let stored = self.stored_account(AccountKind::User, &request.name);
        let mut user = stored.or_else(|_| new_account(AccountKind::User, &request.name))?;
        user.role = Role::Admin;
        user.scopes = AccessScopes::default();
        let (user, key) = self.set_password(user, request.password, None).await?;
        self.member.check_writable()?;
        // Of two requests with the same secret, only one can remove the file.
        std::fs::remove_file(&setup.path).map_err(|_| wrong_secret())?;
        self.store_account(caller, AuditEvent::SetupCompleted, None, &user, user.save())
            .await?;
        tracing::info!(administrator = user.name, "setup is complete. {SETUP_NOTICE}");
        Ok(Login {
            notice: Some(SETUP_NOTICE.to_owned()),
            ..new_login(&user, key.issue(&user, wall_time()))
        })
    }

    /// Describes the caller, and extends its session.
    pub async fn session(self: &Arc<Self>, caller: &Caller, request: GetSession) -> OperationResult<Session> {
        let session = self.verify_session_token(caller, request.session_token.as_deref());
        let rejection = caller.role().and(self.member.check_writable().err());
        Ok(Session {
            name: caller.account().map(|account| account.name.clone()),
            role: caller.role().map(describe_role),
            scopes: caller
                .scopes()
                .map(|scopes| scopes.texts().to_vec())
                .unwrap_or_default(),
            needs_setup: self.access.needs_setup(),
            development_mode: self.access.is_development(),
            read_only: rejection.map(|reason| reason.to_string()),
            session_token: session.map(|(session_token, account)| session_token.extend(&account, wall_time())),
        })
    }

    /// Starts a session.
    pub async fn log_in(self: &Arc<Self>, caller: &Caller, request: LogIn) -> OperationResult<Login> {
        self.check_accounts_enabled()?;
        let (known, session_token) = self
            .access
            .log_in(caller.origin(), &request.name, &request.password)
            .await?;
        let (user, session_token) = known
            .account()
            .zip(session_token)
            .ok_or(AccessDenied::WrongCredentials)?;
        Ok(new_login(user, session_token))
    }

    /// Ends a session on all members.
    pub async fn log_out(self: &Arc<Self>, caller: &Caller, request: LogOut) -> OperationResult<ClosedSession> {
        if let Some((session_token, _)) = self.verify_session_token(caller, request.session_token.as_deref()) {
            let command = caller.command(CommandAction::WriteRecord(session_token.end()));
            self.member.propose(command).await?.result?;
        }
        Ok(ClosedSession::default())
    }

    /// Creates an administrator in the name of the server itself; no route leads here. If another member has just
    /// created this user, its password stays.
    ///
    /// # Errors
    /// If the password is too short or too long, if the name belongs to a user with another role, or if the member
    /// cannot write.
    pub async fn create_first_administrator(&self, name: &str, password: String) -> OperationResult<()> {
        let mut user = new_account(AccountKind::User, name)?;
        user.role = Role::Admin;
        let (user, _) = self.set_password(user, password, None).await?;
        let change = AuditedChange {
            note: Some(AuditNote::new(AuditEvent::SetupCompleted(audited(&user)), None)),
            ..record_change([user.save()])
        };
        let command = Command::of_server(CommandAction::Audited(Box::new(change)));
        match self.member.propose(command).await?.result {
            Ok(_) => tracing::info!(administrator = name, "setup is complete. {SETUP_NOTICE}"),
            Err(RejectionReason::BadVersion) if self.has_administrator() => {}
            Err(rejection) => return Err(rejection.into()),
        }
        // The secret counts no longer, so a file that stays does no harm.
        let _ = std::fs::remove_file(SetupSecret::of_directory(&self.config.directory).path);
        Ok(())
    }

    /// Whether the setup is done.
    pub fn has_administrator(&self) -> bool {
        self.access.has_administrator()
    }

    /// Writes a setup secret if there is neither one nor an administrator.
    pub(crate) fn offer_setup(&self) {
        let setup = SetupSecret::of_directory(&self.config.directory);
        if !self.access.needs_setup() || setup.path.exists() {
            return;
        }
        let file = setup.path.display();
        match setup.draw(false) {
            Ok(_) => tracing::info!(
                %file,
                "there is no administrator yet; create one with the secret in this file, in the console or with \
                 `orana user setup`"
            ),
            Err(error) => tracing::warn!(%error, %file, "cannot write the setup secret; `orana user reset` makes one"),
        }
    }

    /// In development mode, anyone could create an account that would stay valid after authentication is enabled.
    fn check_accounts_enabled(&self) -> Result<(), AccessDenied> {
        if self.access.is_development() {
            let reason = "development mode has no users or tokens; to enable authentication, restart the server \
                          without `--dev`, or the container with `NACOS_AUTH_ENABLE=true`";
            return Err(AccessDenied::Forbidden(reason.into()));
        }
        Ok(())
    }

    fn find_accounts(&self, kind: AccountKind, search: Option<&str>) -> Vec<Account> {
        let words = SearchWords::new(search);
        let mut accounts = self.member.read(|state| Account::all(state, kind));
        accounts.retain(|account| words.occur_in(&account.name));
        accounts
    }

    fn stored_account(&self, kind: AccountKind, name: &str) -> OperationResult<Account> {
        let account = self.member.read(|state| Account::read(state, kind, name));
        account.ok_or_else(|| {
            OperationError::not_found(message!(UnknownAccount, "there is no account `{name}`", name = name))
        })
    }

    async fn set_password(
        &self,
        user: Account,
        password: String,
        digest_md5: Option<bool>,
    ) -> OperationResult<(Account, SessionKey)> {
        if !PASSWORD_BYTES.contains(&password.len()) {
            return Err(OperationError::invalid(
                "password",
                message!(InvalidPassword, "expected 8 to 1024 bytes"),
            ));
        }
        let digest_md5 = digest_md5.unwrap_or(user.has_digest_md5());
        let changed = self.access.set_password(user, password, digest_md5).await;
        changed.map_err(OperationError::internal)
    }

    /// Saves or removes an account, unless that would leave no administrator.
    async fn store_account(
        &self,
        caller: &Caller,
        event: fn(AuditedAccount) -> AuditEvent,
        reason: Option<String>,
        account: &Account,
        write: RecordWrite,
    ) -> OperationResult<()> {
        self.check_accounts_enabled()?;
        let name = &account.name;
        let stays_administrator = account.role == Role::Admin && write.data.is_some();
        let administrators = self.access.users().into_iter().filter(|user| user.role == Role::Admin);
        let is_last = account.kind == AccountKind::User && administrators.map(|user| user.name).eq([name.as_str()]);
        if is_last && !stays_administrator {
            return Err(OperationError::conflict(message!(
                LastAdministrator,
                "`{name}` is the last administrator; create another one first",
                name = name
            )));
        }
        let note = AuditNote::new(event(audited(account)), reason.as_deref());
        match self.commit(caller, note, record_change([write])).await? {
            Ok(_) => Ok(()),
            Err(RejectionReason::BadVersion) => Err(OperationError::conflict(message!(
                AccountExists,
                "`{name}` already exists, or has just been changed",
                name = name
            ))),
            Err(rejection) => Err(rejection.into()),
        }
    }

    fn verify_session_token(&self, caller: &Caller, session_token: Option<&str>) -> Option<(SessionToken, Account)> {
        self.access.verify_session_token(caller.account().and(session_token)?)
    }
}
