//! Tables of rows of the API, with sorting, paging and selection.

use askama::Template;
use serde_json::Value;

use crate::blocks::{FieldLabel, PageBlock};
use crate::cells::{InlineItem, cell, is_time, items, number, plain, text};
use crate::request::{PageRequest, url};
use crate::words::{ConsoleWords, fill};

/// Columns that a table leaves out while no row has a value.
const OPTIONAL: [&str; 9] = [
    "calls_per_minute",
    "error_share",
    "average_ms",
    "slowest_ms",
    "tag",
    "group",
    "version",
    "release",
    "expires_in_ms",
];
/// The fields that identify a row during live updates.
const IDENTITY: [&str; 9] = [
    "id",
    "name",
    "key",
    "address",
    "service",
    "application",
    "subject",
    "kind",
    "at",
];

/// Gives some fields another form than the usual one.
pub(crate) type CellOverride<'a> = &'a (dyn Fn(&str, &Value) -> Option<Vec<InlineItem>> + Sync);

#[derive(Template)]
#[template(path = "table.html", whitespace = "suppress")]
pub(crate) struct DataTable {
    words: &'static ConsoleWords,
    label: &'static str,
    columns: Vec<TableColumn>,
    rows: Vec<TableRow>,
    /// The name of the check boxes. They belong to the form `selection`.
    selects: Option<&'static str>,
    pub(crate) empty: Vec<InlineItem>,
    pub(crate) footer: Vec<InlineItem>,
}

struct TableColumn {
    field: &'static str,
    label: &'static str,
    is_number: bool,
    sort_link: Option<String>,
    order: Option<&'static str>,
}

struct TableRow {
    key: u32,
    /// The value of its check box.
    value: String,
    cells: Vec<Vec<InlineItem>>,
}

impl DataTable {
    pub(crate) fn new(
        request: &PageRequest<'_>,
        label: &'static str,
        rows: &Value,
        columns: &[FieldLabel],
    ) -> DataTable {
        DataTable::with_cells(request, label, rows, columns, &|_, _| None)
    }

    pub(crate) fn with_cells(
        request: &PageRequest<'_>,
        label: &'static str,
        rows: &Value,
        columns: &[FieldLabel],
        special: CellOverride<'_>,
    ) -> DataTable {
        let (words, rows) = (request.words, items(rows));
        let shown = columns
            .iter()
            .filter(|(field, _)| !OPTIONAL.contains(field) || rows.iter().any(|row| !plain(&row[field]).is_empty()));
        let column = |&(field, label): &FieldLabel| {
            let is_number = field == "actions"
                || (!is_time(field) && field != "version" && rows.iter().any(|row| row[field].is_number()));
            TableColumn {
                field,
                label,
                is_number,
                sort_link: None,
                order: None,
            }
        };
        let columns: Vec<_> = shown.map(column).collect();
        let row = |row: &Value| TableRow {
            key: crc32fast::hash(IDENTITY.map(|field| plain(&row[field])).concat().as_bytes()),
            value: plain(row.get("id").unwrap_or(&row["address"])),
            cells: columns
                .iter()
                .map(|column| special(column.field, row).unwrap_or_else(|| cell(words, column.field, row)))
                .collect(),
        };
        let empty = match request.value("q") {
            "" => text(words.nothing),
            searched => text(&fill(words.nothing_found, &[&searched])),
        };
        DataTable {
            words,
            label,
            rows: rows.iter().map(row).collect(),
            columns,
            selects: None,
            empty: vec![empty],
            footer: Vec::new(),
        }
    }

    pub(crate) fn selecting(self, name: &'static str) -> DataTable {
        DataTable {
            selects: Some(name),
            ..self
        }
    }

    pub(crate) fn or_say(self, message: &str) -> DataTable {
        DataTable {
            empty: vec![text(message)],
            ..self
        }
    }

    /// Adds the links to the other pages of a list.
    pub(crate) fn paged(mut self, request: &PageRequest<'_>, list: &Value) -> DataTable {
        let [total, page, size] = ["total", "page", "size"].map(|field| list[field].as_u64().unwrap_or(1));
        let [first, last, all] =
            [(page - 1) * size + 1, total.min(page * size), total].map(|count| number(count as f64));
        let turn = |page: u64, label| InlineItem::Action(request.with(&[("page", &page.to_string())]), label, "");
        self.footer
            .extend((total > size).then(|| InlineItem::Muted(fill(self.words.range, &[&first, &last, &all]))));
        self.footer
            .extend((page > 1).then(|| turn(page - 1, self.words.previous)));
        self.footer
            .extend((page * size < total).then(|| turn(page + 1, self.words.next)));
        self
    }

    /// Adds links to files with all rows that match the filters of this page. `path` is below `/v1`.
    pub(crate) fn exporting(mut self, request: &PageRequest<'_>, path: &str, filters: &str) -> DataTable {
        let filters: Vec<_> = filters.split(' ').map(|name| (name, request.value(name))).collect();
        for (format, label) in labels!(self.words; csv, jsonl).iter().filter(|_| !self.rows.is_empty()) {
            let target = url(&format!("/v1{path}"), &[&filters[..], &[("format", *format)]].concat());
            self.footer.push(InlineItem::Download(target, label));
        }
        self
    }

    /// Makes the headings links that sort. Numbers start with the highest one.
    pub(crate) fn sorted(mut self, request: &PageRequest<'_>) -> DataTable {
        let sort = request.value("sort");
        for column in self
            .columns
            .iter_mut()
            .filter(|column| !matches!(column.field, "actions" | "provided_by" | "called_by" | "releases"))
        {
            let is_descending = (sort.trim_start_matches('-') == column.field).then(|| sort.starts_with('-'));
            let sign = if is_descending.map_or(column.is_number, |is_descending| !is_descending) {
                "-"
            } else {
                ""
            };
            column.order = is_descending.map(|is_descending| if is_descending { "descending" } else { "ascending" });
            column.sort_link = Some(request.with(&[("sort", &format!("{sign}{}", column.field)), ("page", "")]));
        }
        self
    }
}

impl From<DataTable> for PageBlock {
    fn from(table: DataTable) -> PageBlock {
        PageBlock::Table(table.into())
    }
}
