//! Checks the syntax of a text before an operator writes it, with the parsers that the consumers of the SDK use.

use orana_api::{ContentError, Message, Problem, ProblemCode, message};
use orana_catalog::{ConfigId, Version};
use orana_core::rule::{OverrideRule, RuleError, TagRule};
use orana_routing::cluster::check_setting;
use orana_routing::configurator::Configurators;
use orana_routing::router::TagRouter;
use orana_traffic::rule_subject_of;
use orana_transport::ApiResult;
use orana_wire::rule::{self, ParsedRule, RuleOutcome};

use crate::syntax;

/// Parts of the errors for which SnakeYAML rejects a text, too. It is more lenient about indentation, tags and depth.
const CERTAIN_ERRORS: [&str; 11] = [
    "mapping values are not allowed",
    "did not find expected",
    "illegal placement",
    "invalid trailing content",
    "misplaced bracket",
    "unknown escape",
    "simple key expect",
    "duplicate key",
    "unexpected character",
    "unknown anchor",
    "control characters",
];

/// Whether Java cannot read a YAML text with this error either.
pub(crate) fn is_certain(error: &ContentError, text: &str) -> bool {
    // Java accepts any indentation in a quoted value, but only if its quote is closed.
    let rest = text.lines().skip((error.line as usize).saturating_sub(1));
    let mut quotes = rest.flat_map(str::chars).filter(|letter| matches!(letter, '"' | '\''));
    if error.message.contains("quoted scalar") && quotes.next().is_some_and(|first| quotes.all(|other| other != first))
    {
        return true;
    }
    let is_about_tabs = error
        .message
        .split(|letter: char| !letter.is_alphabetic())
        .any(|word| matches!(word, "tab" | "tabs"));
    is_about_tabs || CERTAIN_ERRORS.iter().any(|part| error.message.contains(part))
}

/// `problems` finds what only shows when a program compiles the rule.
fn warnings<T>(
    parsed: Result<ParsedRule<T>, RuleError>,
    problems: fn(&T) -> Vec<String>,
) -> Result<Vec<Message>, ContentError> {
    let parsed = parsed.map_err(|error| ContentError {
        line: error.location.line,
        column: error.location.column,
        message: error.reason.to_string(),
    })?;
    let mut problems = parsed.rule().map(problems).unwrap_or_default();
    // An item becomes one override for each of its addresses.
    problems.dedup();
    problems.truncate(rule::limits::WARNINGS);
    let unsupported = match parsed.outcome {
        RuleOutcome::KeepPrevious(warning) | RuleOutcome::Unsupported(warning) => Some(warning),
        RuleOutcome::Rule(_) => None,
    };
    Ok(parsed
        .warnings
        .iter()
        .chain(&unsupported)
        .map(ToString::to_string)
        .chain(problems)
        .map(Message::from)
        .collect())
}

fn override_problems(rule: &OverrideRule) -> Vec<String> {
    let mut configurators = Configurators::default();
    configurators.add_layer([rule]);
    configurators
        .problems(check_setting)
        .iter()
        .map(ToString::to_string)
        .collect()
}

/// An invalid pattern is no error here, because Java's regular expressions have further forms.
fn tag_problems(rule: &TagRule) -> Vec<String> {
    let rejection = TagRouter::problem(rule).map(|problem| format!("{problem}; Rust consumers reject the whole rule"));
    let unmatched = TagRouter::unmatched_addresses(rule);
    rejection
        .into_iter()
        .chain(unmatched.iter().map(ToString::to_string))
        .collect()
}

/// Whether Dubbo would reject the text of a rule, or Orana finds it too expensive to evaluate.
pub(crate) fn is_invalid_rule(key: &str, text: &str) -> bool {
    match rule_subject_of(key).1 {
        // Lists of rules ask this, and need no warnings.
        "configurators" => rule::parse_override_rule(key, text).is_err(),
        "tag-router" => rule::parse_tag_rule(key, text).is_err(),
        _ => check(key, "", text).is_err(),
    }
}

