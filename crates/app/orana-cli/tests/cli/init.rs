//! `orana init`, and the ways to the first administrator. The scenarios `cluster::manual` start whole clusters.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::running::{Server, eventually, free_address};
use crate::scripted::{orana, orana_with};

const PASSWORD: &str = "a long password";
const AS_ADMINISTRATOR: [(&str, &str); 2] = [("ORANA_USER", "admin"), ("ORANA_PASSWORD", PASSWORD)];

fn directory() -> TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory")
}

fn text(path: &Path) -> &str {
    path.to_str().expect("text")
}

#[test]
fn a_second_run_adds_a_member_and_changes_nothing_else() {
    let root = directory();
    let out = root.path().join("cluster");
    let init = |arguments: &[&str]| orana(&[&["init", "--out", text(&out)], arguments].concat());
    let read = |file: &str| fs::read_to_string(out.join(file)).expect(file);
    let mode = |file: &str| fs::metadata(out.join(file)).expect(file).permissions().mode() & 0o777;

    let (code, _, error) = init(&["--members", "a,b c"]);
    assert!(code == 2 && !out.exists(), "{error}");
    let (code, printed, error) = init(&["--members", "a,10.0.0.2,c", "--anonymous", "zookeeper"]);
    assert_eq!(code, 0, "{error}");
    assert!(printed.contains("orana user setup admin"), "{printed}");
    assert!(printed.contains("leave out `systemctl`"), "{printed}");
    for key in ["a/certificates/key.pem", "authority/ca-key.pem"] {
        assert_eq!(mode(key), 0o600, "{key}");
    }
    assert_eq!(mode("."), 0o700);

    let before = ["a/orana.toml", "a/certificates/key.pem", "ca.pem"].map(read);
    let (code, _, error) = init(&["--members", "a,10.0.0.2,c"]);
    assert!(code == 2 && error.contains("nothing was written"), "{error}");
    let (code, _, error) = init(&["--members", "a,10.0.0.2,c,d"]);
    assert_eq!(code, 0, "{error}");
    assert_eq!(["a/orana.toml", "a/certificates/key.pem", "ca.pem"].map(read), before);
    assert_eq!(read("d/certificates/ca.pem"), read("a/certificates/ca.pem"));
    assert!(read("d/orana.toml").contains("\nanonymous = \"zookeeper\"\n"));

    fs::remove_dir_all(out.join("authority")).expect("removed");
    let (code, _, error) = init(&["--members", "a,e"]);
    assert!(code == 2 && error.contains("a new CA"), "{error}");
}

#[test]
fn a_second_run_adds_its_member_to_haproxy() {
    let root = directory();
    let init = |arguments: &[&str]| orana(&[&["init", "--out", text(root.path())], arguments].concat());
    assert_eq!(init(&["--members", "a,b,c", "--behind-proxy", "10.0.0.5"]).0, 0);
    let (code, printed, error) = init(&["--members", "a,b,c,d"]);
    assert_eq!(code, 0, "{error}");
    assert!(printed.contains("haproxy.cfg 10.0.0.5:/etc/haproxy"), "{printed}");
    let read = |file: &str| fs::read_to_string(root.path().join(file)).expect(file);
    assert_eq!(read("haproxy.cfg").matches("server d d\n").count(), 2);
    assert!(read("d/orana.toml").contains("\ntrusted-proxies = \"10.0.0.5\"\n"));
}

#[test]
fn only_the_host_of_the_member_can_create_the_administrator_and_needs_no_option() {
    let root = directory();
    assert_eq!(orana(&["init", "--members", "a", "--out", text(root.path())]).0, 0);
    let certificates = root.path().join("a/certificates");
    let settings = "--http 127.0.0.1:0 --http-tls optional --anonymous none --test-remote-clients --certificates";
    let settings: Vec<&str> = settings.split(' ').chain([text(&certificates)]).collect();
    let server = Server::start("init-setup", &settings);
    let http = server.address("http");
    let typed = root.path().join("typed");
    fs::write(&typed, PASSWORD).expect("written");
    let set_up = |options: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_orana"));
        command.args(["user", "setup", "admin", "--server", http]).args(options);
        let input = Stdio::from(fs::File::open(&typed).expect("the password"));
        command.env_clear().stdin(input).output().expect("the command runs")
    };

    for guess in ["", "guessed"] {
        let rejected = set_up(&["--secret", guess]);
        assert!(
            String::from_utf8_lossy(&rejected.stderr).contains("setup secret is wrong"),
            "{rejected:?}"
        );
    }
    let created = set_up(&[]);
    assert!(created.status.success(), "{created:?}");
    let (code, _, error) = orana_with(&AS_ADMINISTRATOR, &["users", "--server", http]);
    assert_eq!(code, 0, "{error}");
}

