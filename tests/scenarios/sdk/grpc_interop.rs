//! gRPC's official interoperability cases, with gRPC for Java on the other side, without and with TLS.
//! `docs/internals/protocols/triple.md` lists the cases that do not apply.

mod client;
mod messages;
mod server;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::Application;
use orana::tls::{ClientTls, ServerTls};
use orana_tests::interop::program::JavaProgram;
use orana_tests::{TestScenario, run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use tokio::runtime::Runtime;

use self::messages::TestServiceService;

const WAIT_TIMEOUT: Duration = Duration::from_secs(180);

const JAVA_CASES: JavaProgram = grpc_java("org.orana.interop.GrpcCases");
const JAVA_SERVER: JavaProgram = grpc_java("org.orana.interop.GrpcServer");

/// The cases that the Java client runs against our server.
const SERVER_CASES: [&str; 16] = [
    "empty_unary",
    "large_unary",
    "client_compressed_unary_noprobe",
    "client_streaming",
    "client_compressed_streaming_noprobe",
    "server_streaming",
    "ping_pong",
    "empty_stream",
    "custom_metadata",
    "status_code_and_message",
    "special_status_message",
    "unimplemented_method",
    "unimplemented_service",
    "cancel_after_begin",
    "cancel_after_first_response",
    "timeout_on_sleeping_server",
];

const fn grpc_java(main: &'static str) -> JavaProgram {
    JavaProgram {
        project: "grpcinterop",
        main,
        with_sources_of: &[],
    }
}

#[tier(interop)]
fn our_server_passes_the_official_cases() {
    run_scenario("grpc-interop-server", 1, |scenario| {
        let files = create_server_certificate(scenario)?;
        let runtime = Runtime::new()?;
        for (name, has_tls) in [("plain", false), ("tls", true)] {
            let mut provider = Application::new("interop").provider().listen("tri://127.0.0.1:0");
            if has_tls {
                provider = provider.tls(ServerTls::load(files.join("certificate.pem"), files.join("key.pem"))?);
            }
            let provider = runtime.block_on(provider.export(TestServiceService::new(server::TestServer)).start())?;
            let mut arguments = vec![provider.address().port().to_string(), SERVER_CASES.join(",")];
            if has_tls {
                arguments.push(files.join("ca.pem").display().to_string());
            }
            let lines = scenario
                .start_program(&JAVA_CASES, name, &arguments)?
                .finish(WAIT_TIMEOUT)?;
            let expected = SERVER_CASES.map(|case| format!("ok {case}"));
            ensure!(lines == expected, "{name}:\n{}", lines.join("\n"));
            let unfinished = runtime.block_on(provider.stop()).unfinished;
            ensure!(unfinished == 0, "{name}: {unfinished} cancelled calls still run");
        }
        Ok(())
    });
}

#[tier(interop)]
fn our_client_passes_the_official_cases() {
    run_scenario("grpc-interop-client", 1, |scenario| {
        let files = create_server_certificate(scenario)?;
        let arguments = ["certificate.pem", "key.pem"].map(|name| files.join(name).display().to_string());
        let mut java = scenario.start_program(&JAVA_SERVER, "server", &arguments)?;
        let ports = java.wait_for("READY", WAIT_TIMEOUT)?;
        let (plain_port, tls_port) = ports.split_once(' ').context("expected two ports")?;
        let runtime = Runtime::new()?;
        let consumer = || Application::new("interop").consumer().retries(0).timeout(WAIT_TIMEOUT);
        let tls = ClientTls::trusting(files.join("ca.pem"))?.server_name("grpc.test");
        for (consumer, port) in [(consumer(), plain_port), (consumer().tls(tls), tls_port)] {
            let url = format!("tri://127.0.0.1:{port}");
            runtime.block_on(client::run_all(&consumer, &url)).context(url)?;
        }
        Ok(())
    });
}

/// The directory with a certificate for `grpc.test` and 127.0.0.1.
fn create_server_certificate(scenario: &TestScenario) -> Result<PathBuf> {
    let request = CertificateRequest {
        members: vec!["grpc.test".to_owned()],
        ..CertificateRequest::default()
    };
    let created = create_certificates(&scenario.dir().join("certificates"), &request)?;
    created.members.into_iter().next().context("no certificate")
}
