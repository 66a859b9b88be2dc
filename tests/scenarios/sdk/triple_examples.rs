//! The examples `services` and `talk` with gRPC for Python and Go and with Dubbo Java 3.3.6, in both
//! directions.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::stream::{self, TryStreamExt};
use orana::{Application, Stream};
use orana_tests::clients::http;
use orana_tests::host::paths;
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::{GoProgram, InteropProgram, JavaProgram, PythonProgram, TestScenario, run_scenario, tier};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(90);
const GO: GoProgram = GoProgram { project: "grpc" };
const PYTHON: PythonProgram = PythonProgram {
    project: "grpc",
    script: "peer.py",
};
const JAVA: JavaProgram = JavaProgram {
    project: "dubbo33",
    main: "org.example.peer.StreamPeer",
    with_sources_of: &[],
};

#[tier(releases)]
fn all_clients_call_the_example_services() {
    run_scenario("example-services", 1, |scenario| {
        let (server, port) = (scenario.start_default_server()?, scenario.reserve_port()?);
        let registry = format!("zookeeper://{}", server.address());
        let flags = format!("--protocol tri --port {port} --registry {registry} --register-mode instance");
        let mut services = scenario.start_program(&BuiltBinary::example("services")?, "services", &words(&flags))?;
        services.wait_for("READY", TIMEOUT)?;
        check_talk(scenario, &format!("--registry {registry} --compress gzip"))?;
        run_check(scenario, &GO, "go", &format!("check {port}"))?;
        run_check(scenario, &PYTHON, "python", &format!("check {port} gzip"))?;
        run_check(
            scenario,
            &JAVA,
            "java",
            &format!("--check talk --protocol tri --registry {registry} --mode instance"),
        )?;
        ensure!(
            http::request(
                port,
                "POST",
                "/org.example.peer.Greeter/sayHello",
                http::JSON,
                "\"bob\""
            )?
            .1 == "\"Hello bob\""
        );

        services.request("more", "MORE", TIMEOUT)?;
        let (direct, listed) = (
            format!("--address tri://127.0.0.1:{port}"),
            format!("--registry {registry}"),
        );
        for (call, expected) in [
            (
                format!(r#"Greeter sayHello ["a"] --group east --version 2.0.0 {direct}"#),
                "Hello a from east",
            ),
            (
                format!(r#"Errands echo [{{"name":"a","color":"GREEN","inner":{{"weight":1}}}}] {direct}"#),
                "GREEN",
            ),
            (format!(r#"Farewell sayBye ["a"] {listed}"#), "Bye a"),
        ] {
            let output = Command::new(paths::orana_binary()?)
                .env("HOME", scenario.dir())
                .args(words(&format!("call org.example.peer.{call}")))
                .output()?;
            ensure!(
                String::from_utf8_lossy(&output.stdout).contains(expected),
                "{call}: {output:?}"
            );
        }
        ensure!(services.process().terminate(TIMEOUT)?.success());
        Ok(())
    });
}

#[tier(releases)]
fn the_example_talk_calls_all_servers() {
    run_scenario("example-talk", 1, |scenario| {
        let servers: [(&dyn InteropProgram, &str, &str); 3] = [
            (&GO, "serve PORT", " --compress gzip"),
            (&PYTHON, "serve PORT identity", " --compress gzip"),
            // Without a generated stub, Dubbo 3.3.6 does not decompress the first message of a request.
            (&JAVA, "--serve talk --protocol tri --port PORT", ""),
        ];
        for (program, arguments, compression) in servers {
            let port = scenario.reserve_port()?.to_string();
            let mut server = scenario.start_program(program, &port, &words(&arguments.replace("PORT", &port)))?;
            server.wait_for("READY", TIMEOUT)?;
            check_talk(scenario, &format!("--address tri://127.0.0.1:{port}{compression}"))
                .map_err(|error| error.context(arguments))?;
        }
        Ok(())
    });
}

#[orana::service(interface = "org.example.peer.StreamPeer$Texts")]
trait Texts {
    async fn count(&self, text: String) -> orana::Result<impl Stream<Item = orana::Result<String>>>;
    async fn chat(
        &self,
        texts: impl Stream<Item = orana::Result<String>>,
    ) -> orana::Result<impl Stream<Item = orana::Result<String>>>;
}

struct TextEcho;

impl Texts for TextEcho {
    async fn count(&self, text: String) -> orana::Result<impl Stream<Item = orana::Result<String>> + 'static> {
        Ok(stream::iter([Ok(text.clone()), Ok(text)]))
    }

    async fn chat(
        &self,
        texts: impl Stream<Item = orana::Result<String>> + Send + 'static,
    ) -> orana::Result<impl Stream<Item = orana::Result<String>> + 'static> {
        Ok(texts)
    }
}

#[tier(interop)]
fn streams_of_java_values_flow_in_both_directions() {
    run_scenario("triple-java-streams", 2, |scenario| {
        tokio::runtime::Runtime::new()?.block_on(async {
            let (application, port) = (Application::new("rust"), scenario.reserve_port()?);
            let mut java = scenario.start_program(
                &JAVA,
                "provider",
                &words(&format!("--serve texts --protocol tri --port {port}")),
            )?;
            let provider = application
                .provider()
                .listen("tri://127.0.0.1:0")
                .export(TextsService::new(TextEcho))
                .start()
                .await?;
            run_check(
                scenario,
                &JAVA,
                "consumer",
                &format!("--check texts --protocol tri --address tri://{}", provider.address()),
            )?;

            java.wait_for("READY", TIMEOUT)?;
            let texts = application
                .consumer()
                .refer::<TextsClient>()
                .direct(&format!("127.0.0.1:{port}"))
                .await?;
            ensure!(texts.count("商".into()).await?.try_collect::<Vec<_>>().await? == ["商", "商"]);
            let responses = texts.chat(stream::iter([Ok("a".into()), Ok("b".into())])).await?;
            ensure!(responses.try_collect::<Vec<_>>().await? == ["a", "b"]);

            for port in [port, provider.address().port()] {
                let path = "/org.example.peer.StreamPeer$Texts/count";
                let (status, events) = http::request(port, "POST", path, http::JSON, "\"a\"")?;
                ensure!(
                    status == 200 && events.matches("data:\"a\"\n\n").count() == 2,
                    "{port}: {status} {events}"
                );
            }
            Ok(())
        })
    });
}

fn run_check(scenario: &TestScenario, program: &dyn InteropProgram, name: &str, arguments: &str) -> Result<()> {
    let result = scenario
        .start_program(program, name, &words(arguments))?
        .wait_for("RESULT", TIMEOUT)?;
    ensure!(result.ends_with("ok"), "{name}: {result}");
    Ok(())
}

/// Compares the texts of the answers, the attachment of the reply, and the final status.
fn check_talk(scenario: &TestScenario, target: &str) -> Result<()> {
    let talk = BuiltBinary::example("talk")?;
    for (arguments, expected) in [
        ("echo --text a --size 100000", r#""a" "a" 0"#),
        ("echo --text status:5:missing", "5"),
        ("echo --text sleep:2000 --timeout 200", "4"),
        ("count --text a --number 2", r#""a" "a" 0"#),
        ("join --text a --text b", r#""a,b" 0"#),
        ("chat --text a --text b", r#""a" "b" 0"#),
    ] {
        let output = talk
            .command(scenario.dir())?
            .args(words(arguments))
            .args(words(target))
            .output()?;
        let lines: Vec<Value> = serde_json::Deserializer::from_slice(&output.stdout)
            .into_iter()
            .collect::<Result<_, _>>()?;
        let values = lines
            .iter()
            .flat_map(|line| ["text", "reply", "end"].map(|key| line.get(key)))
            .flatten();
        ensure!(
            values.map(Value::to_string).collect::<Vec<_>>().join(" ") == expected,
            "{arguments}: {output:?}"
        );
    }
    Ok(())
}

fn words(text: &str) -> Vec<&str> {
    text.split(' ').collect()
}