/// The format decides. Without one, the end of the key does.
pub(crate) fn syntax_of<'a>(key: &'a str, format: &'a str) -> &'a str {
    let (_, ending) = rule_subject_of(key);
    match (ending, format) {
        ("configurators" | "condition-router" | "tag-router" | "migration", _) | (_, "yml") | ("yml", "") => "yaml",
        ("yaml" | "json" | "xml" | "html" | "toml" | "properties", "") => ending,
        (_, "") => "text",
        _ => format,
    }
}

/// An error is only a doubt if Java may be more lenient, or if a client may fill in a placeholder before it parses the line.
fn warn(syntax: &str, text: &str, checked: Result<(), ContentError>) -> Vec<Message> {
    let Err(error) = checked else { return Vec::new() };
    let line = text.lines().nth((error.line as usize).saturating_sub(1));
    let is_definite = if syntax == "YAML" {
        is_certain(&error, text)
    } else {
        !line.is_some_and(|line| line.contains("${"))
    };
    let (line, reason) = (error.line, error.message.replace('`', "'"));
    vec![if is_definite {
        message!(
            InvalidSyntax,
            "line {line} is not valid {syntax}: {reason}",
            line = line,
            syntax = syntax,
            reason = reason
        )
    } else {
        message!(
            DoubtfulSyntax,
            "line {line} may not be valid {syntax}: {reason}",
            line = line,
            syntax = syntax,
            reason = reason
        )
    }]
}

fn yaml_warnings(text: &str) -> Vec<Message> {
    let checked = syntax::check_yaml(text);
    if checked.is_err() {
        return warn("YAML", text, checked);
    }
    Vec::from_iter(syntax::octal_line(text).map(|line| {
        message!(
            OctalNumber,
            "line {line} has a number with a leading zero, which Spring reads as octal; quote it to keep its digits",
            line = line
        )
    }))
}

/// Returns the warnings about a text that may be written.
pub(crate) fn check(key: &str, format: &str, text: &str) -> ApiResult<Vec<Message>> {
    let (_, kind) = rule_subject_of(key);
    let checked = match (kind, syntax_of(key, format)) {
        ("configurators", _) => warnings(rule::parse_override_rule(key, text), override_problems),
        ("condition-router", _) => warnings(rule::parse_condition_rule(key, text), |_| Vec::new()),
        ("tag-router", _) => warnings(rule::parse_tag_rule(key, text), tag_problems),
        ("migration", _) => warnings(rule::parse_migration_rule(key, text), |_| Vec::new()),
        (_, "json") => Ok(warn("JSON", text, syntax::check_json(text))),
        (_, "properties") => Ok(warn("Properties", text, syntax::check_properties(text))),
        (_, name @ ("yaml" | "xml" | "toml")) if text.len() > syntax::max_checked_bytes(name) => Ok(vec![message!(
            SyntaxNotChecked,
            "the content is too large for syntax validation"
        )]),
        (_, "yaml") => Ok(yaml_warnings(text)),
        (_, "xml") => Ok(warn("XML", text, syntax::check_xml(text))),
        (_, "toml") => Ok(warn("TOML", text, syntax::check_toml(text))),
        _ => Ok(Vec::new()),
    };
    checked.map_err(|error| {
        let cause = message!(
            InvalidContent,
            "`{key}` line {line}: {reason}",
            key = key,
            line = error.line,
            reason = error.message.replace('`', "'")
        );
        Problem {
            errors: vec![error],
            ..Problem::new(ProblemCode::InvalidContent, cause)
        }
        .into()
    })
}

pub(crate) fn check_version(id: &ConfigId, version: &Version) -> ApiResult<Vec<Message>> {
    // Java decodes invalid bytes the same way. The backslashes of `display` would add syntax errors.
    let text = String::from_utf8_lossy(version.content.as_bytes());
    check(&id.display_data_id(), &version.attributes.format, &text)
}

