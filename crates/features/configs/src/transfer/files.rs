//! Translates between the files of a request or an answer, and configurations.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use orana_api::message;
use orana_api::transfers::{ExportConfigs, ExportedConfigs, ImportConfigs, SkipReason, SkippedFile, TransferFile};
use orana_catalog::ConfigId;
use orana_core::{NamespaceId, Revision};
use orana_transport::{ApiError, ApiResult, parse_namespace, shorten};
use orana_wire::nacos::archive::{
    self, ArchiveError, ArchiveFile, ArchiveForm, ArchivedConfig, ArchivedDataKey, FileDefect,
};

use super::plan::{IncomingConfig, IncomingContent, TransferInput, UNSET_FORMAT};
use super::selection::{Selection, skipped};
use super::{dump, too_large};

/// The metadata of the new and of the old form.
const METADATA_NAMES: [&str; 2] = [".metadata.yml", ".meta.yml"];
/// What macOS adds to the ZIP file of a folder.
const MACOS_FOLDER: &str = "__MACOSX/";

fn invalid_archive(error: ArchiveError) -> ApiError {
    let reason = match error {
        ArchiveError::TooLarge => return too_large(),
        ArchiveError::Unreadable(reason) => message!(
            ArchiveUnreadable,
            "this is neither a readable ZIP file nor a SQL dump with the table `config_info`: {reason}",
            reason = reason
        ),
        ArchiveError::Metadata(reason) => message!(
            ArchiveMetadata,
            "the file `.metadata.yml` is invalid: {reason}",
            reason = reason
        ),
    };
    ApiError::invalid("archive", reason)
}

/// What an import request brings. Blocks.
pub(super) fn request_to_input(request: ImportConfigs) -> ApiResult<TransferInput> {
    let ImportConfigs { namespace, files, .. } = request;
    let namespace = parse_namespace("namespace", &namespace)?;
    if request.all_namespaces && !namespace.is_public() {
        return Err(ApiError::field("namespace", "must be `public` with `all_namespaces`"));
    }
    match request.archive {
        Some(_) if !files.is_empty() => Err(ApiError::field("archive", "send either `archive` or `files`")),
        Some(encoded) => {
            let bytes = BASE64_STANDARD.decode(encoded);
            let bytes = bytes.map_err(|_| ApiError::field("archive", "expected Base64 without line breaks"))?;
            file_to_input(&bytes, (!request.all_namespaces).then_some(&namespace))
        }
        None if files.len() > archive::MAX_ENTRIES => Err(too_large()),
        None => {
            let files = files.into_iter().map(|file| ArchiveFile {
                path: file.path,
                data: file.content.into_bytes(),
            });
            to_input(&namespace, files.collect())
        }
    }
}

/// Reads a ZIP file or a SQL dump. Without a `target`, a dump keeps its namespaces, and a ZIP file goes to `public`.
pub(super) fn file_to_input(file: &[u8], target: Option<&NamespaceId>) -> ApiResult<TransferInput> {
    if dump::is_dump(file) {
        return dump::to_input(file, target);
    }
    to_input(
        target.unwrap_or(&NamespaceId::public()),
        archive::unzip(file).map_err(invalid_archive)?,
    )
}

/// The folder with its `/`, if it holds the metadata and all other files. Without metadata, it could be a group.
fn wrapping_folder(files: &[ArchiveFile]) -> Option<String> {
    let folder = files.iter().find_map(|file| {
        let (folder, name) = file.path.split_once('/')?;
        METADATA_NAMES.contains(&name).then(|| format!("{folder}/"))
    })?;
    let holds_all = files.iter().all(|file| file.path.starts_with(&folder));
    holds_all.then_some(folder)
}

/// People unpack an export, edit it, and pack the folder instead of its content.
fn without_wrapping(mut files: Vec<ArchiveFile>) -> Vec<ArchiveFile> {
    files.retain(|file| !file.path.starts_with(MACOS_FOLDER));
    if let Some(folder) = wrapping_folder(&files) {
        for file in &mut files {
            file.path.replace_range(..folder.len(), "");
        }
    }
    files
}

