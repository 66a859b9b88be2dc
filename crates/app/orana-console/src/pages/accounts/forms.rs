//! The reviews that create, change and remove users, groups and service accounts.

use askama::Template;
use orana_api::accounts::{
    AddServiceAccount, AddUser, ChangeServiceAccount, ChangeUser, ListServiceAccounts, ListUsers, NewToken,
    RemoveServiceAccount, RemoveUser, RevokeToken, Role, RoleBinding, RotateToken,
};
use orana_api::sso::{AddGroup, ChangeGroup, ListGroups, RemoveGroup};
use orana_api::{MAX_PAGE_SIZE, Problem, ProblemCode, message};

use super::known_scopes::known_scopes;
use super::{AccessTab, head, may_manage_accounts};
use crate::html::Html;
use crate::page::{Page, PageResponse, PageResult, Review};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

/// The roles that can be combined.
const SCOPED_ROLES: [Role; 4] = [Role::Viewer, Role::Reader, Role::Client, Role::Operator];
/// The empty rows for further bindings.
const SPARE_BINDINGS: usize = 2;
/// The lifetimes of a token in days; 0 for none.
const LIFETIMES: [u32; 5] = [7, 30, 90, 365, 0];
const DEFAULT_LIFETIME: &str = "90d";

#[derive(Clone, Copy, PartialEq)]
enum AccountForm {
    NewUser,
    StoredUser,
    NewGroup,
    StoredGroup,
    NewServiceAccount,
    StoredServiceAccount,
}

/// The values in the fields of an [`AccountForm`].
#[derive(Default)]
struct AccountFields {
    name: String,
    bindings: Vec<RoleBinding>,
    digest_md5: bool,
    by_certificate: bool,
}

#[derive(Template)]
#[template(path = "accounts/account.html")]
struct AccountTemplate<'a> {
    request: &'a PageRequest,
    form: AccountForm,
    account: &'a AccountFields,
    known_scopes: &'a [String],
}

#[derive(Template)]
#[template(path = "accounts/lifetime.html")]
struct LifetimeTemplate<'a> {
    request: &'a PageRequest,
}

#[derive(Template)]
#[template(path = "accounts/new_token.html")]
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
    let cause = message!(
        AdministratorNeeded,
        "only an administrator can manage users and service accounts"
    );
    Err(Problem::new(ProblemCode::Forbidden, cause).into())
}

/// The first binding is in the fields `role` and `scopes`, and the others in `role1`, `scopes1` and so on.
fn posted_account(request: &PageRequest) -> ApiResult<AccountFields> {
    let scopes_in = |field: &str| request.list(field).map(|list| list.0).unwrap_or_default();
    let mut bindings = vec![RoleBinding {
        role: request.term("role")?.unwrap_or_default(),
        scopes: scopes_in("scopes"),
    }];
    for row in (1..).take_while(|row| request.form.get(&format!("role{row}")).is_some()) {
        if let Some(role) = request.term(&format!("role{row}"))? {
            let scopes = scopes_in(&format!("scopes{row}"));
            bindings.push(RoleBinding { role, scopes });
        }
    }
    Ok(AccountFields {
        name: request.value("name").trim().to_owned(),
        bindings,
        digest_md5: request.flag("digest_md5"),
        by_certificate: request.flag("by_certificate"),
    })
}

async fn review(
    request: &PageRequest,
    form: AccountForm,
    account: &AccountFields,
    problem: Option<Box<Problem>>,
) -> PageResult {
    let (title, confirm) = match form {
        AccountForm::NewUser => (request.say("access-new-user"), request.say("access-create-user")),
        AccountForm::StoredUser => (request.say("access-change-user"), request.say("access-save-user")),
        AccountForm::NewGroup => (request.say("access-new-group"), request.say("access-create-group")),
        AccountForm::StoredGroup => (request.say("access-change-group"), request.say("access-save-group")),
        AccountForm::NewServiceAccount => (
            request.say("access-new-service-account"),
            request.say("access-create-service-account"),
        ),
        AccountForm::StoredServiceAccount => (
            request.say("access-change-service-account"),
            request.say("access-save-service-account"),
        ),
    };
    let known_scopes = &known_scopes(request).await?;
    let review = Review {
        title: title.with("name", &account.name).html(),
        concerns_server: true,
        body: Html::of(&AccountTemplate {
            request,
            form,
            account,
            known_scopes,
        }),
        problem,
        asks_reason: true,
        confirm: Some(confirm.html()),
        back: form.tab().link(request),
        ..Review::default()
    };
    review.show(request)
}

