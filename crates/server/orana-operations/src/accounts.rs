//! Users, tokens, the first administrator, and sessions.

use std::sync::Arc;

use orana_access::{AccessDenied, AccessPatterns, Account, AccountKind, Credentials, Role, SessionTicket, SetupSecret};
use orana_member::unix_ms;
use orana_state::{CommandAction, RecordWrite, RefusalReason};
use serde_json::{Value, json};

use crate::api::record_change;
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

const PASSWORD_BYTES: std::ops::RangeInclusive<usize> = 8..=1024;

fn describe(account: &Account) -> Value {
    let of_kind = match account.kind {
        AccountKind::User => json!({"digest_md5": account.has_digest_md5()}),
        AccountKind::Token => json!({"expires_at": account.expires_at, "used_at": account.used_at}),
    };
    merge(
        json!({"name": account.name, "role": account.role, "patterns": account.patterns}),
        of_kind,
    )
}

fn list(api: &AdminApi, request: &ApiRequest, kind: AccountKind, name: &str) -> ApiResult {
    let (accounts, words) = (api.member.read(|state| Account::all(state, kind)), request.search());
    api.page_of(
        request,
        name,
        &accounts
            .iter()
            .filter(|account| words.occur_in(&account.name))
            .map(describe)
            .collect::<Vec<_>>(),
    )
}

fn new_account(request: &ApiRequest, kind: AccountKind) -> Result<Account, ApiError> {
    let name = request.required("name")?;
    if name.len() > 64
        || name.starts_with('.')
        || !name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-@".contains(&byte))
    {
        return Err(ApiError::field(
            "name",
            "expected at most 64 letters, digits and `._-@`",
        ));
    }
    Ok(Account::new(kind, &name))
}

fn stored_account(api: &AdminApi, request: &ApiRequest, kind: AccountKind) -> Result<Account, ApiError> {
    let name = request.required("name")?;
    api.member
        .read(|state| Account::read(state, kind, &name))
        .ok_or_else(|| ApiError::not_found(format!("there is no account `{name}`")))
}

/// Applies the fields that the request has.
async fn update(api: &Arc<AdminApi>, request: &ApiRequest, mut account: Account) -> Result<Account, ApiError> {
    if let Some(role) = request.text("role") {
        account.role = serde_json::from_value(role.into()).map_err(|error| ApiError::field("role", error))?;
    }
    if request
        .fields
        .get("patterns")
        .is_some_and(|patterns| !patterns.is_null())
    {
        account.patterns =
            AccessPatterns::parse(&request.list("patterns")?).map_err(|error| ApiError::field("patterns", error))?;
    }
    if account.role == Role::Admin && !account.patterns.is_empty() {
        return Err(ApiError::field(
            "patterns",
            "an administrator can change its own patterns; use the role `operator`",
        ));
    }
    let with_digest_md5 = request
        .text("digest_md5")
        .map_or(Ok(account.has_digest_md5()), |_| request.flag("digest_md5"))?;
    match request.text("password").map(String::from) {
        None if with_digest_md5 != account.has_digest_md5() => {
            Err(ApiError::field("digest_md5", "a change needs the password"))
        }
        None => Ok(account),
        Some(password) if !PASSWORD_BYTES.contains(&password.len()) => {
            Err(ApiError::field("password", "expected 8 to 1024 bytes"))
        }
        Some(password) => api
            .blocking(move |_| account.set_password(&password, with_digest_md5).map(|()| account))
            .await?
            .map_err(ApiError::internal),
    }
}

async fn store(api: &AdminApi, request: &ApiRequest, action: &str, account: &Account, write: RecordWrite) -> ApiResult {
    let stays_administrator = account.role == Role::Admin && write.data.is_some();
    let administrators = api.access.users().into_iter().filter(|user| user.role == Role::Admin);
    if account.kind == AccountKind::User
        && !stays_administrator
        && administrators.map(|user| user.name).eq([&*account.name])
    {
        return Err(ApiError::conflict(format!(
            "`{}` is the last administrator; create another one first",
            account.name
        )));
    }
    let subject = format!("{} ({})", account.name, account.role.name());
    match api.commit(request, action, &subject, record_change([write])).await? {
        Err(RefusalReason::BadVersion) => Err(ApiError::conflict(format!(
            "`{}` exists already, or has just been changed",
            account.name
        ))),
        written => Ok(written.map(|_| describe(account))?),
    }
}

