//! The `.properties` format of Java. The last value of a duplicate key counts.

use orana_discovery::cache::properties::{PropertiesError, PropertiesReader};

use super::{SourceEntry, SyntaxError, push_entry};

pub(super) fn read(text: &str) -> Result<Vec<SourceEntry>, SyntaxError> {
    let mut entries = PropertiesReader::of_text(text);
    let mut lines = Vec::new();
    while let Some(entry) = entries.next() {
        let line = entries.line();
        let (key, value) = entry.map_err(|error| match error {
            PropertiesError::Corrupt { line, why } => SyntaxError::new(line, why),
            // A text in memory can always be read.
            _ => SyntaxError::new(line, "cannot be read"),
        })?;
        push_entry(&mut lines, key, value, line)?;
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use orana_discovery::cache::properties::{write_key, write_value};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn keys_values_continuations_and_escapes_follow_java() {
        let lines = read("# c\ndubbo.application.name = caf\u{e9}\\u0021\nb:1,\\\n  2\n").unwrap();
        let entries: Vec<_> = lines.iter().map(|line| (&*line.key, &*line.value, line.line)).collect();
        assert_eq!(entries, [("dubbo.application.name", "caf\u{e9}!", 2), ("b", "1,2", 3)]);
    }

    #[test]
    fn a_syntax_error_has_its_line() {
        let rejected = read("a=1\nb=\\u12").unwrap_err();
        assert_eq!(rejected.line, 2);
        assert!(rejected.why.contains("hexadecimal"), "{}", rejected.why);
    }

    proptest! {
        #[test]
        fn written_entries_are_read_back_with_their_lines(pairs in proptest::collection::vec(("[^\0]{1,20}", "[^\0]{0,40}"), 0..20)) {
            let mut text = Vec::new();
            for (key, value) in &pairs {
                write_key(&mut text, key).unwrap();
                write_value(&mut text, value).unwrap();
                text.push(b'\n');
            }
            let lines = read(std::str::from_utf8(&text).unwrap()).unwrap();
            let entries: Vec<_> = lines.iter().map(|line| (line.key.clone(), line.value.clone())).collect();
            prop_assert_eq!(entries, pairs);
            let numbers: Vec<_> = lines.iter().map(|line| line.line).collect();
            prop_assert_eq!(numbers, (1..=lines.len()).collect::<Vec<_>>());
        }

        #[test]
        fn no_text_makes_reading_panic(text in any::<String>()) {
            if let Err(rejected) = read(&text) {
                prop_assert!(rejected.line >= 1 && rejected.line <= text.len() + 1);
            }
        }

        #[test]
        fn no_text_of_delimiters_makes_reading_panic(text in "[ab=: \\\\\n\r#!u0-9\t\u{e9}]{0,60}") {
            let _ = read(&text);
        }
    }
}
