//! `orana gate`: readiness gates, which keep a new process out of the instance lists until it is ready.

use clap::{Args, Subcommand};
use orana_api::TimeSpan;
use orana_api::gates::{DeleteGate, Gate, GateSettings, ListGates, SetGate};
use orana_core::NamespaceId;

use super::probe::{SubjectArgs, describe_subject, warn_of_typos};
use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs, note_if_empty};
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::table_cell::row;

/// The arguments of `orana gate`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  orana gate set order -n prod
  orana gate set -n prod --no-probe --delay 20s
  orana gate set legacy -n prod --exempt")]
pub(crate) struct GateCommand {
    #[command(subcommand)]
    action: GateAction,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum GateAction {
    /// List gates and the instances that they hold (the default)
    List(AllNamespacesArgs),
    /// Set the gate of a service or namespace, replacing the previous one
    Set(SetArgs),
    /// Delete the gate of a service or namespace, and release its instances
    Delete(SubjectArgs),
}

#[derive(Args)]
struct SetArgs {
    #[command(flatten)]
    subject: SubjectArgs,
    /// Hold each new instance for the delay, without probing it
    #[arg(long)]
    no_probe: bool,
    /// How long to hold an instance whose readiness is unknown [default: 30s]
    #[arg(long, value_name = "TIME")]
    delay: Option<TimeSpan>,
    /// How long to hold an instance whose probe fails [default: 5m]
    #[arg(long, value_name = "TIME")]
    max_wait: Option<TimeSpan>,
    /// Release instances early to keep this percentage serving, and at least one [default: 25]
    #[arg(long, value_name = "PERCENT")]
    min_serving_percent: Option<u8>,
    /// Exempt the service from the gate of its namespace
    #[arg(long, requires = "service")]
    exempt: bool,
}

impl GateCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action {
            GateAction::List(all) => list(client, all.or(|| self.namespace.or_default(client))?),
            GateAction::Set(arguments) => {
                let namespace = self
                    .namespace
                    .of_subject(client, arguments.subject.service.as_deref())?;
                let request = SetGate {
                    namespace,
                    service: arguments.subject.service,
                    settings: GateSettings {
                        enabled: Some(!arguments.exempt),
                        probe: Some(!arguments.no_probe),
                        delay: arguments.delay,
                        max_wait: arguments.max_wait,
                        min_serving_percent: arguments.min_serving_percent,
                    },
                };
                let result = client.send(&request)?;
                let subject = describe_subject(result.service.as_deref(), &request.namespace);
                warn_of_typos(&result, &subject, "new instances will only wait for the delay");
                client.report(&result, &format!("set the readiness gate of {subject}"))
            }
            GateAction::Delete(subject) => {
                let namespace = self.namespace.of_subject(client, subject.service.as_deref())?;
                let message = format!(
                    "deleted the readiness gate of {}",
                    describe_subject(subject.service.as_deref(), &namespace)
                );
                let service = subject.service;
                client.report(&client.send(&DeleteGate { namespace, service })?, &message)
            }
        }
    }
}

fn describe_probe(gate: &Gate) -> String {
    let settings = &gate.settings;
    match (settings.enabled, settings.probe) {
        (Some(false), _) => "exempt",
        (_, Some(false)) => "none",
        _ => "readiness",
    }
    .to_owned()
}

fn list(client: &OperatorArgs, namespace: Option<NamespaceId>) -> Result<(), CommandError> {
    let list = client.send(&ListGates {
        namespace: namespace.clone(),
    })?;
    note_if_empty(list.gates.len(), namespace.as_ref());
    let rows = list.gates.iter().map(|gate| {
        row([
            &gate.namespace,
            &gate.service.as_deref().unwrap_or("(all)").to_owned(),
            &describe_probe(gate),
            &gate.settings.delay.map(|span| span.to_string()),
            &gate.settings.max_wait.map(|span| span.to_string()),
            &gate.settings.min_serving_percent.map(|percent| format!("{percent}%")),
            &Vec::from_iter(gate.held.iter().map(|held| held.address.clone())),
        ])
    });
    let headings = [
        "NAMESPACE",
        "SERVICE",
        "PROBE",
        "DELAY",
        "MAX_WAIT",
        "MIN_SERVING",
        "HELD",
    ];
    client.print_rows(&list, headings, rows, None)
}
