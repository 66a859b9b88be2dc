//! The grammar of condition strings: `host = 10.20.* & method != find* => region = $region`.
//!
//! Dubbo applies the regular expression `([&!=,]*)\s*([^&!=,\s]+)` repeatedly and ignores everything
//! that it does not match (`ConditionStateRouter.parseRule`). This parser does the same, so that even odd
//! texts have the same meaning, and reports the position of invalid tokens. The documents around the
//! conditions are parsed elsewhere.

mod value;

use std::collections::HashMap;
use std::sync::LazyLock;

use orana_core::rule::{MatchClause, MatchKey, ProviderSelection};
use regex::Regex;

use super::document::truncate;
use super::limits;

/// The variants of the grammar, depending on where a condition is written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConditionDialect {
    /// Documents up to v3.0. `consumer.` and `provider.` are removed from the text first.
    Text,
    /// Both sides of a condition of v3.1.
    Match,
    /// `route://` URLs. The two words are removed as well. There are no ranges and no attachments, as
    /// in Dubbo 2.6 and 2.7.
    Url,
}

/// The side of the arrow `=>`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ClauseSide {
    When,
    Then,
}

/// Why a text violates the grammar, and where.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClauseError {
    /// Position of the character in the original text, from 0.
    pub(super) offset: usize,
    pub(super) reason: String,
}

/// Parses a whole condition.
pub(super) fn parse_condition(
    text: &str,
    dialect: ConditionDialect,
) -> Result<(Vec<MatchClause>, ProviderSelection), ClauseError> {
    let text = StrippedText::new(text);
    if text.text.len() > limits::CONDITION_BYTES {
        let reason = format!(
            "the condition has {} bytes, the limit is {}",
            text.text.len(),
            limits::CONDITION_BYTES
        );
        return Err(ClauseError { offset: 0, reason });
    }
    if java_trim(&text.text).0.is_empty() {
        let reason = "the condition is empty; use `=> false` to block all calls".into();
        return Err(ClauseError { offset: 0, reason });
    }
    let text = text.strip_word("consumer.").strip_word("provider.");
    let (when, then) = match text.text.split_once("=>") {
        Some((when, then)) => (when, (then, when.chars().count() + 2)),
        None => ("", (text.text.as_str(), 0)),
    };
    let part = |part: &str, before: usize, side| {
        let (part, blanks) = java_trim(part);
        parse_clauses(part, side, dialect).map_err(|error| ClauseError {
            offset: text.original_offset(before + blanks + error.offset),
            reason: error.reason,
        })
    };
    let when = match java_trim(when).0 {
        blank if is_blank(blank) || blank == "true" => Vec::new(),
        _ => part(when, 0, ClauseSide::When)?,
    };
    let then = match java_trim(then.0).0 {
        blank if is_blank(blank) || blank == "false" => ProviderSelection::Empty,
        _ => ProviderSelection::Matching(never_if_empty(part(then.0, then.1, ClauseSide::Then)?)),
    };
    Ok((when, then))
}

/// Separators and the word after them. Java's `\s` contains only ASCII characters.
#[allow(clippy::expect_used, reason = "the pattern is a constant")]
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"([&!=,]*)[ \t\n\x0b\x0c\r]*([^&!=, \t\n\x0b\x0c\r]+)").expect("the pattern is valid")
});

/// Parses one side of a condition.
pub(super) fn parse_clauses(
    text: &str,
    side: ClauseSide,
    dialect: ConditionDialect,
) -> Result<Vec<MatchClause>, ClauseError> {
    let mut reading = ClauseParser {
        side,
        dialect,
        pairs: Vec::new(),
        known: HashMap::new(),
        key: None,
        values: None,
    };
    for token in TOKEN.captures_iter(text) {
        let (_, [separator, word]) = token.extract();
        reading.apply_token(separator, word).map_err(|reason| {
            let first = if separator.is_empty() { 2 } else { 1 };
            let start = token.get(first).map_or(0, |part| part.start());
            let offset = text.get(..start).unwrap_or_default().chars().count();
            ClauseError { offset, reason }
        })?;
    }
    Ok(reading
        .pairs
        .into_iter()
        .filter(|pair| pair.is_current)
        .map(|pair| pair.clause)
        .collect())
}

/// Whether Java considers a text blank.
pub(super) fn is_blank(text: &str) -> bool {
    let unbreakable = |c| matches!(c, '\u{a0}' | '\u{2007}' | '\u{202f}' | '\u{85}');
    text.chars()
        .all(|c| (c.is_whitespace() && !unbreakable(c)) || ('\u{1c}'..='\u{1f}').contains(&c))
}

