//! `orana instance`: registers, renews, lists and watches instances through the HTTP API of a server.
//! Services can be of any kind, not only Dubbo's.

mod set;

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::{Args, Subcommand};
use orana_api::TimeSpan;
use orana_api::client::{ApiClient, ClientError, Deregistration};
use orana_api::instances::{InstanceRequest, ListedInstance};
use orana_core::escape_control;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use crate::failure::{CommandError, FailureKind};
use crate::grammar::{parse_address, parse_duration};
use crate::instance::or_dash;
use crate::print;
use crate::registry::block_on;
use crate::server_args::{CHANGE_TIMEOUT, SILENCE_TIMEOUT, ServerArgs, unless_silent};
use crate::server_service::ServerServices;
use crate::service_name::ServiceName;
use crate::table_cell::utc;

/// Time to wait after a failed request.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Time for which the server waits for a change.
const WATCH_TIME: Duration = Duration::from_secs(60);

/// The arguments of `orana instance`.
#[derive(Args)]
pub(crate) struct InstanceCommand {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    action: InstanceAction,
}

#[derive(Subcommand)]
enum InstanceAction {
    /// Register an instance, renew it until this command is stopped, and then remove it
    Register(RegisterArgs),
    /// Renew an instance once
    Renew(InstanceName),
    /// Remove an instance
    Deregister(InstanceName),
    /// Change the weight or the metadata of an instance of any protocol, or switch it off or on
    Update(Box<set::SetArgs>),
    /// List the instances of a service
    List(ListArgs),
    /// Print changes of the instances of a service until interrupted
    Watch(ListArgs),
}

#[derive(Args)]
struct RegisterArgs {
    /// The service
    service: String,
    /// Address of the instance
    #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
    address: String,
    /// Id within the service [default: the address]
    #[arg(long)]
    id: Option<String>,
    /// Metadata for clients; can be repeated
    #[arg(long = "metadata", value_name = "KEY=VALUE", value_parser = parse_entry)]
    metadata: Vec<(String, String)>,
    /// Share of the traffic [default: 100]
    #[arg(long)]
    weight: Option<f64>,
    /// Time after which the instance is removed if it is not renewed, from 1s to 1h [default: 15s]
    #[arg(long, value_name = "TIME")]
    ttl: Option<TimeSpan>,
    /// Exit after the registration; another process renews it
    #[arg(long)]
    once: bool,
}

#[derive(Args)]
struct InstanceName {
    /// The service
    service: String,
    /// Id of the instance
    id: String,
}

#[derive(Args)]
struct ListArgs {
    /// The service
    service: String,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

fn parse_entry(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

impl InstanceCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let api = self.server.api(CHANGE_TIMEOUT)?;
        let server = &self.server;
        match self.action {
            InstanceAction::Register(arguments) if arguments.once => {
                let registered = server.wait(async { Ok(api.register(&arguments.into()).await?) })?;
                print::text(&registered.id)
            }
            InstanceAction::Register(arguments) => {
                let request = arguments.into();
                block_on(HeldRegistration { api, request }.hold())
            }
            InstanceAction::Renew(name) => {
                server.wait(async { Ok(api.renew_instance(&name.service, &name.id).await?) })
            }
            InstanceAction::Deregister(name) => {
                server.wait(async { Ok(deregister(&api, &name.service, &name.id).await?) })
            }
            InstanceAction::Update(arguments) => arguments.run(server),
            InstanceAction::List(arguments) => match arguments.service.parse::<ServiceName>() {
                // The API for applications knows only the plain services of `public`.
                Ok(name) if name.is_qualified() => {
                    ServerServices::find(server, &name, name.namespace.clone())?.print_providers(arguments.json)
                }
                _ => server.wait(arguments.list(&api)),
            },
            InstanceAction::Watch(arguments) => block_on(arguments.watch(&api.with_timeout(SILENCE_TIMEOUT))),
        }
    }
}

async fn deregister(api: &ApiClient, service: &str, id: &str) -> Result<(), ClientError> {
    let request = Deregistration {
        service,
        id,
        lease: None,
        keeps_lease: false,
    };
    api.deregister(request).await
}

impl From<RegisterArgs> for InstanceRequest {
    fn from(arguments: RegisterArgs) -> InstanceRequest {
        InstanceRequest {
            service: arguments.service,
            id: arguments.id,
            address: Some(arguments.address),
            metadata: arguments.metadata.into_iter().collect(),
            ttl: arguments.ttl.map(String::from),
            weight: arguments.weight,
            ..InstanceRequest::default()
        }
    }
}

