//! The network of the rule scenarios. Rules distinguish hosts, and Dubbo Java neither accepts several
//! loopback addresses as different hosts nor matches patterns against them. In a separate network the
//! test can use any address.

use anyhow::Result;

use super::{identity, providers};
use crate::host::network;

pub use crate::host::network::is_isolated;

/// Runs the current test again in a network that has the addresses of all providers and consumers.
pub fn run_test_inside() -> Result<()> {
    let addresses = providers::hosts().chain(identity::IDENTITIES.iter().map(|identity| identity.host));
    let added: Vec<_> = addresses
        .map(|address| format!("ip addr add {address}/32 dev lo"))
        .collect();
    network::run_test_inside(&added.join("; "))
}
