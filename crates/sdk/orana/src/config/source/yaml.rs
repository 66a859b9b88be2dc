//! The YAML format: `dubbo: {application: {name: shop}}` is the key `dubbo.application.name`.

use orana_wire::rule::yaml::{YamlEntry, YamlNode, YamlScalar, YamlValue, parse};

use super::tree::{ConfigTreeNode, TreeValue, flatten_table};
use super::{SourceEntry, SyntaxError};

pub(super) fn read(text: &str) -> Result<Vec<SourceEntry>, SyntaxError> {
    // The parser rejects empty documents, but an empty file is valid.
    if text
        .lines()
        .map(str::trim)
        .all(|line| line.is_empty() || line.starts_with('#'))
    {
        return Ok(Vec::new());
    }
    let document = parse(text).map_err(|error| SyntaxError::new(error.at.line as usize, error.reason))?;
    if let Some(repeated) = document.duplicate_keys.first() {
        let why = format!("duplicate key `{}`", repeated.key);
        return Err(SyntaxError::new(repeated.at.line as usize, why));
    }
    match document.root.value {
        YamlValue::Mapping(entries) => flatten_table(entries.into_iter().map(branch).collect()),
        YamlValue::Scalar(YamlScalar::Null) => Ok(Vec::new()),
        _ => {
            let line = document.root.at.line as usize;
            Err(SyntaxError::new(line, "the document is not a mapping"))
        }
    }
}

fn branch(entry: YamlEntry) -> ConfigTreeNode {
    ConfigTreeNode {
        name: text(&entry.key),
        line: entry.at.line as usize,
        tree: tree(entry.value.value),
    }
}

fn tree(value: YamlValue) -> TreeValue {
    let item = |node: YamlNode| ConfigTreeNode {
        name: String::new(),
        line: node.at.line as usize,
        tree: tree(node.value),
    };
    match value {
        YamlValue::Scalar(scalar) => TreeValue::Value(text(&scalar)),
        YamlValue::Sequence(items) => TreeValue::List(items.into_iter().map(item).collect()),
        YamlValue::Mapping(entries) => TreeValue::Table(entries.into_iter().map(branch).collect()),
    }
}

/// A scalar as Java prints it. Null becomes an empty text, which counts as no value.
fn text(scalar: &YamlScalar) -> String {
    match scalar {
        YamlScalar::Null => String::new(),
        YamlScalar::Boolean(flag) => flag.to_string(),
        YamlScalar::Integer(text) | YamlScalar::Float(text) | YamlScalar::Timestamp(text) | YamlScalar::Text(text) => {
            text.to_string()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(text: &str) -> Vec<(String, String, usize)> {
        let lines = read(text).unwrap();
        lines
            .into_iter()
            .map(|line| (line.key, line.value, line.line))
            .collect()
    }

    #[test]
    fn mappings_are_keys_with_dots() {
        let text = "# shop\ndubbo:\n  application:\n    name: shop\n  reference:\n    org.example.Greeter:\n      timeout: 5000\n      \
                    check: no\n      version: 1.0\n  registries:\n    a:\n      address: zookeeper://h:1\n      accepts: [dubbo, tri]\n      \
                    zone:\n";
        let own = |key: &str, value: &str, line| (key.to_owned(), value.to_owned(), line);
        assert_eq!(
            entries(text),
            [
                own("dubbo.application.name", "shop", 4),
                own("dubbo.reference.org.example.Greeter.timeout", "5000", 7),
                own("dubbo.reference.org.example.Greeter.check", "false", 8),
                own("dubbo.reference.org.example.Greeter.version", "1.0", 9),
                own("dubbo.registries.a.address", "zookeeper://h:1", 12),
                own("dubbo.registries.a.accepts", "dubbo,tri", 13),
                own("dubbo.registries.a.zone", "", 14),
            ]
        );
        assert_eq!(entries(""), []);
        assert_eq!(entries("# nothing yet\n\n"), []);
    }

    #[test]
    fn a_list_of_tables_has_indices() {
        assert_eq!(
            entries("a:\n- b: 1\n- b: 2\n")
                .into_iter()
                .map(|(key, ..)| key)
                .collect::<Vec<_>>(),
            ["a[0].b", "a[1].b"]
        );
    }

    #[test]
    fn a_syntax_error_has_its_line() {
        assert_eq!(
            read("dubbo:\n  a: [1\n").unwrap_err().line.clamp(2, 3),
            read("dubbo:\n  a: [1\n").unwrap_err().line
        );
        assert_eq!(
            read("a: 1\na: 2\n").unwrap_err(),
            SyntaxError {
                line: 2,
                why: "duplicate key `a`".to_owned()
            }
        );
        assert_eq!(read("- a\n- b\n").unwrap_err().why, "the document is not a mapping");
    }

    #[test]
    fn alias_bombs_and_deep_nesting_are_rejected() {
        let bomb = "a: &a [x,x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b]\n\
                    d: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c]\ne: &e [*d,*d,*d,*d,*d,*d,*d,*d,*d]\nf: &f [*e,*e,*e,*e,*e,*e,*e,*e,*e]\n";
        assert!(read(bomb).is_err());
        assert!(read(&format!("a: {}1{}", "[".repeat(1000), "]".repeat(1000))).is_err());
    }
}
