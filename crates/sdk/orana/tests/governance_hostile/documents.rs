//! Malicious documents in the config center.

use std::time::{Duration, Instant};

use orana::{Application, Value};

use super::stage::{CONDITIONS, CONFIGURATORS, STEP_TIMEOUT, Stage, StockClient, TAGS, Warnings, resident_mib};

const EAST: &str = "conditions: [ '=> region=east' ]\n";
const WEST: &str = "conditions: [ '=> region=west' ]\n";

/// Each line repeats the previous line nine times.
fn bomb() -> String {
    let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..9 {
        let of = format!("*a{}, ", level - 1).repeat(9);
        text.push_str(&format!("a{level}: &a{level} [{}]\n", of.trim_end_matches(", ")));
    }
    text.push_str("conditions: *a8\n");
    text
}

/// A malicious document.
struct MaliciousDocument {
    name: &'static str,
    key: &'static str,
    text: String,
    /// Texts that the warning must contain, besides the key.
    words: &'static [&'static str],
}

fn malicious(
    name: &'static str,
    key: &'static str,
    text: impl Into<String>,
    words: &'static [&'static str],
) -> MaliciousDocument {
    MaliciousDocument {
        name,
        key,
        text: text.into(),
        words,
    }
}

fn malicious_documents() -> Vec<MaliciousDocument> {
    let row = "  - 'method=find => region=north'\n";
    let rows = |count: usize| format!("conditions:\n{}", row.repeat(count));
    let full = (1 << 20) / row.len();
    let names = (0..200)
        .map(|number| format!("'n{number}'"))
        .collect::<Vec<_>>()
        .join(", ");
    let configs = |rest: &str| format!("key: org.example.Stock\nconfigs:\n  - side: consumer\n{rest}");
    vec![
        malicious("a bomb of aliases", CONDITIONS, bomb(), &["line ", "100000"]),
        malicious("a cycle", CONDITIONS, "conditions: &c\n  - *c\n", &["line 2"]),
        malicious("more than a megabyte", CONDITIONS, rows(full + 1), &["1048576"]),
        malicious(
            "a megabyte of conditions",
            CONDITIONS,
            rows(full - 1),
            &["line 1002", "1000"],
        ),
        malicious(
            "one condition of a megabyte",
            CONDITIONS,
            format!("conditions: [ 'host={} => region=north' ]\n", "a,".repeat(500_000)),
            &["line 1", "65536"],
        ),
        malicious(
            "a deep list",
            CONDITIONS,
            format!("conditions: {}{}\n", "[".repeat(100_000), "]".repeat(100_000)),
            &["line 1", "recursion"],
        ),
        malicious(
            "no list of conditions",
            CONDITIONS,
            "force: true\nconditions: 7\n",
            &["line 2", "conditions"],
        ),
        malicious(
            "no flag",
            CONDITIONS,
            "force: [1]\nconditions: [ '=> region=north' ]\n",
            &["line 1", "force"],
        ),
        malicious(
            "no YAML at all",
            CONDITIONS,
            "conditions: [ '=> region=north'\nforce: {\n",
            &["line "],
        ),
        malicious(
            "no condition",
            CONDITIONS,
            "conditions:\n  - '=> region=north'\n  - 'a == b'\n",
            &["line 3"],
        ),
        malicious(
            "bytes of a program",
            CONDITIONS,
            "\u{7f}ELF\u{1}\u{2}\0\0conditions:",
            &["line 1"],
        ),
        malicious(
            "tags of a wrong type",
            TAGS,
            "force: true\ntags: { name: gray }\n",
            &["line ", "tags"],
        ),
        malicious(
            "a tag without a name",
            TAGS,
            "tags: [ { addresses: ['1.2.3.4:5'] } ]\n",
            &["line 1"],
        ),
        malicious(
            "configs of a wrong type",
            CONFIGURATORS,
            "key: org.example.Stock\nconfigs: { side: consumer }\n",
            &["line ", "configs"],
        ),
        malicious(
            "no key",
            CONFIGURATORS,
            "configs:\n  - side: consumer\n    parameters: { weight: 0 }\n",
            &["line ", "key"],
        ),
        malicious(
            "parameters of a wrong type",
            CONFIGURATORS,
            configs("    parameters: [ weight ]\n"),
            &["line 4", "parameters"],
        ),
        malicious(
            "overrides that multiply",
            CONFIGURATORS,
            configs(&format!(
                "    parameters: {{ weight: 0 }}\n    addresses: [ {names} ]\n    applications: [ {names} ]\n"
            )),
            &["line ", "10000"],
        ),
    ]
}

