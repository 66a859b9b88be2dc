//! The SDK exports spans over OTLP to a collector within the test, and a trace runs through Java and Rust.

use std::io::Read;
use std::net::TcpListener;
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use axum::extract::State;
use axum::http::HeaderMap;
use axum::{Router, routing};
use bytes::Bytes;
use flate2::read::GzDecoder;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use orana_tests::host::process::LogFile;
use orana_tests::interop::program::java;
use orana_tests::scenario::eventually;
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::{InteropProcess, InteropProgram, JavaProgram, TestScenario, run_scenario, tier};
use orana_tls::{CertificateRequest, ClientAuthentication, TlsIdentity, TlsPolicy, create_certificates};
use prost::Message;
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(180);
const FIND: &str = "org.example.traces.Stock/find";
const JAVA: JavaProgram = JavaProgram {
    project: "dubbo33traces",
    main: "org.example.traces.TracedPeer",
    with_sources_of: &[],
};

/// Receives OTLP over HTTP.
struct Collector {
    endpoint: String,
    received: Arc<Mutex<ReceivedSpans>>,
    runtime: Runtime,
}

#[derive(Default)]
struct ReceivedSpans {
    /// Each with its `service.name`.
    spans: Vec<(String, Span)>,
    /// Those of the latest request.
    headers: HeaderMap,
}

impl Collector {
    fn start() -> Result<Collector> {
        let runtime = Runtime::new()?;
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))?;
        let endpoint = format!("http://{}", listener.local_addr()?);
        let received = Arc::default();
        let router = Router::new().route("/v1/traces", routing::post(receive));
        runtime.spawn(axum::serve(listener, router.with_state(Arc::clone(&received))).into_future());
        Ok(Collector {
            endpoint,
            received,
            runtime,
        })
    }

    /// Returns an endpoint with `https://`, which serves one connection.
    fn open_tls_port(&self, policy: TlsPolicy) -> Result<String> {
        let listener = self.runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))?;
        let endpoint = format!("https://localhost:{}", listener.local_addr()?.port());
        let plain_address = self.endpoint.replace("http://", "");
        self.runtime.spawn(async move {
            let mut client = policy.accept(listener.accept().await?.0).await?;
            let mut plain = tokio::net::TcpStream::connect(plain_address).await?;
            anyhow::Ok(tokio::io::copy_bidirectional(&mut client, &mut plain).await?)
        });
        Ok(endpoint)
    }

    /// For each span without a parent, the line of its descendants in the same trace, as `SERVICE KIND NAME`.
    fn traces(&self) -> Vec<Vec<String>> {
        let spans = &self.received.lock().unwrap().spans;
        let child_of = |(_, parent): &&(String, Span)| {
            let is_child = |span: &Span| span.trace_id == parent.trace_id && span.parent_span_id == parent.span_id;
            spans.iter().find(|(_, span)| is_child(span))
        };
        let describe = |(service, span): &(String, Span)| format!("{service} {:?} {}", span.kind(), span.name);
        let roots = spans.iter().filter(|(_, span)| span.parent_span_id.is_empty());
        roots
            .map(|root| std::iter::successors(Some(root), child_of).map(describe).collect())
            .collect()
    }
}

async fn receive(State(received): State<Arc<Mutex<ReceivedSpans>>>, headers: HeaderMap, body: Bytes) {
    let mut message = Vec::new();
    if headers.contains_key("content-encoding") {
        GzDecoder::new(&body[..]).read_to_end(&mut message).unwrap();
    } else {
        message.extend_from_slice(&body);
    }
    let mut received = received.lock().unwrap();
    received.headers = headers;
    for of_process in ExportTraceServiceRequest::decode(&message[..]).unwrap().resource_spans {
        let attributes = of_process.resource.unwrap().attributes;
        let name = attributes.into_iter().find(|pair| pair.key == "service.name");
        let Some(Value::StringValue(service)) = name.unwrap().value.unwrap().value else {
            panic!("the name of the service is no text");
        };
        let spans = of_process.scope_spans.into_iter().flat_map(|scope| scope.spans);
        received.spans.extend(spans.map(|span| (service.clone(), span)));
    }
}

