//! `orana call SERVICE METHOD ARGUMENTS`: calls a method through Dubbo's generic invocation, without
//! knowing its types.

mod through_server;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use orana::{Application, ErrorCode, Reference, Value, json};
use serde::Serialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use crate::args::grammar::parse_call_timeout;
use crate::args::output_args::OutputArgs;
use crate::args::source_args::SourceArgs;
use crate::discovery::consumer::ConsumerArgs;
use crate::discovery::consumer_source::ConsumerSource;
use crate::discovery::registry::{block_on, failure_kind, rejected_by_provider};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Maximum size of a printed result. A small value can expand to a huge document, because it can refer to
/// itself many times.
const MAX_RESULT_BYTES: usize = 64 << 20;

/// The arguments of `orana call`.
#[derive(Args)]
pub(crate) struct CallCommand {
    #[command(flatten)]
    consumer: ConsumerArgs,
    /// Name of the method
    method: String,
    /// Arguments as a JSON array; the brackets are optional for a single argument. An object becomes a
    /// map, or a Java object if it has the key `class`
    #[arg(default_value = "[]", value_name = "JSON")]
    arguments: String,
    /// Parameter types in Java notation, separated by commas, for example java.lang.String,int; only
    /// needed for overloaded methods
    #[arg(long, value_delimiter = ',', value_name = "TYPE")]
    types: Option<Vec<String>>,
    #[command(flatten)]
    source: SourceArgs,
    /// Call this provider directly, without a registry
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["registry", "server", "context", "namespace"])]
    address: Option<String>,
    /// Have the server make the call, for providers that this host cannot reach. Requires the operator role
    #[arg(long, conflicts_with_all = ["registry", "address"])]
    via_server: bool,
    /// Call timeout, such as 300ms or 2s; as in Dubbo, a number without a unit means milliseconds
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_call_timeout)]
    timeout: Duration,
    /// Number of retries with other providers after a network error
    #[arg(long, default_value_t = 0)]
    retries: u32,
    /// Number of calls
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    times: u64,
    /// Number of concurrent calls
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    concurrency: u64,
    #[command(flatten)]
    output: OutputArgs,
}

/// The result of one call, for JSON.
#[derive(Debug, Serialize)]
struct CallReport {
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<CallFailure>,
    provider: Option<String>,
    #[serde(skip_serializing_if = "serde_json::Map::is_empty")]
    attachments: serde_json::Map<String, Json>,
    elapsed_us: u64,
}

#[derive(Debug, Serialize)]
struct CallFailure {
    /// Dubbo's error code.
    code: u8,
    /// The name of the error code.
    kind: &'static str,
    /// The Java class of an exception thrown by the service.
    class: Option<String>,
    message: String,
    #[serde(skip)]
    failure: FailureKind,
}

impl CallFailure {
    fn of(error: orana::Error) -> CallFailure {
        CallFailure {
            code: error.code().number(),
            kind: error.code().name(),
            class: error.exception().map(|exception| exception.class.to_string()),
            message: error.to_string(),
            failure: failure_kind(&error),
        }
    }
}

