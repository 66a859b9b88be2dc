//! The four-letter words: plain-text commands on the client port, in the format that monitoring tools
//! parse (ZooKeeper's `FourLetterCommands`).

use std::collections::{BTreeMap, HashSet};
use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use orana_state::ensemble::{CONFIG_PATH, server_id};
use orana_state::{StateStats, Zxid};
use orana_wire::zookeeper::OpCode;

use crate::adapter::ZooKeeperAdapter;
use crate::client_connection::ClientConnection;
use crate::dump;
use crate::ensemble::EnsembleReport;
use crate::response_queue::CloseState;
use crate::settings::FOUR_LETTER_WORDS;

/// The version for monitoring tools and clients. They parse the digits at the start. The date has the
/// only format that all known parsers of `srvr` accept.
pub(crate) const VERSION: &str = concat!(
    "3.9.0-orana-",
    env!("CARGO_PKG_VERSION"),
    ", built on 11/30/2026 00:00 GMT"
);

/// Returns the four-letter word at the start of a new connection, if there is one.
pub(crate) fn parse_word(bytes: &[u8]) -> Option<&'static str> {
    let first = bytes.get(..4)?;
    FOUR_LETTER_WORDS.into_iter().find(|word| word.as_bytes() == first)
}

/// Queues the reply and closes the connection after it.
pub(crate) fn respond(asking: &ClientConnection, word: &'static str) {
    let config = &asking.adapter.config;
    // The words have no credentials.
    let caller = asking.permissions.caller();
    let is_trusted = caller.is_local() && caller.role().is_some();
    let is_enabled =
        config.four_letter_words.contains(word) && (is_trusted || config.remote_four_letter_words.contains(word));
    let text = if is_enabled {
        let page = FourLetterReport {
            adapter: &asking.adapter,
            connection: asking,
        };
        page.render(word)
    } else {
        format!("{word} is not executed because it is not in the whitelist.\n")
    };
    let mut queue = asking.queue.lock();
    queue.push_frame(text.as_bytes());
    queue.close(CloseState::AfterFlush);
}

struct FourLetterReport<'a> {
    adapter: &'a ZooKeeperAdapter,
    connection: &'a ClientConnection,
}

