//! The commands reach a server that requires TLS and client certificates. Without them, they say what is
//! missing.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::path::PathBuf;

use crate::running::Server;
use crate::scripted::orana;

#[test]
fn the_commands_use_tls_and_client_certificates() {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("encrypted-certificates");
    let _ = fs::remove_dir_all(&directory);
    let out = directory.to_str().expect("text");
    let names = [
        "certificate",
        "create",
        "--for",
        "a",
        "--also",
        "registry.example.com",
        "--clients",
        "shop",
        "--out",
        out,
    ];
    let (code, text, error) = orana(&names);
    assert_eq!(code, 0, "{error}");
    assert!(
        text.contains(&format!("{out}/a")) && text.contains(&format!("{out}/clients/shop")),
        "{text}"
    );
    let settings = [
        "--http",
        "127.0.0.1:0",
        "--certificates",
        &format!("{out}/a"),
        "--zookeeper-tls",
        "required",
        "--http-tls",
        "required",
        "--client-certificates",
        "required",
    ];
    let server = Server::start("encrypted", &settings);
    let (zookeeper, http) = (server.address("zookeeper"), server.address("http"));
    let file = |name: &str| format!("{out}/clients/shop/{name}");
    let (ca, certificate, key) = (file("ca.pem"), file("certificate.pem"), file("key.pem"));
    let identity = ["--ca", &ca, "--certificate", &certificate, "--key", &key];

    // Clients that stop in the middle of a handshake delay no other client.
    let _halfway = [http, zookeeper].map(|address| {
        let mut stream = TcpStream::connect(address).expect("the server listens");
        stream.write_all(&[0x16]).expect("the server reads");
        stream
    });
    let https = format!("https://{http}");
    for address in [http, &https] {
        let (code, _, error) = orana(&[&["status", "--server", address], &identity[..]].concat());
        assert_eq!(code, 0, "{error}");
    }
    let (code, text, error) = orana(&[&["znode", "list", "/", "--registry", zookeeper], &identity[..]].concat());
    assert_eq!((code, &*text), (0, "zookeeper\n"), "{error}");
    let files = format!("ssl-ca={ca}&ssl-certificate={certificate}&ssl-key={key}");
    for server in [format!("zookeeper://{zookeeper}"), format!("orana://{http}")] {
        let registry = format!("{server}?ssl-enabled=true&{files}");
        let (code, _, error) = orana(&["instance", "list", "com.shop.Cart", "--registry", &registry]);
        assert_eq!(code, 3, "{error}");
    }
    // The session has ended with the command.
    let (_, text, _) = orana(&[&["status", "-o", "json", "--server", http], &identity[..]].concat());
    assert!(
        text.contains("\"leases\":0") || text.contains("\"leases\": 0"),
        "{text}"
    );

    for scheme in ["nacos", "eureka"] {
        let import = |parameters: &str| {
            let source = format!("{scheme}://{http}?{parameters}");
            orana(&["import", "--from", &source, "--server", http, "--dry-run"])
        };
        let (code, _, error) = import(&format!("ssl-enabled=true&{files}"));
        assert_eq!(code, 0, "{scheme}: {error}");
        let (code, _, error) = import(&files);
        assert!(code != 0 && error.contains("need `ssl-enabled=true`"), "{error}");
    }

    // On the host of the member, no argument is needed.
    for command in [
        &["status"][..],
        &["application", "list"],
        &["status", "--check", "ready"],
    ] {
        let (code, _, error) = orana(&[command, &["--server", http]].concat());
        assert_eq!(code, 0, "{command:?}: {error}");
    }
    let (code, _, error) = orana(&["status", "--server", &format!("http://{http}")]);
    assert!(code != 0 && error.contains("this port requires TLS"), "{error}");
    let (code, _, error) = orana(&["status", "--server", http, "--ca", &ca]);
    assert!(code != 0 && error.contains("CertificateRequired"), "{error}");
    let (code, _, error) = orana(&["znode", "list", "/", "--registry", zookeeper, "--ca", &ca]);
    assert!(code != 0 && error.contains("CertificateRequired"), "{error}");
    assert_eq!(orana(&["znode", "list", "/", "--registry", zookeeper]).0, 0);
    let registry = format!("zookeeper://{zookeeper}?ssl-enabled=true&ssl-ca={ca}");
    let (code, _, error) = orana(&["instance", "list", "com.shop.Cart", "--registry", &registry]);
    assert!(code != 0 && error.contains("CertificateRequired"), "{error}");
}
