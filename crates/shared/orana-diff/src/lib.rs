//! Line diffs and three-way merges of config content, for the API, the console and the CLI.
//!
//! The algorithms of `similar` are generic, so every crate that calls them compiles them again. This is the only crate
//! that does.

use std::time::Duration;

use similar::{DiffableStr, MergeResolution, TextDiff, TextMerge};

/// After this time, a diff is still correct but may not be the shortest one.
const DIFF_TIMEOUT: Duration = Duration::from_millis(100);
/// The search needs tens of bytes for each line, however short. With more lines, all changes become one hunk.
const MAX_COMPARED_LINES: usize = 500_000;

/// A run of lines in the result of a [`merge`].
#[derive(Debug, PartialEq, Eq)]
pub enum MergedPart {
    /// At most one side changed these lines, or both made the same change.
    Agreed(String),
    /// The two sides made different changes.
    Conflict(Conflict),
}

/// Lines that both sides of a [`merge`] changed.
#[derive(Debug, PartialEq, Eq)]
pub struct Conflict {
    /// Where the conflict starts in the published content, counting from 1.
    pub line: usize,
    /// The published lines, with their line endings.
    pub published: String,
    /// The edited lines, with their line endings.
    pub edited: String,
}

/// The hunks of a unified diff, as the API returns them; empty if the inputs are equal. The search for the shortest
/// diff stops after 100 ms, so a server can call this with untrusted content.
pub fn unified_diff(old: &str, new: &str) -> String {
    let line_ends = old
        .bytes()
        .chain(new.bytes())
        .filter(|byte| matches!(byte, b'\n' | b'\r'));
    if line_ends.count() > MAX_COMPARED_LINES {
        return single_hunk(old, new);
    }
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(old, new);
    diff.unified_diff().missing_newline_hint(false).to_string()
}

/// Replaces everything between the first and the last changed line. It needs no memory besides its result.
fn single_hunk(old: &str, new: &str) -> String {
    fn lines(content: &str) -> impl DoubleEndedIterator<Item = &str> {
        content.split_inclusive('\n')
    }
    fn equal_bytes<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> usize {
        pairs
            .take_while(|(old, new)| old == new)
            .map(|(line, _)| line.len())
            .sum()
    }
    if old == new {
        return String::new();
    }
    let start = equal_bytes(lines(old).zip(lines(new)));
    let skipped = lines(&old[..start]).count();
    let [old, new] = [old, new].map(|content| &content[start..]);
    let end = equal_bytes(lines(old).rev().zip(lines(new).rev()));
    let [old, new] = [old, new].map(|content| &content[..content.len() - end]);
    let range = |content: &str| match lines(content).count() {
        0 => format!("{skipped},0"),
        count => format!("{},{count}", skipped + 1),
    };
    let mut hunk = format!("@@ -{} +{} @@\n", range(old), range(new));
    for (sign, content) in [("-", old), ("+", new)] {
        for line in lines(content) {
            hunk.extend([sign, line.strip_suffix('\n').unwrap_or(line), "\n"]);
        }
    }
    hunk
}

/// A diff as `diff -u` prints it, including the note about a missing final newline; empty if the inputs are equal.
/// `labels` name the old and the new side in the header. There is no time limit.
pub fn patch(old: &str, new: &str, labels: Option<[&str; 2]>) -> String {
    let diff = TextDiff::configure().diff_lines(old, new);
    let mut unified = diff.unified_diff();
    if let Some([old_label, new_label]) = labels {
        unified.header(old_label, new_label);
    }
    unified.to_string()
}

/// Merges two changes to `base`. There is no time limit, so the caller must bound the size of the inputs.
pub fn merge(base: &str, edited: &str, published: &str) -> Vec<MergedPart> {
    let merged = TextMerge::from_lines(base, edited, published);
    let mut parts = Vec::new();
    for region in merged.regions() {
        let edited: String = region
            .ours_range()
            .filter_map(|index| merged.ours_line(index))
            .collect();
        let published: String = region
            .theirs_range()
            .filter_map(|index| merged.theirs_line(index))
            .collect();
        parts.push(match region.resolution() {
            MergeResolution::Conflict => MergedPart::Conflict(Conflict {
                line: region.theirs_range().start + 1,
                published,
                edited,
            }),
            MergeResolution::Theirs => MergedPart::Agreed(published),
            _ => MergedPart::Agreed(edited),
        });
    }
    parts
}

/// Splits content after each LF, CR LF or lone CR, as the diffs do. The lines keep their endings.
pub fn split_lines(content: &str) -> Vec<&str> {
    content.tokenize_lines()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_patch_has_a_header_and_notes_a_missing_newline() {
        assert_eq!(unified_diff("a\n", "b"), "@@ -1 +1 @@\n-a\n+b\n");
        assert_eq!(
            patch("a\n", "b", Some(["old", "new"])),
            "--- old\n+++ new\n@@ -1 +1 @@\n-a\n+b\n\\ No newline at end of file\n"
        );
    }

    #[test]
    fn equal_inputs_have_an_empty_diff() {
        assert_eq!(unified_diff("a", "a"), "");
        assert_eq!(patch("a", "a", Some(["old", "new"])), "");
    }

    #[test]
    fn contents_with_very_many_lines_get_one_hunk() {
        let blank = "\n".repeat(MAX_COMPARED_LINES);
        for (old, new, hunk) in [
            ("a\nb\nc\n", "a\nb\nc\n", ""),
            ("a\nb\nc\n", "a\nx\nc\n", "@@ -2,1 +2,1 @@\n-b\n+x\n"),
            ("a\nc\n", "a\nb\nc\n", "@@ -1,0 +2,1 @@\n+b\n"),
            ("a\nb\nc\n", "x\nb\ny\n", "@@ -1,3 +1,3 @@\n-a\n-b\n-c\n+x\n+b\n+y\n"),
        ] {
            assert_eq!(unified_diff(&format!("{old}{blank}"), &format!("{new}{blank}")), hunk);
        }
    }
}
