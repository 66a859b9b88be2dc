//! Rotation of access log files: names of archives, and which of them are removed.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use chrono::NaiveDate;

/// The archive name of a file: `FILE.yyyyMMdd`, with a number appended if it is greater than 0.
pub(super) fn archive_path(file: &Path, day: NaiveDate, number: u32) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(day.format(".%Y%m%d").to_string());
    if number > 0 {
        name.push(format!(".{number}"));
    }
    name.into()
}

/// Parses the name of an archive of `file` into date and number. `None` if `name` is another file.
fn parse_archive_name(file: &Path, name: &OsStr) -> Option<(u32, u32)> {
    let suffix = name
        .as_encoded_bytes()
        .strip_prefix(file.file_name()?.as_encoded_bytes())?;
    let suffix = std::str::from_utf8(suffix).ok()?.strip_prefix('.')?;
    let (date, number) = suffix.split_once('.').unwrap_or((suffix, "0"));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if date.len() != 8 || !digits(date) || !digits(number) {
        return None;
    }
    Some((date.parse().ok()?, number.parse().ok()?))
}

/// Renames `file` to the next free archive name of `day`, and removes the oldest archives beyond
/// `max_archives`.
pub(super) fn rotate(file: &Path, day: NaiveDate, max_archives: usize) -> io::Result<()> {
    let mut archives = list_archives(file)?;
    let first = archive_path(file, day, 0);
    let date = first.file_name().and_then(|name| parse_archive_name(file, name));
    // Always use the number after the newest archive, never a gap, so that names are in chronological
    // order.
    let last = archives
        .iter()
        .rev()
        .find(|((of, _), _)| date.is_some_and(|(day, _)| *of == day));
    let number = last.map_or(0, |((_, number), _)| number.saturating_add(1));
    let target = archive_path(file, day, number);
    fs::rename(file, &target)?;
    if let Some((date, _)) = date {
        archives.push(((date, number), target));
        archives.sort();
    }
    let excess = archives.len().saturating_sub(max_archives);
    for (_, path) in archives.into_iter().take(excess) {
        // Another process may have removed the file. A failure here must not stop logging.
        if let Err(error) = fs::remove_file(&path)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(path = %path.display(), %error, "failed to remove old access log file");
        }
    }
    Ok(())
}

/// Archives of `file` with date and number, oldest first.
fn list_archives(file: &Path) -> io::Result<Vec<((u32, u32), PathBuf)>> {
    let directory = match file.parent() {
        Some(directory) if !directory.as_os_str().is_empty() => directory,
        _ => Path::new("."),
    };
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if let Some(key) = parse_archive_name(file, &entry.file_name()) {
            found.push((key, entry.path()));
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_is_named_after_its_day() {
        let day = NaiveDate::from_ymd_opt(2026, 2, 1).unwrap();
        assert_eq!(
            archive_path(Path::new("/l/a.log"), day, 0),
            Path::new("/l/a.log.20260201")
        );
        assert_eq!(
            archive_path(Path::new("/l/a.log"), day, 2),
            Path::new("/l/a.log.20260201.2")
        );
    }

    #[test]
    fn only_archive_names_are_recognized() {
        let file = Path::new("/l/a.log");
        let read = |name: &str| parse_archive_name(file, OsStr::new(name));
        assert_eq!(read("a.log.20260201"), Some((20_260_201, 0)));
        assert_eq!(read("a.log.20260201.12"), Some((20_260_201, 12)));
        for other in [
            "a.log",
            "a.log.",
            "a.log.2026",
            "a.log.20260201.gz",
            "a.log.20260201.",
            "a.log.20260201.1.gz",
            "a.log.+2026020",
            "b.log.20260201",
            "a.log20260201",
        ] {
            assert_eq!(read(other), None, "{other}");
        }
    }
}
