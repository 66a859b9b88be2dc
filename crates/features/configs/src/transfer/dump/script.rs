//! Splits a SQL script into statements, as `mysql` or `psql` does before the server parses them.
//!
//! String literals are set aside as bytes. `sqlparser` therefore never sees them, which matters because it accepts only
//! UTF-8, decodes `\a` and `\f` differently from MySQL, and needs about 90 bytes of memory per token.

use super::DumpError;
use super::postgresql::{self, CopyRows};

/// Caps the outline of a statement, and with it the number of tokens. An `INSERT` of 5,000 configs needs about 700 KB.
const MAX_OUTLINE_BYTES: usize = 1 << 20;

/// The database that a script was written for. Above all, this decides whether a backslash in a string is an escape.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Dialect {
    #[default]
    MySql,
    PostgreSql,
}

/// One statement without its semicolon.
#[derive(Default)]
pub(super) struct ScriptStatement<'a> {
    /// The line of the file on which `outline` starts, counted from 1.
    pub(super) line: usize,
    /// The SQL without comments, with its line breaks, and with `'N'` or `X'N'` in place of the Nth literal.
    pub(super) outline: Vec<u8>,
    /// Each literal as written: a string with its quotes, or the digits after `0x`.
    pub(super) literals: Vec<&'a [u8]>,
    pub(super) dialect: Dialect,
    /// The rows that follow a `COPY`.
    pub(super) copy_rows: Option<CopyRows<'a>>,
}

#[derive(Clone, Copy, PartialEq)]
enum FragmentKind {
    Blank,
    String,
    HexNumber,
    /// A string of PostgreSQL in a form that no dump uses for rows: `$$…$$` or `E'…'`.
    UndecodedString,
    /// A line for `psql` itself, such as `\connect nacos`. It has no semicolon.
    MetaCommand,
    Semicolon,
    Code,
}

/// Reads the statements of a script one at a time.
pub(super) struct ScriptReader<'a> {
    rest: &'a [u8],
    line: usize,
    /// `None` until the script has shown its dialect. Until then, it is read as MySQL.
    dialect: Option<Dialect>,
}

impl Dialect {
    /// The dialect, if the start of a statement shows it.
    fn shown_by(statement: &[u8]) -> Option<Dialect> {
        // `mysqldump` begins with such comments. With `--compatible=ansi`, it goes on to quote names as PostgreSQL does.
        if statement.starts_with(b"/*!") {
            return Some(Dialect::MySql);
        }
        postgresql::is_telltale(statement).then_some(Dialect::PostgreSql)
    }

    fn escape(self) -> Option<u8> {
        (self == Dialect::MySql).then_some(b'\\')
    }
}

impl<'a> ScriptStatement<'a> {
    /// Whether the outline was truncated at its limit.
    pub(super) fn is_truncated(&self) -> bool {
        self.outline.len() > MAX_OUTLINE_BYTES
    }

    /// Keywords, names and numbers, without their quotes.
    pub(super) fn words(&self) -> impl Iterator<Item = &[u8]> {
        let words = self.outline.split(|byte| !is_word_byte(*byte));
        words.filter(|word| !word.is_empty())
    }

    fn is_copy(&self) -> bool {
        self.words()
            .next()
            .is_some_and(|word| word.eq_ignore_ascii_case(b"copy"))
    }

    fn push(&mut self, kind: FragmentKind, fragment: &'a [u8]) {
        let index = self.literals.len();
        match kind {
            FragmentKind::Code | FragmentKind::MetaCommand | FragmentKind::Semicolon => {
                return self.outline.extend(fragment);
            }
            FragmentKind::UndecodedString => self.outline.extend(b" * "),
            FragmentKind::Blank => self.outline.push(b' '),
            FragmentKind::String => {
                self.outline.extend(format!("'{index}'").bytes());
                self.literals.push(fragment);
            }
            FragmentKind::HexNumber => {
                self.outline.extend(format!("X'{index}'").bytes());
                self.literals.push(fragment.strip_prefix(b"0x").unwrap_or(fragment));
            }
        }
        self.outline.extend(fragment.iter().filter(|byte| **byte == b'\n'));
    }
}

impl<'a> ScriptReader<'a> {
    pub(super) fn new(script: &'a [u8]) -> ScriptReader<'a> {
        ScriptReader {
            rest: script.strip_prefix("\u{feff}".as_bytes()).unwrap_or(script),
            line: 1,
            dialect: None,
        }
    }

    /// `None` at the end of the script. Fails for a quote or comment that is never closed.
    pub(super) fn next_statement(&mut self) -> Result<Option<ScriptStatement<'a>>, DumpError> {
        let mut statement = None;
        while !self.rest.is_empty() {
            if statement.is_none() && self.dialect.is_none() {
                self.dialect = Dialect::shown_by(self.rest);
            }
            let dialect = self.dialect.unwrap_or_default();
            let line = self.line;
            let unclosed = || {
                DumpError::new(
                    line,
                    "a quote or comment is never closed; check that the file is complete",
                )
            };
            let (kind, length) = first_fragment(self.rest, dialect).ok_or_else(unclosed)?;
            let (fragment, rest) = self.rest.split_at(length);
            self.rest = rest;
            self.line += count_line_breaks(fragment);
            match kind {
                FragmentKind::Blank | FragmentKind::Semicolon if statement.is_none() => continue,
                FragmentKind::Semicolon => break,
                _ => {}
            }
            let statement = statement.get_or_insert_with(|| ScriptStatement {
                line,
                dialect,
                ..ScriptStatement::default()
            });
            if !statement.is_truncated() {
                statement.push(kind, fragment);
            }
            if kind == FragmentKind::MetaCommand {
                break;
            }
        }
        if let Some(copy) = statement.as_mut().filter(|statement| statement.is_copy()) {
            copy.copy_rows = Some(self.read_copy_rows()?);
        }
        Ok(statement)
    }

