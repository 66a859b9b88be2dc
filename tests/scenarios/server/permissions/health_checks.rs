//! A remote client does not reach the loopback of the server through a health check.

use std::io::{Read, Write};
use std::net::TcpListener;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};

use super::fixture::{PermissionsFixture, REMOTE, TIMEOUT};

fn listen() -> Result<(TcpListener, u16)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let port = listener.local_addr()?.port();
    Ok((listener, port))
}

/// Registers a persistent instance with an HTTP check.
fn register(fixture: &PermissionsFixture, service: &str, host: &str, port: u16) -> Result<()> {
    let nacos = fixture.root.http(fixture.ports.nacos);
    let checker = percent::encode(r#"{"type": "HTTP", "path": "/admin"}"#);
    let cluster = format!("clusterName=DEFAULT&checkPort=1&useInstancePort4Check=true&healthChecker={checker}");
    let instance = format!("ip={}&port={port}&ephemeral=false", percent::encode(host));
    nacos.expect(
        200,
        &format!("POST /nacos/v1/ns/instance?serviceName={service}&{instance}"),
        "",
    )?;
    nacos.expect(
        200,
        &format!("PUT /nacos/v1/ns/cluster?serviceName={service}&{cluster}"),
        "",
    )?;
    Ok(())
}

fn wait_for_reason(fixture: &PermissionsFixture, service: &str, expected: &str) -> Result<()> {
    eventually(3 * TIMEOUT, || {
        let instances = fixture
            .root
            .api()
            .get(&format!("services/{service}/instances"))?
            .to_string();
        ensure!(instances.contains(expected), "{instances}");
        Ok(())
    })
}

#[tier(basic)]
fn no_check_of_a_remote_client_connects_to_loopback() {
    run_scenario("permissions-check-loopback", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let (target, port) = listen()?;
        let hosts = [
            "127.0.0.1",
            "localhost",
            "0.0.0.0",
            "::ffff:127.0.0.1",
            "169.254.169.254",
        ];
        for (number, host) in hosts.iter().enumerate() {
            register(&fixture, &format!("probe{number}"), host, port)?;
        }
        for number in 0..hosts.len() {
            wait_for_reason(&fixture, &format!("probe{number}"), "health-check-networks")?;
        }
        ensure!(target.accept().is_err(), "a check has connected");
        Ok(())
    });
}

#[tier(basic)]
fn a_check_reaches_the_named_networks_and_follows_no_redirect() {
    run_scenario("permissions-check-networks", 0, |scenario| {
        let settings = [&REMOTE[..], &[("health-check-networks", "127.0.0.1/32")]].concat();
        let fixture = PermissionsFixture::start(scenario, &settings)?;
        let (instance, port) = listen()?;
        let (elsewhere, other_port) = listen()?;
        register(&fixture, "shop", "127.0.0.1", port)?;
        let redirect = format!("HTTP/1.1 307 Moved\r\nLocation: http://127.0.0.1:{other_port}/\r\n\r\n");
        let mut answered = 0;
        while answered < 2 {
            let (mut check, _) = eventually(3 * TIMEOUT, || instance.accept().context("no check"))?;
            // The first check may come before the setting, and then only connects.
            if check.read(&mut [0; 1024]).is_ok_and(|bytes| bytes > 0) {
                check.write_all(redirect.as_bytes())?;
                answered += 1;
            }
        }
        ensure!(elsewhere.accept().is_err(), "a check has followed the redirect");
        Ok(())
    });
}