/// An instance that exists as long as this command runs.
struct HeldRegistration {
    api: ApiClient,
    request: InstanceRequest,
}

impl HeldRegistration {
    /// Registers the instance, renews it until the process gets a signal, then removes it.
    async fn hold(&self) -> Result<(), CommandError> {
        let failed = |error: String| CommandError::new(FailureKind::Failed, error);
        let signal = |kind| signal(kind).map_err(|error| failed(format!("cannot install a signal handler: {error}")));
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let registration = async { Ok(self.api.register(&self.request).await?) };
        let registered = unless_silent(&self.api, registration).await?;
        let (Some(lease), Some(ttl)) = (&registered.lease, &registered.ttl) else {
            return Err(failed("the server has not answered with a lease".to_owned()));
        };
        let ttl = parse_duration(ttl).map_err(|error| failed(error.to_string()))?;
        let service = &self.request.service;
        print::note(format_args!(
            "registered `{}` of service `{service}`; press Ctrl-C to remove it",
            registered.id
        ));
        tokio::select! {
            () = self.renew(lease, ttl / 3) => {}
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        match deregister(&self.api, service, &registered.id).await {
            // It has expired.
            Err(error) if error.is_not_found() => Ok(()),
            removed => Ok(removed?),
        }
    }

    /// Never returns. Failures are reported once, because the instance may exist longer than they last.
    async fn renew(&self, lease: &str, interval: Duration) {
        let renewals = self.api.clone().with_timeout(interval);
        let mut is_failing = false;
        loop {
            tokio::time::sleep(if is_failing { RETRY_DELAY } else { interval }).await;
            let renewed = match renewals.renew_lease(lease).await {
                Err(error) if error.is_not_found() => {
                    let registered = self.api.register(&self.request).await;
                    registered.map(|_| print::note("the registration had expired and was made again"))
                }
                renewed => renewed.map(drop),
            };
            let renewed = renewed.map_err(CommandError::from);
            match &renewed {
                Ok(()) if is_failing => print::note("the registration is renewed again"),
                Err(error) if !is_failing => {
                    print::note(format_args!("cannot renew the registration: {}", error.message()));
                }
                _ => {}
            }
            is_failing = renewed.is_err();
        }
    }
}

impl ListArgs {
    async fn list(&self, api: &ApiClient) -> Result<(), CommandError> {
        let list = api.instances(&self.service).await?;
        if !list.known {
            let message = format!("service `{}` never had an instance", self.service);
            return Err(CommandError::new(FailureKind::NotFound, message));
        }
        if self.json {
            return print::json(&list);
        }
        let rows: Vec<[String; 7]> = list.instances.iter().map(row).collect();
        let headings = [
            "ID",
            "ADDRESS",
            "WEIGHT",
            "HEALTHY",
            "THROUGH",
            "EXPIRES IN",
            "METADATA",
        ];
        print::table(&headings, &rows)
    }

    async fn watch(&self, api: &ApiClient) -> Result<(), CommandError> {
        tokio::select! {
            ended = self.print_changes(api) => ended,
            _ = tokio::signal::ctrl_c() => Ok(()),
        }
    }

