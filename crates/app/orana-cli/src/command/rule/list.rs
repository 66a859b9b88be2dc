//! `orana rule list`.

use orana_api::MAX_PAGE_SIZE;
use orana_api::configs::{ConfigSummary, ListRules};
use orana_core::NamespaceId;

use crate::args::namespace_args::note_if_empty;
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::table_cell::row;

pub(super) fn rules(
    client: &OperatorArgs,
    namespace: Option<NamespaceId>,
    words: Option<String>,
) -> Result<(), CommandError> {
    let list = client.send(&ListRules {
        q: words,
        namespace: namespace.clone(),
        size: Some(MAX_PAGE_SIZE),
        ..ListRules::default()
    })?;
    note_if_empty(list.page.total, namespace.as_ref());
    let rows = list.rules.iter().map(|rule| {
        let ConfigSummary { name, current, .. } = &rule.config;
        row([
            &name.data_id,
            &rule.state.to_string(),
            &rule.services,
            &current.version,
            &current.at,
            &current.user,
            &current.client,
            &name.namespace,
        ])
    });
    let headings = [
        "DATA_ID",
        "STATE",
        "SERVICES",
        "VERSION",
        "UPDATED",
        "USER",
        "CLIENT",
        "NAMESPACE",
    ];
    client.print_rows(&list, headings, rows, Some(list.page.total))
}
