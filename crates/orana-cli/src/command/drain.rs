//! `orana drain`.

use std::time::{Duration, Instant};

use clap::Args;
use hyper::Method;
use orana_api::encode_segment;
use serde_json::{Value, json};

use crate::api_client::{ApiClient, field, items, plain};
use crate::failure::{CommandError, FailureKind};
use crate::print;

const RETRY_DELAY: Duration = Duration::from_millis(500);

#[derive(Args)]
pub(crate) struct DrainCommand {
    /// The host or instance. Without it, the drains are listed
    #[arg(value_name = "HOST[:PORT]")]
    address: Option<String>,
    /// End the drain after this time, such as 30m
    #[arg(long = "for", value_name = "TIME", requires = "address")]
    duration: Option<String>,
    /// End the drain when the process has ended, so that its successor takes calls
    #[arg(long, requires = "address")]
    until_exit: bool,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    /// Return when it is safe to stop the instance
    #[arg(long, requires = "address")]
    wait: bool,
    /// Fail if it is not safe after this time
    #[arg(long, value_name = "TIME", default_value = "300s", value_parser = super::call::parse_duration)]
    timeout: Duration,
    /// Also drain the last instance of a service, or an address without instances
    #[arg(long)]
    force: bool,
    /// Bring the address back
    #[arg(long, visible_alias = "undo", requires = "address", conflicts_with_all = ["duration", "wait", "until_exit"])]
    end: bool,
    #[command(flatten)]
    client: ApiClient,
}

fn describe(drain: &Value) -> String {
    let [address, told, total, calls] = ["/address", "/consumers/told", "/consumers/total", "/calls_last_minute"]
        .map(|pointer| plain(field(drain, pointer)));
    let name = |one: &Value| {
        ["/application", "/frontend", "/client"]
            .iter()
            .filter_map(|pointer| field(one, pointer).as_str())
            .collect::<Vec<_>>()
            .join(" ")
    };
    let verdict = match (field(drain, "/state").as_str(), items(drain, "/consumers/missing")) {
        (Some("safe"), _) => "safe to stop".to_owned(),
        (Some("applying"), _) => "consumers are still applying the list".to_owned(),
        (_, []) => "waiting for a member that does not answer".to_owned(),
        (_, missing) => format!(
            "waiting for {}",
            missing.iter().map(name).collect::<Vec<_>>().join(", ")
        ),
    };
    format!(
        "{address} is drained: {told} of {total} consumers have the new list; calls in the last minute: \
         {calls}; {verdict}"
    )
}

impl DrainCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let (client, started) = (&self.client, Instant::now());
        let Some(address) = &self.address else {
            return client.print_rows(
                &client.get("/v1/drains", &json!({"size": 1000}))?,
                "/drains",
                "address services at until until_exit by reason",
            );
        };
        let path = format!("/v1/drains/{}", encode_segment(address));
        if self.end {
            return client.report(
                &client.send(Method::DELETE, &path, json!({"reason": self.reason}).to_string())?,
                &format!("the drain of {address} has ended"),
            );
        }
        let fields = json!({
            "address": address,
            "for": self.duration,
            "until_exit": self.until_exit,
            "reason": self.reason,
            "force": self.force,
        });
        let (mut drain, mut shown) = (
            client.send(Method::POST, "/v1/drains", fields.to_string())?,
            String::new(),
        );
        while self.wait && field(&drain, "/safe") != true {
            let progress = describe(&drain);
            if started.elapsed() > self.timeout {
                return Err(CommandError::new(
                    FailureKind::Failed,
                    format_args!("time-out: {progress}"),
                ));
            }
            if std::mem::replace(&mut shown, progress) != shown {
                print::note(&shown);
            }
            match client.get(&path, &json!({"wait": "1s"})) {
                // The drain is in the log, so it outlasts this member.
                Err(CommandError::Message(FailureKind::Unreachable, _))
                    if started.elapsed() + RETRY_DELAY < self.timeout =>
                {
                    std::thread::sleep(RETRY_DELAY)
                }
                answer => drain = answer?,
            }
        }
        client.report(&drain, &describe(&drain))
    }
}
