//! Simulates a cluster with its clients: real members, but a network, time, random numbers and faults that a
//! seed determines. So a failure can be repeated. The members keep their real store in a directory in memory.
//!
//! ```text
//! World ─┬─▶ members   one runtime each, as if they were processes: they crash, freeze and restart
//!        ├─▶ clients   write, read, watch and hold leases and locks at the members, and record the History
//!        ├─▶ instances register, renew and end, also at members without a majority, and record their Promises
//!        ├─▶ faults    crashes, power failures, pauses, cuts of the network, slow disks, lost disks
//!        └─▶ operator  adds, removes, replaces and moves members, changes the leader
//! ```
//!
//! The worlds of odd seeds have long outages and clients with leased instances.
//!
//! Each world has a process of its own, because tokio counts the runtimes of a process for its random
//! numbers.
//!
//! `cargo test` runs a few fixed seeds. `SEEDS=10000 cargo test --release -p orana-member --lib simulation`
//! tries 10,000 seeds, from 0 on. With `FIRST_SEED=4000`, it continues an earlier run or tries new seeds.
//! `SEED=7 cargo test --lib one_world -- --nocapture` repeats one and prints its faults.

mod clients;
mod disk;
mod history;
mod instance_port;
mod instances;
mod linearizability;
mod listings;
mod locks;
mod network;
mod system;
mod watches;
mod world;

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use orana_state::LeaseId;
pub(crate) use system::is_active;
use system::random;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt;

/// A fault of the product that the simulation must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// A member forgets its vote when it restarts.
    VolatileVote,
    /// A member acknowledges entries before they are durable.
    EarlyAcknowledgement,
    /// A leader ends leases even if another one leads since.
    DeposedRevocation,
    /// A member serves the holder of a lock although no quorum confirms its lease.
    UnfencedLock,
    /// A merge ignores what the same clients have done at the majority later.
    BlindMerge,
    /// A member drops its provisional registrations when quorum is restored.
    DroppedOverlay,
    /// A merge grants a ZooKeeper session again that the majority has expired.
    RevivedSession,
    /// A member resends a write after it has reported a timeout.
    ResentTimedOutWrite,
    /// A leader accepts a forwarded write no matter how long the network has delayed it.
    AcceptedDelayedWrite,
}

impl Bug {
    const ALL: [Bug; 9] = [
        Bug::VolatileVote,
        Bug::EarlyAcknowledgement,
        Bug::DeposedRevocation,
        Bug::UnfencedLock,
        Bug::BlindMerge,
        Bug::DroppedOverlay,
        Bug::RevivedSession,
        Bug::ResentTimedOutWrite,
        Bug::AcceptedDelayedWrite,
    ];

    /// A seed whose world has shown the fault. A change of the product changes the worlds; then the search for
    /// another seed takes minutes and prints the one to put here.
    fn known_seed(self) -> u64 {
        match self {
            Bug::VolatileVote => 0,
            Bug::EarlyAcknowledgement => 2,
            Bug::DeposedRevocation => 12,
            Bug::UnfencedLock => 28,
            Bug::BlindMerge => 5,
            Bug::DroppedOverlay => 1,
            Bug::RevivedSession => 1,
            Bug::ResentTimedOutWrite => 1,
            Bug::AcceptedDelayedWrite => 11,
        }
    }
}

/// Set for worlds whose log has no reader.
const QUIET: &str = "QUIET";
/// Text that a world prints before its result.
const DIGEST: &str = "digest of the history: ";
const BROKEN: &str = "broken promise: ";

thread_local! {
    static RUNNING_MEMBER: Cell<usize> = const { Cell::new(0) };
    static BUG: Cell<Option<Bug>> = const { Cell::new(None) };
    static EXPIRIES: RefCell<Vec<(LeaseId, Instant)>> = const { RefCell::new(Vec::new()) };
    /// The longest time that the disk of the running member takes for a write, in microseconds.
    static MAX_DISK_DELAY: Cell<u64> = const { Cell::new(1) };
}

/// Whether the members of this world have this fault.
pub(crate) fn has_bug(bug: Bug) -> bool {
    BUG.get() == Some(bug)
}

/// A leader has decided to end a lease. Faults can delay the effect for any time, so clients judge the
/// decision.
pub(crate) fn record_expiry(lease: LeaseId, at: Instant) {
    EXPIRIES.with_borrow_mut(|expiries| expiries.push((lease, at)));
}

/// The times at which leaders have decided to end a lease.
fn expiries(lease: LeaseId) -> Vec<Instant> {
    EXPIRIES.with_borrow(|all| all.iter().filter(|(one, _)| *one == lease).map(|(_, at)| *at).collect())
}

