//! `orana sites`: the links to other sites.

mod policy;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use orana_api::TimeSpan;
use orana_api::site_drains::{ForgetFollower, SiteFollower};
use orana_api::sites::{AddSite, ListSites, RemoveSite, SiteLink};

use self::policy::SitePolicyCommand;
use crate::args::grammar::parse_duration;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::row;

#[derive(Args)]
pub(crate) struct SiteCommand {
    #[command(subcommand)]
    action: SiteAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum SiteAction {
    /// List the links to other sites, and the sites that subscribe to this one (the default)
    List,
    /// Show the link to a site
    Get {
        /// The name of the other site
        name: String,
    },
    /// Create a link that copies the instances of another site
    Create(Box<LinkArgs>),
    /// Replace the settings of a link; omitted flags return to their defaults
    Update(Box<LinkArgs>),
    /// Delete a link and remove the instances that it copied
    Delete {
        /// The name of the other site
        name: String,
        /// Reason for the audit log
        #[arg(long)]
        reason: Option<String>,
    },
    /// Stop drains from waiting for a subscribing site that no longer exists
    Forget {
        /// The name of the other site
        name: String,
        /// Reason for the audit log
        #[arg(long)]
        reason: Option<String>,
    },
    /// Control when the clients of a service receive instances from other sites
    #[command(visible_alias = "policies")]
    Policy(SitePolicyCommand),
}

#[derive(Args)]
#[command(after_help = "\
Here, --token and --ca refer to the other site. The account and CA for this site come from the current context, or
from --user, ORANA_TOKEN and SSL_CERT_FILE.")]
#[command(mut_arg("token", |token| token
    .help("Token of a reader at the other site. The link stores only a derived key that can read instances")
    .help_heading(None::<&str>)
    .env(None::<&str>)))]
#[command(mut_arg("ca", |ca| ca
    .help("CA certificate of the other site [default: the system CAs of each member]")
    .help_heading(None::<&str>)))]
struct LinkArgs {
    /// The name of the other site, matching its `site` setting
    name: String,
    /// URLs of the other site's members or load balancer, such as https://west:7710
    #[arg(long, required = true, value_delimiter = ',', value_name = "URL,…")]
    url: Vec<String>,
    /// File with the token of the other site
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Copy only this namespace; can be repeated [default: all]
    #[arg(short = 'n', long, value_delimiter = ',', value_name = "NAMESPACE")]
    namespace: Vec<String>,
    /// Copy only the applications and interfaces that match, such as 'shop*'; can be repeated [default: all]
    #[arg(long, value_delimiter = ',', value_name = "PATTERN")]
    service: Vec<String>,
    /// How long to keep copied instances after the other site stops responding [default: 10m]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    keep: Option<Duration>,
    /// Maximum number of instances to copy [default: 200000]
    #[arg(long, value_name = "N")]
    max_instances: Option<usize>,
    /// Allow http:// to a remote host. Anyone on the network path can then read and modify the instances
    #[arg(long)]
    allow_plain_link: bool,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    client: OperatorArgs,
}

impl SiteCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action {
            SiteAction::List => list(client, None),
            SiteAction::Get { name } => list(client, Some(&name)),
            SiteAction::Create(arguments) => save_link(*arguments, LinkChange::Create),
            SiteAction::Update(arguments) => save_link(*arguments, LinkChange::Update),
            SiteAction::Delete { name, reason } => {
                let link = client.send(&RemoveSite { name, reason })?;
                let summary = format!("this site no longer follows `{}`; its copies are removed", link.name);
                client.report(&link, &summary)
            }
            SiteAction::Forget { name, reason } => {
                let forgotten = client.send(&ForgetFollower { name, reason })?;
                let summary = format!("drains no longer wait for `{}`, unless it asks again", forgotten.name);
                client.report(&forgotten, &summary)
            }
            SiteAction::Policy(policy) => policy.run(client),
        }
    }
}

fn read_text(file: &Path) -> Result<String, CommandError> {
    let unreadable = |error| format!("cannot read `{}`: {error}", file.display());
    std::fs::read_to_string(file).map_err(|error| CommandError::new(FailureKind::Usage, unreadable(error)))
}

enum LinkChange {
    Create,
    Update,
}

