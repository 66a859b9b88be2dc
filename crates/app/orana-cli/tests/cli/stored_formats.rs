//! The current build reads the data directory and the backup that `tests/golden/record.sh` recorded.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::running::Server;
use crate::scripted::{orana, orana_with};

/// Commands, and what each must print about the recorded data.
const EXPECTED: [(&str, &[&str]); 13] = [
    ("namespace list", &["prod", "Production", "Testing"]),
    ("config get shop.yaml -n prod", &["size: 60"]),
    ("config list -n prod -o json", &["Shop settings"]),
    ("config history shop.yaml -n prod -o json", &["More traffic"]),
    (
        "instance list pay -n prod -o json",
        &["127.0.0.1:8001", "127.0.0.1:8002", "east"],
    ),
    ("drain -o json", &["127.0.0.1:8002", "Bad disk"]),
    ("gate list -n prod", &["pay", "45s"]),
    ("rollout policy list -n prod", &["prod"]),
    ("webhook list", &["chat", "slack"]),
    ("user list", &["admin"]),
    ("service-account list", &["deploy", "drainer"]),
    ("group list", &["oidc:platform", "viewer"]),
    ("audit -o json", &["Bad disk", "More traffic"]),
];

fn unpack() -> TempDir {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/data.tar.gz");
    let mut tar = Command::new("tar");
    let status = tar.arg("-xzf").arg(archive).current_dir(&directory).status();
    assert!(status.expect("tar starts").success());
    directory
}

fn assert_has_recorded_data(data: &Path) {
    let server = Server::start_with_data(data, &["--http", "127.0.0.1:0"]);
    let variables = [
        ("ORANA_SERVER", server.address("http")),
        ("ORANA_USER", "admin"),
        ("ORANA_PASSWORD", "a long password"),
    ];
    for (line, fragments) in EXPECTED {
        let (code, out, error) = orana_with(&variables, &Vec::from_iter(line.split(' ')));
        assert_eq!(code, 0, "orana {line}: {error}");
        for fragment in fragments {
            assert!(out.contains(fragment), "orana {line} lacks `{fragment}`: {out}");
        }
    }
}

#[test]
fn a_server_starts_with_the_recorded_data_directory() {
    let recorded = unpack();
    let data = recorded.path().join("data");
    let snapshots = fs::read_dir(data.join("snapshots")).expect("a directory");
    assert_ne!(snapshots.count(), 0, "the recording must cover the snapshot format");
    assert_has_recorded_data(&data);
}

#[test]
fn the_recorded_backup_is_restored() {
    let recorded = unpack();
    let (backup, data) = (recorded.path().join("backup"), recorded.path().join("restored"));
    let (code, _, error) = restore(&backup, &data);
    assert_eq!(code, 0, "{error}");
    assert_has_recorded_data(&data);
}

#[test]
fn a_backup_in_an_older_format_is_refused() {
    let recorded = unpack();
    let (backup, data) = (recorded.path().join("backup"), recorded.path().join("restored"));
    let bytes = fs::read(&backup).expect("a backup");
    let rest = bytes.splitn(3, |byte| *byte == b'\n').last().expect("a header");
    fs::write(&backup, [b"Orana backup\nformat = 5\n", rest].concat()).expect("written");
    let (code, _, error) = restore(&backup, &data);
    assert!(code != 0 && error.contains("no longer reads"), "{error}");
    assert!(!data.exists());
}

fn restore(backup: &Path, data: &Path) -> (i32, String, String) {
    let [backup, data] = [backup, data].map(|path| path.to_str().expect("text"));
    orana(&["backup", "restore", backup, "--data", data])
}
