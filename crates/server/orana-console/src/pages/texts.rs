//! Rules and configurations: their lists, the editor, and their history.

use orana_operations::{ApiError, ApiResult};
use serde_json::{Value, json};

use super::changes;
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, cell, items, link, path_of, plain, text, text_link};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

pub(super) async fn rule_table(request: &PageRequest<'_>, scope: &str, name: &str) -> Result<DataTable, ApiError> {
    let (words, list) = (
        request.words,
        request
            .call("GET", "/rules", json!({scope: name, "page": request.value("page")}))
            .await?,
    );
    let cells = |field: &str, row: &Value| (field == "key").then(|| vec![link("rules", &row[field])]);
    let table = DataTable::with_cells(
        request,
        words.rules,
        &list["rules"],
        labels!(words; key, state, services, version, user, at),
        &cells,
    )
    .paged(request, &list);
    Ok(if request.value("q").is_empty() {
        table.or_say(words.no_rules)
    } else {
        table
    })
}

pub(super) async fn list_rules(request: &PageRequest<'_>) -> PageResult {
    if !request.value("key").is_empty() {
        return PageContent::redirect(path_of("rules", &request.value("key").into()));
    }
    let (words, mut page) = (request.words, PageContent::new(request.words.rules));
    page.actions = changes::buttons(request, "service", "");
    page.add(FormBuilder::filter(request, words.filter).text("q", words.q, ""));
    page.add(rule_table(request, "q", request.value("q")).await?);
    page.add(FormBuilder::filter(request, words.create).text("key", words.key, "shop.condition-router"));
    Ok(page)
}

pub(super) async fn list_configs(request: &PageRequest<'_>) -> PageResult {
    if let (InlineItem::Link(target, _), false) = (
        text_link(&request.fields("namespace group key")),
        request.value("key").is_empty(),
    ) {
        return PageContent::redirect(target);
    }
    let (words, list) = (request.words, request.get("/configs", "q page").await?);
    let mut page = PageContent::new(words.configs);
    page.add(FormBuilder::filter(request, words.filter).text("q", words.q, ""));
    page.blocks
        .extend((list["complete"] == false).then(|| notice("warn", words.incomplete)));
    let cells = |field: &str, row: &Value| (field == "key").then(|| vec![text_link(row)]);
    let table = DataTable::with_cells(
        request,
        words.configs,
        &list["configs"],
        labels!(words; key, namespace, group, version, bytes, user, at),
        &cells,
    )
    .paged(request, &list);
    page.add(if request.value("q").is_empty() {
        table.or_say(words.no_configs)
    } else {
        table
    });
    let form = FormBuilder::filter(request, words.create)
        .text("namespace", words.namespace, "")
        .or_showing("public")
        .text("group", words.group, "")
        .or_showing("dubbo");
    page.add(form.text("key", words.key, "dubbo.properties"));
    Ok(page)
}

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let stored = request.get(request.path, "").await.or_else(|error| {
        if error.status == 404 {
            Ok(Value::Null)
        } else {
            Err(error)
        }
    })?;
    let key = orana_core::percent::decode(request.path.rsplit('/').next().unwrap_or_default()).unwrap_or_default();
    let (words, mut page) = (request.words, PageContent::new(&key));
    if !stored.is_null() {
        let place = format!(
            "{} / {} · {} {} ·",
            plain(&stored["namespace"]),
            plain(&stored["group"]),
            words.version,
            plain(&stored["version"])
        );
        page.summary = [
            vec![text(&place)],
            cell(words, "at", &stored),
            cell(words, "user", &stored),
        ]
        .concat();
        page.actions.extend(request.may_operate().then(|| {
            InlineItem::Post(
                url(request.path, &[("etag", &plain(&stored["etag"]))]),
                "remove",
                words.remove,
            )
        }));
    }
    match page.tabs(request, labels!(words; edit, history, listeners)) {
        "history" => history(request, &mut page, &stored).await?,
        "listeners" => {
            let rows = items(&stored["listeners"]).iter().take(200).map(|row| {
                json!({
                    "client": row["address"],
                    "frontend": row["frontend"],
                    "state": if row["current"] == true { "current" } else { "behind" },
                })
            });
            page.add(DataTable::new(
                request,
                words.listeners,
                &rows.collect(),
                labels!(words; client, frontend, state),
            ));
        }
        _ => return edit(request, page, &stored, orana_access::subject_of_key(&key)).await,
    }
    Ok(page)
}

