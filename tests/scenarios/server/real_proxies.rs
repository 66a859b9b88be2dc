//! The server behind real nginx and HAProxy, configured as the manual says.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::clients::http;
use orana_tests::clients::port_client::TestedPort;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{NodeProgram, TestScenario, run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use serde_json::json;

use super::proxies::{OPEN_TO_ALL, ensure_audited, use_port};

const TIMEOUT: Duration = Duration::from_secs(30);
/// The address from which the proxies connect. Their clients have 127.0.0.1, unless they choose another one.
const PROXY: &str = "127.9.0.200";
const BROWSER: NodeProgram = NodeProgram {
    project: "console",
    script: "behind_proxy.js",
};

/// Starts a proxy in the foreground. The last of its `arguments` is followed by the file with `config`.
pub(crate) fn start_proxy(
    scenario: &TestScenario,
    name: &str,
    arguments: &[&str],
    config: &str,
    port: u16,
) -> Result<ChildProcess> {
    let file = scenario.dir().join(format!("{name}.conf"));
    fs::write(&file, config)?;
    let log = LogFile::new(scenario.dir().join(format!("{name}.log")));
    let mut command = Command::new(Path::new("/usr/sbin").join(name));
    command
        .args(arguments)
        .arg(file)
        .stdout(log.open()?)
        .stderr(log.open()?);
    let process = ChildProcess::start(&mut command, name)?;
    eventually(TIMEOUT, || Ok(TcpStream::connect(("127.0.0.1", port))?))?;
    Ok(process)
}

/// Returns the status.
fn curl(arguments: &[&str]) -> Result<String> {
    let fixed = [
        "--silent",
        "--insecure",
        "--noproxy",
        "*",
        "--output",
        "/dev/null",
        "--write-out",
        "%{http_code}",
    ];
    let output = Command::new("curl").args(fixed).args(arguments).output()?;
    Ok(String::from_utf8(output.stdout)?)
}

#[tier(interop)]
fn nginx_ends_tls_and_mounts_the_console_below_a_path() {
    run_scenario("proxies-nginx", 1, |scenario| {
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            ..CertificateRequest::default()
        };
        let certificates = create_certificates(&scenario.dir().join("certificates"), &request)?;
        let mut cluster =
            ProtocolCluster::start(scenario, 1, &[("trusted-proxies", PROXY), ("http-prefix", "/orana")])?;
        let upstream = cluster.ports[0].http;
        let secure = scenario.reserve_port()?;
        let plain = scenario.reserve_port()?;
        let home = scenario.dir().display();
        let keys = certificates.members[0].display();
        let directories = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let directories = directories
            .map(|name| format!("{name}_temp_path {home}/{name};"))
            .concat();
        let config = format!(
            "daemon off; master_process off; pid {home}/nginx.pid; events {{}}
            http {{
                access_log off; {directories}
                server {{
                    listen 127.0.0.1:{secure} ssl;
                    listen 127.0.0.1:{plain};
                    ssl_certificate {keys}/certificate.pem;
                    ssl_certificate_key {keys}/key.pem;
                    location /orana/ {{
                        proxy_pass http://127.0.0.1:{upstream};
                        proxy_bind {PROXY};
                        proxy_http_version 1.1;
                        proxy_buffering off;
                        proxy_set_header Host $http_host;
                        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
                        proxy_set_header X-Forwarded-Proto $scheme;
                        proxy_set_header Forwarded '';
                    }}
                }}
            }}"
        );
        let _nginx = start_proxy(scenario, "nginx", &["-e", "stderr", "-c"], &config, plain)?;
        let base = format!("https://localhost:{secure}/orana");
        for path in ["v1/backup", "v1/services"] {
            ensure!(curl(&[&format!("{base}/{path}")])? == "401", "a stranger gets {path}");
        }

        let root = AdminClient::new(upstream).set_up(&cluster.members.server(0).data())?;
        let user = format!("root:{PASSWORD}");
        let write = |base: &str| {
            let client = [
                "--interface",
                "127.9.0.7",
                "--header",
                "X-Forwarded-For: 10.6.6.6",
                "--header",
                "Forwarded: for=10.6.6.6",
                "--user",
                &user,
            ];
            let url = format!("{base}/v1/documents/dubbo/config/dubbo/by-nginx");
            curl(&[&client[..], &["--ipv4", "--request", "PUT", "--data", "a=1", &url]].concat())
        };
        ensure!(write(&format!("http://localhost:{plain}/orana"))? == "403");
        ensure!(write(&base)? == "204");
        ensure_audited(&root, TestedPort::Http, "by-nginx", "127.9.0.7")?;

        let lines = scenario
            .start_program(&BROWSER, "browser", &[&*base, PASSWORD])?
            .finish(Duration::from_secs(300))?;
        ensure!(lines.last().is_some_and(|line| line == "passed"), "{lines:?}");
        Ok(())
    });
}

