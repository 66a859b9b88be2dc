//! Tables of rows of the API, with sorting, paging and selection.

use askama::Template;
use orana_api::Page;

use crate::blocks::{FieldLabel, PageBlock};
use crate::cells::{Cell, InlineItem, number, text};
use crate::request::{PageRequest, url};
use crate::words::{ConsoleWords, fill};

/// Columns that a table leaves out while no row has a value.
const OPTIONAL: [&str; 12] = [
    "calls_per_minute",
    "error_share",
    "average_ms",
    "slowest_ms",
    "tag",
    "zone",
    "client_version",
    "application",
    "group",
    "version",
    "release",
    "expires_in_ms",
];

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

/// The content of a row, as `row!` builds it. All rows of a table have the same columns.
pub(crate) struct RowContent {
    /// Identifies the row during live updates, and is the value of its check box.
    pub(crate) identity: String,
    pub(crate) cells: Vec<(FieldLabel, Cell)>,
}

impl TableColumn {
    /// `None` if the column at `index` is left out.
    fn of_rows(rows: &[RowContent], index: usize) -> Option<TableColumn> {
        let ((field, label), _) = *rows.first()?.cells.get(index)?;
        let cells = || rows.iter().filter_map(|row| row.cells.get(index)).map(|(_, cell)| cell);
        if OPTIONAL.contains(&field) && cells().all(|cell| matches!(cell, Cell::Empty)) {
            return None;
        }
        Some(TableColumn {
            field,
            label,
            is_number: field == "actions" || cells().any(Cell::is_number),
            sort_link: None,
            order: None,
        })
    }
}

impl TableRow {
    fn new(content: RowContent, columns: &[TableColumn]) -> TableRow {
        let cells = content.cells.into_iter().filter_map(|((field, _), cell)| {
            let is_shown = columns.iter().any(|column| column.field == field);
            is_shown.then(|| cell.into_items(field))
        });
        TableRow {
            key: crc32fast::hash(content.identity.as_bytes()),
            cells: cells.collect(),
            value: content.identity,
        }
    }
}

impl DataTable {
    pub(crate) fn new(
        request: &PageRequest<'_>,
        label: &'static str,
        rows: impl IntoIterator<Item = RowContent>,
    ) -> DataTable {
        let words = request.words;
        let rows: Vec<_> = rows.into_iter().collect();
        let width = rows.first().map_or(0, |row| row.cells.len());
        let columns: Vec<_> = (0..width)
            .filter_map(|index| TableColumn::of_rows(&rows, index))
            .collect();
        let empty = match request.value("q") {
            "" => text(words.nothing),
            searched => text(&fill(words.nothing_found, &[&searched])),
        };
        DataTable {
            words,
            label,
            rows: rows.into_iter().map(|row| TableRow::new(row, &columns)).collect(),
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
    pub(crate) fn paged(mut self, request: &PageRequest<'_>, position: &Page) -> DataTable {
        let Page { total, page, size, .. } = *position;
        let end = page.saturating_mul(size);
        let turn = |page: usize, label| InlineItem::Action(request.with(&[("page", &page.to_string())]), label, "");
        if total > size {
            let [first, last, all] =
                [end.saturating_sub(size) + 1, total.min(end), total].map(|count| number(count as f64));
            self.footer
                .push(InlineItem::Muted(fill(self.words.range, &[&first, &last, &all])));
        }
        if page > 1 {
            self.footer.push(turn(page - 1, self.words.previous));
        }
        if end < total {
            self.footer.push(turn(page + 1, self.words.next));
        }
        self
    }

    /// Adds links to files with all rows that match the `filters` of this page.
    pub(crate) fn exporting(mut self, request: &PageRequest<'_>, path: &str, filters: &[&str]) -> DataTable {
        if self.rows.is_empty() {
            return self;
        }
        for (format, label) in labels!(self.words; csv, jsonl) {
            let mut parameters: Vec<_> = filters.iter().map(|name| (*name, request.value(name))).collect();
            parameters.push(("format", format));
            self.footer.push(InlineItem::Download(url(path, &parameters), label));
        }
        self
    }

    /// Makes the headings links that sort. Numbers start with the highest one.
    pub(crate) fn sorted(mut self, request: &PageRequest<'_>) -> DataTable {
        let sort = request.value("sort");
        for column in &mut self.columns {
            if matches!(column.field, "actions" | "provided_by" | "called_by" | "releases") {
                continue;
            }
            let mut leads_to_descending = column.is_number;
            if sort.trim_start_matches('-') == column.field {
                let is_descending = sort.starts_with('-');
                column.order = Some(if is_descending { "descending" } else { "ascending" });
                leads_to_descending = !is_descending;
            }
            let sign = if leads_to_descending { "-" } else { "" };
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
