//! `orana export --to nacos://HOST`: copies namespaces, configurations and persistent instances to a running Nacos.
//! Applications register their ephemeral instances there by themselves.
//!
//! ```text
//!  survey.rs: both servers ─▶ plan.rs: differences ─▶ policy ─▶ one request for each document
//! ```

mod plan;
mod survey;

use clap::Args;
use futures_util::future::join_all;
use orana_api::accounts::GetSession;
use orana_api::drains::ListDrains;
use orana_api::services::{ListNamespaces, Namespace};
use orana_core::{NamespaceId, ServiceUrl};
use orana_migration::nacos_api::{CONCURRENCY, DocumentId, NacosApi, NacosError};

use self::plan::{DocumentStatus, ExportPlan, PlannedDocument};
use self::survey::ExportSurvey;
use crate::args::namespace_args::namespace_id;
use crate::args::server_args::ServerArgs;
use crate::command::config::{PolicyArg, abort_error};
use crate::discovery::registry::block_on;
use crate::failure::{CommandError, FailureKind};
use crate::migration::nacos::{check_address, connect};
use crate::terminal::confirmation::ConfirmationArgs;
use crate::terminal::print;

const HEADING: &str = "For nacos://HOST";

/// The arguments that only this destination has.
#[derive(Args)]
pub(super) struct NacosExportArgs {
    /// Export only this namespace, by ID or name; can be repeated [default: all]
    #[arg(long, short = 'n', help_heading = HEADING, value_name = "NAMESPACE")]
    namespace: Vec<String>,
    /// What to do when an entry already exists in Nacos with different content [default: abort]
    #[arg(long, help_heading = HEADING, value_enum, ignore_case = true)]
    policy: Option<PolicyArg>,
    /// In the exported namespaces, delete configs and persistent instances that exist only in Nacos
    #[arg(long, help_heading = HEADING)]
    prune: bool,
    /// Also print content diffs
    #[arg(long, help_heading = HEADING)]
    diff: bool,
    #[command(flatten)]
    confirmation: ConfirmationArgs,
}

/// What the export does about a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExportAction {
    Create,
    Overwrite,
    Extend,
    Delete,
    /// Nacos keeps its own content.
    Skip,
    /// The policy forbids the whole export.
    Abort,
    /// Nacos keeps what only it has.
    Stay,
}

impl ExportAction {
    fn name(self) -> &'static str {
        match self {
            ExportAction::Create => "create",
            ExportAction::Overwrite => "overwrite",
            ExportAction::Extend => "extend",
            ExportAction::Delete => "delete",
            ExportAction::Skip => "skip",
            ExportAction::Abort => "conflict",
            ExportAction::Stay => "stays",
        }
    }

    fn is_change(self) -> bool {
        !matches!(self, ExportAction::Skip | ExportAction::Abort | ExportAction::Stay)
    }
}