impl CallCommand {
    pub(crate) fn run(mut self) -> Result<(), CommandError> {
        let arguments = parse_arguments(&self.arguments)?;
        if let Some(types) = &self.types
            && types.len() != arguments.len()
        {
            let message = format!(
                "`--types` has {} types, but there are {} arguments",
                types.len(),
                arguments.len()
            );
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        if self.address.is_some() {
            return block_on(self.call(None, arguments));
        }
        if self.via_server {
            return self.call_through_server(&self.source.namespace_of(&self.consumer.name)?);
        }
        let source = ConsumerSource::open(&self.source, &mut self.consumer)?;
        if source.has_masked_token() {
            print::note(
                "warning: some providers require a token that is hidden from your account and will reject the call; \
                 use an account with the operator role",
            );
        }
        block_on(self.call(Some(&source), arguments))
    }

    async fn call(self, source: Option<&ConsumerSource>, arguments: Vec<Value>) -> Result<(), CommandError> {
        let (application, reference) = self.reference(source).await?;
        let call = Arc::new((self, reference, arguments));
        let left = Arc::new(AtomicU64::new(call.0.times));
        let workers: Vec<_> = (0..call.0.concurrency.min(call.0.times))
            .map(|_| {
                let (call, left) = (Arc::clone(&call), Arc::clone(&left));
                tokio::spawn(async move {
                    let mut done = Vec::new();
                    let (line, reference, arguments) = &*call;
                    while left
                        .try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
                        .is_ok()
                    {
                        let report = line.call_once(reference, arguments).await;
                        line.print(&report)?;
                        let failure = report.error.map(|error| (error.failure, error.message));
                        done.push((report.elapsed_us, failure));
                    }
                    Ok::<_, CommandError>(done)
                })
            })
            .collect();
        let mut done = Vec::new();
        for worker in workers {
            let more = worker
                .await
                .map_err(|error| CommandError::new(FailureKind::Failed, error))?;
            done.extend(more?);
        }
        application.close().await;
        call.0.summarize(done)
    }

    /// Creates the reference, through a registry or directly. With `-o json`, a failure is printed like a
    /// failed call.
    async fn reference(&self, source: Option<&ConsumerSource>) -> Result<(Application, Reference), CommandError> {
        let registries = match &source {
            Some(source) => source.registries.to_urls()?,
            None => Vec::new(),
        };
        let started = Instant::now();
        let create = async {
            let application = self.consumer.application(&registries).await?;
            let mut refer = self.consumer.refer(&application, true)?.retries(self.retries);
            if let Some(address) = &self.address {
                refer = refer.direct(address);
            }
            let reference = refer.check_wait(Duration::from_secs(3)).await?;
            Ok::<_, orana::Error>((application, reference))
        };
        match create.await {
            Ok((application, reference)) => {
                let reference = self.consumer.add_attachments(reference).timeout(self.timeout);
                Ok((application, reference))
            }
            Err(error) => {
                let (code, provider) = (error.code(), error.address().map(str::to_owned));
                let mut failure = CallFailure::of(error);
                if let Some(source) = source.filter(|_| code == ErrorCode::NoProvider)
                    && let Some(hint) = source.suggest(&self.consumer.service()).await
                {
                    failure.message = format!("{}; {hint}", failure.message);
                }
                let error = CommandError::new(failure.failure, &failure.message);
                if self.output.is_structured() {
                    self.print(&CallReport {
                        result: None,
                        error: Some(failure),
                        provider,
                        attachments: serde_json::Map::new(),
                        elapsed_us: micros_since(started),
                    })?;
                }
                Err(error)
            }
        }
    }

    fn print(&self, report: &CallReport) -> Result<(), CommandError> {
        if self.output.is_structured() {
            return self.output.print_item(report);
        }
        if self.times > 1 {
            return Ok(());
        }
        if let Some(result) = &report.result {
            print::json_text(result.get())?;
            for (name, text) in &report.attachments {
                print::note(format_args!("{name}: {text}"));
            }
            let provider = report.provider.as_deref().unwrap_or("the `mock` setting");
            print::note(format_args!(
                "answered by {provider} in {}",
                format_millis(report.elapsed_us)
            ));
        }
        Ok(())
    }

    /// Prints the summary and returns the first error.
    fn summarize(&self, mut done: Vec<(u64, Option<(FailureKind, String)>)>) -> Result<(), CommandError> {
        let calls = done.len();
        done.sort_by_key(|(elapsed, _)| *elapsed);
        let failed = done.iter().filter(|(_, failure)| failure.is_some()).count();
        if self.times > 1 && !self.output.is_structured() {
            let at = |share: usize| {
                done.get((calls * share / 100).min(calls.saturating_sub(1)))
                    .map_or(0, |(elapsed, _)| *elapsed)
            };
            print::text(&format!(
                "{calls} calls, {failed} failed, p50 {}, p99 {}",
                format_millis(at(50)),
                format_millis(at(99))
            ))?;
        }
        match done.into_iter().find_map(|(_, failure)| failure) {
            Some((kind, message)) => Err(CommandError::new(kind, message)),
            None => Ok(()),
        }
    }

    async fn call_once(&self, reference: &Reference, arguments: &[Value]) -> CallReport {
        let types = self.types.as_ref();
        let types: Option<Vec<&str>> = types.map(|types| types.iter().map(String::as_str).collect());
        let started = Instant::now();
        let (outcome, answered) =
            orana::call::with_response_context(reference.call_generic(&self.method, types.as_deref(), arguments)).await;
        let elapsed_us = micros_since(started);
        let mut provider = answered.provider.map(|provider| provider.to_string());
        let outcome = match outcome {
            Ok(value) => self.format_result(&value),
            Err(error) => {
                provider = provider.or_else(|| error.address().map(str::to_owned));
                Err(explain_failure(error, reference, &self.method))
            }
        };
        let (result, error) = match outcome {
            Ok(result) => (Some(result), None),
            Err(error) => (None, Some(error)),
        };
        let texts = answered.attachments.iter().filter(|(name, _)| *name != "dubbo");
        CallReport {
            result,
            error,
            provider,
            attachments: texts.map(|(name, text)| (name.to_owned(), Json::from(text))).collect(),
            elapsed_us,
        }
    }

    /// Formats a result as JSON: in one line with `-o json`, else indented.
    fn format_result(&self, value: &Value) -> Result<Box<RawValue>, CallFailure> {
        let text = if self.output.is_structured() {
            json::to_text(value, MAX_RESULT_BYTES)
        } else {
            json::to_pretty_text(value, MAX_RESULT_BYTES)
        };
        let text = text.map_err(|error| error.to_string());
        let result = text.and_then(|text| RawValue::from_string(text).map_err(|error| error.to_string()));
        result.map_err(|message| CallFailure {
            code: 5,
            kind: "serialization",
            class: None,
            message,
            failure: FailureKind::Failed,
        })
    }
}

/// Converts the error of a call. If the provider rejected the method, its registration tells which methods
/// exist.
fn explain_failure(error: orana::Error, reference: &Reference, method: &str) -> CallFailure {
    let rejected = rejected_by_provider(&error) || error.exception().is_some();
    let unknown = reference
        .explain(method, &[])
        .ok()
        .and_then(|about| about.unknown_method);
    let mut failure = CallFailure::of(error);
    if let Some(unknown) = unknown.filter(|_| rejected) {
        failure.message = unknown;
        failure.failure = FailureKind::NotFound;
    }
    failure
}

/// Parses the arguments: a JSON array, or a single value.
pub(super) fn parse_arguments(text: &str) -> Result<Vec<Value>, CommandError> {
    let reject = |error: String| CommandError::new(FailureKind::Usage, format_args!("invalid arguments: {error}"));
    let document = json::to_value(text, "java.lang.Object").map_err(|error| {
        reject(format!(
            "{error}; a string needs JSON quotes: '\"{}\"'",
            text.trim_matches('\'')
        ))
    })?;
    Ok(match document.as_list() {
        Some(list) => list.items.clone(),
        None => vec![document],
    })
}

fn micros_since(started: Instant) -> u64 {
    u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX)
}

fn format_millis(micros: u64) -> String {
    format!("{}.{:03} ms", micros / 1_000, micros % 1_000)
}
