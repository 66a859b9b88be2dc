//! The backups that a running server writes by itself.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use age::secrecy::ExposeSecret;
use age::x25519::Identity;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::running::{Server, eventually};
use crate::scripted::orana;

/// The data and the backups of one server.
struct BackupFixture(TempDir);

impl BackupFixture {
    fn new() -> BackupFixture {
        BackupFixture(tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn start(&self, settings: &[&str]) -> Server {
        let backups = self.path("backups");
        let common = ["--http", "127.0.0.1:0", "--backup-directory", text(&backups)];
        Server::start_with_data(&self.path("data"), &[&common, settings].concat())
    }

    /// The complete backups, the oldest one first.
    fn backups(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.path("backups")).into_iter().flatten().flatten();
        let own = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("orana-"));
        let mut files: Vec<PathBuf> = own.map(|entry| entry.path()).collect();
        files.sort();
        files
    }

    fn wait_for_backup(&self) -> PathBuf {
        let mut oldest = None;
        eventually("a backup", || {
            oldest = self.backups().into_iter().next();
            oldest.is_some()
        });
        oldest.expect("a backup")
    }
}

fn text(path: &Path) -> &str {
    path.to_str().expect("text")
}

fn get(server: &Server, path: &str) -> String {
    let mut stream = TcpStream::connect(server.address("http")).expect("the server listens");
    write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("the server reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

fn stop(mut server: Server) {
    server.signal(Signal::TERM);
    assert!(server.ends().success());
}

#[test]
fn the_oldest_backups_go_and_other_files_stay() {
    let fixture = BackupFixture::new();
    let server = fixture.start(&["--backup-interval", "1s", "--backup-keep", "2"]);
    let first = fixture.wait_for_backup();
    let foreign = fixture.path("backups/orana-29990101T000000Z-ffff.backup");
    fs::write(&foreign, "of another member").expect("written");
    eventually("the end of the first backup", || !first.exists());
    stop(server);

    let backups = fixture.backups();
    // The server can stop between a backup and the deletion.
    assert!(matches!(backups.len(), 3 | 4) && foreign.exists(), "{backups:?}");
    let mode = fs::metadata(&backups[0]).expect("a backup").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let (code, _, error) = orana(&[
        "backup",
        "restore",
        text(&backups[0]),
        "--data",
        text(&fixture.path("restored")),
    ]);
    assert_eq!(code, 0, "{error}");
}

#[test]
fn a_restart_continues_the_schedule() {
    let fixture = BackupFixture::new();
    let server = fixture.start(&[]);
    let first = fixture.wait_for_backup();
    stop(server);
    // As if the server had been stopped for years.
    let name = first.file_name().expect("a name").to_string_lossy();
    let (_, member) = name.rsplit_once('-').expect("the id of the member");
    let old = first.with_file_name(format!("orana-20200101T000000Z-{member}"));
    fs::rename(&first, &old).expect("renamed");
    let server = fixture.start(&[]);
    eventually("the backup that was missed", || fixture.backups().len() == 2);
    stop(server);

    // With an interval of a century, none is due.
    fs::remove_file(&fixture.backups()[1]).expect("removed");
    let server = fixture.start(&["--backup-interval", "36500d"]);
    assert_eq!(orana(&["cluster", "check", "--server", server.address("http")]).0, 0);
    stop(server);
    assert_eq!(fixture.backups(), [old]);
}

#[test]
#[allow(deprecated, reason = "the `age` of current distributions makes only X25519 keys")]
fn a_recipient_can_restore_and_a_secret_key_is_never_shown() {
    let fixture = BackupFixture::new();
    let key = Identity::generate();
    let secret = key.to_string();
    let (code, _, error) = orana(&["server", "--print-config", "--backup-recipient", secret.expose_secret()]);
    assert!(code == 2 && !error.contains(secret.expose_secret()), "{error}");
    let public = key.to_public().to_string();
    let (code, _, error) = orana(&["server", "--print-config", "--backup-recipient", &public]);
    assert!(code == 2 && error.contains("needs `backup-directory`"), "{error}");

    let _server = fixture.start(&["--backup-recipient", &public]);
    let backup = fixture.wait_for_backup();
    assert!(
        fs::read(&backup)
            .expect("a backup")
            .starts_with(b"age-encryption.org/v1")
    );
    let key_file = fixture.path("key");
    fs::write(&key_file, secret.expose_secret()).expect("written");
    let data = fixture.path("restored");
    let (code, _, error) = orana(&[
        "backup",
        "restore",
        text(&backup),
        "--data",
        text(&data),
        "--identity",
        text(&key_file),
    ]);
    assert_eq!(code, 0, "{error}");
}

#[test]
fn a_failure_shows_everywhere_until_a_backup_succeeds() {
    let fixture = BackupFixture::new();
    fs::write(fixture.path("backups"), "no directory").expect("written");
    let server = fixture.start(&["--backup-interval", "1s"]);
    let self_check = || orana(&["cluster", "check", "--server", server.address("http")]).1;
    eventually("the failure", || {
        get(&server, "/metrics").contains("\norana_scheduled_backup_failed 1\n")
    });
    assert!(!get(&server, "/metrics").contains("\norana_last_backup_age_seconds "));
    // The overview of an empty server has the first steps in place of problems.
    let register = ["instance", "register", "shop", "127.0.0.1:80", "--once", "--ttl", "1h"];
    let (code, _, error) = orana(&[&register[..], &["--server", server.address("http")]].concat());
    assert_eq!(code, 0, "{error}");
    eventually("the problem", || get(&server, "/").contains("scheduled backup"));
    for report in [self_check(), get(&server, "/"), get(&server, "/cluster")] {
        assert!(
            report.contains("scheduled backup") && report.contains("cannot write to"),
            "{report}"
        );
    }

    fs::remove_file(fixture.path("backups")).expect("removed");
    eventually("the recovery", || {
        let metrics = get(&server, "/metrics");
        metrics.contains("\norana_scheduled_backup_failed 0\n") && metrics.contains("\norana_last_backup_age_seconds ")
    });
    assert!(!self_check().contains("scheduled backup"));
}
