//! The form of an intent with its dry run, the comparison of instances, and a published change with its undo.

use orana_operations::ApiResult;
use serde_json::Value;

use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, cell, items, link, path_of, plain, text, text_link};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

/// The buttons that change a service or an application.
pub(super) fn buttons(request: &PageRequest<'_>, scope: &str, name: &str) -> Vec<InlineItem> {
    let button = |&(intent, label): &(&str, &'static str)| {
        InlineItem::Action(
            url("/change", &[("intent", intent), (scope, name)]),
            label,
            if intent == "weight" { "w" } else { "" },
        )
    };
    labels!(request.words; timeout, weight, share, route)
        .iter()
        .map(button)
        .collect()
}

pub(super) fn table(request: &PageRequest<'_>, entries: &Value) -> DataTable {
    let words = request.words;
    DataTable::with_cells(
        request,
        words.changes,
        entries,
        labels!(words; subject, action, change, user, reason, result, at),
        &|field, row| {
            (field == "subject" && !items(&row["texts"]).is_empty()).then(|| {
                vec![InlineItem::Link(
                    path_of("changes", &row["id"]),
                    plain(&row[field]).trim_end_matches(':').to_owned(),
                )]
            })
        },
    )
}

/// Makes the dry run, and then the change if that is the action. A change that leaves a consumer without a
/// provider needs `name` in the field `confirm`. The answer has an `id` if the change was made.
pub(super) async fn submit(
    request: &PageRequest<'_>,
    method: &str,
    path: &str,
    fields: Value,
    name: &str,
) -> ApiResult {
    let mut trial = fields.clone();
    trial["dry_run"] = true.into();
    let tried = request.call(method, path, trial).await?;
    if request.action() == "dry_run" || (needs_confirmation(&tried) && request.value("confirm") != name) {
        request.record(method, &format!("/v1{path}"), &fields);
        return Ok(tried);
    }
    request.call(method, path, fields).await
}

fn needs_confirmation(tried: &Value) -> bool {
    tried["effect"]["consumers"]["without_provider"].as_u64() > Some(0)
}

/// A form with the buttons to try and to publish.
pub(super) fn form<'a>(request: &'a PageRequest<'a>) -> FormBuilder<'a> {
    FormBuilder::action(
        request,
        "",
        &labels!(request.words; dry_run, publish)[..1 + usize::from(request.may_operate())],
    )
}

/// Completes the form, and puts the result of its dry run beside it.
pub(super) fn beside_effect(request: &PageRequest<'_>, form: FormBuilder<'_>, tried: &Value, name: &str) -> PageBlock {
    let (words, effect, consumers) = (request.words, &tried["effect"], &tried["effect"]["consumers"]);
    let mut form = form.text("reason", words.reason, "").select(
        "revert_after",
        words.revert_after,
        &[
            ("", words.never),
            ("5m", "5 min"),
            ("30m", "30 min"),
            ("2h", "2 h"),
            ("24h", "24 h"),
        ],
    );
    if tried.is_null() {
        return form.into();
    }
    let mut blocks = vec![PageBlock::Heading(words.effect.into())];
    if !effect.is_null() {
        let sentences = [
            fill(
                words.remain,
                &[&effect["instances"]["of"], &effect["instances"]["remain"]],
            ),
            fill(words.affected, &[&consumers["affected"], &consumers["judged"]]),
        ];
        blocks.push(notice("idle", &sentences.join(" ")));
    }
    if needs_confirmation(tried) {
        blocks.push(notice(
            "down",
            &format!(
                "{} ({})",
                fill(words.stranded, &[&consumers["without_provider"]]),
                plain(&consumers["names"])
            ),
        ));
        form = form.text("confirm", &fill(words.confirm, &[&name]), "");
    }
    blocks.extend(items(&effect["not_judged"]).iter().map(|part| {
        notice(
            "warn",
            &format!("{} {} ({})", words.not_judged, part["count"], plain(&part["why"])),
        )
    }));
    blocks.extend(
        items(&tried["warnings"])
            .iter()
            .map(|warning| notice("warn", &plain(warning))),
    );
    blocks.extend(differences(request, tried));
    PageBlock::Group("columns", vec![form.into(), PageBlock::Group("card", blocks)])
}

fn differences(request: &PageRequest<'_>, change: &Value) -> Vec<PageBlock> {
    match items(&change["writes"]) {
        [] => vec![notice("idle", request.words.no_difference)],
        writes => writes
            .iter()
            .flat_map(|write| {
                [
                    PageBlock::Line(vec![text_link(write)]),
                    PageBlock::Diff(plain(&write["diff"])),
                ]
            })
            .collect(),
    }
}

