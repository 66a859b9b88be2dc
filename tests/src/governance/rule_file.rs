//! Parser for rule files. A rule file has the documents that an operator would store, and the providers
//! that consumers must reach with them.
//!
//! ```text
//! # Read calls stay in hangzhou.
//! with 33 27
//! ask shop find("a") user=vip x300 -> 1-4
//! ask crawler get("a") -> all rust error 6
//! --- {service}.condition-router
//! configVersion: v3.0
//! …
//! =====
//! # The rule is gone.
//! ask shop find("a") -> all
//! --- {service}.condition-router
//! deleted
//! ```
//!
//! `with` names the releases of Dubbo Java for which the file is valid (default: 33). `rust` introduces
//! the result of Rust where it does not copy a fault of Java. `docs/internals/protocols/rules.md` documents each
//! such difference. A line of `=` starts the next step of the operator, which keeps the documents of
//! the steps before. In documents, `{1}` is the address of provider 1, `{port1}` is the first port, and
//! text between `«` and `»` is encoded as a URL parameter. In keys, `{service}` and `{blue}` are the
//! service keys of the config center.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use orana_core::percent;
use serde_json::Value;

use super::expected_outcome::ExpectedOutcome;
use super::identity::ConsumerIdentity;
use super::stored_rule::StoredRule;

/// Default number of calls. Every provider is reached at least twice.
const DEFAULT_CALLS: u32 = 48;

/// A release of Dubbo Java.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum JavaRelease {
    /// 3.3.6.
    V33,
    /// 2.7.23.
    V27,
}

/// A rule file.
#[derive(Debug, Clone, PartialEq)]
pub struct RuleFile {
    /// Folder and name, such as `condition/blank-then-side`.
    pub name: String,
    /// The releases of Dubbo Java to compare with.
    pub releases: Vec<JavaRelease>,
    /// The steps, in order.
    pub steps: Vec<RuleStep>,
}

/// Documents to store, and the expected results.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RuleStep {
    /// A description of the rule.
    pub description: String,
    /// The calls and their expected results.
    pub checks: Vec<RuleCheck>,
    /// The documents.
    pub documents: Vec<StoredRule>,
}

/// Calls of one consumer with their expected result.
#[derive(Debug, Clone, PartialEq)]
pub struct RuleCheck {
    /// The line of the file, for messages.
    pub text: String,
    /// The consumer.
    pub identity: &'static ConsumerIdentity,
    /// The Java name of the method.
    pub method: String,
    /// The arguments.
    pub arguments: Vec<Value>,
    /// Attachments of each call.
    pub attachments: BTreeMap<String, String>,
    /// Number of calls.
    pub calls: u32,
    /// The expected result.
    pub expected: ExpectedOutcome,
    /// The expected result in Rust, if it differs on purpose.
    pub ours: Option<ExpectedOutcome>,
}

impl RuleFile {
    /// Reads all files in the folders below `root`, sorted by name.
    pub fn load_all(root: &Path) -> Result<Vec<RuleFile>> {
        let mut rules = Vec::new();
        for folder in sorted(root)? {
            let folder_name = file_name(&folder)?;
            for file in sorted(&folder)? {
                let stem = file_name(&file)?;
                let stem = stem
                    .strip_suffix(".rule")
                    .with_context(|| format!("{stem} is not a `.rule` file"))?;
                let name = format!("{folder_name}/{stem}");
                let text = fs::read_to_string(&file)?;
                rules.push(RuleFile::parse(&name, &text).with_context(|| format!("rule {name}"))?);
            }
        }
        Ok(rules)
    }

    /// Whether the rule applies to providers. Consumers only see its effect.
    pub fn is_for_providers(&self) -> bool {
        self.name.starts_with("provider/")
    }

    /// Parses the text of a file.
    pub fn parse(name: &str, text: &str) -> Result<RuleFile> {
        let mut rule = RuleFile {
            name: name.to_owned(),
            releases: vec![JavaRelease::V33],
            steps: vec![RuleStep::default()],
        };
        let mut content: Option<(String, String)> = None;
        for (index, line) in text.lines().enumerate() {
            let at = || format!("line {}", index + 1);
            let step = rule.steps.last_mut().context("a step")?;
            if let Some(key) = line.strip_prefix("--- ") {
                step.add_document(content.take()).with_context(at)?;
                content = Some((key.trim().to_owned(), String::new()));
            } else if line.starts_with("=====") {
                step.add_document(content.take()).with_context(at)?;
                rule.steps.push(RuleStep::default());
            } else if let Some((_, content)) = &mut content {
                content.push_str(line);
                content.push('\n');
            } else if let Some(words) = line.strip_prefix('#') {
                step.description.push_str(words);
            } else if let Some(ask) = line.strip_prefix("ask ") {
                step.checks.push(RuleCheck::parse(ask).with_context(at)?);
            } else if let Some(releases) = line.strip_prefix("with ") {
                rule.releases = releases
                    .split_whitespace()
                    .map(release)
                    .collect::<Result<_>>()
                    .with_context(at)?;
            } else {
                ensure!(line.trim().is_empty(), "line {}: unexpected `{line}`", index + 1);
            }
        }
        if let Some(step) = rule.steps.last_mut() {
            step.add_document(content)?;
        }
        for (index, step) in rule.steps.iter().enumerate() {
            ensure!(!step.description.is_empty(), "step {}: missing description", index + 1);
            ensure!(!step.checks.is_empty(), "step {}: missing `ask`", index + 1);
            ensure!(!step.documents.is_empty(), "step {}: missing document", index + 1);
        }
        Ok(rule)
    }
}

