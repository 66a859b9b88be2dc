//! `orana capacity`: estimates the size of the hosts for a fleet. `docs/operate/capacity.md` lists the costs
//! that it assumes.

use clap::{Args, ValueEnum};

use crate::args::output_args::OutputArgs;
use crate::failure::CommandError;
use crate::terminal::print;

const IDLE_BYTES: f64 = 25e6;
/// For the log of a burst, unsent responses and cached lists.
const RESERVE_BYTES: f64 = 1e9;
const WRITE_SECONDS: f64 = 25e-6;
const SECONDS_PER_SENT_BYTE: f64 = 0.36e-9;
/// To send one push and read its acknowledgment, or to answer one poll.
const PUSH_SECONDS: f64 = 100e-6;
/// Of the lists that Nacos and Eureka clients get with gzip.
const COMPRESSION_RATIO: f64 = 15.0;

/// Without its template, with its share of the index of services and of the log in memory.
const NODE_BYTES: f64 = 550.0;
const SNAPSHOT_NODE_BYTES: f64 = 140.0;
const WATCH_BYTES: f64 = 60.0;

/// The arguments of `orana capacity`.
#[derive(Args)]
pub(crate) struct CapacityCommand {
    /// The protocol of the clients
    #[arg(long, value_enum, default_value_t = Protocol::Zookeeper)]
    protocol: Protocol,
    /// Number of applications
    #[arg(long, value_name = "N")]
    applications: u32,
    /// Interfaces that each application registers; 1 for Spring Cloud, which registers the application itself
    #[arg(long, value_name = "N", default_value_t = 1)]
    interfaces: u32,
    /// Instances of each application
    #[arg(long, value_name = "N")]
    instances: u32,
    /// Processes that call each interface or service. Eureka clients read all services, whatever this says
    #[arg(long, value_name = "N")]
    consumers: u32,
    /// Average size of one instance in a list [default: 2000 for ZooKeeper, 320 for Nacos, 1000 for Eureka]
    #[arg(long, value_name = "BYTES")]
    instance_bytes: Option<u32>,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Clone, Copy, ValueEnum)]
enum Protocol {
    Zookeeper,
    /// Over gRPC, with a naming and a config connection for each process
    Nacos,
    Eureka,
}

/// The size of a fleet.
struct Fleet {
    processes: f64,
    services: f64,
    interfaces: f64,
    instances: f64,
    consumers: f64,
    instance_bytes: f64,
}

/// What a fleet makes one member hold and do.
struct FleetLoad {
    registrations: f64,
    connections: f64,
    state_bytes: f64,
    snapshot_bytes: f64,
    /// Of connections, subscriptions and encoded lists.
    client_bytes: f64,
    heartbeat_cores: f64,
    /// The messages and bytes that tell all consumers of one change to an application.
    pushes_per_change: f64,
    bytes_per_change: f64,
}

impl Fleet {
    fn zookeeper_load(&self) -> FleetLoad {
        // Each consumer registers a node, and watches providers, configurators and routers.
        let nodes = self.services * (self.instances + self.consumers);
        let watches = self.services * self.consumers * 3.0;
        let templates = self.services * self.instance_bytes * (1.0 + self.consumers.min(1.0));
        let connections = self.processes + self.consumers;
        let pushes = self.interfaces * self.consumers;
        FleetLoad {
            registrations: nodes,
            connections,
            state_bytes: nodes * NODE_BYTES + templates,
            snapshot_bytes: nodes * SNAPSHOT_NODE_BYTES + templates,
            client_bytes: watches * WATCH_BYTES + connections * 5_300.0,
            heartbeat_cores: connections / 5.0 * 90e-6,
            pushes_per_change: pushes,
            bytes_per_change: pushes * self.instances * self.instance_bytes,
        }
    }

    fn nacos_load(&self) -> FleetLoad {
        let registrations = self.services * self.instances;
        let connections = 2.0 * self.processes.max(self.consumers);
        let subscriptions = self.services * self.consumers;
        let pushes = self.interfaces * self.consumers;
        let list_bytes = self.instances * self.instance_bytes;
        let sent_bytes = if list_bytes < 4_096.0 {
            list_bytes
        } else {
            list_bytes / COMPRESSION_RATIO
        };
        FleetLoad {
            registrations,
            connections,
            state_bytes: registrations * (1_000.0 + self.instance_bytes),
            snapshot_bytes: registrations * self.instance_bytes,
            client_bytes: connections * 42e3 + subscriptions * 600.0 + 2.0 * self.services * list_bytes,
            heartbeat_cores: connections / 5.0 * 90e-6,
            pushes_per_change: pushes,
            bytes_per_change: pushes * sent_bytes,
        }
    }

