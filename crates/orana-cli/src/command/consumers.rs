//! `orana consumers SERVICE`: lists the consumers of a service.

use clap::Args;
use orana_core::Category;

use crate::failure::CommandError;
use crate::instance::{ServiceInstance, or_dash};
use crate::registry::ServiceArgs;
use crate::server_service::{ListSource, SOURCE_HELP};
use crate::table_cell::utc;

/// The arguments of `orana consumers`.
#[derive(Args)]
#[command(after_help = SOURCE_HELP)]
pub(crate) struct ConsumersCommand {
    #[command(flatten)]
    about: ServiceArgs,
}

impl ConsumersCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let registries = match self.about.find()? {
            ListSource::Server(services) => return services.print_consumers(self.about.json),
            ListSource::Registries(registries) => registries,
        };
        let headings = [
            "ADDRESS",
            "APPLICATION",
            "GROUP",
            "VERSION",
            "PID",
            "RELEASE",
            "STARTED",
        ];
        self.about.list(&registries, Category::Consumers, headings, row)
    }
}

fn row(entry: &ServiceInstance) -> [String; 7] {
    [
        entry.address.clone(),
        or_dash(entry.application.clone()),
        or_dash(entry.group.clone()),
        or_dash(entry.version.clone()),
        or_dash(entry.pid),
        or_dash(entry.release.clone()),
        or_dash(entry.timestamp.map(utc)),
    ]
}
