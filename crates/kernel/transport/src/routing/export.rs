//! Writes all rows of a list as a file: JSON lines, or CSV (RFC 4180).

use std::collections::BTreeMap;

use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use orana_api::ExportFormat;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::ApiError;

pub(super) const JSON_LINES_TYPE: &str = "application/x-ndjson";
pub(super) const CSV_TYPE: &str = "text/csv";

/// The rows of a list, with their type erased.
pub(super) trait ExportRows: Send {
    /// Encodes each row as a JSON object.
    fn json_rows(&self) -> Box<dyn Iterator<Item = serde_json::Result<String>> + '_>;
}

impl<Row: Serialize + Send> ExportRows for Vec<Row> {
    fn json_rows(&self) -> Box<dyn Iterator<Item = serde_json::Result<String>> + '_> {
        Box::new(self.iter().map(serde_json::to_string))
    }
}

/// The format that the header `Accept` asks for.
pub(super) fn accepted_format(headers: &HeaderMap) -> Option<ExportFormat> {
    let accepted = headers.get(header::ACCEPT)?.to_str().ok()?;
    if accepted.contains(JSON_LINES_TYPE) {
        Some(ExportFormat::Jsonl)
    } else {
        accepted.contains(CSV_TYPE).then_some(ExportFormat::Csv)
    }
}

pub(super) fn respond(format: ExportFormat, rows: &dyn ExportRows) -> Result<Response, ApiError> {
    let (content_type, body) = match format {
        ExportFormat::Jsonl => (JSON_LINES_TYPE, to_json_lines(rows)),
        ExportFormat::Csv => ("text/csv; charset=utf-8", to_csv(rows)),
    };
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CONTENT_DISPOSITION, "attachment"),
    ];
    Ok((headers, body.map_err(ApiError::internal)?).into_response())
}

fn to_json_lines(rows: &dyn ExportRows) -> serde_json::Result<String> {
    rows.json_rows().map(|row| Ok(row? + "\n")).collect()
}

/// The columns are the fields of the first row. All rows of a list have the same ones.
fn to_csv(rows: &dyn ExportRows) -> serde_json::Result<String> {
    let mut file = String::new();
    for row in rows.json_rows() {
        let row = row?;
        // Numbers stay as they were written, because parsing a float can change its last digit.
        let fields: BTreeMap<String, &RawValue> = serde_json::from_str(&row)?;
        if file.is_empty() {
            file = Vec::from_iter(fields.keys().map(String::as_str)).join(",") + "\r\n";
        }
        let cells: Vec<String> = fields.into_values().map(to_cell).collect::<Result<_, _>>()?;
        file.extend([&cells.join(","), "\r\n"]);
    }
    Ok(file)
}

fn to_cell(field: &RawValue) -> serde_json::Result<String> {
    let json = field.get();
    Ok(match serde_json::from_str(json)? {
        Value::Null => String::new(),
        Value::Bool(_) | Value::Number(_) => json.to_owned(),
        Value::String(text) => quote(&text),
        Value::Array(_) | Value::Object(_) => quote(json),
    })
}

fn quote(text: &str) -> String {
    // Clients choose these texts, and a spreadsheet would run them as formulas.
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']);
    let guard = if is_formula { "'" } else { "" };
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn a_text_cannot_add_cells_or_formulas() {
        let rows = vec![
            json!({"a": "x\",y", "b": -1, "c": null}),
            json!({"a": "=cmd()", "b": null, "c": [1, 2]}),
        ];
        assert_eq!(
            super::to_csv(&rows).unwrap(),
            "a,b,c\r\n\"x\"\",y\",-1,\r\n\"'=cmd()\",,\"[1,2]\"\r\n"
        );
    }
}
