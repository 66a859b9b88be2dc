//! Overrides with invalid values.

use std::time::Instant;

use super::stage::{CONFIGURATORS, STEP_TIMEOUT, Stage, Stock as _, Warnings};

fn override_document(key: &str, value: &str) -> String {
    format!(
        "configVersion: v2.7\nscope: service\nkey: org.example.Stock\nconfigs:\n  - side: consumer\n    parameters: {{ '{key}': '{value}', mark: \
         '{key}' }}\n"
    )
}

/// Waits until the override with this mark is in force.
async fn active(stage: &Stage, mark: Option<&str>) {
    let start = Instant::now();
    while stage.reference().providers()[0].parameter("mark") != mark {
        assert!(start.elapsed() < STEP_TIMEOUT, "{mark:?} does not come");
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn an_unknown_load_balancer_is_reported_once_and_random_is_used() {
    let stage = Stage::set("balances").await;
    let warnings = Warnings::listen();
    for _ in 0..3 {
        stage.write(CONFIGURATORS, &override_document("loadbalance", "nonsense"));
        active(&stage, Some("loadbalance")).await;
        stage.stays(&["east", "north", "west"]).await;
        stage.erase(CONFIGURATORS);
        active(&stage, None).await;
    }
    let logged = warnings.take();
    assert_eq!(logged.len(), 1, "{logged:?}");
    assert!(
        logged[0].contains("nonsense") && logged[0].contains("load balance"),
        "{}",
        logged[0]
    );
}

#[tokio::test]
async fn invalid_values_do_not_fail_calls() {
    let stage = Stage::set("nonsense").await;
    let warnings = Warnings::listen();
    let long = "9".repeat(10_000);
    for (key, value) in [
        ("cluster", "nonsense"),
        ("mock", "nonsense"),
        ("mock", "fail:return {"),
        ("weight", "heavy"),
        ("weight", "-2147483648"),
        ("weight", &long),
        ("warmup", "-1"),
        ("timeout", "soon"),
        ("timeout", "-5"),
        ("timeout", &long),
        ("retries", "-7"),
        ("retries", "99999999999"),
        ("sticky", "perhaps"),
        ("actives", "several"),
        ("reference.filter", "nonsense,-default,,"),
        ("forks", "0"),
        ("serialization", "nonsense"),
        ("merger", "nonsense"),
        ("methods", ","),
        ("circuitbreaker", "maybe"),
    ] {
        stage.write(CONFIGURATORS, &override_document(key, value));
        active(&stage, Some(key)).await;
        stage.stays(&["east", "north", "west"]).await;
        let logged = warnings.take();
        println!(
            "{key}={}: {} warnings {:?}",
            value.chars().take(20).collect::<String>(),
            logged.len(),
            logged.first()
        );
        assert!(logged.len() <= 3, "{key}={value}: {logged:?}");
        stage.erase(CONFIGURATORS);
        active(&stage, None).await;
    }
    stage.stays(&["east", "north", "west"]).await;
}

#[tokio::test]
async fn an_invalid_forced_mock_is_the_error_of_its_calls() {
    let stage = Stage::set("forced").await;
    stage.write(CONFIGURATORS, &override_document("find.mock", "force:return {{{"));
    active(&stage, Some("find.mock")).await;
    // For a method that returns a string, text that is not JSON is the string itself.
    let response = stage.stock.find("x".into()).await;
    println!("{response:?}");
    match response {
        Ok(text) => assert_eq!(text, "{{{"),
        Err(error) => assert!(error.to_string().contains("mock"), "{error}"),
    }
    stage.erase(CONFIGURATORS);
    stage.becomes(&["east", "north", "west"]).await;
}
