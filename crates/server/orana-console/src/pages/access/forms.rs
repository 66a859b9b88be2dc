//! The reviews that create, change and remove users and tokens.

use askama::Template;
use orana_api::accounts::{AddToken, AddUser, ChangeUser, ListUsers, NewToken, RemoveToken, RemoveUser, Role, User};
use orana_api::{MAX_PAGE_SIZE, Problem, ProblemCode, TextList, message};

use super::{AccessTab, head, may_manage_accounts};
use crate::html::Html;
use crate::page::{Page, PageResponse, PageResult, Review};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

const ROLES: [Role; 4] = [Role::Viewer, Role::Client, Role::Operator, Role::Admin];
/// The lifetimes of a token in days; 0 for none.
const LIFETIMES: [u32; 5] = [7, 30, 90, 365, 0];
const DEFAULT_LIFETIME: &str = "90d";

#[derive(Clone, Copy, PartialEq)]
enum AccountForm {
    NewUser,
    StoredUser,
    NewToken,
}

#[derive(Template)]
#[template(path = "access/account.html")]
struct AccountTemplate<'a> {
    request: &'a PageRequest,
    form: AccountForm,
    /// The values in the fields.
    account: &'a User,
}

#[derive(Template)]
#[template(path = "access/new_token.html")]
struct SecretTemplate<'a> {
    request: &'a PageRequest,
    head: Html,
    token: &'a NewToken,
}

/// The API rejects the change anyway. This spares the user a form that cannot succeed.
fn check_role(request: &PageRequest) -> ApiResult<()> {
    if may_manage_accounts(request) {
        return Ok(());
    }
    let cause = message!(AdministratorNeeded, "only an administrator can manage users and tokens");
    Err(Problem::new(ProblemCode::Forbidden, cause).into())
}

fn posted_account(request: &PageRequest) -> ApiResult<User> {
    Ok(User {
        name: request.value("name").trim().to_owned(),
        role: request.term("role")?.unwrap_or_default(),
        scopes: request.list("scopes").map(|list| list.0).unwrap_or_default(),
        digest_md5: request.flag("digest_md5"),
        by_certificate: request.flag("by_certificate"),
    })
}

fn review(request: &PageRequest, form: AccountForm, account: &User, problem: Option<Box<Problem>>) -> PageResult {
    let (title, confirm, tab) = match form {
        AccountForm::NewUser => (
            request.say("access-new-user"),
            request.say("access-create-user"),
            AccessTab::Users,
        ),
        AccountForm::StoredUser => (
            request.say("access-change-user"),
            request.say("access-save-user"),
            AccessTab::Users,
        ),
        AccountForm::NewToken => (
            request.say("access-new-token"),
            request.say("access-create-token"),
            AccessTab::Tokens,
        ),
    };
    let review = Review {
        title: title.with("name", &account.name).html(),
        concerns_server: true,
        body: Html::of(&AccountTemplate { request, form, account }),
        problem,
        asks_reason: true,
        confirm: Some(confirm.html()),
        back: tab.link(request),
        ..Review::default()
    };
    review.show(request)
}

pub(super) async fn add_user(request: &PageRequest) -> PageResult {
    check_role(request)?;
    let account = posted_account(request)?;
    if !request.is_confirmed() {
        return review(request, AccountForm::NewUser, &account, None);
    }
    let user = AddUser {
        name: account.name.clone(),
        password: request.value("password").to_owned(),
        role: Some(account.role),
        scopes: request.list("scopes"),
        digest_md5: Some(account.digest_md5),
        by_certificate: Some(account.by_certificate),
        reason: request.text("reason"),
    };
    match request.call_quietly(&user).await {
        Ok(_) => PageResponse::redirect(AccessTab::Users.link(request)),
        Err(problem) => review(request, AccountForm::NewUser, &account, Some(problem)),
    }
}

