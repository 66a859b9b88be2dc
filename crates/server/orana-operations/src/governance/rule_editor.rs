//! Changes single items of a rule document. People and other tools share the text, so all other lines stay as
//! they are, with their comments and unknown keys.

use orana_wire::rule::yaml::{self, YamlEntry, YamlNode, YamlValue};
use serde_json::Value;

/// The node as JSON, with each scalar as a text.
pub(super) fn to_json(node: &YamlNode) -> Value {
    match &node.value {
        YamlValue::Scalar(scalar) => scalar.to_text().as_deref().into(),
        YamlValue::Sequence(items) => items.iter().map(to_json).collect(),
        YamlValue::Mapping(entries) => entries
            .iter()
            .filter_map(|entry| Some((entry.key.to_text()?.to_string(), to_json(&entry.value))))
            .collect(),
    }
}

pub(super) fn parse_to_json(text: &str) -> Value {
    yaml::parse(text).map_or(Value::Null, |document| to_json(&document.root))
}

/// The top-level entries, each of which begins a line.
fn entries(text: &str) -> Result<Vec<YamlEntry>, String> {
    match yaml::parse(text)
        .map_err(|error| format!("line {}: {}", error.at.line, error.reason))?
        .root
        .value
    {
        YamlValue::Mapping(entries) if entries.iter().all(|entry| entry.at.column == 1) => Ok(entries),
        _ => Err("its keys do not begin their lines".to_owned()),
    }
}

fn position(entries: &[YamlEntry], key: &str) -> Option<usize> {
    entries
        .iter()
        .position(|entry| entry.key.to_text().as_deref() == Some(key))
}

fn is_comment(line: &str) -> bool {
    line.trim().is_empty() || line.trim_start().starts_with('#')
}

/// Sets a top-level key to a scalar.
pub(super) fn set_field(text: &str, key: &str, value: &str) -> Result<String, String> {
    let (entries, line) = (entries(text)?, format!("{key}: {value}"));
    let mut lines: Vec<&str> = text.lines().collect();
    match position(&entries, key).and_then(|found| lines.get_mut(entries[found].at.line as usize - 1)) {
        Some(old) => *old = &line,
        None => lines.push(&line),
    }
    Ok(lines.join("\n") + "\n")
}

/// Removes some items of the top-level list `key`, and appends others, given as YAML without the dash.
/// Returns an empty text if no item remains.
pub(super) fn replace_items(
    text: &str,
    key: &str,
    is_replaced: &dyn Fn(&Value) -> bool,
    added: &[String],
) -> Result<String, String> {
    let (entries, lines) = (entries(text)?, text.lines().collect::<Vec<_>>());
    let Some(found) = position(&entries, key) else {
        return replace_items(&format!("{}\n{key}:\n", text.trim_end()), key, is_replaced, added);
    };
    let (head, end) = (
        entries[found].at.line as usize - 1,
        entries
            .get(found + 1)
            .map_or(lines.len(), |next| next.at.line as usize - 1),
    );
    let body = lines.get(head + 1..end).ok_or("its line ends are unusual")?;
    let items = to_json(&entries[found].value).as_array().cloned().unwrap_or_default();
    let indent = body
        .iter()
        .find(|line| !is_comment(line))
        .map_or("  ", |first| first.split_at(first.len() - first.trim_start().len()).0);
    let starts_item = |line: &str| line.strip_prefix(indent).is_some_and(|rest| rest.starts_with('-'));
    if body.iter().filter(|line| starts_item(line)).count() != items.len() {
        return Err(format!("`{key}` is not written with one dash for each item"));
    }
    if added.is_empty() && items.iter().all(is_replaced) {
        return Ok(String::new());
    }
    let mut result: Vec<String> = lines[..head].iter().map(|line| (*line).to_owned()).collect();
    result.push(if items.is_empty() {
        format!("{key}:")
    } else {
        lines[head].to_owned()
    });
    let (mut items, mut is_kept) = (items.iter(), true);
    for line in body {
        if starts_item(line) {
            is_kept = !items.next().is_some_and(is_replaced);
        }
        result.extend((is_kept || is_comment(line)).then(|| (*line).to_owned()));
    }
    result.extend(
        added
            .iter()
            .map(|item| format!("{indent}- {}", item.replace('\n', &format!("\n{indent}  ")))),
    );
    result.extend(lines[end..].iter().map(|line| (*line).to_owned()));
    Ok(result.join("\n") + "\n")
}

