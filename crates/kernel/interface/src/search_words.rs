//! The words of a search.

use orana_access::matches_wildcards;

const MAX_BYTES: usize = 500;
const MAX_WORDS: usize = 8;
/// An exact match of `?` can compare each letter of the word with each of the text. Beyond this, `?` is like `*`.
const MAX_MATCH_STEPS: usize = 4 << 20;
const WILDCARDS: [char; 2] = ['*', '?'];

/// Words that must all occur, in any case. Only `*` and `?` are special.
pub struct SearchWords(Vec<String>);

impl SearchWords {
    /// Without a text, everything matches.
    pub fn new(text: Option<&str>) -> SearchWords {
        let text = text.unwrap_or_default();
        let (text, _) = text.split_at(text.floor_char_boundary(MAX_BYTES));
        let pattern = |word: String| {
            if word.contains(WILDCARDS) {
                format!("*{word}*")
            } else {
                word
            }
        };
        let words = text.split_whitespace().take(MAX_WORDS).map(str::to_lowercase);
        SearchWords(words.map(pattern).collect())
    }

    /// Whether the search has no words, and so matches everything.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the text contains all words.
    pub fn occur_in(&self, text: &str) -> bool {
        self.0.is_empty() || self.occur_in_lowercase(&text.to_lowercase())
    }

    fn occur_in_lowercase(&self, text: &str) -> bool {
        self.0.iter().all(|word| occurs(word, text))
    }
}

/// Takes a time that is linear in the text, or at most [`MAX_MATCH_STEPS`] more.
fn occurs(word: &str, text: &str) -> bool {
    let mut rest = text;
    for part in word.split(WILDCARDS) {
        let Some((_, after)) = rest.split_once(part) else {
            return false;
        };
        rest = after;
    }
    let is_affordable = word.len().saturating_mul(text.len()) <= MAX_MATCH_STEPS;
    if word.contains('?') && is_affordable {
        return matches_wildcards(word, text);
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_words_must_occur() {
        for (words, expected) in [
            ("", true),
            ("STOCK org", true),
            ("stock price", false),
            ("org*stock", true),
            ("stock*org", false),
            ("st?ck", true),
            ("s?ck", false),
            ("org.+", false),
        ] {
            assert_eq!(
                SearchWords::new(Some(words)).occur_in("org.example.Stock"),
                expected,
                "{words}"
            );
        }
    }

    #[test]
    fn a_question_mark_is_not_matched_letter_by_letter_in_a_huge_text() {
        let words = SearchWords::new(Some("a?z"));
        assert!(!words.occur_in("a--z"));
        assert!(words.occur_in(&format!("a{}z", "-".repeat(MAX_MATCH_STEPS))));
        assert!(!words.occur_in(&format!("z{}a", "-".repeat(MAX_MATCH_STEPS))));
    }
}
