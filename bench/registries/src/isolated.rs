//! Measures `multicast://` in a separate network namespace, because its datagrams would leave the machine
//! otherwise. This program runs again inside the namespace and measures only multicast there.

use std::env;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use orana_tests::network::{self, MULTICAST_ON_LOOPBACK};

use crate::products::Product;

/// The last line of the output is a number with this suffix.
pub(crate) const MISSED_GOALS_SUFFIX: &str = " goals missed";

/// Prints the output of the inner program. Returns the number of goals that it missed.
pub(crate) fn run(product: &Product, orana_only: bool) -> Result<usize> {
    // The inner program has no network to download packages.
    if let Some(java) = product.java.filter(|_| !orana_only) {
        java.class_path()?;
    }
    let mut inside = network::command_inside(MULTICAST_ON_LOOPBACK)?
        .args(env::args_os().skip(1))
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot start `unshare`")?;
    let output = inside.stdout.take().context("a piped standard output")?;
    let mut missed = None;
    for line in BufReader::new(output).lines() {
        let line = line?;
        match line.strip_suffix(MISSED_GOALS_SUFFIX).map(str::parse) {
            Some(Ok(count)) => missed = Some(count),
            _ => println!("{line}"),
        }
    }
    let status = inside.wait()?;
    ensure!(
        status.success(),
        "the benchmark in its own network namespace failed (needs root and `ip`): {status}"
    );
    missed.context("the benchmark in its own network namespace did not finish")
}
