//! The words of a search.

use orana_access::matches_wildcards;

const MAX_BYTES: usize = 500;
const MAX_WORDS: usize = 8;
const WILDCARDS: [char; 2] = ['*', '?'];

/// Words that must all occur, in any case. Only `*` and `?` are special.
pub(crate) struct SearchWords(Vec<String>);

impl SearchWords {
    /// Without a text, everything matches.
    pub(crate) fn new(text: Option<&str>) -> SearchWords {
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

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn occur_in(&self, text: &str) -> bool {
        self.0.is_empty() || self.occur_in_lowercase(&text.to_lowercase())
    }

    fn occur_in_lowercase(&self, text: &str) -> bool {
        self.0.iter().all(|word| {
            // The search for the parts is much faster, and excludes most texts.
            let has_parts = word.split(WILDCARDS).all(|part| text.contains(part));
            has_parts && (!word.starts_with('*') || matches_wildcards(word, text))
        })
    }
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
            ("org.+", false),
        ] {
            assert_eq!(
                SearchWords::new(Some(words)).occur_in("org.example.Stock"),
                expected,
                "{words}"
            );
        }
    }
}
