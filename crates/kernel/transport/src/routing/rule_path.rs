//! The parameter `namespace` of the paths below `/v1/rules/{data_id}`. A request with it is read as one for
//! `/v1/configs/{namespace}/{group}/{data_id}`, so no operation needs to know about it.

use orana_api::PathValues;
use orana_catalog::ConfigId;

use crate::ApiError;
use crate::error::parse_namespace;

pub(super) const NAMESPACE: &str = "namespace";
const RULES: &str = "/v1/rules/";

/// Whether `path` is the second path of a request for a configuration. `paths` are those of the request.
pub(super) fn is_short_form(paths: &[&str], path: &str) -> bool {
    paths.len() > 1 && path.starts_with(RULES)
}

/// Adds namespace and group of the rule. The key of another configuration is left for the operation to refuse.
pub(super) fn place_rule(values: &mut PathValues, namespace: Option<String>) -> Result<(), ApiError> {
    let (Some(namespace), Some(key)) = (namespace, values.get("data_id")) else {
        return Ok(());
    };
    let parsed = parse_namespace(NAMESPACE, &namespace)?;
    let id = ConfigId::of_rule(&parsed, key).map_err(ApiError::from)?;
    if id.is_rule() {
        values.insert("group".to_owned(), id.group.to_string());
        values.insert(NAMESPACE.to_owned(), namespace);
    }
    Ok(())
}