#[tier(quick)]
fn haproxy_names_its_clients_on_all_ports() {
    run_scenario("proxies-haproxy", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[OPEN_TO_ALL, ("trusted-proxies", PROXY)])?;
        let ports = cluster.ports[0];
        let mut config = "defaults\n timeout connect 20s\n timeout client 1m\n timeout server 1m\n".to_owned();
        let mut routes = Vec::new();
        for (mode, option) in [
            ("mode tcp", "send-proxy"),
            ("mode tcp", "send-proxy-v2"),
            ("mode http\n option forwardfor", ""),
        ] {
            for port in TestedPort::ALL {
                if option.is_empty() && port.path().is_none() {
                    continue;
                }
                let front = scenario.reserve_port()?;
                let server = format!(
                    "server orana 127.0.0.1:{} source {PROXY} check {option}",
                    port.number(ports)
                );
                config.push_str(&format!(
                    "listen port-{front}\n {mode}\n bind 127.0.0.1:{front}\n {server}\n"
                ));
                routes.push((port, front));
            }
        }
        let (_, last) = routes.last().context("a port")?;
        let _haproxy = start_proxy(scenario, "haproxy", &["-db", "-n", "200", "-f"], &config, *last)?;
        for (port, front) in routes {
            let name = format!("by-{front}");
            use_port(port, front, &name).with_context(|| format!("{port:?} behind port {front}"))?;
            ensure_audited(&AdminClient::new(ports.http), port, &name, "127.0.0.1")?;
        }
        Ok(())
    });
}

/// Sends a POST request without waiting for its response.
fn post(port: u16, path: &str, headers: &str, body: &str) -> Result<TcpStream> {
    let mut stream = TcpStream::connect((HOST, port))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let length = body.len();
    let request = format!("POST {path} HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes())?;
    Ok(stream)
}

#[tier(interop)]
fn a_paused_member_behind_haproxy_drops_the_registrations_of_clients_that_gave_up() {
    run_scenario("proxies-pause", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[OPEN_TO_ALL, ("trusted-proxies", PROXY)])?;
        let member = cluster.members.roles()?.0[0];
        let ports = cluster.ports[member];
        let nacos = scenario.reserve_port()?;
        let eureka = scenario.reserve_port()?;
        let config = format!(
            "defaults
                mode tcp
                timeout connect 20s
                timeout client 1m
                timeout server 1m
                default-server source {PROXY} send-proxy-v2
            listen nacos
                bind {HOST}:{nacos}
                server orana {HOST}:{}
            listen eureka
                bind {HOST}:{eureka}
                server orana {HOST}:{}\n",
            ports.nacos, ports.eureka
        );
        let _haproxy = start_proxy(scenario, "haproxy", &["-db", "-n", "200", "-f"], &config, eureka)?;
        let register_in_nacos = |port: u16| {
            let form = format!("serviceName=shop&ip={HOST}&port={port}");
            post(nacos, "/nacos/v1/ns/instance", http::FORM, &form)
        };
        let register_in_eureka = |port: u16| {
            let body = json!({"instance": eureka_instance("shop", port)});
            post(eureka, "/eureka/apps/SHOP", http::JSON, &body.to_string())
        };

        cluster.members.pause(member)?;
        let mut abandoned = Vec::new();
        for port in 10..30 {
            abandoned.push(register_in_nacos(port)?);
            abandoned.push(register_in_eureka(100 + port)?);
        }
        let waiting = [register_in_nacos(1)?, register_in_eureka(2)?];
        // A Nacos client gives up after 3 seconds.
        thread::sleep(Duration::from_secs(3));
        drop(abandoned);
        thread::sleep(Duration::from_secs(1));
        cluster.members.resume(member)?;

        for mut stream in waiting {
            let mut response = [0; "HTTP/1.1 200".len()];
            stream.read_exact(&mut response)?;
            let response = String::from_utf8_lossy(&response);
            ensure!(response.starts_with("HTTP/1.1 20"), "a waiting client got {response}");
        }
        // The writes of a member keep their order, so nothing older is in flight after this one.
        ProtocolClients::new(ports)?.register_in_eureka(&eureka_instance("shop", 3))?;
        let listed = eventually(TIMEOUT, || {
            let hosts = ports.nacos_list("shop")?;
            let mut listed: Vec<u64> = hosts.iter().filter_map(|host| host["port"].as_u64()).collect();
            listed.sort_unstable();
            ensure!(listed.contains(&3), "the last registration is missing: {listed:?}");
            Ok(listed)
        })?;
        ensure!(listed == [1, 2, 3], "expected only the waiting clients: {listed:?}");
        Ok(())
    });
}
