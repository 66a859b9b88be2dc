//! Concurrent calls while rules and lists change every millisecond.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use orana::Client;
use orana_core::ServiceUrl;
use orana_discovery::backend::RegistryBackend;
use parking_lot::Mutex;

use super::stage::{CONDITIONS, CONFIGURATORS, Stage, Stock as _, TAGS};

/// The test ends after this many changes and this many calls.
const ROUNDS: usize = 1_500;
const CALLERS: usize = 8;

/// Each rule leaves at least one provider. A permanent rule excludes the third provider.
const CHANGES: [(&str, Option<&str>); 12] = [
    (CONDITIONS, Some("conditions: [ '=> region=east' ]\n")),
    (
        TAGS,
        Some("tags: [ { name: gray, match: [ { key: region, value: { exact: west } } ] } ]\n"),
    ),
    (CONDITIONS, Some("conditions: [ '=> region=west' ]\n")),
    (CONDITIONS, Some("conditions: [ 'no rule at all' ]\n")),
    (
        CONFIGURATORS,
        Some("key: org.example.Stock\nconfigs: [ { side: consumer, parameters: { weight: 0 } } ]\n"),
    ),
    (CONDITIONS, Some("conditions: [ '=> region=east,west' ]\n")),
    (TAGS, None),
    (
        CONFIGURATORS,
        Some(
            "key: org.example.Stock\nconfigs: [ { side: consumer, parameters: { loadbalance: consistenthash, weight: 7 } } ]\n",
        ),
    ),
    (
        CONDITIONS,
        Some(
            "configVersion: v3.1\nconditions: [ { from: { match: 'method=find' }, to: [ { match: region=east, weight: 3 }, { match: region=west } ] } ]\n",
        ),
    ),
    (CONFIGURATORS, Some("key: org.example.Stock\nconfigs: nothing\n")),
    (CONDITIONS, None),
    (CONFIGURATORS, None),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn calls_reach_only_allowed_providers_while_everything_changes() {
    let stage = Stage::set("stress").await;
    stage.write(
        "shop.condition-router",
        "force: true\nconditions: [ '=> region!=north' ]\n",
    );
    stage.becomes(&["east", "west"]).await;
    let over = Arc::new(AtomicBool::new(false));
    let reached = Arc::new(Mutex::new(BTreeMap::<String, usize>::new()));
    let errors = Arc::new(Mutex::new(Vec::<String>::new()));
    let callers: Vec<_> = (0..CALLERS)
        .map(|caller| {
            let (over, reached, errors) = (Arc::clone(&over), Arc::clone(&reached), Arc::clone(&errors));
            let stock = match caller % 2 {
                0 => stage.stock.with(|calls| calls.attachment("dubbo.tag", "gray")),
                _ => stage.stock.with(|calls| calls),
            };
            tokio::spawn(async move {
                while !over.load(Ordering::Relaxed) {
                    match stock.find("x".into()).await {
                        Ok(who) => *reached.lock().entry(who).or_default() += 1,
                        Err(error) => errors.lock().push(error.to_string()),
                    }
                }
            })
        })
        .collect();
    // An unreachable provider comes and goes, so that the list changes.
    let passing = ServiceUrl::parse("dubbo://127.0.0.1:1/org.example.Stock?region=north&application=stock").unwrap();
    let mut tick = tokio::time::interval(Duration::from_millis(1));
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut changes = 0_usize;
    let calls = || reached.lock().values().sum::<usize>() + errors.lock().len();
    while changes < ROUNDS || calls() < ROUNDS {
        tick.tick().await;
        let (key, text) = CHANGES[changes % CHANGES.len()];
        match text {
            Some(text) => stage.write(key, text),
            None => stage.erase(key),
        }
        match changes % 10 {
            3 => stage.registry.register(&passing).await.unwrap(),
            8 => stage.registry.unregister(&passing).await.unwrap(),
            _ => {}
        }
        changes += 1;
    }
    over.store(true, Ordering::Relaxed);
    for caller in callers {
        caller.await.expect("callers do not panic");
    }
    let reached = std::mem::take(&mut *reached.lock());
    let errors = std::mem::take(&mut *errors.lock());
    assert!(errors.is_empty(), "{} errors; the first: {}", errors.len(), errors[0]);
    assert!(reached.keys().eq(["east", "west"]), "{reached:?}");
    for key in ["shop.condition-router", CONDITIONS, CONFIGURATORS, TAGS] {
        stage.erase(key);
    }
    stage.becomes(&["east", "north", "west"]).await;
}