/// Such a file is the metadata of an export in the wrong place.
fn is_named_like_metadata(config: &ArchivedConfig) -> bool {
    METADATA_NAMES.contains(&config.data_id.as_str())
}

/// The configurations that these files bring to a namespace.
pub(super) fn to_input(namespace: &NamespaceId, files: Vec<ArchiveFile>) -> ApiResult<TransferInput> {
    let content = archive::to_configs(without_wrapping(files)).map_err(invalid_archive)?;
    let mut input = TransferInput::default();
    let mut defects = content.defects;
    for config in content.configs {
        match ConfigId::new(namespace, &config.group, &config.data_id) {
            Ok(id) if !is_named_like_metadata(&config) => input.configs.push(IncomingConfig {
                id,
                content: IncomingContent::File(config),
            }),
            _ => defects.push((config.path(), FileDefect::Name)),
        }
    }
    if input.configs.is_empty() {
        let reason = message!(
            ArchiveEmpty,
            "no configuration was found; each must be a text file `GROUP/DATA_ID`, with no parent folder above the groups"
        );
        return Err(ApiError::invalid("archive", reason));
    }
    for (path, defect) in defects {
        input.skipped.push(SkippedFile {
            path: shorten(&path),
            reason: match defect {
                FileDefect::Name => SkipReason::Name,
                FileDefect::Binary => SkipReason::Binary,
                FileDefect::Empty => SkipReason::Empty,
                FileDefect::Missing => SkipReason::Missing,
            },
        });
    }
    Ok(input)
}

pub(super) fn export(selection: Selection, request: &ExportConfigs, revision: Revision) -> ApiResult<ExportedConfigs> {
    let mut exported = ExportedConfigs {
        revision,
        skipped: selection.skipped,
        ..ExportedConfigs::default()
    };
    let mut configs = Vec::new();
    for selected in selection.configs {
        let attributes = selected.version.attributes;
        let content = selected.version.content.into_bytes();
        let data_key = Some(selected.version.data_key).filter(|key| !key.is_empty());
        let format = Some(attributes.format).filter(|format| !format.is_empty());
        let config = ArchivedConfig {
            group: selected.id.group.to_string(),
            data_id: selected.id.data_id.to_string(),
            data_key: data_key.map(|key| ArchivedDataKey::new(key, &content)),
            content,
            format: Some(format.unwrap_or_else(|| UNSET_FORMAT.to_owned())),
            application: Some(attributes.application),
            description: Some(attributes.description),
        };
        if !archive::is_portable_path(&config.path()) || is_named_like_metadata(&config) {
            exported.skipped.push(skipped(&selected.id, SkipReason::Name));
        } else {
            exported.configs.push(config.path());
            configs.push(config);
        }
    }
    if request.dry_run {
        return Ok(exported);
    }
    let files = archive::to_files(configs, ArchiveForm::New);
    if request.zip {
        exported.archive = Some(BASE64_STANDARD.encode(archive::zip(&files).map_err(invalid_archive)?));
        return Ok(exported);
    }
    for file in files {
        exported.files.push(TransferFile {
            path: file.path,
            content: file.data.into(),
        });
    }
    Ok(exported)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_strips_a_folder_only_if_it_wraps_the_metadata_and_all_other_files() {
        for (case, paths, expected) in [
            ("not wrapped", ".metadata.yml G/a", ".metadata.yml G/a"),
            ("wrapped", "x/.metadata.yml x/G/a", ".metadata.yml G/a"),
            ("the older layout", "x/.meta.yml x/G/a", ".meta.yml G/a"),
            ("zipped on macOS", "x/.meta.yml x/G/a __MACOSX/x/a", ".meta.yml G/a"),
            ("a group without metadata", "G/a G/b", "G/a G/b"),
            ("a file outside the folder", "x/.meta.yml xy/a", "x/.meta.yml xy/a"),
        ] {
            let files = paths.split(' ').map(|path| ArchiveFile {
                path: path.to_owned(),
                data: Vec::new(),
            });
            let kept = without_wrapping(files.collect()).into_iter().map(|file| file.path);
            assert_eq!(Vec::from_iter(kept).join(" "), expected, "{case}");
        }
    }
}
