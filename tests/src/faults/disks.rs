//! Small file systems in memory (tmpfs) that can be filled, resized and removed. [`failing`] has one
//! that can fail. Mounting needs root.

pub mod failing;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::host::paths;

/// A mounted tmpfs. Dropping it unmounts it.
#[derive(Debug)]
pub struct MemoryDisk {
    dir: PathBuf,
}

impl MemoryDisk {
    /// Mounts a tmpfs of `mib` MiB. Each scenario needs a `name` of its own. The mount point is outside
    /// the directory of the scenario, which could not be removed if the mount were left over.
    pub fn mount(name: &str, mib: u64) -> Result<MemoryDisk> {
        let dir = paths::output_directory(format!("disks/{name}"))?;
        // Left by an earlier run.
        while is_mounted(&dir)? {
            run("umount", &["-l"], &dir)?;
        }
        let size = format!("size={mib}m");
        run("mount", &["-t", "tmpfs", "-o", &size, "tmpfs"], &dir).context("mounting a tmpfs needs root")?;
        Ok(MemoryDisk { dir })
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// Changes the size.
    pub fn resize(&self, mib: u64) -> Result<()> {
        run("mount", &["-o", &format!("remount,size={mib}m")], &self.dir)
    }

    /// Fills `mib` MiB with a file.
    pub fn fill(&self, mib: usize) -> Result<FillerFile> {
        let file = self.dir.join("ballast");
        fs::write(&file, vec![0; mib << 20])?;
        Ok(FillerFile { file })
    }

    /// Free bytes.
    pub fn free_bytes(&self) -> Result<u64> {
        let found = rustix::fs::statvfs(&self.dir)?;
        Ok(found.f_bavail * found.f_frsize)
    }
}

impl Drop for MemoryDisk {
    fn drop(&mut self) {
        if let Err(error) = run("umount", &["-l"], &self.dir) {
            eprintln!("{error:#}");
        }
    }
}

/// A file that only takes space. Dropping it deletes it.
#[derive(Debug)]
pub struct FillerFile {
    file: PathBuf,
}

impl Drop for FillerFile {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(&self.file) {
            eprintln!("{}: {error}", self.file.display());
        }
    }
}

fn is_mounted(dir: &Path) -> Result<bool> {
    let mounts = fs::read_to_string("/proc/self/mounts")?;
    let dir = dir.to_string_lossy();
    Ok(mounts.lines().any(|line| line.split(' ').nth(1) == Some(&dir)))
}

fn run(program: &str, arguments: &[&str], dir: &Path) -> Result<()> {
    let output = Command::new(program).args(arguments).arg(dir).output()?;
    ensure!(
        output.status.success(),
        "{program} {arguments:?} {}: {}",
        dir.display(),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(())
}
