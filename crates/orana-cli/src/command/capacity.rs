//! `orana capacity`: estimates the size of the hosts for a fleet. `docs/operate/capacity.md` lists the costs
//! that it assumes.

use clap::Args;

use crate::args::output_args::OutputArgs;
use crate::failure::CommandError;
use crate::terminal::print;

const IDLE_BYTES: f64 = 25e6;
/// Without its template, with its share of the index of services and of the log in memory.
const NODE_BYTES: f64 = 550.0;
const SNAPSHOT_NODE_BYTES: f64 = 140.0;
const WATCH_BYTES: f64 = 60.0;
const CONNECTION_BYTES: f64 = 5_300.0;
/// For the log of a burst, unsent responses and cached lists.
const RESERVE_BYTES: f64 = 1e9;
/// With the wake-up of an idle thread.
const HEARTBEAT_SECONDS: f64 = 90e-6;
const HEARTBEAT_INTERVAL_SECONDS: f64 = 5.0;
const WRITE_SECONDS: f64 = 25e-6;
const SECONDS_PER_SENT_BYTE: f64 = 0.36e-9;

/// The arguments of `orana capacity`.
#[derive(Args)]
pub(crate) struct CapacityCommand {
    /// Number of applications
    #[arg(long, value_name = "N")]
    applications: u32,
    /// Interfaces that each application registers
    #[arg(long, value_name = "N")]
    interfaces: u32,
    /// Instances of each application
    #[arg(long, value_name = "N")]
    instances: u32,
    /// Processes that call each interface
    #[arg(long, value_name = "N")]
    consumers: u32,
    /// Average length of an encoded URL
    #[arg(long, value_name = "BYTES", default_value_t = 2_000)]
    url_bytes: u32,
    #[command(flatten)]
    output: OutputArgs,
}

impl CapacityCommand {
    /// Rows of a name for JSON, a description and a value.
    fn estimate(&self) -> [(&'static str, &'static str, f64); 10] {
        let [applications, interfaces, instances, consumers, url] = [
            self.applications,
            self.interfaces,
            self.instances,
            self.consumers,
            self.url_bytes,
        ]
        .map(f64::from);
        let (services, connections) = (applications * interfaces, applications * instances + consumers);
        // Each consumer registers a node, and watches providers, configurators and routers.
        let (nodes, watches) = (services * (instances + consumers), services * consumers * 3.0);
        let templates = services * url * (1.0 + consumers.min(1.0));
        let state = nodes * NODE_BYTES + templates;
        let resident = IDLE_BYTES + state + watches * WATCH_BYTES + connections * CONNECTION_BYTES;
        let snapshot = nodes * SNAPSHOT_NODE_BYTES + templates;
        let round = interfaces * consumers * instances * url;
        let heartbeats = connections / HEARTBEAT_INTERVAL_SECONDS * HEARTBEAT_SECONDS;
        let restart = 2.0 * (round * SECONDS_PER_SENT_BYTE + interfaces * instances * WRITE_SECONDS);
        [
            ("nodes", "registrations", nodes),
            ("connections", "connections", connections),
            ("resident_gb", "resident memory, GB", resident / 1e9),
            ("heartbeat_cores", "cores for heartbeats", heartbeats),
            (
                "change_mb",
                "traffic when one instance starts or stops, MB",
                round / 1e6,
            ),
            (
                "restart_mb",
                "traffic when an application restarts at once, MB",
                2.0 * round / 1e6,
            ),
            ("restart_seconds", "CPU time for that restart, s", restart),
            // Writes during a snapshot can copy the state.
            (
                "host_memory_gb",
                "each host: memory, GB",
                ((resident + state + RESERVE_BYTES) / 1e9).ceil(),
            ),
            (
                "host_cores",
                "each host: cores",
                2.0 + (heartbeats + restart / 10.0).round(),
            ),
            // Two snapshots are kept while a third is written.
            (
                "host_disk_gb",
                "each host: disk, GB",
                (5.0 + 4.0 * snapshot / 1e9).ceil(),
            ),
        ]
    }

    pub(crate) fn run(self) -> Result<(), CommandError> {
        let rows = self
            .estimate()
            .map(|(name, label, value)| (name, label, (value * 100.0).round() / 100.0));
        if self.output.is_structured() {
            return self.output.print(&serde_json::Value::from_iter(
                rows.map(|(name, _, value)| (name, value)),
            ));
        }
        print::note("Estimates for one member that serves all clients over ZooKeeper's protocol. Run three.");
        if rows
            .iter()
            .any(|(name, _, value)| *name == "connections" && *value > 20_000.0)
        {
            print::note("Raise `max-connections`: a member accepts 20,000 by default.");
        }
        print::rows(&rows.map(|(_, label, value)| [label.to_owned(), value.to_string()]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimates_are_close_to_the_measured_fleets() {
        // The measured fleets had a third of the connections, so the estimate is a little higher.
        for ([applications, interfaces, instances], measured) in [([200, 30, 10], 0.185), ([1_000, 100, 50], 4.23)] {
            let fleet = CapacityCommand {
                applications,
                interfaces,
                instances,
                consumers: 20,
                url_bytes: 2_000,
                output: OutputArgs::default(),
            };
            let [_, _, (.., resident), ..] = fleet.estimate();
            assert!((0.95..1.2).contains(&(resident / measured)), "{resident}");
        }
    }
}