/// If Dubbo finds no key in a *then* part, it selects no provider. An empty list of clauses would
/// select all of them.
fn never_if_empty(clauses: Vec<MatchClause>) -> Vec<MatchClause> {
    if !clauses.is_empty() {
        return clauses;
    }
    vec![MatchClause {
        key: MatchKey::Parameter("".into()),
        matches: Vec::new(),
        mismatches: Vec::new(),
    }]
}

// --- The text before parsing ---

/// A text from which words were removed, with the information needed to compute original positions.
struct StrippedText {
    text: String,
    /// For each removed word: its length, and the positions in the remaining text at which it was
    /// removed.
    cuts: Vec<(usize, Vec<usize>)>,
}

impl StrippedText {
    fn new(text: &str) -> StrippedText {
        StrippedText {
            text: text.to_owned(),
            cuts: Vec::new(),
        }
    }

    fn strip_word(mut self, word: &str) -> StrippedText {
        let mut rest = String::with_capacity(self.text.len());
        let mut places = Vec::new();
        let mut characters = 0;
        let mut pieces = self.text.split(word).peekable();
        while let Some(piece) = pieces.next() {
            rest.push_str(piece);
            characters += piece.chars().count();
            if pieces.peek().is_some() {
                places.push(characters);
            }
        }
        self.text = rest;
        self.cuts.push((word.chars().count(), places));
        self
    }

    /// The original position of a character.
    fn original_offset(&self, offset: usize) -> usize {
        self.cuts.iter().rev().fold(offset, |offset, (length, places)| {
            offset + length * places.iter().take_while(|position| **position <= offset).count()
        })
    }
}

/// Java's `trim`. Returns also the number of characters removed at the front.
fn java_trim(text: &str) -> (&str, usize) {
    let rest = text.trim_start_matches(|c| c <= ' ');
    let blanks = text.chars().take_while(|c| *c <= ' ').count();
    (rest.trim_end_matches(|c| c <= ' '), blanks)
}

// --- The meaning of tokens ---

struct ClauseEntry {
    clause: MatchClause,
    /// Whether no later clause has replaced this one.
    is_current: bool,
}

struct ClauseParser<'t> {
    side: ClauseSide,
    dialect: ConditionDialect,
    pairs: Vec<ClauseEntry>,
    known: HashMap<&'t str, usize>,
    /// The clause to which `=` and `!=` add values.
    key: Option<usize>,
    /// The clause to which `,` adds values, and whether they are mismatches. A new key does not change
    /// it.
    values: Option<(usize, bool)>,
}

impl<'t> ClauseParser<'t> {
    fn apply_token(&mut self, separator: &str, word: &'t str) -> Result<(), String> {
        match separator {
            "" => self.start_clause(word),
            "&" => match self.known.get(word) {
                Some(pair) => {
                    self.key = Some(*pair);
                    Ok(())
                }
                None => self.start_clause(word),
            },
            "=" | "!=" => {
                let Some(pair) = self.key else {
                    return Err(format!("`{}` must follow a key", separator));
                };
                self.values = Some((pair, separator == "!="));
                self.add_value(word)
            }
            "," if self.values.is_some() => self.add_value(word),
            "," => Err("`,` must follow a value".into()),
            other => Err(format!(
                "`{}` before `{}` is not a separator; use `=`, `!=`, `,` or `&`",
                truncate(other),
                truncate(word)
            )),
        }
    }

    /// Starts a clause. A clause with the same key is replaced.
    fn start_clause(&mut self, word: &'t str) -> Result<(), String> {
        // Replaced keys count as well, since they take time to parse.
        if self.pairs.len() == limits::CLAUSES {
            return Err(format!("too many keys, the limit is {}", limits::CLAUSES));
        }
        let pair = self.pairs.len();
        if let Some(earlier) = self.known.insert(word, pair)
            && let Some(earlier) = self.pairs.get_mut(earlier)
        {
            earlier.is_current = false;
        }
        self.pairs.push(ClauseEntry {
            clause: MatchClause {
                key: value::match_key(word, self.side, self.dialect),
                matches: Vec::new(),
                mismatches: Vec::new(),
            },
            is_current: true,
        });
        self.key = Some(pair);
        Ok(())
    }

    fn add_value(&mut self, word: &str) -> Result<(), String> {
        let Some((pair, mismatch)) = self.values else {
            return Ok(());
        };
        let Some(pair) = self.pairs.get_mut(pair) else {
            return Ok(());
        };
        let values = match mismatch {
            true => &mut pair.clause.mismatches,
            false => &mut pair.clause.matches,
        };
        if values.len() == limits::VALUES {
            return Err(format!("too many values of a key, the limit is {}", limits::VALUES));
        }
        values.push(value::value_pattern(word, self.side, self.dialect));
        Ok(())
    }
}
