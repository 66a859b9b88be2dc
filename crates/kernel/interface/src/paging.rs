//! Sorts a list and selects one page of it.

use std::cmp::Ordering;

use orana_api::{ListOptions, MAX_PAGE_SIZE, Page, Problem, ProblemCode};
use orana_core::Revision;
use orana_transport::{ApiError, ApiResult};
use serde::Serialize;
use serde_json::Value;

/// The most names that a response lists outside of a page, such as the consumers that a change affects.
pub const MAX_LISTED: usize = 20;
const DEFAULT_SIZE: u32 = 50;
const MAX_PAGE: u32 = 1 << 30;

/// The rows that a request wants.
pub struct PageSelector {
    options: ListOptions,
    max_size: u32,
    revision: Revision,
}

/// A page with its rows.
pub struct SelectedPage<T> {
    /// Its position in the whole list.
    pub page: Page,
    /// Its rows.
    pub rows: Vec<T>,
}

/// The value of one field of a row. Lists count by their length, and absent values come first.
#[derive(PartialEq, PartialOrd)]
pub enum SortKey {
    /// The row has no value in this field.
    Absent,
    /// Compared numerically.
    Number(f64),
    /// Compared as text.
    Text(String),
}

impl From<Option<f64>> for SortKey {
    fn from(number: Option<f64>) -> SortKey {
        number.map_or(SortKey::Absent, SortKey::Number)
    }
}

impl PageSelector {
    /// Selects the page that `options` ask for, from a list that was read at `revision`.
    pub fn new(options: ListOptions, revision: Revision) -> PageSelector {
        PageSelector {
            options,
            max_size: MAX_PAGE_SIZE,
            revision,
        }
    }

    /// Lowers the largest page size that a request may ask for.
    pub fn with_max_size(self, max_size: u32) -> PageSelector {
        PageSelector { max_size, ..self }
    }

    /// For rows that are in the wanted order already.
    pub fn unsorted(mut self) -> PageSelector {
        self.options.sort = None;
        self
    }

    /// The most rows of a page.
    pub fn size(&self) -> ApiResult<usize> {
        within("size", self.options.size.unwrap_or(DEFAULT_SIZE), self.max_size)
    }

    /// Selects from rows that exist already.
    pub fn of<T: Clone + Serialize>(&self, rows: &[T]) -> ApiResult<SelectedPage<T>> {
        self.describing(rows, T::clone)
    }

    /// Unless the list is sorted, `describe` is only called for the items on the page.
    pub fn describing<I, T: Serialize>(&self, items: &[I], describe: impl Fn(&I) -> T) -> ApiResult<SelectedPage<T>> {
        self.describing_with_keys(items, |_, _| None, describe)
    }

    /// For long lists whose rows are expensive. `key_of` returns the value that a field has in the row of an item;
    /// the items are only described for sorting if it returns `None`.
    pub fn describing_with_keys<I, T: Serialize>(
        &self,
        items: &[I],
        key_of: impl Fn(&I, &str) -> Option<SortKey>,
        describe: impl Fn(&I) -> T,
    ) -> ApiResult<SelectedPage<T>> {
        let order = match &self.options.sort {
            Some(sort) => sorted_indexes(items.len(), sort, &|index, field| match key_of(&items[index], field) {
                Some(key) => Ok(key),
                None => sort_key(serde_json::to_value(describe(&items[index])), field),
            })?,
            None => Vec::from_iter(0..items.len()),
        };
        let selected = self.cut(order)?;
        Ok(SelectedPage {
            page: selected.page,
            rows: selected.rows.iter().map(|&index| describe(&items[index])).collect(),
        })
    }

    /// Selects from items that are in the wanted order.
    pub fn cut<I>(&self, items: Vec<I>) -> ApiResult<SelectedPage<I>> {
        let mut page = Page {
            total: items.len(),
            revision: self.revision,
            page: 1,
            size: items.len(),
        };
        if !self.options.wants_all_rows {
            page.page = within("page", self.options.page.unwrap_or(1), MAX_PAGE)?;
            page.size = self.size()?;
        }
        let rows = items
            .into_iter()
            .skip((page.page - 1) * page.size)
            .take(page.size)
            .collect();
        Ok(SelectedPage { page, rows })
    }
}

