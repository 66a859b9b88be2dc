//! Compares the texts of two namespaces.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::ContentBytes;
use orana_api::transfers::{CompareNamespaces, ComparedConfig, ComparisonState, NamespaceComparison};
use orana_catalog::{Config, ConfigId, MAX_CONFIG_BYTES, View, text_of};
use orana_kernel::Blocking;
use orana_kernel::masking::{mask_content, sees_config_secrets};
use orana_transport::{ApiResult, parse_namespace};

use super::selection::{parse_name, visible_ids};
use crate::Configs;
use crate::versions::unified_diff;

/// After this time, the rows have no differences.
const DIFF_TIME: Duration = Duration::from_secs(1);

fn state_of(first: Option<&ContentBytes>, second: Option<&ContentBytes>) -> Option<ComparisonState> {
    match (first, second) {
        (None, None) => None,
        (Some(_), None) => Some(ComparisonState::OnlyFirst),
        (None, Some(_)) => Some(ComparisonState::OnlySecond),
        _ if first == second => Some(ComparisonState::Same),
        _ => Some(ComparisonState::Different),
    }
}

/// Leaves out a name unless the caller may read it in both namespaces. Blocks.
fn compare(view: &View, caller: &Caller, request: &CompareNamespaces) -> ApiResult<Vec<ComparedConfig>> {
    let namespace = parse_namespace("namespace", &request.namespace)?;
    let other = parse_namespace("with", &request.with)?;
    let ids = match &request.config {
        Some(name) => vec![parse_name(&namespace, name)?],
        None => [&namespace, &other]
            .into_iter()
            .flat_map(|namespace| visible_ids(view, namespace, request.group.as_deref()))
            .collect(),
    };
    let names: BTreeSet<_> = ids.into_iter().map(|id| (id.group, id.data_id)).collect();
    let is_readable = |id: &ConfigId| view.shows_content(caller, id);
    let deadline = Instant::now() + DIFF_TIME;
    let mut diff_bytes = 0;
    let mut rows = Vec::new();
    for (group, data_id) in names {
        let first = ConfigId::new(&namespace, &group, &data_id)?;
        let second = ConfigId::new(&other, &group, &data_id)?;
        if !is_readable(&first) || !is_readable(&second) {
            continue;
        }
        let first = view.config(&first)?;
        let second = view.config(&second)?;
        // An account that can write one side could otherwise confirm its guess at a secret on the other.
        let sees_secrets = [&first, &second].map(|config| sees_config_secrets(caller, &config.id));
        let compares_secrets = sees_secrets[0] == sees_secrets[1];
        let compared = |config: &Config| Some(mask_content(&config.version()?.content, compares_secrets));
        let Some(state) = state_of(compared(&first).as_ref(), compared(&second).as_ref()) else {
            continue;
        };
        let mut diff = None;
        let has_room = rows.is_empty() || (Instant::now() < deadline && diff_bytes < MAX_CONFIG_BYTES);
        if state == ComparisonState::Different && has_room {
            let content = unified_diff(
                &text_of(first.version()),
                &text_of(second.version()),
                sees_secrets == [true, true],
            );
            diff_bytes += content.len();
            diff = Some(content);
        }
        rows.push(ComparedConfig {
            group: group.to_string(),
            data_id: first.id.display_data_id(),
            state,
            diff,
        });
    }
    rows.sort_by_key(|row| row.state);
    Ok(rows)
}

impl Configs {
    /// Compares the configurations and rules of two namespaces.
    pub async fn compare_namespaces(
        self: &Arc<Self>,
        caller: &Caller,
        request: CompareNamespaces,
    ) -> ApiResult<NamespaceComparison> {
        for namespace in [&request.namespace, &request.with] {
            if !caller.may_use_namespace(namespace) {
                return Err(caller.reject_foreign(namespace).into());
            }
        }
        self.kernel
            .check_namespaces(caller, std::slice::from_ref(&request.with), &[])
            .await?;
        let view = self.kernel.view(caller).await?;
        self.run_job(caller, move |_, caller| {
            Ok(NamespaceComparison {
                revision: view.revision,
                configs: compare(&view, caller, &request)?,
            })
        })
        .await
    }
}
