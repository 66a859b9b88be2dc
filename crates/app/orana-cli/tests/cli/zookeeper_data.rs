//! Tests the command lines of `orana import` and `orana export` for the data directory of a ZooKeeper.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::running::Server;
use crate::scripted::orana;

const SOURCE: &str = concat!(
    "zookeeper-data:",
    env!("CARGO_MANIFEST_DIR"),
    "/../../shared/orana-wire/tests/golden/zookeeper-data/3.9"
);

#[test]
fn a_data_directory_is_imported_once_and_exported_from_the_running_server() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("orana");
    let import = ["import", "--from", SOURCE, "--data", data.to_str().expect("text")];
    let (code, out, error) = orana(&[&import[..], &["--dry-run"]].concat());
    assert!(code == 0 && out.starts_with("would import "), "{out}{error}");
    assert!(error.contains("`max-session-timeout`") && !data.exists(), "{error}");
    let (code, out, error) = orana(&import);
    assert!(
        code == 0 && out.contains("(3 ephemeral) and 1 sessions"),
        "{out}{error}"
    );
    let (code, _, error) = orana(&import);
    assert!(code == 2 && error.contains("is not empty"), "{error}");

    let server = Server::start_with_data(&data, &["--http", "127.0.0.1:0"]);
    let returned = directory.path().join("zookeeper");
    let destination = format!("zookeeper-data:{}", returned.display());
    let export = ["export", "--to", &destination, "--server", server.address("http")];
    let (code, out, error) = orana(&export);
    assert!(
        code == 0 && out.contains("(3 ephemeral) and 1 sessions"),
        "{out}{error}"
    );
    assert!(error.contains("warning: the server is still running"), "{error}");
    for secret in [data.join("marker"), returned.join("version-2")] {
        let mode = fs::metadata(&secret).expect("it exists").permissions().mode();
        assert_eq!(mode & 0o077, 0, "{}", secret.display());
    }
    let (code, _, error) = orana(&export);
    assert!(code == 2 && error.contains("is not empty"), "{error}");
}

#[test]
fn options_that_do_not_fit_the_address_are_rejected() {
    let cases: [(&[&str], &str); 8] = [
        (&["import", "--from", SOURCE], "`--data`"),
        (&["import", "--from", "zookeeper-data:"], "`dataDir`"),
        (&["import", "--from", SOURCE, "--dry-run", "--only", "/a"], "`--only`"),
        (&["import", "--from", "zookeeper://a:1", "--data", "b"], "need `--from"),
        (&["export", "--to", "nacos://a:1", "--keep-ttl"], "need `--to"),
        (
            &["export", "--to", "nacos://a:1?namespace=dev", "--prune"],
            "`--namespace` selects",
        ),
        (
            &["import", "--from", "nacos://a:1?namespace=dev", "--undo"],
            "`--only /NAMESPACE` selects",
        ),
        (&["import", "--from", "nacos://a:1/dev"], "no other path"),
    ];
    for (arguments, expected) in cases {
        let (code, _, error) = orana(arguments);
        assert!(code == 2 && error.contains(expected), "{arguments:?}: {error}");
    }
}
