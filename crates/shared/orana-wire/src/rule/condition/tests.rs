//! Documents with conditions as written by consoles and users.

use orana_core::rule::{MatchClause, MatchKey, ProviderSelection, RuleScope, ValuePattern};

use super::*;

const KEY: &str = "com.foo.Bar::.condition-router";

fn parsed(text: &str) -> ParsedRule<ConditionRule> {
    parse_condition_rule(KEY, text).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn rule(text: &str) -> ConditionRule {
    parsed(text).rule().unwrap_or_else(|| panic!("no rule: {text}")).clone()
}

/// The condition of a document with a single condition.
fn one(condition: &str) -> Condition {
    let text = format!("conditions:\n  - {condition}\n");
    rule(&text).conditions.remove(0)
}

fn rejected(text: &str) -> String {
    match parse_condition_rule(KEY, text) {
        Ok(parsed) => panic!("{parsed:?}"),
        Err(error) => error.to_string(),
    }
}

fn glob(text: &str) -> ValuePattern {
    ValuePattern::Glob(text.into())
}

fn clause(subject: MatchKey, matches: &[ValuePattern], mismatches: &[ValuePattern]) -> MatchClause {
    MatchClause {
        key: subject,
        matches: matches.to_vec(),
        mismatches: mismatches.to_vec(),
    }
}

fn parameter(name: &str) -> MatchKey {
    MatchKey::Parameter(name.into())
}

/// One side in the format of the golden file.
fn shown(clauses: &[MatchClause]) -> String {
    let mut rows: Vec<_> = clauses
        .iter()
        .map(|clause| {
            let key = match &clause.key {
                MatchKey::Method => "method".into(),
                MatchKey::Host => "host".into(),
                MatchKey::Port => "port".into(),
                MatchKey::Attachment(Some(name)) => format!("attachments[{name}]"),
                MatchKey::Parameter(name) => name.to_string(),
                other => panic!("{other:?}"),
            };
            let values = |patterns: &[ValuePattern]| {
                let mut values: Vec<_> = patterns
                    .iter()
                    .map(|pattern| match pattern {
                        ValuePattern::Glob(text) | ValuePattern::InvalidRange(text) => text.to_string(),
                        ValuePattern::ConsumerValue(name) => format!("${name}"),
                        ValuePattern::Range { low: None, high } => format!("~{high}"),
                        ValuePattern::Range { low: Some(low), high } => format!("{low}~{high}"),
                    })
                    .collect();
                values.sort();
                values.dedup();
                values.join(", ")
            };
            format!(
                "[{key} +[{}] -[{}]]",
                values(&clause.matches),
                values(&clause.mismatches)
            )
        })
        .collect();
    rows.sort();
    rows.concat()
}

#[test]
fn every_condition_string_is_parsed_as_in_dubbo() {
    let mut seen = 0;
    for line in include_str!("../golden/conditions.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let (text, wanted) = line.split_once('\t').unwrap();
        let read = match clauses::parse_condition(&text.replace("\\t", "\t"), ConditionDialect::Text) {
            Err(_) => "ERR".to_owned(),
            Ok((when, ProviderSelection::Empty)) => format!("{}\tEMPTY", shown(&when)),
            // Java has an empty map here, which no provider satisfies.
            Ok((when, ProviderSelection::Matching(then))) if then[0].key == parameter("") => {
                format!("{}\t", shown(&when))
            }
            Ok((when, ProviderSelection::Matching(then))) => format!("{}\t{}", shown(&when), shown(&then)),
            Ok((_, ProviderSelection::Weighted(_))) => panic!("weighted destinations in a string: {text}"),
        };
        assert_eq!(read, wanted, "of {text:?}");
        seen += 1;
    }
    assert!(seen > 35);
}

#[test]
fn a_document_of_dubbo_admin_needs_no_config_version() {
    let text = "conditions:\n- ' method=sayHello => region=hangzhou'\n- \"  => host !=  10.0.0.1 , 10.0.0.2\"\n\
                enabled: true\nforce: false\nkey: com.foo.Bar\npriority: \"1\"\nruntime: true\nscope: service\n";
    let rule = rule(text);
    assert_eq!(rule.scope, Some(RuleScope::Service));
    assert_eq!((rule.enabled, rule.force, rule.priority), (true, false, 1));
    assert_eq!(rule.conditions.len(), 2);
    assert_eq!(&*rule.conditions[0].text, "method=sayHello => region=hangzhou");
    assert_eq!(rule.conditions[0].location, rule.location.at(2, 3));
    assert_eq!(
        rule.conditions[1].then,
        ProviderSelection::Matching(vec![clause(MatchKey::Host, &[], &[glob("10.0.0.1"), glob("10.0.0.2")])])
    );
    assert_eq!(parsed(text).warnings.len(), 1, "only `priority` is ignored");
}

#[test]
fn folded_and_literal_strings_are_conditions_too() {
    let text = "conditions:\n  - >\n    method!=sayHello =>\n  - |\n    host=127.0.0.1\n    =>\n    port=20880\n";
    let rule = rule(text);
    assert_eq!(
        rule.conditions[0].when,
        [clause(MatchKey::Method, &[], &[glob("sayHello")])]
    );
    assert_eq!(rule.conditions[0].then, ProviderSelection::Empty);
    assert_eq!(
        rule.conditions[1].then,
        ProviderSelection::Matching(vec![clause(MatchKey::Port, &[glob("20880")], &[])])
    );
}

#[test]
fn keys_select_attributes() {
    let subjects = |text: &str| one(text).when.into_iter().map(|clause| clause.key).collect::<Vec<_>>();
    assert_eq!(
        subjects(
            "'address=a & host=b & port=c & protocol=d & path=e & username=f & password=g & methods=h & env=i =>'"
        ),
        [
            MatchKey::Address,
            MatchKey::Host,
            MatchKey::Port,
            MatchKey::Protocol,
            MatchKey::Path,
            MatchKey::User,
            MatchKey::Password,
            MatchKey::Method,
            parameter("env"),
        ]
    );
}

#[test]
fn a_method_on_the_right_is_a_parameter_of_the_provider() {
    assert_eq!(
        one("=> methods=say*").then,
        ProviderSelection::Matching(vec![clause(parameter("methods"), &[glob("say*")], &[])])
    );
}

#[test]
fn a_dollar_refers_to_the_consumers_value_on_the_right_only() {
    assert_eq!(
        one("=> region=$region").then,
        ProviderSelection::Matching(vec![clause(
            parameter("region"),
            &[ValuePattern::ConsumerValue("region".into())],
            &[]
        )])
    );
    assert_eq!(
        one("region=$region =>").when,
        [clause(parameter("region"), &[glob("$region")], &[])]
    );
}

#[test]
fn ranges_consist_of_integers_and_other_texts_count_as_zero() {
    let range = |text: &str| one(&format!("'level={text} =>'")).when[0].matches[0].clone();
    assert_eq!(
        range("1~100"),
        ValuePattern::Range {
            low: Some(1),
            high: 100
        }
    );
    assert_eq!(range("~100"), ValuePattern::Range { low: None, high: 100 });
    assert_eq!(range("a~5"), ValuePattern::Range { low: Some(0), high: 5 });
    assert_eq!(range("-5~5"), ValuePattern::Range { low: Some(0), high: 5 });
    assert_eq!(range("1~2~3"), ValuePattern::Range { low: Some(1), high: 2 });
    assert_eq!(
        range("5~~9"),
        ValuePattern::Range {
            low: Some(5),
            high: i64::MAX
        }
    );
    for bad in ["~", "5~", "~~9", "1~99999999999"] {
        assert_eq!(range(bad), ValuePattern::InvalidRange(bad.into()));
    }
}

#[test]
fn arguments_and_attachments_are_named_in_brackets() {
    let subject = |text: &str| one(&format!("'{text}=x =>'")).when[0].key.clone();
    assert_eq!(subject("arguments[0]"), MatchKey::Argument(Some(0)));
    assert_eq!(subject("arguments[12].name"), MatchKey::Argument(Some(12)));
    for bad in [
        "arguments",
        "arguments[]",
        "arguments[a]",
        "arguments[-1]",
        "arguments[99999999999]",
    ] {
        assert_eq!(subject(bad), MatchKey::Argument(None), "{bad}");
    }
    assert_eq!(
        subject("attachments[user-id]"),
        MatchKey::Attachment(Some("user-id".into()))
    );
    assert_eq!(subject("attachments[a]]"), MatchKey::Attachment(Some("a]".into())));
    for bad in ["attachments", "attachments[]", "attachments[user.id]"] {
        assert_eq!(subject(bad), MatchKey::Attachment(None), "{bad}");
    }
}

#[test]
fn an_error_contains_the_position_in_the_document() {
    let text =
        "force: true\nconditions:\n  - host=a => port=1\n  - '  consumer.host = a & provider.x == b => port=1'\n";
    assert_eq!(
        rejected(text),
        "com.foo.Bar::.condition-router line 4, column 39: `==` before `b` is not a separator; use `=`, `!=`, `,` or `&`"
    );
    assert_eq!(
        rejected("conditions: ['=> a=b,,c']"),
        format!("{KEY} line 1, column 21: `,,` before `c` is not a separator; use `=`, `!=`, `,` or `&`")
    );
}

#[test]
fn an_error_in_a_folded_string_contains_the_position_of_the_string() {
    assert!(rejected("conditions:\n  - >\n    a=b\n    && c=d => x=y\n").contains(" line 2, column"));
}

#[test]
fn one_invalid_condition_rejects_the_document() {
    assert!(rejected("conditions: ['=> a=b', '']").contains("the condition is empty"));
    assert!(rejected("conditions: ['=> a=b', ]\nforce: [1]").contains("`force` is a list"));
    assert!(rejected("conditions:\n  -\n").contains("a condition is empty"));
}

#[test]
fn a_disabled_document_may_be_invalid() {
    let rule = rule("enabled: false\nconditions: ['a == b']\n");
    assert!(!rule.enabled);
    assert_eq!(rule.conditions, []);
}

#[test]
fn an_empty_document_keeps_the_previous_conditions() {
    for text in [
        "force: true",
        "conditions:",
        "conditions: []",
        "conditions: ['=> a=b']\nvalid: false",
        "configVersion: v3.1\nconditions: []",
    ] {
        assert!(matches!(parsed(text).outcome, RuleOutcome::KeepPrevious(_)), "{text}");
    }
}

#[test]
fn the_version_decides_how_conditions_are_parsed() {
    for version in ["v2.7", "v3.0", "V3.0", "v1"] {
        assert_eq!(
            rule(&format!("configVersion: {version}\nconditions: ['=> a=b']"))
                .conditions
                .len(),
            1,
            "{version}"
        );
    }
    for version in ["v3.2", "V4", "x", "v3.9.1"] {
        let parsed = parsed(&format!("configVersion: {version}\nconditions: ['=> a=b']"));
        let RuleOutcome::Unsupported(warning) = parsed.outcome else {
            panic!("{version}");
        };
        assert_eq!(warning.location.line, 1);
    }
    assert!(rejected("configVersion: 3.0\nconditions: ['=> a=b']").contains("put it in quotes"));
}

#[test]
fn a_mapping_among_strings_needs_version_3_1() {
    assert!(
        rejected("conditions:\n- from: {match: a=b}\n  to: [{match: c=d}]\n")
            .contains("requires `configVersion: v3.1`")
    );
}

const SHARES: &str = "configVersion: v3.1
scope: service
force: true
runtime: true
enabled: true
key: com.foo.Bar
conditions:
  - from:
      match: tag=gray
    to:
      - match: tag!=gray
        weight: 100
      - match: tag=gray & region=$region
        weight: \"900\"
  - from: {match: region=hangzhou}
";

#[test]
fn conditions_of_version_3_1_distribute_calls_by_weight() {
    let rule = rule(SHARES);
    let [first, second] = &rule.conditions[..] else {
        panic!("{rule:?}");
    };
    assert_eq!(first.when, [clause(parameter("tag"), &[glob("gray")], &[])]);
    let ProviderSelection::Weighted(destinations) = &first.then else {
        panic!("{first:?}");
    };
    assert_eq!(
        destinations
            .iter()
            .map(|destination| destination.weight)
            .collect::<Vec<_>>(),
        [100, 900]
    );
    assert_eq!(
        destinations[1].clauses[1],
        clause(
            parameter("region"),
            &[ValuePattern::ConsumerValue("region".into())],
            &[]
        )
    );
    assert_eq!(
        &*first.text,
        "tag=gray => tag!=gray (weight 100); tag=gray & region=$region (weight 900)"
    );
    assert_eq!(first.location.line, 8);
    assert_eq!(second.then, ProviderSelection::Empty);
}

#[test]
fn version_3_1_does_not_remove_the_words_consumer_and_provider() {
    let rule = rule("configVersion: v3.1\nconditions:\n- from: {match: consumer.host=a}\n  to: [{match: b=c}]\n");
    assert_eq!(rule.conditions[0].when[0].key, parameter("consumer.host"));
}

#[test]
fn blank_true_and_false_match_everything_in_version_3_1() {
    for (from, to) in [("true", "false"), ("\"\"", "' '"), ("", ""), ("'true'", "'false'")] {
        let text = format!("configVersion: v3.1\nconditions:\n- from: {{match: {from}}}\n  to: [{{match: {to}}}]\n");
        let condition = rule(&text).conditions.remove(0);
        assert_eq!(condition.when, []);
        let ProviderSelection::Weighted(destinations) = condition.then else {
            panic!("{text}");
        };
        assert_eq!((destinations[0].clauses.len(), destinations[0].weight), (0, 100));
    }
}

#[test]
fn a_missing_weight_is_a_hundred_and_an_invalid_weight_is_rejected() {
    let text =
        |weight: &str| format!("configVersion: v3.1\nconditions:\n- to:\n  - {{match: a=b, weight: {weight}}}\n");
    for weight in ["", "0", "-3", "\"0\""] {
        let ProviderSelection::Weighted(destinations) = rule(&text(weight)).conditions.remove(0).then else {
            panic!("{weight}");
        };
        assert_eq!(destinations[0].weight, 100);
    }
    for weight in ["1.5", "heavy", "99999999999", "[1]"] {
        assert!(rejected(&text(weight)).contains("line 4, column"), "{weight}");
    }
}

#[test]
fn an_empty_side_of_version_3_1_equals_a_missing_side() {
    let rule = rule(
        "configVersion: v3.1\nconditions:\n- from:\n  to: [{match: a=b, weight: }]\n- from: {match: a=b}\n  to:\n",
    );
    assert_eq!(rule.conditions[0].when, []);
    assert!(
        matches!(&rule.conditions[0].then, ProviderSelection::Weighted(destinations) if destinations[0].weight == 100)
    );
    assert_eq!(rule.conditions[1].then, ProviderSelection::Empty);
}

#[test]
fn version_3_1_is_parsed_even_if_disabled() {
    assert!(rejected("configVersion: v3.1\nenabled: false\nconditions:\n- from: {match: a==b}\n").contains("`==`"));
    assert!(rejected("configVersion: v3.1\nconditions: ['=> a=b']\n").contains("it must be a mapping"));
}

#[test]
fn unknown_keys_are_ignored_and_reported() {
    let parsed = parsed("conditions: ['=> a=b']\nratio: 5\nforce: \"yes\"\n");
    let warnings: Vec<_> = parsed.warnings.iter().map(ToString::to_string).collect();
    assert_eq!(
        warnings,
        [
            format!("{KEY} line 2: unknown key `ratio`, ignored"),
            format!("{KEY} line 3: `force` is `yes`, which is read as false; use `true` or `false`"),
        ]
    );
    assert!(!parsed.rule().unwrap().force);
}

#[test]
fn sizes_of_condition_documents_are_limited() {
    let many = |n: usize| format!("conditions:\n{}", "- '=> a=b'\n".repeat(n));
    assert_eq!(rule(&many(limits::CONDITIONS)).conditions.len(), limits::CONDITIONS);
    assert!(
        rejected(&many(limits::CONDITIONS + 1))
            .contains("line 1002, column 3: `conditions` has 1001 entries, the limit is 1000")
    );
    let keys = |n: usize| (0..n).map(|n| format!("k{n}=v")).collect::<Vec<_>>().join(" & ");
    assert_eq!(
        one(&format!("{} =>", keys(limits::CLAUSES))).when.len(),
        limits::CLAUSES
    );
    assert!(
        rejected(&format!("conditions:\n- {} =>\n", keys(limits::CLAUSES + 1)))
            .contains("too many keys, the limit is 64")
    );
    let values = |n: usize| format!("k={}", vec!["v"; n].join(","));
    assert_eq!(one(&values(limits::VALUES)).when.len(), 0);
    assert!(
        rejected(&format!("conditions:\n- {}\n", values(limits::VALUES + 1)))
            .contains("too many values of a key, the limit is 1000")
    );
    assert!(rejected(&format!("conditions:\n- {}\n", "a".repeat(limits::CONDITION_BYTES + 1))).contains("bytes"));
    let megabyte = format!("conditions:\n- {}\n", "host=a & ".repeat(120_000));
    assert!(rejected(&megabyte).contains("bytes, the limit is"));
}
