//! Writes all rows of a list as a file: JSON lines, or CSV (RFC 4180).

use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde_json::Value;

use crate::ApiError;

const JSON_LINES: &str = "application/x-ndjson";

#[derive(Clone, Copy)]
pub(crate) enum ExportFormat {
    JsonLines,
    Csv,
}

impl ExportFormat {
    /// By the field `format`, or else by the header `Accept`. `None` stands for one page of JSON.
    pub(crate) fn choose(field: Option<&str>, accepted: &str) -> Result<Option<ExportFormat>, ApiError> {
        match field {
            Some("jsonl") => Ok(Some(ExportFormat::JsonLines)),
            Some("csv") => Ok(Some(ExportFormat::Csv)),
            Some(_) => Err(ApiError::field("format", "expected `csv` or `jsonl`")),
            None if accepted.contains(JSON_LINES) => Ok(Some(ExportFormat::JsonLines)),
            None => Ok(accepted.contains("text/csv").then_some(ExportFormat::Csv)),
        }
    }

    pub(crate) fn respond(self, rows: &[Value]) -> Response {
        let (content_type, body) = match self {
            ExportFormat::JsonLines => (JSON_LINES, rows.iter().map(|row| format!("{row}\n")).collect()),
            ExportFormat::Csv => ("text/csv; charset=utf-8", to_csv(rows)),
        };
        (
            [
                (header::CONTENT_TYPE, content_type),
                (header::CONTENT_DISPOSITION, "attachment"),
            ],
            body,
        )
            .into_response()
    }
}

fn to_csv(rows: &[Value]) -> String {
    let mut columns = Vec::new();
    for name in rows.iter().filter_map(Value::as_object).flat_map(|row| row.keys()) {
        if !columns.contains(&&**name) {
            columns.push(&**name);
        }
    }
    let lines = rows.iter().map(|row| {
        columns
            .iter()
            .map(|name| to_cell(&row[name]))
            .collect::<Vec<_>>()
            .join(",")
    });
    [columns.join(",")]
        .into_iter()
        .chain(lines)
        .map(|line| line + "\r\n")
        .collect()
}

fn to_cell(value: &Value) -> String {
    let text = match value {
        Value::Null => return String::new(),
        Value::Bool(_) | Value::Number(_) => return value.to_string(),
        // Clients choose these texts, and a spreadsheet would run them as formulas.
        Value::String(text) if text.trim_start().starts_with(['=', '+', '-', '@']) => format!("'{text}"),
        Value::String(text) => text.clone(),
        _ => value.to_string(),
    };
    format!("\"{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn a_text_cannot_add_cells_or_formulas() {
        let rows = [json!({"a": "x\",y", "b": -1}), json!({"a": "=cmd()", "c": [1, 2]})];
        assert_eq!(
            super::to_csv(&rows),
            "a,b,c\r\n\"x\"\",y\",-1,\r\n\"'=cmd()\",,\"[1,2]\"\r\n"
        );
    }
}
