//! Tests how a running `orana server` ends, and what remains of it.

use std::path::PathBuf;

use rustix::process::Signal;

use crate::running::Server;
use crate::scripted::orana;

#[test]
fn a_signal_stops_the_server_with_exit_code_zero() {
    for signal in [Signal::TERM, Signal::INT] {
        let mut server = Server::start(&format!("ending-{}", signal.as_raw()), &["--http", "off"]);
        server.signal(signal);
        assert_eq!(server.ends().code(), Some(0), "{signal:?}");
    }
}

#[test]
fn acknowledged_registrations_survive_kill_9() {
    let settings = ["--http", "127.0.0.1:0"];
    let instance = |server: &Server, arguments: &[&str]| {
        let (code, out, error) = orana(&[&["instance"], arguments, &["--server", server.address("http")]].concat());
        assert_eq!(code, 0, "{error}");
        out
    };
    let addresses = ["10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80"];
    let mut server = Server::start("ending-killed", &settings);
    for address in addresses {
        instance(&server, &["register", "shop", address, "--ttl", "10m", "--once"]);
    }
    server.signal(Signal::KILL);
    assert_eq!(server.ends().code(), None);

    let data = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("ending-killed");
    let restarted = Server::start_with_data(&data, &settings);
    let list = instance(&restarted, &["list", "shop"]);
    assert!(addresses.iter().all(|address| list.contains(address)), "{list}");
}