pub(super) async fn add_user(request: &PageRequest) -> PageResult {
    check_role(request)?;
    let account = posted_account(request)?;
    if !request.is_confirmed() {
        return review(request, AccountForm::NewUser, &account, None).await;
    }
    let user = AddUser {
        name: account.name.clone(),
        password: request.value("password").into(),
        role: None,
        scopes: None,
        bindings: Some(account.bindings.clone()),
        digest_md5: Some(account.digest_md5),
        by_certificate: Some(account.by_certificate),
        reason: request.text("reason"),
    };
    match request.call_quietly(&user).await {
        Ok(_) => PageResponse::redirect(AccessTab::Users.link(request)),
        Err(problem) => review(request, AccountForm::NewUser, &account, Some(problem)).await,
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
        let Some(stored) = users.into_iter().find(|user| user.name == name) else {
            return PageResponse::not_found();
        };
        let account = AccountFields {
            name: stored.name,
            bindings: stored.bindings,
            digest_md5: stored.digest_md5,
            by_certificate: stored.by_certificate,
        };
        return review(request, AccountForm::StoredUser, &account, None).await;
    }
    let account = AccountFields {
        name: name.to_owned(),
        ..posted_account(request)?
    };
    let change = ChangeUser {
        name: name.to_owned(),
        password: request.text("password").map(Into::into),
        role: None,
        scopes: None,
        bindings: Some(account.bindings.clone()),
        digest_md5: Some(account.digest_md5),
        by_certificate: Some(account.by_certificate),
        reason: request.text("reason"),
    };
    match request.call_quietly(&change).await {
        Ok(_) => PageResponse::redirect(AccessTab::Users.link(request)),
        Err(problem) => review(request, AccountForm::StoredUser, &account, Some(problem)).await,
    }
}

pub(super) async fn add_group(request: &PageRequest) -> PageResult {
    check_role(request)?;
    let group = posted_account(request)?;
    if !request.is_confirmed() {
        return review(request, AccountForm::NewGroup, &group, None).await;
    }
    let addition = AddGroup {
        name: group.name.clone(),
        bindings: Some(group.bindings.clone()),
        reason: request.text("reason"),
        ..AddGroup::default()
    };
    match request.call(&addition).await {
        Ok(_) => PageResponse::redirect(AccessTab::Groups.link(request)),
        Err(problem) => review(request, AccountForm::NewGroup, &group, Some(problem)).await,
    }
}

pub(super) async fn change_group(request: &PageRequest, name: &str) -> PageResult {
    check_role(request)?;
    let mut group = AccountFields {
        name: name.to_owned(),
        ..posted_account(request)?
    };
    if !request.is_confirmed() {
        let query = ListGroups {
            q: Some(name.to_owned()),
            size: Some(MAX_PAGE_SIZE),
            ..ListGroups::default()
        };
        let groups = request.call_quietly(&query).await?.groups;
        let Some(stored) = groups.into_iter().find(|stored| stored.name == name) else {
            return PageResponse::not_found();
        };
        group.bindings = stored.bindings;
        return review(request, AccountForm::StoredGroup, &group, None).await;
    }
    let change = ChangeGroup {
        name: name.to_owned(),
        bindings: Some(group.bindings.clone()),
        reason: request.text("reason"),
        ..ChangeGroup::default()
    };
    match request.call(&change).await {
        Ok(_) => PageResponse::redirect(AccessTab::Groups.link(request)),
        Err(problem) => review(request, AccountForm::StoredGroup, &group, Some(problem)).await,
    }
}

pub(super) async fn add_service_account(request: &PageRequest) -> PageResult {
    check_role(request)?;
    let account = posted_account(request)?;
    if !request.is_confirmed() {
        return review(request, AccountForm::NewServiceAccount, &account, None).await;
    }
    let addition = AddServiceAccount {
        name: account.name.clone(),
        bindings: Some(account.bindings.clone()),
        duration: request.parsed("for")?,
        reason: request.text("reason"),
        ..AddServiceAccount::default()
    };
    match request.call(&addition).await {
        Ok(token) => show_token(request, &token),
        Err(problem) => review(request, AccountForm::NewServiceAccount, &account, Some(problem)).await,
    }
}

fn show_token(request: &PageRequest, token: &NewToken) -> PageResult {
    let template = SecretTemplate {
        request,
        head: head(request, AccessTab::ServiceAccounts),
        token,
    };
    Page::new(request.say("access-service-accounts"), &template).show()
}

pub(super) async fn change_service_account(request: &PageRequest, name: &str) -> PageResult {
    check_role(request)?;
    let mut account = AccountFields {
        name: name.to_owned(),
        ..posted_account(request)?
    };
    if !request.is_confirmed() {
        let query = ListServiceAccounts {
            q: Some(name.to_owned()),
            size: Some(MAX_PAGE_SIZE),
            ..ListServiceAccounts::default()
        };
        let accounts = request.call_quietly(&query).await?.service_accounts;
        let Some(stored) = accounts.into_iter().find(|stored| stored.name == name) else {
            return PageResponse::not_found();
        };
        account.bindings = stored.bindings;
        return review(request, AccountForm::StoredServiceAccount, &account, None).await;
    }
    let change = ChangeServiceAccount {
        name: name.to_owned(),
        bindings: Some(account.bindings.clone()),
        reason: request.text("reason"),
        ..ChangeServiceAccount::default()
    };
    match request.call(&change).await {
        Ok(_) => PageResponse::redirect(AccessTab::ServiceAccounts.link(request)),
        Err(problem) => review(request, AccountForm::StoredServiceAccount, &account, Some(problem)).await,
    }
}

