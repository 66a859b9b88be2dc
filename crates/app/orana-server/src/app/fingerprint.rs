//! Hashes the binary, the settings and the certificates of this server, so that a member can tell whether it has changed.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use orana_member::MemberFingerprint;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::config::ServerConfig;

/// The headers at the start of a binary contain its build ID and the sizes of its sections.
const BINARY_HEADER_BYTES: u64 = 1 << 20;

pub(super) fn of(config: &ServerConfig) -> MemberFingerprint {
    MemberFingerprint {
        build: hash_build(),
        settings: xxh3_64(config.cluster_settings().as_bytes()),
        certificates: config.certificates.as_deref().map_or(0, hash_files),
    }
}

/// A binary can be executable without being readable. Its version has to be enough then.
fn hash_build() -> u64 {
    let read_header = || -> io::Result<Vec<u8>> {
        let binary = File::open(std::env::current_exe()?)?;
        let mut header = binary.metadata()?.len().to_le_bytes().to_vec();
        binary.take(BINARY_HEADER_BYTES).read_to_end(&mut header)?;
        Ok(header)
    };
    let mut hasher = Xxh3::new();
    hasher.update(env!("CARGO_PKG_VERSION").as_bytes());
    hasher.update(&read_header().unwrap_or_default());
    hasher.digest()
}

/// Skips what cannot be read, such as the subdirectories of a Kubernetes Secret. The certificates have just been loaded.
fn hash_files(directory: &Path) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.retain(|path| path.is_file());
    paths.sort();
    let mut hasher = Xxh3::new();
    for content in paths.iter().flat_map(fs::read) {
        hasher.update(&content);
    }
    hasher.digest()
}
