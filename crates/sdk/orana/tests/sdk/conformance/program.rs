//! Rules that a program sets, together with rules of operators.

use orana::Client;
use orana::config::SetupErrorKind;

use super::fleet::{Fleet, StockClient, becomes};

const REGIONS: &[(&str, &[(&str, &str)])] = &[
    ("east", &[("region", "east")]),
    ("west", &[("region", "west")]),
    ("south", &[("region", "south")]),
];

/// Overrides for the consumers of the service.
fn overrides(parameters: &str) -> String {
    format!("key: org.example.Stock\nconfigs:\n  - side: consumer\n    parameters: {{ {parameters} }}\n")
}

#[tokio::test]
async fn conditions_of_a_program_narrow_the_result_of_the_operators_conditions() {
    let fleet = Fleet::of("own-conditions", REGIONS).await;
    let refer = fleet.shop().consumer().refer::<StockClient>().retries(0);
    let stock = refer
        .conditions("conditions: ['method=find => region!=south']\n")
        .await
        .unwrap();
    becomes(stock.reference(), Ok(&["east", "west"])).await;
    let explanation = stock.reference().explain("find", &["x".into()]).unwrap().to_string();
    assert!(
        explanation.contains("(rule conditions defined in code line 1)"),
        "{explanation}"
    );
    fleet.write(
        "org.example.Stock::.condition-router",
        "conditions: ['=> region!=east']\n",
    );
    becomes(stock.reference(), Ok(&["west"])).await;
}

#[tokio::test]
async fn overrides_of_a_program_are_weaker_than_those_of_operators() {
    let fleet = Fleet::of("own-overrides", REGIONS).await;
    let refer = fleet.shop().consumer().refer::<StockClient>().retries(0);
    let stock = refer
        .overrides(&overrides("find.mock: 'force:return \"own\"'"))
        .await
        .unwrap();
    becomes(stock.reference(), Ok(&["own"])).await;
    let operators = overrides("find.mock: 'force:return \"operator\"'");
    fleet.write("org.example.Stock::.configurators", &operators);
    becomes(stock.reference(), Ok(&["operator"])).await;
    fleet
        .documents
        .delete("dubbo", "org.example.Stock::.configurators")
        .unwrap();
    becomes(stock.reference(), Ok(&["own"])).await;
}

#[tokio::test]
async fn tags_of_a_program_apply_until_an_operator_writes_tags() {
    let fleet = Fleet::of("own-tags", REGIONS).await;
    let tags = |region: &str| {
        format!(
            "configVersion: v3.0\ntags: [{{ name: gray, match: [{{ key: region, value: {{ exact: {region} }} }}] }}]\n"
        )
    };
    let refer = fleet.shop().consumer().refer::<StockClient>().retries(0);
    let stock = refer.tags(&tags("east")).await.unwrap();
    let gray = stock.reference().clone().attachment("dubbo.tag", "gray");
    becomes(&gray, Ok(&["east"])).await;
    fleet.write("stock.tag-router", &tags("west"));
    becomes(&gray, Ok(&["west"])).await;
}

#[tokio::test]
async fn an_invalid_rule_of_a_program_fails_its_reference() {
    let fleet = Fleet::of("own-mistakes", &[("a", &[])]).await;
    let refer = || fleet.shop().consumer().refer::<StockClient>();
    for (refer, expected) in [
        (
            refer().conditions("force: true\nconditions: ['this == is none']\n"),
            "line 2",
        ),
        (refer().conditions("conditions: []\n"), "it contains no rule"),
        (refer().overrides("configs: []\n"), "`key` is missing"),
        (refer().tags("tags: [{ addresses: [a] }]\n"), "a tag needs a `name`"),
    ] {
        let Err(error) = refer.await else { panic!("{expected}") };
        assert_eq!(error.kind(), SetupErrorKind::Invalid);
        assert!(error.to_string().contains(expected), "{error}");
    }
}
