//! The memory that this process may use, from which limits get their defaults.

use std::fs;
use std::path::Path;

/// For a system that does not say it.
const ASSUMED_BYTES: usize = 4 << 30;

/// `bytes`, or for zero a quarter of the memory that this process may use.
pub(super) fn or_quarter(bytes: usize) -> usize {
    if bytes > 0 {
        return bytes;
    }
    usable_bytes() / 4
}

/// The memory that this process may use.
pub(crate) fn usable_bytes() -> usize {
    lowest_limit(|path| fs::read_to_string(path).ok()).unwrap_or(ASSUMED_BYTES)
}

/// The lowest of the size of the host and the limits of the control groups of this process, in bytes.
fn lowest_limit(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let mut limits = Vec::from_iter(read(Path::new("/proc/meminfo")).and_then(|text| host_bytes(&text)));
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let (root, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("/sys/fs/cgroup", "memory.max", group),
            [_, "memory", group] => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        // A group without a limit says `max`. In a container, only the root of the path exists.
        for above in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit = read(&Path::new(root).join(above).join(file));
            limits.extend(limit.and_then(|text| text.trim().parse::<usize>().ok()));
        }
    }
    limits.into_iter().min()
}

fn host_bytes(meminfo: &str) -> Option<usize> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kibibytes: usize = line.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_counts() {
        for (group, file, text, expected) in [
            ("0::/", "/sys/fs/cgroup/memory.max", "max\n", 8192),
            ("0::/", "/sys/fs/cgroup/memory.max", "4096\n", 4096),
            (
                "0::/system.slice/orana.service",
                "/sys/fs/cgroup/system.slice/memory.max",
                "1024\n",
                1024,
            ),
            (
                "4:memory:/docker/abc",
                "/sys/fs/cgroup/memory/memory.limit_in_bytes",
                "2048\n",
                2048,
            ),
        ] {
            let files = [
                ("/proc/meminfo", "MemTotal:  8 kB\n"),
                ("/proc/self/cgroup", group),
                (file, text),
            ];
            let read = |path: &Path| {
                files
                    .iter()
                    .find(|(name, _)| path == Path::new(name))
                    .map(|(_, text)| (*text).to_owned())
            };
            assert_eq!(lowest_limit(read), Some(expected), "{group}");
        }
    }
}
