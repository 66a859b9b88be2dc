//! Products that a company's registry serves besides its services. Each runs unmodified, among instances that were
//! registered through all protocols.

mod background_instances;
mod boot_admin;
mod elasticjob;
mod gateway;
mod kafka;
mod patroni;
mod seata;
mod sentinel;
mod spring;
mod spring_zookeeper;
mod translations;
mod versions;

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::InteropProcess;
use orana_tests::scenario::eventually;

/// Limit for one step on a busy host.
const MAX_WAIT: Duration = Duration::from_secs(180);

/// Repeats a command until the peer answers it with `OK` and `expected`.
fn wait_for_response(peer: &mut InteropProcess, command: &str, expected: &str) -> Result<()> {
    eventually(MAX_WAIT, || {
        let response = peer.request(command, "OK ", MAX_WAIT)?;
        ensure!(response == expected, "`{command}` gives `{response}`, not `{expected}`");
        Ok(())
    })
}
