//! `orana instance update`: the weight, the metadata and the switch that an operator gives one instance.

use clap::{ArgGroup, Args};
use orana_api::services::ChangeInstance;

use super::parse_entry;
use crate::failure::{CommandError, FailureKind};
use crate::grammar::parse_address;
use crate::namespace_args::{NamespaceArgs, PUBLIC, namespace_id};
use crate::print;
use crate::server_args::ServerArgs;
use crate::server_service::{ServerServices, health};
use crate::service_name::ServiceName;

#[derive(Args)]
#[command(group = ArgGroup::new("setting").required(true).multiple(true))]
pub(super) struct SetArgs {
    /// The service: its name, or NAME@GROUP@NAMESPACE
    service: ServiceName,
    /// Address of the instance
    #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
    address: String,
    /// Share of the traffic, in the unit of its client: 1 is usual for Nacos, and 100 for the others
    #[arg(long, group = "setting")]
    weight: Option<f64>,
    /// Metadata that override the registered ones; can be repeated
    #[arg(long, group = "setting", value_name = "KEY=VALUE", value_parser = parse_entry)]
    metadata: Vec<(String, String)>,
    /// Whether the instance may take calls
    #[arg(long, group = "setting", value_name = "true|false")]
    enabled: Option<bool>,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    namespace: NamespaceArgs,
}

impl SetArgs {
    pub(super) fn run(self, server: &ServerArgs) -> Result<(), CommandError> {
        let namespace = self.namespace_id(server)?;
        let id = self.service_id(server, &namespace)?;
        let has_metadata = !self.metadata.is_empty();
        let metadata = self.metadata.into_iter().map(|(key, value)| (key, Some(value)));
        let changed = server.send(&ChangeInstance {
            id,
            address: self.address.clone(),
            namespace: Some(namespace),
            enabled: self.enabled,
            weight: self.weight,
            metadata: has_metadata.then(|| metadata.collect()),
            reason: self.reason,
            ..ChangeInstance::default()
        })?;
        if self.json {
            return print::json(&changed);
        }
        print::text(&format!("{} is changed: {}", self.address, health(&changed.process)))
    }

    fn namespace_id(&self, server: &ServerArgs) -> Result<String, CommandError> {
        let inline = self.service.namespace.as_deref();
        let inline = inline.map(|name| namespace_id(server, name)).transpose()?;
        match (inline, self.namespace.resolve(server)?) {
            (Some(inline), Some(option)) if inline != option => {
                let message = format!("the service is in `{inline}`, but `-n` names `{option}`");
                Err(CommandError::new(FailureKind::Usage, message))
            }
            (inline, option) => Ok(inline.or(option).unwrap_or_else(|| PUBLIC.to_owned())),
        }
    }

    /// A change never guesses between the services of several groups.
    fn service_id(&self, server: &ServerArgs, namespace: &str) -> Result<String, CommandError> {
        let found = ServerServices::find(server, &self.service, Some(namespace.to_owned()))?;
        let ids: Vec<&str> = found.services.iter().map(|service| service.id.as_str()).collect();
        match ids[..] {
            [only] => Ok(only.to_owned()),
            [] => {
                let message = format!("`{namespace}` has no service `{}`", self.service.key);
                Err(CommandError::new(FailureKind::NotFound, message))
            }
            _ => {
                let message = format!("several services have this name; name one of {}", ids.join(", "));
                Err(CommandError::new(FailureKind::Usage, message))
            }
        }
    }
}
