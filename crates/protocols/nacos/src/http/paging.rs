//! Selects the page of a list that `pageNo` and `pageSize` name.

use serde_json::{Value, json};

use super::parameters::RequestParameters;
use crate::naming::NamingError;

/// A longer page is rejected. If it were cut, a tool would take it for the last one.
pub(crate) const MAX_PAGE_ROWS: usize = 10_000;

/// One page of a list.
pub(super) struct ListPage<T> {
    pub(super) rows: Vec<T>,
    /// The number of rows on all pages.
    pub(super) total: usize,
    number: usize,
    size: usize,
}

impl<T> ListPage<T> {
    pub(super) fn select(
        all: Vec<T>,
        parameters: &RequestParameters,
        default_size: usize,
    ) -> Result<ListPage<T>, NamingError> {
        let number = parameters.number::<usize>("pageNo")?.unwrap_or(1).max(1);
        let size = parameters.number("pageSize")?.unwrap_or(default_size);
        let total = all.len();
        let skipped = (number - 1).saturating_mul(size);
        let rows: Vec<T> = all.into_iter().skip(skipped).take(size).collect();
        if rows.len() > MAX_PAGE_ROWS {
            let reason = format!("a page can have {MAX_PAGE_ROWS} rows.");
            return Err(NamingError::illegal("pageSize", &reason));
        }
        Ok(ListPage {
            rows,
            total,
            number,
            size,
        })
    }

    /// The object `Page` of version 3. `items` describes the rows.
    pub(super) fn describe(&self, items: Vec<Value>) -> Value {
        json!({
            "totalCount": self.total,
            "pageNumber": self.number,
            "pagesAvailable": self.total.div_ceil(self.size.max(1)),
            "pageItems": items,
        })
    }
}
