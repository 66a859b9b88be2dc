//! Decides what a caller sees of the tree: grants, ACLs, and secrets in names and data.

use std::borrow::Cow;
use std::fmt::Write;

use orana_access::Caller;
use orana_api::MASK;
use orana_api::tree::NodeEncoding;
use orana_catalog::{ConfigId, Exception, Records};
use orana_kernel::masking::{mask_node_name, mask_text, sees_node_secrets};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{NodeRef, Permission, State, path};

/// The whole tree. Pass each node through the functions of this file before it is shown.
pub(crate) fn tree_of(records: &Records) -> &State {
    records.unfiltered_state(Exception::Tree)
}

/// Whether the grants cover the node.
pub(super) fn is_granted(caller: &Caller, path: &str) -> bool {
    caller.sees(PUBLIC_NAMESPACE, path)
}

/// Whether the caller may learn that the node exists. It needs the directories above its own nodes.
pub(super) fn is_visible(caller: &Caller, path: &str) -> bool {
    is_granted(caller, path) || path == "/" || caller.passes_through(path)
}

/// Whether its ACL lets the caller read a node. As on all other routes, only an administrator has more permissions than
/// a ZooKeeper client without a password.
pub(super) fn is_readable(caller: &Caller, node: NodeRef<'_>) -> bool {
    caller.overrides_acls() || node.permits(Permission::Read, &[])
}

/// The configuration or the rule that a node would store.
pub(crate) fn config_at(path: &str) -> Option<ConfigId> {
    ConfigId::of_path(path).filter(|_| path.starts_with("/dubbo/config/"))
}

/// Only a URL can have a secret in the name of a node.
pub(super) fn shown_name(name: &str, sees_secrets: bool) -> Cow<'_, str> {
    let is_url = name.to_ascii_uppercase().contains("%3A%2F%2F");
    if is_url && !sees_secrets {
        mask_node_name(name).into()
    } else {
        name.into()
    }
}

/// The path for the caller; `None` if it could not find the node in the listing of its parent.
pub(crate) fn shown_path(state: &State, path: &str, caller: &Caller) -> Option<String> {
    let is_listed = state
        .node(path::parent(path))
        .is_none_or(|parent| is_readable(caller, parent));
    if !is_listed || !is_granted(caller, path) {
        return None;
    }
    let names = path
        .split('/')
        .map(|name| shown_name(name, sees_node_secrets(caller, path)));
    Some(Vec::from_iter(names).join("/"))
}

/// The path of the node that the caller knows by `shown`. Of several nodes with one masked name, it is the oldest.
pub(super) fn stored_path(state: &State, shown: &str, caller: &Caller) -> Option<String> {
    if sees_node_secrets(caller, shown) || !shown.contains(MASK) {
        return Some(shown.to_owned());
    }
    // Each masked name costs a search of its directory, and only the last name of a path is a URL in practice.
    let (directory, name) = path::split(shown)?;
    let parent = state.node(directory).filter(|parent| is_readable(caller, *parent))?;
    let mut names = parent.children().map(|child| child.name());
    let stored = names.find(|stored| shown_name(stored, false) == name)?;
    Some(format!("{}/{stored}", directory.trim_end_matches('/')))
}

pub(super) fn shown_data(data: &[u8], sees_secrets: bool) -> (String, NodeEncoding) {
    match std::str::from_utf8(data) {
        Ok(text) => (mask_text(text, sees_secrets).into_owned(), NodeEncoding::Text),
        Err(_) if !sees_secrets => (String::new(), NodeEncoding::Redacted),
        Err(_) => {
            let mut digits = String::with_capacity(2 * data.len());
            for byte in data {
                // Writing to a string cannot fail.
                let _ = write!(digits, "{byte:02x}");
            }
            (digits, NodeEncoding::Hex)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_viewer_gets_no_secret_in_a_name_or_in_data() {
        let url = "dubbo%3A%2F%2F10.0.0.1%3A20880%2Fshop%3Ftoken%3Dhunter2";
        assert!(!shown_name(url, false).contains("hunter2"));
        assert_eq!(shown_name(url, true), url);
        assert_eq!(shown_name("alice@shop", false), "alice@shop");
        assert!(!shown_data(b"password: hunter2", false).0.contains("hunter2"));
        assert_eq!(shown_data(b"\xff\x01", false), (String::new(), NodeEncoding::Redacted));
        assert_eq!(shown_data(b"\xff\x01", true), ("ff01".to_owned(), NodeEncoding::Hex));
    }
}
