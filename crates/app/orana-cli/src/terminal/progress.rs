//! Progress bars on standard error. They show only on a terminal, and vanish when they are dropped.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

const REDRAW_INTERVAL: Duration = Duration::from_millis(120);

/// Counts things, such as "configurations". Without a `total`, it shows only their number.
pub(crate) fn count(label: &'static str, total: Option<u64>) -> ProgressBar {
    match total {
        Some(_) => start(label, total, "{msg} {wide_bar} {human_pos}/{human_len} {elapsed}"),
        None => start(label, total, "{spinner} {msg} {human_pos} {elapsed}"),
    }
}

/// Counts the bytes of a transfer whose size is not known before.
pub(crate) fn bytes(label: &'static str) -> ProgressBar {
    start(label, None, "{spinner} {msg} {bytes} ({bytes_per_sec}) {elapsed}")
}

fn start(label: &'static str, total: Option<u64>, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner());
    let bar = total.map_or_else(ProgressBar::no_length, ProgressBar::new);
    let bar = bar
        .with_style(style)
        .with_message(label)
        .with_finish(ProgressFinish::AndClear);
    if !bar.is_hidden() {
        bar.enable_steady_tick(REDRAW_INTERVAL);
    }
    bar
}