impl FourLetterReport<'_> {
    fn render(&self, word: &str) -> String {
        match word {
            "ruok" => "imok".into(),
            // A cluster of one has quorum, unless its disk does not work.
            "isro" => {
                if !self.adapter.member.has_quorum() {
                    "ro".into()
                } else {
                    "rw".into()
                }
            }
            "srvr" => self.server(""),
            "stat" => self.server(&format!("Clients:\n{}\n", self.connections(false))),
            "cons" => format!("{}\n", self.connections(true)),
            "mntr" => self.monitor(),
            "conf" => self.config(),
            "envi" => environment(),
            "dump" => dump::render(self.adapter, &self.open_connections()),
            "wchs" => self.watch_summary(),
            "wchc" => self.watches_by_session(),
            "wchp" => self.watches_by_path(),
            "srst" => {
                self.adapter.stats.reset();
                "Server stats reset.\n".into()
            }
            "crst" => {
                for connection in self.open_connections() {
                    connection.stats.latency.reset();
                    connection.stats.received.store(0, Relaxed);
                    connection.queue.lock().total_sent = 0;
                }
                "Connection stats reset.\n".into()
            }
            "dirs" => {
                let disk = self.adapter.member.status().disk;
                format!(
                    "datadir_size: {}\nlogdir_size: {}\n",
                    disk.snapshot_bytes, disk.log_bytes
                )
            }
            // Only reached if `FOUR_LETTER_WORDS` has a word that is missing here.
            _ => format!("{word} is not supported.\n"),
        }
    }

    /// `None` for a cluster of one, which answers like a standalone server.
    fn ensemble(&self) -> Option<EnsembleReport> {
        let member = &self.adapter.member;
        member.has_other_members().then(|| EnsembleReport {
            status: member.status(),
            members: member.members(),
            version: member.read(|state| state.node(CONFIG_PATH).map_or(Zxid(0), |node| node.stat().mzxid)),
        })
    }

    /// The mode of a cluster of one.
    fn mode_alone(&self) -> &'static str {
        match self.adapter.member.has_quorum() {
            true => "standalone",
            // Its disk does not work.
            false => "read-only",
        }
    }

    fn open_connections(&self) -> Vec<Arc<ClientConnection>> {
        let mut all: Vec<_> = self.adapter.connections.lock().values().cloned().collect();
        all.sort_unstable_by_key(|connection| connection.id);
        all
    }

    fn server(&self, clients: &str) -> String {
        let (min, average, max) = self.adapter.stats.latency.millis();
        let state_stats = self.adapter.member.state_stats();
        let (connections, outstanding) = (self.open_connections().len(), self.outstanding());
        let mode = self
            .ensemble()
            .map_or_else(|| self.mode_alone(), |ensemble| ensemble.mode());
        let mut text = format!("Zookeeper version: {VERSION}\n{clients}");
        let _ = write!(
            text,
            "Latency min/avg/max: {min}/{average:.1}/{max}\nReceived: {}\nSent: {}\nConnections: {}\nOutstanding: {}\n\
             Zxid: 0x{:x}\nMode: {mode}\nNode count: {}\n",
            self.adapter.stats.received.load(Relaxed),
            self.adapter.stats.sent.load(Relaxed),
            connections,
            outstanding,
            state_stats.zxid.0,
            node_count(&state_stats),
        );
        text
    }

    fn outstanding(&self) -> usize {
        self.open_connections()
            .iter()
            .map(|connection| connection.queue.lock().deferred.len())
            .sum()
    }

    /// One line for each connection. `cons` also shows the session.
    fn connections(&self, with_session: bool) -> String {
        let mut text = String::new();
        for one in self.open_connections() {
            let queue = one.queue.lock();
            let (queued, sent, last_zxid) = (queue.deferred.len(), queue.total_sent, queue.last_zxid());
            drop(queue);
            let received = one.stats.received.load(Relaxed);
            let _ = write!(text, " /{}[1](queued={queued},recved={received},sent={sent}", one.peer);
            if let Some(session) = one.session.get().filter(|_| with_session) {
                let (min, average, max) = one.stats.latency.millis();
                let _ = write!(
                    text,
                    ",sid=0x{:x},lop={},est={},to={},lcxid=0x{:x},lzxid=0x{last_zxid:x},lresp={},llat={},minlat={min},\
                     avglat={},maxlat={max}",
                    session.lease.0,
                    short_name(one.stats.last_op.load(Relaxed)),
                    one.connected_at.as_millis(),
                    session.timeout_ms,
                    one.stats.last_xid.load(Relaxed),
                    one.stats.last_reply_at_ms.load(Relaxed),
                    one.stats.last_latency_us.load(Relaxed) / 1000,
                    average as u64,
                );
            }
            text.push_str(")\n");
        }
        text
    }

    fn monitor(&self) -> String {
        let (min, average, max) = self.adapter.stats.latency.millis();
        let stats = &self.adapter.stats;
        let (state_stats, status) = (self.adapter.member.state_stats(), self.adapter.member.status());
        let sizes = *stats.response_sizes.lock();
        let (open, limit) = descriptors();
        let (connections, outstanding) = (self.open_connections().len(), self.outstanding());
        let ensemble = self.ensemble();
        let (mode, peer_state) = ensemble
            .as_ref()
            .map_or((self.mode_alone(), "leading - broadcast"), |ensemble| {
                (ensemble.mode(), ensemble.peer_state())
            });
        let mut text = String::new();
        let mut row = |key: &str, value: &dyn std::fmt::Display| {
            let _ = writeln!(text, "zk_{key}\t{value}");
        };
        row("version", &VERSION);
        row("server_state", &mode);
        row("peer_state", &peer_state);
        row("avg_latency", &format_args!("{average:.4}"));
        row("min_latency", &min);
        row("max_latency", &max);
        row("packets_received", &stats.received.load(Relaxed));
        row("packets_sent", &stats.sent.load(Relaxed));
        row("num_alive_connections", &connections);
        row("outstanding_requests", &outstanding);
        row("znode_count", &node_count(&state_stats));
        row("watch_count", &self.watch_count());
        row("ephemerals_count", &state_stats.ephemerals);
        row("approximate_data_size", &state_stats.bytes);
        row("global_sessions", &state_stats.leases);
        row("local_sessions", &0);
        row("open_file_descriptor_count", &open);
        row("max_file_descriptor_count", &limit);
        row("uptime", &self.adapter.started.elapsed().as_millis());
        row("connection_drop_probability", &"0.0");
        row("last_client_response_size", &sizes.last);
        row("min_client_response_size", &sizes.min);
        row("max_client_response_size", &sizes.max);
        row("auth_failed_count", &stats.auth_failed.load(Relaxed));
        row("outstanding_tls_handshake", &0);
        row("last_zxid", &format_args!("0x{:x}", state_stats.zxid.0));
        row("snap_index", &status.last_snapshot);
        row("commit_index", &status.last_applied);
        row("log_bytes", &status.disk.log_bytes);
        row("snapshot_bytes", &status.disk.snapshot_bytes);
        row("disk_free_bytes", &status.disk.free_bytes.unwrap_or(0));
        row("writes_rejected_for_disk", &u8::from(status.writes_rejected));
        row("disk_failed", &u8::from(status.disk_failure.is_some()));
        if let Some(ensemble) = ensemble {
            row("quorum_size", &ensemble.quorum_size());
            for (key, value) in ensemble.leader_rows() {
                row(key, &value);
            }
        }
        text
    }

    fn config(&self) -> String {
        let config = &self.adapter.config;
        let disk = self.adapter.member.status().disk;
        let port = self.connection.local_port;
        let ensemble = self.ensemble();
        let (id, membership) = ensemble.map_or((0, String::new()), |ensemble| {
            (server_id(ensemble.status.member.0), ensemble.config())
        });
        format!(
            "clientPort={port}\nsecureClientPort=-1\ndataDir={dir}\ndataDirSize={}\ndataLogDir={dir}\ndataLogSize={}\n\
             tickTime={}\nmaxClientCnxns={}\nminSessionTimeout={}\nmaxSessionTimeout={}\nclientPortListenBacklog=4096\n\
             serverId={id}\n{membership}",
            disk.snapshot_bytes,
            disk.log_bytes,
            config.tick_time.as_millis(),
            config.transport.max_connections_per_address,
            config.min_session_timeout.as_millis(),
            config.max_session_timeout.as_millis(),
            dir = config.data.display(),
        )
    }

    /// The other protocol adapters have watches, too, but they are no clients of this port.
    fn watch_count(&self) -> usize {
        self.open_connections().iter().map(|one| one.watch_count()).sum()
    }

    fn watch_summary(&self) -> String {
        let mut watching = self.open_connections();
        watching.retain(|one| one.watch_count() > 0);
        let paths: HashSet<_> = watching.iter().flat_map(|one| one.watched()).collect();
        format!(
            "{} connections watching {} paths\nTotal watches:{}\n",
            watching.len(),
            paths.len(),
            self.watch_count()
        )
    }

    fn watches_by_session(&self) -> String {
        let mut text = String::new();
        for one in self.open_connections() {
            let (Some(session), paths) = (one.session.get(), one.watched()) else {
                continue;
            };
            if paths.is_empty() {
                continue;
            }
            let _ = writeln!(text, "0x{:x}", session.lease.0);
            for path in paths {
                let _ = writeln!(text, "\t{path}");
            }
        }
        text.push('\n');
        text
    }

    fn watches_by_path(&self) -> String {
        let mut by_path: BTreeMap<Arc<str>, Vec<i64>> = BTreeMap::new();
        for one in self.open_connections() {
            if let Some(session) = one.session.get() {
                for path in one.watched() {
                    by_path.entry(path).or_default().push(session.lease.0);
                }
            }
        }
        let mut text = String::new();
        for (path, sessions) in by_path {
            let _ = writeln!(text, "{path}");
            for session in sessions {
                let _ = writeln!(text, "\t0x{session:x}");
            }
        }
        text.push('\n');
        text
    }
}