impl RuleStep {
    fn add_document(&mut self, content: Option<(String, String)>) -> Result<()> {
        if let Some((key, content)) = content {
            self.documents.push(StoredRule::new(&key, &encoded(content))?);
        }
        Ok(())
    }
}

impl RuleCheck {
    /// Parses `shop find("a", 1) user=vip x300 -> 1-4 rust error 6`.
    fn parse(text: &str) -> Result<RuleCheck> {
        let (call, outcome) = text.rsplit_once("->").context("no `->`")?;
        let (expected, ours) = match outcome.split_once("rust") {
            Some((expected, ours)) => (expected, Some(ExpectedOutcome::parse(ours)?)),
            None => (outcome, None),
        };
        let (name, call) = call.trim().split_once(' ').context("missing consumer")?;
        let (method, rest) = call.split_once('(').context("missing call")?;
        let (arguments, rest) = rest.rsplit_once(')').context("missing `)`")?;
        let mut ask = RuleCheck {
            text: text.trim().to_owned(),
            identity: ConsumerIdentity::by_name(name)?,
            method: method.trim().to_owned(),
            arguments: serde_json::from_str(&format!("[{arguments}]")).context("arguments must be JSON")?,
            attachments: BTreeMap::new(),
            calls: DEFAULT_CALLS,
            expected: ExpectedOutcome::parse(expected)?,
            ours,
        };
        for word in rest.split_whitespace() {
            if let Some((key, value)) = word.split_once('=') {
                ask.attachments.insert(key.to_owned(), value.to_owned());
            } else if let Some(calls) = word.strip_prefix('x') {
                ask.calls = calls.parse().with_context(|| format!("`{word}`"))?;
            } else {
                bail!("`{word}` is neither an attachment nor a number of calls");
            }
        }
        Ok(ask)
    }
}

fn release(word: &str) -> Result<JavaRelease> {
    match word {
        "33" => Ok(JavaRelease::V33),
        "27" => Ok(JavaRelease::V27),
        other => bail!("unknown release `{other}`; known: `33`, `27`"),
    }
}

/// Encodes all text between `«` and `»`.
fn encoded(mut text: String) -> String {
    while let Some((before, (inside, after))) = text
        .split_once('«')
        .and_then(|(before, rest)| Some((before, rest.split_once('»')?)))
    {
        text = format!("{before}{}{after}", percent::encode(inside));
    }
    text
}

fn sorted(dir: &Path) -> Result<Vec<std::path::PathBuf>> {
    let entries = fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn file_name(path: &Path) -> Result<String> {
    let name = path.file_name().and_then(|name| name.to_str());
    Ok(name
        .with_context(|| format!("{} has no name", path.display()))?
        .to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<RuleFile> {
        RuleFile::parse("condition/x", text)
    }

    #[test]
    fn a_rule_file_has_documents_and_expected_results() {
        let text = "# Reading stays\n# near.\nwith 33 27\nask shop findPage(\"a b\", 3) user.level=vip x7 -> 1-4\n\n\
                    --- {service}.condition-router\nkey: a\n  force: no\n--- routers\nroute://x?rule=«=> a»\n\
                    =====\n# Gone.\nask crawler list() -> all rust error 6\n--- {service}.condition-router\ndeleted\n";
        let rule = parse(text).unwrap();
        assert_eq!(rule.releases, [JavaRelease::V33, JavaRelease::V27]);
        let [first, second] = &rule.steps[..] else {
            panic!("two steps")
        };
        assert_eq!(first.description, " Reading stays near.");
        let ask = &first.checks[0];
        assert_eq!(ask.identity.name, "shop");
        assert_eq!(ask.arguments, [Value::from("a b"), Value::from(3)]);
        assert_eq!(ask.attachments["user.level"], "vip");
        assert_eq!((ask.calls, &ask.ours), (7, &None));
        assert_eq!(first.documents.len(), 2);
        assert_eq!(first.documents[0].content.as_deref(), Some("key: a\n  force: no\n"));
        assert_eq!(first.documents[1].content.as_deref(), Some("route://x?rule=%3D%3E+a\n"));
        assert_eq!(second.checks[0].ours, Some(ExpectedOutcome::parse("error 6").unwrap()));
        assert_eq!(second.documents[0].content, None);
    }

    #[test]
    fn a_rule_file_without_documents_or_expectations_is_rejected() {
        let whole = "# x\nask shop list() -> all\n--- a.tag-router\nforce: true\n";
        assert!(parse(whole).is_ok());
        for without in ["# x\n", "ask shop list() -> all\n", "--- a.tag-router\nforce: true\n"] {
            assert!(parse(&whole.replace(without, "")).is_err(), "{without}");
        }
        for wrong in [
            "nobody list() -> all",
            "shop list -> all",
            "shop list()",
            "shop list(a) -> all",
            "shop list() x -> all",
        ] {
            assert!(parse(&whole.replace("shop list() -> all", wrong)).is_err(), "{wrong}");
        }
    }
}
