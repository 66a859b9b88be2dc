//! Browsers change each line end of a text area, to CR LF in a form and to LF in a script. That must not change a
//! configuration, so the lines get their earlier ends back.

use std::collections::{HashMap, VecDeque};

use orana_diff::split_lines;

fn split_end(line: &str) -> (&str, &str) {
    line.split_at(line.trim_end_matches(['\r', '\n']).len())
}

/// A line that `original` has too ends as it does there. Other lines end as most lines of `original` do.
pub(super) fn restore_line_endings(edited: &str, original: &str) -> String {
    let mut ends = HashMap::<&str, VecDeque<&str>>::new();
    for (content, end) in split_lines(original).into_iter().map(split_end) {
        if !end.is_empty() {
            ends.entry(content).or_default().push_back(end);
        }
    }
    let is_from_windows = 2 * original.matches("\r\n").count() > original.matches('\n').count();
    let usual = if is_from_windows { "\r\n" } else { "\n" };
    let mut restored = String::with_capacity(edited.len());
    for (content, end) in split_lines(edited).into_iter().map(split_end) {
        restored.push_str(content);
        if !end.is_empty() {
            restored.push_str(ends.get_mut(content).and_then(VecDeque::pop_front).unwrap_or(usual));
        }
    }
    restored
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_user_has_typed_changes() {
        for (edited, original, expected) in [
            ("a\r\nb\r\n", "", "a\nb\n"),
            ("a\r\nx\r\nb", "a\nb", "a\nx\nb"),
            ("a\nx\nb\n", "a\r\nb\r\n", "a\r\nx\r\nb\r\n"),
            ("\r\na\r\na\r\nb\r\nc", "\na\r\na\nb\rc", "\na\r\na\nb\rc"),
        ] {
            assert_eq!(restore_line_endings(edited, original), expected, "{edited:?}");
        }
    }
}
