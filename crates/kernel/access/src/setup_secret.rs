//! The one-time secret that creates an administrator. Access to the data directory is the proof of ownership.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::account::{is_same_secret, random_text};

/// Marks a secret that is valid although an administrator exists.
const RESET_PREFIX: &str = "reset-";
/// A forgotten secret must not stay valid, because copies of the data directory contain it.
const RESET_LIFETIME: Duration = Duration::from_secs(3600);

/// The file with the secret.
pub struct SetupSecret {
    /// `setup-secret` in the data directory.
    pub path: PathBuf,
}

impl SetupSecret {
    /// The secret of a data directory. The file need not exist.
    pub fn of_directory(directory: &Path) -> SetupSecret {
        SetupSecret {
            path: directory.join("setup-secret"),
        }
    }

    /// Writes a new secret with mode 600, and returns it.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn draw(&self, is_reset: bool) -> io::Result<String> {
        let secret = format!("{}{}", if is_reset { RESET_PREFIX } else { "" }, random_text()?);
        // The next line reports a file that could not be removed.
        let _ = fs::remove_file(&self.path);
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&self.path)?;
        if is_reset && file.metadata()?.uid() == 0 {
            // The server must be able to read a file that root has written.
            fchown(&file, Some(fs::metadata(self.path.with_file_name("."))?.uid()), None)?;
        }
        writeln!(file, "{secret}")?;
        Ok(secret)
    }

    /// Whether `given` is the secret. Each member draws its own, so those of the first start count only while
    /// the cluster has no administrator.
    pub fn matches(&self, given: &str, has_administrator: bool) -> bool {
        let is_usable =
            !given.is_empty() && (!has_administrator || (given.starts_with(RESET_PREFIX) && self.is_recent()));
        is_usable && fs::read_to_string(&self.path).is_ok_and(|stored| is_same_secret(stored.trim(), given))
    }

    fn is_recent(&self) -> bool {
        let written = fs::metadata(&self.path).and_then(|file| file.modified());
        written.is_ok_and(|time| time.elapsed().unwrap_or_default() < RESET_LIFETIME)
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn once_there_is_an_administrator_only_a_reset_secret_of_the_last_hour_is_valid() {
        let directory = tempfile::tempdir().unwrap();
        let setup = SetupSecret::of_directory(directory.path());
        for (case, is_reset, age_minutes, has_administrator, expected) in [
            ("first start", false, 0, false, true),
            ("first start, a day ago", false, 1_440, false, true),
            ("first start, after the setup", false, 0, true, false),
            ("reset, within the hour", true, 59, true, true),
            ("reset, an hour ago", true, 60, true, false),
        ] {
            let secret = setup.draw(is_reset).unwrap();
            let written_at = SystemTime::now() - Duration::from_mins(age_minutes);
            let file = OpenOptions::new().write(true).open(&setup.path).unwrap();
            file.set_modified(written_at).unwrap();

            assert_eq!(setup.matches(&secret, has_administrator), expected, "{case}");
            for wrong in ["", RESET_PREFIX, &secret[..secret.len() - 1]] {
                assert!(!setup.matches(wrong, has_administrator), "{case}: `{wrong}`");
            }
        }
    }
}
