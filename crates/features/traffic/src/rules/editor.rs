//! Changes single items of a rule document. People and other tools share the text, so all other lines stay as
//! they are, with their comments and unknown keys.

use std::fmt;

use orana_api::message;
use orana_transport::ApiError;
use orana_wire::rule::yaml::{self, YamlEntry, YamlValue};

use super::value::RuleValue;

/// The top-level lists of the three kinds of rules.
const ITEM_LISTS: [&str; 3] = ["configs", "conditions", "tags"];

/// Why the layout of a document allows no safe edit.
#[derive(Debug, PartialEq, Eq)]
pub enum EditRejection {
    /// The document is not valid YAML.
    Syntax {
        /// Where the error is.
        line: u32,
        /// The message of the parser.
        reason: String,
    },
    /// Its top-level keys are indented.
    IndentedKeys,
    /// Its lines end in something other than LF or CRLF.
    UnusualLineEndings,
    /// A list is not written with one dash for each item.
    NoDashes {
        /// The key of the list.
        list: String,
    },
}

impl fmt::Display for EditRejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EditRejection::Syntax { line, reason } => write!(formatter, "line {line}: {reason}"),
            EditRejection::IndentedKeys => formatter.write_str("its keys do not begin their lines"),
            EditRejection::UnusualLineEndings => formatter.write_str("its line endings are unusual"),
            EditRejection::NoDashes { list } => {
                write!(formatter, "`{list}` is not written with one dash for each item")
            }
        }
    }
}

impl EditRejection {
    /// The error for the rule with this key.
    pub fn into_error(self, key: &str) -> ApiError {
        ApiError::conflict(message!(
            RuleLayout,
            "cannot change `{key}`, because {reason}; edit its content instead",
            key = key,
            reason = self
        ))
    }
}

/// The top-level entries, each of which begins a line.
fn entries(text: &str) -> Result<Vec<YamlEntry>, EditRejection> {
    let document = yaml::parse(text).map_err(|error| EditRejection::Syntax {
        line: error.at.line,
        reason: error.reason.to_string(),
    })?;
    match document.root.value {
        YamlValue::Mapping(entries) if entries.iter().all(|entry| entry.at.column == 1) => Ok(entries),
        _ => Err(EditRejection::IndentedKeys),
    }
}

fn has_key(entry: &YamlEntry, key: &str) -> bool {
    entry.key.to_text().as_deref() == Some(key)
}

/// The position of the first line of an entry, from 0.
fn line_of(entry: &YamlEntry) -> usize {
    (entry.at.line as usize).saturating_sub(1)
}

fn is_comment(line: &str) -> bool {
    line.trim().is_empty() || line.trim_start().starts_with('#')
}

fn indent_of(line: &str) -> &str {
    line.strip_suffix(line.trim_start()).unwrap_or_default()
}

/// Sets a top-level key to a scalar.
pub fn set_field(text: &str, key: &str, value: &str) -> Result<String, EditRejection> {
    let entries = entries(text)?;
    let new_line = format!("{key}: {value}");
    let mut lines: Vec<&str> = text.lines().collect();
    let entry = entries.iter().find(|entry| has_key(entry, key));
    match entry.and_then(|entry| lines.get_mut(line_of(entry))) {
        Some(old_line) => *old_line = &new_line,
        None => lines.push(&new_line),
    }
    Ok(lines.join("\n") + "\n")
}

/// Removes some items of the top-level list `key`, and appends others, given as YAML without the dash.
/// Returns an empty text if no item remains.
pub(super) fn replace_items(
    text: &str,
    key: &str,
    is_replaced: &dyn Fn(&RuleValue) -> bool,
    added: &[String],
) -> Result<String, EditRejection> {
    let entries = entries(text)?;
    let mut from_list = entries.iter().skip_while(|entry| !has_key(entry, key));
    let Some(list) = from_list.next() else {
        return replace_items(&format!("{}\n{key}:\n", text.trim_end()), key, is_replaced, added);
    };
    let lines: Vec<&str> = text.lines().collect();
    let end = from_list.next().map_or(lines.len(), line_of);
    let (up_to_end, after) = lines.split_at_checked(end).ok_or(EditRejection::UnusualLineEndings)?;
    let Some((before, [head, body @ ..])) = up_to_end.split_at_checked(line_of(list)) else {
        return Err(EditRejection::UnusualLineEndings);
    };

    let list = RuleValue::of(&list.value);
    let items = list.items();
    let indent = body
        .iter()
        .find(|line| !is_comment(line))
        .map_or("  ", |first| indent_of(first));
    let starts_item = |line: &str| line.strip_prefix(indent).is_some_and(|rest| rest.starts_with('-'));
    if body.iter().filter(|line| starts_item(line)).count() != items.len() {
        return Err(EditRejection::NoDashes { list: key.to_owned() });
    }
    if added.is_empty() && items.iter().all(is_replaced) {
        return Ok(String::new());
    }

    let mut result: Vec<String> = before.iter().map(|line| (*line).to_owned()).collect();
    // The head of an empty list can be `KEY: []`.
    result.push(if items.is_empty() {
        format!("{key}:")
    } else {
        (*head).to_owned()
    });
    let mut items = items.iter();
    let mut is_kept = true;
    for line in body {
        if starts_item(line) {
            is_kept = !items.next().is_some_and(is_replaced);
        }
        if is_kept || is_comment(line) {
            result.push((*line).to_owned());
        }
    }
    for item in added {
        result.push(format!("{indent}- {}", item.replace('\n', &format!("\n{indent}  "))));
    }
    result.extend(after.iter().map(|line| (*line).to_owned()));
    Ok(result.join("\n") + "\n")
}

