//! `orana migration`: replaces a running Nacos. The leader does the work, so a step goes on if this command is interrupted.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use orana_api::migration::{
    AdvanceMigration, CheckMigration, GetMigration, MigrationCheck, MigrationComparison, MigrationStatus,
    MigrationStep, NacosSource, StartMigration,
};
use orana_core::{NamespaceId, Secret};

use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::confirmation::ConfirmationArgs;
use crate::terminal::print;
use crate::terminal::table_cell::row;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a request is repeated while members restart.
const RETRY_TIME: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(crate) struct MigrationCommand {
    #[command(subcommand)]
    action: Option<MigrationAction>,
    #[command(flatten)]
    client: OperatorArgs,
    #[command(flatten)]
    confirmation: ConfirmationArgs,
}

#[derive(Subcommand)]
enum MigrationAction {
    /// Show the stage, the differences between Nacos and Orana, and where the clients are (the default)
    Status,
    /// List what would move and what would not, without changing anything
    Check(SourceArgs),
    /// Start to mirror Nacos, or replace its nodes and credentials. Nothing is written to Nacos
    Start(SourceArgs),
    /// Also register Orana's instances in Nacos and forward config writes, so that applications can move in any order
    TwoWay,
    /// Reset connections to Nacos in batches, after you have pointed the clients' address at Orana
    Move {
        /// The share of all connections that should be on Orana, such as 10%
        #[arg(value_parser = parse_percent)]
        percent: u8,
        /// The address that clients use. Some, such as Go's, obey only a reset that names it
        #[arg(long, value_name = "HOST:PORT")]
        address: Option<String>,
        /// Go on although Nacos and Orana differ
        #[arg(long)]
        force: bool,
    },
    /// Send all clients back, after you have pointed their address at Nacos, and stop writing to Nacos
    Rollback {
        /// Stop writing to Nacos although clients remain on Orana
        #[arg(long)]
        force: bool,
    },
    /// Stop the mirror, and make Orana the writer of configs
    Finish {
        /// Finish although Nacos still has clients, differs or does not respond
        #[arg(long)]
        force: bool,
    },
    /// Remove the copies of instances from both sides, and forget the credentials of Nacos
    Cleanup {
        /// Go on although Nacos does not respond
        #[arg(long)]
        force: bool,
    },
}

#[derive(Args)]
struct SourceArgs {
    /// Every node of Nacos, as HOST:PORT or https://HOST:PORT; not its load balancer
    #[arg(long, value_delimiter = ',', value_name = "NODE,…")]
    from: Vec<String>,
    /// An administrator of Nacos
    #[arg(long, value_name = "NAME")]
    nacos_user: Option<String>,
    /// The password of that user
    #[arg(long, env = "NACOS_PASSWORD", hide_env_values = true, value_name = "PASSWORD")]
    nacos_password: Option<Secret>,
    /// The setting `token.secret.key` of Nacos, which lets each side accept the other's tokens
    #[arg(long, env = "NACOS_TOKEN_KEY", hide_env_values = true, value_name = "KEY")]
    nacos_token_key: Option<Secret>,
    /// Accept a token key that Nacos has published as a default
    #[arg(long)]
    allow_published_key: bool,
    /// CA certificate of the nodes [default: the system CAs of each member]
    #[arg(long, value_name = "FILE")]
    nacos_ca: Option<PathBuf>,
    /// A namespace that applications use but that was never created in Nacos; can be repeated
    #[arg(short = 'n', long, value_delimiter = ',', value_parser = NamespaceId::parse, value_name = "NAMESPACE")]
    namespace: Vec<NamespaceId>,
}

fn parse_percent(text: &str) -> Result<u8, String> {
    let percent = text.strip_suffix('%').unwrap_or(text).parse().ok();
    percent
        .filter(|percent| (1..=100).contains(percent))
        .ok_or_else(|| "expected 1% to 100%".to_owned())
}

impl SourceArgs {
    /// `None` without `--from`.
    fn into_source(self) -> Result<Option<NacosSource>, CommandError> {
        let read = |file: PathBuf| {
            let unreadable = |error| format!("cannot read `{}`: {error}", file.display());
            std::fs::read_to_string(&file).map_err(|error| CommandError::new(FailureKind::Usage, unreadable(error)))
        };
        let source = NacosSource {
            nodes: self.from,
            username: self.nacos_user,
            password: self.nacos_password,
            token_key: self.nacos_token_key,
            allow_published_key: self.allow_published_key,
            ca: self.nacos_ca.map(read).transpose()?,
            namespaces: self.namespace,
        };
        Ok((!source.nodes.is_empty()).then_some(source))
    }
}

