//! Two texts side by side, with their differences marked.

use askama::Template;
use askama::filters::HtmlSafe;

use crate::html::Html;
use crate::request::PageRequest;

/// A browser needs seconds for a longer table.
const MAX_ROWS: usize = 2_000;

#[derive(Template)]
#[template(path = "ui/diff.html")]
struct DiffTemplate<'a> {
    request: &'a PageRequest,
    old_title: Html,
    new_title: Html,
    rows: Vec<DiffRow<'a>>,
    hidden_rows: usize,
    is_card: bool,
}

#[derive(Debug, Default, PartialEq)]
struct DiffRow<'a> {
    /// The number of unchanged lines that are left out before it.
    folded: usize,
    is_changed: bool,
    old: Option<DiffLine<'a>>,
    new: Option<DiffLine<'a>>,
}

/// A line in three parts. The middle one differs from the other side.
#[derive(Debug, PartialEq)]
struct DiffLine<'a> {
    number: usize,
    start: &'a str,
    marked: &'a str,
    end: &'a str,
}

impl<'a> DiffLine<'a> {
    /// Takes the next number of its side.
    fn new(last_number: &mut usize, text: &'a str) -> DiffLine<'a> {
        *last_number += 1;
        DiffLine {
            number: *last_number,
            start: text,
            marked: "",
            end: "",
        }
    }

    /// The lengths are in bytes.
    fn mark_between(&mut self, start_length: usize, end_length: usize) {
        let (start, rest) = self.start.split_at(start_length);
        self.start = start;
        (self.marked, self.end) = rest.split_at(rest.len() - end_length);
    }
}

/// The bytes of the equal characters with which both begin.
fn common_length(one: impl Iterator<Item = char>, other: impl Iterator<Item = char>) -> usize {
    let equal = one.zip(other).take_while(|(one, other)| one == other);
    equal.map(|(letter, _)| letter.len_utf8()).sum()
}

/// Marks whole words, so that `20` and `30` do not differ in one digit.
fn mark_difference(old: &mut DiffLine<'_>, new: &mut DiffLine<'_>) {
    let is_in_word = |letter: char| letter.is_ascii_alphanumeric();
    let (start, _) = old.start.split_at(common_length(old.start.chars(), new.start.chars()));
    let start_length = start.trim_end_matches(is_in_word).len();
    let (_, old_rest) = old.start.split_at(start_length);
    let (_, new_rest) = new.start.split_at(start_length);
    let (_, end) = old_rest.split_at(old_rest.len() - common_length(old_rest.chars().rev(), new_rest.chars().rev()));
    let end_length = end.trim_start_matches(is_in_word).len();
    old.mark_between(start_length, end_length);
    new.mark_between(start_length, end_length);
}

/// The number of lines before a hunk, from a range of its header such as `-12,3`.
fn lines_before(range: Option<&str>) -> usize {
    let range = range.unwrap_or_default().trim_start_matches(['-', '+']);
    let (first, length) = range.split_once(',').unwrap_or((range, "1"));
    let first: usize = first.parse().unwrap_or_default();
    if length == "0" { first } else { first.saturating_sub(1) }
}

/// Puts each added line beside the removed line that it follows.
fn side_by_side(unified: &str) -> Vec<DiffRow<'_>> {
    let mut rows: Vec<DiffRow<'_>> = Vec::new();
    let mut old_number = 0;
    let mut new_number = 0;
    let mut folded = 0;
    // The position of the first removed line that has no partner yet.
    let mut unpaired = 0;
    // The lines of a text can end with any of these.
    for line in unified.split(['\n', '\r']) {
        let mut row = DiffRow::default();
        match line.split_at_checked(1) {
            Some(("@", header)) => {
                let mut ranges = header.split(' ').skip(1);
                let hunk_start = lines_before(ranges.next());
                folded = hunk_start.saturating_sub(old_number);
                old_number = hunk_start;
                new_number = lines_before(ranges.next());
                unpaired = rows.len();
                continue;
            }
            Some(("-", text)) => {
                row.is_changed = true;
                row.old = Some(DiffLine::new(&mut old_number, text));
            }
            Some(("+", text)) => {
                let mut added = DiffLine::new(&mut new_number, text);
                let partner = rows.get_mut(unpaired);
                unpaired += 1;
                if let Some(DiffRow {
                    old: Some(old), new, ..
                }) = partner
                {
                    mark_difference(old, &mut added);
                    *new = Some(added);
                    continue;
                }
                row.is_changed = true;
                row.new = Some(added);
            }
            Some((" ", text)) => {
                row.old = Some(DiffLine::new(&mut old_number, text));
                row.new = Some(DiffLine::new(&mut new_number, text));
                unpaired = rows.len() + 1;
            }
            _ => continue,
        }
        row.folded = std::mem::take(&mut folded);
        rows.push(row);
    }
    rows
}

impl<'a> DiffTemplate<'a> {
    fn new(request: &'a PageRequest, unified: &'a str, old_title: Html, new_title: Html) -> DiffTemplate<'a> {
        let mut rows = side_by_side(unified);
        let hidden_rows = rows.len().saturating_sub(MAX_ROWS);
        rows.truncate(MAX_ROWS);
        DiffTemplate {
            request,
            old_title,
            new_title,
            rows,
            hidden_rows,
            is_card: false,
        }
    }
}

impl PageRequest {
    /// A card with a difference in the unified format, as the API gives it.
    pub(crate) fn diff(&self, unified: &str, old_title: impl HtmlSafe, new_title: impl HtmlSafe) -> Html {
        let mut template = DiffTemplate::new(self, unified, Html::keep(old_title), Html::keep(new_title));
        template.is_card = true;
        Html::of(&template)
    }

    /// The same for a card that has its own header.
    pub(crate) fn diff_table(&self, unified: &str, old_title: impl HtmlSafe, new_title: impl HtmlSafe) -> Html {
        Html::of(&DiffTemplate::new(
            self,
            unified,
            Html::keep(old_title),
            Html::keep(new_title),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(old: &str, new: &str) -> Vec<String> {
        let side = |line: &Option<DiffLine<'_>>| match line {
            Some(line) => format!("{} {}[{}]{}", line.number, line.start, line.marked, line.end),
            None => "-".to_owned(),
        };
        let unified = orana_diff::unified_diff(old, new);
        let rows = side_by_side(&unified);
        rows.iter()
            .map(|row| format!("{} | {} | {}", row.folded, side(&row.old), side(&row.new)))
            .collect()
    }

    #[test]
    fn changed_lines_are_paired_and_their_words_are_marked() {
        let rows = shown(
            "a\nb\nc\nd\ne\nsize: 20 件\nz",
            "a\nb\nc\nd\ne\nsize: 30 件\nnew\nmore\nz",
        );
        assert_eq!(rows[0], "2 | 3 c[] | 3 c[]");
        let changed = [
            "0 | 6 size: [20] 件 | 6 size: [30] 件",
            "0 | - | 7 new[]",
            "0 | - | 8 more[]",
            "0 | 7 z[] | 9 z[]",
        ];
        assert_eq!(rows[3..], changed);
    }

    #[test]
    fn a_side_can_be_empty_and_a_line_can_look_like_a_header() {
        assert_eq!(shown("", "@@ -1\r\n"), ["0 | - | 1 @@ -1[]"]);
        assert_eq!(shown("--\n\n", ""), ["0 | 1 --[] | -", "0 | 2 [] | -"]);
        assert_eq!(shown("aa\n", "aaa\n"), ["0 | 1 [aa] | 1 [aaa]"]);
    }
}
