//! The deadline of a Java consumer is passed on through a Rust provider to the next one.

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use orana::{Application, Context, Export, Provider};
use orana_tests::{
    run_scenario,
    sdk::programs::{BuiltBinary, ProgramKind},
    tier,
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// The timeout of the Java consumer in milliseconds, and the delay of the first provider before it
/// calls the next one.
const TIMEOUT: u64 = 4_000;
const DELAY: Duration = Duration::from_millis(300);

#[orana::service(interface = "org.example.peer.Greeter")]
trait Greeter {
    async fn say_hello(&self, name: String) -> orana::Result<String>;
}

/// Calls the next provider after a delay.
struct ForwardingGreeter(GreeterClient);

impl Greeter for ForwardingGreeter {
    async fn say_hello(&self, name: String) -> orana::Result<String> {
        tokio::time::sleep(DELAY).await;
        self.0.say_hello(name).await
    }
}

/// Returns the remaining time of its caller in milliseconds.
struct DeadlineGreeter;

impl Greeter for DeadlineGreeter {
    async fn say_hello(&self, _: String) -> orana::Result<String> {
        let deadline = Context::current().and_then(|context| context.deadline());
        let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()).as_millis());
        Ok(left.map_or("left nothing said".to_owned(), |left| format!("left {left}")))
    }
}

#[tier(interop)]
fn the_deadline_of_a_java_consumer_reaches_the_provider_behind_a_rust_one() {
    run_scenario("sdk-countdown", 1, |scenario| {
        let runtime = tokio::runtime::Runtime::new()?;
        let [front, _back] = runtime.block_on(start_chain())?;
        let flags = format!(
            "--application java --address dubbo://{} --timeout {TIMEOUT} --calls 1",
            front.address()
        );
        let left = |name: &str, flags: String| {
            let flags: Vec<String> = flags.split(' ').map(str::to_owned).collect();
            let rust = BuiltBinary(PathBuf::new());
            let mut consumer = ProgramKind::Java33.start(scenario, &rust, name, &flags)?;
            consumer.wait_for("left", WAIT_TIMEOUT)
        };
        let output = left("greeter-consumer", format!("{flags} --countdown true"))?;
        let millis: u64 = output.parse().with_context(|| format!("a number: {output}"))?;
        let most = TIMEOUT - u64::try_from(DELAY.as_millis())?;
        ensure!((1..=most).contains(&millis), "{millis} of {TIMEOUT} ms are left");
        let output = left("greeter-consumer", flags)?;
        ensure!(output == "nothing said", "without a countdown: {output}");
        Ok(())
    });
}

/// Starts a provider that calls another one.
async fn start_chain() -> Result<[Provider; 2]> {
    let application = Application::new("chain");
    let listen = || application.provider().listen("127.0.0.1:0");
    let back = listen()
        .export(Export::new(GreeterService::new(DeadlineGreeter)).group("back"))
        .start()
        .await?;
    // The timeout of this reference is longer than the remaining time of the Java consumer.
    let behind = application
        .consumer()
        .refer::<GreeterClient>()
        .group("back")
        .direct(&back.address().to_string())
        .timeout(Duration::from_secs(60))
        .await?;
    let front = listen()
        .export(GreeterService::new(ForwardingGreeter(behind)))
        .start()
        .await?;
    Ok([front, back])
}
