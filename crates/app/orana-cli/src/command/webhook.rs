//! `orana webhook`: the receivers of problems, recoveries and changes.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use orana_api::webhooks::{AddWebhook, ListWebhooks, RemoveWebhook, TestWebhook, WebhookFormat};
use orana_core::Secret;

use crate::args::grammar::one_of;
use crate::args::namespace_args::namespace_id;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;

const FORMATS: [&str; 5] = ["standard", "slack", "dingtalk", "feishu", "wecom"];

/// The arguments of `orana webhook`.
#[derive(Args)]
pub(crate) struct WebhookCommand {
    #[command(subcommand)]
    action: WebhookAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum WebhookAction {
    /// List webhooks (the default)
    List,
    /// Show the latest deliveries of a webhook
    Get(NameArgs),
    /// Create a webhook
    Create(CreateArgs),
    /// Send a test message
    Test(NameArgs),
    /// Delete a webhook
    Delete(NameArgs),
}

#[derive(Args)]
struct NameArgs {
    /// Webhook name
    name: String,
}

#[derive(Args)]
struct CreateArgs {
    /// Webhook name
    name: String,
    /// Request format
    #[arg(long, value_parser = one_of::<WebhookFormat>(&FORMATS))]
    format: WebhookFormat,
    /// URL of the receiver. The variable keeps it out of the shell history
    #[arg(long, env = "ORANA_WEBHOOK_URL", hide_env_values = true)]
    url: String,
    /// File with the signing secret: whsec_… for the standard format, or that of a DingTalk or Feishu robot
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// HTTP proxy through which the members reach the receiver
    #[arg(long, value_name = "URL", env = "ORANA_WEBHOOK_PROXY", hide_env_values = true)]
    proxy: Option<String>,
    /// Send only what concerns this namespace; can be repeated [default: all namespaces and the cluster]
    #[arg(short, long)]
    namespace: Vec<String>,
    /// Also send changes of configs, rules, instances and drains, without their content
    #[arg(long)]
    changes: bool,
}

pub(super) fn read_secret(path: &Path) -> Result<Secret, CommandError> {
    let text = std::fs::read_to_string(path)
        .map_err(|error| CommandError::new(FailureKind::Usage, format!("cannot read `{}`: {error}", path.display())))?;
    Ok(text.trim().into())
}

impl WebhookCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action {
            WebhookAction::List => list(client),
            WebhookAction::Get(NameArgs { name }) => show(client, &name),
            WebhookAction::Create(arguments) => create(client, arguments),
            WebhookAction::Test(NameArgs { name }) => client.report(
                &client.send(&TestWebhook { name })?,
                "the receiver has accepted the test message",
            ),
            WebhookAction::Delete(NameArgs { name }) => {
                let message = format!("deleted the webhook {name}");
                client.report(&client.send(&RemoveWebhook { name })?, &message)
            }
        }
    }
}

fn list(client: &OperatorArgs) -> Result<(), CommandError> {
    let list = client.send(&ListWebhooks {})?;
    let rows = list.webhooks.iter().map(|webhook| {
        let latest = webhook.deliveries.first();
        row([
            &webhook.name,
            &webhook.format.to_string(),
            &webhook.host,
            &webhook.namespaces,
            &webhook.changes.to_string(),
            &latest.map(|delivery| delivery.at),
            &latest.and_then(|delivery| delivery.error.clone()),
        ])
    });
    let headings = [
        "NAME",
        "FORMAT",
        "HOST",
        "NAMESPACES",
        "CHANGES",
        "LAST_ATTEMPT",
        "ERROR",
    ];
    client.print_rows(&list, headings, rows, None)
}

fn show(client: &OperatorArgs, name: &str) -> Result<(), CommandError> {
    let list = client.send(&ListWebhooks {})?;
    let Some(webhook) = list.webhooks.iter().find(|webhook| webhook.name == name) else {
        return Err(CommandError::new(
            FailureKind::NotFound,
            format!("there is no webhook `{name}`"),
        ));
    };
    let rows = webhook
        .deliveries
        .iter()
        .map(|one| row([&one.at, &one.id, &one.notifications, &one.error]));
    client.print_rows(webhook, ["TIME", "ID", "NOTIFICATIONS", "ERROR"], rows, None)
}

fn create(client: &OperatorArgs, arguments: CreateArgs) -> Result<(), CommandError> {
    let message = format!(
        "created the webhook {0}; try it with `orana webhook test {0}`",
        arguments.name
    );
    let namespaces = arguments.namespace.iter().map(|name| namespace_id(client, name));
    let creation = AddWebhook {
        name: arguments.name,
        format: arguments.format,
        url: arguments.url.into(),
        secret: arguments.secret_file.as_deref().map(read_secret).transpose()?,
        proxy: arguments.proxy.map(Secret::from),
        namespaces: namespaces.collect::<Result<_, _>>()?,
        changes: arguments.changes,
    };
    client.report(&client.send(&creation)?, &message)
}
