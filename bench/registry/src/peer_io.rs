//! Common functions of the client programs: connect, print lines, and wait for the end of standard input.

use std::io::Write;
use std::time::Duration;

use anyhow::{Context, Result};
use orana_core::ServiceUrl;
use orana_discovery::Registry;
use tokio::io::AsyncReadExt;

/// Maximum time to wait for the registry.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Connects to the registry at `url`.
///
/// # Errors
/// The registry is not available within 30 seconds.
pub async fn connect(url: &str) -> Result<Registry> {
    let registry = Registry::builder(&ServiceUrl::parse(url)?).build()?;
    let mut link = registry.connection_status();
    tokio::time::timeout(CONNECT_TIMEOUT, link.wait_for(|link| link.is_connected()))
        .await
        .with_context(|| format!("`{url}` is not available after {CONNECT_TIMEOUT:?}"))??;
    Ok(registry)
}

/// Prints a line for the benchmark process.
pub fn print_line(line: &str) {
    let mut out = std::io::stdout().lock();
    // If the benchmark process has ended, the line is not needed.
    let _ = writeln!(out, "{line}");
    let _ = out.flush();
}

/// Waits for the end of standard input.
pub async fn wait_for_input_end() {
    let mut input = tokio::io::stdin();
    let mut bytes = [0; 64];
    while !matches!(input.read(&mut bytes).await, Ok(0) | Err(_)) {}
}