async fn act(request: &PageRequest<'_>, content: &str, name: &str) -> ApiResult {
    let (mut fields, gray) = (request.fields("reason revert_after"), format!("{}/gray", request.path));
    match request.value("etag") {
        "" => fields["if_none_match"] = "*".into(),
        etag => fields["if_match"] = etag.into(),
    }
    let draft = format!("{}/draft", request.path);
    match (request.action(), request.value("gray")) {
        ("", _) => Ok(Value::Null),
        ("remove", _) => request.call("DELETE", request.path, fields).await,
        ("save_draft", _) => {
            request
                .call(
                    "PUT",
                    &draft,
                    json!({"text": content, "based_on": request.value("etag")}),
                )
                .await
        }
        ("discard_draft", _) => request.call("DELETE", &draft, Value::Null).await,
        ("end_gray", _) => request.call("DELETE", &gray, Value::Null).await,
        ("publish", addresses) if !addresses.is_empty() => {
            request
                .call(
                    "PUT",
                    &gray,
                    json!({"text": content, "addresses": addresses, "reason": request.value("reason")}),
                )
                .await
        }
        _ => {
            fields["text"] = content.into();
            changes::submit(request, "PUT", request.path, fields, name).await
        }
    }
}

async fn edit(request: &PageRequest<'_>, mut page: PageContent, stored: &Value, name: &str) -> PageResult {
    let (words, mut tried, mut error_line) = (request.words, Value::Null, String::new());
    // Browsers send each line end as CR LF. The tag stays that of the text on which the edit is based.
    let (mut content, mut etag) = (
        request.value("text").replace("\r\n", "\n"),
        request.value("etag").to_owned(),
    );
    let drafts = request.get(&format!("{}/draft", request.path), "").await?;
    let editors = items(&drafts["editors"])
        .iter()
        .map(|name| fill(words.is_editing, &[&plain(name)]));
    page.summary
        .extend(editors.map(|label| InlineItem::State("warn", label)));
    let mut unopened_draft = request.value("unopened_draft");
    if !request.form.contains_key("text") {
        (content, etag) = (plain(&stored["text"]), plain(&stored["etag"]));
        page.blocks.extend(
            items(&stored["warnings"])
                .iter()
                .map(|warning| notice("warn", &plain(warning))),
        );
        if let draft @ Value::Object(_) = &drafts["draft"] {
            page.add(offer_draft(request, draft));
            match request.value("restore") {
                "draft" => (content, etag) = (plain(&draft["text"]), plain(&draft["based_on"])),
                _ => unopened_draft = "true",
            }
        }
        if let Ok(number) = request.value("restore").parse::<u64>() {
            content = plain(&request.get(&format!("{}/versions/{number}", request.path), "").await?["text"]);
            tried = request
                .call("PUT", request.path, json!({"text": content, "dry_run": true}))
                .await?;
        }
    }
    match act(request, &content, name).await {
        Ok(Value::Null) => {}
        Ok(change) if change["id"].is_string() => return PageContent::redirect(path_of("changes", &change["id"])),
        Ok(_) if request.action() == "save_draft" => {
            return PageContent::redirect(url(request.path, &[("restore", "draft")]));
        }
        Ok(answer) if answer["writes"].is_null() => return PageContent::redirect(request.path),
        Ok(answer) => tried = answer,
        Err(error) => {
            page.fail(&error);
            error_line = plain(&error.extensions["errors"][0]["line"]);
            if let Some(diff) = error.extensions["diff"].as_str() {
                page.add(PageBlock::Group(
                    "card",
                    vec![
                        PageBlock::Line(vec![text(words.conflict)]),
                        PageBlock::Diff(diff.to_owned()),
                    ],
                ));
                etag = plain(&error.extensions["current"]["etag"]);
            }
        }
    }
    if stored["gray_addresses"].is_array() {
        page.add(PageBlock::Notice(
            "warn",
            vec![
                text(words.gray_active),
                text(&plain(&stored["gray_addresses"])),
                InlineItem::Post(request.path.into(), "end_gray", words.undo),
            ],
        ));
    }
    let mut form = changes::form(request)
        .hidden("etag", &etag)
        .hidden("unopened_draft", unopened_draft)
        .field("editor", "text", words.text, &error_line)
        .showing(&content);
    if request.may_operate() {
        form = form.or_action("save_draft", words.save_draft);
    }
    if request.path.starts_with("/configs")
        && items(&stored["listeners"])
            .iter()
            .any(|listener| listener["frontend"] == "nacos")
    {
        form = form.text("gray", words.gray, "");
    }
    page.add(changes::beside_effect(request, form, &tried, name));
    Ok(page)
}