    fn eureka_load(&self) -> FleetLoad {
        let registrations = self.services * self.instances;
        FleetLoad {
            registrations,
            connections: self.processes,
            state_bytes: registrations * (1_000.0 + self.instance_bytes),
            snapshot_bytes: registrations * self.instance_bytes,
            client_bytes: self.processes * 35e3 + registrations * 3.0 * self.instance_bytes,
            // A heartbeat and a delta every 30 seconds.
            heartbeat_cores: self.processes / 30.0 * 2.0 * PUSH_SECONDS,
            // Each change stays in six deltas of every client, which it would have polled anyway.
            pushes_per_change: 0.0,
            bytes_per_change: 6.0 * self.processes * self.interfaces * self.instance_bytes / COMPRESSION_RATIO,
        }
    }
}

impl CapacityCommand {
    fn load(&self) -> FleetLoad {
        let fleet = |default_bytes| Fleet {
            processes: f64::from(self.applications) * f64::from(self.instances),
            services: f64::from(self.applications) * f64::from(self.interfaces),
            interfaces: self.interfaces.into(),
            instances: self.instances.into(),
            consumers: self.consumers.into(),
            instance_bytes: self.instance_bytes.unwrap_or(default_bytes).into(),
        };
        match self.protocol {
            Protocol::Zookeeper => fleet(2_000).zookeeper_load(),
            Protocol::Nacos => fleet(320).nacos_load(),
            Protocol::Eureka => fleet(1_000).eureka_load(),
        }
    }

    /// Rows of a name for JSON, a description and a value.
    fn estimate(&self) -> [(&'static str, &'static str, f64); 10] {
        let load = self.load();
        let resident = IDLE_BYTES + load.state_bytes + load.client_bytes;
        let writes = f64::from(self.interfaces) * f64::from(self.instances);
        let push_seconds = load.bytes_per_change * SECONDS_PER_SENT_BYTE + load.pushes_per_change * PUSH_SECONDS;
        let restart = 2.0 * (push_seconds + writes * WRITE_SECONDS);
        [
            ("nodes", "registrations", load.registrations),
            ("connections", "connections", load.connections),
            ("resident_gb", "resident memory, GB", resident / 1e9),
            ("heartbeat_cores", "cores for heartbeats", load.heartbeat_cores),
            (
                "change_mb",
                "traffic when one instance starts or stops, MB",
                load.bytes_per_change / 1e6,
            ),
            (
                "restart_mb",
                "traffic when an application restarts at once, MB",
                2.0 * load.bytes_per_change / 1e6,
            ),
            ("restart_seconds", "CPU time for that restart, s", restart),
            // Writes during a snapshot can copy the state.
            (
                "host_memory_gb",
                "each host: memory, GB",
                ((resident + load.state_bytes + RESERVE_BYTES) / 1e9).ceil(),
            ),
            (
                "host_cores",
                "each host: cores",
                2.0 + (load.heartbeat_cores + restart / 10.0).round(),
            ),
            // Two snapshots are kept while a third is written.
            (
                "host_disk_gb",
                "each host: disk, GB",
                (5.0 + 4.0 * load.snapshot_bytes / 1e9).ceil(),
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
        print::note("Estimates for one member that serves all clients. Run three.");
        if self.load().connections > 500.0 {
            print::note("Each connection needs an open file: check `ulimit -n`, or `LimitNOFILE` for systemd.");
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
                protocol: Protocol::Zookeeper,
                applications,
                interfaces,
                instances,
                consumers: 20,
                instance_bytes: None,
                output: OutputArgs::default(),
            };
            let [_, _, (.., resident), ..] = fleet.estimate();
            assert!((0.95..1.2).contains(&(resident / measured)), "{resident}");
        }
    }

    /// The Nacos fleets are those of `cargo xtask bench applications`. Each Eureka client kept its connection open.
    #[test]
    fn the_estimates_for_spring_cloud_fleets_are_within_a_factor_of_one_and_a_half() {
        for (protocol, applications, measured) in [
            (Protocol::Nacos, 200, 0.27),
            (Protocol::Nacos, 900, 0.94),
            (Protocol::Eureka, 200, 0.124),
            (Protocol::Eureka, 900, 0.386),
        ] {
            let fleet = CapacityCommand {
                protocol,
                applications,
                interfaces: 1,
                instances: 10,
                consumers: 110,
                instance_bytes: None,
                output: OutputArgs::default(),
            };
            let [_, _, (.., resident), ..] = fleet.estimate();
            assert!((1.0 / 1.5..1.5).contains(&(resident / measured)), "{resident}");
        }
    }
}
