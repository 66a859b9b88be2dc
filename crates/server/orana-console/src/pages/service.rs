//! One service: instances, consumers, routing, rules, calls, journal and test calls.

use orana_operations::ApiError;
use serde_json::{Value, json};

use super::{addresses, changes, monitor, services, texts};
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, cell, items, link, plain, state, text};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let (words, service) = (request.words, request.get(request.path, "").await?);
    let (id, is_interface) = (plain(&service["id"]), service["kind"] == "interface");
    let mut page = PageContent::new(id.trim_end_matches(':'));
    page.summary = vec![
        state(words, &service["state"]),
        text(&fill(
            words.take_calls,
            &[&service["taking_calls"], &service["providers"]],
        )),
    ];
    for (field, label) in labels!(words; provided_by, called_by)
        .iter()
        .filter(|(field, _)| !items(&service[field]).is_empty())
    {
        page.summary.push(InlineItem::Muted(format!("· {label}")));
        page.summary.extend(cell(words, field, &service));
    }
    page.add(PageBlock::Live("diagnosis", false, diagnosis(request, &service)));
    let mut tabs = labels!(words; instances, consumers, explain, rules, calls, journal, test).to_vec();
    tabs.retain(|(name, _)| {
        (is_interface || matches!(*name, "instances" | "consumers" | "journal"))
            && (*name != "test" || request.may_operate())
    });
    if is_interface {
        page.actions = changes::buttons(request, "service", &id);
    }
    match page.tabs(request, &tabs) {
        "consumers" => page.add(consumers(request).await?),
        "explain" => explain(request, &mut page, &service).await?,
        "rules" => page.add(texts::rule_table(request, "service", &id).await?),
        "calls" => monitor::add_statistics(request, &mut page, json!({"service": id, "by": "method"})).await?,
        "journal" => {
            let changed = request
                .call("GET", "/changes", json!({"q": service["interface"], "size": 10}))
                .await?;
            page.heading(words.last_changes);
            page.add(changes::table(request, &changed["changes"]));
            page.heading(words.instances);
            page.add(addresses::journal(request, &plain(&service["interface"])).await?);
        }
        "test" => test_call(request, &mut page, &service).await,
        _ => {
            if is_interface && !items(&service["rules"]).is_empty() {
                let routing = InlineItem::Link(url(request.path, &[("tab", "explain")]), words.explain.into());
                page.add(PageBlock::Notice("idle", vec![text(words.has_rules), routing]));
            }
            page.add(services::instance_table(
                request,
                &request
                    .get(&format!("{}/instances", request.path), "q sort page")
                    .await?,
            ));
            let intents = labels!(words; compare, weight, share, disable, tag);
            page.add(
                FormBuilder::selection(request, if is_interface { intents } else { &intents[..1] })
                    .hidden("service", &id),
            );
        }
    }
    Ok(page)
}

/// Says why no instance takes calls.
fn diagnosis(request: &PageRequest<'_>, service: &Value) -> Vec<PageBlock> {
    let (words, departure, others) = (
        request.words,
        &service["last_departure"],
        items(&service["provided_elsewhere"]),
    );
    if service["taking_calls"] != 0 {
        let is_mapped = service["mapped_providers"].as_u64() > Some(0);
        return Vec::from_iter(is_mapped.then(|| notice("idle", words.from_mapping)));
    }
    let cause = match departure.is_null() {
        true => vec![text(words.never_provided)],
        false => [
            vec![text(words.last_departure)],
            ["address", "event", "at"]
                .map(|field| cell(words, field, departure))
                .concat(),
        ]
        .concat(),
    };
    let elsewhere = [text(words.provided_elsewhere)]
        .into_iter()
        .chain(others.iter().map(|other| link("services", &other["id"])));
    [PageBlock::Notice("down", cause)]
        .into_iter()
        .chain(others.first().map(|_| PageBlock::Notice("warn", elsewhere.collect())))
        .collect()
}

async fn consumers(request: &PageRequest<'_>) -> Result<DataTable, ApiError> {
    let (words, list) = (
        request.words,
        request.get(&format!("{}/consumers", request.path), "q page").await?,
    );
    let cells = |field: &str, row: &Value| {
        let name = format!(
            "{}@{}",
            row["application"].as_str().filter(|_| field == "actions")?,
            plain(&row["address"])
        );
        Some(vec![InlineItem::Action(
            url(request.path, &[("tab", "explain"), ("as", &name)]),
            words.explain,
            "",
        )])
    };
    let columns = labels!(words; application, address, release, registered_through, started_at, list, actions);
    Ok(DataTable::with_cells(request, words.consumers, &list["consumers"], columns, &cells).paged(request, &list))
}

