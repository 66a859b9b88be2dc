//! The commands that show a text, its versions and its listeners.

use std::cmp::Reverse;
use std::path::PathBuf;

use clap::Args;
use orana_api::configs::{ConfigListener, DiffVersions, GetConfig, GetVersion, ListListeners, ListVersions};
use orana_api::{ContentBytes, MASK, MAX_PAGE_SIZE, masked_lines};

use super::name::{ConfigScope, NameArgs};
use super::other_site::OtherSite;
use super::write::read_text;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::row;

#[derive(Args)]
pub(in crate::command) struct GetArgs {
    #[command(flatten)]
    name: NameArgs,
    /// Version number [default: the current version]
    #[arg(id = "number", value_name = "VERSION")]
    version: Option<u64>,
    /// Print the content of the active canary release
    #[arg(long, conflicts_with = "number")]
    canary: bool,
}

#[derive(Args)]
pub(in crate::command) struct DiffArgs {
    /// DATA_ID, GROUP/DATA_ID or NAMESPACE/GROUP/DATA_ID [default with --with-context: all]
    #[arg(value_name = "DATA_ID", required_unless_present = "with_context")]
    key: Option<String>,
    /// Config group [default: DEFAULT_GROUP, or the only group with this data ID; for a rule, Dubbo's group]
    #[arg(short, long)]
    group: Option<String>,
    /// One version to compare with its predecessor, or an old and a new version [default: the latest]
    #[arg(value_name = "VERSION", num_args = 1..=2)]
    versions: Vec<u64>,
    /// Compare the current content with this file, or - for standard input
    #[arg(short, long, conflicts_with = "versions")]
    file: Option<PathBuf>,
    /// Compare the current content with the server of another context
    #[arg(long, value_name = "NAME", conflicts_with_all = ["versions", "file"])]
    with_context: Option<String>,
    /// Namespace ID or name on that server [default: the same ID]
    #[arg(long, value_name = "NAMESPACE", requires = "with_context")]
    with_namespace: Option<String>,
}

/// A terminal gets no control characters. Anything else gets the exact bytes.
fn print_text(content: &ContentBytes) -> Result<(), CommandError> {
    let text = content.display();
    if let Some((number, _)) = masked_lines(&text).next() {
        print::note(format_args!(
            "warning: line {number} has `{MASK}` instead of a secret, as viewers see it; do not publish this content"
        ));
    }
    if std::io::IsTerminal::is_terminal(&std::io::stdout()) {
        print::text(&text.replace("\r\n", "\n"))
    } else {
        print::bytes(content.as_bytes())
    }
}

impl GetArgs {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let client = scope.client;
        let config = scope.find(&self.name)?;
        if let Some(number) = self.version {
            let version = client.send(&GetVersion { config, number })?;
            if client.is_structured() {
                return client.print(&version);
            }
            return print_text(&version.content);
        }
        let stored = client.send(&GetConfig { config })?;
        match &stored.canary_content {
            _ if client.is_structured() => client.print(&stored),
            Some(content) if self.canary => print_text(&content.as_str().into()),
            None if self.canary => {
                let message = format!("`{}` has no canary release", self.name.key());
                Err(CommandError::new(FailureKind::NotFound, message))
            }
            Some(_) if stored.content.is_empty() => {
                let message = format!(
                    "`{}` has only a canary release; `--canary` shows its content",
                    self.name.key()
                );
                Err(CommandError::new(FailureKind::NotFound, message))
            }
            _ => print_text(&stored.content),
        }
    }
}