pub(crate) async fn list_users(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    list(api, request, AccountKind::User, "users")
}

pub(crate) async fn list_tokens(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    list(api, request, AccountKind::Token, "tokens")
}

pub(crate) async fn add_user(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    request.required("password")?;
    let user = update(api, request, new_account(request, AccountKind::User)?).await?;
    store(api, request, "add user", &user, user.save()).await
}

pub(crate) async fn change_user(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let user = update(api, request, stored_account(api, request, AccountKind::User)?).await?;
    store(api, request, "change user", &user, user.save()).await
}

pub(crate) async fn remove_user(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let user = stored_account(api, request, AccountKind::User)?;
    store(api, request, "remove user", &user, user.remove()).await
}

pub(crate) async fn add_token(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let mut token = update(api, request, new_account(request, AccountKind::Token)?).await?;
    token.expires_at = request.deadline("for")?;
    let text = token.draw_token().map_err(ApiError::internal)?;
    Ok(merge(
        store(api, request, "add token", &token, token.save()).await?,
        json!({ "token": text }),
    ))
}

pub(crate) async fn remove_token(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let token = stored_account(api, request, AccountKind::Token)?;
    // Each use can change the record.
    store(
        api,
        request,
        "remove token",
        &token,
        RecordWrite {
            expected: None,
            ..token.remove()
        },
    )
    .await
}

pub(crate) async fn set_up(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (setup, origin) = (
        SetupSecret::of_directory(&api.config.directory),
        request.caller.origin(),
    );
    let refuse = |denial| ApiError::from(request.caller.refuse("set up", "", denial));
    let wrong_secret = || {
        refuse(AccessDenied::Forbidden(
            "the setup secret is wrong or was used; `orana users reset` on the machine of the server makes a new one"
                .into(),
        ))
    };
    if !origin.is_loopback_port && !origin.is_encrypted {
        return Err(refuse(AccessDenied::PlainText));
    }
    if !setup.matches(request.required("secret")?.trim(), api.has_administrator()) {
        return Err(wrong_secret());
    }
    request.required("password")?;
    let mut user =
        stored_account(api, request, AccountKind::User).or_else(|_| new_account(request, AccountKind::User))?;
    (user.role, user.patterns) = (Role::Admin, AccessPatterns::default());
    let user = update(api, request, user).await?;
    api.member.check_writable()?;
    // Of two requests with the same secret, only one can remove the file.
    std::fs::remove_file(&setup.path).map_err(|_| wrong_secret())?;
    let ticket = SessionTicket::new(&user, unix_ms()).sign(&user, unix_ms());
    Ok(merge(
        store(api, request, "set up", &user, user.save()).await?,
        json!({ "ticket": ticket }),
    ))
}

fn ticket_of(api: &AdminApi, request: &ApiRequest) -> Option<(SessionTicket, Account)> {
    let text = request.caller.account().and(request.text("ticket"))?;
    api.member.read(|state| SessionTicket::verify(&text, state, unix_ms()))
}

/// Also extends the session.
pub(crate) async fn session(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    Ok(json!({
        "name": request.caller.account().map(|account| &account.name),
        "role": request.caller.role(),
        "needs_setup": !api.has_administrator(),
        "read_only": request.caller.role().and(api.member.check_writable().err()).map(|reason| reason.to_string()),
        "ticket": ticket_of(api, request).map(|(ticket, account)| ticket.sign(&account, unix_ms())),
    }))
}

pub(crate) async fn log_in(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let credentials = Credentials::Password(request.required("name")?.into(), request.required("password")?.into());
    let caller = api.access.authenticate(request.caller.origin(), credentials).await?;
    let (account, now) = (caller.account().ok_or(AccessDenied::WrongCredentials)?, unix_ms());
    Ok(merge(
        describe(account),
        json!({"ticket": SessionTicket::new(account, now).sign(account, now)}),
    ))
}

pub(crate) async fn log_out(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    if let Some((ticket, _)) = ticket_of(api, request) {
        api.member
            .propose(request.caller.command(CommandAction::WriteRecord(ticket.end())))
            .await?
            .result?;
    }
    Ok(json!({"ticket": ""}))
}