/// The YAML of one item of the top-level list `key`, without the dash.
fn item_text(text: &str, key: &str, item: &RuleValue) -> Option<String> {
    let text = replace_items(text, key, &|other| other != item, &[]).ok()?;
    let entries = entries(&text).ok()?;
    let list = entries.iter().find(|entry| has_key(entry, key))?;
    let mut lines = text.lines().skip(line_of(list) + 1).filter(|line| !is_comment(line));
    let (indent, first) = lines.next()?.split_once("- ")?;
    let further = lines.map_while(|line| line.strip_prefix(indent)?.strip_prefix("  "));
    Some(Vec::from_iter([first].into_iter().chain(further)).join("\n"))
}

/// Whether one item could overrule the other.
fn overlap(one: &RuleValue, other: &RuleValue) -> bool {
    let has_same_subject = match (one.condition(), other.condition()) {
        (None, None) => true,
        // All ACLs concern each other, whichever hosts they name.
        (Some(one), Some(other)) if one.then.is_empty() || other.then.is_empty() => one.then == other.then,
        (Some(one), Some(other)) => one.when == other.when,
        _ => false,
    };
    let mut parameters = one.get("parameters").entries();
    let shares_parameter = !one.has("parameters") || parameters.any(|(name, _)| other.get("parameters").has(name));
    let may_match = |key: &&str| one.get(key) == other.get(key) || !one.has(key) || !other.has(key);
    has_same_subject && shares_parameter && ["name", "side", "addresses", "providerAddresses"].iter().all(may_match)
}

fn without(items: &[RuleValue], others: &[RuleValue]) -> Vec<RuleValue> {
    items.iter().filter(|item| !others.contains(item)).cloned().collect()
}

/// Undoes the change from `before` to `after` in `present`, and keeps the later changes of other items.
/// `None` if the change concerns more than items, or if a later change concerns the same ones.
pub fn revert_items(before: &str, after: &str, present: &str) -> Option<String> {
    let mut old_document = RuleValue::parse(before);
    let mut new_document = RuleValue::parse(after);
    let mut present_document = RuleValue::parse(present);
    let key = ITEM_LISTS
        .into_iter()
        .find(|key| matches!(present_document.get(key), RuleValue::List(_)))?;
    let old_items = old_document.take_items(key);
    let new_items = new_document.take_items(key);
    let present_items = present_document.take_items(key);

    let added = without(&new_items, &old_items);
    let removed = without(&old_items, &new_items);
    let later = without(&present_items, &new_items);
    let changes_only_items =
        added != removed && (old_document == new_document || before.is_empty() || after.is_empty());
    let is_still_there = without(&added, &present_items).is_empty();
    let is_overruled = removed
        .iter()
        .any(|item| later.iter().any(|other| overlap(item, other)));
    if !changes_only_items || !is_still_there || is_overruled {
        return None;
    }

    let restored: Vec<String> = removed
        .iter()
        .map(|item| item_text(before, key, item))
        .collect::<Option<_>>()?;
    let reverted = replace_items(present, key, &|item| added.contains(item), &restored).ok()?;
    // An unusual layout must not change the meaning of an item.
    let expected = [without(&present_items, &added), removed].concat();
    (RuleValue::parse(&reverted).take_items(key) == expected).then_some(reverted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revert_keeps_later_items_and_yields_to_later_values() {
        let rule = |items: &[&str]| {
            let items = items
                .iter()
                .map(|item| format!("  - side: consumer\n    parameters: {{{item}}}\n"));
            format!("configs:\n{}enabled: true\n", String::from_iter(items))
        };
        let (old, new, both) = (rule(&["a: 1"]), rule(&["a: 2"]), rule(&["a: 2", "b: 1"]));
        assert_eq!(revert_items(&old, &new, &both), Some(rule(&["b: 1", "a: 1"])));
        assert_eq!(revert_items("", &new, &both), Some(rule(&["b: 1"])));
        assert_eq!(revert_items(&old, &new, &rule(&["a: 3"])), None);
        assert_eq!(revert_items(&rule(&["a: 1, c: 1"]), "", &both), None);
        let allow = |host| format!("conditions:\n  - host != {host} =>\n");
        assert_eq!(
            revert_items(&allow("a"), "", &allow("b")),
            None,
            "both lists would bar all hosts"
        );
        assert_eq!(revert_items(&old, "", &both), None);
        assert_eq!(revert_items(&old.replace("true", "false"), &new, &both), None);
    }

    #[test]
    fn other_lines_stay() {
        let text = "# shop\nconfigs: # all\n- a: 1\n  b:\n  - x\n# mine\n- a: 2\nowner: ada\n";
        let replace = |text, added: &[String]| replace_items(text, "configs", &|item| item.says("a", "1"), added);
        assert_eq!(
            replace(text, &["a: 3\nc: 4".into()]).unwrap(),
            "# shop\nconfigs: # all\n# mine\n- a: 2\n- a: 3\n  c: 4\nowner: ada\n"
        );
        assert_eq!(
            replace("configs: []", &["a: 3".into()]).unwrap(),
            "configs:\n  - a: 3\n"
        );
        assert_eq!(replace("configs:\n  - a: 1", &[]).unwrap(), "");
        assert!(replace("configs: [{a: 1}]", &[]).is_err());
    }
}
