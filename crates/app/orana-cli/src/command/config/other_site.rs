//! Compares and copies configurations between two servers, usually those of two sites. No link carries them, so the
//! command line reads at one server and writes at the other, each with its own login.

use std::collections::{BTreeMap, BTreeSet};

use orana_api::configs::{ConfigName, GetConfig};
use orana_api::transfers::{
    ComparedConfig, ComparisonState, ExportConfigs, ExportedConfigs, SkipReason, SkippedFile, TransferFile,
};
use orana_api::{ContentBytes, MASK, masked_lines};
use orana_core::NamespaceId;
use orana_wire::nacos::archive::{self, ArchiveFile, ArchiveForm, ArchivedConfig};
use serde::Serialize;

use super::name::{ConfigScope, NameArgs, is_rule_key};
use super::transfer::{failure, print_skipped};
use crate::args::namespace_args::{exact_id, namespace_id};
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::row;

/// The label of the server of the command itself.
const HERE: &str = "here";

/// By group and key.
type Contents = BTreeMap<(String, String), ContentBytes>;

/// The second server of a comparison.
pub(super) struct OtherSite<'a> {
    pub(super) context: &'a str,
    /// Its namespace; by default the one with the same id.
    pub(super) namespace: Option<&'a str>,
}

/// The output of `-o json`.
#[derive(Serialize)]
struct SiteComparison {
    configs: Vec<ComparedConfig>,
    skipped: Vec<SkippedFile>,
}

fn compare(first: &Contents, second: &Contents) -> Vec<ComparedConfig> {
    let names: BTreeSet<_> = first.keys().chain(second.keys()).collect();
    let mut rows = Vec::new();
    for name in names {
        let mut diff = None;
        let state = match (first.get(name), second.get(name)) {
            (Some(one), Some(other)) if one == other => ComparisonState::Same,
            (Some(one), Some(other)) => {
                diff = Some(orana_diff::patch(&one.display(), &other.display(), None));
                ComparisonState::Different
            }
            (Some(_), None) => ComparisonState::OnlyFirst,
            (None, _) => ComparisonState::OnlySecond,
        };
        let (group, data_id) = name.clone();
        rows.push(ComparedConfig {
            group,
            data_id,
            state,
            diff,
        });
    }
    rows.sort_by_key(|row| row.state);
    rows
}

/// `None` if the server has nothing at that place.
fn unless_missing<T>(response: Result<T, CommandError>) -> Result<Option<T>, CommandError> {
    match response {
        Err(CommandError::Message(FailureKind::NotFound, _)) => Ok(None),
        response => response.map(Some),
    }
}

fn to_configs(files: Vec<TransferFile>) -> Result<Vec<ArchivedConfig>, CommandError> {
    let files = files.into_iter().map(|file| ArchiveFile {
        path: file.path,
        data: file.content.into_bytes(),
    });
    Ok(archive::to_configs(files.collect()).map_err(failure)?.configs)
}

/// The files of an export, with all configurations in one group.
pub(super) fn in_group(files: Vec<TransferFile>, group: &str) -> Result<Vec<TransferFile>, CommandError> {
    let mut configs = to_configs(files)?;
    let mut keys = BTreeSet::new();
    for config in &mut configs {
        if !keys.insert(config.data_id.clone()) {
            let data_id = &config.data_id;
            return Err(failure(format_args!(
                "several configurations would get the name `{data_id}` in the group `{group}`"
            )));
        }
        config.group = group.to_owned();
    }
    let mut files = Vec::new();
    for file in archive::to_files(configs, ArchiveForm::New) {
        files.push(TransferFile {
            path: file.path,
            content: file.data.into(),
        });
    }
    Ok(files)
}

/// Fails if an operator has to look at some configurations by hand.
pub(super) fn check_complete(skipped: &[SkippedFile]) -> Result<(), CommandError> {
    let lacking = skipped.iter().filter(|file| file.reason != SkipReason::Generated);
    match lacking.count() {
        0 => Ok(()),
        count => Err(CommandError::new(
            FailureKind::Partial,
            format!("the result is incomplete (skipped: {count})"),
        )),
    }
}

