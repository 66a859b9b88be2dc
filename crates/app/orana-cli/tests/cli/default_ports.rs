//! Starts `orana server` while the default ports for Nacos and Eureka clients are in use.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Command, Stdio};

#[test]
fn the_server_starts_with_a_warning_for_each_default_port_that_is_in_use() {
    // A port that cannot be bound is in use already.
    let _taken = [8848, 8761].map(|port| TcpListener::bind(("127.0.0.1", port)));
    let data = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("default_ports");
    let _ = fs::remove_dir_all(&data);
    let mut server = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(["server", "--config", "/dev/null", "--zookeeper", "127.0.0.1:0"])
        .args(["--http", "127.0.0.1:0", "--data"])
        .arg(data)
        .env_clear()
        .stderr(Stdio::piped())
        .spawn()
        .expect("the server starts");
    let lines = BufReader::new(server.stderr.take().expect("standard error")).lines();
    let mut log = Vec::new();
    let ready = lines
        .map_while(Result::ok)
        .inspect(|line| log.push(line.clone()))
        .find(|line| line.starts_with("ready zookeeper="));
    // Fails if the process has already exited.
    let _ = server.kill();
    server.wait().expect("the server ends");
    let ready = ready.unwrap_or_else(|| panic!("the server exited before it was ready: {log:?}"));
    for key in ["nacos", "eureka"] {
        let warning = format!("starts without its port for {key} clients");
        assert_eq!(log.iter().filter(|line| line.contains(&warning)).count(), 1, "{log:?}");
        assert!(!ready.contains(&format!(" {key}=127")), "{ready}");
    }
}
