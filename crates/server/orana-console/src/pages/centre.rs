//! The registry itself: members, clients, the audit log, accounts and the self-check.

use orana_api::accounts::{AddToken, AddUser, ChangePassword, ListTokens, ListUsers, RemoveToken, RemoveUser};
use orana_api::changes::ListAudit;
use orana_api::cluster::GetCentre;
use orana_api::overview::GetSelfCheck;

use super::changes;
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, state, time};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::DataTable;

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let mut page = PageContent::new(words.centre);
    match page.tabs(
        request,
        labels!(words; members, changes, users, tokens, password, self_check),
    ) {
        "changes" => audit_log(request, page).await,
        "users" => users(request, page).await,
        "tokens" => tokens(request, page).await,
        "password" => own_password(request, page).await,
        "self_check" => self_check(request, page).await,
        _ => members(request, page).await,
    }
}

async fn members(request: &PageRequest<'_>, mut page: PageContent) -> PageResult {
    let words = request.words;
    let members = request.call(&GetCentre {}).await?.members;
    let rows = members.iter().map(|member| {
        row!(words, member.id;
            id: &member.id,
            state: state(words, member.state),
            role: member.role.to_string(),
            version: &member.version,
            lag: member.lag,
            connections: member.connections,
            leases: member.load.leases,
            watches: member.load.watches,
            disk_free_bytes: member.disk_free_bytes,
            memory_bytes: member.load.memory_bytes,
        )
    });
    page.add(DataTable::new(request, words.members, rows));
    page.heading(words.clients);
    let rows = members.iter().map(|member| {
        row!(words, member.id;
            id: &member.id,
            zookeeper_connections: member.load.zookeeper_connections,
            nacos_connections: member.load.nacos_connections,
            dubbo_connections: member.load.dubbo_connections,
            requests: member.load.requests,
            pushes: member.load.pushes,
            average_ms: member.load.average_ms,
            slowest_ms: member.load.slowest_ms,
        )
    });
    page.add(DataTable::new(request, words.clients, rows));
    Ok(page)
}

async fn audit_log(request: &PageRequest<'_>, mut page: PageContent) -> PageResult {
    let words = request.words;
    let query = ListAudit {
        q: request.text("q"),
        before: request.parsed("before")?,
        ..ListAudit::default()
    };
    let log = request.call(&query).await?;
    page.add(FormBuilder::filter(request, words.filter).text("q", words.q, ""));
    let mut table = changes::table(request, &log.entries);
    if let Some(next) = log.next {
        let earlier = request.with(&[("before", &next.to_string())]);
        table.footer.push(InlineItem::Action(earlier, words.earlier, ""));
    }
    page.add(table.exporting(request, "/v1/audit", &["q"]));
    Ok(page)
}

async fn self_check(request: &PageRequest<'_>, mut page: PageContent) -> PageResult {
    let words = request.words;
    let findings = request.call(&GetSelfCheck {}).await?.findings;
    let rows = findings.iter().map(|finding| {
        row!(words, finding.subject;
            subject: &finding.subject,
            level: state(words, finding.level),
            finding: &finding.finding,
            advice: &finding.advice,
        )
    });
    page.add(DataTable::new(request, words.self_check, rows));
    Ok(page)
}

async fn own_password(request: &PageRequest<'_>, mut page: PageContent) -> PageResult {
    let words = request.words;
    if !request.action().is_empty() {
        let change = ChangePassword {
            current: request.value("current").to_owned(),
            password: request.value("password").to_owned(),
        };
        match request.call_secretly(&change).await {
            Ok(_) => page.blocks.push(notice("ok", words.password_changed)),
            Err(problem) => page.fail(&problem),
        }
    }
    let form = FormBuilder::action(request, "", labels!(words; change_password))
        .field("password", "current", words.current_password, "")
        .field("password", "password", words.new_password, "");
    page.add(form);
    Ok(page)
}

async fn users(request: &PageRequest<'_>, mut page: PageContent) -> PageResult {
    let words = request.words;
    if !request.action().is_empty() {
        match change_users(request).await {
            Ok(()) => return PageContent::redirect(url(request.path, &[("tab", "users")])),
            Err(problem) => page.fail(&problem),
        }
    }
    let query = ListUsers {
        page: request.parsed("page")?,
        ..ListUsers::default()
    };
    let list = request.call(&query).await?;
    let rows = list.users.iter().map(|user| {
        row!(words, user.name;
            name: &user.name,
            role: user.role.to_string(),
            patterns: &user.patterns,
            actions: remove_button(request, &user.name),
        )
    });
    page.add(DataTable::new(request, words.users, rows).paged(request, &list.page));
    let form = FormBuilder::action(request, "", labels!(words; add_user))
        .text("name", words.name, "")
        .field("password", "password", words.password, "");
    page.add(with_rights(request, form));
    Ok(page)
}

async fn change_users(request: &PageRequest<'_>) -> ApiResult<()> {
    if request.action() == "remove" {
        let name = request.value("account").to_owned();
        return request.call(&RemoveUser { name, reason: None }).await.map(drop);
    }
    let user = AddUser {
        name: request.value("name").to_owned(),
        password: request.value("password").to_owned(),
        role: request.term("role")?,
        patterns: request.list("patterns"),
        ..AddUser::default()
    };
    request.call_secretly(&user).await.map(drop)
}

async fn tokens(request: &PageRequest<'_>, mut page: PageContent) -> PageResult {
    let words = request.words;
    if !request.action().is_empty() {
        match change_tokens(request).await {
            Ok(Some(secret)) => page
                .blocks
                .extend([notice("ok", words.token_once), PageBlock::Code(secret, words.copy)]),
            Ok(None) => return PageContent::redirect(url(request.path, &[("tab", "tokens")])),
            Err(problem) => page.fail(&problem),
        }
    }
    let query = ListTokens {
        page: request.parsed("page")?,
        ..ListTokens::default()
    };
    let list = request.call(&query).await?;
    let rows = list.tokens.iter().map(|token| {
        row!(words, token.name;
            name: &token.name,
            role: token.role.to_string(),
            patterns: &token.patterns,
            expires_at: token.expires_at.map(time),
            used_at: token.used_at.map(time),
            actions: remove_button(request, &token.name),
        )
    });
    page.add(DataTable::new(request, words.tokens, rows).paged(request, &list.page));
    let form = FormBuilder::action(request, "", labels!(words; add_token))
        .text("name", words.name, "")
        .text("for", words.duration, "")
        .or_showing("90d");
    page.add(with_rights(request, form));
    Ok(page)
}

/// Returns the secret of a new token.
async fn change_tokens(request: &PageRequest<'_>) -> ApiResult<Option<String>> {
    if request.action() == "remove" {
        let name = request.value("account").to_owned();
        request.call(&RemoveToken { name, reason: None }).await?;
        return Ok(None);
    }
    let token = AddToken {
        name: request.value("name").to_owned(),
        role: request.term("role")?,
        patterns: request.list("patterns"),
        duration: request.parsed("for")?,
        reason: None,
    };
    Ok(Some(request.call(&token).await?.token))
}

fn remove_button(request: &PageRequest<'_>, account: &str) -> InlineItem {
    InlineItem::Post(request.with(&[("account", account)]), "remove", request.words.remove)
}

fn with_rights<'a>(request: &PageRequest<'_>, form: FormBuilder<'a>) -> FormBuilder<'a> {
    let roles = ["viewer", "client", "operator", "admin"].map(|role| (role, role));
    form.select("role", request.words.role, &roles).text(
        "patterns",
        request.words.patterns,
        "shop*, read:bank*, namespace:dev",
    )
}