#[test]
fn the_set_up_waits_for_a_server_that_starts_and_then_finds_its_certificates() {
    let root = directory();
    assert_eq!(orana(&["init", "--members", "a", "--out", text(root.path())]).0, 0);
    let typed = root.path().join("typed");
    fs::write(&typed, PASSWORD).expect("written");
    let http = free_address();
    let mut set_up = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(["user", "setup", "admin", "--server", &http])
        .env_clear()
        .stdin(fs::File::open(&typed).expect("the password"))
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the command runs");
    let errors = BufReader::new(set_up.stderr.take().expect("standard error"));
    let mut notes = errors.lines().map_while(Result::ok);
    let first = notes.next().unwrap_or_default();

    let certificates = root.path().join("a/certificates");
    let settings = "--http-tls optional --anonymous none --test-remote-clients --certificates";
    let own = [text(&certificates), "--http", &http];
    let settings: Vec<&str> = settings.split(' ').chain(own).collect();
    let _server = Server::start("init-early-setup", &settings);
    let later: Vec<String> = notes.collect();
    let status = set_up.wait().expect("the command ends");
    assert!(first.starts_with("waiting up to"), "{first}");
    assert!(status.success(), "{later:?}");
}

#[test]
fn a_password_file_creates_the_administrator_once() {
    let root = directory();
    let data = root.path().join("data");
    let file = root.path().join("password");
    let settings = [
        "--http",
        "127.0.0.1:0",
        "--first-administrator-password-file",
        text(&file),
    ];
    let only_http = [
        "server",
        "--zookeeper=off",
        "--nacos=off",
        "--eureka=off",
        "--data",
        text(&data),
    ];
    let (code, _, error) = orana(&[&only_http[..], &settings].concat());
    assert!(code == 1 && error.contains(text(&file)), "{error}");

    for content in [format!("admin\n{PASSWORD}\n"), format!("\u{feff}{PASSWORD}")] {
        fs::write(&file, content).expect("written");
        let (code, _, error) = orana(&[&only_http[..], &settings].concat());
        assert!(code == 1 && error.contains("expected one line"), "{error}");
    }

    for content in [Some(format!("{PASSWORD}\n")), Some("another password".to_owned()), None] {
        match content {
            Some(content) => fs::write(&file, content).expect("written"),
            None => fs::remove_file(&file).expect("removed"),
        }
        let server = Server::start_with_data(&data, &settings);
        let (code, _, error) = orana_with(&AS_ADMINISTRATOR, &["users", "--server", server.address("http")]);
        assert_eq!(code, 0, "{error}");
        assert!(!data.join("setup-secret").exists());
    }
}

#[test]
fn an_import_says_that_the_session_of_a_login_is_not_enough() {
    let root = directory();
    let file = root.path().join("password");
    fs::write(&file, PASSWORD).expect("written");
    let settings = [
        "--http",
        "127.0.0.1:0",
        "--first-administrator-password-file",
        text(&file),
    ];
    let server = Server::start("init-import", &settings);
    let home = ("HOME", text(root.path()));
    let (code, _, error) = orana_with(
        &[&AS_ADMINISTRATOR[..], &[home]].concat(),
        &["login", server.address("http")],
    );
    assert_eq!(code, 0, "{error}");
    let (code, _, error) = orana_with(&[home], &["import", "--from", "zookeeper://127.0.0.1:1"]);
    assert!(code == 5 && error.contains("`--user NAME`"), "{error}");
}

#[test]
fn the_members_of_a_cluster_agree_on_the_administrator_of_a_password_file() {
    let root = directory();
    let file = root.path().join("password");
    fs::write(&file, PASSWORD).expect("written");
    let settings = [
        "--http",
        "127.0.0.1:0",
        "--first-administrator-password-file",
        text(&file),
    ];
    for member in &Server::start_cluster("init-password-file", 3, &settings) {
        let asked = ["cluster", "check", "--server", member.address("http")];
        // Failed logins are limited, so the test waits without one.
        eventually("the administrator", || {
            let (code, diagnostics, _) = orana(&asked);
            code == 0 && !diagnostics.contains("no administrator")
        });
        let (code, _, error) = orana_with(&AS_ADMINISTRATOR, &["users", "--server", member.address("http")]);
        assert_eq!(code, 0, "{error}");
    }
}
