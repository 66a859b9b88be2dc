//! What PostgreSQL scripts write differently from MySQL's: quoting, and the rows of `COPY`. Knows nothing about the
//! tables of Nacos.

/// Statements that no MySQL script starts in this way. The first three are from `pg_dump`, the others from tools such
/// as Navicat and DBeaver.
const TELLTALE_STARTS: [&str; 6] = [
    "\\",
    "SET standard_conforming_strings",
    "COPY ",
    "CREATE TABLE \"",
    "INSERT INTO \"",
    "INSERT INTO public.",
];

/// The lines between a `COPY … FROM stdin;` and its `\.`.
#[derive(Clone, Copy)]
pub(super) struct CopyRows<'a> {
    /// The line of the file that has the first row.
    first_line: usize,
    text: &'a [u8],
}

impl<'a> CopyRows<'a> {
    /// Splits what follows the semicolon on `line` into the rows and the rest of the script. `None` if `\.` is missing.
    pub(super) fn split_off(script: &'a [u8], line: usize) -> Option<(CopyRows<'a>, &'a [u8])> {
        let mut lines = script.split_inclusive(|byte| *byte == b'\n');
        let start = lines.next()?.len();
        let mut end = start;
        for row in lines {
            if without_line_break(row) == br"\." {
                let rows = CopyRows {
                    first_line: line + 1,
                    text: script.get(start..end)?,
                };
                return Some((rows, script.get(end + row.len()..)?));
            }
            end += row.len();
        }
        None
    }

    /// Each row with its line. A row yields its decoded values.
    pub(super) fn iter(self) -> impl Iterator<Item = (usize, impl Iterator<Item = Vec<u8>>)> {
        let rows = self.text.split_inclusive(|byte| *byte == b'\n');
        let values = rows.map(|row| {
            without_line_break(row)
                .split(|byte| *byte == b'\t')
                .map(decode_copy_value)
        });
        (self.first_line..).zip(values)
    }
}

/// Whether a statement that starts like this shows that the script is for PostgreSQL.
pub(super) fn is_telltale(statement: &[u8]) -> bool {
    TELLTALE_STARTS.iter().any(|start| {
        let actual = statement.get(..start.len());
        actual.is_some_and(|actual| actual.eq_ignore_ascii_case(start.as_bytes()))
    })
}

/// Whether the file is in the custom or the tar format of `pg_dump`.
pub(super) fn is_archive(file: &[u8]) -> bool {
    file.starts_with(b"PGDMP") || file.starts_with(b"toc.dat\0")
}

/// The `$TAG$` that `script` starts with, if any. Such quotes enclose the bodies of functions.
pub(super) fn dollar_quote(script: &[u8]) -> Option<&[u8]> {
    let tag = script.strip_prefix(b"$")?;
    let length = tag
        .iter()
        .position(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_')?;
    script.get(..length + 2).filter(|quote| quote.ends_with(b"$"))
}

/// A carriage return in a value is escaped, so a bare one comes from Windows line endings.
fn without_line_break(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// Follows "Text Format" in the manual of `COPY`, without the numeric escapes, which `COPY TO` never writes. `NULL` is
/// empty, as in [`super::statement::SqlValue`].
fn decode_copy_value(field: &[u8]) -> Vec<u8> {
    if field == br"\N" {
        return Vec::new();
    }
    let mut value = Vec::with_capacity(field.len());
    let mut bytes = field.iter().copied();
    while let Some(byte) = bytes.next() {
        let escaped = if byte == b'\\' { bytes.next() } else { None };
        value.push(match escaped {
            Some(b'b') => 0x08,
            Some(b'f') => 0x0c,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'v') => 0x0b,
            other => other.unwrap_or(byte),
        });
    }
    value
}
