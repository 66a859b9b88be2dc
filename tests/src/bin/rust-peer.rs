//! The Rust peer of the SDK scenarios. `corpus-provider` exports `org.example.peer.Corpus` and prints
//! `READY PORT`. `corpus-consumer` calls that service and prints `READY`, one line for each case, and
//! `DONE N ok M bad`. Flags:
//!
//! ```text
//!   --application NAME
//!   --registry URL     such as zookeeper://127.0.0.1:2181, or N/A for none (the default)
//!   --address URL      consumers: call this provider, whatever is registered
//!   --port N           providers: listen port (default: any free port)
//!   --only, --except   consumers: choose cases
//!   --peer go          consumers: the cases that dubbo-go passes
//! ```
//!
//! Providers shut down when their standard input ends.
#![allow(clippy::print_stdout, reason = "a peer talks to the test by its standard output")]

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use orana_tests::sdk::cases::CaseChecker;
use orana_tests::sdk::contract::{CorpusClient, CorpusService};
use orana_tests::sdk::flags::ProgramFlags;
use orana_tests::sdk::{call_corpus, service::CorpusProvider};

/// How long a consumer waits for a provider.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::main]
async fn main() -> Result<ExitCode> {
    let mut arguments = std::env::args().skip(1);
    let role = arguments
        .next()
        .context("missing role: `corpus-provider` or `corpus-consumer`")?;
    let flags = ProgramFlags::read(arguments)?;
    match &*role {
        "corpus-provider" => provide(&flags).await,
        "corpus-consumer" => consume(&flags).await,
        other => bail!("unknown role `{other}`; known: `corpus-provider`, `corpus-consumer`"),
    }
}

async fn provide(flags: &ProgramFlags) -> Result<ExitCode> {
    let port = flags.get("port").unwrap_or("0");
    let builder = flags.application().provider().listen(format!(
        "{}://127.0.0.1:{port}",
        flags.get("protocol").unwrap_or("dubbo")
    ));
    let provider = builder
        .export(CorpusService::new(CorpusProvider::default()))
        .start()
        .await?;
    println!("READY {}", provider.address().port());
    let (ended, end) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        let _ = ended.send(());
    });
    let _ = end.await;
    provider.stop().await;
    flags.application().close().await;
    Ok(ExitCode::SUCCESS)
}

async fn consume(flags: &ProgramFlags) -> Result<ExitCode> {
    let corpus = flags.refer::<CorpusClient>().check_wait(WAIT_TIMEOUT).await?;
    println!("READY");
    let mut cases = CaseChecker::new(flags);
    call_corpus(&corpus, flags, &mut cases).await?;
    drop(corpus);
    flags.application().close().await;
    Ok(if cases.finish() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
