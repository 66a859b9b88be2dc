//! Limits the number of concurrent JVMs. A scenario acquires all its permits before it starts, so that
//! two scenarios never wait for each other.

use std::{env, fs::File, thread, time::Duration};

use anyhow::{Result, ensure};

use crate::host::paths;

/// Number of permits, unless `INTEROP_JVMS` is set.
pub(crate) const DEFAULT_PERMITS: usize = 6;

/// Permits that are held until this value is dropped.
#[derive(Debug)]
pub struct JvmPermits {
    _taken: Vec<File>,
}

/// The number of JVMs that may run at the same time.
pub(crate) fn total() -> usize {
    env::var("INTEROP_JVMS")
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(DEFAULT_PERMITS)
}

/// Waits until `wanted` permits are free and acquires them, in the order of the requests.
pub fn acquire(wanted: usize) -> Result<JvmPermits> {
    let all = total();
    ensure!(
        wanted <= all,
        "{wanted} JVM permits requested, but INTEROP_JVMS is {all}"
    );
    if wanted == 0 {
        return Ok(JvmPermits { _taken: Vec::new() });
    }
    let dir = paths::output_directory("jvm-permits")?;
    let queue = File::create(dir.join("queue"))?;
    queue.lock()?;
    loop {
        let mut taken = Vec::new();
        for permit in 0..all {
            if taken.len() == wanted {
                break;
            }
            let file = File::create(dir.join(permit.to_string()))?;
            if file.try_lock().is_ok() {
                taken.push(file);
            }
        }
        if taken.len() == wanted {
            return Ok(JvmPermits { _taken: taken });
        }
        drop(taken);
        thread::sleep(Duration::from_millis(100));
    }
}
