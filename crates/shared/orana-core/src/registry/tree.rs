//! The tree of Dubbo's ZooKeeper registry: `/ROOT/INTERFACE/CATEGORY/URL` for interfaces and
//! `/services/APPLICATION/INSTANCE` for applications.

use super::category::Category;
use crate::percent;

/// The default root of all interfaces; Dubbo's default `group`.
pub const DEFAULT_ROOT: &str = "/dubbo";

/// The root of the instances of all applications.
const INSTANCES_ROOT: &str = "/services";

/// Maximum number of levels of a root. Limits how many directories a single request can create.
const MAX_ROOT_LEVELS: usize = 8;

/// The path of an interface. `root` is empty for the root of the tree.
pub fn interface_path(root: &str, interface: &str) -> String {
    format!("{root}/{}", percent::encode(interface))
}

/// The path of the directory of one category.
pub fn category_path(root: &str, interface: &str, category: &str) -> String {
    format!("{}/{category}", interface_path(root, interface))
}

/// The interface of a path below `root`. `None` if the path is not below it, or the name is not valid.
pub fn interface_in_path(root: &str, path: &str) -> Option<String> {
    let below = path.strip_prefix(root)?.strip_prefix('/')?;
    let name = below.split('/').next().filter(|name| !name.is_empty())?;
    interface_of_node(name)
}

/// The interface of a child of the root.
pub fn interface_of_node(name: &str) -> Option<String> {
    percent::decode(name).ok().map(Into::into)
}

/// Whether the name of an interface or category can be the name of a node. Escaping does not change dots.
pub fn is_node_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..")
}

/// The category of a directory `/ROOT/INTERFACE/CATEGORY`. `None` for all other paths.
pub fn category_of_directory(path: &str) -> Option<Category> {
    // The server calls this for each write. The parts are too short for the searches of `str`.
    let (interface, name) = path.split_at(path.bytes().rposition(|byte| byte == b'/')?);
    let category = Category::from_name(name.strip_prefix('/')?)?;
    let is_slash = |byte: &u8| *byte == b'/';
    let has_root = interface.bytes().skip(2).any(|byte| is_slash(&byte));
    let levels = interface.bytes().filter(is_slash).count();
    (has_root && levels <= MAX_ROOT_LEVELS + 1 && !interface.ends_with('/')).then_some(category)
}

/// Whether the path is the directory of an application, `/services/APPLICATION`.
pub fn is_application_directory(path: &str) -> bool {
    let application = path
        .strip_prefix(INSTANCES_ROOT)
        .and_then(|rest| rest.strip_prefix('/'));
    application.is_some_and(|application| !application.is_empty() && !application.contains('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interfaces_are_escaped_in_paths() {
        assert_eq!(category_path("/dubbo", "a.B$C", "routers"), "/dubbo/a.B%24C/routers");
        assert_eq!(
            interface_in_path("/dubbo", "/dubbo/a.B%24C/routers/x").as_deref(),
            Some("a.B$C")
        );
        assert_eq!(interface_path("", "a.B"), "/a.B");
        for path in ["/dubbo", "/dubbo/", "/dubbo2/a.B", "/x"] {
            assert_eq!(interface_in_path("/dubbo", path), None, "{path}");
        }
    }

    #[test]
    fn a_directory_of_the_registry_is_known_by_its_path() {
        assert_eq!(category_of_directory("/dubbo/a.B/providers"), Some(Category::Providers));
        assert_eq!(category_of_directory("/a/b/a.B/routers"), Some(Category::Routers));
        for path in [
            "/dubbo/providers",
            "/dubbo//providers",
            "/dubbo/a.B/provider",
            "/dubbo/a.B/providers/x",
            "providers",
            "",
        ] {
            assert_eq!(category_of_directory(path), None, "{path}");
        }
        let with_levels = |levels| format!("{}/a.B/routers", "/r".repeat(levels));
        assert!(category_of_directory(&with_levels(MAX_ROOT_LEVELS)).is_some());
        assert_eq!(category_of_directory(&with_levels(MAX_ROOT_LEVELS + 1)), None);
        assert!(is_application_directory("/services/shop"));
        for path in [
            "/services",
            "/services/",
            "/services/shop/10.0.0.1:20880",
            "/services2/shop",
        ] {
            assert!(!is_application_directory(path), "{path}");
        }
    }
}
