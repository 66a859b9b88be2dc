//! Text comparisons of rules, compiled once (`StringMatch`).
//!
//! An invalid or unsupported regular expression is reported as a problem, and matches nothing.

use std::sync::Arc;

use orana_core::rule::{RuleRegex, TextMatch};

use crate::work_budget::spend;

/// The size of one state of a compiled expression, each of which may be visited for each byte of a text.
const REGEX_STATE_BYTES: usize = 32;

/// A compiled comparison.
#[derive(Clone, Debug)]
pub(crate) enum TextPattern {
    /// Equal to the text.
    Exact(Arc<str>),
    /// Starts with the text.
    Prefix(Arc<str>),
    /// Matches as a whole.
    Regex(Box<RuleRegex>),
    /// Present, possibly empty.
    Present,
    /// Absent or empty.
    Empty,
    /// Present and not empty.
    NotEmpty,
    /// An invalid pattern with the reason; matches nothing.
    Invalid(Arc<str>),
}

impl TextPattern {
    /// Compiles the comparison of a rule.
    pub(crate) fn new(rule: &TextMatch) -> TextPattern {
        match rule {
            TextMatch::Exact(text) => TextPattern::Exact(Arc::clone(text)),
            TextMatch::Prefix(text) => TextPattern::Prefix(Arc::clone(text)),
            TextMatch::Regex(text) => match RuleRegex::new(text) {
                Ok(regex) => {
                    spend(regex.bytes());
                    TextPattern::Regex(Box::new(regex))
                }
                Err(reason) => TextPattern::Invalid(format!("regular expression `{text}`: {reason}").into()),
            },
            TextMatch::Wildcard(text) if &**text == "*" => TextPattern::Present,
            TextMatch::Wildcard(text) => TextPattern::Exact(Arc::clone(text)),
            TextMatch::Empty => TextPattern::Empty,
            TextMatch::NotEmpty => TextPattern::NotEmpty,
        }
    }

    /// Returns true if `text` matches. `None` stands for an absent text.
    pub(crate) fn matches(&self, text: Option<&str>) -> bool {
        let work_per_byte = match self {
            TextPattern::Regex(regex) => regex.bytes() / REGEX_STATE_BYTES,
            _ => 0,
        };
        if !spend(2 + work_per_byte.saturating_mul(text.map_or(0, str::len))) {
            return false;
        }
        match (self, text) {
            (TextPattern::Exact(expected), Some(text)) => **expected == *text,
            (TextPattern::Prefix(prefix), Some(text)) => text.starts_with(&**prefix),
            (TextPattern::Regex(regex), Some(text)) => regex.matches(text),
            (TextPattern::Present, text) => text.is_some(),
            (TextPattern::Empty, text) => text.is_none_or(str::is_empty),
            (TextPattern::NotEmpty, text) => text.is_some_and(|text| !text.is_empty()),
            (TextPattern::Invalid(_), _) | (_, None) => false,
        }
    }

    /// The reason why the pattern is invalid.
    pub(crate) fn problem(&self) -> Option<&str> {
        match self {
            TextPattern::Invalid(reason) => Some(reason),
            _ => None,
        }
    }
}

