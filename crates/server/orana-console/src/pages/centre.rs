//! The registry itself: members, clients, the audit log, accounts and the self-check.

use serde_json::Value;

use super::changes;
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, path_of, plain};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let (words, mut page) = (request.words, PageContent::new(request.words.centre));
    match page.tabs(request, labels!(words; members, changes, users, tokens, self_check)) {
        "changes" => {
            let log = request.get("/audit", "q before").await?;
            page.add(FormBuilder::filter(request, words.filter).text("q", words.q, ""));
            let mut table = changes::table(request, &log["entries"]);
            table.footer.extend(
                log["next"]
                    .as_i64()
                    .map(|next| InlineItem::Action(request.with(&[("before", &next.to_string())]), words.earlier, "")),
            );
            page.add(table.exporting(request, "/audit", "q"));
        }
        kind @ ("users" | "tokens") => return accounts(request, page, kind).await,
        "self_check" => {
            let report = request.get("/self-check", "").await?;
            page.add(DataTable::new(
                request,
                words.self_check,
                &report["findings"],
                labels!(words; subject, level, finding, advice),
            ));
        }
        _ => {
            let members = &request.get("/centre", "").await?["members"];
            page.add(DataTable::new(
                request,
                words.members,
                members,
                labels!(
                    words; id, state, role, version, lag, connections, leases, watches, disk_free_bytes, memory_bytes
                ),
            ));
            page.heading(words.clients);
            let columns = labels!(
                words; id, zookeeper_connections, nacos_connections, dubbo_connections, requests, pushes,
                average_ms, slowest_ms
            );
            page.add(DataTable::new(request, words.clients, members, columns));
        }
    }
    Ok(page)
}

async fn accounts(request: &PageRequest<'_>, mut page: PageContent, kind: &'static str) -> PageResult {
    let (words, path) = (request.words, format!("/{kind}"));
    let changed = match request.action() {
        "" => Ok(Value::Null),
        "remove" => {
            request
                .call("DELETE", &path_of(kind, &request.value("account").into()), Value::Null)
                .await
        }
        _ => {
            request
                .call("POST", &path, request.fields("name password role patterns for"))
                .await
        }
    };
    match changed {
        Ok(Value::Null) => {}
        Ok(created) if created["token"].is_string() => page.blocks.extend([
            notice("ok", words.token_once),
            PageBlock::Code(plain(&created["token"]), words.copy),
        ]),
        Ok(_) => return PageContent::redirect(url(request.path, &[("tab", kind)])),
        Err(error) => page.fail(&error),
    }
    let list = request.get(&path, "page").await?;
    let cells = |field: &str, row: &Value| {
        (field == "actions").then(|| {
            vec![InlineItem::Post(
                request.with(&[("account", &plain(&row["name"]))]),
                "remove",
                words.remove,
            )]
        })
    };
    let (columns, form): (&[_], _) = match kind {
        "users" => (
            labels!(words; name, role, patterns, actions),
            FormBuilder::action(request, "", labels!(words; add_user))
                .text("name", words.name, "")
                .field("password", "password", words.password, ""),
        ),
        _ => (
            labels!(words; name, role, patterns, expires_at, used_at, actions),
            FormBuilder::action(request, "", labels!(words; add_token))
                .text("name", words.name, "")
                .text("for", words.duration, "")
                .or_showing("90d"),
        ),
    };
    page.add(DataTable::with_cells(request, words.label(kind), &list[kind], columns, &cells).paged(request, &list));
    let roles = ["viewer", "client", "operator", "admin"].map(|role| (role, role));
    page.add(
        form.select("role", words.role, &roles)
            .text("patterns", words.patterns, "shop*, namespace:dev"),
    );
    Ok(page)
}
