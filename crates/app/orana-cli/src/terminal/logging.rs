//! Sets up logging to standard error, as text or as one JSON object per line.

use std::io::{self, Write};

use orana_core::{escape_control, escape_control_in_json};
use orana_server::config::LogFormat;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, fmt, registry};

/// Libraries that log a lot at `info`.
const NOISY_TARGETS: &[&str] = &["fjall", "lsm_tree"];
/// Warns at each start that the store's cache is small. That is intended, because the state is in memory.
const SMALL_CACHE_TARGET: &str = "lsm_tree::tree";
/// In the server, the SDK only makes dry runs and test calls. Their answers contain its warnings.
const SDK_TARGETS: [&str; 3] = ["orana::governance", "orana_routing", "orana_discovery"];
/// Logs each failed request as an error. `orana_kubernetes` logs an outage once.
const KUBERNETES_TARGET: &str = "kube_client";
/// Warns ten times per second about each member that is not reachable. `orana_member` logs the same once.
const NOISIEST_TARGET: &str = "openraft";
/// Its only warning says that a follower has lost log entries, as after a restore of its disk.
const LOG_REVERSION_TARGET: &str = "openraft::progress::entry::update";
/// At `debug`, it logs the query of a malformed request, where Nacos clients put their password.
const HTTP2_TARGET: &str = "h2";

/// Writes each event as one line, without colors. Values of clients can contain line breaks and escape
/// sequences, which would forge events.
struct EventWriter<W> {
    out: W,
    escape: fn(&str) -> String,
}

impl<W: Write> Write for EventWriter<W> {
    /// Receives one whole event.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        let line = text.strip_suffix('\n').unwrap_or(&text);
        self.out.write_all(((self.escape)(line) + "\n").as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Returns how the values in an event are escaped.
fn escape_for(format: LogFormat) -> fn(&str) -> String {
    match format {
        LogFormat::Text => |line| escape_control(line).into_owned(),
        LogFormat::Json => escape_control_in_json,
    }
}

/// The level of each library, given the level of our own code.
fn targets(ours: LevelFilter) -> Targets {
    let limited = |limit| {
        if ours >= LevelFilter::DEBUG {
            ours
        } else {
            ours.min(limit)
        }
    };
    Targets::new()
        .with_default(ours)
        .with_targets(NOISY_TARGETS.iter().map(|target| (*target, limited(LevelFilter::WARN))))
        .with_target(SMALL_CACHE_TARGET, limited(LevelFilter::ERROR))
        .with_targets(SDK_TARGETS.map(|target| (target, limited(LevelFilter::OFF))))
        .with_target(KUBERNETES_TARGET, limited(LevelFilter::OFF))
        .with_target(HTTP2_TARGET, ours.min(LevelFilter::INFO))
        .with_target(NOISIEST_TARGET, limited(LevelFilter::ERROR))
        .with_target(LOG_REVERSION_TARGET, limited(LevelFilter::WARN))
}

/// Starts logging for the process. Further calls have no effect.
pub(crate) fn start(ours: LevelFilter, format: LogFormat) {
    let lines = fmt::layer().with_writer(move || EventWriter {
        out: io::stderr(),
        escape: escape_for(format),
    });
    let lines = match format {
        LogFormat::Text => lines.with_ansi(false).boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
    };
    // Fails only if a subscriber is already installed, which then stays in use.
    let _ = registry().with(lines.with_filter(targets(ours))).try_init();
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use super::*;

    #[test]
    fn malformed_http2_requests_are_not_logged_at_any_level() {
        let targets = targets(LevelFilter::TRACE);
        assert!(targets.would_enable("orana_server", &tracing::Level::TRACE));
        assert!(!targets.would_enable("h2::server", &tracing::Level::DEBUG));
    }

    #[test]
    fn a_value_with_line_breaks_stays_in_one_log_line() {
        for (format, expected) in [
            (LogFormat::Text, r"shop\n2026 ERROR forged\u{9b}31m"),
            (LogFormat::Json, r"shop\n2026 ERROR forged\u009b31m"),
        ] {
            let path = std::env::temp_dir().join(format!("orana-log-{}", std::process::id()));
            let file = File::create(&path).unwrap();
            let builder = fmt::Subscriber::builder().with_writer(move || EventWriter {
                out: file.try_clone().unwrap(),
                escape: escape_for(format),
            });
            let log = || tracing::warn!(application = %"shop\n2026 ERROR forged\u{9b}31m", "registered");
            match format {
                LogFormat::Text => tracing::subscriber::with_default(builder.with_ansi(false).finish(), log),
                LogFormat::Json => tracing::subscriber::with_default(builder.json().finish(), log),
            }
            let written = std::fs::read_to_string(&path).unwrap();
            std::fs::remove_file(&path).unwrap();
            assert_eq!(written.lines().count(), 1, "{written}");
            assert!(written.contains(expected), "{written:?}");
        }
    }
}
