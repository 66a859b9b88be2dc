//! The identity file marks a data directory as used. It holds the format and a random number. With it, a
//! store whose files were deleted is not mistaken for a new one.
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use super::error::{ErrorContext, StoreError};

/// The only directory format that this version reads and writes.
pub(super) const FORMAT: u32 = 10;
const FIRST_LINE: &str = "Orana data directory";

/// Identifies one data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DirectoryIdentity {
    /// Random number, part of every checksum, so that files copied from another directory are detected.
    pub(super) number: u64,
}

impl DirectoryIdentity {
    pub(super) fn path(directory: &Path) -> PathBuf {
        directory.join("identity")
    }

    /// Reads the identity file. `None` if there is none. Fails if the directory has another format.
    pub(super) fn read(directory: &Path) -> Result<Option<Self>, StoreError> {
        let path = Self::path(directory);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                return Err(StoreError::corrupt(&path, "text", "binary data"));
            }
            Err(error) => return Err(error).context("read", &path),
        };
        let field = |name: &str| {
            text.lines()
                .find_map(|line| line.strip_prefix(name)?.trim().strip_prefix('='))
                .map(str::trim)
        };
        let format = field("format").and_then(|format| format.parse::<u32>().ok());
        match format {
            Some(format) if format > FORMAT => {
                return Err(StoreError::UnknownFormat {
                    path,
                    found: format,
                    known: FORMAT,
                });
            }
            Some(found @ 1..FORMAT) => {
                return Err(StoreError::ObsoleteFormat {
                    directory: directory.to_owned(),
                    found,
                });
            }
            Some(FORMAT) if text.lines().next() == Some(FIRST_LINE) => {}
            _ => {
                return Err(StoreError::corrupt(
                    &path,
                    format!("`{FIRST_LINE}` and a format number"),
                    excerpt(&text),
                ));
            }
        }
        let (Some(number), Some(check)) = (field("number"), field("check")) else {
            return Err(StoreError::corrupt(
                &path,
                "the lines `number` and `check`",
                excerpt(&text),
            ));
        };
        let parsed = u64::from_str_radix(number, 16).ok();
        let checked = u32::from_str_radix(check, 16).ok();
        match parsed {
            Some(value) if checked == Some(crc32fast::hash(number.as_bytes())) => Ok(Some(Self { number: value })),
            _ => Err(StoreError::corrupt(
                &path,
                "a number that matches its checksum",
                excerpt(&text),
            )),
        }
    }

    /// Generates a random identity.
    pub(super) fn generate() -> Result<Self, StoreError> {
        let mut bytes = [0; 8];
        getrandom::fill(&mut bytes)
            .map_err(|error| std::io::Error::other(error.to_string()))
            .context("generate a random number for", Path::new("identity"))?;
        Ok(Self {
            number: u64::from_le_bytes(bytes),
        })
    }

    /// Writes the identity file with the current format. The file marks the directory as used, so this is the
    /// last step of its creation.
    pub(super) fn write(self, directory: &Path) -> Result<(), StoreError> {
        let path = Self::path(directory);
        let temporary = directory.join("identity.new");
        let created = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |since| since.as_secs());
        let number = format!("{:016x}", self.number);
        let check = crc32fast::hash(number.as_bytes());
        let text =
            format!("{FIRST_LINE}\nformat = {FORMAT}\ncreated = {created}\nnumber = {number}\ncheck = {check:08x}\n");
        let mut file = File::create(&temporary).context("create", &temporary)?;
        file.write_all(text.as_bytes()).context("write", &temporary)?;
        file.sync_all().context("flush", &temporary)?;
        fs::rename(&temporary, &path).context("create", &path)?;
        sync_directory(directory)
    }
}

/// Makes new, renamed and deleted files of a directory durable.
pub(super) fn sync_directory(directory: &Path) -> Result<(), StoreError> {
    File::open(directory)
        .and_then(|file| file.sync_all())
        .context("flush the directory", directory)
}

fn excerpt(text: &str) -> String {
    format!("`{}`", text.chars().take(80).collect::<String>().escape_debug())
}
