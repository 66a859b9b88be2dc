//! Finds the definitions of services in the tree, and gives them the names that they have in Nacos.
//!
//! `INTERFACE:VERSION:GROUP:SIDE:APP` is the node `/dubbo/metadata/INTERFACE/VERSION/GROUP/SIDE/APP`, without the
//! parts that are empty.

use orana_core::NamespaceId;
use orana_state::{NodeRef, State};
use serde::Deserialize;

use super::ConfigId;
use super::id::{DUBBO_GROUP, METADATA_ROOT};

/// The number of names in the longest path.
const MAX_DEPTH: usize = 5;

/// The definition of a provider has these fields in `parameters`, that of a consumer at its top.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DefinitionFields {
    version: String,
    group: String,
    parameters: Option<Box<DefinitionFields>>,
}

/// The key of the node with these names below the root, if it is a definition.
fn definition_key(names: &[String], content: &[u8]) -> Option<String> {
    let [interface, middle @ .., side, application] = names else {
        return None;
    };
    if !matches!(side.as_str(), "provider" | "consumer") {
        return None;
    }
    let (version, group) = match middle {
        [] => ("", ""),
        [version, group] => (version.as_str(), group.as_str()),
        // Only the text tells which of the two this is.
        [name] => {
            let mut fields: DefinitionFields = serde_json::from_slice(content).unwrap_or_default();
            let fields = fields.parameters.take().map_or(fields, |parameters| *parameters);
            match (fields.version == *name, fields.group == *name) {
                (true, true) => (name.as_str(), name.as_str()),
                (false, true) => ("", name.as_str()),
                (_, false) => (name.as_str(), ""),
            }
        }
        _ => return None,
    };
    Some(format!("{interface}:{version}:{group}:{side}:{application}"))
}

fn collect(directory: &NodeRef<'_>, names: &mut Vec<String>, found: &mut Vec<ConfigId>) {
    for node in directory.children() {
        names.push(node.name().into_owned());
        let content = node.data().filter(|content| !content.is_empty());
        if let Some(data_id) = content.and_then(|content| definition_key(names, content)) {
            found.push(ConfigId::of_names(&NamespaceId::public(), DUBBO_GROUP, &data_id));
        }
        if names.len() < MAX_DEPTH {
            collect(&node, names, found);
        }
        names.pop();
    }
}

impl ConfigId {
    /// The definitions of services in the namespace `public`, whichever protocol has written them.
    pub fn definitions(state: &State) -> Vec<ConfigId> {
        let mut found = Vec::new();
        if let Some(root) = state.node(METADATA_ROOT) {
            collect(&root, &mut Vec::new(), &mut found);
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_tells_a_version_from_a_group() {
        for (path, content, expected) in [
            ("a.B/provider/app", "{}", Some("a.B:::provider:app")),
            ("a.B/1/g/consumer/app", "{}", Some("a.B:1:g:consumer:app")),
            ("a.B/1/provider/app", "no JSON", Some("a.B:1::provider:app")),
            (
                "a.B/g/provider/app",
                r#"{"parameters":{"group":"g"}}"#,
                Some("a.B::g:provider:app"),
            ),
            ("a.B/g/consumer/app", r#"{"group":"g"}"#, Some("a.B::g:consumer:app")),
            ("app/5f0c", "{}", None),
        ] {
            let names: Vec<String> = path.split('/').map(str::to_owned).collect();
            assert_eq!(
                definition_key(&names, content.as_bytes()).as_deref(),
                expected,
                "{path}"
            );
        }
    }
}