/// Starts the peer `traced`. It sends spans only when it ends, unless `variables` say otherwise.
fn start_rust(
    scenario: &TestScenario,
    arguments: &[&str],
    endpoint: &str,
    variables: &[(&str, &str)],
) -> Result<InteropProcess> {
    static TRACED: LazyLock<BuiltBinary> = LazyLock::new(|| BuiltBinary::example("traced").unwrap());
    let mut command = TRACED.command(scenario.dir())?;
    command.args(arguments).env_clear();
    command.env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint);
    command.env("OTEL_BSP_SCHEDULE_DELAY", "3600000");
    command.envs(variables.iter().copied());
    InteropProcess::start(command, "rust", LogFile::new(scenario.dir().join("rust.log")))
}

/// Lets the peer call its own service `count` times.
fn call_itself(rust: &mut InteropProcess, count: usize) -> Result<()> {
    let address = rust.wait_for("READY", TIMEOUT)?;
    for _ in 0..count {
        let found = rust.request(&format!("dubbo://{address}"), "FOUND", TIMEOUT)?;
        ensure!(found == "tea from Rust", "{found}");
    }
    Ok(())
}

fn own_call(service: &str) -> Vec<String> {
    vec![
        format!("{service} Internal checkout"),
        format!("{service} Client {FIND}"),
        format!("{service} Server {FIND}"),
    ]
}