/// The YAML of one item of the top-level list `key`, without the dash.
fn item_text(text: &str, key: &str, item: &Value) -> Option<String> {
    let text = replace_items(text, key, &|other| other != item, &[]).ok()?;
    let entries = entries(&text).ok()?;
    let lines = text.lines().skip(entries[position(&entries, key)?].at.line as usize);
    let mut lines = lines.filter(|line| !is_comment(line));
    let (indent, first) = lines.next()?.split_once("- ")?;
    let further = lines.map_while(|line| line.strip_prefix(indent)?.strip_prefix("  "));
    Some(Vec::from_iter([first].into_iter().chain(further)).join("\n"))
}

/// Whether one item could overrule the other.
fn overlap(one: &Value, other: &Value) -> bool {
    // All access lists concern each other, whichever hosts they name.
    let subject = |item: &Value| condition_parts(item).map(|(when, then)| (!then.is_empty()).then_some(when));
    let parameters = one["parameters"].as_object();
    let may_match = |field: &&str| one[field] == other[field] || one[field].is_null() || other[field].is_null();
    subject(one) == subject(other)
        && parameters.is_none_or(|all| all.keys().any(|name| !other["parameters"][name].is_null()))
        && ["name", "side", "addresses", "providerAddresses"].iter().all(may_match)
}

/// The two halves of a condition, without spaces.
pub(super) fn condition_parts(item: &Value) -> Option<(String, String)> {
    item.as_str()?
        .split_once("=>")
        .map(|(when, then)| (when.replace(' ', ""), then.replace(' ', "")))
}

/// Undoes the change from `before` to `after` in `present`, and keeps the later changes of other items.
/// `None` if the change concerns more than items, or if a later change concerns the same ones.
pub(super) fn revert_items(before: &str, after: &str, present: &str) -> Option<String> {
    let mut documents = [before, after, present].map(parse_to_json);
    let key = ["configs", "conditions", "tags"]
        .into_iter()
        .find(|key| documents[2][key].is_array())?;
    let take_items = |document: &mut Value| document.as_object_mut()?.remove(key)?.as_array().cloned();
    let [old, new, now] = documents
        .each_mut()
        .map(|document| take_items(document).unwrap_or_default());
    let without =
        |items: &[Value], others: &[Value]| Vec::from_iter(items.iter().filter(|item| !others.contains(item)).cloned());
    let (added, removed, later) = (without(&new, &old), without(&old, &new), without(&now, &new));
    let is_overruled = |item| later.iter().any(|other| overlap(item, other));
    let has_same_fields = documents[0] == documents[1] || before.is_empty() || after.is_empty();
    if !has_same_fields || added == removed || !without(&added, &now).is_empty() || removed.iter().any(is_overruled) {
        return None;
    }
    let restored: Vec<_> = removed
        .iter()
        .map(|item| item_text(before, key, item))
        .collect::<Option<_>>()?;
    let reverted = replace_items(present, key, &|item| added.contains(item), &restored).ok()?;
    // An unusual layout must not change the meaning of an item.
    let items = take_items(&mut parse_to_json(&reverted)).unwrap_or_default();
    (items == [without(&now, &added), removed].concat()).then_some(reverted)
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
        let replace = |text, added: &[String]| replace_items(text, "configs", &|item| item["a"] == "1", added);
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
