//! Sorts a list and selects a page of it.

use std::cmp::Ordering;

use axum::http::StatusCode;
use serde_json::{Value, json};

use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

pub(crate) const MAX_PAGE_SIZE: i64 = 1_000;

/// Adds the fields of `more` to an object. An array stays as it is.
pub(crate) fn merge(mut object: Value, more: Value) -> Value {
    if let (Value::Object(object), Value::Object(more)) = (&mut object, more) {
        object.extend(more);
    }
    object
}

fn compare(one: &Value, other: &Value) -> Ordering {
    let number = |value: &Value| {
        value
            .as_f64()
            .or(value.as_array().map(|items| items.len() as f64))
            .unwrap_or(-1.0)
    };
    number(one)
        .total_cmp(&number(other))
        .then_with(|| one.as_str().cmp(&other.as_str()))
}

impl AdminApi {
    /// The answer `{"total", "revision", "page", "size", NAME: [rows]}`. `row` is only called for the rows
    /// that are needed.
    pub(crate) fn page(
        &self,
        request: &ApiRequest,
        name: &str,
        total: usize,
        row: &dyn Fn(usize) -> Value,
    ) -> ApiResult {
        // `orana services` fetches all services at once.
        let max_size = if name == "services" {
            100 * MAX_PAGE_SIZE
        } else {
            MAX_PAGE_SIZE
        };
        let number = |name, max| {
            request.number(name, 1..=max).map_err(|error| ApiError {
                status: StatusCode::BAD_REQUEST,
                ..error
            })
        };
        let (page, size) = match request.wants_all_rows {
            true => (1, total),
            false => (
                number("page", 1 << 30)?.unwrap_or(1) as usize,
                number("size", max_size)?.unwrap_or(50) as usize,
            ),
        };
        let rows: Vec<Value> = match request.text("sort") {
            None => (0..total).skip((page - 1) * size).take(size).map(row).collect(),
            Some(sort) => {
                let field = sort.trim_start_matches('-');
                let keys: Option<Vec<_>> = (0..total)
                    .map(|index| Some((row(index).get_mut(field)?.take(), index)))
                    .collect();
                let mut keys =
                    keys.ok_or_else(|| ApiError::field("sort", format_args!("the rows have no field `{field}`")))?;
                keys.sort_by(|(one, _), (other, _)| {
                    if sort.starts_with('-') {
                        compare(other, one)
                    } else {
                        compare(one, other)
                    }
                });
                keys.iter()
                    .skip((page - 1) * size)
                    .take(size)
                    .map(|(_, index)| row(*index))
                    .collect()
            }
        };
        if request.wants_all_rows {
            return Ok(rows.into());
        }
        let mut answer = json!({"total": total, "revision": self.revision(), "page": page, "size": size});
        answer[name] = rows.into();
        Ok(answer)
    }

    /// Like [`AdminApi::page`], for rows that exist already.
    pub(crate) fn page_of(&self, request: &ApiRequest, name: &str, rows: &[Value]) -> ApiResult {
        self.page(request, name, rows.len(), &|index| rows[index].clone())
    }
}