pub(super) async fn rotate_token(request: &PageRequest, name: &str) -> PageResult {
    check_role(request)?;
    let mut problem = None;
    if request.is_confirmed() {
        let rotation = RotateToken {
            name: name.to_owned(),
            duration: request.parsed("for")?,
            reason: request.text("reason"),
        };
        match request.call(&rotation).await {
            Ok(token) => return show_token(request, &token),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let review = Review {
        title: request.say("access-rotate-title").with("name", name).html(),
        concerns_server: true,
        subtitle: request.say("access-rotate-effect").html(),
        body: Html::of(&LifetimeTemplate { request }),
        problem,
        asks_reason: true,
        confirm: Some(request.say("access-rotate").html()),
        back: AccessTab::ServiceAccounts.link(request),
        ..Review::default()
    };
    review.show(request)
}

pub(super) async fn revoke_token(request: &PageRequest, name: &str, id: &str) -> PageResult {
    check_role(request)?;
    let back = AccessTab::ServiceAccounts.link(request);
    let mut problem = None;
    if request.is_confirmed() {
        let revocation = RevokeToken {
            name: name.to_owned(),
            id: id.to_owned(),
            reason: request.text("reason"),
        };
        match request.call(&revocation).await {
            Ok(_) => return PageResponse::redirect(back),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let review = Review {
        title: request
            .say("access-revoke-title")
            .with("name", name)
            .with("id", id)
            .html(),
        concerns_server: true,
        subtitle: request.say("access-revoke-effect").html(),
        problem,
        asks_reason: true,
        confirm: Some(request.say("access-revoke").html()),
        is_destructive: true,
        back,
        ..Review::default()
    };
    review.show(request)
}

/// Removes a user, a group or a service account.
pub(super) async fn remove(request: &PageRequest, tab: AccessTab, name: &str) -> PageResult {
    check_role(request)?;
    let mut problem = None;
    if request.is_confirmed() {
        let name = name.to_owned();
        let reason = request.text("reason");
        let removed = match tab {
            AccessTab::Users => request.call(&RemoveUser { name, reason }).await.map(drop),
            AccessTab::Groups => request.call(&RemoveGroup { name, reason }).await.map(drop),
            _ => request.call(&RemoveServiceAccount { name, reason }).await.map(drop),
        };
        match removed {
            Ok(()) => return PageResponse::redirect(tab.link(request)),
            Err(rejection) => problem = Some(rejection),
        }
    }
    // Only the name of a single sign-on user has a colon.
    let effect = match tab {
        AccessTab::Users if name.contains(':') => request.say("access-remove-effect-sso-user"),
        _ => request.label("access-remove-effect", tab.name()),
    };
    let review = Review {
        title: request
            .label("access-remove-title", tab.name())
            .with("name", name)
            .html(),
        concerns_server: true,
        subtitle: effect.html(),
        problem,
        asks_reason: true,
        confirm: Some(request.label("access-remove", tab.name()).html()),
        is_destructive: true,
        back: tab.link(request),
        ..Review::default()
    };
    review.show(request)
}

impl AccountForm {
    fn tab(self) -> AccessTab {
        match self {
            AccountForm::NewUser | AccountForm::StoredUser => AccessTab::Users,
            AccountForm::NewGroup | AccountForm::StoredGroup => AccessTab::Groups,
            AccountForm::NewServiceAccount | AccountForm::StoredServiceAccount => AccessTab::ServiceAccounts,
        }
    }
}

impl AccountTemplate<'_> {
    /// Each role of the first binding, and whether it is chosen.
    fn roles(&self) -> Vec<(Role, bool)> {
        let chosen = self.account.bindings.first().map(|binding| binding.role);
        let drainer = (self.form.tab() == AccessTab::ServiceAccounts).then_some(Role::Drainer);
        let roles = SCOPED_ROLES.into_iter().chain([Role::Admin]).chain(drainer);
        roles.map(|role| (role, Some(role) == chosen)).collect()
    }

    /// The numbers of the rows for the other bindings.
    fn further_rows(&self) -> Vec<usize> {
        (1..self.account.bindings.len() + SPARE_BINDINGS).collect()
    }

    /// Each role of a further binding, and whether it is chosen.
    fn further_roles(&self, row: &usize) -> Vec<(Role, bool)> {
        let chosen = self.account.bindings.get(*row).map(|binding| binding.role);
        SCOPED_ROLES.map(|role| (role, Some(role) == chosen)).into()
    }

    fn scopes(&self, row: &usize) -> String {
        let binding = self.account.bindings.get(*row);
        binding.map(|binding| binding.scopes.join(", ")).unwrap_or_default()
    }

    fn lifetime_field(&self) -> Html {
        Html::of(&LifetimeTemplate { request: self.request })
    }
}

impl LifetimeTemplate<'_> {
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
}