fn read_one(client: &OperatorArgs, name: ConfigName) -> Result<Contents, CommandError> {
    let config = name.clone();
    let Some(stored) = unless_missing(client.send(&GetConfig { config }))? else {
        return Ok(Contents::new());
    };
    if masked_lines(&stored.content.display()).next().is_some() {
        print::note(format_args!(
            "warning: a viewer gets `{MASK}` instead of secrets, so these are not compared"
        ));
    }
    Ok(Contents::from([((name.group, name.data_id), stored.content)]))
}

impl OtherSite<'_> {
    fn connect(
        &self,
        client: &OperatorArgs,
        namespace: &NamespaceId,
    ) -> Result<(OperatorArgs, NamespaceId), CommandError> {
        let other = client.of_context(self.context);
        let namespace = namespace_id(&other, self.namespace.unwrap_or(&exact_id(namespace)))?;
        Ok((other, namespace))
    }

    /// Compares one configuration or rule. Viewers may do that.
    pub(super) fn compare_one(&self, scope: &ConfigScope<'_>, name: &NameArgs) -> Result<(), CommandError> {
        let own = scope.find(name)?;
        let (other, namespace) = self.connect(scope.client, &own.namespace)?;
        let second = read_one(
            &other,
            ConfigName {
                namespace,
                ..own.clone()
            },
        )?;
        let configs = compare(&read_one(scope.client, own)?, &second);
        if configs.is_empty() {
            let message = format!("`{}` exists neither here nor in `{}`", name.key(), self.context);
            return Err(CommandError::new(FailureKind::NotFound, message));
        }
        let skipped = Vec::new();
        self.print(scope.client, &SiteComparison { configs, skipped })
    }

    /// Compares a namespace or a group. It reads them as an export does, which needs operators.
    pub(super) fn compare_all(&self, scope: &ConfigScope<'_>, group: Option<&str>) -> Result<(), CommandError> {
        let namespace = &scope.namespace_or_default()?;
        let (other, other_namespace) = self.connect(scope.client, namespace)?;
        let mut skipped = Vec::new();
        let mut read = |client: &OperatorArgs, namespace: &NamespaceId| -> Result<Contents, CommandError> {
            let request = ExportConfigs {
                namespace: namespace.to_owned(),
                group: group.map(str::to_owned),
                ..ExportConfigs::default()
            };
            let exported: ExportedConfigs = unless_missing(client.send(&request))?.unwrap_or_default();
            skipped.extend(exported.skipped);
            let configs = to_configs(exported.files)?.into_iter();
            Ok(configs
                .map(|one| ((one.group, one.data_id), one.content.into()))
                .collect())
        };
        let mut configs = compare(&read(scope.client, namespace)?, &read(&other, &other_namespace)?);
        if scope.is_rule {
            configs.retain(|config| is_rule_key(&config.data_id));
            skipped.retain(|file| is_rule_key(&file.path));
        }
        // One that a server has left out would seem to exist only at the other.
        let unread: BTreeSet<&str> = skipped.iter().map(|file| file.path.as_str()).collect();
        configs.retain(|config| !unread.contains(&*format!("{}/{}", config.group, config.data_id)));
        let comparison = SiteComparison { configs, skipped };
        self.print(scope.client, &comparison)?;
        print_skipped(&comparison.skipped);
        check_complete(&comparison.skipped)
    }

    fn print(&self, client: &OperatorArgs, comparison: &SiteComparison) -> Result<(), CommandError> {
        let context = self.context;
        let rows = comparison.configs.iter().map(|config| {
            let state = match config.state {
                ComparisonState::OnlyFirst => format!("only {HERE}"),
                ComparisonState::OnlySecond => format!("only in {context}"),
                state => state.to_string(),
            };
            row([&config.group, &config.data_id, &state])
        });
        client.print_rows(comparison, ["GROUP", "DATA_ID", "STATE"], rows, None)?;
        if client.is_structured() {
            return Ok(());
        }
        for ComparedConfig {
            group, data_id, diff, ..
        } in &comparison.configs
        {
            if let Some(diff) = diff {
                print::diff(&format!(
                    "--- {HERE}/{group}/{data_id}\n+++ {context}/{group}/{data_id}\n{diff}"
                ))?;
            }
        }
        Ok(())
    }
}