#[tokio::test]
async fn a_malicious_document_is_reported_once_and_the_previous_rule_stays() {
    let stage = Stage::set("harm").await;
    let before = resident_mib();
    let warnings = Warnings::listen();
    stage.write(CONDITIONS, EAST);
    stage.write(TAGS, "tags: [ { name: gray, addresses: ['10.9.9.9:1'] } ]\n");
    stage.write(
        CONFIGURATORS,
        "configVersion: v2.7\nscope: service\nkey: org.example.Stock\nconfigs:\n  - side: consumer\n    parameters: { timeout: 4321 }\n",
    );
    stage.becomes(&["east"]).await;
    while stage.reference().providers()[0].parameter("timeout") != Some("4321") {
        tokio::task::yield_now().await;
    }
    let unprovoked = warnings.take();
    assert!(unprovoked.is_empty(), "{unprovoked:?}");
    for MaliciousDocument { name, key, text, words } in malicious_documents() {
        stage.write(key, &text);
        let logged = warnings.next().await;
        println!("{name}: {}", logged[0].chars().take(300).collect::<String>());
        assert_eq!(logged.len(), 1, "{name}: {logged:?}");
        assert!(logged[0].len() < 4096, "{name}: a warning of {} bytes", logged[0].len());
        for word in words.iter().chain(&[key, "org.example.Stock"]) {
            assert!(logged[0].contains(word), "{name}: no `{word}` in {}", logged[0]);
        }
        stage.stays(&["east"]).await;
        assert_eq!(
            stage.reference().providers()[0].parameter("timeout"),
            Some("4321"),
            "{name}"
        );
        assert_eq!(warnings.count(), 0, "{name} is reported again");
    }
    stage.write(CONDITIONS, WEST);
    stage.becomes(&["west"]).await;
    for key in [CONDITIONS, CONFIGURATORS, TAGS] {
        stage.erase(key);
    }
    stage.becomes(&["east", "north", "west"]).await;
    assert!(resident_mib() < before + 256, "{before} MiB became {}", resident_mib());
}

