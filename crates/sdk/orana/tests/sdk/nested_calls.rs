//! Calls made while serving another call: they inherit its deadline and its attachments.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use orana::call::ForwardedAttachments;
use orana::{Application, Client, Context, Error, ErrorCode, Provider};
use tokio::sync::mpsc;

/// The provider at the end of the chain.
#[orana::service(interface = "org.example.Back")]
trait Back {
    /// The received attachments. The key `left` holds the remaining time of the caller in milliseconds,
    /// if it was sent.
    async fn seen(&self) -> orana::Result<HashMap<String, String>>;
}

/// The provider in the middle.
#[orana::service(interface = "org.example.Front")]
trait Front {
    /// Waits for `millis`, then calls the last provider.
    async fn relay(&self, millis: u32) -> orana::Result<HashMap<String, String>>;
}

struct Last;

impl Back for Last {
    async fn seen(&self) -> orana::Result<HashMap<String, String>> {
        let context = Context::current().expect("a call is under way");
        let attachments = context.attachments().iter();
        let mut seen: HashMap<_, _> = attachments
            .map(|(name, text)| (name.to_owned(), text.to_owned()))
            .collect();
        if let Some(deadline) = context.deadline() {
            let left = deadline.saturating_duration_since(Instant::now());
            seen.insert("left".to_owned(), left.as_millis().to_string());
        }
        Ok(seen)
    }
}

struct Between {
    back: BackClient,
    /// The errors of failed calls to the last provider.
    failed: mpsc::UnboundedSender<Error>,
}

impl Front for Between {
    async fn relay(&self, millis: u32) -> orana::Result<HashMap<String, String>> {
        tokio::time::sleep(Duration::from_millis(millis.into())).await;
        let seen = self.back.with(|calls| calls.attachment("mine", "front")).seen().await;
        if let Err(error) = &seen {
            let _ = self.failed.send(error.clone());
        }
        seen
    }
}

/// Two providers, where the first calls the second, and a client of the first.
struct Chain {
    front: FrontClient,
    failed: mpsc::UnboundedReceiver<Error>,
    _providers: [Provider; 2],
}

/// Creates a chain. The first provider calls the second with these parameters.
async fn chain(name: &str, parameters: &[(&str, &str)]) -> Chain {
    let app = Application::new(name).registry(&format!("memory://{name}:1")).unwrap();
    let listen = || app.provider().listen("127.0.0.1:0");
    let back = listen().export(BackService::new(Last)).start().await.unwrap();
    let mut refer = app.consumer().refer::<BackClient>();
    for (key, value) in parameters {
        refer = refer.parameter(key, value);
    }
    let (failed, errors) = mpsc::unbounded_channel();
    let between = Between {
        back: refer.await.unwrap(),
        failed,
    };
    let front = listen().export(FrontService::new(between)).start().await.unwrap();
    Chain {
        front: app.consumer().refer::<FrontClient>().await.unwrap(),
        failed: errors,
        _providers: [back, front],
    }
}

fn within(front: &FrontClient, time: Duration) -> FrontClient {
    front.with(|calls| calls.deadline(Instant::now() + time))
}

#[tokio::test]
async fn nested_calls_have_the_remaining_time_of_the_served_call() {
    let chain = chain("budget", &[("timeout", "120000")]).await;
    let seen = chain.front.relay(1).await.unwrap();
    assert_eq!(seen.get("left"), None, "the caller has sent no deadline");
    // Longer than the deadline, so that only the deadline matters.
    let patient = chain.front.with(|calls| calls.timeout(Duration::from_secs(120)));
    let seen = within(&patient, Duration::from_secs(60)).relay(200).await.unwrap();
    let left: u64 = seen["left"].parse().unwrap();
    assert!(left <= 59_800, "{left}");
}

#[tokio::test]
async fn no_nested_call_is_made_after_the_deadline() {
    let mut chain = chain("over", &[]).await;
    let error = within(&chain.front, Duration::from_secs(1))
        .relay(1_100)
        .await
        .unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    let behind = chain.failed.recv().await.unwrap();
    assert_eq!(behind.code(), ErrorCode::TimeoutTerminate, "{behind}");
    assert_eq!(behind.address(), None, "no provider was called");
    let error = within(&chain.front, Duration::ZERO).relay(0).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::TimeoutTerminate, "{error}");
}

#[tokio::test]
async fn a_consumer_can_disable_the_countdown() {
    let chain = chain("countless", &[("enable-timeout-countdown", "false")]).await;
    let seen = within(&chain.front, Duration::from_secs(60)).relay(1).await.unwrap();
    assert_eq!(seen.get("left"), None);
}

#[tokio::test]
async fn attachments_are_forwarded_but_not_the_tag() {
    let chain = chain("travelling", &[]).await;
    let front = chain.front.with(|calls| {
        let calls = calls.attachment("trace", "t1").attachment("mine", "consumer");
        calls.attachment("dubbo.tag", "gray")
    });
    let seen = front.relay(0).await.unwrap();
    assert_eq!(seen["trace"], "t1");
    assert_eq!(seen["mine"], "front", "the call's own attachments win");
    assert_eq!(seen.get("dubbo.tag"), None);
}

#[tokio::test]
async fn a_consumer_can_select_the_forwarded_attachments() {
    for (value, expected) in [("false", vec!["mine"]), ("tenant", vec!["mine", "tenant"])] {
        let chain = chain(&format!("forward-{value}"), &[("forward-attachments", value)]).await;
        let front = chain
            .front
            .with(|calls| calls.attachment("trace", "t1").attachment("tenant", "x"));
        let mut seen: Vec<_> = front.relay(0).await.unwrap().into_keys().collect();
        seen.retain(|name| name != "remote.application");
        seen.sort();
        assert_eq!(seen, expected, "{value}");
    }
    // Outside of a served call, nothing is forwarded.
    let chain = chain("outside", &[]).await;
    let front = chain
        .front
        .with(|calls| calls.forward(ForwardedAttachments::None).attachment("trace", "t1"));
    assert_eq!(front.relay(0).await.unwrap()["trace"], "t1");
}
