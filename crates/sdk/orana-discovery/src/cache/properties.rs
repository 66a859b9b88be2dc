//! Reads and writes the format of `java.util.Properties`: everything that `load` accepts, in the form
//! that `store` produces. Files are ISO 8859-1 with `\uXXXX` escapes; strings can contain any character.

use std::io::{self, BufRead, Bytes, Write};
use std::iter::Peekable;

/// Maximum length of a logical line: 256 MiB. A list of 1,000 providers takes about 1 MiB.
const MAX_LINE: usize = 256 << 20;

/// Why a text cannot be parsed.
#[derive(Debug)]
#[non_exhaustive]
pub enum PropertiesError {
    /// Reading failed.
    Read(io::Error),
    /// The text has an invalid format.
    Corrupt {
        /// The line, from 1. For an entry with several lines, usually the first one.
        line: usize,
        /// What is invalid.
        why: &'static str,
    },
}

/// Iterates over the entries of a text.
pub struct PropertiesReader<R: BufRead> {
    input: Peekable<Bytes<R>>,
    encoding: TextEncoding,
    /// The number of complete lines read so far.
    lines_read: usize,
    /// The first line of the current entry.
    entry_line: usize,
    failed: bool,
}

/// The meaning of bytes above 127.
#[derive(Clone, Copy)]
enum TextEncoding {
    /// One byte is one character, as in `load(InputStream)`.
    Latin1,
    /// UTF-8, as in `load(Reader)`.
    Utf8,
}

impl<'a> PropertiesReader<&'a [u8]> {
    /// Reads the entries of a string.
    pub fn of_text(text: &'a str) -> PropertiesReader<&'a [u8]> {
        PropertiesReader {
            encoding: TextEncoding::Utf8,
            ..PropertiesReader::new(text.as_bytes())
        }
    }
}

impl<R: BufRead> PropertiesReader<R> {
    /// Reads the entries of an ISO 8859-1 input.
    pub fn new(input: R) -> PropertiesReader<R> {
        PropertiesReader {
            input: input.bytes().peekable(),
            encoding: TextEncoding::Latin1,
            lines_read: 0,
            entry_line: 0,
            failed: false,
        }
    }

    /// The first line of the current entry, from 1; 0 before the first entry.
    pub fn line(&self) -> usize {
        self.entry_line
    }

    fn entry(&mut self) -> Result<Option<(String, String)>, PropertiesError> {
        let Some(line) = self.logical_line()? else {
            return Ok(None);
        };
        let (key, value) = split(&line);
        Ok(Some((self.unescaped(key)?, self.unescaped(value)?)))
    }

    /// Reads the next line that is neither blank nor a comment, joined with its continuation lines.
    /// Escapes remain.
    fn logical_line(&mut self) -> Result<Option<Vec<u8>>, PropertiesError> {
        let mut line = Vec::new();
        let mut continued = false;
        loop {
            if !continued {
                self.entry_line = self.lines_read + 1;
            }
            if !self.natural_line(&mut line, continued)? {
                return Ok((!line.is_empty()).then_some(line));
            }
            if line.iter().rev().take_while(|byte| **byte == b'\\').count() % 2 == 1 {
                line.pop();
                continued = true;
            } else if !line.is_empty() || continued {
                return Ok(Some(line));
            }
        }
    }

    /// Appends the next line to `line`, without leading white space. A comment appends nothing. Returns
    /// `false` at the end of the input.
    fn natural_line(&mut self, line: &mut Vec<u8>, continued: bool) -> Result<bool, PropertiesError> {
        let mut before_text = true;
        let mut comment = false;
        let mut any = false;
        for byte in &mut self.input {
            let byte = byte.map_err(PropertiesError::Read)?;
            any = true;
            match byte {
                b'\n' => {
                    self.lines_read += 1;
                    return Ok(true);
                }
                b'\r' => {
                    self.lines_read += 1;
                    self.input.next_if(|next| matches!(next, Ok(b'\n')));
                    return Ok(true);
                }
                b' ' | b'\t' | b'\x0c' if before_text => {}
                b'#' | b'!' if before_text && !continued => {
                    before_text = false;
                    comment = true;
                }
                0 => return Err(corrupt(self.lines_read + 1, "zero byte")),
                _ => {
                    before_text = false;
                    if !comment {
                        if line.len() == MAX_LINE {
                            return Err(corrupt(self.lines_read + 1, "line too long"));
                        }
                        line.push(byte);
                    }
                }
            }
        }
        Ok(any)
    }

