//! The Rust counterpart of `org.orana.interop.governance.Consumer`, with the same flags and output.

use std::io::{BufRead, Write};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use orana::{Application, Client};
use serde_json::Value;

use super::call_batch::CallBatch;
use super::call_result::CallBatchResult;
use super::orders::{OrderService, OrderServiceClient};

const TIMEOUT: Duration = Duration::from_secs(5);

/// The flags of the command line.
#[derive(Debug, Default)]
struct ConsumerFlags {
    registry: String,
    application: String,
    group: String,
    version: String,
    parameters: Vec<(String, String)>,
}

/// Prints `READY` and runs one call batch for each line of `questions`. `--host` is read before the
/// runtime starts, by [`host`].
pub async fn run(arguments: &[String], questions: impl BufRead, mut responses: impl Write) -> Result<()> {
    let flags = ConsumerFlags::read(arguments)?;
    let application = Application::new(&flags.application).registry(&flags.registry)?;
    let mut refer = application
        .consumer()
        .refer::<OrderServiceClient>()
        .group(&flags.group)
        .version(&flags.version)
        .parameter("loadbalance", "roundrobin")
        .retries(0)
        .timeout(TIMEOUT)
        .check(false);
    for (key, value) in &flags.parameters {
        refer = refer.parameter(key, value);
    }
    let client = refer.await?;
    writeln!(responses, "READY")?;
    for line in questions.lines() {
        let question: CallBatch = serde_json::from_str(&line?)?;
        let response = answer(&client, &question).await?;
        writeln!(responses, "ANSWER {}", serde_json::to_string(&response)?)?;
        responses.flush()?;
    }
    drop(client);
    application.close().await;
    Ok(())
}

/// The address of the consumer, if the command line has one. Like Dubbo, the SDK reads it from the
/// environment.
pub fn host(arguments: &[String]) -> Option<&str> {
    let (pairs, _) = arguments.as_chunks();
    pairs
        .iter()
        .find_map(|[key, host]| (key == "--host").then_some(host.as_str()))
}

async fn answer(client: &OrderServiceClient, question: &CallBatch) -> Result<CallBatchResult> {
    let mut response = CallBatchResult {
        id: question.id,
        ..CallBatchResult::default()
    };
    let reference = client.reference().clone();
    let asking = question
        .attachments
        .iter()
        .fold(reference, |reference, (key, value)| reference.attachment(key, value));
    let client = OrderServiceClient::over(asking);
    for _ in 0..question.calls {
        match call(&client, question).await? {
            Ok(Some(address)) => drop(response.reached_providers.insert(address)),
            Ok(None) => response.nulls += 1,
            Err(error) => {
                *response.errors.entry(i32::from(error.code().number())).or_default() += 1;
                response.failure.get_or_insert_with(|| error.to_string());
            }
        }
    }
    Ok(response)
}

/// The outer error is an invalid batch, the inner one a failed call.
async fn call(client: &OrderServiceClient, question: &CallBatch) -> Result<orana::Result<Option<String>>> {
    let text = |index: usize| -> Result<String> {
        let argument = question.arguments.get(index).and_then(Value::as_str);
        Ok(argument
            .with_context(|| format!("argument {index} is not a string"))?
            .to_owned())
    };
    let number = |index: usize| -> Result<i32> {
        let argument = question.arguments.get(index).and_then(Value::as_i64);
        Ok(i32::try_from(
            argument.with_context(|| format!("argument {index} is not a number"))?,
        )?)
    };
    Ok(match question.method.as_str() {
        "find" => client.find(text(0)?).await,
        "findPage" => client.find_page(text(0)?, number(1)?).await,
        "get" => client.get(text(0)?).await,
        "getAll" => client.get_all().await,
        "list" => client.list().await,
        "save" => client.save(text(0)?, number(1)?).await,
        other => bail!("unknown method `{other}`"),
    })
}

impl ConsumerFlags {
    fn read(arguments: &[String]) -> Result<ConsumerFlags> {
        let mut flags = ConsumerFlags::default();
        for pair in arguments.chunks(2) {
            let [key, value] = pair else {
                bail!("`{}` has no value", pair.concat())
            };
            match key.as_str() {
                "--registry" => flags.registry.clone_from(value),
                "--application" => flags.application.clone_from(value),
                "--group" => flags.group.clone_from(value),
                "--version" => flags.version.clone_from(value),
                "--host" => {}
                "--param" => {
                    let (key, value) = value
                        .split_once('=')
                        .with_context(|| format!("`{value}` is not `key=value`"))?;
                    flags.parameters.push((key.to_owned(), value.to_owned()));
                }
                other => bail!("unknown flag `{other}`"),
            }
        }
        Ok(flags)
    }
}
