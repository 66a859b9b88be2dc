//! `orana config export`: writes configurations into a ZIP file, or into a directory that Git can keep.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use orana_api::transfers::{ExportConfigs, ExportedConfigs, SkipReason, SkippedFile, TransferStatus};
use orana_core::NamespaceId;
use orana_server::read_config_directory;
use orana_wire::nacos::archive::{self, ArchiveFile, ArchiveForm, ArchivedConfig};
use tempfile::NamedTempFile;

use super::transfer::{PolicyArg, SelectionArgs, abort_error, action_of, failure, file_error, print_skipped};
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;
use crate::terminal::{print, progress};

/// The limit of common file systems. A data ID can be longer.
const MAX_FILE_NAME_BYTES: usize = 255;

#[derive(Args)]
pub(super) struct ExportArgs {
    /// ZIP file or directory to write. Other files in the directory are kept
    #[arg(value_name = "FILE.zip|DIR")]
    target: PathBuf,
    #[command(flatten)]
    selection: SelectionArgs,
    /// What to do when a file already exists with different content
    #[arg(long, value_enum, ignore_case = true, default_value_t = PolicyArg::Overwrite)]
    policy: PolicyArg,
    /// Show the plan without changing anything
    #[arg(long)]
    dry_run: bool,
}

/// What an export does to a directory.
struct DirectoryPlan {
    /// The exported configurations by their paths.
    statuses: BTreeMap<String, TransferStatus>,
    /// The written files, and the metadata of these and of the files that stay.
    files: Vec<ArchiveFile>,
}

fn has_too_long_name(path: &str) -> bool {
    path.split('/').any(|name| name.len() > MAX_FILE_NAME_BYTES)
}

fn is_written(status: TransferStatus, policy: PolicyArg) -> bool {
    status == TransferStatus::New || (status == TransferStatus::Changed && policy == PolicyArg::Overwrite)
}

fn plan_directory(present: Vec<ArchivedConfig>, exported: Vec<ArchivedConfig>, policy: PolicyArg) -> DirectoryPlan {
    let mut configs: BTreeMap<_, _> = present.into_iter().map(|config| (config.path(), config)).collect();
    let mut statuses = BTreeMap::new();
    for config in exported {
        let status = match configs.get(&config.path()) {
            None => TransferStatus::New,
            Some(present) if *present == config => TransferStatus::Same,
            Some(_) => TransferStatus::Changed,
        };
        statuses.insert(config.path(), status);
        if is_written(status, policy) {
            configs.insert(config.path(), config);
        }
    }
    // A file that was added by hand gets no metadata, because those would clear its attributes in the next import.
    let described = configs.into_values().filter(|config| config.format.is_some());
    let mut files = archive::to_files(described.collect(), ArchiveForm::New);
    files.retain(|file| {
        let is_metadata = !file.path.contains('/');
        is_metadata
            || statuses
                .get(&file.path)
                .is_some_and(|status| is_written(*status, policy))
    });
    DirectoryPlan { statuses, files }
}

/// A link could lead out of the directory, and a repository can bring links with it.
fn write_inside(directory: &Path, file: &ArchiveFile) -> Result<(), CommandError> {
    let path = directory.join(&file.path);
    let parent = path.parent().unwrap_or(directory);
    if !archive::is_portable_path(&file.path) || path.is_symlink() || (parent != directory && parent.is_symlink()) {
        return Err(file_error(&path, "an export does not write through a link"));
    }
    fs::create_dir_all(parent).map_err(|error| file_error(parent, error))?;
    write_private(&path, &file.data).map_err(|error| file_error(&path, error))
}

/// Only the user can read the file, because it has passwords.
fn write_private(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let mut file = NamedTempFile::new_in(directory.unwrap_or(Path::new(".")))?;
    file.write_all(bytes)?;
    file.persist(path)?;
    Ok(())
}

