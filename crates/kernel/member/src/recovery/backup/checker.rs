//! Checks a backup while it passes by, so that a file is known to be complete as soon as it is written.

use xxhash_rust::xxh3::Xxh3;

use super::{BackupError, BackupHeader};

/// The first lines are much shorter.
const MAX_HEADER_BYTES: usize = 4096;
const CHECKSUM_BYTES: usize = 8;

/// Receives the bytes of a backup in any portions.
#[derive(Default)]
pub struct BackupChecker {
    /// The beginning of the file, until the header is complete.
    beginning: Vec<u8>,
    header: Option<BackupHeader>,
    header_bytes: usize,
    hasher: Xxh3,
    /// The last bytes, which may be the checksum.
    last: Vec<u8>,
    bytes: u64,
}

impl BackupChecker {
    /// Receives the next bytes.
    ///
    /// # Errors
    /// [`BackupError`] if this is no backup that this version can read.
    pub fn update(&mut self, bytes: &[u8]) -> Result<(), BackupError> {
        self.bytes += bytes.len() as u64;
        self.last.extend_from_slice(bytes);
        let hashed = self.last.len().saturating_sub(CHECKSUM_BYTES);
        self.hasher.update(self.last.get(..hashed).unwrap_or_default());
        self.last.drain(..hashed);
        if self.header.is_some() {
            return Ok(());
        }
        let missing = MAX_HEADER_BYTES.saturating_sub(self.beginning.len());
        self.beginning.extend(bytes.iter().take(missing));
        let end = self.beginning.windows(2).position(|pair| pair == b"\n\n");
        match end {
            Some(end) => {
                let text = std::str::from_utf8(self.beginning.get(..end).unwrap_or_default());
                self.header = Some(text.map_err(|_| BackupError::Foreign)?.parse()?);
                self.header_bytes = end + 2;
                Ok(())
            }
            None if self.beginning.len() == MAX_HEADER_BYTES => Err(BackupError::Foreign),
            None => Ok(()),
        }
    }

    /// Number of bytes until now.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Length of the first lines with the empty one.
    pub(super) fn header_bytes(&self) -> usize {
        self.header_bytes
    }

    /// Ends the check.
    ///
    /// # Errors
    /// [`BackupError`] if the backup is incomplete or was changed.
    pub fn finish(&self) -> Result<&BackupHeader, BackupError> {
        let expected = self.hasher.digest().to_le_bytes();
        match &self.header {
            Some(header) if self.last == expected => Ok(header),
            Some(_) => Err(BackupError::Corrupt(format!(
                "the {} bytes do not end with their checksum, so a part is missing or was changed",
                self.bytes
            ))),
            None if self.beginning.starts_with(super::FIRST_LINE.as_bytes()) => {
                Err(BackupError::Corrupt("it ends in its first lines".to_owned()))
            }
            None => Err(BackupError::Foreign),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(bytes: &[u8], portion: usize) -> Result<BackupHeader, BackupError> {
        let mut checker = BackupChecker::default();
        for portion in bytes.chunks(portion) {
            checker.update(portion)?;
        }
        assert_eq!(checker.bytes(), bytes.len() as u64);
        checker.finish().cloned()
    }

    #[test]
    fn a_backup_is_complete_or_rejected() {
        let bytes = super::super::tests::backup();
        for portion in [1, 7, 8, 9, bytes.len()] {
            assert_eq!(check(&bytes, portion).expect("a backup").index, 7);
        }
        for length in 0..bytes.len() {
            assert!(
                check(&bytes[..length], 64).is_err(),
                "{length} of {} bytes",
                bytes.len()
            );
        }
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 4;
            assert!(check(&changed, 64).is_err(), "byte {at}");
        }
        assert!(check(&[&bytes[..], b"\n"].concat(), 64).is_err());
        assert!(matches!(check(&[0; 10_000], 64), Err(BackupError::Foreign)));
    }
}