/// Warns if a write introduces content that is not UTF-8. Editing a config that already has such content is routine.
pub(crate) fn check_encoding(id: &ConfigId, before: Option<&Version>, after: Option<&Version>) -> Option<Message> {
    let is_utf8 = |version: Option<&Version>| version.is_none_or(|version| version.content.as_utf8().is_some());
    (is_utf8(before) && !is_utf8(after)).then(|| {
        message!(
            NotUtf8,
            "`{key}` is not valid UTF-8, so Nacos clients see it as missing; convert it if they need it",
            key = id.display_data_id()
        )
    })
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;

    use super::{ConfigId, Version, check, check_encoding};

    #[test]
    fn only_an_invalid_rule_is_an_error() {
        for (key, format, text, warnings) in [
            ("web.condition-router", "", "conditions: [", None),
            (
                "web.tag-router",
                "",
                "tags: [{name: a, addresses: [10.0.0.0/8]}]",
                Some(0),
            ),
            (
                "web.tag-router",
                "",
                "tags: [{name: a, addresses: ['10.0.*']}]",
                Some(1),
            ),
            (
                "web.tag-router",
                "",
                "{configVersion: v3.0, tags: [{name: a, match: [{key: k, value: {regex: '('}}]}]}",
                Some(1),
            ),
            (
                "a::.configurators",
                "",
                "{key: a, configs: [{side: consumer, parameters: {timeout: 3s}}]}",
                Some(1),
            ),
            ("a.json", "", "{", Some(1)),
            ("a", "json", "{", Some(1)),
            ("a.json", "", "{}", Some(0)),
            ("a.yaml", "", "a: [", Some(1)),
            ("a", "yaml", "a: [", Some(1)),
            ("a.json", "yaml", "a: 1", Some(0)),
            ("a.json", "text", "{", Some(0)),
            ("a.xml", "", "<a>", Some(1)),
            ("a.properties", "", r"a=\user", Some(1)),
            ("a.properties", "", "{", Some(0)),
        ] {
            assert_eq!(
                check(key, format, text).ok().map(|found| found.len()),
                warnings,
                "{key} {format}"
            );
        }
    }

    #[test]
    fn only_a_write_that_introduces_another_encoding_gets_a_warning() {
        let id = ConfigId::new(&NamespaceId::public(), "G", "a.txt").unwrap();
        let version = |bytes: &[u8]| Version {
            content: bytes.to_vec().into(),
            ..Version::default()
        };
        let (utf8, gbk) = (version("中".as_bytes()), version(b"\xd6\xd0"));
        for (case, before, after, warns) in [
            ("created in UTF-8", None, Some(&utf8), false),
            ("created in GBK", None, Some(&gbk), true),
            ("converted to GBK", Some(&utf8), Some(&gbk), true),
            ("already in GBK", Some(&gbk), Some(&gbk), false),
            ("converted to UTF-8", Some(&gbk), Some(&utf8), false),
            ("deleted", Some(&utf8), None, false),
        ] {
            assert_eq!(check_encoding(&id, before, after).is_some(), warns, "{case}");
        }
    }

    /// SnakeYAML 2.4 rejects each definite text, and accepts each doubtful one.
    #[test]
    fn only_what_java_rejects_too_is_a_definite_error() {
        use orana_api::MessageCode::{DoubtfulSyntax, InvalidSyntax};

        for (text, expected) in [
            ("a: [", InvalidSyntax),
            ("a: [1, 2\nb: 3", InvalidSyntax),
            ("a: {x: 1\nb: 3", InvalidSyntax),
            (r#"a: "C:\users""#, InvalidSyntax),
            (r#"a: "x" y"#, InvalidSyntax),
            ("a: [1]]", InvalidSyntax),
            ("a: \"x\nb: 3", InvalidSyntax),
            ("a:\n  b: [1,\n2]", DoubtfulSyntax),
            ("a:\n  b: \"x\ny\"", DoubtfulSyntax),
        ] {
            let codes = check("a", "yaml", text)
                .unwrap()
                .into_iter()
                .map(|warning| warning.code);
            assert_eq!(Vec::from_iter(codes), [expected], "{text}");
        }
    }
}
