//! `orana instance`: the instances of any service, whichever protocol registered them.

mod list;
mod registration;
mod suspects;
mod update;
mod wait;
mod watch;

use clap::{Args, Subcommand};
use orana_api::services::Service;

use self::watch::WatchCommand;
use crate::args::grammar::parse_address;
use crate::args::namespace_args::NamespaceArgs;
use crate::args::operator_args::OperatorArgs;
use crate::args::service_name::ServiceName;
use crate::discovery::server_service::ServerServices;
use crate::failure::{CommandError, FailureKind};

/// The verbs of `orana instance`.
#[derive(Subcommand)]
pub(crate) enum InstanceCommand {
    /// List instances (the default)
    List(list::ListArgs),
    /// Show an instance with its metadata
    Get(InstanceArgs),
    /// Print changes to the serving instances of a service until interrupted
    Watch(WatchCommand),
    /// Wait until an instance is serving and its consumers know it
    Wait(wait::WaitArgs),
    /// Change the weight or metadata of an instance, or enable or disable it
    Update(update::UpdateArgs),
    /// Register an instance over HTTP and keep it alive until interrupted
    Register(registration::RegisterArgs),
    /// Send one heartbeat for an instance that was registered over HTTP
    Renew(registration::RegistrationArgs),
    /// Remove an instance that was registered over HTTP
    Deregister(registration::RegistrationArgs),
    /// Remove the suspect instances that self-preservation keeps listed
    Evict(suspects::EvictArgs),
}

impl InstanceCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            InstanceCommand::List(arguments) => arguments.run(),
            InstanceCommand::Get(arguments) => list::get(&arguments),
            InstanceCommand::Watch(arguments) => arguments.run(),
            InstanceCommand::Wait(arguments) => arguments.run(),
            InstanceCommand::Update(arguments) => arguments.run(),
            InstanceCommand::Register(arguments) => arguments.run(),
            InstanceCommand::Renew(arguments) => arguments.renew(),
            InstanceCommand::Deregister(arguments) => arguments.deregister(),
            InstanceCommand::Evict(arguments) => arguments.run(),
        }
    }
}

/// Names one instance.
#[derive(Args)]
pub(crate) struct InstanceArgs {
    /// Service name, ID, or [GROUP/]INTERFACE[:VERSION]
    service: ServiceName,
    /// Address of the instance
    #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
    address: String,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

impl InstanceArgs {
    /// The search result and its only service. Never guesses between the services of several groups.
    fn find_service(&self) -> Result<(ServerServices<'_>, Service), CommandError> {
        let namespace = self.namespace.of_service(&self.client, &self.service)?;
        let found = ServerServices::find(self.client.as_ref(), &self.service, Some(namespace))?;
        let service = match found.services.as_slice() {
            [only] => only.clone(),
            [] => return Err(found.not_found("instances")),
            several => {
                let ids: Vec<&str> = several.iter().map(|service| service.id.as_str()).collect();
                let message = format!("several services have this name; use one of {}", ids.join(", "));
                return Err(CommandError::new(FailureKind::Usage, message));
            }
        };
        Ok((found, service))
    }
}

/// JSON has no NaN or infinity, so the request would silently lose such a number.
pub(super) fn parse_finite(text: &str) -> Result<f64, &'static str> {
    let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
    number.ok_or("expected a number")
}

fn parse_entry(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}
