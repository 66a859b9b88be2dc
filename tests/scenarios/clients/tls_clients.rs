//! Unmodified clients with TLS: ZooKeeper's Java client 3.9, kazoo, curl and Dubbo Java 2.7, beside clients
//! without it. Certificates are renewed while clients are connected, and incomplete handshakes disturb no
//! other client.

use std::{
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use orana_core::ServiceUrl;
use orana_discovery::{Registry, ServiceQuery};
use orana_tests::clients::{
    bystander::Bystanders,
    raw_connection::{RawConnector, allow_many_descriptors},
};
use orana_tests::host::paths;
use orana_tests::interop::{
    dubbo::{DubboApplication, DubboRelease, wait_registered},
    interop_suite::InteropSuite,
    program,
};
use orana_tests::servers::health;
use orana_tests::{
    InteropProcess, InteropProgram, JavaProgram, PythonProgram, ServerProduct, ServerSetup, TestScenario, TestServer,
    TreeClient, run_scenario, scenario::eventually, tier,
};

/// Scenarios of the Java client, see `zookeeper_java.rs`.
const JAVA_SCENARIOS: usize = 56;
/// Limit for a reaction of a client.
const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// Renewed certificates are used after at most ten seconds.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(20);
/// The handshake timeout of the server for hostile clients.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
const HOSTILE_CLIENTS: usize = 1000;
/// Maximum additional memory of the server in MiB while they are connected.
const MAX_HOSTILE_MEMORY_MIB: u64 = 48;

/// Certificates of `orana certificate create` for this host and for one client.
struct Certificates(PathBuf);

impl Certificates {
    fn create(scenario: &TestScenario, name: &str) -> Result<Certificates> {
        let directory = scenario.dir().join(name);
        let out = directory.to_string_lossy();
        let names = [
            "certificate",
            "create",
            "--for",
            "localhost",
            "--clients",
            "shop",
            "--out",
            &out,
        ];
        let (code, text) = orana(&names)?;
        ensure!(code == Some(0), "{text}");
        Ok(Certificates(directory))
    }

    /// The directory for the setting `certificates`.
    fn server(&self) -> PathBuf {
        self.0.join("localhost")
    }

    /// A file of the client: `ca.pem`, `certificate.pem` or `key.pem`.
    fn client(&self, file: &str) -> String {
        self.0.join("clients/shop").join(file).display().to_string()
    }
}

fn start_server(scenario: &TestScenario, certificates: &Path, settings: &[(&str, &str)]) -> Result<TestServer> {
    let directory = certificates.display().to_string();
    let setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "certificates", &directory);
    let setup = settings.iter().fold(setup, |setup, (key, value)| {
        setup.setting(ServerProduct::Orana, key, value)
    });
    scenario.start_server(setup)
}

fn start_kazoo(scenario: &TestScenario, name: &str, server: &TestServer, files: &[String]) -> Result<InteropProcess> {
    let program = PythonProgram {
        project: "kazoo",
        script: "tls.py",
    };
    let arguments = [&[server.address()], files].concat();
    scenario.start_program(&program, name, &arguments)
}

fn finish(command: &mut Command) -> Result<(Option<i32>, String)> {
    let Output { status, stdout, stderr } = command.output().with_context(|| format!("{command:?}"))?;
    let text = [stdout, stderr].concat();
    Ok((status.code(), String::from_utf8_lossy(&text).into_owned()))
}

fn orana(arguments: &[&str]) -> Result<(Option<i32>, String)> {
    finish(
        Command::new(paths::orana_binary()?)
            .env_remove("ORANA_BIN")
            .args(arguments),
    )
}

/// Requests `/health/ready` with curl.
fn curl(scheme: &str, server: &TestServer, arguments: &[&str]) -> Result<(Option<i32>, String)> {
    let url = format!("{scheme}://{}/health/ready", server.admin());
    finish(Command::new("curl").args(["-s", "-S"]).args(arguments).arg(url))
}

fn ready() -> (Option<i32>, String) {
    (Some(0), "ready\n".to_owned())
}

/// The Java client 3.9 with TLS.
#[derive(Debug)]
struct EncryptedJavaProgram {
    program: JavaProgram,
    ca: String,
}

impl InteropProgram for EncryptedJavaProgram {
    fn command(&self, home: &Path) -> Result<Command> {
        let mut command = program::java(home);
        command.args([
            "-Dzookeeper.client.secure=true",
            "-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
        ]);
        command.arg(format!("-Dzookeeper.ssl.trustStore.location={}", self.ca));
        command.args(["-cp", &self.program.class_path()?, self.program.main]);
        Ok(command)
    }
}