pub(super) async fn change_user(request: &PageRequest, name: &str) -> PageResult {
    check_role(request)?;
    if !request.is_confirmed() {
        let query = ListUsers {
            q: Some(name.to_owned()),
            size: Some(MAX_PAGE_SIZE),
            ..ListUsers::default()
        };
        let users = request.call_quietly(&query).await?.users;
        return match users.iter().find(|user| user.name == name) {
            Some(stored) => review(request, AccountForm::StoredUser, stored, None),
            None => PageResponse::not_found(),
        };
    }
    let account = User {
        name: name.to_owned(),
        ..posted_account(request)?
    };
    let change = ChangeUser {
        name: name.to_owned(),
        password: request.text("password"),
        role: Some(account.role),
        scopes: Some(TextList(account.scopes.clone())),
        digest_md5: Some(account.digest_md5),
        by_certificate: Some(account.by_certificate),
        reason: request.text("reason"),
    };
    match request.call_quietly(&change).await {
        Ok(_) => PageResponse::redirect(AccessTab::Users.link(request)),
        Err(problem) => review(request, AccountForm::StoredUser, &account, Some(problem)),
    }
}

pub(super) async fn add_token(request: &PageRequest) -> PageResult {
    check_role(request)?;
    let account = posted_account(request)?;
    if !request.is_confirmed() {
        return review(request, AccountForm::NewToken, &account, None);
    }
    let token = AddToken {
        name: account.name.clone(),
        role: Some(account.role),
        scopes: request.list("scopes"),
        duration: request.parsed("for")?,
        reason: request.text("reason"),
    };
    match request.call(&token).await {
        Ok(token) => {
            let template = SecretTemplate {
                request,
                head: head(request, AccessTab::Tokens),
                token: &token,
            };
            Page::new(request.say("access-tokens"), &template).show()
        }
        Err(problem) => review(request, AccountForm::NewToken, &account, Some(problem)),
    }
}

/// Removes a user or revokes a token.
pub(super) async fn remove(request: &PageRequest, tab: AccessTab, name: &str) -> PageResult {
    check_role(request)?;
    let mut problem = None;
    if request.is_confirmed() {
        let name = name.to_owned();
        let reason = request.text("reason");
        let removed = if tab == AccessTab::Users {
            request.call(&RemoveUser { name, reason }).await.map(drop)
        } else {
            request.call(&RemoveToken { name, reason }).await.map(drop)
        };
        match removed {
            Ok(()) => return PageResponse::redirect(tab.link(request)),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let review = Review {
        title: request
            .label("access-remove-title", tab.name())
            .with("name", name)
            .html(),
        concerns_server: true,
        subtitle: request.label("access-remove-effect", tab.name()).html(),
        problem,
        asks_reason: true,
        confirm: Some(request.label("access-remove", tab.name()).html()),
        is_destructive: true,
        back: tab.link(request),
        ..Review::default()
    };
    review.show(request)
}

impl AccountTemplate<'_> {
    /// Each role, and whether it is chosen.
    fn roles(&self) -> Vec<(Role, bool)> {
        let only_for_tokens = (self.form == AccountForm::NewToken).then_some(Role::Drainer);
        let roles = ROLES.into_iter().chain(only_for_tokens);
        roles.map(|role| (role, role == self.account.role)).collect()
    }

    /// Value and label of each lifetime, and whether it is chosen.
    fn lifetimes(&self) -> Vec<(String, Html, bool)> {
        let chosen = self.request.form.get("for").unwrap_or(DEFAULT_LIFETIME);
        let option = |days: u32| {
            let (value, label) = match days {
                0 => (String::new(), self.request.say("access-never-expires")),
                _ => (format!("{days}d"), self.request.say("duration-days").count(days)),
            };
            let is_chosen = value == chosen;
            (value, label.html(), is_chosen)
        };
        LIFETIMES.map(option).into()
    }

    fn scopes(&self) -> String {
        self.account.scopes.join(", ")
    }
}
