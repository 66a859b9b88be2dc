//! The list of services, and the tables of services and instances that other pages share.

use serde_json::Value;

use crate::blocks::{PageContent, PageResult};
use crate::cells::{InlineItem, items, link, path_of, text};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

pub(super) async fn list(request: &PageRequest<'_>) -> PageResult {
    let (words, list) = (
        request.words,
        request.get("/services", "q state group app sort page size").await?,
    );
    let mut page = PageContent::new(words.services);
    let states = [
        &[("", words.any)][..],
        labels!(words; ok, no_provider, no_consumer, only_drained, unused, under_rule, several_versions),
    ]
    .concat();
    page.add(
        FormBuilder::filter(request, words.filter)
            .text("q", words.q, "")
            .select("state", words.state, &states)
            .text("group", words.group, "")
            .text("app", words.app, ""),
    );
    let mut services =
        table(request, &list)
            .selecting("service")
            .exporting(request, "/services", "q state group app sort");
    if list["without_filters"].as_u64() > Some(0) {
        services.empty.push(InlineItem::Link(
            url("/services", &[("q", request.value("q"))]),
            fill(words.without_filters, &[&list["without_filters"]]),
        ));
    } else if list["nearest"].is_string() {
        services
            .empty
            .extend([text(words.nearest), link("services", &list["nearest"])]);
    }
    page.add(services);
    page.add(FormBuilder::selection(
        request,
        labels!(words; weight, timeout, retries, balance),
    ));
    Ok(page)
}

pub(super) fn table(request: &PageRequest<'_>, list: &Value) -> DataTable {
    let columns = labels!(
        request.words; id, state, providers, provided_by, consumers, called_by, calls_per_minute, error_share,
        average_ms, rules
    );
    let cells = |field: &str, row: &Value| match field {
        "id" => Some(vec![link("services", &row["id"])]),
        "providers" if row["taking_calls"] != row["providers"] => {
            Some(vec![text(&format!("{} / {}", row["taking_calls"], row["providers"]))])
        }
        "rules" if !items(&row[field]).is_empty() => Some(vec![InlineItem::Link(
            path_of("services", &row["id"]) + "?tab=rules",
            items(&row[field]).len().to_string(),
        )]),
        _ => None,
    };
    DataTable::with_cells(request, request.words.services, &list["services"], columns, &cells)
        .paged(request, list)
        .sorted(request)
}

pub(super) fn instance_table(request: &PageRequest<'_>, list: &Value) -> DataTable {
    let words = request.words;
    let columns = labels!(
        words; address, state, application, build, release, started_at, weight, tag, calls_per_minute, error_share,
        slowest_ms, actions
    );
    let cells = |field: &str, row: &Value| {
        let label = if row["state"] == "drained" {
            words.bring_back
        } else {
            words.drain
        };
        (field == "actions" && request.may_operate() && row["side"] == "provider")
            .then(|| vec![InlineItem::Action(path_of("addresses", &row["address"]), label, "d")])
    };
    DataTable::with_cells(request, words.instances, &list["instances"], columns, &cells)
        .paged(request, list)
        .sorted(request)
        .selecting("addresses")
}
