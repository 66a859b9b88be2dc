//! A test peer that exports traces, as the `OTEL_*` variables say. It provides `Stock` on a free port, and prints
//! `READY` and its address. Each line of input is the URL of a provider to call, and is answered with `FOUND` and
//! the result.

use std::time::Duration;

use anyhow::Result;
use clap::{Parser, ValueEnum};
use orana::Application;
use orana::telemetry::TraceExporter;
use tracing::{Instrument, info_span};
use tracing_subscriber::prelude::*;

#[derive(Parser)]
struct Flags {
    /// How the program sets up the export, and what sends its last spans.
    #[arg(value_enum)]
    setup: ExportSetup,
    /// The URL of a provider to which served calls go on.
    next: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ExportSetup {
    /// `export_traces`, and the end of `main`.
    Drop,
    /// `export_traces`, and `Application::close` before an exit that drops nothing.
    Close,
    /// A subscriber of the program, and the drop of the exporter.
    Layer,
    /// `export_traces` after a subscriber of the program, which fails.
    Late,
}

#[orana::service(interface = "org.example.traces.Stock")]
trait Stock {
    async fn find(&self, item: String) -> orana::Result<String>;
}

struct Relay(Option<StockClient>);

impl Stock for Relay {
    async fn find(&self, item: String) -> orana::Result<String> {
        match &self.0 {
            Some(next) => next.find(item).instrument(info_span!("look up")).await,
            None => Ok(format!("{item} from Rust")),
        }
    }
}

async fn connect(app: &Application, url: &str) -> Result<StockClient> {
    let reference = app.consumer().refer::<StockClient>().direct(url);
    Ok(reference.timeout(Duration::from_secs(60)).retries(0).await?)
}

#[allow(clippy::print_stdout, reason = "the test reads these lines")]
#[tokio::main]
async fn main() -> Result<()> {
    let flags = Flags::parse();
    let app = Application::new("shop");
    let (app, _exporter) = match flags.setup {
        ExportSetup::Drop | ExportSetup::Close => (app.export_traces()?, None),
        ExportSetup::Layer => {
            let exporter = TraceExporter::from_env("shop")?;
            tracing_subscriber::registry().with(exporter.layer()).init();
            (app.trace_calls(), Some(exporter))
        }
        ExportSetup::Late => {
            tracing_subscriber::fmt::init();
            (app.export_traces()?, None)
        }
    };
    let next = match &flags.next {
        Some(url) => Some(connect(&app, url).await?),
        None => None,
    };
    let provider = app.provider().listen("127.0.0.1:0");
    let provider = provider.export(StockService::new(Relay(next))).start().await?;
    println!("READY {}", provider.address());

    while let Some(url) = tokio::task::block_in_place(|| std::io::stdin().lines().next()) {
        let stock = connect(&app, &url?).await?;
        let found = stock.find("tea".to_owned()).instrument(info_span!("checkout")).await?;
        println!("FOUND {found}");
    }
    provider.stop().await;
    if flags.setup == ExportSetup::Close {
        app.close().await;
        std::process::exit(0);
    }
    Ok(())
}
