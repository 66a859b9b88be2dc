//! `orana probe`: tells rollouts and readiness gates how to reach the health endpoints of a service.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use orana_api::probes::{ListProbePolicies, PolicyResult, ProbeSettings, SetProbePolicy};
use orana_core::NamespaceId;

use super::webhook::read_secret;
use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs, note_if_empty};
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;
use crate::terminal::table_cell::row;

/// The arguments of `orana probe`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  orana probe set -n prod --port 8081
  orana probe set order -n prod --path /shop/actuator/health
  orana probe set order -n prod --account token:order --credentials-file actuator.txt")]
pub(crate) struct ProbeCommand {
    #[command(subcommand)]
    action: ProbeAction,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum ProbeAction {
    /// List probe policies (the default)
    List(AllNamespacesArgs),
    /// Set the probe policy of a service or namespace, replacing the previous one, and try it
    Set(SetArgs),
    /// Delete the probe policy of a service or namespace
    Delete(SubjectArgs),
}

#[derive(Args)]
pub(super) struct SubjectArgs {
    /// Application or INTERFACE::, optionally followed by @GROUP [default: the whole namespace]
    pub(super) service: Option<String>,
}

#[derive(Args)]
struct SetArgs {
    #[command(flatten)]
    subject: SubjectArgs,
    /// Port of the endpoints [default: from the registration]
    #[arg(long)]
    port: Option<u16>,
    /// Path of the health endpoint [default: from the registration, usually /actuator/health]
    #[arg(long)]
    path: Option<String>,
    /// Path of the readiness endpoint [default: readiness below the health endpoint]
    #[arg(long, value_name = "PATH")]
    readiness_path: Option<String>,
    /// File with USER:PASSWORD or a bearer token for the endpoints
    #[arg(long, value_name = "FILE", requires_all = ["service", "account"])]
    credentials_file: Option<PathBuf>,
    /// Send the credentials only to instances registered by this user, token:SERVICE_ACCOUNT or '(anonymous)'
    #[arg(long, requires = "credentials_file")]
    account: Option<String>,
}

pub(super) fn describe_subject(service: Option<&str>, namespace: &NamespaceId) -> String {
    match service {
        Some(service) => format!("`{service}` in namespace `{namespace}`"),
        None => format!("all services in namespace `{namespace}`"),
    }
}

/// `consequence` says what follows if the probe tells nothing.
pub(super) fn warn_of_typos(result: &PolicyResult, subject: &str, consequence: &str) {
    if result.is_unknown_service {
        print::note(format_args!(
            "warning: there is no service {subject} yet; check the name with `orana service list`"
        ));
    }
    match &result.probe {
        Some(probe) if probe.is_conclusive() => print::note(format_args!("tried {probe}")),
        Some(probe) => print::note(format_args!(
            "warning: tried {probe}; {consequence} until `orana probe set` has the right port, path, credentials and account"
        )),
        None => {}
    }
}

impl ProbeCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let (service, settings, credentials_file) = match self.action {
            ProbeAction::List(all) => return list(client, all.or(|| self.namespace.or_default(client))?),
            ProbeAction::Delete(subject) => (subject.service, None, None),
            ProbeAction::Set(arguments) => {
                let settings = ProbeSettings {
                    port: arguments.port,
                    path: arguments.path,
                    readiness_path: arguments.readiness_path,
                    account: arguments.account,
                };
                (arguments.subject.service, Some(settings), arguments.credentials_file)
            }
        };
        let request = SetProbePolicy {
            namespace: self.namespace.of_subject(client, service.as_deref())?,
            service,
            settings,
            credentials: credentials_file.as_deref().map(read_secret).transpose()?,
        };
        let result = client.send(&request)?;
        let subject = describe_subject(result.service.as_deref(), &request.namespace);
        if request.settings.is_none() {
            return client.report(&result, &format!("deleted the probe policy of {subject}"));
        }
        warn_of_typos(&result, &subject, "rollouts and gates cannot check this instance");
        client.report(&result, &format!("set the probe policy of {subject}"))
    }
}

fn list(client: &OperatorArgs, namespace: Option<NamespaceId>) -> Result<(), CommandError> {
    let list = client.send(&ListProbePolicies {
        namespace: namespace.clone(),
    })?;
    note_if_empty(list.policies.len(), namespace.as_ref());
    let rows = list.policies.iter().map(|policy| {
        row([
            &policy.namespace,
            &policy.service.as_deref().unwrap_or("(all)").to_owned(),
            &policy.settings.port.map(|port| port.to_string()),
            &policy.settings.path,
            &policy.settings.readiness_path,
            &policy.settings.account,
        ])
    });
    let headings = [
        "NAMESPACE",
        "SERVICE",
        "PORT",
        "PATH",
        "READINESS_PATH",
        "CREDENTIALS_FOR",
    ];
    client.print_rows(&list, headings, rows, None)
}