    fn read_copy_rows(&mut self) -> Result<CopyRows<'a>, DumpError> {
        let reason = r"the rows of `COPY` do not end with `\.`; check that the file is complete";
        let (rows, rest) =
            CopyRows::split_off(self.rest, self.line).ok_or_else(|| DumpError::new(self.line, reason))?;
        let (read, _) = self.rest.split_at(self.rest.len() - rest.len());
        self.line += count_line_breaks(read);
        self.rest = rest;
        Ok(rows)
    }
}

fn count_line_breaks(text: &[u8]) -> usize {
    text.iter().filter(|byte| **byte == b'\n').count()
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

/// The kind and length of what `script` starts with; `None` if that is never closed.
fn first_fragment(script: &[u8], dialect: Dialect) -> Option<(FragmentKind, usize)> {
    let run_of = |belongs: fn(u8) -> bool| script.iter().take_while(|byte| belongs(**byte)).count();
    let is_mysql = dialect == Dialect::MySql;
    if !is_mysql && let Some(quote) = postgresql::dollar_quote(script) {
        let length = script
            .get(quote.len()..)?
            .windows(quote.len())
            .position(|end| end == quote)?;
        return Some((FragmentKind::UndecodedString, length + 2 * quote.len()));
    }
    Some(match script {
        [b';', ..] => (FragmentKind::Semicolon, 1),
        [b'-', b'-', ..] => (FragmentKind::Blank, run_of(|byte| byte != b'\n')),
        [b'#', ..] if is_mysql => (FragmentKind::Blank, run_of(|byte| byte != b'\n')),
        [b'\\', ..] if !is_mysql => (FragmentKind::MetaCommand, run_of(|byte| byte != b'\n')),
        // This includes `/*!40101 … */`, which dump tools use for session settings but not for rows.
        [b'/', b'*', comment @ ..] => {
            let length = comment.windows(2).position(|pair| pair == b"*/")?;
            (FragmentKind::Blank, length + "/**/".len())
        }
        [b'"', ..] if !is_mysql => (FragmentKind::Code, quoted_length(script, None)?),
        [b'E' | b'e', string @ ..] if !is_mysql && string.starts_with(b"'") => {
            (FragmentKind::UndecodedString, 1 + quoted_length(string, Some(b'\\'))?)
        }
        [b'\'' | b'"', ..] => (FragmentKind::String, quoted_length(script, dialect.escape())?),
        [b'`', ..] => (FragmentKind::Code, quoted_length(script, None)?),
        [b'0', b'x', ..] => (FragmentKind::HexNumber, run_of(is_word_byte)),
        [first, ..] if first.is_ascii_whitespace() => (FragmentKind::Blank, run_of(|byte| byte.is_ascii_whitespace())),
        _ => (FragmentKind::Code, run_of(is_word_byte).max(1)),
    })
}

/// The length up to and including the closing quote.
fn quoted_length(script: &[u8], escape: Option<u8>) -> Option<usize> {
    let quote = *script.first()?;
    let mut position = 1;
    loop {
        match *script.get(position)? {
            byte if Some(byte) == escape => position += 2,
            byte if byte != quote => position += 1,
            _ if script.get(position + 1) == Some(&quote) => position += 2,
            _ => return Some(position + 1),
        }
    }
}

/// The value of a quoted literal, following "String Literals" in the MySQL manual. PostgreSQL only doubles quotes.
pub(super) fn decode_string(literal: &[u8], dialect: Dialect) -> Option<Vec<u8>> {
    let [quote, inner @ .., _] = literal else { return None };
    let mut value = Vec::with_capacity(inner.len());
    let mut bytes = inner.iter().copied();
    while let Some(byte) = bytes.next() {
        if Some(byte) != dialect.escape() && byte != *quote {
            value.push(byte);
            continue;
        }
        match bytes.next()? {
            b'0' => value.push(0),
            b'b' => value.push(0x08),
            b'n' => value.push(b'\n'),
            b'r' => value.push(b'\r'),
            b't' => value.push(b'\t'),
            b'Z' => value.push(0x1a),
            wildcard @ (b'%' | b'_') => value.extend([b'\\', wildcard]),
            other => value.push(other),
        }
    }
    Some(value)
}

/// The value of a hex literal; `None` unless it consists of pairs of hex digits.
pub(super) fn decode_hex(literal: &[u8]) -> Option<Vec<u8>> {
    let digits = match literal {
        [b'\'', digits @ .., b'\''] => digits,
        digits => digits,
    };
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let decode_pair = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
    digits.chunks(2).map(decode_pair).collect()
}