#[tier(interop)]
fn every_method_of_the_java_client_works_with_tls() {
    run_scenario("tls-java", 1, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let program = EncryptedJavaProgram {
            program: JavaProgram {
                project: "zk39",
                main: "orana.zk39.Main",
                with_sources_of: &["stage", "zkclient"],
            },
            ca: certificates.client("ca.pem"),
        };
        let suite = InteropSuite {
            program: &program,
            scenarios: JAVA_SCENARIOS,
            timeout: Duration::from_secs(240),
        };
        let directory = certificates.server().display().to_string();
        let setup = ServerSetup::new(ServerProduct::Orana)
            .setting(ServerProduct::Orana, "certificates", &directory)
            .setting(ServerProduct::Orana, "zookeeper-tls", "required");
        suite.run(scenario, setup)
    });
}

#[tier(interop)]
fn clients_with_and_without_tls_share_a_port_while_certificates_are_renewed() {
    run_scenario("tls-optional", 0, |scenario| {
        let (first, second) = (
            Certificates::create(scenario, "first")?,
            Certificates::create(scenario, "second")?,
        );
        let used = first.server();
        let optional = [("zookeeper-tls", "optional"), ("http-tls", "optional")];
        let server = start_server(scenario, &used, &optional)?;
        let plain = TreeClient::new(server.address())?;
        let mut encrypted = start_kazoo(scenario, "encrypted", &server, &[first.client("ca.pem")])?;
        encrypted.wait_for("CONNECTED", WAIT_TIMEOUT)?;
        plain.put("/from-plain", "one")?;
        ensure!(encrypted.request("get /from-plain", "DATA", WAIT_TIMEOUT)? == "one");
        encrypted.request("put /from-encrypted two", "DONE", WAIT_TIMEOUT)?;
        let (first_ca, second_ca) = (first.client("ca.pem"), second.client("ca.pem"));
        let (code, text) = orana(&["znode", "get", "/from-encrypted", "--registry", &server.address()])?;
        ensure!((code, &*text) == (Some(0), "two\n"), "{text}");
        ensure!(curl("http", &server, &[])? == ready());
        ensure!(curl("https", &server, &["--cacert", &first_ca])? == ready());
        // The CA of the system does not know the certificate.
        ensure!(curl("https", &server, &[])?.0 != Some(0));

        for file in ["ca.pem", "certificate.pem", "key.pem"] {
            fs::copy(second.server().join(file), used.join(file))?;
        }
        eventually(RENEWAL_TIMEOUT, || {
            let response = curl("https", &server, &["--cacert", &second_ca])?;
            ensure!(response == ready(), "{response:?}");
            Ok(())
        })?;
        ensure!(curl("https", &server, &["--cacert", &first_ca])?.0 != Some(0));
        ensure!(encrypted.request("get /from-plain", "DATA", WAIT_TIMEOUT)? == "one");
        ensure!(encrypted.request("changes", "CHANGES", WAIT_TIMEOUT)? == "0");
        let mut renewed = start_kazoo(scenario, "renewed", &server, &[second_ca])?;
        renewed.wait_for("CONNECTED", WAIT_TIMEOUT)?;
        Ok(())
    });
}

