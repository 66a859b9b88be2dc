//! Fuzzes the parsers and evaluators of tenant input through the server's ports, with a limit on CPU time and memory per
//! input byte.
//!
//! A coverage-guided fuzzer keeps its inputs too short to notice quadratic work. This one takes a valid text, repeats
//! random parts of it up to hundreds of kilobytes, sends it, and then asks for each view that shows or evaluates it.
//! `FUZZ_SECONDS` sets the duration, and `FUZZ_SEED` the first case.

mod inflation;
mod subjects;

use std::borrow::Cow;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use orana_core::percent::encode;
use orana_tests::clients::admin_client::registration_path;
use orana_tests::clients::{http, requests};
use orana_tests::differential::rng::SeededRng;
use orana_tests::servers::health;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::json;

use self::inflation::inflate;
use self::subjects::{CONFIG_VIEWS, Input, SERVICE_VIEWS, SUBJECTS, Subject};
use super::client::{PermissionsClient, create_node};
use super::fixture::{PermissionsFixture, REMOTE};

const DEFAULT_SECONDS: u64 = 300;
/// The history and the memory that earlier cases leave behind would blur what a later one costs.
const CASES_PER_SERVER: usize = 10;
/// The limits of one request. Linear work stays far below them, and quadratic work exceeds them many times over.
const BASE_CPU_TIME: Duration = Duration::from_millis(300);
const CPU_TIME_PER_BYTE: Duration = Duration::from_micros(2);
const BASE_MEMORY: usize = 48 << 20;
const MEMORY_PER_BYTE: usize = 200;
/// What applying the rules of a service may take in addition, whatever their size.
const WORK_BUDGET_TIME: Duration = Duration::from_secs(3);

const FORM: &str = "application/x-www-form-urlencoded";
const PUBLISH: &str = "POST /nacos/v1/cs/configs";
const NACOS_DEREGISTRATION: &str = "DELETE /nacos/v1/ns/instance?serviceName=cart&ip=127.0.9.50&port=80";

#[tier(endurance)]
fn no_input_costs_more_than_its_size_allows() {
    let setting = |name: &str| std::env::var(name).ok().map(|text| text.parse().expect("a number"));
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut seed = setting("FUZZ_SEED").unwrap_or(now.as_secs() * 1_000_000);
    let deadline = Instant::now() + Duration::from_secs(setting("FUZZ_SECONDS").unwrap_or(DEFAULT_SECONDS));
    // A request that the server rejects at once would find nothing.
    run_scenario("cost-fuzzer-subjects", 0, |scenario| {
        let server = FuzzedServer::start(scenario)?;
        SUBJECTS
            .iter()
            .try_for_each(|subject| server.send(subject, subject.text.to_owned()))
    });
    let mut findings = Vec::new();
    let mut cases = 0;
    while Instant::now() < deadline {
        run_scenario("cost-fuzzer", 0, |scenario| {
            let server = FuzzedServer::start(scenario)?;
            for _ in 0..CASES_PER_SERVER {
                let outcome = server.run_case(seed);
                let outcome = outcome.with_context(|| format!("FUZZ_SEED={seed}"));
                (seed, cases) = (seed + 1, cases + 1);
                if let Err(error) = outcome {
                    eprintln!("{error:#}");
                    findings.push(format!("{error:#}"));
                    break;
                }
            }
            Ok(())
        });
    }
    eprintln!("{cases} cases");
    assert!(findings.is_empty(), "{}", findings.join("\n"));
}

struct FuzzedServer {
    fixture: PermissionsFixture,
    process: u32,
    operator: PermissionsClient,
    /// It gets masked secrets, which is more work.
    viewer: PermissionsClient,
}

/// One inflated input.
struct Case<'s> {
    server: &'s FuzzedServer,
    subject: &'s Subject,
    text: String,
}

impl FuzzedServer {
    fn start(scenario: &TestScenario) -> Result<FuzzedServer> {
        let mut fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let instance = json!({"address": "127.0.9.49:80"});
        fixture
            .root
            .api()
            .expect(201, "POST /v1/services/cart/instances", instance)?;
        let mut session = fixture.root.zookeeper()?;
        for host in 1..=20 {
            let provider = registration_path(
                "cart.Api",
                &format!("127.0.9.{host}:80"),
                "application=cart&methods=a,b&env=e",
            );
            create_node(&mut session, &provider, "")?;
        }
        create_node(
            &mut session,
            &registration_path("cart.Api", "127.0.9.99", "application=cartweb"),
            "",
        )?;
        Ok(FuzzedServer {
            process: fixture.cluster.members.server(0).process()?.id(),
            operator: fixture.add_user("olga", "operator", "cart*")?,
            viewer: fixture.add_user("eve", "viewer", "cart*")?,
            fixture,
        })
    }

    fn run_case(&self, seed: u64) -> Result<()> {
        let mut random = SeededRng::new(seed);
        let subject = &SUBJECTS[random.below(SUBJECTS.len())];
        // The server rejects some large inputs before it does the expensive part.
        let size = subject.input.max_size() / random.pick(&[1, 1, 1, 8]);
        let text = inflate(subject.text, size, &mut random);
        self.send(subject, text)
    }