    fn unescaped(&self, text: &[u8]) -> Result<String, PropertiesError> {
        match self.encoding {
            TextEncoding::Latin1 => self.characters(text.len(), text.iter().map(|byte| char::from(*byte))),
            TextEncoding::Utf8 => {
                let text = std::str::from_utf8(text).map_err(|_| corrupt(self.entry_line, "invalid UTF-8"))?;
                self.characters(text.len(), text.chars())
            }
        }
    }

    /// Replaces the escapes in `text`, which has about `length` characters. One escape can be half of a
    /// surrogate pair.
    fn characters(&self, length: usize, mut text: impl Iterator<Item = char>) -> Result<String, PropertiesError> {
        let mut units = Vec::with_capacity(length);
        while let Some(character) = text.next() {
            let character = match character {
                '\\' => match text.next() {
                    Some('t') => '\t',
                    Some('n') => '\n',
                    Some('r') => '\r',
                    Some('f') => '\x0c',
                    Some('u') => {
                        let mut unit = 0;
                        for _ in 0..4 {
                            let digit = text.next().and_then(|digit| digit.to_digit(16));
                            let why = "`\\u` is not followed by four hexadecimal digits";
                            let digit = digit.ok_or(corrupt(self.entry_line, why))?;
                            unit = unit << 4 | digit as u16;
                        }
                        units.push(unit);
                        continue;
                    }
                    Some(other) => other,
                    None => break,
                },
                plain => plain,
            };
            units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
        }
        Ok(String::from_utf16_lossy(&units))
    }
}

fn corrupt(line: usize, why: &'static str) -> PropertiesError {
    PropertiesError::Corrupt { line, why }
}

impl<R: BufRead> Iterator for PropertiesReader<R> {
    type Item = Result<(String, String), PropertiesError>;

    /// Returns the next entry. Ends after the first error.
    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        let entry = self.entry().transpose();
        self.failed = matches!(entry, Some(Err(_)));
        entry
    }
}

/// Splits a logical line into key and value, both still escaped. The key ends at the first unescaped
/// `=`, `:` or white space.
fn split(line: &[u8]) -> (&[u8], &[u8]) {
    let blank = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\x0c');
    let mut escaped = false;
    let end = line.iter().position(|byte| {
        let ends = !escaped && (matches!(byte, b'=' | b':') || blank(byte));
        escaped = *byte == b'\\' && !escaped;
        ends
    });
    let (key, rest) = line.split_at_checked(end.unwrap_or(line.len())).unwrap_or((line, &[]));
    let skip = |rest: &'_ [u8]| rest.iter().take_while(|byte| blank(byte)).count();
    let mut start = skip(rest);
    if matches!(rest.get(start), Some(b'=' | b':')) {
        start += 1;
        start += skip(rest.get(start..).unwrap_or_default());
    }
    (key, rest.get(start..).unwrap_or_default())
}

/// Writes a key and `=`.
pub fn write_key(out: &mut impl Write, key: &str) -> io::Result<()> {
    for character in key.chars() {
        match character {
            ' ' => out.write_all(b"\\ ")?,
            _ => write_character(out, character)?,
        }
    }
    out.write_all(b"=")
}

/// Writes a value, or a later part of a value that does not begin with a space.
pub fn write_value(out: &mut impl Write, value: &str) -> io::Result<()> {
    let text = value.trim_start_matches(' ');
    for _ in text.len()..value.len() {
        out.write_all(b"\\ ")?;
    }
    text.chars().try_for_each(|character| write_character(out, character))
}

