//! Tests `orana backup create` and `orana backup restore` with one server.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use age::secrecy::ExposeSecret;
use age::x25519::Identity;

use crate::running::Server;
use crate::scripted::orana;

fn directory(name: &str) -> PathBuf {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory).expect("a directory");
    directory
}

fn text(path: &Path) -> &str {
    path.to_str().expect("text")
}

#[test]
fn a_backup_becomes_a_data_directory() {
    let directory = directory("backup-files");
    let (file, data) = (directory.join("backup"), directory.join("data"));
    let server = Server::start("backup-source", &["--http", "127.0.0.1:0"]);
    let address = server.address("http");
    fs::write(&file, "an earlier backup").expect("written");
    let (code, out, error) = orana(&["backup", "create", text(&file), "--server", address]);
    assert_eq!((code, error.as_str()), (0, ""));
    assert!(out.starts_with("saved 4 nodes and 0 sessions up to zxid 0x"), "{out}");
    let bytes = fs::read(&file).expect("a backup");
    assert!(bytes.starts_with(b"Orana backup\nformat = "));

    let streamed = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(["backup", "create", "-", "--server", address])
        .output()
        .expect("the binary runs");
    assert!(streamed.status.success() && streamed.stdout.starts_with(b"Orana backup\n"));
    let full = fs::File::options().write(true).open("/dev/full").expect("a device");
    let rejected = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(["backup", "create", "-", "--server", address])
        .stdout(Stdio::from(full))
        .output()
        .expect("the binary runs");
    assert_eq!(rejected.status.code(), Some(1));

    let (code, out, error) = orana(&["backup", "restore", text(&file), "--data", text(&data)]);
    assert_eq!(code, 0, "{error}");
    assert!(
        out.starts_with("restored 4 nodes") && out.contains("`orana server --data "),
        "{out}"
    );
    let (code, _, error) = orana(&["backup", "restore", text(&file), "--data", text(&data)]);
    assert_eq!(code, 2);
    assert!(error.contains("is not empty; choose another one"), "{error}");
    for secret in [&file, &data, &data.join("marker")] {
        let mode = fs::metadata(secret).expect("a file").permissions().mode();
        assert_eq!(mode & 0o077, 0, "other users can read {}", secret.display());
    }
    let restored = Server::start_with_data(&data, &["--http", "127.0.0.1:0"]);
    let (code, out, error) = orana(&["cluster", "-o", "json", "--server", restored.address("http")]);
    assert_eq!(code, 0, "{error}");
    assert!(!out.contains("\"cluster\": null"), "{out}");
}

#[test]
#[allow(deprecated, reason = "the `age` of current distributions makes only X25519 keys")]
fn an_encrypted_backup_needs_one_of_its_keys() {
    let directory = directory("backup-encrypted");
    let file = directory.join("backup");
    let data = directory.join("data");
    let key_file = directory.join("key");
    let server = Server::start("backup-encrypted-source", &["--http", "127.0.0.1:0"]);
    let keys = [Identity::generate(), Identity::generate()];
    let [first, second] = keys.each_ref().map(|key| key.to_public().to_string());
    let backup = ["backup", "create", text(&file), "--server", server.address("http")];
    let (code, _, error) = orana(&[&backup[..], &["--recipient", &first, "--recipient", &second]].concat());
    assert_eq!(code, 0, "{error}");
    assert!(fs::read(&file).expect("a backup").starts_with(b"age-encryption.org/v1"));

    let secret = keys[1].to_string();
    let (code, _, error) = orana(&[&backup[..], &["--recipient", secret.expose_secret()]].concat());
    assert!(code == 2 && !error.contains(secret.expose_secret()), "{error}");

    let restore = ["backup", "restore", text(&file), "--data", text(&data)];
    let (code, _, error) = orana(&restore);
    assert!(code == 2 && error.contains("`--identity`"), "{error}");
    for (key, expected) in [(Identity::generate().to_string(), 1), (secret, 0)] {
        assert!(!data.exists());
        fs::write(&key_file, key.expose_secret()).expect("written");
        let (code, _, error) = orana(&[&restore[..], &["--identity", text(&key_file)]].concat());
        assert_eq!(code, expected, "{error}");
    }
}

