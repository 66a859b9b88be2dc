//! Special cases of cluster strategies and of the selection of providers.

use std::time::Duration;

use orana::{Client, ErrorCode};

use super::fleet::{Fleet, Stock as _, becomes, find};
use super::network::{call, reference, urls};

const THREE: &[&str] = &["dubbo://h:1/i", "dubbo://h:2/i", "dubbo://h:3/i"];

#[tokio::test]
async fn the_only_candidate_is_called_even_if_it_is_down() {
    let (network, invoker) = reference("retries=0", &THREE[..1]).await;
    network.down(1, true);
    assert_eq!(call(&invoker, "say", "x").await, Ok(1));
}

#[tokio::test]
async fn sticky_calls_use_one_provider_for_all_methods_until_it_is_down() {
    let (network, invoker) = reference("sticky=true&loadbalance=roundrobin&retries=0", THREE).await;
    let first = call(&invoker, "say", "x").await.unwrap();
    for method in ["say", "hear", "say"] {
        assert_eq!(call(&invoker, method, "x").await, Ok(first));
    }
    network.fail(&[first]);
    call(&invoker, "say", "x").await.unwrap_err();
    network.fail(&[]);
    assert_eq!(
        call(&invoker, "say", "x").await,
        Ok(first),
        "a failed call does not end the stickiness"
    );
    network.down(first, true);
    let second = call(&invoker, "say", "x").await.unwrap();
    assert_ne!(first, second);
    network.down(first, false);
    for _ in 0..5 {
        assert_eq!(
            call(&invoker, "hear", "x").await,
            Ok(second),
            "it does not return to the first provider"
        );
    }
}

#[tokio::test]
async fn with_all_weights_zero_round_robin_uses_the_first_provider_and_random_uses_all() {
    let none = [1, 2, 3].map(|port| format!("dubbo://h:{port}/i?weight=0"));
    let none: Vec<&str> = none.iter().map(String::as_str).collect();
    let (network, invoker) = reference("loadbalance=roundrobin", &none).await;
    for _ in 0..9 {
        call(&invoker, "say", "x").await.unwrap();
    }
    assert_eq!(network.called(), [1; 9]);
    let (network, invoker) = reference("loadbalance=random", &none).await;
    for _ in 0..300 {
        call(&invoker, "say", "x").await.unwrap();
    }
    let called = network.called();
    assert!([1, 2, 3].iter().all(|port| called.contains(port)));
}

#[tokio::test]
async fn failover_reuses_a_provider_only_if_there_is_no_other() {
    let (network, invoker) = reference("retries=3", THREE).await;
    network.fail(&[1, 2, 3]);
    call(&invoker, "say", "x").await.unwrap_err();
    let mut called = network.called();
    assert_eq!(called.len(), 4);
    called[..3].sort_unstable();
    assert_eq!(called[..3], [1, 2, 3]);
}

#[tokio::test]
async fn there_are_at_most_as_many_forks_as_available_providers() {
    let (network, invoker) = reference("cluster=forking&forks=3", THREE).await;
    network.down(2, true);
    network.down(3, true);
    assert_eq!(call(&invoker, "say", "x").await, Ok(1));
    assert_eq!(network.called(), [1]);
}

#[tokio::test]
async fn broadcast_fails_if_any_call_failed_even_below_the_fail_percent() {
    for percent in [0, 10, 50, 100] {
        let query = format!("cluster=broadcast&broadcast.fail.percent={percent}");
        let (network, invoker) = reference(&query, THREE).await;
        network.fail(&[2]);
        assert_eq!(call(&invoker, "say", "x").await, Err(ErrorCode::Network), "{percent}");
    }
}

#[tokio::test(start_paused = true)]
async fn failback_uses_the_current_rules_and_provider_list_for_a_retry() {
    let (network, invoker) = reference("cluster=failback", &THREE[..1]).await;
    network.fail(&[1]);
    // The caller gets null, which is not a number.
    let call = tokio::spawn(async move {
        let method = orana_core::ServiceMethod::new(orana_core::ServiceKey::new("i", None, None), "say", "");
        let invocation = orana_core::Invocation::new(method.into(), orana_core::EncodedArguments::empty());
        let reply = orana_core::Invoker::invoke(&invoker, &invocation).await.unwrap();
        assert!(reply.is_null());
        invoker
    });
    let invoker = call.await.unwrap();
    assert_eq!(network.called(), [1]);
    invoker.directory().notify(urls(&THREE[1..2]));
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert_eq!(network.called(), [2]);
}

#[tokio::test]
async fn an_override_cannot_change_the_cluster_strategy_but_other_values_apply_at_once() {
    let fleet = Fleet::of("fixed-strategy", &[("a", &[])]).await;
    let stock = fleet.refer(&[]).await;
    becomes(stock.reference(), Ok(&["a"])).await;
    let rule = "configVersion: v2.7\nscope: service\nkey: org.example.Stock\nenabled: true\nconfigs:\n  - side: consumer\n    \
                parameters: { cluster: failsafe, retries: 4 }\n";
    fleet.write("org.example.Stock::.configurators", rule);
    let stock = stock.reference();
    let start = std::time::Instant::now();
    while !stock
        .providers()
        .iter()
        .all(|url| url.parameter("retries") == Some("4"))
    {
        assert!(start.elapsed() < super::fleet::STEP_TIMEOUT, "the rule has not arrived");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    // `failsafe` would hide the error behind null.
    let item = [orana::Value::from("x")];
    stock
        .call("no_such_method", &["java.lang.String"], &item)
        .await
        .unwrap_err();
    assert_eq!(find(stock, "x").await.unwrap(), "a");
}

#[tokio::test]
async fn a_mock_does_not_replace_an_exception_of_the_service() {
    let fleet = Fleet::of("honest-mock", &[("a", &[])]).await;
    let stock = fleet.refer(&[("mock", "return null")]).await;
    let error = stock.find("trouble".into()).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Business);
    let forced = fleet.refer(&[("mock", "forceful")]).await;
    let error = forced.find("x".into()).await.unwrap_err();
    assert!(
        error.to_string().contains("forceful"),
        "any text with this prefix forces the mock: {error}"
    );
    assert_eq!(fleet.calls(), 1);
}
