//! What Linux tells about the host, and about the resources of a process.

use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result};
use rustix::process::{Resource, getrlimit, setrlimit};

/// The number and the model of the CPUs.
pub(crate) fn describe() -> Result<String> {
    let cores = thread::available_parallelism()?;
    let information = fs::read_to_string("/proc/cpuinfo")?;
    // Not all architectures have this field.
    let model = field(&information, "model name").unwrap_or(std::env::consts::ARCH);
    Ok(format!("{cores} cores ({model})"))
}

/// The user and system time that these processes have used, with all their threads.
pub(crate) fn cpu_time(processes: &[u32]) -> Result<Duration> {
    let mut ticks = 0;
    for process in processes {
        let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
        ticks += used_ticks(&stat).with_context(|| format!("no CPU time in `{stat}`"))?;
    }
    let ticks_per_second = rustix::param::clock_ticks_per_second();
    Ok(Duration::from_millis(ticks * 1_000 / ticks_per_second))
}

/// The resident memory of a process, with its mapped code.
pub(crate) fn resident_bytes(process: u32) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let resident = field(&status, "VmRSS").context("the process has ended")?;
    let kibibytes: u64 = resident.trim_end_matches(" kB").parse()?;
    Ok(kibibytes * 1024)
}

/// Raises the soft limit to the hard one, and returns it. The servers inherit it.
pub(crate) fn raise_open_file_limit() -> Result<usize> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit)?;
    let files = limit.current.context("Linux always limits open files")?;
    Ok(usize::try_from(files)?)
}

/// The value in the first line `name: value`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = text.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = fields.find(|(key, _)| key.trim() == name)?;
    Some(value.trim())
}

/// The sum of the fields 14 and 15 of `/proc/PID/stat`.
fn used_ticks(stat: &str) -> Option<u64> {
    // The second field is the name of the program in parentheses. It can contain spaces.
    let (_, from_third_field) = stat.rsplit_once(')')?;
    let mut fields = from_third_field.split_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    Some(user + system)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processor_time_is_user_and_system_time_whatever_the_name() {
        let stat = "7 (a (b) c) S 1 7 7 0 -1 4194560 90 0 0 0 120 34 5 6 20 0";
        assert_eq!(used_ticks(stat), Some(154));
        assert_eq!(used_ticks("7 (a) S 1"), None);
    }
}
