//! `orana instance update`: the weight, the metadata and the switch that an operator gives one instance.

use clap::{ArgGroup, Args};
use orana_api::services::ChangeInstance;

use super::{InstanceArgs, parse_entry, parse_finite};
use crate::discovery::server_service::health;
use crate::failure::CommandError;

#[derive(Args)]
#[command(group = ArgGroup::new("setting").required(true).multiple(true))]
pub(crate) struct UpdateArgs {
    #[command(flatten)]
    instance: InstanceArgs,
    /// Load-balancing weight; a plain HTTP instance has the weight 1 by default
    #[arg(long, group = "setting", value_parser = parse_finite)]
    weight: Option<f64>,
    /// Override a metadata entry; can be repeated
    #[arg(long, group = "setting", value_name = "KEY=VALUE", value_parser = parse_entry)]
    metadata: Vec<(String, String)>,
    /// Whether the instance receives traffic
    #[arg(long, group = "setting", value_name = "true|false")]
    enabled: Option<bool>,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
}

impl UpdateArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let (_, service) = self.instance.find_service()?;
        let InstanceArgs { address, client, .. } = &self.instance;
        let has_metadata = !self.metadata.is_empty();
        let metadata = self.metadata.into_iter().map(|(key, value)| (key, Some(value)));
        let changed = client.send(&ChangeInstance {
            id: service.id,
            address: address.clone(),
            namespace: Some(service.namespace.clone()),
            enabled: self.enabled,
            weight: self.weight,
            metadata: has_metadata.then(|| metadata.collect()),
            reason: self.reason,
            ..ChangeInstance::default()
        })?;
        let result = format!(
            "updated {address} in namespace `{}`: {}",
            changed.namespace,
            health(&changed.process)
        );
        client.report(&changed, &result)
    }
}
