//! Measures calls over `dubbo://` between a consumer process and a provider process.
//!
//! ```text
//! cargo xtask bench rpc                Orana and Dubbo Java 3.3.6 in turns with the same load, with ratios
//! cargo xtask bench rpc --orana-only   without Dubbo Java; quick
//! bench-rpc provider --port 20880      a provider; prints `READY PORT`
//! bench-rpc consumer --address H:P     a consumer; prints `READY`, then executes `RUN …` commands
//! ```
#![allow(clippy::print_stdout)] // the program prints its results

mod compare;
mod consumer;
mod order;
mod processes;
mod provider;
mod registrations;

use std::io::Write;

use anyhow::Result;
use clap::{Parser, Subcommand};
use tokio::io::AsyncReadExt;

/// An application chooses its allocator, as the Java side chooses its garbage collector. tonic has it, too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PARTS: [&str; 4] = ["dubbo", "tri", "protobuf", "registrations"];

#[derive(Parser)]
#[command(
    name = "bench-rpc",
    about = "Measures calls over dubbo:// and tri:// between two processes"
)]
struct Arguments {
    /// Worker threads of each Orana program. 0 uses the main thread only.
    #[arg(long, global = true, default_value_t = 2)]
    threads: usize,
    /// Rounds per load. The best one counts.
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// Duration of a round in seconds.
    #[arg(long, default_value_t = 5)]
    seconds: u32,
    /// Measure only Orana.
    #[arg(long)]
    orana_only: bool,
    /// Run only these parts.
    #[arg(long, value_delimiter = ',', value_parser = PARTS, default_values = PARTS)]
    only: Vec<String>,
    #[command(subcommand)]
    role: Option<Role>,
}

#[derive(Subcommand)]
enum Role {
    /// Serves the protobuf echo with tonic.
    TonicProvider,
    /// Provides `org.example.peer.Echo`.
    Provider {
        /// The port on 127.0.0.1; 0 selects a free one.
        #[arg(long, default_value_t = 0)]
        port: u16,
    },
    /// Calls `org.example.peer.Echo`.
    Consumer {
        /// The address of the provider.
        #[arg(long)]
        address: String,
    },
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let Some(role) = arguments.role else {
        let settings = compare::ComparisonSettings {
            rounds: arguments.rounds,
            seconds: arguments.seconds,
            threads: arguments.threads,
            orana_only: arguments.orana_only,
        };
        return arguments.only.iter().try_for_each(|part| match &**part {
            "registrations" => registrations::run(),
            part => compare::run(part, settings),
        });
    };
    let mut builder = match arguments.threads {
        0 => tokio::runtime::Builder::new_current_thread(),
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = builder.worker_threads(arguments.threads.max(1)).enable_all().build()?;
    runtime.block_on(async {
        match role {
            Role::TonicProvider => provider::run_tonic().await,
            Role::Provider { port } => provider::run(port).await,
            Role::Consumer { address } => consumer::run(&address).await,
        }
    })
}

/// Prints a line for the benchmark process.
fn print_line(line: &str) {
    let mut out = std::io::stdout().lock();
    // If the benchmark process has ended, the line is not needed.
    let _ = writeln!(out, "{line}");
    let _ = out.flush();
}

async fn wait_for_input_end() {
    let mut input = tokio::io::stdin();
    let mut bytes = [0; 64];
    while !matches!(input.read(&mut bytes).await, Ok(0) | Err(_)) {}
}
