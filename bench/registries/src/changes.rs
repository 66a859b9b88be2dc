//! Measures the network traffic of one change of a service with many providers and many subscribers.

use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use orana_tests::peer::PeerProcess;

use crate::BenchmarkSettings;
use crate::clients::{self, RegistryClient, flags};
use crate::products::Product;
use crate::result_table::{Goal, ResultTable};
use crate::traffic::TrafficCounter;

const REPLY_TIMEOUT: Duration = Duration::from_secs(180);
const INTERFACE: &str = "org.example.bench.Crowded";

/// With multicast, a change is repeated during this time.
const REPEAT_TIME: Duration = Duration::from_millis(5_500);

/// Polled servers report earlier changes during this time.
const REPORT_TIME: Duration = Duration::from_secs(6);

/// The ports of the providers that are added and then removed. Each causes two changes.
const PORTS: Range<u16> = 21_000..21_010;

/// Measures each client with its own subscribers.
pub(crate) fn run(
    product: &Product,
    clients: &[RegistryClient],
    settings: &BenchmarkSettings,
    figures: &mut ResultTable,
) -> Result<()> {
    for client in clients {
        let home = tempfile::tempdir()?;
        let server = (product.start)(home.path())?;
        let orana = clients::for_product(product, 2, true)
            .pop()
            .context("no Orana client")?;
        let direct = server.url("orana", server.port());
        // The benchmark measures the subscribers. So the service and the changed providers are always
        // registered by Orana, except with multicast, where the registering client itself sends the
        // changes to all.
        let mut fleet = orana.start(
            home.path(),
            "fleet",
            &flags(&[
                ("registry", &direct),
                ("interface", INTERFACE),
                ("services", "1"),
                ("providers", &settings.providers.to_string()),
            ]),
        )?;
        fleet.wait_for("HELD", REPLY_TIMEOUT)?;
        let service = format!("{INTERFACE}0");
        let counter = TrafficCounter::default();
        let mut through = Vec::new();
        for _ in 0..product.subscribers(settings) {
            through.push(
                server
                    .counted_port(&counter)
                    .context("cannot create a port for a subscriber")?
                    .to_string(),
            );
        }
        let mut crowd = client.start(
            home.path(),
            "crowd",
            &flags(&[
                ("registry", &server.url_template(client.name)),
                ("interface", &service),
                ("ports", &through.join(",")),
            ]),
        )?;
        agreed(&mut crowd, settings.providers)?;
        let speaker = if product.is_multicast { client } else { &orana };
        let registry = server.url(speaker.name, server.port());
        let mut registrant = speaker.start(
            home.path(),
            "registrant",
            &flags(&[("registry", &registry), ("interface", &service)]),
        )?;
        registrant.wait_for("READY", REPLY_TIMEOUT)?;
        let rest = if product.is_multicast {
            REPEAT_TIME
        } else {
            Duration::ZERO
        };
        if product.is_polled {
            sleep(REPORT_TIME);
        }
        let before = counter.traffic();
        let mut took = Vec::new();
        let mut size = settings.providers;
        for port in PORTS {
            let started_at: u64 = started_at(&registrant.request(&format!("ADD {port}"), "ADDED", REPLY_TIMEOUT)?)?;
            size += 1;
            took.push(agreed(&mut crowd, size)?.saturating_sub(started_at));
        }
        sleep(rest);
        for port in PORTS {
            registrant.request(&format!("REMOVE {port}"), "REMOVED", REPLY_TIMEOUT)?;
            size -= 1;
            agreed(&mut crowd, size)?;
        }
        sleep(rest);
        let traffic = counter.traffic().since(before);
        took.sort_unstable();
        #[allow(clippy::cast_precision_loss, reason = "figures")]
        let each = |count: u64| count as f64 / (2 * PORTS.len()) as f64;
        #[allow(clippy::cast_precision_loss, reason = "figures")]
        let median = took.get(took.len() / 2).copied().unwrap_or_default() as f64 / 1_000.0;
        let name = client.name;
        figures.put(name, "until all subscribers know", "ms", Goal::AtMost(1.0), median);
        if product.is_multicast {
            // Later repetitions delay no subscriber and repair losses. Dubbo does not repeat.
            figures.put(
                name,
                "multicast bytes per change",
                "B",
                Goal::None,
                each(traffic.bytes_down),
            );
            figures.put(
                name,
                "multicast datagrams per change",
                "",
                Goal::None,
                each(traffic.bursts_down),
            );
            continue;
        }
        figures.put(
            name,
            "bytes to all subscribers, per change",
            "B",
            Goal::AtMost(1.0),
            each(traffic.bytes_down),
        );
        figures.put(
            name,
            "bytes to the server, per change",
            "B",
            Goal::None,
            each(traffic.bytes_up),
        );
        figures.put(
            name,
            "bursts to the server, per change",
            "",
            Goal::AtMost(1.0),
            each(traffic.bursts_up),
        );
    }
    Ok(())
}

/// Waits until all subscribers have a list of this size. Returns the time.
fn agreed(crowd: &mut PeerProcess, size: usize) -> Result<u64> {
    let size = size.to_string();
    crowd.wait_until(REPLY_TIMEOUT, |line| {
        let mut words = line.strip_prefix("AGREED ")?.split(' ');
        (words.next()? == size).then(|| words.next()?.parse().ok()).flatten()
    })
}

/// The start time in `PORT STARTED ENDED`.
fn started_at(answer: &str) -> Result<u64> {
    let word = answer.split(' ').nth(1).context("three numbers")?;
    Ok(word.parse()?)
}
