//! `orana change` and `orana undo`.

use clap::Args;
use hyper::Method;
use orana_api::encode_segment;
use serde_json::{Value, json};

use crate::api_client::{ApiClient, field, items, plain};
use crate::failure::CommandError;
use crate::print;

#[derive(Args)]
#[command(after_help = "\
Examples:
  orana change timeout 2000 --service org.example.Greeter --revert-after 30m
  orana change weight 0 --application shop --address 10.0.0.9
  orana change share 10 --application shop --where revision=1.5
  orana change route region=east --when application=web --service org.example.Greeter --dry-run")]
pub(crate) struct ChangeCommand {
    /// The setting
    #[arg(value_parser = ["timeout", "retries", "balance", "weight", "share", "disable", "access", "tag", "route"])]
    intent: String,
    /// Milliseconds, retries, load balancer, weight, percent, allowed hosts, tag, or the providers of a route
    value: Option<String>,
    #[command(flatten)]
    fields: IntentFields,
    #[command(flatten)]
    client: ApiClient,
}

#[derive(Args, serde::Serialize)]
struct IntentFields {
    /// The service: INTERFACE or INTERFACE:VERSION:GROUP
    #[arg(long, required_unless_present = "application")]
    service: Vec<String>,
    /// All services of this application
    #[arg(long, conflicts_with = "service")]
    application: Option<String>,
    /// The instances at this host or address
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',')]
    address: Vec<String>,
    /// The instances with this parameter
    #[arg(long, value_name = "NAME=VALUE")]
    r#where: Option<String>,
    /// Only this method
    #[arg(long)]
    method: Option<String>,
    /// The consumers to which a route applies
    #[arg(long, value_name = "CONDITION")]
    when: Option<String>,
    /// The hosts that an access list refuses
    #[arg(long, value_name = "HOST,…")]
    deny: Option<String>,
    /// Let calls fail if no provider matches the route or tag
    #[arg(long)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    force: bool,
    /// Remove the setting
    #[arg(long)]
    remove: bool,
    /// Only show the effect on the live instances
    #[arg(long)]
    dry_run: bool,
    /// Undo the change automatically after this time, such as 30m
    #[arg(long, value_name = "TIME")]
    revert_after: Option<String>,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
}

#[derive(Args)]
pub(crate) struct UndoCommand {
    /// The id that `orana change` or `orana audit` has printed
    id: String,
    /// Only show the effect on the live instances
    #[arg(long)]
    dry_run: bool,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    client: ApiClient,
}

fn report(client: &ApiClient, change: &Value) -> Result<(), CommandError> {
    let mut lines: Vec<_> = items(change, "/writes")
        .iter()
        .map(|write| format!("--- {}\n{}", plain(field(write, "/key")), plain(field(write, "/diff"))))
        .collect();
    if !field(change, "/effect").is_null() {
        let [all, remaining, affected, judged, stranded, names] = [
            "instances/of",
            "instances/remain",
            "consumers/affected",
            "consumers/judged",
            "consumers/without_provider",
            "consumers/names",
        ]
        .map(|name| plain(field(change, &format!("/effect/{name}"))));
        lines.push(format!(
            "of {all} instances {remaining} remain; {affected} of {judged} consumers are affected"
        ));
        lines.extend((stranded != "0").then(|| format!("{stranded} consumers would have none: {names}")));
    }
    lines.extend(
        items(change, "/effect/not_judged")
            .iter()
            .map(|part| format!("not judged: {} ({})", field(part, "/count"), plain(field(part, "/why")))),
    );
    lines.push(
        field(change, "/id")
            .as_str()
            .map_or("nothing was written".to_owned(), |id| {
                format!("published; undo it with `orana undo {id}`")
            }),
    );
    items(change, "/warnings")
        .iter()
        .for_each(|warning| print::note(format_args!("warning: {}", plain(warning))));
    client.report(change, &lines.join("\n"))
}

impl ChangeCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let name = match &*self.intent {
            "share" => "percent",
            "disable" => "addresses",
            "access" => "allow",
            "route" => "then",
            other => other,
        };
        let path = crate::api_client::with_query("/v1/changes", &json!({"intent": self.intent, name: self.value}));
        report(
            &self.client,
            &self.client.send(Method::POST, &path, json!(self.fields).to_string())?,
        )
    }
}

impl UndoCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let (path, fields) = (
            format!("/v1/changes/{}/undo", encode_segment(&self.id)),
            json!({"dry_run": self.dry_run, "reason": self.reason}),
        );
        report(
            &self.client,
            &self.client.send(Method::POST, &path, fields.to_string())?,
        )
    }
}
