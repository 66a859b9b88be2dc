//! Gives a new server the configurations in `load-configs`.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use orana_api::ProblemCode;
use orana_catalog::DEFAULT_GROUP;
use orana_configs::{
    ConfigPreload, Configs, list_entries, read_flat_directory, read_import_file, read_namespace_directory,
};
use orana_core::NamespaceId;
use orana_kernel::SystemCaller;
use orana_transport::ApiResult;

use super::ServerError;
use crate::config::ServerConfig;

const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Reads and parses everything that the setting names, so that a malformed file stops the start before any write.
pub(super) fn read_files(config: &ServerConfig) -> Result<Vec<ConfigPreload>, ServerError> {
    match &config.load_configs {
        Some(source) => read_source(source).map_err(|error| ServerError::LoadConfigs(error.to_string())),
        None => Ok(Vec::new()),
    }
}

fn read_source(source: &Path) -> io::Result<Vec<ConfigPreload>> {
    if !source.is_dir() {
        let parsed = ConfigPreload::from_file(&read_import_file(source)?);
        return Ok(vec![report(source, parsed)?]);
    }
    let entries = list_entries(source, source)?;
    if !entries.iter().any(|entry| entry.path.is_dir()) {
        return read_flat(source).map(Vec::from_iter);
    }
    let mut preloads = Vec::new();
    for entry in entries {
        if entry.path.is_dir() {
            let files = read_namespace_directory(&entry.path, source)?;
            preloads.push(report(
                &entry.path,
                ConfigPreload::from_directory(&NamespaceId::from_stored(&entry.name), files),
            )?);
        } else {
            tracing::warn!(
                file = entry.name,
                "`load-configs` skips a file; expected NAMESPACE/GROUP/DATA_ID"
            );
        }
    }
    Ok(preloads)
}

/// A flat directory goes where a client with default settings looks. `None` if it is empty, like a new volume.
fn read_flat(directory: &Path) -> io::Result<Option<ConfigPreload>> {
    let files = read_flat_directory(directory, DEFAULT_GROUP)?;
    if files.is_empty() {
        return Ok(None);
    }
    if files
        .iter()
        .any(|file| file.path.ends_with(".sql") || file.path.ends_with(".zip"))
    {
        return Err(io::Error::other(format!(
            "`{}` contains a SQL or ZIP file; name that file instead of its directory",
            directory.display()
        )));
    }
    report(directory, ConfigPreload::from_directory(&NamespaceId::public(), files)).map(Some)
}

/// Adds the path to an error, or logs what is left out.
fn report(source: &Path, parsed: ApiResult<ConfigPreload>) -> io::Result<ConfigPreload> {
    let source = source.display();
    let preload = parsed.map_err(|error| io::Error::other(format!("`{source}`: {error}")))?;
    for file in preload.skipped() {
        tracing::warn!(%source, file = file.path, reason = %file.reason, "`load-configs` skips a file");
    }
    Ok(preload)
}

/// Waits for a quorum. The members of a cluster can do this at the same time, and the first one writes.
pub(super) async fn load(
    configs: Arc<Configs>,
    system: SystemCaller,
    preloads: Vec<ConfigPreload>,
) -> Result<(), ServerError> {
    for preload in preloads {
        while let Err(error) = configs.preload_configs(&system, &preload).await {
            if !matches!(error.code(), ProblemCode::Unavailable | ProblemCode::PreconditionFailed) {
                return Err(ServerError::LoadConfigs(error.to_string()));
            }
            tracing::debug!(%error, "`load-configs` tries again");
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
    Ok(())
}

/// For a member of a cluster, which must serve its clients also while it has no quorum.
pub(super) async fn load_in_background(configs: Arc<Configs>, system: SystemCaller, preloads: Vec<ConfigPreload>) {
    if let Err(error) = load(configs, system, preloads).await {
        tracing::error!(%error, "the server runs without these configurations");
    }
}
