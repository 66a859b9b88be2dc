//! The Rust peer of the rule scenarios.
//!
//! ```text
//! rule-peer fleet --registry URL    twelve providers; prints READY, stops when its standard input ends
//! rule-peer consumer FLAGS          answers call batches; the flags are those of the Java consumer
//! ```
#![allow(clippy::print_stdout, reason = "a peer talks to the test by its standard output")]

use std::io::{self, BufReader};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use orana_tests::governance::{consumer, providers};
use tokio::runtime::Runtime;

/// The variable from which the SDK, like Dubbo, reads its own address.
const HOST: &str = "DUBBO_IP_TO_REGISTRY";

fn main() -> Result<()> {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (role, flags) = arguments.split_first().context("missing role: `fleet` or `consumer`")?;
    match role.as_str() {
        "fleet" => Runtime::new()?.block_on(provide(flags)),
        "consumer" => consume(flags),
        other => bail!("unknown role `{other}`; known: `fleet`, `consumer`"),
    }
}

async fn provide(flags: &[String]) -> Result<()> {
    let [flag, registry] = flags else {
        bail!("usage: `fleet --registry URL`")
    };
    ensure!(flag == "--registry", "unknown flag `{flag}`");
    let providers = providers::start_providers(registry).await?;
    println!("READY");
    tokio::task::spawn_blocking(|| io::copy(&mut io::stdin(), &mut io::sink())).await??;
    for provider in providers {
        provider.stop().await;
    }
    Ok(())
}

fn consume(flags: &[String]) -> Result<()> {
    match consumer::host(flags) {
        // The environment of a running process cannot be changed safely, so the program starts itself
        // again.
        Some(host) if std::env::var_os(HOST).is_none() => {
            use std::os::unix::process::CommandExt;
            let this = std::env::current_exe()?;
            Err(Command::new(this)
                .arg("consumer")
                .args(flags)
                .env(HOST, host)
                .exec()
                .into())
        }
        _ => Runtime::new()?.block_on(consumer::run(flags, BufReader::new(io::stdin()), io::stdout())),
    }
}