#[test]
fn corrupt_and_foreign_files_are_rejected_and_leave_no_data() {
    let directory = directory("backup-damaged");
    let (file, data) = (directory.join("backup"), directory.join("data"));
    let server = Server::start("backup-damaged-source", &["--http", "127.0.0.1:0"]);
    let (code, _, error) = orana(&["backup", "create", text(&file), "--server", server.address("http")]);
    assert_eq!(code, 0, "{error}");
    let bytes = fs::read(&file).expect("a backup");
    let newer = String::from_utf8_lossy(&bytes).replacen("format = ", "format = 1", 1);
    let cases: [(&[u8], &str); 4] = [
        (&bytes[..bytes.len() - 1], "the backup is corrupted"),
        (&bytes[..30], "the backup is corrupted"),
        (newer.as_bytes(), "use a newer version"),
        (b"#!/bin/sh\n", "not a backup"),
    ];
    for (content, expected) in cases {
        fs::write(&file, content).expect("written");
        let (code, _, error) = orana(&["backup", "restore", text(&file), "--data", text(&data)]);
        assert!(code == 1 && error.contains(expected), "{error}");
        assert!(!data.exists());
    }
}

#[test]
fn a_failed_backup_leaves_the_earlier_one() {
    let directory = directory("backup-failed");
    let file = directory.join("backup");
    fs::write(&file, "an earlier backup").expect("written");
    // No server listens there.
    assert_eq!(
        orana(&["backup", "create", text(&file), "--server", "127.0.0.1:1"]).0,
        4
    );
    assert_eq!(fs::read(&file).expect("the earlier backup"), b"an earlier backup");
    assert_eq!(fs::read_dir(&directory).expect("a directory").count(), 1);
    assert_eq!(
        orana(&["backup", "create", "/dev/null", "--server", "127.0.0.1:1"]).0,
        2
    );

    let (code, _, error) = orana(&["cluster", "recover", "--yes", "--data", text(&directory)]);
    assert_eq!(code, 1);
    assert!(error.contains("is not a data directory of a member"), "{error}");
}

#[test]
fn a_restore_names_its_webhooks_and_a_drill_contacts_none() {
    let directory = directory("backup-drill");
    let file = directory.join("backup");
    let receiver = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    receiver.set_nonblocking(true).expect("a socket");
    let url = format!("http://{}/hook", receiver.local_addr().expect("an address"));
    let settings = ["--dev", "--http", "127.0.0.1:0"];
    let succeed = |arguments: &[&str]| {
        let (code, out, error) = orana(arguments);
        assert_eq!(code, 0, "{error}");
        out
    };
    let original = Server::start("backup-drill-source", &settings);
    let address = original.address("http");
    succeed(&[
        "webhook", "create", "ops", "--format", "slack", "--url", &url, "--server", address,
    ]);
    succeed(&["backup", "create", text(&file), "--server", address]);
    drop(original);

    let out = succeed(&[
        "backup",
        "restore",
        text(&file),
        "--data",
        text(&directory.join("recovery")),
    ]);
    assert!(out.contains("contacts the webhooks ops;"), "{out}");

    let data = directory.join("drill");
    succeed(&["backup", "restore", text(&file), "--data", text(&data), "--drill"]);
    let copy = Server::start_with_data(&data, &settings);
    let (code, _, error) = orana(&["webhook", "test", "ops", "--server", copy.address("http")]);
    assert!(code != 0 && error.contains("--drill"), "{error}");
    assert!(receiver.accept().is_err(), "the copy has connected");
}