impl MigrationCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let plain = |step, force| AdvanceMigration {
            step,
            percent: 0,
            address: None,
            force,
        };
        let request = match self.action.unwrap_or(MigrationAction::Status) {
            MigrationAction::Status => return print_status(client, &client.send(&GetMigration {})?),
            MigrationAction::Check(source) => {
                let source = source.into_source()?;
                return print_check(client, &client.send(&CheckMigration { source })?);
            }
            MigrationAction::Start(source) => return start(client, source),
            MigrationAction::TwoWay => {
                self.confirmation
                    .ask("Orana will register instances in Nacos, and forward writes to it")?;
                plain(MigrationStep::TwoWay, false)
            }
            MigrationAction::Move {
                percent,
                address,
                force,
            } => AdvanceMigration {
                percent,
                address,
                ..plain(MigrationStep::Move, force)
            },
            MigrationAction::Rollback { force } => plain(MigrationStep::Rollback, force),
            MigrationAction::Finish { force } => {
                self.confirmation
                    .ask("Orana will stop mirroring Nacos, and the migration cannot be rolled back then")?;
                plain(MigrationStep::Finish, force)
            }
            MigrationAction::Cleanup { force } => {
                self.confirmation
                    .ask("consumers on Orana will lose the instances that are registered only in Nacos")?;
                plain(MigrationStep::Cleanup, force)
            }
        };
        client.send(&request)?;
        let status = wait_for(client, |status| status.running.is_none())?;
        match &status.stopped {
            Some(reason) => Err(CommandError::new(
                FailureKind::Failed,
                format!("the step has stopped: {reason}"),
            )),
            None => print_status(client, &status),
        }
    }
}

fn start(client: &OperatorArgs, source: SourceArgs) -> Result<(), CommandError> {
    let missing = || CommandError::new(FailureKind::Usage, "name the nodes of Nacos with `--from`");
    let source = source.into_source()?.ok_or_else(missing)?;
    for warning in client.send(&StartMigration { source })?.warnings {
        print::note(format_args!("warning: {warning}"));
    }
    let has_outcome =
        |status: &MigrationStatus| status.stage.is_none() || status.comparison.is_some() || status.error.is_some();
    print_status(client, &wait_for(client, has_outcome)?)
}

fn wait_for(
    client: &OperatorArgs,
    is_done: impl Fn(&MigrationStatus) -> bool,
) -> Result<MigrationStatus, CommandError> {
    loop {
        std::thread::sleep(POLL_INTERVAL);
        let status = client.send_until(Instant::now() + RETRY_TIME, &GetMigration {})?;
        if is_done(&status) {
            return Ok(status);
        }
    }
}

fn print_check(client: &OperatorArgs, check: &MigrationCheck) -> Result<(), CommandError> {
    if client.is_structured() {
        return client.print(check);
    }
    let product = if check.version.is_empty() {
        "the server".to_owned()
    } else {
        format!("Nacos {}", check.version)
    };
    print::text(&format!(
        "{product} has {} namespaces, {} configs, {} services, {} instances and {} users that can move",
        check.namespaces.len(),
        check.config_count,
        check.service_count,
        check.instance_count,
        check.user_count
    ))?;
    print::text(&match check.connection_count {
        Some(count) => format!("it has {count} connections that Orana can reset"),
        None => "it cannot reset connections, so clients move when they reconnect".to_owned(),
    })?;
    check
        .copies
        .iter()
        .try_for_each(|copy| print::text(&format!("registered by Orana: {copy}")))?;
    check
        .warnings
        .iter()
        .try_for_each(|warning| print::text(&format!("warning: {warning}")))
}

fn print_status(client: &OperatorArgs, status: &MigrationStatus) -> Result<(), CommandError> {
    if client.is_structured() {
        return client.print(status);
    }
    let Some(stage) = status.stage else {
        return print::text("there is no migration");
    };
    print::text(&format!(
        "stage: {}, from {}",
        stage.to_string().replace('_', "-"),
        status.nodes.join(",")
    ))?;
    let running = status.running.as_ref().map(|running| running.step.to_string());
    for (label, text) in [
        ("running", &running),
        ("stopped", &status.stopped),
        ("error", &status.error),
    ] {
        text.iter()
            .try_for_each(|text| print::text(&format!("{label}: {text}")))?;
    }
    status.comparison.as_ref().map_or(Ok(()), print_comparison)
}

fn print_comparison(comparison: &MigrationComparison) -> Result<(), CommandError> {
    print::text(&format!(
        "{} of {} services and {} configs differ; {} instances are on Nacos, and {} on Orana",
        comparison.difference_count,
        comparison.service_count,
        comparison.config_count,
        comparison.instances_on_nacos,
        comparison.instances_on_orana
    ))?;
    let differences = comparison.differences.iter();
    let differences = Vec::from_iter(differences.map(|one| row([&one.subject, &one.since, &one.detail])));
    if !differences.is_empty() {
        print::table(&["SUBJECT", "SINCE", "DIFFERENCE"], &differences)?;
    }
    let connections = comparison.connections.iter().flatten();
    let connections = Vec::from_iter(connections.map(|one| row([&one.application, &one.on_nacos, &one.on_orana])));
    if !connections.is_empty() {
        print::table(&["APPLICATION", "ON_NACOS", "ON_ORANA"], &connections)?;
    }
    Ok(())
}
