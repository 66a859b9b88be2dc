//! The command line of `cargo xtask bench applications`.

use std::net::SocketAddrV4;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use clap::{Parser, ValueEnum};

use super::client::Patience;
use super::phase::Phase;

/// The server, the size and the phases of a run.
#[derive(Parser)]
pub(crate) struct ApplicationArguments {
    /// The number of simulated processes
    #[arg(long, value_name = "N", default_value_t = 2_000)]
    #[arg(value_parser = RangedU64ValueParser::<usize>::new().range(20..))]
    pub(super) processes: usize,
    /// The phases to run, in this order [default: all]
    #[arg(long, value_name = "PHASE,…", value_delimiter = ',')]
    pub(super) phases: Vec<Phase>,
    /// Let the clients time out after 2 s, and reconnect after each timeout
    #[arg(long)]
    impatient: bool,
    /// How long a phase waits for all processes before it reports how far they got
    #[arg(long, value_name = "SECONDS", default_value_t = 100)]
    limit: u64,
    /// How long a phase keeps counting after the processes have recovered, and memory is left to settle
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    settle: u64,
    /// The time between two replacements of the rolling deployment
    #[arg(long, value_name = "MILLISECONDS", default_value = "200")]
    replacement_interval: NonZeroUsize,

    /// The server binary [default: ORANA_BIN, or this repository's build]
    #[arg(long, value_name = "PATH", conflicts_with = "nacos")]
    pub(super) orana: Option<PathBuf>,
    /// The number of members to start; the phase `failover` needs three
    #[arg(long, value_name = "N", default_value = "1", conflicts_with = "nacos")]
    pub(super) members: NonZeroUsize,
    /// The number of accounts that the applications share; with 0 they do not log in
    #[arg(long, value_name = "N", default_value_t = 1, conflicts_with = "nacos")]
    pub(super) accounts: usize,
    /// Let all clients connect through HAProxy, which must be installed
    #[arg(long, conflicts_with = "nacos")]
    pub(super) haproxy: bool,
    /// More options for `orana server`
    #[arg(last = true, value_name = "SERVER OPTIONS", conflicts_with = "nacos")]
    pub(super) server_options: Vec<String>,

    /// Start and measure another product instead, without authentication
    #[arg(long, conflicts_with_all = ["nacos", "orana", "members", "accounts", "haproxy", "server_options"])]
    pub(super) peer: Option<NacosPeer>,

    /// Measure a running Nacos server instead. The run writes configs and instances to its namespace `public`
    #[arg(long, value_name = "IP:PORT,…", value_delimiter = ',')]
    pub(super) nacos: Vec<SocketAddrV4>,
    /// The account on that server, if it needs one
    #[arg(long, requires_all = ["nacos", "password"])]
    pub(super) user: Option<String>,
    /// The password of that account
    #[arg(long, requires = "user")]
    pub(super) password: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum NacosPeer {
    /// r-nacos
    Rnacos,
    /// The Java server in NACOS_JAR
    Java,
}

impl ApplicationArguments {
    pub(super) fn patience(&self) -> Patience {
        match self.impatient {
            true => Patience::Impatient,
            false => Patience::JavaDefaults,
        }
    }

    pub(super) fn limit(&self) -> Duration {
        Duration::from_secs(self.limit)
    }

    pub(super) fn settle_time(&self) -> Duration {
        Duration::from_secs(self.settle)
    }

    pub(super) fn replacement_interval(&self) -> Duration {
        Duration::from_millis(self.replacement_interval.get() as u64)
    }

    /// The title of the run's table.
    pub(super) fn describe(&self) -> String {
        let mut parts = vec![format!("Processes: {}", crate::report::grouped_digits(self.processes))];
        if let Some(peer) = self.peer {
            parts.push(format!("server: {peer:?}"));
        } else if self.nacos.is_empty() {
            parts.push(format!("members: {}, accounts: {}", self.members, self.accounts));
        } else {
            parts.push(format!("server: {:?}", self.nacos));
        }
        if self.haproxy {
            parts.push("behind HAProxy".to_owned());
        }
        if self.impatient {
            parts.push("impatient clients".to_owned());
        }
        parts.extend(self.server_options.iter().cloned());
        parts.join(", ")
    }
}
