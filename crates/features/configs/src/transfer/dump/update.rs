//! Applies an `UPDATE` of one config's content. Projects append these to a dump instead of editing a very long line.

use std::collections::BTreeMap;

use super::DumpError;
use super::statement::{NewValue, UpdateClauses};
use super::tables::{ConfigRow, RowKey};

/// Each assignment and condition can scan all rows or a whole config. This caps their total in a dump.
const MAX_CLAUSES: usize = 500;
/// Caps the content that all updates of a dump read and write, because repeated replacements can grow exponentially.
const MAX_PROCESSED_BYTES: usize = 32 << 20;
const TOO_MUCH_WORK: &str = "there are too many updates, or they are too large";

/// Applies updates, and limits their total cost.
#[derive(Default)]
pub(super) struct ConfigUpdater {
    clauses: usize,
    processed_bytes: usize,
}

impl ConfigUpdater {
    /// Fails for everything that it cannot apply exactly. `line` is where the statement starts.
    pub(super) fn apply(
        &mut self,
        configs: &mut BTreeMap<RowKey, ConfigRow>,
        update: UpdateClauses,
        line: usize,
    ) -> Result<(), DumpError> {
        let unsupported = |reason| DumpError::unsupported(line, reason);
        self.clauses += update.assignments.len() + update.conditions.len();
        if self.clauses > MAX_CLAUSES {
            return Err(unsupported(TOO_MUCH_WORK));
        }
        let mut matching = configs.iter_mut().filter(|(key, row)| {
            let mut conditions = update.conditions.iter();
            conditions.all(|(column, value)| key_column(key, row, column) == Some(value.as_str()))
        });
        let (Some((_, row)), None) = (matching.next(), matching.next()) else {
            return Err(unsupported(
                "an update must select one row by `id`, `data_id`, `group_id` or `tenant_id`",
            ));
        };
        for (column, value) in update.assignments {
            match (column.as_str(), value) {
                ("md5" | "gmt_modified", _) => {}
                ("content", NewValue::Literal(content)) => row.content = content.into_bytes(),
                ("content", NewValue::Replace { column, from, to }) if column == "content" => {
                    row.content = self.replace(&row.content, &from, &to).map_err(unsupported)?;
                }
                _ => {
                    return Err(unsupported(
                        "an update can only set `content` to a string or to `REPLACE(content, …)`",
                    ));
                }
            }
        }
        Ok(())
    }

    fn replace(&mut self, content: &[u8], from: &str, to: &str) -> Result<Vec<u8>, &'static str> {
        let content = str::from_utf8(content).map_err(|_| "the updated content is not UTF-8")?;
        // In MySQL, an empty string matches nowhere.
        let count = if from.is_empty() {
            0
        } else {
            content.matches(from).count()
        };
        self.processed_bytes += content.len() + count.saturating_mul(to.len()).min(MAX_PROCESSED_BYTES);
        if self.processed_bytes > MAX_PROCESSED_BYTES {
            return Err(TOO_MUCH_WORK);
        }
        Ok(content.replacen(from, to, count).into_bytes())
    }
}

fn key_column<'a>(key: &'a RowKey, row: &'a ConfigRow, column: &str) -> Option<&'a str> {
    match column {
        "id" => row.id.as_deref(),
        "data_id" => Some(&key.data_id),
        "group_id" => Some(&key.group),
        "tenant_id" => Some(&key.tenant),
        _ => None,
    }
}
