//! Parses the lists in `tests/suites`, and compares the results of a test class with them. Runs nothing.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};

/// An upstream test class and the results that it must have.
#[derive(Debug)]
pub(super) struct TestClass {
    /// With its package.
    pub(super) name: String,
    /// Whether `cargo xtask interop --quick` runs the class.
    pub(super) is_quick: bool,
    /// The number of results. A parameterized test has one for each parameter, and a disabled test has none.
    tests: usize,
    /// By method name.
    expected_failures: BTreeMap<String, ExpectedFailure>,
}

#[derive(Clone, Copy, Debug)]
enum ExpectedFailure {
    Always,
    /// The test has a race of its own, and so can fail with any server.
    Flaky,
}

/// The result of one test, or of one parameter of a test.
#[derive(Debug)]
pub(super) struct TestResult {
    method: String,
    /// `None` if the test passed.
    error: Option<String>,
}

/// Parses `classes.txt` and `expected-failures.txt`, whose first lines describe their formats.
pub(super) fn parse(classes: &str, expected_failures: &str) -> Result<Vec<TestClass>> {
    let mut classes: Vec<_> = content_lines(classes).map(TestClass::parse).collect::<Result<_>>()?;
    for paragraph in expected_failures.split("\n\n") {
        let (tests, reason): (Vec<_>, Vec<_>) = content_lines(paragraph).partition(|line| line.starts_with(' '));
        for test in tests.into_iter().map(str::trim) {
            ensure!(!reason.is_empty(), "the expected failure `{test}` has no reason");
            let (test, failure) = match test.strip_suffix(" flaky") {
                Some(test) => (test, ExpectedFailure::Flaky),
                None => (test, ExpectedFailure::Always),
            };
            let (name, method) = test
                .split_once('.')
                .with_context(|| format!("`{test}` is not CLASS.METHOD"))?;
            let class = classes.iter_mut().find(|class| class.simple_name() == name);
            let class = class.with_context(|| format!("the class of the expected failure `{test}` is not listed"))?;
            let earlier = class.expected_failures.insert(method.to_owned(), failure);
            ensure!(earlier.is_none(), "`{test}` is listed twice");
        }
    }
    Ok(classes)
}

fn content_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

impl TestClass {
    fn parse(line: &str) -> Result<TestClass> {
        let (name, tests, is_quick) = match line.split_whitespace().collect::<Vec<_>>()[..] {
            [name, tests] => (name, tests, false),
            [name, tests, "quick"] => (name, tests, true),
            _ => bail!("`{line}` is not CLASS TESTS [quick]"),
        };
        Ok(TestClass {
            name: name.to_owned(),
            is_quick,
            tests: tests
                .parse()
                .with_context(|| format!("`{line}` has no number of tests"))?,
            expected_failures: BTreeMap::new(),
        })
    }

    pub(super) fn simple_name(&self) -> &str {
        self.name.rsplit('.').next().unwrap_or_default()
    }

    /// Describes each way in which the results differ from the expected ones.
    pub(super) fn surprises(&self, results: &[TestResult]) -> Vec<String> {
        let mut surprises = Vec::new();
        for TestResult { method, error } in results {
            match (error, self.expected_failures.get(method)) {
                (Some(error), None) => surprises.push(format!("`{method}` failed: {error}")),
                (None, Some(ExpectedFailure::Always)) => {
                    surprises.push(format!("`{method}` passed, but is an expected failure"))
                }
                (Some(_), Some(_)) | (None, None | Some(ExpectedFailure::Flaky)) => {}
            }
        }
        for method in self.expected_failures.keys() {
            if !results.iter().any(|result| result.method == *method) {
                surprises.push(format!("`{method}` is an expected failure, but did not run"));
            }
        }
        if results.len() != self.tests {
            surprises.push(format!("{} tests ran instead of {}", results.len(), self.tests));
        }
        surprises
    }
}

impl TestResult {
    /// Parses a line of the runner's output. `None` for any other line, such as a warning of the JVM.
    pub(super) fn parse(line: &str) -> Option<TestResult> {
        let (method, error) = match line.split_once(' ')? {
            ("PASSED", method) => (method, None),
            ("FAILED", rest) => rest.split_once(' ').map(|(method, error)| (method, Some(error)))?,
            _ => return None,
        };
        Some(TestResult {
            method: method.to_owned(),
            error: error.map(str::to_owned),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLASSES: &str = "# A comment.\norg.example.LockTest 2 quick\n";

    #[test]
    fn every_difference_from_the_lists_is_a_surprise() {
        let classes = parse(CLASSES, "Quotas are not supported.\n    LockTest.quota\n").unwrap();
        let cases: [(&str, &[&str]); 5] = [
            ("PASSED lock\nFAILED quota no quota", &[]),
            (
                "FAILED lock timeout\nFAILED quota no quota",
                &["`lock` failed: timeout"],
            ),
            (
                "PASSED lock\nPASSED quota",
                &["`quota` passed, but is an expected failure"],
            ),
            (
                "PASSED lock\nPASSED other",
                &["`quota` is an expected failure, but did not run"],
            ),
            ("a warning\nFAILED quota no quota", &["1 tests ran instead of 2"]),
        ];
        for (output, surprises) in cases {
            let results: Vec<_> = output.lines().filter_map(TestResult::parse).collect();
            assert_eq!(classes[0].surprises(&results), surprises, "{output}");
        }
    }

    #[test]
    fn a_flaky_test_may_pass_or_fail() {
        let classes = parse(CLASSES, "A race.\n    LockTest.race flaky\n").unwrap();
        let results = ["PASSED race", "FAILED race too late"].map(|line| TestResult::parse(line).unwrap());
        assert!(classes[0].surprises(&results).is_empty());
    }

    #[test]
    fn an_expected_failure_needs_a_reason_and_a_listed_class() {
        for (failures, error) in [
            ("A reason.\n    LockTest.a\n\n    LockTest.b", "has no reason"),
            ("A reason.\n    QueueTest.a", "is not listed"),
            ("A reason.\n    LockTest", "is not CLASS.METHOD"),
            ("A reason.\n    LockTest.a\n    LockTest.a", "is listed twice"),
        ] {
            let message = parse(CLASSES, failures).unwrap_err().to_string();
            assert!(message.ends_with(error), "{message}");
        }
    }
}