impl ExportArgs {
    pub(super) fn run(self, client: &OperatorArgs, namespace: NamespaceId) -> Result<(), CommandError> {
        let target = &self.target;
        let mut exported = {
            let _reading = progress::count("reading the configurations", None);
            client.send(&ExportConfigs {
                namespace,
                group: self.selection.whole_group(),
                configs: self.selection.names(),
                zip: true,
                dry_run: false,
            })?
        };
        let is_zip = target.extension().is_some_and(|end| end.eq_ignore_ascii_case("zip"));
        for path in exported
            .configs
            .extract_if(.., |path| !is_zip && has_too_long_name(path))
        {
            let reason = SkipReason::Name;
            exported.skipped.push(SkippedFile { path, reason });
        }
        print_skipped(&exported.skipped);
        let bytes = BASE64_STANDARD.decode(exported.archive.take().unwrap_or_default());
        let bytes = bytes.map_err(failure)?;
        let written = if is_zip {
            if !client.is_structured() {
                print::text(&exported.configs.join("\n"))?;
            }
            if !self.dry_run {
                write_private(target, &bytes).map_err(|error| file_error(target, error))?;
            }
            exported.configs.len()
        } else {
            self.write_directory(client, &exported, &bytes)?
        };
        if self.dry_run {
            client.report(&exported, "nothing was written")?;
        } else {
            let total = exported.configs.len();
            client.report(
                &exported,
                &format!("wrote {written} of {total} to `{}`", target.display()),
            )?;
        }
        if exported.skipped.is_empty() {
            return Ok(());
        }
        let message = format!("the export is incomplete (skipped: {})", exported.skipped.len());
        Err(CommandError::new(FailureKind::Partial, message))
    }

    /// An export deletes nothing, so the next import would bring a deleted configuration back.
    fn print_stale_files(&self, present: &[ArchivedConfig], response: &ExportedConfigs) {
        if !self.selection.names().is_empty() {
            return;
        }
        let group = self.selection.whole_group();
        let skipped = response.skipped.iter().map(|file| &file.path);
        let existing: HashSet<&String> = response.configs.iter().chain(skipped).collect();
        for config in present {
            let path = config.path();
            let is_selected = group.as_ref().is_none_or(|group| *group == config.group);
            if is_selected && !existing.contains(&path) {
                print::note(format_args!(
                    "warning: `{path}` has no configuration on the server; the file stays"
                ));
            }
        }
    }

    /// Returns the number of written configurations.
    fn write_directory(
        &self,
        client: &OperatorArgs,
        response: &ExportedConfigs,
        zipped: &[u8],
    ) -> Result<usize, CommandError> {
        let directory = &self.target;
        // This leaves out each path that is not GROUP/DATA_ID, whatever the server has sent.
        let mut exported = archive::unzip(zipped).and_then(archive::to_configs).map_err(failure)?;
        exported.configs.retain(|config| !has_too_long_name(&config.path()));
        let mut present = Vec::new();
        if directory.exists() {
            let files = read_config_directory(directory).map_err(failure)?;
            present = archive::to_configs(files)
                .map_err(|error| file_error(directory, error))?
                .configs;
        }
        self.print_stale_files(&present, response);
        let plan = plan_directory(present, exported.configs, self.policy);
        let count =
            |wanted: &dyn Fn(TransferStatus) -> bool| plan.statuses.values().filter(|one| wanted(**one)).count();
        let conflicts = count(&|status| status == TransferStatus::Changed);
        let aborts = self.policy == PolicyArg::Abort && conflicts > 0;
        if !client.is_structured() {
            let rows = plan.statuses.iter().map(|(path, &status)| {
                let action = action_of(status, !aborts && is_written(status, self.policy), self.policy);
                row([path, &status.to_string(), &action.to_owned()])
            });
            print::table(&["FILE", "STATUS", "ACTION"], &rows.collect::<Vec<_>>())?;
        }
        if self.dry_run {
            return Ok(0);
        }
        if aborts {
            return Err(abort_error(conflicts));
        }
        let writing = progress::count("writing", Some(plan.files.len() as u64));
        for file in &plan.files {
            write_inside(directory, file)?;
            writing.inc(1);
        }
        Ok(count(&|status| is_written(status, self.policy)))
    }
}
