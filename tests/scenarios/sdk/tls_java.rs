//! Calls with TLS between Dubbo Java 3.3.6 and the SDK, in both directions and over both protocols. Certificates,
//! Java's settings and the command are those of `docs/sdk/tls.md`.
//!
//! The providers register only their instances, so each consumer must also read the metadata with TLS.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::consumer::ReferenceBuilder;
use orana::tls::{ClientTls, ServerTls};
use orana::{Application, Protocol, RegisterMode};
use orana_tests::interop::program::JavaProgram;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::scenario::eventually;
use orana_tests::{TestScenario, run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use tokio::runtime::Runtime;

use super::echo_java::{GREETER_PROVIDER, Greeter, GreeterClient, GreeterService, Polite, WAIT_TIMEOUT, dubbo_33};

const GREETER_CONSUMER: JavaProgram = dubbo_33("org.example.peer.GreeterConsumer");

/// One way to encrypt.
#[derive(Clone, Copy, Debug)]
struct TlsCase {
    protocol: Protocol,
    scheme: &'static str,
    is_mutual: bool,
}

/// The page, with the certificates that its command has created.
struct TlsPage {
    page: ManualPage,
    shell: PageShell,
    stock: PathBuf,
    shop: PathBuf,
}

impl TlsCase {
    fn all() -> Vec<TlsCase> {
        let mut cases = Vec::new();
        for (protocol, scheme) in [(Protocol::Dubbo, "dubbo"), (Protocol::Triple, "tri")] {
            cases.extend([false, true].map(|is_mutual| TlsCase {
                protocol,
                scheme,
                is_mutual,
            }));
        }
        cases
    }

    /// The name of the Java application.
    fn name(self) -> String {
        format!("{}-{}", self.scheme, if self.is_mutual { "mutual" } else { "server" })
    }
}

impl TlsPage {
    fn prepare(scenario: &TestScenario) -> Result<TlsPage> {
        let page = ManualPage::read("docs/sdk/tls.md")?;
        let mut shell = PageShell::new(&scenario.dir().join("shell"))?;
        shell.run_all(&page.section("Get certificates")?)?;
        Ok(TlsPage {
            stock: shell.directory().join("certificates/stock.internal"),
            shop: shell.directory().join("certificates/clients/shop"),
            page,
            shell,
        })
    }

    /// The flags of a Java program: its application, and the settings of the page whose keys `wanted` selects.
    fn java_flags(&self, name: &str, registry: &str, case: TlsCase, wanted: impl Fn(&str) -> bool) -> Vec<String> {
        let common = ["--application", name, "--registry", registry, "--protocol", case.scheme];
        let mut flags: Vec<String> = common.map(str::to_owned).into();
        let directory = format!("{}/certificates/", self.shell.directory().display());
        for line in self.page.blocks("properties").concat().lines() {
            if let Some((key, value)) = line.split_once('=').filter(|(key, _)| wanted(key)) {
                flags.extend([format!("--{key}"), value.replace("certificates/", &directory)]);
            }
        }
        flags
    }

    fn trusting(&self) -> Result<ClientTls> {
        Ok(ClientTls::trusting(self.shop.join("ca.pem"))?.server_name("stock.internal"))
    }

    fn identified(&self, tls: ClientTls) -> Result<ClientTls> {
        Ok(tls.certificate(self.shop.join("certificate.pem"), self.shop.join("key.pem"))?)
    }
}

#[tier(interop)]
fn we_call_java_with_tls_and_each_wrong_setting_has_its_error() {
    run_scenario("tls-to-java", 1, |scenario| {
        let page = TlsPage::prepare(scenario)?;
        let foreign = create_certificates(&scenario.dir().join("foreign"), &CertificateRequest::default())?;
        let foreign = ClientTls::trusting(foreign.ca.join("ca.pem"))?;
        let runtime = Runtime::new()?;
        let server = scenario.start_default_server()?;
        let registry = format!("zookeeper://{}", server.address());
        for case in TlsCase::all() {
            let port = scenario.reserve_port()?;
            let is_wanted = |key: &str| !key.contains(".client-") && (case.is_mutual || !key.contains("trust"));
            let mut flags = page.java_flags(&case.name(), &registry, case, is_wanted);
            flags.extend(["--mode", "instance", "--port", &port.to_string()].map(str::to_owned));
            let mut java = scenario.start_program(&GREETER_PROVIDER, &case.name(), &flags)?;
            java.wait_for("READY", WAIT_TIMEOUT)?;

            let app = Application::new("shop").registry(&registry)?;
            let consumer = || app.consumer().timeout(WAIT_TIMEOUT);
            let mut right = page.trusting()?;
            if case.is_mutual {
                right = page.identified(right)?;
            }
            let reference = consumer().tls(right.clone()).refer().provided_by(&case.name());
            let greeting = eventually(WAIT_TIMEOUT, || greet(&runtime, reference.clone()))?;
            ensure!(greeting == "Hello Ada", "{case:?}: {greeting}");

            let mut wrong = vec![
                (consumer().tls(foreign.clone()), "no CA that this consumer trusts"),
                (consumer().tls(right.server_name("other")), "set the server name"),
                (consumer(), "may require TLS"),
            ];
            if case.is_mutual {
                wrong.push((consumer().tls(page.trusting()?), "may require a client certificate"));
            }
            let url = format!("{}://127.0.0.1:{port}", case.scheme);
            for (consumer, expected) in wrong {
                fails_with(&runtime, &consumer.refer().direct(&url), expected).with_context(|| case.name())?;
            }

            if case.is_mutual {
                let section = page.page.section("Test a provider from the command line")?;
                let mut shell = PageShell::new(page.shell.directory())?;
                shell.replace("10.0.0.5:20880", &url);
                shell.replace("com.example.api.Stock", "org.example.peer.Greeter");
                shell.run_all(&section)?;
            }
            runtime.block_on(app.close());
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_consumer_with_tls_does_not_call_a_java_provider_without() {
    run_scenario("tls-to-plain-java", 1, |scenario| {
        let page = TlsPage::prepare(scenario)?;
        let runtime = Runtime::new()?;
        let port = scenario.reserve_port()?.to_string();
        let mut java = scenario.start_program(&GREETER_PROVIDER, "provider", &["--port", &port])?;
        java.wait_for("READY", WAIT_TIMEOUT)?;
        let consumer = Application::new("shop").consumer().tls(page.trusting()?);
        let reference = consumer.refer().direct(&format!("127.0.0.1:{port}"));
        let reference = reference.check_wait(Duration::from_secs(10));
        fails_with(&runtime, &reference, "may not use TLS")
    });
}

#[tier(interop)]
fn java_calls_us_with_tls() {
    run_scenario("tls-from-java", 1, |scenario| {
        let page = TlsPage::prepare(scenario)?;
        let runtime = Runtime::new()?;
        let server = scenario.start_default_server()?;
        let registry = format!("zookeeper://{}", server.address());
        for case in TlsCase::all() {
            let mut tls = ServerTls::load(page.stock.join("certificate.pem"), page.stock.join("key.pem"))?;
            if case.is_mutual {
                tls = tls.require_client_certificate(page.stock.join("ca.pem"))?;
            }
            let app = Application::new("stock").registry(&registry)?;
            let app = app.register_mode(RegisterMode::Instance);
            let provider = app.provider().listen("127.0.0.1:0").protocol(case.protocol).tls(tls);
            let provider = runtime.block_on(provider.export(GreeterService::new(Polite)).start())?;

            let flags = page.java_flags("shop", &registry, case, |key| key.contains(".client-"));
            let mut java = scenario.start_program(&GREETER_CONSUMER, &case.name(), &flags)?;
            let calls = java.wait_for("CALLS", WAIT_TIMEOUT)?;
            ensure!(calls == "ok=1 failed=0", "{case:?}: {calls}");
            runtime.block_on(provider.stop());
        }
        Ok(())
    });
}

fn greet(runtime: &Runtime, reference: ReferenceBuilder<GreeterClient>) -> Result<String> {
    runtime.block_on(async { Ok(reference.await?.say_hello("Ada".to_owned()).await?) })
}

/// No call succeeds. Repeats the call until its error has the text, because a JVM that has just started can be too
/// slow for a handshake.
fn fails_with(runtime: &Runtime, reference: &ReferenceBuilder<GreeterClient>, expected: &str) -> Result<()> {
    let greeting = eventually(WAIT_TIMEOUT, || match greet(runtime, reference.clone()) {
        Ok(greeting) => Ok(Some(greeting)),
        Err(error) if error.to_string().contains(expected) => Ok(None),
        Err(error) => Err(error.context(format!("expected `{expected}`"))),
    })?;
    ensure!(greeting.is_none(), "a call succeeded; expected `{expected}`");
    Ok(())
}