fn within(field: &str, number: u32, max: u32) -> ApiResult<usize> {
    if (1..=max).contains(&number) {
        return Ok(number as usize);
    }
    let detail = format!("`{field}`: expected a whole number from 1 to {max}");
    Err(Problem {
        field: Some(field.to_owned()),
        ..Problem::new(ProblemCode::BadRequest, detail)
    }
    .into())
}

/// Orders the indexes of `count` rows. `sort` is the name of a field, after `-` for descending order. Sorting indexes
/// instead of rows compiles one sort for all lists.
fn sorted_indexes(
    count: usize,
    sort: &str,
    key_at: &dyn Fn(usize, &str) -> ApiResult<SortKey>,
) -> ApiResult<Vec<usize>> {
    let field = sort.trim_start_matches('-');
    let mut keyed = Vec::with_capacity(count);
    for index in 0..count {
        keyed.push((key_at(index, field)?, index));
    }
    keyed.sort_by(|(one, _), (other, _)| {
        let order = one.partial_cmp(other).unwrap_or(Ordering::Equal);
        if sort.starts_with('-') { order.reverse() } else { order }
    });
    Ok(keyed.into_iter().map(|(_, index)| index).collect())
}

/// Clients name a field as they see it, so the key comes from the serialized row.
fn sort_key(row: serde_json::Result<Value>, field: &str) -> ApiResult<SortKey> {
    let mut row = row.map_err(ApiError::internal)?;
    match row.get_mut(field).map(Value::take) {
        None => Err(ApiError::field(
            "sort",
            format_args!("the rows have no field `{field}`"),
        )),
        Some(Value::Null | Value::Object(_)) => Ok(SortKey::Absent),
        Some(Value::Bool(flag)) => Ok(SortKey::Number(f64::from(u8::from(flag)))),
        Some(Value::Number(number)) => Ok(number.as_f64().into()),
        Some(Value::Array(items)) => Ok(SortKey::Number(items.len() as f64)),
        Some(Value::String(text)) => Ok(SortKey::Text(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Serialize)]
    struct Row {
        name: char,
        calls: Option<u32>,
    }

    fn select(sort: Option<&str>, page: u32, size: u32) -> Result<String, ProblemCode> {
        let rows = [('b', Some(10)), ('a', None), ('c', Some(9))].map(|(name, calls)| Row { name, calls });
        let options = ListOptions {
            sort: sort.map(str::to_owned),
            page: Some(page),
            size: Some(size),
            wants_all_rows: false,
        };
        let selected = PageSelector::new(options, Revision::ZERO)
            .of(&rows)
            .map_err(|error| error.code())?;
        assert_eq!(selected.page.total, 3);
        Ok(selected.rows.iter().map(|row| row.name).collect())
    }

    #[test]
    fn a_list_with_keys_describes_only_the_rows_of_the_page() {
        let options = ListOptions {
            sort: Some("-calls".to_owned()),
            page: None,
            size: Some(2),
            wants_all_rows: false,
        };
        let described = std::cell::RefCell::new(Vec::new());
        let key_of = |calls: &u32, _: &str| Some(SortKey::Number(f64::from(*calls)));
        let describe = |calls: &u32| described.borrow_mut().push(*calls);
        let selected = PageSelector::new(options, Revision::ZERO).describing_with_keys(&[3, 9, 1, 5], key_of, describe);
        assert!(selected.is_ok());
        assert_eq!(described.into_inner(), [9, 5]);
    }

    #[test]
    fn rows_are_sorted_before_the_page_is_cut() {
        for (sort, page, size, expected) in [
            (None, 1, 50, Ok("bac")),
            (None, 2, 2, Ok("c")),
            (None, 3, 2, Ok("")),
            (Some("name"), 1, 2, Ok("ab")),
            (Some("-calls"), 1, 3, Ok("bca")),
            (Some("colour"), 1, 3, Err(ProblemCode::InvalidField)),
            (None, 0, 3, Err(ProblemCode::BadRequest)),
            (None, 1, 1_001, Err(ProblemCode::BadRequest)),
        ] {
            assert_eq!(
                select(sort, page, size),
                expected.map(str::to_owned),
                "{sort:?} {page} {size}"
            );
        }
    }
}
