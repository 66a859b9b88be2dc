//! An ext4 file system on a loop device that can be made to fail as real disks do, and be repaired as
//! an operator would repair it.
//!
//! ```text
//! FailingDisk::path  ── outer volume                                  or  ── inner volume
//!                       │ ext4, errors=remount-ro as usual                   │ the file system
//!                       │ loop device                                        │ loop device: this one fails
//!                       └ image on a tmpfs                                   └ image on an outer volume
//! ```
//!
//! To make a device fail, the volume below it becomes read-only. Taking away its space would be
//! simpler, but a loop device then reports lost writes as successful.

// Only an ioctl can shut down a file system, and the compiler cannot check its number and argument:
// `EXT4_IOC_SHUTDOWN` is `_IOR('X', 125, __u32)` and reads 32 bits.
#![allow(unsafe_code)]

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use rustix::ioctl::{Opcode, Setter, ioctl, opcode};

use super::{MemoryDisk, run};
use crate::scenario::eventually;

const SHUTDOWN_IOCTL: Opcode = opcode::read::<u32>(b'X', 125);
/// `EXT4_GOING_FLAGS_NOLOGFLUSH`: nothing more is written, not even the journal.
const SHUTDOWN_WITHOUT_FLUSH: u32 = 2;

/// Time in which a process closes its files on a failed disk.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(10);

const DISK_MIB: u64 = 256;
/// Sizes of the images, the outermost first. Each fits into the volume around it.
const IMAGES_MIB: [u64; 2] = [240, 192];

/// The kind of failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFailure {
    /// The device rejects writes. Data that was written to a file is rejected when it is flushed. Reads
    /// succeed.
    Device,
    /// Every call fails and unflushed data is lost, as when a cable is pulled.
    Shutdown,
    /// The kernel has found an error and remounted the file system read-only. Reads succeed.
    ReadOnly,
}

/// A file system that can fail. Dropping it unmounts it in any state.
#[derive(Debug)]
pub struct FailingDisk {
    failure: DiskFailure,
    /// The innermost first, which is the order in which they are dropped.
    volumes: Vec<LoopVolume>,
    /// Holds the outermost image.
    _memory: MemoryDisk,
}

/// An image and its mount point.
#[derive(Debug)]
struct LoopVolume {
    image: PathBuf,
    dir: PathBuf,
    mounted: bool,
}

impl FailingDisk {
    /// Mounts an intact file system. Each scenario needs a `name` of its own.
    pub fn mount(name: &str, failure: DiskFailure) -> Result<FailingDisk> {
        let memory = MemoryDisk::mount(name, DISK_MIB)?;
        let depth = if failure == DiskFailure::Device { 2 } else { 1 };
        let mut beneath = memory.path().to_owned();
        let mut disk = FailingDisk {
            failure,
            volumes: Vec::new(),
            _memory: memory,
        };
        for mib in IMAGES_MIB.into_iter().take(depth) {
            let volume = LoopVolume::create(&beneath, mib)?;
            beneath.clone_from(&volume.dir);
            disk.volumes.insert(0, volume);
        }
        Ok(disk)
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        self.volumes.first().map_or(Path::new("/"), |volume| &volume.dir)
    }

    /// Makes the disk fail from now on.
    pub fn fail(&self) -> Result<()> {
        let volume = self.volumes.last().context("a volume")?;
        match self.failure {
            DiskFailure::Device | DiskFailure::ReadOnly => volume.become_read_only(),
            DiskFailure::Shutdown => volume.shut_down(),
        }
    }

    /// Unmounts the file system, checks it and mounts it again. A process may look whether it works again,
    /// but must not keep files open on it.
    pub fn repair(&mut self) -> Result<()> {
        self.volumes.iter_mut().try_for_each(LoopVolume::unmount)?;
        for volume in self.volumes.iter_mut().rev() {
            volume.replay_journal()?;
            volume.check()?;
            volume.mount()?;
        }
        Ok(())
    }
}

impl LoopVolume {
    fn create(beneath: &Path, mib: u64) -> Result<LoopVolume> {
        let (image, dir) = (beneath.join("image"), beneath.join("mounted"));
        File::create(&image)?.set_len(mib << 20)?;
        run("mkfs.ext4", &["-q", "-F", "-m", "0", "-b", "4096"], &image)?;
        fs::create_dir(&dir)?;
        let mut volume = LoopVolume {
            image,
            dir,
            mounted: false,
        };
        volume.mount()?;
        Ok(volume)
    }

    fn mount(&mut self) -> Result<()> {
        self.mount_at(&self.dir)?;
        self.mounted = true;
        Ok(())
    }

    fn mount_at(&self, dir: &Path) -> Result<()> {
        // The loop device is removed with the last mount.
        let arguments = ["-o", "loop,errors=remount-ro", &self.image.to_string_lossy()];
        run("mount", &arguments, dir).context("a file system on a loop device needs root")
    }

    fn unmount(&mut self) -> Result<()> {
        eventually(UNMOUNT_TIMEOUT, || run("umount", &[], &self.dir))?;
        self.mounted = false;
        Ok(())
    }

    /// Mounts the file system where no process looks for it. The journal must be replayed before the check.
    fn replay_journal(&self) -> Result<()> {
        let dir = self.dir.with_file_name("replaying");
        fs::create_dir_all(&dir)?;
        self.mount_at(&dir)?;
        run("umount", &[], &dir)
    }

    fn check(&self) -> Result<()> {
        let checked = Command::new("e2fsck").args(["-f", "-p"]).arg(&self.image).output()?;
        // 1 means that errors were corrected.
        ensure!(
            checked.status.code().is_some_and(|code| code <= 1),
            "e2fsck ended with {}: {}{}",
            checked.status,
            String::from_utf8_lossy(&checked.stdout),
            String::from_utf8_lossy(&checked.stderr)
        );
        Ok(())
    }

    /// As if the kernel had found an error.
    fn become_read_only(&self) -> Result<()> {
        let trigger = Path::new("/sys/fs/ext4")
            .join(device_of(&self.dir)?)
            .join("trigger_fs_error");
        fs::write(&trigger, "requested by a test\n").with_context(|| trigger.display().to_string())
    }

    fn shut_down(&self) -> Result<()> {
        let root = File::open(&self.dir)?;
        // SAFETY: the number belongs to the type of this argument, see above.
        unsafe { ioctl(&root, Setter::<SHUTDOWN_IOCTL, u32>::new(SHUTDOWN_WITHOUT_FLUSH)) }
            .context("shutting a file system down")
    }
}

impl Drop for LoopVolume {
    fn drop(&mut self) {
        if self.mounted
            && let Err(error) = run("umount", &["-l"], &self.dir)
        {
            eprintln!("{error:#}");
        }
    }
}

/// The name of the device that is mounted in `dir`, such as `loop3`.
fn device_of(dir: &Path) -> Result<String> {
    let mounts = fs::read_to_string("/proc/self/mounts")?;
    let dir = dir.to_string_lossy();
    let mut lines = mounts.lines().map(|line| line.split(' '));
    let device = lines.find_map(|mut words| {
        let device = words.next()?;
        (words.next() == Some(&dir)).then_some(device)
    });
    let name = device.and_then(|device| device.strip_prefix("/dev/"));
    Ok(name.with_context(|| format!("nothing is mounted in {dir}"))?.to_owned())
}