/// Returns true if `text` matches `pattern`, in which only the last `*` is a wildcard. The parts before
/// and after it may overlap in `text`. An empty text only matches an empty pattern or a lone `*`
/// (`UrlUtils.isMatchGlobPattern`).
pub(crate) fn matches_glob(pattern: &str, text: &str) -> bool {
    if pattern == "*" {
        return true;
    }
    if pattern.is_empty() || text.is_empty() {
        return pattern.is_empty() && text.is_empty();
    }
    spend(pattern.len() / 16);
    match pattern.rsplit_once('*') {
        Some((beginning, end)) => text.starts_with(beginning) && text.ends_with(end),
        None => pattern == text,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matches(rule: TextMatch, text: &str) -> bool {
        TextPattern::new(&rule).matches(Some(text))
    }

    fn regex(pattern: &str) -> TextMatch {
        TextMatch::Regex(pattern.into())
    }

    #[test]
    fn each_comparison_matches_what_its_name_says() {
        assert!(matches(TextMatch::Exact("ab".into()), "ab") && !matches(TextMatch::Exact("ab".into()), "abc"));
        assert!(matches(TextMatch::Prefix("ab".into()), "abc") && !matches(TextMatch::Prefix("ab".into()), "xab"));
        assert!(matches(TextMatch::Wildcard("*".into()), "") && matches(TextMatch::Wildcard("a".into()), "a"));
        // Only a lone star is a wildcard here.
        assert!(!matches(TextMatch::Wildcard("a*".into()), "ab") && matches(TextMatch::Wildcard("a*".into()), "a*"));
        assert!(matches(TextMatch::Empty, "") && !matches(TextMatch::Empty, "a"));
        assert!(matches(TextMatch::NotEmpty, "a") && !matches(TextMatch::NotEmpty, ""));
    }

    #[test]
    fn an_absent_text_matches_only_empty() {
        let absent = |rule| TextPattern::new(&rule).matches(None);
        assert!(absent(TextMatch::Empty));
        for rule in [
            TextMatch::Exact("".into()),
            TextMatch::Prefix("".into()),
            TextMatch::Wildcard("*".into()),
            TextMatch::NotEmpty,
            regex(".*"),
        ] {
            assert!(!absent(rule.clone()), "{rule:?}");
        }
    }

    #[test]
    fn a_regular_expression_must_match_the_whole_text() {
        assert!(matches(regex("a|ab"), "ab") && matches(regex("ab.*"), "abc"));
        assert!(!matches(regex("b"), "abc") && !matches(regex("a|b"), "ab") && !matches(regex("a"), "a\n"));
        assert!(matches(regex("^(?i)shop-[0-9]+$"), "SHOP-12"));
    }

    #[test]
    fn only_the_last_star_of_a_pattern_is_a_wildcard() {
        for (pattern, text, expected) in [
            ("*", "", true),
            ("find*", "findAll", true),
            ("find*", "refindAll", false),
            ("*All", "findAll", true),
            ("*:20880", "10.0.0.1:20880", true),
            ("get*All", "getAll", true),
            ("get*All", "getNone", false),
            ("aa*aa", "aaa", true),
            ("a*b*", "axb", false),
            ("a*b*", "a*bc", true),
            ("192.168.*", "192.168.3.4", true),
            ("a", "a", true),
            ("a", "A", false),
            ("", "", true),
            ("", "a", false),
            ("a", "", false),
            ("a*", "", false),
        ] {
            assert_eq!(matches_glob(pattern, text), expected, "{pattern} on {text}");
        }
    }

    #[test]
    fn an_invalid_regular_expression_matches_nothing_and_has_a_reason() {
        for text in ["(", "a)(b", "*", r"(?=a)a", r"(a)\1", "[z-a]", r"\p{Nobody}"] {
            let pattern = TextPattern::new(&regex(text));
            let problem = pattern.problem().unwrap_or_else(|| panic!("`{text}` was accepted"));
            assert!(problem.contains(text) && problem.len() > text.len() + 25, "{problem}");
            assert!(!problem.contains('\n'), "{problem}");
            assert!(!pattern.matches(Some("a")) && !pattern.matches(None));
        }
        assert_eq!(TextPattern::new(&regex("a+")).problem(), None);
    }

    #[test]
    fn an_expression_that_needs_too_much_memory_is_rejected() {
        for text in [
            "(((a{100}){100}){100}){100}",
            r"\w{1000}{1000}",
            &format!("{}a{}", "(".repeat(400), ")".repeat(400)),
        ] {
            assert!(TextPattern::new(&regex(text)).problem().is_some(), "{text}");
        }
    }

    /// A matcher that backtracks would never end.
    #[test]
    fn an_expression_with_exponential_backtracking_elsewhere_ends() {
        let long = "a".repeat(10_000) + "!";
        for text in ["(a+)+", "(a*)*b", "(a|aa)+", "(.*a){10}x"] {
            assert!(!matches(regex(text), &long), "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_expression_panics(text in "[a-c()*+?|\\[\\]{}0-9^$.\\\\-]{0,30}", input in "[a-c]{0,10}") {
            TextPattern::new(&regex(&text)).matches(Some(&input));
        }
    }
}
