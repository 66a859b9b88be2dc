//! Sends requests to the API for operators, and prints their answers as tables or as JSON.

use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use hyper::Method;
use orana_core::percent;
use serde_json::Value;

use crate::admin_client::AdminClient;
use crate::failure::CommandError;
use crate::print;
use crate::registry::block_on;

/// Longer than the server lets a request wait.
const TIMEOUT: Duration = Duration::from_secs(150);

#[derive(Args)]
pub(crate) struct ApiClient {
    #[command(flatten)]
    server: AdminClient,
    /// Print the answer of the server as JSON
    #[arg(long, global = true)]
    pub(crate) json: bool,
}

/// A value for people; `-` for none.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) if !text.is_empty() => text.clone(),
        Value::Array(items) if !items.is_empty() => items.iter().map(plain).collect::<Vec<_>>().join(","),
        Value::Null | Value::String(_) | Value::Array(_) => "-".to_owned(),
        other => other.to_string(),
    }
}

/// The value at a JSON pointer; `null` if there is none.
pub(crate) fn field<'v>(value: &'v Value, pointer: &str) -> &'v Value {
    value.pointer(pointer).unwrap_or(&Value::Null)
}

pub(crate) fn items<'v>(value: &'v Value, pointer: &str) -> &'v [Value] {
    field(value, pointer).as_array().map_or(&[], Vec::as_slice)
}

/// A path with the fields of an object that are not `null`.
pub(crate) fn with_query(path: &str, fields: &Value) -> String {
    let present = fields
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| !value.is_null());
    format!(
        "{path}?{}",
        present
            .map(|(name, value)| format!("{name}={}", percent::encode(&plain(value))))
            .collect::<Vec<_>>()
            .join("&")
    )
}

impl ApiClient {
    pub(crate) fn send(&self, method: Method, path: &str, body: impl Into<Bytes>) -> Result<Value, CommandError> {
        let (status, body) = block_on(self.server.request(method, path, body.into(), TIMEOUT))?;
        self.server
            .decode(path, status, if body.is_empty() { b"null" } else { &body })
    }

    /// Prints the response: JSON indented, and other formats as they are.
    pub(crate) fn print_response(&self, method: Method, path: &str, body: Vec<u8>) -> Result<(), CommandError> {
        let (status, body) = block_on(self.server.request(method, path, body.into(), TIMEOUT))?;
        // A list in JSON lines is one valid document if it has one row.
        let is_export = path.contains("format=jsonl") || path.contains("format=csv");
        let document: &[u8] = if body.is_empty() { b"null" } else { &body };
        match self.server.decode::<Value>(path, status, document) {
            Err(refusal) if !status.is_success() => Err(refusal),
            Ok(answer) if !is_export => print::json(&answer),
            _ => print::bytes(&body),
        }
    }

    pub(crate) fn get(&self, path: &str, fields: &Value) -> Result<Value, CommandError> {
        self.send(Method::GET, &with_query(path, fields), "")
    }

    /// Prints the answer, or a message about it.
    pub(crate) fn report(&self, answer: &Value, message: &str) -> Result<(), CommandError> {
        if self.json {
            print::json(answer)
        } else {
            print::text(message)
        }
    }

    /// Prints the answer, or the rows at the pointer `list`. `columns` are names of fields, with spaces.
    pub(crate) fn print_rows(&self, answer: &Value, list: &str, columns: &str) -> Result<(), CommandError> {
        if self.json {
            return print::json(answer);
        }
        let cell = |row: &Value, name: &str| {
            let value = row.get(name).unwrap_or(&Value::Null);
            let time = value
                .as_i64()
                .filter(|_| matches!(name, "at" | "until") || name.ends_with("_at"))
                .and_then(chrono::DateTime::from_timestamp_millis);
            time.map_or_else(|| plain(value), |time| time.format("%Y-%m-%dT%H:%M:%SZ").to_string())
        };
        let rows: Vec<Vec<_>> = items(answer, list)
            .iter()
            .map(|row| columns.split(' ').map(|name| cell(row, name)).collect())
            .collect();
        print::table(&columns.to_uppercase().split(' ').collect::<Vec<_>>(), &rows)?;
        if let Some(total) = field(answer, "/total")
            .as_u64()
            .filter(|total| *total > rows.len() as u64)
        {
            print::note(format_args!("{} of {total} rows are shown", rows.len()));
        }
        Ok(())
    }
}
