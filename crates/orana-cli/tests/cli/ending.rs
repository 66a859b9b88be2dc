//! Tests how a running `orana server` stops.

use std::time::Duration;

use crate::running::Server;

#[test]
fn a_signal_stops_the_server_with_exit_code_zero() {
    for signal in ["TERM", "INT"] {
        let mut server = Server::start(&format!("ending-{signal}"), &["--http", "off"]);
        server.signal(signal);
        assert_eq!(server.ends(Duration::from_secs(10)).code(), Some(0), "{signal}");
    }
}
