//! The expected result of a check, as rule files write it.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use anyhow::{Context, Result, ensure};

use super::call_result::ReachedProviders;
use super::providers::PROVIDERS;

/// For example `all`, `1 3 5-7`, `one` (any single provider), `error 6`, `null`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExpectedOutcome {
    /// Exactly this result.
    Exactly(ReachedProviders),
    /// Any single provider. Both languages must reach the same one.
    One,
}

impl ExpectedOutcome {
    /// Parses the text after the arrow of a check.
    pub fn parse(text: &str) -> Result<ExpectedOutcome> {
        let mut expected = ReachedProviders::default();
        let mut words = text.split_whitespace();
        while let Some(word) = words.next() {
            match word {
                "one" => {
                    ensure!(text.trim() == "one", "`one` must be the only word, found `{text}`");
                    return Ok(ExpectedOutcome::One);
                }
                "all" => expected.providers.extend(1..=PROVIDERS),
                "null" => expected.null = true,
                "error" => {
                    let code = words.next().context("`error` needs a code")?;
                    expected
                        .errors
                        .insert(code.parse().with_context(|| format!("code `{code}`"))?);
                }
                numbers => expected.providers.extend(range(numbers)?),
            }
        }
        ensure!(expected != ReachedProviders::default(), "missing expectation");
        Ok(ExpectedOutcome::Exactly(expected))
    }

    /// Whether a result meets the expectation.
    pub fn matches(&self, reached: &ReachedProviders) -> bool {
        match self {
            ExpectedOutcome::Exactly(expected) => expected == reached,
            ExpectedOutcome::One => reached.providers.len() == 1 && reached.errors.is_empty() && !reached.null,
        }
    }

    /// The expected providers, if the expectation names them.
    pub fn providers(&self) -> BTreeSet<usize> {
        match self {
            ExpectedOutcome::Exactly(expected) => expected.providers.clone(),
            ExpectedOutcome::One => BTreeSet::new(),
        }
    }
}

impl std::fmt::Display for ExpectedOutcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ExpectedOutcome::Exactly(expected) => expected.fmt(f),
            ExpectedOutcome::One => f.write_str("one"),
        }
    }
}

fn range(word: &str) -> Result<RangeInclusive<usize>> {
    let (first, last) = word.split_once('-').unwrap_or((word, word));
    let number = |text: &str| {
        text.parse::<usize>()
            .with_context(|| format!("`{word}` is not a provider"))
    };
    let range = number(first)?..=number(last)?;
    ensure!(
        *range.start() >= 1 && *range.end() <= PROVIDERS && !range.is_empty(),
        "`{word}`: providers have the numbers 1 to {PROVIDERS}"
    );
    Ok(range)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outcome_is_numbers_errors_or_null() {
        let reached = |providers: &[usize], errors: &[i32], null| ReachedProviders {
            providers: providers.iter().copied().collect(),
            errors: errors.iter().copied().collect(),
            null,
        };
        let exactly = |text: &str| match ExpectedOutcome::parse(text).unwrap() {
            ExpectedOutcome::Exactly(expected) => expected,
            ExpectedOutcome::One => panic!("one"),
        };
        assert_eq!(exactly("1 3-5"), reached(&[1, 3, 4, 5], &[], false));
        assert_eq!(exactly("error 6"), reached(&[], &[6], false));
        assert_eq!(exactly("2 error 2 null"), reached(&[2], &[2], true));
        assert_eq!(exactly("all").providers.len(), PROVIDERS);
        for wrong in ["", "0", "13", "5-3", "error", "some", "one 2"] {
            assert!(ExpectedOutcome::parse(wrong).is_err(), "{wrong}");
        }
        assert!(ExpectedOutcome::One.matches(&reached(&[7], &[], false)));
        assert!(!ExpectedOutcome::One.matches(&reached(&[7, 8], &[], false)));
    }
}
