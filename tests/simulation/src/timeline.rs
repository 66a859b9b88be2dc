//! The history of a world in words, for the person who investigates a failure.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::Ipv4Addr;
use std::time::Duration;

use tracing::Level;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::layer::SubscriberExt;

use crate::model::Time;
use crate::model::history::Incident;
use crate::model::names::Topic;
use crate::os::clock::now;
use crate::os::{disk, host};

/// The number of lines about its topic that the report of a violation shows.
const REPORTED_LINES: usize = 60;
const REPETITION_WINDOW: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Timeline {
    lines: Vec<Line>,
    /// When each host last reported each incident.
    incidents: BTreeMap<(Ipv4Addr, String), Time>,
    is_verbose: bool,
}

struct Line {
    at: Time,
    topic: Topic,
    text: String,
}

thread_local! {
    static TIMELINE: RefCell<Timeline> = RefCell::default();
}

/// Adds a line, with the time and the host of the running process.
pub(crate) fn note(topic: Topic, text: String) {
    // Some errors name the data directory, which differs between runs.
    let text = format!(
        "{} {}",
        prefix(),
        text.replace(&*disk::root(std::process::id()).to_string_lossy(), "")
    );
    TIMELINE.with_borrow_mut(|timeline| {
        if timeline.is_verbose {
            println!("{text}");
        }
        timeline.lines.push(Line { at: now(), topic, text });
    });
}

/// Adds a line, and returns it for the history.
pub(crate) fn incident(topic: Topic, description: String) -> Incident {
    // A client that retries would fill the report.
    let is_repeated = TIMELINE.with_borrow_mut(|timeline| {
        let last = timeline
            .incidents
            .insert((host::current_ip(), description.clone()), now());
        last.is_some_and(|last| now() < last + REPETITION_WINDOW)
    });
    if !is_repeated {
        note(topic, description.clone());
    }
    Incident {
        at: now(),
        topic,
        description,
    }
}

/// Prints each line as it is added, together with the servers' logs.
pub(crate) fn print_everything() {
    TIMELINE.with_borrow_mut(|timeline| timeline.is_verbose = true);
    let timer: fn(&mut Writer<'_>) -> fmt::Result = |writer| writer.write_str(&prefix());
    let logs = tracing_subscriber::fmt::layer()
        .with_ansi(false)
        .with_target(false)
        .with_timer(timer);
    let logs = logs.with_filter(Targets::new().with_target("orana", Level::DEBUG));
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(logs)).expect("no other logger");
}

/// Prints what led up to a violation: all faults, and the latest lines about its topic.
pub(crate) fn print_excerpt(topic: Topic, until: Time) {
    TIMELINE.with_borrow(|timeline| {
        let earlier = || timeline.lines.iter().filter(|line| line.at <= until);
        let from = earlier()
            .filter(|line| line.topic == topic)
            .nth_back(REPORTED_LINES)
            .map_or(Time::ZERO, |line| line.at);
        for line in earlier().filter(|line| line.topic == Topic::Cluster || (line.topic == topic && line.at >= from)) {
            println!("{}", line.text);
        }
    });
}

/// Differs if anything happened differently, or at another time.
pub(crate) fn digest() -> u64 {
    let mut hasher = DefaultHasher::new();
    TIMELINE.with_borrow(|timeline| {
        timeline
            .lines
            .iter()
            .for_each(|line| (line.at, &line.text).hash(&mut hasher))
    });
    hasher.finish()
}

fn prefix() -> String {
    let host = host::current().map_or_else(|| "*".to_owned(), |host| host.ip.to_string());
    format!("{:8.3} {host:<10}", now().as_secs_f64())
}
