//! The form of an intent, such as a new time-out, and the comparison of instances.

use orana_api::applications::GetApplication;
use orana_api::changes::{ApplyIntent, ChangeResult};
use orana_api::services::CompareInstances;
use orana_api::{Problem, ProblemCode};

use super::changes;
use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::cells::{Cell, InlineItem, link, path_of, text};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::{DataTable, RowContent};
use crate::words::{ConsoleWords, fill};

const BALANCERS: [&str; 5] = [
    "random",
    "roundrobin",
    "leastactive",
    "shortestresponse",
    "consistenthash",
];
/// The headings of compared instances.
const SIDES: [&str; 8] = ["A", "B", "C", "D", "E", "F", "G", "H"];

/// The buttons that change a service or an application. `scope` is one of these two words.
pub(super) fn buttons(request: &PageRequest<'_>, scope: &str, name: &str) -> Vec<InlineItem> {
    let button = |&(intent, label): &(&str, &'static str)| {
        let form = [
            ("intent", intent),
            (scope, name),
            ("namespace", request.value("namespace")),
        ];
        let key = if intent == "weight" { "w" } else { "" };
        InlineItem::Action(url("/change", &form), label, key)
    };
    labels!(request.words; timeout, weight, share, route)
        .iter()
        .map(button)
        .collect()
}

pub(super) async fn plan(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let intent = request.value("intent");
    if intent == "compare" {
        return compare(request).await;
    }
    let scope = if request.value("application").is_empty() {
        "service"
    } else {
        "application"
    };
    let name = request.value(scope).split(':').next().unwrap_or_default();
    let mut page = PageContent::new(words.change);
    let intents = labels!(words; timeout, retries, weight, share, balance, route, tag, access, disable);
    let tabs = intents
        .iter()
        .map(|&(other, label)| (request.with(&[("intent", other)]), label, other == intent));
    page.add(PageBlock::Tabs(words.sections, tabs.collect()));
    let mut tried = None;
    if !request.action().is_empty() {
        match submit(request, name).await {
            Ok(ChangeResult { id: Some(id), .. }) => return PageContent::redirect(path_of("changes", &id)),
            Ok(change) => tried = Some(change),
            Err(problem) => page.fail(&problem),
        }
    }
    let form = changes::form(request).text(scope, words.label(scope), "org.example.Greeter");
    let form = with_fields(words, form, intent).check("remove", words.remove_setting);
    page.add(changes::beside_effect(request, form, tried.as_ref(), name));
    Ok(page)
}

async fn submit(request: &PageRequest<'_>, name: &str) -> ApiResult<ChangeResult> {
    let kind = request.term("intent")?;
    let kind = kind.ok_or_else(|| Problem::field("intent", "this field is required"))?;
    let intent = ApplyIntent {
        service: request.list("service"),
        application: request.text("application"),
        namespace: request.text("namespace"),
        addresses: request.list("addresses"),
        condition: request.text("where"),
        method: request.text("method"),
        weight: request.parsed("weight")?,
        percent: request.parsed("percent")?,
        balance: request.term("balance")?,
        timeout: request.parsed("timeout")?,
        retries: request.parsed("retries")?,
        allow: request.list("allow"),
        deny: request.list("deny"),
        tag: request.text("tag"),
        when: request.text("when"),
        then: request.text("then"),
        force: request.flag("force").then_some(true),
        remove: request.flag("remove"),
        revert_after: request.parsed("revert_after")?,
        reason: request.text("reason"),
        ..ApplyIntent::new(kind)
    };
    changes::submit(request, &intent, name).await
}

/// Adds the fields of one intent.
fn with_fields<'a>(words: &ConsoleWords, mut form: FormBuilder<'a>, intent: &str) -> FormBuilder<'a> {
    if matches!(intent, "weight" | "share" | "disable" | "tag") {
        form = form
            .text("addresses", words.addresses, "10.0.0.9:20880, 10.0.0.10")
            .text("where", words.parameter, "revision=1.5");
    }
    form = match intent {
        "timeout" => form.text("timeout", &format!("{} (ms)", words.timeout), "2000"),
        "retries" => form.text("retries", words.retries, "0"),
        "balance" => form.select("balance", words.balance, &BALANCERS.map(|name| (name, name))),
        "weight" => form.text("weight", words.weight, "100"),
        "share" => form.text("percent", words.percent, "10"),
        "route" => form
            .text("when", words.when, "application=web")
            .text("then", words.then, "region=east"),
        "tag" => form.text("tag", words.tag, "gray"),
        "access" => form
            .text("allow", words.allow, "10.0.1.*")
            .text("deny", words.deny, "10.0.0.7"),
        _ => form,
    };
    match intent {
        "timeout" | "retries" | "balance" => form.text("method", words.method, words.any),
        "route" | "tag" => form.check("force", words.force),
        _ => form,
    }
}

async fn compare(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let query = CompareInstances {
        id: compared_service(request).await?,
        addresses: request.value("addresses").to_owned(),
        ..CompareInstances::default()
    };
    let compared = request.call(&query).await?;
    let mut page = PageContent::new(words.compare);
    page.summary = vec![
        link("services", &query.id),
        InlineItem::Muted(fill(words.equal_keys, &[&compared.equal])),
    ];
    let sides = SIDES.iter().zip(&compared.addresses);
    page.add(PageBlock::Line(
        sides
            .flat_map(|(side, address)| [text(side), link("addresses", address)])
            .collect(),
    ));
    let rows = compared.differences.iter().map(|difference| {
        let mut row: RowContent = row!(words, difference.key; key: &difference.key);
        let values = SIDES.into_iter().zip(&difference.values);
        row.cells
            .extend(values.map(|(side, value)| ((side, side), Cell::from(value.as_deref().map(text)))));
        row
    });
    page.add(DataTable::new(request, words.compare, rows).or_say(words.no_difference));
    Ok(page)
}

/// The instances of an application are compared in its first service.
async fn compared_service(request: &PageRequest<'_>) -> ApiResult<String> {
    if let Some(service) = request.text("service") {
        return Ok(service);
    }
    let name = request.text("application");
    let query = GetApplication {
        name: name.ok_or_else(|| Problem::field("service", "this field is required"))?,
        namespace: request.text("namespace"),
        ..GetApplication::default()
    };
    match request.call(&query).await?.provides.into_iter().next() {
        Some(service) => Ok(service),
        None => Err(Problem::new(ProblemCode::NotFound, format!("`{}` provides no service", query.name)).into()),
    }
}