    fn send(&self, subject: &Subject, text: String) -> Result<()> {
        let case = Case {
            server: self,
            subject,
            text,
        };
        let ports = self.fixture.ports;
        let outcome = match subject.input {
            Input::Config(data_id) => case.try_config(data_id),
            Input::Znode(directory) => case.try_znode(directory),
            Input::NacosForm(line) => case.try_body(ports.nacos, line, FORM, NACOS_DEREGISTRATION),
            Input::EurekaRecord(content_type) => case.try_body(
                ports.eureka,
                "POST /eureka/apps/CART",
                content_type,
                "DELETE /eureka/apps/CART/one",
            ),
            Input::Query => case.try_query(),
        };
        outcome.with_context(|| format!("{:?} with {} bytes", subject.input, case.text.len()))
    }
}

/// Returns the status, and leaves the body unparsed.
fn send_http(client: &PermissionsClient, port: u16, line: &str, content_type: &str, body: &str) -> Result<u16> {
    let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
    // The timeout makes a long poll valid, and the next header makes it return at once.
    let long_poll = "Long-Pulling-Timeout: 1000\r\nLong-Pulling-Timeout-No-Hangup: true";
    let headers = format!(
        "{}Content-Type: {content_type}\r\n{long_poll}\r\n",
        client.http(port).headers()
    );
    Ok(http::request(port, method, path, &headers, body)?.0)
}

impl Case<'_> {
    /// A valid text comes first, so that the history has a difference.
    fn try_config(&self, data_id: &str) -> Result<()> {
        let (server, ports) = (self.server, self.server.fixture.ports);
        let form = |content: &str| format!("group=dubbo&dataId={data_id}&content={}", encode(content));
        let nacos = |line: &str, form: &str| send_http(&server.operator, ports.nacos, line, FORM, form);
        let path = format!("/v1/configs/public/dubbo/{data_id}");
        nacos(PUBLISH, &form(&format!("{}\n", self.subject.text)))?;
        let dry_run = format!("PUT {path}?dry_run");
        self.measure(&dry_run, || {
            send_http(&server.viewer, ports.http, &dry_run, "text/plain", &self.text)
        })?;
        let inflated = form(&self.text);
        self.measure(PUBLISH, || nacos(PUBLISH, &inflated))?;
        let history = server
            .operator
            .api()
            .expect(200, &format!("GET {path}/versions?size=1"), "")?;
        let version = history["versions"][0]["version"].to_string();
        for view in CONFIG_VIEWS {
            self.read(view, &view.replace("{data_id}", data_id).replace("{version}", &version))?;
        }
        if self.subject.affects_routing() {
            self.read_services()?;
        }
        let deletion = format!("DELETE /nacos/v1/cs/configs?group=dubbo&dataId={data_id}");
        self.measure(&deletion, || nacos(&deletion, ""))
    }

    fn try_znode(&self, directory: &str) -> Result<()> {
        let mut session = self.server.operator.zookeeper()?;
        let path = format!("/dubbo/cart.Api/{directory}/{}", encode(&self.text));
        let as_status = |outcome: Result<()>| Ok(if outcome.is_ok() { 200 } else { 400 });
        self.measure("the creation", || as_status(create_node(&mut session, &path, "")))?;
        self.read_services()?;
        self.measure("the deletion", || {
            Ok(session.call(&requests::delete(&path)).map(|_| 200)?)
        })
    }

    /// Sends the text as the body of a request that may register an instance, which `cleanup` removes.
    fn try_body(&self, port: u16, line: &str, content_type: &str, cleanup: &str) -> Result<()> {
        let operator = &self.server.operator;
        self.measure(line, || send_http(operator, port, line, content_type, &self.text))?;
        self.read_services()?;
        send_http(operator, port, cleanup, FORM, "").map(drop)
    }

    fn try_query(&self) -> Result<()> {
        let letters = self.text.split_inclusive(|_| true);
        let escape = |letter| {
            if "/?=&%".contains(letter) {
                Cow::from(letter)
            } else {
                encode(letter)
            }
        };
        self.read(self.subject.text, &String::from_iter(letters.map(escape)))
    }

    fn read_services(&self) -> Result<()> {
        SERVICE_VIEWS.iter().try_for_each(|view| self.read(view, view))
    }

    /// Requests a path at the port that serves it.
    fn read(&self, name: &str, path: &str) -> Result<()> {
        let (server, ports) = (self.server, self.server.fixture.ports);
        let (client, port) = match path.split('/').nth(1) {
            Some("nacos") => (&server.operator, ports.nacos),
            Some("eureka") => (&server.operator, ports.eureka),
            _ => (&server.viewer, ports.http),
        };
        self.measure(name, || send_http(client, port, &format!("GET {path}"), FORM, ""))
    }

    /// Checks what the server spends on a request, which returns a status. It may reject any text but the valid one.
    fn measure(&self, name: &str, request: impl FnOnce() -> Result<u16>) -> Result<()> {
        let process = self.server.process;
        let (cpu_before, memory_before) = (health::cpu_time(process)?, health::resident_mib(process)?);
        let (peak, status) = health::peak_while(process, request).context(name.to_owned())?;
        let cpu_time = health::cpu_time(process)? - cpu_before;
        ensure!(
            status < 400 || self.text != self.subject.text,
            "{name} has failed with status {status}"
        );
        let mut max_cpu_time = BASE_CPU_TIME + CPU_TIME_PER_BYTE * u32::try_from(self.text.len())?;
        if self.subject.affects_routing() {
            max_cpu_time += WORK_BUDGET_TIME;
        }
        ensure!(cpu_time <= max_cpu_time, "{name} has taken {cpu_time:?} of CPU time");
        let memory = peak.saturating_sub(memory_before);
        let max_memory = (BASE_MEMORY + MEMORY_PER_BYTE * self.text.len()) as u64 >> 20;
        ensure!(memory <= max_memory, "{name} has taken {memory} MiB");
        Ok(())
    }
}
