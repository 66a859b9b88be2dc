//! Line diffs and three-way merges of config content, for the API, the console and the CLI.
//!
//! The algorithms of `similar` are generic, so every crate that calls them compiles them again. This is the only crate
//! that does.

use std::time::Duration;

use similar::{DiffableStr, MergeResolution, TextDiff, TextMerge};

/// After this time, a diff is still correct but may not be the shortest one.
const DIFF_TIMEOUT: Duration = Duration::from_millis(100);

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
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(old, new);
    diff.unified_diff().missing_newline_hint(false).to_string()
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
}
