//! `/v1/imports/stats`: gives copied nodes and configurations the counters, versions and times of their originals.
//! That passes over ACLs and can hide when something was changed, so it needs an administrator.

use orana_access::Caller;
use orana_api::imports::{ConfigTimes, ImportStats, ImportedStats, NodeStatCopy, RejectedCopy};
use orana_catalog::{CatalogError, ConfigId};
use orana_core::{NamespaceId, Revision};
use orana_member::MemberHandle;
use orana_state::stat_import::{ImportedStat, ImportedTimes, ImportedVersions, StatImport};
use orana_state::{CommandAction, CommandEffect, RejectionReason, State};
use orana_transport::ApiError;

/// The state is locked while one request is applied.
const MAX_STATS: usize = 1000;
const MAX_SOURCE_BYTES: usize = 1000;

pub(crate) async fn import_stats(
    member: &MemberHandle,
    caller: &Caller,
    request: ImportStats,
) -> Result<ImportedStats, ApiError> {
    check(&request)?;
    let mut response = ImportedStats::default();
    let mut names: Vec<String> = request.nodes.iter().map(|node| node.path.clone()).collect();
    let mut stats: Vec<ImportedStat> = request.nodes.iter().map(of_node).collect();
    if !request.configs.is_empty() {
        // Another member may have acknowledged the texts.
        member.catch_up().await?;
        let state = member.clone_state();
        for config in &request.configs {
            let name = format!("/{}/{}/{}", config.namespace, config.group, config.data_id);
            match of_config(&state, config) {
                Ok(None) => {}
                Ok(Some(stat)) => {
                    names.push(name);
                    stats.push(stat);
                }
                Err(error) => response.rejected.push(RejectedCopy {
                    name,
                    reason: error.to_string(),
                }),
            }
        }
    }
    if stats.is_empty() {
        return Ok(response);
    }

    let source = request.source;
    let action = CommandAction::ImportStats(Box::new(StatImport { source, stats }));
    member.wait_for_capacity().await;
    let outcome = member.propose(caller.command(action)).await?;
    let CommandEffect::StatsImported(results) = outcome.result? else {
        return Err(ApiError::internal("the command had another effect than an import"));
    };
    response.zxid = Some(outcome.zxid.0);
    for (name, result) in names.into_iter().zip(results) {
        if let Err(rejection) = result {
            let reason = describe(rejection);
            response.rejected.push(RejectedCopy { name, reason });
        }
    }
    Ok(response)
}

fn check(request: &ImportStats) -> Result<(), ApiError> {
    if request.source.is_empty() || request.source.len() > MAX_SOURCE_BYTES {
        return Err(ApiError::field("source", "expected the address of a registry"));
    }
    if request.nodes.len() + request.configs.len() > MAX_STATS {
        let reason = format!("one request may have {MAX_STATS} nodes and configurations");
        return Err(ApiError::field("nodes", reason));
    }
    // The state also accepts the paths of records.
    if request.nodes.iter().any(|node| !node.path.starts_with('/')) {
        return Err(ApiError::field("nodes", "each path must start with `/`"));
    }
    Ok(())
}

fn of_node(node: &NodeStatCopy) -> ImportedStat {
    let mut stat = ImportedStat {
        path: node.path.as_str().into(),
        counter: Some(node.counter),
        ..ImportedStat::default()
    };
    if let Some(original) = node.original {
        stat.expected = Revision(original.expected_mzxid);
        stat.versions = Some(ImportedVersions {
            data: original.version,
            acl: original.aversion,
        });
        stat.times = Some(ImportedTimes {
            created_at: original.ctime,
            modified_at: original.mtime,
        });
    }
    stat
}

fn of_config(state: &State, config: &ConfigTimes) -> Result<Option<ImportedStat>, CatalogError> {
    let times = ImportedTimes {
        created_at: config.created_at,
        modified_at: config.modified_at,
    };
    let namespace = NamespaceId::parse(&config.namespace)?;
    ConfigId::new(&namespace, &config.group, &config.data_id)?.import_times(state, &config.md5, times)
}

fn describe(rejection: RejectionReason) -> String {
    match rejection {
        RejectionReason::NoNode => "a client has deleted it here during the import".to_owned(),
        RejectionReason::BadVersion => "a client has changed it here during the import".to_owned(),
        RejectionReason::BadArguments => "it belongs to a session or to the server, or a value is invalid".to_owned(),
        other => other.to_string(),
    }
}