pub(super) async fn plan(request: &PageRequest<'_>) -> PageResult {
    let (words, intent, mut tried) = (request.words, request.value("intent"), Value::Null);
    if intent == "compare" {
        return compare(request).await;
    }
    let (scope, label) = if request.value("application").is_empty() {
        ("service", words.service)
    } else {
        ("application", words.application)
    };
    let (name, mut page) = (
        request.value(scope).split(':').next().unwrap_or_default(),
        PageContent::new(words.change),
    );
    let tab = |&(other, label): &(&str, &'static str)| (request.with(&[("intent", other)]), label, other == intent);
    page.add(PageBlock::Tabs(
        words.sections,
        labels!(words; timeout, retries, weight, share, balance, route, tag, access, disable)
            .iter()
            .map(tab)
            .collect(),
    ));
    if !request.action().is_empty() {
        let fields = request.fields(
            "intent service application addresses where method weight percent balance \
         timeout retries allow deny tag when then force remove reason revert_after",
        );
        match submit(request, "POST", "/changes", fields, name).await {
            Ok(change) if change["id"].is_string() => return PageContent::redirect(path_of("changes", &change["id"])),
            Ok(answer) => tried = answer,
            Err(error) => page.fail(&error),
        }
    }
    let mut form = form(request).text(scope, label, "org.example.Greeter");
    if matches!(intent, "weight" | "share" | "disable" | "tag") {
        form = form
            .text("addresses", words.addresses, "10.0.0.9:20880, 10.0.0.10")
            .text("where", words.parameter, "revision=1.5");
    }
    let balancers = [
        "random",
        "roundrobin",
        "leastactive",
        "shortestresponse",
        "consistenthash",
    ]
    .map(|name| (name, name));
    let form = match intent {
        "timeout" => {
            form.text("timeout", &format!("{} (ms)", words.timeout), "2000")
                .text("method", words.method, words.any)
        }
        "retries" => form
            .text("retries", words.retries, "0")
            .text("method", words.method, words.any),
        "balance" => form
            .select("balance", words.balance, &balancers)
            .text("method", words.method, words.any),
        "weight" => form.text("weight", words.weight, "100"),
        "share" => form.text("percent", words.percent, "10"),
        "route" => form
            .text("when", words.when, "application=web")
            .text("then", words.then, "region=east")
            .check("force", words.force),
        "tag" => form.text("tag", words.tag, "gray").check("force", words.force),
        "access" => form
            .text("allow", words.allow, "10.0.1.*")
            .text("deny", words.deny, "10.0.0.7"),
        _ => form,
    };
    page.add(beside_effect(
        request,
        form.check("remove", words.remove_setting),
        &tried,
        name,
    ));
    Ok(page)
}

async fn compare(request: &PageRequest<'_>) -> PageResult {
    let service = match request.value("service") {
        "" => request
            .get(&path_of("applications", &request.value("application").into()), "")
            .await?["provides"][0]
            .clone(),
        id => id.into(),
    };
    let (words, compared) = (
        request.words,
        request
            .get(&(path_of("services", &service) + "/compare"), "addresses")
            .await?,
    );
    let mut page = PageContent::new(words.compare);
    page.summary = vec![
        link("services", &service),
        InlineItem::Muted(fill(words.equal_keys, &[&compared["equal"]])),
    ];
    let sides = &["A", "B", "C", "D", "E", "F", "G", "H"][..items(&compared["addresses"]).len()];
    page.add(PageBlock::Line(
        sides
            .iter()
            .zip(items(&compared["addresses"]))
            .flat_map(|(side, address)| [text(side), link("addresses", address)])
            .collect(),
    ));
    let columns: Vec<_> = [("key", words.key)]
        .into_iter()
        .chain(sides.iter().map(|side| (*side, *side)))
        .collect();
    let cells = |field: &str, row: &Value| {
        Some(vec![text(
            row["values"][sides.iter().position(|side| *side == field)?].as_str()?,
        )])
    };
    page.add(
        DataTable::with_cells(request, words.compare, &compared["differences"], &columns, &cells)
            .or_say(words.no_difference),
    );
    Ok(page)
}

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let (words, change) = (request.words, request.get(request.path, "").await?);
    let mut page = PageContent::new(&format!(
        "{}: {}",
        words.label(&plain(&change["action"])),
        plain(&change["subject"]).trim_end_matches(':')
    ));
    page.summary = ["result", "at", "user", "reason"]
        .map(|field| cell(words, field, &change))
        .concat();
    if request.action() == "undo" {
        match request
            .call("POST", &format!("{}/undo", request.path), Value::Null)
            .await
        {
            Ok(undone) => return PageContent::redirect(path_of("changes", &undone["id"])),
            Err(error) => page.fail(&error),
        }
    }
    request.record("POST", &format!("/v1{}/undo", request.path), &Value::Null);
    page.actions.extend(
        request
            .may_operate()
            .then(|| InlineItem::Post(request.path.to_owned(), "undo", words.undo)),
    );
    page.blocks.extend(change["revert_at"].as_i64().map(|_| {
        PageBlock::Notice(
            "warn",
            [vec![text(words.revert_at)], cell(words, "revert_at", &change)].concat(),
        )
    }));
    page.add(PageBlock::Group("card", differences(request, &change)));
    Ok(page)
}
