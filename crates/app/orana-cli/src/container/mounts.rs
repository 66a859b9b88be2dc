//! Tells which paths of a container are on a volume.

use std::path::{Path, PathBuf};

/// The mounts of a container, in the order in which they were mounted.
pub(super) struct MountTable(Vec<Mount>);

struct Mount {
    target: PathBuf,
    /// Whether its files outlive the container.
    is_volume: bool,
}

impl MountTable {
    /// Parses the format of `/proc/self/mountinfo`, which `proc_pid_mountinfo(5)` describes.
    pub(super) fn parse(mountinfo: &str) -> MountTable {
        MountTable(mountinfo.lines().filter_map(parse_mount).collect())
    }

    /// Whether `path` is on a volume or bind mount. A relative path starts at `/`, the image's working directory.
    pub(super) fn is_on_volume(&self, path: &Path) -> bool {
        let path = Path::new("/").join(path);
        let enclosing = self.0.iter().filter(|mount| path.starts_with(&mount.target));
        let innermost = enclosing.max_by_key(|mount| mount.target.components().count());
        innermost.is_some_and(|mount| mount.is_volume)
    }
}

fn parse_mount(line: &str) -> Option<Mount> {
    let (mount, file_system) = line.split_once(" - ")?;
    let target = mount.split(' ').nth(4)?;
    Some(Mount {
        target: target.replace("\\040", " ").into(),
        is_volume: target != "/" && !file_system.starts_with("tmpfs "),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_mount_decides() {
        let mounts = MountTable::parse(
            "1 0 0:50 / / rw master:1 - overlay overlay rw\n\
             2 1 8:1 /volumes/a /data rw - ext4 /dev/sda1 rw\n\
             3 2 0:51 / /data/scratch rw - tmpfs tmpfs rw\n\
             4 1 8:1 /b /my\\040data rw - ext4 /dev/sda1 rw\n",
        );
        for (path, expected) in [
            ("/data", true),
            ("data/orana", true),
            ("/my data/orana", true),
            ("/data/scratch/orana", false),
            ("/database", false),
        ] {
            assert_eq!(mounts.is_on_volume(Path::new(path)), expected, "{path}");
        }
    }
}
