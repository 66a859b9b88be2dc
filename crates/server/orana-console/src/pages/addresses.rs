//! Everything at one host or address: its drain, its registrations and its journal.

use orana_operations::{ApiError, ApiResult};
use serde_json::{Value, json};

use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, cell, items, path_of, plain, state, text};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let (words, found) = (request.words, request.get(request.path, "host sort page").await?);
    let (address, drains) = (plain(&found["address"]), items(&found["drains"]));
    let mut page = PageContent::new(&address);
    match act(request, &found["address"]).await {
        Some(Ok(_)) => return PageContent::redirect(request.with(&[])),
        Some(Err(error)) => page.fail(&error),
        None => {}
    }
    page.add(PageBlock::Live(
        "drains",
        drains.iter().any(|drain| drain["safe"] == false),
        drains.iter().map(|drain| progress(request, drain)).collect(),
    ));
    if request.may_operate()
        && items(&found["registrations"])
            .iter()
            .any(|row| row["side"] == "provider" && row["state"] != "drained")
    {
        let durations = [
            ("", words.until_removed),
            ("exit", words.until_exit),
            ("30m", "30 min"),
            ("2h", "2 h"),
            ("24h", "24 h"),
        ];
        page.add(
            FormBuilder::action(request, words.drain_hint, labels!(words; drain))
                .select("for", words.duration, &durations)
                .text("reason", words.reason, "")
                .check("force", words.force_drain),
        );
        request.record("POST", "/v1/drains", &json!({"address": address, "wait": "60s"}));
    }
    page.heading(words.registrations);
    let columns = labels!(words; service, state, side, address, application, registered_through, expires_in_ms);
    page.add(
        DataTable::new(request, words.registrations, &found["registrations"], columns)
            .or_say(words.not_registered)
            .paged(request, &found)
            .sorted(request),
    );
    page.heading(words.journal);
    page.add(journal(request, &address).await?);
    Ok(page)
}

async fn act(request: &PageRequest<'_>, address: &Value) -> Option<ApiResult> {
    let until_exit = request.value("for") == "exit";
    let mut fields = request.fields(if until_exit { "reason force" } else { "reason force for" });
    (fields["address"], fields["until_exit"]) = (address.clone(), until_exit.into());
    match request.action() {
        "drain" => Some(request.call("POST", "/drains", fields).await),
        "bring_back" => Some(request.call("DELETE", &path_of("drains", address), Value::Null).await),
        _ => None,
    }
}

fn progress(request: &PageRequest<'_>, drain: &Value) -> PageBlock {
    let (words, consumers) = (request.words, &drain["consumers"]);
    let mut head = vec![
        state(words, &"drained".into()),
        text(&plain(&drain["address"])),
        InlineItem::Muted(format!("· {} {} ·", words.user, plain(&drain["by"]))),
        text(&plain(&drain["reason"])),
    ];
    head.extend([cell(words, "at", drain), vec![InlineItem::Muted("→".into())]].concat());
    head.extend(match (&drain["until"], drain["until_exit"] == true) {
        (Value::Null, until_exit) => vec![text(if until_exit {
            words.until_exit
        } else {
            words.until_removed
        })],
        _ => cell(words, "until", drain),
    });
    let steps = [
        (
            fill(words.telling, &[&consumers["told"], &consumers["total"]]),
            drain["state"] != "telling",
        ),
        (words.applying.into(), drain["safe"] == true),
        (words.safe.into(), drain["safe"] == true),
    ];
    let mut foot = vec![text(&fill(
        words.last_minute,
        &[&words.label(&plain(&drain["calls_last_minute"]))],
    ))];
    if drain["state"] == "applying" {
        foot.extend([vec![text(words.safe_at)], cell(words, "safe_at", drain)].concat());
    }
    foot.extend(
        request
            .may_operate()
            .then(|| InlineItem::Post(path_of("addresses", &drain["address"]), "bring_back", words.bring_back)),
    );
    let mut blocks = vec![
        PageBlock::Line(head),
        PageBlock::Steps(steps.into()),
        PageBlock::Line(foot),
    ];
    let missing: Vec<_> = items(&consumers["missing"])
        .iter()
        .map(|one| {
            ["application", "frontend", "client"]
                .map(|field| plain(&one[field]))
                .join(" ")
        })
        .collect();
    blocks.extend(
        missing
            .first()
            .map(|_| notice("warn", &format!("{} {}", words.waiting_for, missing.join(", ")))),
    );
    PageBlock::Group("card", blocks)
}

pub(super) async fn journal(request: &PageRequest<'_>, subject: &str) -> Result<DataTable, ApiError> {
    let (words, list) = (
        request.words,
        request
            .call(
                "GET",
                "/journal",
                json!({"subject": subject, "to": request.value("to")}),
            )
            .await?,
    );
    // The journal knows the interface, which several services can have.
    let cells = |field: &str, row: &Value| {
        (field == "service").then(|| {
            vec![InlineItem::Link(
                url("/services", &[("q", &plain(&row[field]))]),
                plain(&row[field]),
            )]
        })
    };
    let mut table = DataTable::with_cells(
        request,
        words.journal,
        &list["entries"],
        labels!(words; at, event, address, service, side, user),
        &cells,
    );
    let oldest = items(&list["entries"])
        .last()
        .and_then(|entry| entry["at"].as_i64())
        .filter(|_| list["total"] == list["size"]);
    table
        .footer
        .extend(oldest.map(|at| InlineItem::Action(request.with(&[("to", &(at - 1).to_string())]), words.earlier, "")));
    Ok(table)
}
