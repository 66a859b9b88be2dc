//! `orana instance register`, `renew` and `deregister`: a client of the HTTP registration API.

use std::time::Duration;

use clap::Args;
use orana_api::TimeSpan;
use orana_api::client::{ApiClient, ClientError, Deregistration};
use orana_api::instances::InstanceRequest;
use orana_core::NamespaceId;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use super::parse_entry;
use crate::args::grammar::{parse_address, parse_duration};
use crate::args::namespace_args::NamespaceArgs;
use crate::args::operator_args::OperatorArgs;
use crate::args::output_args::OutputArgs;
use crate::args::server_args::{CHANGE_TIMEOUT, unless_silent};
use crate::discovery::registry::block_on;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Time to wait after a failed request.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The weight in a registration over HTTP that operators call 1.
const CLIENT_WEIGHT_UNIT: f64 = 100.0;

/// The server would state its limit in the unit of clients.
fn parse_weight(text: &str) -> Result<f64, &'static str> {
    let weight = text.parse().ok().filter(|weight| (0.0..=10_000.0).contains(weight));
    weight.ok_or("expected a number from 0 to 10000")
}

#[derive(Args)]
pub(crate) struct RegisterArgs {
    /// Service name
    service: String,
    /// Address of the instance
    #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
    address: String,
    /// Instance ID, unique within the service [default: the address]
    #[arg(long)]
    id: Option<String>,
    /// Metadata for clients; can be repeated
    #[arg(long = "metadata", value_name = "KEY=VALUE", value_parser = parse_entry)]
    metadata: Vec<(String, String)>,
    /// Load-balancing weight [default: 1]
    #[arg(long, value_parser = parse_weight)]
    weight: Option<f64>,
    /// Remove the instance after this long without a heartbeat, from 1s to 1h [default: 15s]
    #[arg(long, value_name = "TIME")]
    ttl: Option<TimeSpan>,
    /// Exit after registering, and leave the heartbeats to another process
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Args)]
pub(crate) struct RegistrationArgs {
    /// Service name
    service: String,
    /// Instance ID, as shown by `orana instance list -o wide`
    id: String,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Args)]
struct TargetArgs {
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

/// The registration that a command changed.
#[derive(Serialize)]
struct ChangedRegistration<'a> {
    namespace: &'a NamespaceId,
    service: &'a str,
    id: &'a str,
}

/// The server and namespace that a command registers in.
struct Target {
    api: ApiClient,
    namespace: NamespaceId,
    output: OutputArgs,
}

impl TargetArgs {
    fn resolve(&self) -> Result<Target, CommandError> {
        let name = self.namespace.or_default(&self.client)?;
        let namespace = NamespaceId::parse(&name).map_err(|error| {
            CommandError::new(FailureKind::Usage, format!("cannot use namespace `{name}`: {error}"))
        })?;
        Ok(Target {
            api: self.client.as_ref().api(CHANGE_TIMEOUT)?.in_namespace(&namespace),
            namespace,
            output: self.client.output(),
        })
    }
}

impl Target {
    fn report(&self, verb: &str, service: &str, id: &str) -> Result<(), CommandError> {
        let namespace = &self.namespace;
        let message = format!("{verb} `{id}` of service `{service}` in namespace `{namespace}`");
        self.output
            .report(&ChangedRegistration { namespace, service, id }, &message)
    }
}

impl RegisterArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let target = self.target.resolve()?;
        let client = &self.target.client;
        let request = InstanceRequest {
            service: self.service,
            id: self.id,
            address: Some(self.address),
            metadata: self.metadata.into_iter().collect(),
            ttl: self.ttl.map(String::from),
            weight: self.weight.map(|weight| weight * CLIENT_WEIGHT_UNIT),
            ..InstanceRequest::default()
        };
        if !self.once {
            return block_on(HeldRegistration { target, request }.hold());
        }
        let registered = client.wait(async { Ok(target.api.register(&request).await?) })?;
        target.report("registered", &request.service, &registered.id)
    }
}

impl RegistrationArgs {
    pub(super) fn renew(self) -> Result<(), CommandError> {
        let target = self.target.resolve()?;
        let client = &self.target.client;
        client.wait(async { Ok(target.api.renew_instance(&self.service, &self.id).await?) })?;
        target.report("renewed", &self.service, &self.id)
    }

    pub(super) fn deregister(self) -> Result<(), CommandError> {
        let target = self.target.resolve()?;
        let client = &self.target.client;
        client.wait(async { Ok(deregister(&target.api, &self.service, &self.id).await?) })?;
        target.report("deregistered", &self.service, &self.id)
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

/// An instance that exists as long as this command runs.
struct HeldRegistration {
    target: Target,
    request: InstanceRequest,
}

impl HeldRegistration {
    /// Registers the instance, renews it until the process gets a signal, then removes it.
    async fn hold(&self) -> Result<(), CommandError> {
        let failed = |error: String| CommandError::new(FailureKind::Failed, error);
        let signal = |kind| signal(kind).map_err(|error| failed(format!("cannot install a signal handler: {error}")));
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let registration = async { Ok(self.target.api.register(&self.request).await?) };
        let registered = unless_silent(&self.target.api, registration).await?;
        let (Some(lease), Some(ttl)) = (&registered.lease, &registered.ttl) else {
            return Err(failed("the server has not responded with a lease".to_owned()));
        };
        let ttl = parse_duration(ttl).map_err(|error| failed(error.to_string()))?;
        let service = &self.request.service;
        self.target.report("registered", service, &registered.id)?;
        print::note("press Ctrl-C to deregister it");
        tokio::select! {
            () = self.renew(lease, ttl / 3) => {}
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        match deregister(&self.target.api, service, &registered.id).await {
            // It has expired.
            Err(error) if error.is_not_found() => Ok(()),
            removed => Ok(removed?),
        }
    }

    /// Never returns. Failures are reported once, because the instance may exist longer than they last.
    async fn renew(&self, lease: &str, interval: Duration) {
        let renewals = self.target.api.clone().with_timeout(interval);
        let mut is_failing = false;
        loop {
            tokio::time::sleep(if is_failing { RETRY_DELAY } else { interval }).await;
            let renewed = match renewals.renew_lease(lease).await {
                Err(error) if error.is_not_found() => {
                    let registered = self.target.api.register(&self.request).await;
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
