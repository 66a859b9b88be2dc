//! Gives a new server the configurations in `load-configs`.

use std::sync::Arc;
use std::time::Duration;

use orana_api::ProblemCode;
use orana_operations::Operations;
use orana_wire::nacos::archive::ArchiveFile;

use super::ServerError;
use crate::config::ServerConfig;
use crate::config_directory::{list_entries, read_namespace_directory};

const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The files of one namespace.
pub(super) struct NamespaceFiles {
    namespace: String,
    files: Vec<ArchiveFile>,
}

/// Reads the directory of the setting, if there is one.
pub(super) fn read_files(config: &ServerConfig) -> Result<Vec<NamespaceFiles>, ServerError> {
    let Some(directory) = &config.load_configs else {
        return Ok(Vec::new());
    };
    let failed = |error: std::io::Error| ServerError::LoadConfigs(error.to_string());
    let mut namespaces = Vec::new();
    for entry in list_entries(directory, directory).map_err(failed)? {
        if entry.path.is_dir() {
            namespaces.push(NamespaceFiles {
                namespace: entry.name,
                files: read_namespace_directory(&entry.path, directory).map_err(failed)?,
            });
        } else {
            tracing::warn!(
                file = entry.name,
                "`load-configs` skips a file; expected NAMESPACE/GROUP/KEY"
            );
        }
    }
    Ok(namespaces)
}

/// Waits for a majority. The members of a cluster can do this at the same time, and the first one writes.
pub(super) async fn load(operations: Arc<Operations>, namespaces: Vec<NamespaceFiles>) -> Result<(), ServerError> {
    for NamespaceFiles { namespace, files } in namespaces {
        let left_out = loop {
            match operations.preload_configs(&namespace, files.clone()).await {
                Ok(left_out) => break left_out,
                Err(error) if matches!(error.code(), ProblemCode::Unavailable | ProblemCode::PreconditionFailed) => {
                    tracing::debug!(%error, namespace, "`load-configs` tries again");
                }
                Err(error) => return Err(ServerError::LoadConfigs(format!("`{namespace}`: {error}"))),
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        };
        for file in left_out {
            tracing::warn!(namespace, file = file.path, reason = %file.reason, "`load-configs` skips a file");
        }
    }
    Ok(())
}

/// For a member of a cluster, which must serve its clients also while it has no majority.
pub(super) async fn load_in_background(operations: Arc<Operations>, namespaces: Vec<NamespaceFiles>) {
    tokio::select! {
        loaded = load(operations.clone(), namespaces) => {
            if let Err(error) = loaded {
                tracing::error!(%error, "the server runs without these configurations");
            }
        }
        () = operations.stopped() => {}
    }
}
