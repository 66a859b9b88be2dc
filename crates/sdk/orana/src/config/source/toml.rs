//! The TOML format: `name = "shop"` in `[dubbo.application]` is the key `dubbo.application.name`. Quotes
//! around names with dots have no influence on the key: `[dubbo.reference."org.example.Greeter"]`.

use ::toml::Spanned;
use ::toml::de::{DeTable, DeValue};

use super::tree::{ConfigTreeNode, TreeValue, flatten_table};
use super::{SourceEntry, SyntaxError};

pub(super) fn read(text: &str) -> Result<Vec<SourceEntry>, SyntaxError> {
    let line_ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at).collect();
    let line_of = |offset: usize| line_ends.partition_point(|end| *end < offset) + 1;
    let table = DeTable::parse(text).map_err(|error| {
        let line = line_of(error.span().map_or(0, |span| span.start));
        SyntaxError::new(line, error.message())
    })?;
    let mut entries = flatten_table(nodes(table.get_ref(), &line_of))?;
    // Restores the order of the file, which the parsed table does not keep.
    entries.sort_by_key(|entry| entry.line);
    Ok(entries)
}

/// `line_of` converts byte offsets into line numbers.
fn nodes(table: &DeTable<'_>, line_of: &dyn Fn(usize) -> usize) -> Vec<ConfigTreeNode> {
    let nodes = table.iter().map(|(name, value)| ConfigTreeNode {
        name: name.get_ref().to_string(),
        line: line_of(name.span().start),
        tree: tree(value, line_of),
    });
    nodes.collect()
}

fn tree(value: &Spanned<DeValue<'_>>, line_of: &dyn Fn(usize) -> usize) -> TreeValue {
    match value.get_ref() {
        DeValue::String(text) => TreeValue::Value(text.to_string()),
        // The parser returns hexadecimal numbers without their prefix, which would read as decimal.
        DeValue::Integer(number) if number.radix() == 10 => TreeValue::Value(number.as_str().to_owned()),
        DeValue::Integer(_) => TreeValue::Unsupported("a number that is not decimal"),
        DeValue::Float(number) => TreeValue::Value(number.as_str().to_owned()),
        DeValue::Boolean(flag) => TreeValue::Value(flag.to_string()),
        DeValue::Datetime(_) => TreeValue::Unsupported("a date"),
        DeValue::Table(table) => TreeValue::Table(nodes(table, line_of)),
        DeValue::Array(items) => {
            let nodes = items.iter().map(|item| ConfigTreeNode {
                name: String::new(),
                line: line_of(item.span().start),
                tree: tree(item, line_of),
            });
            TreeValue::List(nodes.collect())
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
    fn tables_are_keys_with_dots() {
        let text = "[dubbo.application]\nname = \"shop\"\n\n[dubbo.reference.\"org.example.Greeter\"]\ntimeout = 5_000\ncheck = false\n\
                    \n[dubbo.registries.a]\naddress = 'zookeeper://h:1'\nparameters = { x = 1 }\naccepts = [\"dubbo\", \"tri\"]\n";
        let own = |key: &str, value: &str, line| (key.to_owned(), value.to_owned(), line);
        assert_eq!(
            entries(text),
            [
                own("dubbo.application.name", "shop", 2),
                own("dubbo.reference.org.example.Greeter.timeout", "5000", 5),
                own("dubbo.reference.org.example.Greeter.check", "false", 6),
                own("dubbo.registries.a.address", "zookeeper://h:1", 9),
                own("dubbo.registries.a.parameters.x", "1", 10),
                own("dubbo.registries.a.accepts", "dubbo,tri", 11),
            ]
        );
    }

    #[test]
    fn a_syntax_error_has_its_line() {
        let line = |text: &str| read(text).unwrap_err().line;
        assert_eq!(line("[dubbo.application]\nname = \n"), 2);
        assert_eq!(line("a = 1\na = 2\n"), 2);
        assert_eq!(
            read("a = 1\n[b]\nc = 2025-01-01").unwrap_err(),
            SyntaxError {
                line: 3,
                why: "`b.c` is a date, which no setting accepts".to_owned()
            }
        );
        assert!(read("a = 0x10").is_err());
    }

    #[test]
    fn deep_nesting_is_rejected() {
        let deep = format!("a = {}1{}", "{ a = ".repeat(60), " }".repeat(60));
        assert!(read(&deep).is_err());
        let lists = format!("a = {}{}", "[".repeat(100_000), "]".repeat(100_000));
        assert!(read(&lists).is_err());
        let dotted = format!("{}a = 1", "a.".repeat(500_000));
        assert!(read(&dotted).is_err());
        let header = format!("[{}a]", "a.".repeat(500_000));
        assert!(read(&header).is_err());
    }
}