fn method_names(service: &Value) -> Vec<String> {
    items(&service["methods"])
        .iter()
        .map(|method| plain(&method["name"]))
        .collect()
}

async fn explain(request: &PageRequest<'_>, page: &mut PageContent, service: &Value) -> Result<(), ApiError> {
    let (words, way) = (
        request.words,
        request.get(&format!("{}/explain", request.path), "as method").await?,
    );
    let form = FormBuilder::filter(request, words.explain)
        .text("as", words.seen_by, "")
        .or_showing(&plain(&way["as"]))
        .suggesting(items(&service["called_by"]).iter().map(plain).collect());
    page.add(form.text("method", words.method, "").suggesting(method_names(service)));
    page.blocks
        .extend(way["no_provider_reason"].as_str().map(|reason| notice("down", reason)));
    page.blocks
        .extend(items(&way["notes"]).iter().map(|note| notice("idle", &plain(note))));
    let settings = [
        ("timeout", words.timeout, " ms"),
        ("retries", words.retries, ""),
        ("loadbalance", words.balance, ""),
    ]
    .map(|(field, label, unit)| {
        [
            text(&format!("{label}: {}{unit}", plain(&way[field]["value"]))),
            InlineItem::Muted(format!("({})", plain(&way[field]["origin"]))),
        ]
    });
    page.add(PageBlock::Line(settings.join(&InlineItem::Muted("·".into()))));
    page.add(DataTable::new(
        request,
        words.stage,
        &way["stages"],
        &[
            ("name", words.stage),
            ("in", words.before),
            ("out", words.after),
            ("rule", words.rule),
            ("removed", words.removed),
        ],
    ));
    page.heading(words.providers);
    page.add(DataTable::new(
        request,
        words.providers,
        &items(&way["candidates"]).iter().take(100).cloned().collect(),
        labels!(words; address, weight, probability),
    ));
    Ok(())
}

/// An example of the arguments of a method, as JSON.
fn example_arguments(method: &Value) -> String {
    let example = |name: &Value| match plain(name).trim_start_matches("java.lang.").to_lowercase().as_str() {
        "string" | "char" => json!(""),
        "boolean" => json!(false),
        "int" | "integer" | "long" | "short" | "byte" | "double" | "float" => json!(0),
        name if name.ends_with("[]") || name.starts_with("java.util.list") || name.starts_with("java.util.set") => {
            json!([])
        }
        _ => json!({}),
    };
    items(&method["types"])
        .iter()
        .map(example)
        .collect::<Value>()
        .to_string()
}

async fn test_call(request: &PageRequest<'_>, page: &mut PageContent, service: &Value) {
    let (words, first) = (request.words, &service["methods"][0]);
    page.add(notice("warn", &fill(words.test_warning, &[&request.origin])));
    let form = FormBuilder::action(request, "", labels!(words; call))
        .text("method", words.method, "")
        .or_showing(&plain(&first["name"]))
        .suggesting(method_names(service));
    let form = form
        .text("arguments", words.arguments, "")
        .or_showing(&example_arguments(first))
        .text("types", words.types, "java.lang.String,int");
    page.add(
        form.text("attachments", words.attachments, "{\"user\": \"ada\"}")
            .text("address", words.provider, words.any)
            .text("timeout", words.timeout, "5s"),
    );
    if request.action() == "call" {
        let mut fields = request.fields("method arguments types attachments address timeout");
        fields["service"] = service["id"].clone();
        match request.call("POST", "/calls", fields).await {
            Err(error) => page.fail(&error),
            Ok(answer) if answer["error"].is_string() => page.add(notice("down", &plain(&answer["error"]))),
            Ok(answer) => {
                page.add(notice(
                    "ok",
                    &fill(words.answered, &[&plain(&answer["provider"]), &answer["elapsed_ms"]]),
                ));
                page.add(PageBlock::Code(format!("{:#}", answer["result"]), words.copy));
            }
        }
    }
    let choose = |field: &str, method: &Value| {
        let (name, types) = (plain(&method["name"]), plain(&method["types"]));
        (field == "name").then(|| {
            vec![InlineItem::Link(
                url(
                    request.path,
                    &[
                        ("tab", "test"),
                        ("method", &name),
                        ("types", &types),
                        ("arguments", &example_arguments(method)),
                    ],
                ),
                name,
            )]
        })
    };
    page.add(DataTable::with_cells(
        request,
        words.method,
        &service["methods"],
        labels!(words; name, types, returns),
        &choose,
    ));
}
