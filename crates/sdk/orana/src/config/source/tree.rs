//! Flattens nested tables and lists into keys with dots. Used by YAML and TOML.

use super::{SourceEntry, SyntaxError, push_entry};

/// Maximum nesting depth of tables.
const MAX_DEPTH: usize = 32;

/// A value in a nested text.
#[derive(Debug)]
pub(super) enum TreeValue {
    /// A single value, as text.
    Value(String),
    /// A value of a type that no setting accepts, with the name of the type.
    Unsupported(&'static str),
    Table(Vec<ConfigTreeNode>),
    List(Vec<ConfigTreeNode>),
}

/// A value with its name and line.
#[derive(Debug)]
pub(super) struct ConfigTreeNode {
    /// The name in a table. Empty in a list.
    pub(super) name: String,
    pub(super) line: usize,
    pub(super) tree: TreeValue,
}

/// Flattens a table: `a: {b: 1, c: [2, 3]}` becomes `a.b=1` and `a.c=2,3`. Lists of tables or lists get
/// an index, as in Spring: `a[0].b`.
pub(super) fn flatten_table(table: Vec<ConfigTreeNode>) -> Result<Vec<SourceEntry>, SyntaxError> {
    let mut lines = Vec::new();
    for branch in table {
        flatten(branch.name.clone(), branch, 1, &mut lines)?;
    }
    Ok(lines)
}

fn flatten(key: String, branch: ConfigTreeNode, depth: usize, lines: &mut Vec<SourceEntry>) -> Result<(), SyntaxError> {
    let line = branch.line;
    if depth > MAX_DEPTH {
        let why = format!("tables are nested more than {MAX_DEPTH} levels deep");
        return Err(SyntaxError::new(line, why));
    }
    match branch.tree {
        TreeValue::Value(value) => push_entry(lines, key, value, line),
        TreeValue::Unsupported(kind) => {
            let why = format!("`{key}` is {kind}, which no setting accepts");
            Err(SyntaxError::new(line, why))
        }
        TreeValue::Table(table) => table.into_iter().try_for_each(|branch| {
            let below = join_key(&key, &branch.name, branch.line)?;
            flatten(below, branch, depth + 1, lines)
        }),
        TreeValue::List(items) => match join_values(&items) {
            Some(values) => push_entry(lines, key, values, line),
            None => items.into_iter().enumerate().try_for_each(|(index, branch)| {
                let below = join_key(&key, &format!("[{index}]"), branch.line)?;
                flatten(below, branch, depth + 1, lines)
            }),
        },
    }
}

/// Joins single values with commas. `None` if the list contains tables or lists.
fn join_values(items: &[ConfigTreeNode]) -> Option<String> {
    let values: Option<Vec<&str>> = items
        .iter()
        .map(|item| match &item.tree {
            TreeValue::Value(value) => Some(value.as_str()),
            _ => None,
        })
        .collect();
    Some(values?.join(","))
}

/// Appends a part to a key. Checks the length first, so that deep nesting cannot build huge keys.
fn join_key(key: &str, name: &str, line: usize) -> Result<String, SyntaxError> {
    if key.len() + name.len() > super::MAX_KEY {
        let why = format!("the key has more than {} bytes", super::MAX_KEY);
        return Err(SyntaxError::new(line, why));
    }
    Ok(match name.starts_with('[') {
        true => format!("{key}{name}"),
        false => format!("{key}.{name}"),
    })
}