impl NacosExportArgs {
    /// Fails if one of these arguments is given, for the other destinations.
    pub(super) fn expect_none(&self) -> Result<(), CommandError> {
        if !self.namespace.is_empty() || self.policy.is_some() || self.prune || self.diff {
            let message = "`--namespace`, `--policy`, `--prune` and `--diff` need `--to nacos://HOST`";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        Ok(())
    }

    pub(super) fn run(&self, url: &ServiceUrl, server: &ServerArgs, is_dry_run: bool) -> Result<(), CommandError> {
        check_address(url, "--namespace")?;
        let namespaces = self.select_namespaces(server)?;
        self.check_source(server)?;
        let drained = drained_addresses(server, &namespaces)?;
        if self.prune
            && let Some(address) = drained.first()
        {
            let message = format!(
                "`--prune` would delete the persistent instances that the drain of `{address}` hides; end it first"
            );
            return Err(CommandError::new(FailureKind::Failed, message));
        }
        let nacos = block_on(connect(url))?;
        let survey = server.wait(ExportSurvey::read(server, &nacos, &namespaces))?;
        let lacking = print_warnings(&survey, &drained);
        let plan = ExportPlan::new(survey.own, survey.nacos, &survey.skipped);
        self.print_plan(&plan)?;

        if is_dry_run {
            return print::text("nothing was written");
        }
        let conflicts = plan.count(DocumentStatus::Changed);
        if conflicts > 0 && self.action(DocumentStatus::Changed) == ExportAction::Abort {
            return Err(abort_error(conflicts));
        }
        let others = plan.count(DocumentStatus::OnlyInNacos);
        if self.prune && others > 0 {
            let risk = format!("this deletes {others} configurations and instances in Nacos");
            self.confirmation.ask(&risk)?;
        }
        let missing = lacking + block_on(self.carry_out(&plan, &nacos))?;
        if missing > 0 {
            let message =
                format!("the export is incomplete in {missing} places; correct the causes and run the export again");
            return Err(CommandError::new(FailureKind::Partial, message));
        }
        Ok(())
    }

    /// Says if the server may show this command less than the cluster has.
    fn check_source(&self, server: &ServerArgs) -> Result<(), CommandError> {
        let bindings = server.send(&GetSession { session_token: None })?.bindings;
        if bindings.iter().any(|binding| !binding.scopes.is_empty()) {
            if self.prune {
                let message =
                    "`--prune` needs an account without scopes; it would delete everything outside those scopes";
                return Err(CommandError::new(FailureKind::Forbidden, message));
            }
            print::note("warning: this account has scopes, so the export omits everything outside them");
        }
        // Only a warning, because the loss of quorum is a reason to move back.
        if server.download("/health/writable", |_| Ok(())).is_err() {
            print::note(
                "warning: this member cannot write, so it may lack the latest changes of the others; \
                 `orana status` has the reason",
            );
        }
        Ok(())
    }

    fn select_namespaces(&self, server: &ServerArgs) -> Result<Vec<Namespace>, CommandError> {
        let mut namespaces = server.send(&ListNamespaces { brief: true })?.namespaces;
        let wanted = self.namespace.iter().map(|name| namespace_id(server, name));
        let wanted: Vec<NamespaceId> = wanted.collect::<Result<_, _>>()?;
        namespaces.retain(|namespace| wanted.is_empty() || wanted.contains(&namespace.id));
        Ok(namespaces)
    }

    fn action(&self, status: DocumentStatus) -> ExportAction {
        match (status, self.policy) {
            (DocumentStatus::New, _) => ExportAction::Create,
            (DocumentStatus::Extended, _) => ExportAction::Extend,
            (DocumentStatus::Changed, Some(PolicyArg::Overwrite)) => ExportAction::Overwrite,
            (DocumentStatus::Changed, Some(PolicyArg::Skip)) => ExportAction::Skip,
            (DocumentStatus::Changed, Some(PolicyArg::Abort) | None) => ExportAction::Abort,
            (DocumentStatus::OnlyInNacos, _) if self.prune => ExportAction::Delete,
            (DocumentStatus::OnlyInNacos, _) => ExportAction::Stay,
        }
    }

    fn print_plan(&self, plan: &ExportPlan) -> Result<(), CommandError> {
        for planned in &plan.differences {
            let action = self.action(planned.status).name();
            print::text(&format!("{action:9}  {}", planned.document.id.path()))?;
            if self.diff
                && let Some(replaced) = &planned.replaced
            {
                let before = replaced.describe();
                let after = planned.document.describe();
                print::diff(&orana_diff::patch(&before, &after, Some(["Nacos", "Orana"])))?;
            }
        }
        let others = plan.count(DocumentStatus::OnlyInNacos);
        print::text(&format!(
            "{} new, {} changed, {} the same, {others} only in Nacos",
            plan.count(DocumentStatus::New),
            plan.count(DocumentStatus::Changed) + plan.count(DocumentStatus::Extended),
            plan.same,
        ))?;
        if others > 0 && !self.prune {
            print::note("warning: what only Nacos has takes effect again, also a deleted rule; `--prune` deletes it");
        }
        Ok(())
    }

    /// Returns the number of changes that Nacos has rejected.
    async fn carry_out(&self, plan: &ExportPlan, nacos: &NacosApi) -> Result<usize, CommandError> {
        let changes = plan.differences.iter();
        let changes = changes.filter(|planned| self.action(planned.status).is_change());
        // A namespace must exist before its content.
        let (namespaces, others): (Vec<_>, Vec<_>) =
            changes.partition(|planned| matches!(planned.document.id, DocumentId::Namespace(_)));
        let mut rejected = 0;
        for batch in namespaces.chunks(1).chain(others.chunks(CONCURRENCY)) {
            let outcomes = join_all(batch.iter().map(|planned| apply(planned, nacos))).await;
            for (planned, outcome) in batch.iter().zip(outcomes) {
                match outcome.map_err(CommandError::from) {
                    Ok(()) => {}
                    Err(error @ CommandError::Message(FailureKind::Unreachable, _)) => return Err(error),
                    Err(error) => {
                        rejected += 1;
                        let path = planned.document.id.path();
                        print::note(format_args!("cannot export `{path}`: {}", error.message()));
                    }
                }
            }
        }
        let done = namespaces.len() + others.len() - rejected;
        print::text(&format!("made {done} changes in Nacos"))?;
        Ok(rejected)
    }
}

async fn apply(planned: &PlannedDocument, nacos: &NacosApi) -> Result<(), NacosError> {
    match planned.status {
        DocumentStatus::OnlyInNacos => planned.document.remove(nacos).await,
        status => planned.document.write(nacos, status == DocumentStatus::New).await,
    }
}

/// The drains that concern these namespaces. The lists for Nacos clients lack their instances.
fn drained_addresses(server: &ServerArgs, namespaces: &[Namespace]) -> Result<Vec<String>, CommandError> {
    let mut addresses = Vec::new();
    for namespace in namespaces {
        let request = ListDrains {
            namespace: Some(namespace.id.clone()),
            ..ListDrains::default()
        };
        for drain in server.send(&request)?.drains {
            addresses.push(drain.whole_site.map_or(drain.address, |site| format!("site {site}")));
        }
    }
    addresses.sort_unstable();
    addresses.dedup();
    Ok(addresses)
}

/// Says what Nacos will lack. Returns the number of configurations and drains among that.
fn print_warnings(survey: &ExportSurvey, drained: &[String]) -> usize {
    for id in &survey.skipped {
        print::note(format_args!(
            "warning: `{}` is skipped: Nacos does not allow its name, an ACL protects it, or its content is \
             blank, binary or only in a canary release",
            id.path()
        ));
    }
    for id in &survey.canary {
        print::note(format_args!(
            "warning: the canary release of `{}` is skipped; publish or end it first",
            id.path()
        ));
    }
    for service in &survey.incomplete_services {
        print::note(format_args!(
            "warning: Nacos does not list the disabled instances of `{service}`, so they count as missing there"
        ));
    }
    for address in drained {
        print::note(format_args!(
            "warning: `{address}` is drained, and Nacos has no drains: its persistent instances are skipped, and \
             its applications get calls again when they register there; end the drain first"
        ));
    }
    survey.skipped.len() + survey.canary.len() + drained.len()
}