fn offer_draft(request: &PageRequest<'_>, draft: &Value) -> PageBlock {
    let words = request.words;
    let actions = vec![
        InlineItem::Action(url(request.path, &[("restore", "draft")]), words.open_draft, ""),
        InlineItem::Post(request.path.into(), "discard_draft", words.discard_draft),
    ];
    PageBlock::Notice(
        "idle",
        [vec![text(words.own_draft)], cell(words, "at", draft), actions].concat(),
    )
}

async fn history(request: &PageRequest<'_>, page: &mut PageContent, stored: &Value) -> Result<(), ApiError> {
    let (words, versions) = (request.words, format!("{}/versions", request.path));
    let mut compared = Value::Null;
    if let Ok(number) = request.value("version").parse::<u64>() {
        compared = request.get(&format!("{versions}/{number}/diff"), "with").await?;
    } else if !request.value("namespace").is_empty() {
        let other = ["namespace", "group", "key"].map(|name| {
            orana_api::encode_segment(&if name == "namespace" {
                request.value(name).to_owned()
            } else {
                plain(&stored[name])
            })
        });
        let text = request.get(&format!("/configs/{}", other.join("/")), "").await?["text"].take();
        compared = json!({
            "diff": plain(&request.call("PUT", request.path, json!({
                "text": text,
                "dry_run": true,
            })).await?["writes"][0]["diff"]),
        });
    }
    page.blocks.extend(compared["diff"].as_str().map(|diff| {
        if diff.is_empty() {
            notice("idle", words.no_difference)
        } else {
            PageBlock::Diff(diff.to_owned())
        }
    }));
    let list = request.get(&versions, "page").await?;
    let cells = |field: &str, row: &Value| match (field, plain(&row["version"])) {
        ("version", number) => Some(vec![InlineItem::Link(
            url(request.path, &[("tab", "history"), ("version", &number)]),
            format!("{} {number}", words.version),
        )]),
        ("actions", number) if row["version"] != stored["version"] && row["bytes"] != 0 => {
            Some(vec![InlineItem::Action(
                url(request.path, &[("restore", &number)]),
                words.go_back,
                "",
            )])
        }
        _ => None,
    };
    page.add(
        DataTable::with_cells(
            request,
            words.history,
            &list["versions"],
            labels!(words; version, at, user, action, reason, bytes, actions),
            &cells,
        )
        .paged(request, &list),
    );
    page.add(
        FormBuilder::filter(request, words.compare)
            .text("version", words.version, "2")
            .text("with", words.with, "1"),
    );
    page.add(FormBuilder::filter(request, words.compare).text("namespace", words.compare_with, "dev"));
    Ok(())
}