#[tier(basic)]
fn the_last_spans_are_sent_when_the_program_ends() {
    run_scenario("traces-end", 0, |scenario| {
        for setup in ["drop", "close", "layer"] {
            let collector = Collector::start()?;
            // The level of log lines does not concern spans.
            let mut rust = start_rust(scenario, &[setup], &collector.endpoint, &[("RUST_LOG", "error")])?;
            call_itself(&mut rust, 1)?;
            rust.finish(TIMEOUT)?;
            assert_eq!(collector.traces(), [own_call("shop")], "{setup}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_standard_variables_configure_the_export() {
    run_scenario("traces-variables", 0, |scenario| {
        let run = |variables: &[(&str, &str)]| -> Result<Collector> {
            let collector = Collector::start()?;
            let mut rust = start_rust(scenario, &["close"], &collector.endpoint, variables)?;
            call_itself(&mut rust, 1)?;
            rust.finish(TIMEOUT)?;
            Ok(collector)
        };
        let collector = run(&[
            ("OTEL_SERVICE_NAME", "till"),
            ("OTEL_EXPORTER_OTLP_HEADERS", "api-key=secret"),
            ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip"),
        ])?;
        assert_eq!(collector.traces(), [own_call("till")]);
        let headers = collector.received.lock().unwrap().headers.clone();
        assert_eq!(headers["api-key"], "secret");
        assert_eq!(headers["content-encoding"], "gzip");

        let collector = run(&[("OTEL_RESOURCE_ATTRIBUTES", "service.name=counter")])?;
        assert_eq!(collector.traces(), [own_call("counter")]);
        for off in [("OTEL_SDK_DISABLED", "true"), ("OTEL_TRACES_SAMPLER", "always_off")] {
            ensure!(run(&[off])?.traces().is_empty(), "{off:?}");
        }
        run(&[("OTEL_TRACES_SAMPLER", "sometimes")])?;
        let log = LogFile::new(scenario.dir().join("rust.log")).text_from(0);
        ensure!(log.contains("sometimes"), "no warning of the invalid sampler: {log}");
        Ok(())
    });
}

#[tier(basic)]
fn spans_reach_a_collector_that_requires_a_client_certificate() {
    run_scenario("traces-tls", 0, |scenario| {
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: vec!["shop".to_owned()],
        };
        let created = create_certificates(&scenario.dir().join("certificates"), &request)?;
        let collector = Collector::start()?;
        let endpoint = collector.open_tls_port(TlsPolicy {
            identity: Arc::new(TlsIdentity::load(&created.members[0])?),
            accepts_plain_text: false,
            authentication: ClientAuthentication::Required,
            timeout: TIMEOUT,
        })?;
        let file = |name: &str| created.clients[0].join(name).display().to_string();
        let variables = [
            ("OTEL_EXPORTER_OTLP_CERTIFICATE", &*file("ca.pem")),
            ("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", &*file("certificate.pem")),
            ("OTEL_EXPORTER_OTLP_CLIENT_KEY", &*file("key.pem")),
        ];
        let mut rust = start_rust(scenario, &["close"], &endpoint, &variables)?;
        call_itself(&mut rust, 1)?;
        rust.finish(TIMEOUT)?;
        assert_eq!(collector.traces(), [own_call("shop")]);
        Ok(())
    });
}

#[tier(basic)]
fn a_set_up_that_cannot_work_fails_at_the_start() {
    run_scenario("traces-rejected", 0, |scenario| {
        for (setup, variable, expected) in [
            ("late", ("RUST_LOG", "info"), "`TraceExporter::layer`"),
            ("drop", ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"), "use `http/protobuf`"),
            (
                "drop",
                ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://a b"),
                "invalid endpoint",
            ),
            (
                "drop",
                ("OTEL_EXPORTER_OTLP_ENDPOINT", "https://localhost"),
                "missing.pem",
            ),
        ] {
            let variables = [variable, ("OTEL_EXPORTER_OTLP_CERTIFICATE", "missing.pem")];
            let mut rust = start_rust(scenario, &[setup], "http://127.0.0.1:1", &variables)?;
            let status = rust.stop(TIMEOUT)?;
            let log = rust.log().text_from(0);
            ensure!(status.code() == Some(1) && log.contains(expected), "{status}: {log}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn calls_go_on_while_the_collector_is_missing_or_unresponsive() {
    run_scenario("traces-no-collector", 0, |scenario| {
        // The exporter waits for its first answer far longer than the test, and the queue overflows.
        let variables = [
            ("OTEL_BSP_SCHEDULE_DELAY", "1"),
            ("OTEL_BSP_MAX_QUEUE_SIZE", "4"),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "3600000"),
        ];
        let silent = TcpListener::bind("127.0.0.1:0")?;
        for port in [silent.local_addr()?.port(), scenario.reserve_port()?] {
            let mut rust = start_rust(scenario, &["drop"], &format!("http://127.0.0.1:{port}"), &variables)?;
            call_itself(&mut rust, 20)?;
            rust.finish(TIMEOUT)?;
        }
        let log = LogFile::new(scenario.dir().join("rust.log")).text_from(0);
        assert_eq!(log.matches("cannot reach the trace collector").count(), 1, "{log}");
        Ok(())
    });
}

/// Starts Dubbo with the Java agent of OpenTelemetry, with ports for `dubbo://` and for Triple.
fn start_java(scenario: &TestScenario, endpoint: &str, ports: [u16; 2]) -> Result<InteropProcess> {
    let class_path = JAVA.class_path()?;
    let (libraries, _) = class_path.split_once('*').context("the folder of the libraries")?;
    let agent = Path::new(libraries).join("opentelemetry-javaagent.jar");
    let mut command = java(scenario.dir());
    command.arg(format!("-javaagent:{}", agent.display()));
    command.args(["-cp", &class_path, JAVA.main]);
    command.args(ports.map(|port| port.to_string()));
    command.current_dir(scenario.dir()).envs([
        ("OTEL_SERVICE_NAME", "java"),
        ("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint),
        ("OTEL_BSP_SCHEDULE_DELAY", "100"),
        ("OTEL_METRICS_EXPORTER", "none"),
        ("OTEL_LOGS_EXPORTER", "none"),
        // The agent starts faster with less to instrument.
        ("OTEL_INSTRUMENTATION_COMMON_DEFAULT_ENABLED", "false"),
        ("OTEL_INSTRUMENTATION_APACHE_DUBBO_ENABLED", "true"),
    ]);
    InteropProcess::start(command, "java", LogFile::new(scenario.dir().join("java.log")))
}

#[tier(interop)]
fn a_trace_runs_from_java_through_rust_to_java() {
    run_scenario("traces-java", 1, |scenario| {
        let collector = Collector::start()?;
        let ports = [scenario.reserve_port()?, scenario.reserve_port()?];
        let mut java = start_java(scenario, &collector.endpoint, ports)?;
        java.wait_for("READY", TIMEOUT)?;
        let expected = [
            format!("java Client {FIND}"),
            format!("shop Server {FIND}"),
            "shop Internal look up".to_owned(),
            format!("shop Client {FIND}"),
            format!("java Server {FIND}"),
        ];
        for (protocol, port) in ["dubbo", "tri"].into_iter().zip(ports) {
            let next = format!("{protocol}://127.0.0.1:{port}");
            let mut rust = start_rust(scenario, &["close", &next], &collector.endpoint, &[])?;
            let address = rust.wait_for("READY", TIMEOUT)?;
            let found = java.request(&format!("{protocol}://{address}"), "FOUND", TIMEOUT)?;
            ensure!(found == "tea from Java", "{found}");
            rust.finish(TIMEOUT)?;
            eventually(TIMEOUT, || {
                let traces = collector.traces();
                ensure!(traces == [expected.clone()], "{protocol}: {traces:#?}");
                Ok(())
            })?;
            collector.received.lock().unwrap().spans.clear();
        }
        Ok(())
    });
}
