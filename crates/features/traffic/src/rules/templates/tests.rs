//! Each rule template as the JSON of its request, and the rule that it makes.

use orana_api::ProblemCode;

use super::*;

const OVERRIDES: &str = "a.B::.configurators";
const CONDITIONS: &str = "a.B::.condition-router";

fn plan(fields: &str, stored: &BTreeMap<String, String>) -> ApiResult<RuleTemplatePlan> {
    let request = serde_json::from_str(&format!("{{{fields}}}")).unwrap();
    let rules = |key: &str| stored.get(key).map(|text| text.as_str().into());
    plan_rule_template(&request, &[RoutedService::example(2, 1)], &rules)
}

#[test]
fn each_rule_template_writes_one_rule_that_its_removal_deletes() {
    for (fields, key, part) in [
        (
            r#""template":"weight","address":"10.0.0.1","weight":25"#,
            OVERRIDES,
            "[\"10.0.0.1:20880\"]\n    parameters: {weight: 25}",
        ),
        (
            r#""template":"weight","application":"shop","where":"region=r2","weight":0"#,
            "shop.configurators",
            "10.0.0.2:20880",
        ),
        (
            r#""template":"share","address":"10.0.0.1","percent":10"#,
            OVERRIDES,
            "{weight: 900}",
        ),
        (
            r#""template":"balance","balance":"roundrobin""#,
            OVERRIDES,
            "{loadbalance: \"roundrobin\"}",
        ),
        (
            r#""template":"timeout","timeout":"2s","method":"find""#,
            OVERRIDES,
            "{find.timeout: 2000}",
        ),
        (r#""template":"retries","retries":0"#, OVERRIDES, "{retries: 0}"),
        (
            r#""template":"disable","address":"10.0.0.2:20880""#,
            OVERRIDES,
            "providerAddresses: [\"10.0.0.2:20880\"]",
        ),
        (
            r#""template":"access","allow":["10.9.*"]"#,
            CONDITIONS,
            "\"host != 10.9.* =>\"",
        ),
        (
            r#""template":"route","then":"region=r1","force":true"#,
            CONDITIONS,
            "force: true",
        ),
        (
            r#""template":"tag","tag":"gray","address":"10.0.0.1""#,
            "shop.tag-router",
            "name: \"gray\"",
        ),
    ] {
        let texts = plan(fields, &BTreeMap::new()).unwrap().texts;
        assert!(
            texts.keys().eq([key]) && texts[key].contains(part),
            "{fields}: {texts:?}"
        );
        assert_eq!(plan(fields, &texts).unwrap().texts, texts, "{fields} a second time");
        let removed = plan(&format!(r#"{fields},"remove":true"#), &texts).unwrap().texts;
        assert_eq!(removed[key], "", "{fields}");
    }
}

#[test]
fn a_rejection_names_the_field() {
    for (fields, wrong) in [
        (r#""template":"weight","address":"10.0.0.1""#, "weight"),
        (r#""template":"weight","weight":1"#, "addresses"),
        (r#""template":"weight","weight":1,"address":"10.0.0.9""#, "addresses"),
        (r#""template":"weight","weight":1,"where":"region""#, "where"),
        (r#""template":"share","address":"10.0.0.1","percent":101"#, "percent"),
        (
            r#""template":"share","address":"10.0.0.1,10.0.0.2","percent":10"#,
            "addresses",
        ),
        (r#""template":"timeout","timeout":"2h""#, "timeout"),
        (r#""template":"retries","retries":1,"method":"a: 1, b""#, "method"),
        (r#""template":"timeout","timeout":5,"address":"10.0.0.1""#, "address"),
        (r#""template":"timeout","timeout":5,"retries":1"#, "retries"),
        (r#""template":"route","then":"region=r1","method":"find""#, "method"),
        (r#""template":"access","deny":"10.9.*","when":"method=find""#, "when"),
        (r#""template":"access""#, "allow"),
        (r#""template":"access","deny":"a => b""#, "deny"),
        (r#""template":"route","when":"method=find""#, "then"),
        (r#""template":"tag","address":"10.0.0.1""#, "tag"),
    ] {
        let problem = plan(fields, &BTreeMap::new()).unwrap_err().into_problem();
        assert_eq!(problem.field.as_deref(), Some(wrong), "{fields}");
    }
}

#[test]
fn a_document_that_would_ignore_the_rule_template_is_not_edited() {
    for text in [
        "key: a.B\nenabled: false\nconfigs:\n",
        "key: other\nconfigs:\n",
        "key: a.B\nconfigs: [{side: consumer}]\n",
    ] {
        let stored = BTreeMap::from([(OVERRIDES.to_owned(), text.to_owned())]);
        let rejection = plan(r#""template":"retries","retries":1"#, &stored).unwrap_err();
        assert_eq!(rejection.code(), ProblemCode::Conflict, "{text}");
    }
}

#[test]
fn weights_give_the_share() {
    assert_eq!(share_weights(10, 1, 1), [100, 900]);
    assert_eq!(share_weights(10, 4, 36), [100, 100]);
    assert_eq!(share_weights(50, 1, 3), [300, 100]);
    assert_eq!([share_weights(0, 1, 3), share_weights(100, 2, 3)], [[0, 100], [100, 0]]);
}
