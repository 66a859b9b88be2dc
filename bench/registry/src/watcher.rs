//! Subscribes to a service and prints each list that it receives. Uses the same protocol as
//! `org.example.peer.RegistryPeer`.

use anyhow::Result;
use orana_core::ServiceUrl;
use orana_discovery::Notification;

use crate::registrant::micros;

/// Prints `LIST TIME PORT…` for each list, and `READY` after the first one.
pub async fn run(registry: &str, interface: &str) -> Result<()> {
    let registry = crate::peer_io::connect(registry).await?;
    let consumer = ServiceUrl::parse(&format!(
        "consumer://127.0.0.1/{interface}?application=peer&category=providers&check=false&interface={interface}\
         &side=consumer"
    ))?;
    let mut subscription = registry.subscribe(&consumer).await?;
    list(&subscription.current())?;
    crate::peer_io::print_line("READY");
    let until_the_end = crate::peer_io::wait_for_input_end();
    tokio::pin!(until_the_end);
    loop {
        tokio::select! {
            () = &mut until_the_end => break,
            news = subscription.changed() => match news {
                Some(news) => list(&news)?,
                None => break,
            },
        }
    }
    drop(subscription);
    registry.close().await;
    Ok(())
}

fn list(news: &Notification) -> Result<()> {
    let now = micros()?;
    let providers = news.providers().into_iter().flat_map(|urls| urls.iter());
    let mut ports: Vec<_> = providers.filter_map(ServiceUrl::port).collect();
    ports.sort_unstable();
    let ports: String = ports.iter().map(|port| format!(" {port}")).collect();
    crate::peer_io::print_line(&format!("LIST {now}{ports}"));
    Ok(())
}