fn write_character(out: &mut impl Write, character: char) -> io::Result<()> {
    match character {
        '\t' => out.write_all(b"\\t"),
        '\n' => out.write_all(b"\\n"),
        '\r' => out.write_all(b"\\r"),
        '\x0c' => out.write_all(b"\\f"),
        '\\' | '=' | ':' | '#' | '!' => write!(out, "\\{character}"),
        ' '..='~' => out.write_all(&[character as u8]),
        _ => {
            let mut units = [0; 2];
            character
                .encode_utf16(&mut units)
                .iter()
                .try_for_each(|unit| write!(out, "\\u{unit:04X}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(text: &[u8]) -> Vec<(String, String)> {
        PropertiesReader::new(text).collect::<Result<_, _>>().unwrap()
    }

    fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
        let own = |text: &str| text.to_owned();
        expected.iter().map(|(key, value)| (own(key), own(value))).collect()
    }

    fn written(key: &str, value: &str) -> Vec<u8> {
        let mut text = Vec::new();
        write_key(&mut text, key).unwrap();
        write_value(&mut text, value).unwrap();
        text.push(b'\n');
        text
    }

    #[test]
    fn reads_the_output_of_java_store() {
        // As written by `Properties.store` of JDK 17.
        let text = b"#Dubbo Registry Cache\n#Tue Nov 25 10:00:00 UTC 2025\ng/com.a.B\\:1.0.0=dubbo\\://h\\:1/com.a.B?a\\=b&c\\=\\u4E2D\\uD83D\\uDE00 empty\\://h/com.a.B?category\\=routers\n";
        assert_eq!(
            read(text),
            pairs(&[(
                "g/com.a.B:1.0.0",
                "dubbo://h:1/com.a.B?a=b&c=\u{4e2d}\u{1f600} empty://h/com.a.B?category=routers"
            )])
        );
    }

    #[test]
    fn reads_everything_that_java_load_accepts() {
        let text = b"! a comment \\\na=1\r\n  b : 2\rc 3\n\n   \t\nd\ne = \\\n   4, \\\r\n   5\nf\\ g\\=h=\\ i\nj=k\\\\\nl=\\tm\\z\xe9\n=n\no=p\\";
        let expected = pairs(&[
            ("a", "1"),
            ("b", "2"),
            ("c", "3"),
            ("d", ""),
            ("e", "4, 5"),
            ("f g=h", " i"),
            ("j", "k\\"),
            ("l", "\tmz\u{e9}"),
            ("", "n"),
            ("o", "p"),
        ]);
        assert_eq!(read(text), expected);
    }

    #[test]
    fn an_invalid_text_is_reported_with_its_line() {
        let corrupt = |text: &[u8]| match PropertiesReader::new(text).find_map(Result::err) {
            Some(PropertiesError::Corrupt { line, .. }) => line,
            other => panic!("{other:?}"),
        };
        assert_eq!(corrupt(b"a=1\nb=\\u12G4\n"), 2);
        assert_eq!(corrupt(b"a=\\u12"), 1);
        assert_eq!(corrupt(b"a=1\nb=\\u12"), 2);
        assert_eq!(corrupt(b"a=1\n\nb=\x00"), 3);
        assert_eq!(corrupt(b"PK\x03\x04\x00\x00"), 1);
    }

    #[test]
    fn strings_are_utf_8_and_files_are_latin_1() {
        let text = "a=\u{e9}\u{1f600}\\\u{4e2d}\\u4E2D";
        let character = PropertiesReader::of_text(text).collect::<Result<Vec<_>, _>>().unwrap();
        assert_eq!(character, pairs(&[("a", "\u{e9}\u{1f600}\u{4e2d}\u{4e2d}")]));
        assert_eq!(read("a=\u{e9}".as_bytes()), pairs(&[("a", "\u{c3}\u{a9}")]));
    }

    #[test]
    fn the_line_of_an_entry_is_its_first_line() {
        let mut entries = PropertiesReader::of_text("# a comment\n\na=1\nb=2,\\\n  3\r\n\r\nc=4");
        let mut lines = Vec::new();
        while let Some(entry) = entries.next() {
            lines.push((entry.unwrap().0, entries.line()));
        }
        assert_eq!(lines, [("a".to_owned(), 3), ("b".to_owned(), 4), ("c".to_owned(), 7)]);
    }

    #[test]
    fn writes_like_java() {
        assert_eq!(
            written("g/com.a.B:1 0", " x=1:2#3!4\\5\u{e9}\u{1f600}\t y"),
            b"g/com.a.B\\:1\\ 0=\\ x\\=1\\:2\\#3\\!4\\\\5\\u00E9\\uD83D\\uDE00\\t y\n"
        );
    }

    proptest! {
        #[test]
        fn written_entries_are_read_back(key in any::<String>(), value in any::<String>()) {
            prop_assume!(!key.contains('\0') && !value.contains('\0'));
            // `load` reads a line that contains only `=` as an empty key.
            prop_assert_eq!(read(&written(&key, &value)), vec![(key, value)]);
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(text in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = PropertiesReader::new(&text[..]).count();
        }

        #[test]
        fn arbitrary_delimiters_do_not_panic(text in "[ab=: \\\\\n\r#!u0-9\t]{0,60}") {
            for entry in PropertiesReader::new(text.as_bytes()).flatten() {
                prop_assert_eq!(read(&written(&entry.0, &entry.1)), vec![entry]);
            }
        }
    }
}