/// ZooKeeper counts the root twice, under its two names.
fn node_count(state_stats: &StateStats) -> usize {
    state_stats.nodes + 1
}

fn short_name(op: i32) -> &'static str {
    let Ok(op) = OpCode::try_from(op) else { return "NA" };
    match op {
        OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => "CREA",
        OpCode::Delete | OpCode::DeleteContainer => "DELE",
        OpCode::Exists => "EXIS",
        OpCode::GetData => "GETD",
        OpCode::SetData => "SETD",
        OpCode::GetAcl => "GETA",
        OpCode::SetAcl => "SETA",
        OpCode::GetChildren | OpCode::GetChildren2 => "GETC",
        OpCode::Sync => "SYNC",
        OpCode::Ping => "PING",
        OpCode::Multi => "MULT",
        OpCode::MultiRead => "MLTR",
        OpCode::SetWatches => "SETW",
        OpCode::SetWatches2 => "STW2",
        OpCode::AddWatch => "ADDW",
        OpCode::CheckWatches => "CHKW",
        OpCode::RemoveWatches => "REMW",
        OpCode::Reconfig => "RECO",
        OpCode::CreateSession => "SESS",
        OpCode::CloseSession => "CLOS",
        OpCode::GetEphemerals => "GETE",
        OpCode::GetAllChildrenNumber => "GETACN",
        OpCode::WhoAmI => "HOMI",
        _ => "NA",
    }
}

/// Returns the open file descriptors of this process and their limit.
fn descriptors() -> (usize, u64) {
    // macOS has only the second directory.
    let entries = std::fs::read_dir("/proc/self/fd").or_else(|_| std::fs::read_dir("/dev/fd"));
    let open = entries.map_or(0, Iterator::count);
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile)
        .current
        .unwrap_or(u64::MAX);
    (open, limit)
}

fn environment() -> String {
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let uname = rustix::system::uname();
    let dir = std::env::current_dir()
        .map(|dir| dir.display().to_string())
        .unwrap_or_default();
    format!(
        "Environment:\nzookeeper.version={VERSION}\nhost.name={}\njava.version=none\njava.vendor=orana\njava.home=\n\
         java.class.path=\njava.library.path=\njava.io.tmpdir={}\njava.compiler=none\nos.name={}\nos.arch={}\n\
         os.version={}\nuser.name={}\nuser.home={}\nuser.dir={dir}\nos.memory.free=0MB\nos.memory.max=0MB\n\
         os.memory.total=0MB\n",
        uname.nodename().to_string_lossy(),
        std::env::temp_dir().display(),
        uname.sysname().to_string_lossy(),
        std::env::consts::ARCH,
        uname.release().to_string_lossy(),
        variable("USER"),
        variable("HOME"),
    )
}