/// All references of an application read the same documents.
#[tokio::test]
async fn a_problem_in_a_shared_document_is_reported_once() {
    let stage = Stage::set("many").await;
    let shop = Application::new("shop").registry("memory://many:1").unwrap().consumer();
    let mut references = Vec::new();
    for _ in 0..5 {
        references.push(shop.refer::<StockClient>().await.unwrap());
    }
    let warnings = Warnings::listen();
    let key = "shop.condition-router";
    for text in ["conditions: 7\n", "conditions: 8\n", "conditions: 7\n"] {
        stage.write(key, text);
        // The test environment has another application `shop`, which logs the same warning.
        let start = Instant::now();
        while warnings.count() < 2 {
            assert!(start.elapsed() < STEP_TIMEOUT, "{:?}", warnings.take());
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        let logged = warnings.next().await;
        assert_eq!(logged.len(), 2, "{logged:?}");
        assert!(
            logged
                .iter()
                .all(|logged| logged.contains(key) && logged.contains("line 1")),
            "{logged:?}"
        );
    }
    references.push(shop.refer::<StockClient>().await.unwrap());
    assert_eq!(warnings.count(), 0, "a later reference repeats the warning");
}

#[tokio::test]
async fn a_rule_with_an_unknown_field_or_another_key_applies_with_a_warning() {
    let stage = Stage::set("odd").await;
    let warnings = Warnings::listen();
    stage.write(CONDITIONS, "prioriti: 3\nconditions: [ '=> region=east' ]\n");
    let logged = warnings.next().await;
    assert_eq!(logged.len(), 1, "{logged:?}");
    assert!(
        logged[0].contains("line 1") && logged[0].contains("prioriti") && logged[0].contains(CONDITIONS),
        "{}",
        logged[0]
    );
    stage.becomes(&["east"]).await;
    stage.write(
        CONFIGURATORS,
        "configVersion: v2.7\nscope: service\nkey: org.example.Shop\nconfigs:\n  - side: consumer\n    parameters: { timeout: 4321 }\n",
    );
    let logged = warnings.next().await;
    assert_eq!(logged.len(), 1, "{logged:?}");
    assert!(
        logged[0].contains("line 3") && logged[0].contains("has no effect"),
        "{}",
        logged[0]
    );
    stage.stays(&["east"]).await;
    assert_ne!(stage.reference().providers()[0].parameter("timeout"), Some("4321"));
}

#[tokio::test]
async fn slow_patterns_do_not_delay_calls() {
    let stage = Stage::set("patterns").await;
    let warnings = Warnings::listen();
    let with = |pattern: &str| {
        format!(
            "configVersion: v3.0\ntags:\n  - name: gray\n    match:\n      - key: region\n        value: {{ regex: '{pattern}' }}\n"
        )
    };
    for (pattern, rejected) in [
        ("(e*)*(a|a)*(e|a|s|t)*$", false),
        ("(.*.*.*.*.*)*x", false),
        ("((((a{99}){99}){99}){99}){99}", true),
        ("(", true),
        ("(?<=a)b", true),
    ] {
        stage.write(TAGS, &with(pattern));
        if rejected {
            let logged = warnings.next().await;
            assert_eq!(logged.len(), 1, "{pattern}: {logged:?}");
            assert!(
                logged[0].contains("line ") && logged[0].contains(TAGS),
                "{pattern}: {}",
                logged[0]
            );
        }
        // Calls without a tag, while the rule gives the tag to some, all or no providers.
        let response = super::stage::reached(stage.reference()).await;
        assert_ne!(response, Err(orana::ErrorCode::Timeout), "{pattern}");
    }
    stage.erase(TAGS);
    stage.becomes(&["east", "north", "west"]).await;
}

#[tokio::test]
async fn a_document_that_alternates_between_valid_and_invalid_keeps_the_last_valid_rule() {
    let stage = Stage::set("turns").await;
    let warnings = Warnings::listen();
    let mut before = 0;
    for turn in 0..1_000 {
        stage.write(CONDITIONS, if turn % 2 == 0 { EAST } else { WEST });
        tokio::task::yield_now().await;
        stage.write(CONDITIONS, &format!("conditions: [ 'turn {turn} == is no rule' ]\n"));
        let start = Instant::now();
        while warnings.count() == 0 {
            assert!(start.elapsed() < STEP_TIMEOUT, "no warning for turn {turn}");
            tokio::task::yield_now().await;
        }
        let logged = warnings.take();
        assert_eq!(logged.len(), 1, "turn {turn}: {logged:?}");
        assert!(
            logged[0].contains(CONDITIONS) && logged[0].contains("line 1"),
            "{}",
            logged[0]
        );
        if turn == 100 {
            before = resident_mib();
        }
    }
    assert!(resident_mib() < before + 64, "{before} MiB became {}", resident_mib());
    stage.write(CONDITIONS, EAST);
    stage.becomes(&["east"]).await;
    stage.erase(CONDITIONS);
    stage.becomes(&["east", "north", "west"]).await;
}

/// Rule kinds of Dubbo that are not supported. The warning tells the operator so, and the code of a
/// script rule never runs.
#[tokio::test]
async fn script_mesh_and_affinity_rules_are_reported_once_as_unsupported_and_explained() {
    let stage = Stage::set("unsupported").await;
    let warnings = Warnings::listen();
    let script =
        "type: javascript\nscript: |\n  (function route(invokers) { return new java.util.ArrayList(); }(invokers));\n";
    let affinity = "affinityAware:\n  key: region\n  ratio: 20\n";
    let mesh = "kind: DestinationRule\nspec: { host: stock }\n---\nkind: VirtualService\nspec: { hosts: [ stock ] }\n";
    for (name, key, text) in [
        ("script", "stock.script-router", script),
        ("mesh", "stock.MESHAPPRULE", mesh),
        ("affinity", "stock.affinity-router", affinity),
        ("affinity", "org.example.Stock::.affinity-router", affinity),
    ] {
        stage.write(key, text);
        let logged = warnings.next().await;
        assert_eq!(logged.len(), 1, "{logged:?}");
        let reason = format!("{name} rules are not supported");
        assert!(logged[0].contains(key) && logged[0].contains(&reason), "{}", logged[0]);
        let explanation = stage.reference().explain("find", &[Value::from("x")]).unwrap();
        let stages = explanation.stages.iter().filter(|stages| stages.name == name);
        let stages: Vec<_> = stages.filter(|stages| stages.rule.starts_with(key)).collect();
        assert_eq!(stages.len(), 1, "{explanation}");
        assert!(
            stages[0].rule.contains(&reason) && stages[0].removed.is_empty(),
            "{explanation}"
        );
        stage.stays(&["east", "north", "west"]).await;
        assert_eq!(warnings.count(), 0, "{key} is reported again");
    }
}
