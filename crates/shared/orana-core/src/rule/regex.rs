//! The regular expressions of rules, which anyone who may write a rule can choose.
//!
//! As in Java, `\d`, `\s`, `\w`, `\b` and `(?i)` know only ASCII. That also keeps compiling cheap: with Unicode, a pattern
//! of a few bytes can take milliseconds and hundreds of kilobytes. Matching takes linear time, so look-around and back
//! references are not supported. Neither are classes such as `\p{L}`.

use regex_lite::{Regex, RegexBuilder};

/// The size limits that are tried in turn, in bytes. The library does not report a size, so the first limit that
/// suffices stands for it.
const SIZE_LIMITS: [usize; 4] = [512, 2 << 10, 8 << 10, RuleRegex::MAX_BYTES];

/// A compiled expression that must match a whole text (`String.matches`).
#[derive(Clone, Debug)]
pub struct RuleRegex {
    regex: Regex,
    bytes: usize,
}

impl RuleRegex {
    /// The largest compiled size of one expression, apart from its capture groups.
    pub const MAX_BYTES: usize = 32 << 10;

    /// Compiles an expression.
    ///
    /// # Errors
    /// The reason why the expression is invalid, unsupported or too large.
    pub fn new(pattern: &str) -> Result<RuleRegex, String> {
        // Compile the pattern alone first: `a)(b` only becomes valid inside the group below.
        compile(pattern, RuleRegex::MAX_BYTES)?;
        let whole = format!(r"\A(?:{pattern})\z");
        let mut reason = String::new();
        for limit in SIZE_LIMITS {
            match compile(&whole, limit) {
                Ok(regex) => {
                    // Matching keeps a position for each group in each state.
                    let bytes = limit * regex.captures_len();
                    return Ok(RuleRegex { regex, bytes });
                }
                Err(error) => reason = error,
            }
        }
        Err(reason)
    }

    /// Whether the whole text matches. The time is proportional to [`RuleRegex::bytes`] and to the length of the text.
    pub fn matches(&self, text: &str) -> bool {
        self.regex.is_match(text)
    }

    /// An estimate of its memory, including what matching needs.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

fn compile(pattern: &str, size_limit: usize) -> Result<Regex, String> {
    let mut builder = RegexBuilder::new(pattern);
    let compiled = builder.size_limit(size_limit).nest_limit(64).build();
    compiled.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_and_case_know_only_ascii_as_in_java() {
        for (pattern, text, expected) in [
            (r"\w{4}", "gray", true),
            (r"\w{4}", "grün", false),
            (r"\d", "٣", false),
            ("(?i)gray", "GRAY", true),
            ("(?i)ü", "Ü", false),
            (".{2}", "灰度", true),
            (r"[\u4e00-\u9fa5]+", "灰度", true),
        ] {
            let regex = RuleRegex::new(pattern).unwrap();
            assert_eq!(regex.matches(text), expected, "{pattern} on {text}");
        }
    }

    #[test]
    fn the_size_grows_with_repetitions_and_groups_but_not_with_the_width_of_a_class() {
        let bytes = |pattern: &str| RuleRegex::new(pattern).unwrap().bytes();
        assert_eq!(bytes(r"(?i)[\x00-\x{10FFFF}]"), 512);
        assert_eq!(bytes(r"\w{4}"), 512);
        assert_eq!(bytes(".{1,255}"), RuleRegex::MAX_BYTES);
        assert!(bytes(&"()".repeat(200)) > 200 * RuleRegex::MAX_BYTES);
    }
}
