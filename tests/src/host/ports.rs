//! Loopback ports for servers. They are below the range that the kernel uses for outgoing connections,
//! and locked against other tests, so that a server can restart on its port.

use std::{
    fs::File,
    net::{Ipv4Addr, TcpListener},
    process,
    sync::atomic::{AtomicU16, Ordering},
};

use anyhow::{Result, bail};

use crate::host::paths;

const FIRST: u16 = 20_000;
const COUNT: u16 = 12_000;

/// A port that is reserved until this value is dropped.
#[derive(Debug)]
pub struct PortClaim {
    number: u16,
    _lock: File,
}

impl PortClaim {
    /// The number of the port.
    pub fn number(&self) -> u16 {
        self.number
    }
}

/// Reserves a port on 127.0.0.1 that is not in use.
pub fn claim() -> Result<PortClaim> {
    search(try_claim)
}

/// Reserves the ports at these distances from one port, for servers that derive further ports from it.
pub fn claim_group(offsets: &[u16]) -> Result<Vec<PortClaim>> {
    search(|number| {
        if offsets.iter().any(|offset| number + offset >= FIRST + COUNT) {
            return Ok(None);
        }
        offsets.iter().map(|offset| try_claim(number + offset)).collect()
    })
}

fn search<T>(attempt: impl Fn(u16) -> Result<Option<T>>) -> Result<T> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    // Processes start at different ports to avoid conflicts.
    let start = (process::id().wrapping_mul(97) % u32::from(COUNT)) as u16;
    for _ in 0..COUNT {
        let step = NEXT.fetch_add(1, Ordering::Relaxed) % COUNT;
        if let Some(found) = attempt(FIRST + (start + step) % COUNT)? {
            return Ok(found);
        }
    }
    bail!("no free port between {FIRST} and {}", FIRST + COUNT)
}

fn try_claim(number: u16) -> Result<Option<PortClaim>> {
    let lock = File::create(paths::output_directory("ports")?.join(number.to_string()))?;
    let ours = lock.try_lock().is_ok() && TcpListener::bind((Ipv4Addr::LOCALHOST, number)).is_ok();
    Ok(ours.then_some(PortClaim { number, _lock: lock }))
}