fn save_link(mut arguments: LinkArgs, change: LinkChange) -> Result<(), CommandError> {
    let server = arguments.client.server_mut();
    let ca = server.take_ca();
    let token = match (server.take_given_token(), &arguments.token_file) {
        (Some(_), Some(_)) => {
            let message = "--token and --token-file both name the token of the other site; omit one of them";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        (None, Some(file)) => Some(read_text(file)?.into()),
        (token, None) => token,
    };
    let links = arguments.client.send(&ListSites {})?.links;
    let exists = links.iter().any(|link| link.name == arguments.name);
    match change {
        LinkChange::Create if exists => {
            let message = format!("a link to `{}` already exists; use `orana site update`", arguments.name);
            return Err(CommandError::new(FailureKind::Failed, message));
        }
        LinkChange::Update if !exists => return Err(CommandError::no_such("site", &arguments.name)),
        LinkChange::Create | LinkChange::Update => {}
    }
    let added = arguments.client.send(&AddSite {
        name: arguments.name,
        urls: arguments.url,
        token: token.map(|token| token.expose().trim().into()),
        ca: ca.as_deref().map(read_text).transpose()?,
        allow_plain: arguments.allow_plain_link,
        namespaces: arguments.namespace,
        services: arguments.service,
        keep: arguments.keep.map(TimeSpan),
        max_instances: arguments.max_instances,
        reason: arguments.reason,
    })?;
    for warning in &added.warnings {
        print::note(format_args!("warning: {warning}"));
    }
    let name = &added.link.name;
    let summary = if added.replaced {
        format!("the link to `{name}` is changed; `orana sites` shows its state")
    } else {
        format!("this site follows `{name}`; `orana sites` shows the state of the link")
    };
    arguments.client.report(&added, &summary)
}

fn list(client: &OperatorArgs, only: Option<&str>) -> Result<(), CommandError> {
    let mut list = client.send(&ListSites {})?;
    if let Some(name) = only {
        list.links.retain(|link| link.name == name);
        list.followers.retain(|follower| follower.name == name);
        let link = list.links.first().ok_or_else(|| CommandError::no_such("site", name))?;
        if client.is_structured() {
            return client.print(link);
        }
    }
    if client.is_structured() {
        return client.print(&list);
    }
    let own = match &list.site {
        Some(name) => format!("this site is `{name}`"),
        None => "this site has no name (`orana server --site NAME` gives it one)".to_owned(),
    };
    if list.links.is_empty() {
        print::text(&format!("{own}, and follows no other site"))?;
        return print_followers(&list.followers);
    }
    print::text(&own)?;
    let headings = [
        "SITE",
        "STATE",
        "LAG",
        "AGE",
        "SERVICES",
        "INSTANCES",
        "LISTED",
        "SKIPPED",
        "EXPIRES_AT",
        "URL",
    ];
    client.print_rows(&list, headings, list.links.iter().map(link_row), None)?;
    for link in &list.links {
        for (what, names) in [("namespaces", &link.namespaces), ("services", &link.services)] {
            if !names.is_empty() {
                print::text(&format!("{}: only the {what} {}", link.name, names.join(", ")))?;
            }
        }
        if let Some(error) = &link.error {
            print::text(&format!("{}: {error}", link.name))?;
        }
    }
    print_followers(&list.followers)
}

fn print_followers(followers: &[SiteFollower]) -> Result<(), CommandError> {
    if followers.is_empty() {
        return Ok(());
    }
    let to_row = |follower: &SiteFollower| {
        let state = if follower.responsive {
            "following"
        } else {
            "no_response"
        };
        row([
            &follower.name,
            &state.to_owned(),
            &follower.last_contact_at,
            &follower.keep.to_string(),
            &follower.account,
        ])
    };
    let rows: Vec<_> = followers.iter().map(to_row).collect();
    print::text("\n")?;
    print::table(&["FOLLOWER", "STATE", "LAST_CONTACT", "KEEP", "ACCOUNT"], &rows)
}

fn link_row(link: &SiteLink) -> [String; 10] {
    row([
        &link.name,
        &link.state.to_string(),
        &link.lag_ms.map(|millis| format!("{millis}ms")),
        &link.age_ms.map(|millis| format!("{}s", millis / 1000)),
        &link.service_count,
        &link.instance_count,
        &link.shown_count,
        &link.skipped_count,
        &link.copies_end_at,
        &link.urls,
    ])
}
