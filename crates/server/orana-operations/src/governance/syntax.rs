//! Finds the first error in a text of a general format. What the text means is the business of its clients.

use std::collections::HashSet;

use orana_api::TextError;
use saphyr_parser::{Event, Parser};

/// The parsers of YAML, XML and TOML would hold up a request for too long with a larger text.
pub(super) const MAX_CHECKED_BYTES: usize = 1 << 20;

/// A list or a mapping of YAML that has not ended yet.
enum OpenCollection {
    List,
    Mapping { keys: HashSet<String>, expects_key: bool },
}

/// `offset` is in bytes.
fn error_at(text: &str, offset: usize, message: &impl ToString) -> TextError {
    let (before, _) = text.split_at(text.floor_char_boundary(offset));
    let last_line = before.rsplit('\n').next().unwrap_or_default();
    TextError {
        line: before.matches('\n').count() as u32 + 1,
        column: last_line.chars().count() as u32 + 1,
        message: message.to_string(),
    }
}

pub(super) fn check_json(text: &str) -> Result<(), TextError> {
    match serde_json::from_str::<serde::de::IgnoredAny>(text) {
        Ok(_) => Ok(()),
        Err(error) => Err(TextError {
            line: error.line() as u32,
            column: error.column() as u32,
            message: error.to_string(),
        }),
    }
}

/// As Spring reads it: with several documents and with tags, but without a key twice in one mapping.
pub(super) fn check_yaml(text: &str) -> Result<(), TextError> {
    let error = |at: &saphyr_parser::Marker, message: String| TextError {
        line: at.line().min(text.lines().count()) as u32,
        column: at.col() as u32 + 1,
        message,
    };
    let mut open = Vec::new();
    for event in Parser::new_from_str(text.trim_start_matches('\u{feff}')) {
        let (event, span) = event.map_err(|bad| error(bad.marker(), bad.info().to_owned()))?;
        if matches!(event, Event::SequenceEnd | Event::MappingEnd) {
            open.pop();
            continue;
        }
        if let Some(OpenCollection::Mapping { keys, expects_key }) = open.last_mut() {
            if let Event::Scalar(key, ..) = &event
                && *expects_key
                && key != "<<"
                && !keys.insert(key.to_string())
            {
                return Err(error(&span.start, "this key occurs twice".to_owned()));
            }
            *expects_key = !*expects_key;
        }
        match event {
            Event::SequenceStart(..) => open.push(OpenCollection::List),
            Event::MappingStart(..) => open.push(OpenCollection::Mapping {
                keys: HashSet::new(),
                expects_key: true,
            }),
            _ => {}
        }
    }
    Ok(())
}

/// Only checks that the elements are properly nested.
pub(super) fn check_xml(text: &str) -> Result<(), TextError> {
    use quick_xml::events::Event;

    let mut reader = quick_xml::Reader::from_str(text);
    let mut open_tags = Vec::new();
    loop {
        match reader.read_event() {
            Ok(Event::Start(_)) => open_tags.push(reader.buffer_position() as usize),
            Ok(Event::End(_)) => _ = open_tags.pop(),
            Ok(Event::Eof) => break,
            Ok(_) => {}
            Err(error) => return Err(error_at(text, reader.error_position() as usize, &error)),
        }
    }
    match open_tags.pop() {
        Some(offset) => Err(error_at(text, offset, &"this element is not closed")),
        None => Ok(()),
    }
}

pub(super) fn check_toml(text: &str) -> Result<(), TextError> {
    text.parse::<toml::Table>().map(drop).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        error_at(text, offset, &error.message())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(checked: Result<(), TextError>) -> Option<u32> {
        checked.err().map(|error| error.line)
    }

    #[test]
    fn an_error_is_found_at_its_line() {
        assert_eq!(line(check_yaml("a: 1\n---\na: !custom 2\nb: {a: [a, a]}\n")), None);
        assert_eq!(line(check_yaml("# only a comment\n")), None);
        assert_eq!(line(check_yaml("a:\n  b: 1\nc: 1\na: 2\n")), Some(4));
        assert_eq!(line(check_yaml("a: 1\nb: c: d\n")), Some(2));
        assert_eq!(line(check_xml("<a>\n<b x='1'/>\n</a>")), None);
        assert_eq!(line(check_xml("<a>\n<b>\n</a>")), Some(3));
        assert_eq!(line(check_xml("\n<a>\n<b/>")), Some(2));
        assert_eq!(line(check_toml("a = 1\nb = \n")), Some(2));
        assert_eq!(line(check_json("{\n\"a\" 1}")), Some(2));
    }
}
