//! A Rust provider or consumer of `org.orana.interop.Greeter`. A test controls it with the same command
//! lines as the Java and Go applications:
//!
//! ```text
//!   registry=HOST:PORT|URL name=APPLICATION [session=MILLIS] [check=off] [metadata=local|remote]
//!   provider: port=PORT [seen=PORT] [host=ADDRESS] [protocol=dubbo|tri] [lane=VALUE]
//!   consumer: [rate=CALLS_PER_SECOND] [timeout=MILLIS] [heartbeat=MILLIS]
//! ```
//!
//! `check=off` lets the application start without the registry. `seen` is the port that consumers call.
//! `lane` is a parameter of the provider that tag rules can match.
//!
//! A provider prints `READY PORT` once it is registered. A consumer prints `READY MILLIS` after its
//! first reply, with the time since its start, and accepts the commands `COUNT` and `DELAY MILLIS`.
//! Both shut down when their standard input ends or on SIGTERM.
#![allow(clippy::print_stdout, reason = "a peer talks to the test by its standard output")]

use std::io::BufRead;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use orana_tests::sdk_drill::arguments::ProgramArguments;
use orana_tests::sdk_drill::caller::SteadyCaller;
use orana_tests::sdk_drill::greeter::{GreeterClient, GreeterProvider, GreeterService};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

#[tokio::main]
async fn main() -> Result<()> {
    let started = Instant::now();
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .init();
    let arguments = ProgramArguments::read(std::env::args().skip(1))?;
    let commands = commands();
    match &*arguments.role {
        "provider" => provide(&arguments, commands).await,
        "consumer" => consume(&arguments, commands, started).await,
        other => bail!("unknown role `{other}`; known: `provider`, `consumer`"),
    }
}

async fn provide(arguments: &ProgramArguments, commands: mpsc::Receiver<String>) -> Result<()> {
    let application = arguments.application()?;
    let port: u16 = arguments.number("port")?.context("`port=PORT` is missing")?;
    let seen = arguments.number("seen")?.unwrap_or(port);
    let host = arguments.text("host").unwrap_or("127.0.0.1");
    let protocol = arguments.text("protocol").unwrap_or("dubbo");
    let builder = application.provider().listen(format!("{protocol}://{host}:{port}"));
    // Without this a new provider gets few calls in its first ten minutes.
    let mut builder = builder.parameter("warmup", 1).advertise(format!("{host}:{seen}"));
    if let Some(lane) = arguments.text("lane") {
        builder = builder.parameter("lane", lane);
    }
    let provider = builder
        .export(GreeterService::new(GreeterProvider(seen)))
        .start()
        .await?;
    println!("READY {seen}");
    run_commands(commands, |command| bail!("unknown provider command `{command}`")).await?;
    let stopped = provider.stop().await;
    application.close().await;
    println!("STOPPED unfinished={}", stopped.unfinished);
    Ok(())
}

async fn consume(arguments: &ProgramArguments, commands: mpsc::Receiver<String>, started: Instant) -> Result<()> {
    let application = arguments.application()?;
    let timeout = Duration::from_millis(arguments.number("timeout")?.unwrap_or(5_000));
    let mut refer = application.consumer().refer::<GreeterClient>();
    if let Some(heartbeat) = arguments.text("heartbeat") {
        refer = refer.parameter("heartbeat", heartbeat);
    }
    let greeter = refer.check(false).retries(0).timeout(timeout).await?;
    let caller = SteadyCaller::new(greeter);
    caller.first_response().await;
    println!("READY {}", started.elapsed().as_millis());
    let rate = arguments.number("rate")?.unwrap_or(50);
    let calls = tokio::spawn({
        let caller = caller.clone();
        async move { caller.run(rate).await }
    });
    let outcome = run_commands(commands, |command| {
        match command.split_once(' ') {
            None if command == "COUNT" => println!("{}", caller.take_counts()),
            Some(("DELAY", millis)) => caller.set_delay(millis.parse()?),
            _ => bail!("unknown consumer command `{command}`"),
        }
        Ok(())
    });
    let outcome = outcome.await;
    calls.abort();
    application.close().await;
    outcome
}

/// The lines of standard input.
fn commands() -> mpsc::Receiver<String> {
    let (output, commands) = mpsc::channel(16);
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines().map_while(Result::ok) {
            if output.blocking_send(line).is_err() {
                return;
            }
        }
    });
    commands
}

/// Runs commands until standard input ends or SIGTERM arrives.
async fn run_commands(mut commands: mpsc::Receiver<String>, mut take: impl FnMut(&str) -> Result<()>) -> Result<()> {
    let mut terminated = signal(SignalKind::terminate())?;
    loop {
        tokio::select! {
            command = commands.recv() => match command {
                Some(command) => take(&command)?,
                None => return Ok(()),
            },
            _ = terminated.recv() => return Ok(()),
        }
    }
}
