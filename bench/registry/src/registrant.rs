//! Registers providers on request and reports how long that took. Uses the same protocol as
//! `org.example.peer.RegistryPeer`.

use std::collections::HashMap;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail};
use orana_core::ServiceUrl;
use orana_discovery::Registration;
use tokio::io::{AsyncBufReadExt, BufReader};

/// Prints `READY`. Then answers `ADD PORT` and `REMOVE PORT` with `ADDED PORT STARTED ENDED` and `REMOVED
/// PORT STARTED ENDED`.
pub async fn run(registry: &str, interface: &str) -> Result<()> {
    let registry = crate::peer_io::connect(registry).await?;
    let mut registrations: HashMap<String, Registration> = HashMap::new();
    crate::peer_io::print_line("READY");
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let (verb, port) = line.split_once(' ').unwrap_or((&line, ""));
        let (done, started_at) = match verb {
            "ADD" => {
                let url = provider(interface, port)?;
                let started_at = micros()?;
                registrations.insert(port.to_owned(), registry.register(&url).await?);
                ("ADDED", started_at)
            }
            "REMOVE" => {
                let registration = registrations.remove(port);
                let registration = registration.with_context(|| format!("port `{port}` is not registered"))?;
                let started_at = micros()?;
                registration.unregister().await?;
                ("REMOVED", started_at)
            }
            _ => bail!("unknown command `{line}`"),
        };
        crate::peer_io::print_line(&format!("{done} {port} {started_at} {}", micros()?));
    }
    registry.close().await;
    Ok(())
}

/// The URL of a provider, identified by its port. It has the parameters of a real provider with one
/// method, as on the Java side.
///
/// # Errors
/// The arguments do not form a valid URL.
pub fn provider(interface: &str, port: &str) -> Result<ServiceUrl> {
    let pid = std::process::id();
    Ok(ServiceUrl::parse(&format!(
        "dubbo://127.0.0.1:{port}/{interface}?anyhost=false&application=peer&background=false&deprecated=false&dubbo=2.0.2\
         &dynamic=true&generic=false&interface={interface}&methods=sayHello&pid={pid}&release=3.3.6\
         &service-name-mapping=true&side=provider&timestamp=1700000000000"
    ))?)
}

/// Microseconds since 1970. All processes of a machine use the same clock.
pub fn micros() -> Result<u128> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_micros())
}