#[tier(interop)]
fn required_certificates_keep_out_all_other_clients() {
    run_scenario("tls-required", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let required = [
            ("zookeeper-tls", "required"),
            ("http-tls", "required"),
            ("client-certificates", "required"),
        ];
        let server = start_server(scenario, &certificates.server(), &required)?;
        let [ca, certificate, key] = ["ca.pem", "certificate.pem", "key.pem"].map(|file| certificates.client(file));

        let mut known = start_kazoo(
            scenario,
            "known",
            &server,
            &[ca.clone(), certificate.clone(), key.clone()],
        )?;
        let mut unknown = start_kazoo(scenario, "unknown", &server, std::slice::from_ref(&ca))?;
        known.wait_for("CONNECTED", WAIT_TIMEOUT)?;
        known.request("put /known yes", "DONE", WAIT_TIMEOUT)?;
        unknown.wait_for("REFUSED", WAIT_TIMEOUT)?;
        let plain = server.four_letter_word("ruok");
        ensure!(plain.as_ref().map_or(true, String::is_empty), "{plain:?}");
        health::wait_for_line(server.log(), 0, &["WARN", "client disconnected"], WAIT_TIMEOUT)?;

        let (_, rejection) = curl("http", &server, &[])?;
        ensure!(rejection.contains("this port requires TLS"), "{rejection}");
        ensure!(curl("https", &server, &["--cacert", &ca])?.0 != Some(0));
        let identity = ["--cacert", &ca, "--cert", &certificate, "--key", &key];
        ensure!(curl("https", &server, &identity)? == ready());

        let identity = ["--ca", &ca, "--certificate", &certificate, "--key", &key];
        let (code, text) = orana(
            &[
                &["znode", "get", "/known", "--registry", &server.address()],
                &identity[..],
            ]
            .concat(),
        )?;
        ensure!((code, &*text) == (Some(0), "yes\n"), "{text}");
        let http = format!("https://{}", server.admin());
        let (code, text) = orana(&[&["status", "--server", &http], &identity[..]].concat())?;
        ensure!(code == Some(0), "{text}");

        let runtime = tokio::runtime::Runtime::new()?;
        let _entered = runtime.enter();
        let files = format!("ssl-enabled=true&ssl-ca={ca}&ssl-certificate={certificate}&ssl-key={key}");
        let registry = format!("zookeeper://{}?{files}", server.address());
        let registry = Registry::builder(&ServiceUrl::parse(&registry)?).build()?;
        let provider = ServiceUrl::parse("dubbo://10.0.0.1:20880/com.shop.Cart?interface=com.shop.Cart")?;
        let query = ServiceQuery::from_url(&ServiceUrl::parse("consumer://h/com.shop.Cart?category=providers")?)?;
        let _registered = runtime.block_on(registry.register(&provider))?;
        let found = runtime.block_on(registry.lookup(&query))?;
        ensure!(found.len() == 1, "{found:?}");
        runtime.block_on(registry.close());
        Ok(())
    });
}

#[tier(interop)]
fn a_dubbo_application_registers_through_a_dubbo_registry_with_tls() {
    run_scenario("tls-dubbo", 1, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let registry = format!("127.0.0.1:{}", scenario.reserve_port()?);
        let settings = [("dubbo", registry.as_str()), ("dubbo-tls", "required")];
        let server = start_server(scenario, &certificates.server(), &settings)?;
        let address = format!("dubbo://{registry}?ssl-enabled=true");
        let application = DubboApplication::new(scenario, DubboRelease::Java27, address)
            .argument("centers=off")
            .argument(format!("ssl-ca={}", certificates.client("ca.pem")));
        let provider = application.start_provider("provider")?.ready()?;
        wait_registered(&TreeClient::new(server.address())?, &[provider.port], WAIT_TIMEOUT)?;
        Ok(())
    });
}

/// A ClientHello of TLS 1.0 with one cipher suite.
fn outdated_hello() -> Vec<u8> {
    let mut hello = vec![0x16, 3, 1, 0, 45, 1, 0, 0, 41, 3, 1];
    hello.extend_from_slice(&[7; 32]);
    hello.extend_from_slice(&[0, 0, 2, 0, 0x2f, 1, 0]);
    hello
}

#[tier(interop)]
fn incomplete_and_invalid_handshakes_cost_only_their_clients() {
    run_scenario("tls-hostile", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let timeout = format!("{}s", HANDSHAKE_TIMEOUT.as_secs());
        let settings = [("zookeeper-tls", "optional"), ("handshake-timeout", &*timeout)];
        let mut server = start_server(scenario, &certificates.server(), &settings)?;
        allow_many_descriptors(HOSTILE_CLIENTS as u64 + 500)?;
        let process = server.process()?.id();
        let before = health::resident_mib(process)?;
        let connector = RawConnector::new(server.port())?;
        let bystanders = Bystanders::start(&server)?;
        let hello = outdated_hello();
        // A record that announces more than follows, and the first half of a hello.
        let inputs: [&[u8]; 5] = [&[0x16], &[0x16, 3, 1, 0x40, 0], &hello[..25], &hello, &[0x16; 4000]];
        let clients = (0..HOSTILE_CLIENTS).map(|number| {
            let mut client = connector.connect_from(Ipv4Addr::new(127, 8, 0, (number % 200) as u8 + 1))?;
            client.send(inputs[number % inputs.len()])?;
            Ok(client)
        });
        let clients = clients.collect::<Result<Vec<_>>>()?;
        let during = health::resident_mib(process)?;
        ensure!(
            during < before + MAX_HOSTILE_MEMORY_MIB,
            "{before} MiB before, {during} MiB with {HOSTILE_CLIENTS} clients"
        );
        eventually(HANDSHAKE_TIMEOUT * 4, || {
            let open = health::descriptors(process)?;
            ensure!(open < 100, "{open} descriptors");
            Ok(())
        })?;
        drop(clients);
        eprintln!("{before} to {during} MiB; {}", bystanders.ensure_undisturbed()?);
        health::ensure_healthy(&mut server)
    });
}
