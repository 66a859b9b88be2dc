//! `orana providers SERVICE`: lists the providers of a service.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use orana_core::Category;

use crate::failure::CommandError;
use crate::instance::{ServiceInstance, or_dash};
use crate::registry::ServiceArgs;
use crate::server_service::{ListSource, SOURCE_HELP};
use crate::table_cell::utc;

/// The arguments of `orana providers`.
#[derive(Args)]
#[command(after_help = SOURCE_HELP)]
pub(crate) struct ProvidersCommand {
    #[command(flatten)]
    about: ServiceArgs,
}

impl ProvidersCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let registries = match self.about.find()? {
            ListSource::Server(services) => return services.print_providers(self.about.json),
            ListSource::Registries(registries) => registries,
        };
        let headings = [
            "ADDRESS",
            "APPLICATION",
            "GROUP",
            "VERSION",
            "WEIGHT",
            "ENABLED",
            "RELEASE",
            "REGISTERED",
            "STARTED",
        ];
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.about
            .list(&registries, Category::Providers, headings, |entry| row(entry, now))
    }
}

fn row(entry: &ServiceInstance, now: Duration) -> [String; 9] {
    let started = or_dash(entry.timestamp.map(utc));
    // No session removes a static entry, so its age shows whether it is left over.
    let now = i64::try_from(now.as_millis()).unwrap_or(i64::MAX);
    let age = entry.timestamp.map(|started| now.saturating_sub(started) / 86_400_000);
    [
        entry.address.clone(),
        or_dash(entry.application.clone()),
        or_dash(entry.group.clone()),
        or_dash(entry.version.clone()),
        entry.weight.to_string(),
        match (entry.enabled, entry.is_overridden) {
            (true, _) => "yes",
            (false, true) => "no (override)",
            (false, false) => "no",
        }
        .to_owned(),
        or_dash(entry.release.clone()),
        entry.registered.to_owned(),
        match (entry.dynamic, age) {
            (true, _) => started,
            (false, Some(days)) => format!("{started} (static, {days} days old)"),
            (false, None) => format!("{started} (static)"),
        },
    ]
}