impl DiffArgs {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let client = scope.client;
        let has_key = self.key.is_some();
        let name = NameArgs::new(self.key.unwrap_or_default(), self.group.clone());
        if let Some(context) = &self.with_context {
            let namespace = self.with_namespace.as_deref();
            let other = OtherSite { context, namespace };
            return if has_key {
                other.compare_one(scope, &name)
            } else {
                other.compare_all(scope, self.group.as_deref())
            };
        }
        let config = scope.find(&name)?;
        if let Some(file) = &self.file {
            // Unlike a dry run, this also works for a file with errors.
            let content = read_text(file)?;
            let stored = client.send(&GetConfig { config })?;
            let diff = orana_diff::patch(&stored.content.display(), &content.display(), None);
            if client.is_structured() {
                return client.print(&serde_json::json!({"diff": diff}));
            }
            return print::diff(&diff);
        }
        let (with, number) = match self.versions[..] {
            [old, new] => (Some(old), new),
            [only] => (None, only),
            _ => {
                let stored = client.send(&GetConfig { config: config.clone() })?;
                (None, stored.summary.current.version.unwrap_or_default())
            }
        };
        let difference = client.send(&DiffVersions { config, number, with })?;
        if client.is_structured() {
            return client.print(&difference);
        }
        print::diff(&format!(
            "--- version {}\n+++ version {}\n{}",
            difference.with, difference.version, difference.diff
        ))
    }
}

pub(super) fn history(scope: &ConfigScope<'_>, name: &NameArgs) -> Result<(), CommandError> {
    let list = scope.client.send(&ListVersions {
        config: scope.find(name)?,
        size: Some(MAX_PAGE_SIZE),
        ..ListVersions::default()
    })?;
    if list.versions.is_empty() && list.canary_events.is_empty() {
        let message = format!("the history has no version of `{}`", name.key());
        return Err(CommandError::new(FailureKind::NotFound, message));
    }
    let versions = list.versions.iter().map(|version| {
        let cells = row([
            &version.version,
            &version.at,
            &version.action,
            &version.user,
            &version.client,
            &version.id,
            &version.reason,
            &version.change,
        ]);
        (version.at, cells)
    });
    // Canary events show no version and no ID, because neither `rollback` nor `undo` applies to them.
    let canary_events = list.canary_events.iter().map(|event| {
        let cells = row([
            &String::new(),
            &event.at,
            &format!("canary {}", event.kind),
            &event.user,
            &event.client,
            &String::new(),
            &event.reason,
            &event.change,
        ]);
        (Some(event.at), cells)
    });
    let mut timeline: Vec<_> = versions.chain(canary_events).collect();
    timeline.sort_by_key(|(at, _)| Reverse(*at));
    let rows = timeline.into_iter().map(|(_, cells)| cells);
    let total = list.page.total + list.canary_events.len();
    let headings = ["VERSION", "TIME", "ACTION", "USER", "CLIENT", "ID", "REASON", "CHANGE"];
    scope.client.print_rows(&list, headings, rows, Some(total))
}

/// The address by which a canary release selects a listener.
pub(super) fn listener_host(listener: &ConfigListener) -> String {
    let connected = || listener.address.ip().to_canonical().to_string();
    listener.reported_address.clone().unwrap_or_else(connected)
}

pub(super) fn listeners(scope: &ConfigScope<'_>, name: &NameArgs) -> Result<(), CommandError> {
    let config = scope.find(name)?;
    let mut list = scope.client.send(&ListListeners { config })?;
    // The server sorts by connection, which behind a proxy has nothing to do with the address in the table.
    list.listeners.sort_by_cached_key(listener_host);
    if list.incomplete {
        print::note("warning: the list is incomplete, because a member of the cluster is not responding");
    }
    let rows = list.listeners.iter().map(|listener| {
        let state = match (listener.current, listener.canary) {
            (false, _) if listener.rejection.is_some() => "rejected",
            (false, _) => "behind",
            (true, true) => "canary",
            (true, false) => "current",
        };
        row([
            &listener_host(listener),
            &state.to_owned(),
            &listener.protocol.to_string(),
            &listener.application,
            &listener.labels,
        ])
    });
    let headings = ["ADDRESS", "STATE", "PROTOCOL", "APPLICATION", "LABELS"];
    scope.client.print_rows(&list, headings, rows, None)
}