/// Waits as long as the disk of the running member takes for a write.
pub(crate) async fn wait_for_disk() {
    let delay = random(0..MAX_DISK_DELAY.get());
    tokio::time::sleep(Duration::from_micros(delay)).await;
}

/// Prints the log lines of the members.
fn logger() -> impl tracing::Subscriber {
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(false);
    let lines = lines.with_target(false).with_timer(WorldTime);
    // openraft logs each message.
    let own = Targets::new().with_target("orana_member", tracing::Level::DEBUG);
    tracing_subscriber::registry().with(lines.with_filter(own))
}

/// Begins the log lines of members.
struct WorldTime;

impl FormatTime for WorldTime {
    fn format_time(&self, writer: &mut Writer<'_>) -> std::fmt::Result {
        write!(
            writer,
            "{:6.3} s [{}]",
            system::now().as_secs_f64(),
            RUNNING_MEMBER.get()
        )
    }
}

/// Tells the reader of a repeated world what happens.
fn log(what: std::fmt::Arguments<'_>) {
    eprintln!("{:6.3} s  {what}", system::now().as_secs_f64());
}

/// Runs the world of a seed in another process. Returns a digest of its history, or the promise that it has
/// broken.
fn run_world(seed: u64, bug: Option<Bug>) -> Result<String, String> {
    let program = std::env::current_exe().expect("the path of this application");
    let mut world = Command::new(program);
    world.args(["--exact", "simulation::one_world", "--nocapture"]);
    world.env(QUIET, "1").env("SEED", seed.to_string());
    world.env("BUG", bug.map_or(String::new(), |bug| format!("{bug:?}")));
    let output = world.output().expect("a process");
    let printed = String::from_utf8_lossy(&output.stderr);
    let find = |mark| {
        printed
            .lines()
            .find_map(|line| line.strip_prefix(mark))
            .map(str::to_owned)
    };
    match find(DIGEST) {
        Some(digest) if output.status.success() => Ok(digest),
        _ => Err(find(BROKEN).unwrap_or_else(|| printed.clone().into_owned())),
    }
}

/// Runs the worlds of all seeds, two at a time. Returns the first one that has broken a promise.
fn find_failure(seeds: Range<u64>, bug: Option<Bug>) -> Option<(u64, String)> {
    let next = AtomicU64::new(seeds.start);
    let try_seeds = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return None;
            }
            if let Err(promise) = run_world(seed, bug) {
                next.store(seeds.end, Ordering::Relaxed);
                return Some((seed, promise));
            }
        }
    };
    std::thread::scope(|scope| {
        let other = scope.spawn(try_seeds);
        let own = try_seeds();
        own.or(other.join().expect("a result"))
    })
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// Does nothing without a seed.
#[test]
fn one_world() {
    let Some(seed) = number("SEED") else { return };
    let bug = Bug::ALL
        .into_iter()
        .find(|bug| std::env::var("BUG").is_ok_and(|name| name == format!("{bug:?}")));
    // Some crates keep random numbers per thread.
    let running = std::thread::spawn(move || {
        system::create_world(seed);
        let is_logging = std::env::var_os(QUIET).is_none();
        let _logging = is_logging.then(|| tracing::subscriber::set_default(logger()));
        BUG.set(bug);
        world::run(seed % 2 == 1)
    });
    match running.join().expect("no panic") {
        Ok(digest) => eprintln!("{DIGEST}{digest}"),
        Err(promise) => {
            eprintln!("{BROKEN}{promise}");
            panic!("the world has broken a promise");
        }
    }
}

#[test]
fn a_cluster_keeps_its_promises_in_every_world() {
    let first = number("FIRST_SEED").unwrap_or(0);
    let seeds = first..first + number("SEEDS").unwrap_or(4);
    assert!(!seeds.is_empty(), "`SEEDS` must be at least 1");
    if let Some((seed, promise)) = find_failure(seeds, None) {
        panic!("seed {seed}: {promise}\nrepeat it with: SEED={seed} cargo test --lib one_world -- --nocapture");
    }
}

#[test]
fn a_seed_determines_its_history() {
    let [first, again, other] = [5, 5, 4].map(|seed| run_world(seed, None));
    assert_eq!(first, again);
    assert_ne!(first, other);
}

#[test]
fn built_in_bugs_are_found() {
    for bug in Bug::ALL {
        let known = bug.known_seed();
        let found = find_failure(known..known + 1, Some(bug)).or_else(|| find_failure(0..200, Some(bug)));
        eprintln!("{bug:?}: {found:?}");
        assert!(
            found.is_some_and(|(_, promise)| !promise.contains("panicked at")),
            "no world has broken a promise with {bug:?}"
        );
    }
}