    async fn print_changes(&self, api: &ApiClient) -> Result<(), CommandError> {
        let mut known = api.instances(&self.service).await?;
        self.print_events(compare(&[], &known.instances))?;
        if known.instances.is_empty() {
            print::note(format_args!(
                "no instances of `{}` yet; waiting for changes, press Ctrl-C to stop",
                self.service
            ));
        }
        let mut is_lost = false;
        let patient = api.clone().with_timeout(WATCH_TIME + SILENCE_TIMEOUT);
        loop {
            match patient
                .changed_instances(&self.service, known.revision, WATCH_TIME)
                .await
            {
                Ok(list) => {
                    if std::mem::take(&mut is_lost) {
                        self.print_events(vec![InstanceEvent::Connected])?;
                    }
                    if let Some(list) = list {
                        self.print_events(compare(&known.instances, &list.instances))?;
                        known = list;
                    }
                }
                Err(error) => {
                    if !std::mem::replace(&mut is_lost, true) {
                        let reason = CommandError::from(error).message().to_owned();
                        self.print_events(vec![InstanceEvent::Lost { reason }])?;
                    }
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
    }

    fn print_events(&self, events: Vec<InstanceEvent>) -> Result<(), CommandError> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let time = utc(i64::try_from(now.as_millis()).unwrap_or(i64::MAX));
        for event in events {
            if self.json {
                print::json_line(&InstanceLine { time: &time, event })?;
            } else {
                print::text(&escape_control(&format!("{time}  {event}")))?;
            }
        }
        Ok(())
    }
}

fn row(instance: &ListedInstance) -> [String; 7] {
    let metadata = instance.metadata.iter().map(|(key, value)| format!("{key}={value}"));
    let expires = instance
        .expires_in_ms
        .map(|millis| format!("{}s", millis.div_ceil(1000)));
    let healthy = if instance.healthy { "yes" } else { "no" };
    let remark = if instance.provisional { ", provisional" } else { "" };
    [
        instance.id.clone(),
        instance.address.clone(),
        instance.weight.to_string(),
        format!("{healthy}{remark}"),
        instance.registered_through.clone(),
        or_dash(expires),
        metadata.collect::<Vec<_>>().join(" "),
    ]
}

/// One line of output.
#[derive(Serialize)]
struct InstanceLine<'a> {
    time: &'a str,
    #[serde(flatten)]
    event: InstanceEvent,
}

#[derive(Debug, PartialEq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum InstanceEvent {
    Added {
        instance: ListedInstance,
    },
    Removed {
        instance: ListedInstance,
    },
    /// With its new values.
    Changed {
        instance: ListedInstance,
    },
    /// The server is unreachable. Known instances may be out of date.
    Lost {
        reason: String,
    },
    /// The server is reachable again.
    Connected,
}

impl fmt::Display for InstanceEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (event, instance) = match self {
            InstanceEvent::Added { instance } => ("added", instance),
            InstanceEvent::Removed { instance } => ("removed", instance),
            InstanceEvent::Changed { instance } => ("changed", instance),
            InstanceEvent::Lost { reason } => return write!(f, "lost       {reason}"),
            InstanceEvent::Connected => return f.write_str("connected"),
        };
        write!(f, "{event:9}  {} at {}", instance.id, instance.address)?;
        if instance.weight != 100.0 {
            write!(f, "  weight={}", instance.weight)?;
        }
        if !instance.healthy {
            f.write_str("  unhealthy")?;
        }
        if instance.provisional {
            f.write_str("  provisional")?;
        }
        let mut metadata = instance.metadata.iter();
        metadata.try_for_each(|(key, value)| write!(f, "  {key}={value}"))
    }
}

/// The differences between two lists.
fn compare(before: &[ListedInstance], now: &[ListedInstance]) -> Vec<InstanceEvent> {
    // The remaining time changes all the time.
    let index = |list: &[ListedInstance]| -> BTreeMap<(String, String), ListedInstance> {
        let instances = list.iter().cloned().map(|instance| ListedInstance {
            expires_in_ms: None,
            ..instance
        });
        instances
            .map(|instance| ((instance.registered_through.clone(), instance.id.clone()), instance))
            .collect()
    };
    let mut before = index(before);
    let now = index(now);
    let mut events = Vec::new();
    for (key, instance) in now {
        match before.remove(&key) {
            None => events.push(InstanceEvent::Added { instance }),
            Some(previous) if previous != instance => events.push(InstanceEvent::Changed { instance }),
            Some(_) => {}
        }
    }
    let removed = before.into_values().map(|instance| InstanceEvent::Removed { instance });
    removed.chain(events).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(id: &str, weight: f64, expires_in_ms: u64) -> ListedInstance {
        ListedInstance {
            suspect: false,
            provisional: false,
            tls_port: None,
            id: id.to_owned(),
            address: "10.0.0.5:8080".to_owned(),
            weight,
            healthy: true,
            metadata: BTreeMap::new(),
            registered_through: "http".to_owned(),
            expires_in_ms: Some(expires_in_ms),
        }
    }

    #[test]
    fn a_renewal_is_no_change() {
        let before = [
            instance("a", 100.0, 5000),
            instance("b", 100.0, 1),
            instance("c", 100.0, 1),
        ];
        let now = [
            instance("a", 100.0, 9000),
            instance("b", 50.0, 1),
            instance("d", 100.0, 1),
        ];
        let lines: Vec<String> = compare(&before, &now).iter().map(ToString::to_string).collect();
        let expected = [
            "removed    c at 10.0.0.5:8080",
            "changed    b at 10.0.0.5:8080  weight=50",
            "added      d at 10.0.0.5:8080",
        ];
        assert_eq!(lines, expected);
    }
}
