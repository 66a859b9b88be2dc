//! Shows the values of the API in the cells of tables. A missing or empty value is `-`.

use std::borrow::Borrow;

use chrono::DateTime;
use orana_core::{NamespaceId, Timestamp};

/// A value in a table.
pub(crate) trait TableCell {
    /// Empty if there is no value.
    fn text(&self) -> String;
}

/// The texts of one row.
pub(crate) fn row<const N: usize>(cells: [&dyn TableCell; N]) -> [String; N] {
    cells.map(|cell| match cell.text() {
        text if text.is_empty() => "-".to_owned(),
        text => text,
    })
}

/// Formats milliseconds since 1970 as date and time in UTC.
pub(crate) fn utc(millis: i64) -> String {
    match DateTime::from_timestamp_millis(millis) {
        Some(time) => time.format("%Y-%m-%d %H:%M:%S%.3f UTC").to_string(),
        // A client of another product may have written any number.
        None => format!("{millis} ms since 1970"),
    }
}

impl TableCell for Timestamp {
    fn text(&self) -> String {
        match DateTime::from_timestamp_millis(self.as_millis()) {
            Some(time) => time.format("%Y-%m-%dT%H:%M:%SZ").to_string(),
            None => self.to_string(),
        }
    }
}

impl<T: TableCell> TableCell for Option<T> {
    fn text(&self) -> String {
        self.as_ref().map(T::text).unwrap_or_default()
    }
}

impl<T: Borrow<str>> TableCell for Vec<T> {
    fn text(&self) -> String {
        self.join(",")
    }
}

macro_rules! displayed_cells {
    ($($value:ty),*) => {
        $(impl TableCell for $value {
            fn text(&self) -> String {
                self.to_string()
            }
        })*
    };
}
displayed_cells!(String, NamespaceId, bool, u32, u64, usize, f64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_empty_values_are_a_dash() {
        let names = vec!["a".to_owned(), "b".to_owned()];
        let cells = row([
            &None::<u64>,
            &String::new(),
            &Vec::<String>::new(),
            &names,
            &2.5,
            &Some(Timestamp::from_millis(1_000)),
        ]);
        assert_eq!(cells, ["-", "-", "-", "a,b", "2.5", "1970-01-01T00:00:01Z"]);
    }

    #[test]
    fn times_are_formatted_as_date_and_time() {
        assert_eq!(utc(0), "1970-01-01 00:00:00.000 UTC");
        assert_eq!(utc(951_782_400_000), "2000-02-29 00:00:00.000 UTC");
        assert_eq!(utc(1_764_547_199_999), "2025-11-30 23:59:59.999 UTC");
        assert_eq!(utc(-1), "1969-12-31 23:59:59.999 UTC");
        assert_eq!(utc(4_107_542_400_000), "2100-03-01 00:00:00.000 UTC");
        assert_eq!(utc(i64::MAX), "9223372036854775807 ms since 1970");
    }
}
