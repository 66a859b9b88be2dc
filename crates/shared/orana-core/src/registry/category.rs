//! The category of a registered URL, which is also its directory below the interface.

use std::fmt;

/// Matches every value.
pub(super) const ANY: &str = "*";

/// Maximum number of categories that a list selects.
const MAX_SELECTED: usize = 16;

/// The four standard categories of a Dubbo registry.
///
/// A registry also stores and lists URLs of other categories, but does not interpret them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Category {
    /// Providers of the interface.
    Providers,
    /// Consumers of the interface.
    Consumers,
    /// Routing rules, which select providers.
    Routers,
    /// Configurators, which override parameters.
    Configurators,
}

impl Category {
    /// All categories.
    pub const ALL: [Category; 4] = [
        Category::Providers,
        Category::Consumers,
        Category::Routers,
        Category::Configurators,
    ];

    /// The name of the directory and the value of the URL parameter `category`.
    pub fn name(self) -> &'static str {
        match self {
            Category::Providers => "providers",
            Category::Consumers => "consumers",
            Category::Routers => "routers",
            Category::Configurators => "configurators",
        }
    }

    /// The category with this name.
    pub fn from_name(name: &str) -> Option<Category> {
        Category::ALL.into_iter().find(|category| category.name() == name)
    }
}

impl fmt::Display for Category {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Whether the category list `wanted` of a subscription includes `category` (`UrlUtils.isMatchCategory`).
///
/// - An empty list includes only providers.
/// - A list that contains `*` includes everything.
/// - A list that contains `-` includes everything except the items after a `-`, whatever else it names.
/// - Any other list must contain `category` as a substring. Dubbo does not compare whole items.
pub fn category_matches(wanted: &str, category: &str) -> bool {
    if wanted.is_empty() {
        category == Category::Providers.name()
    } else if wanted.contains(ANY) {
        true
    } else if wanted.contains('-') {
        !wanted.contains(&format!("-{category}"))
    } else {
        wanted.contains(category)
    }
}

/// The categories that a subscription with this list reads, without duplicates: the named ones in their
/// order, then all others that [`category_matches`] includes.
pub fn selected_categories(wanted: &str) -> Vec<&str> {
    let names = wanted.split(',').map(str::trim).filter(|name| !name.is_empty());
    let named = names.filter(|name| !name.starts_with('-') && *name != ANY);
    let is_open = wanted.contains(ANY) || wanted.contains('-');
    let others = Category::ALL.into_iter().filter(|_| is_open);
    let others = others.map(|category| -> &str { category.name() });
    let mut selected = Vec::new();
    for name in named.chain(others) {
        if selected.len() < MAX_SELECTED && !selected.contains(&name) && (!is_open || category_matches(wanted, name)) {
            selected.push(name);
        }
    }
    if selected.is_empty() && !is_open {
        selected.push(Category::Providers.name());
    }
    selected
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn categories_are_matched_as_in_dubbo() {
        assert!(category_matches("", "providers") && !category_matches("", "routers"));
        assert!(category_matches("a,*", "routers"));
        assert!(category_matches("-providers", "routers"));
        assert!(!category_matches("-routers,providers", "routers"));
        assert!(
            category_matches("providers", "provider"),
            "a substring of an item matches"
        );
    }

    #[test]
    fn a_list_with_an_exclusion_selects_all_other_categories_in_any_order() {
        let others = ["providers", "consumers", "configurators"];
        assert_eq!(selected_categories("providers,-routers"), others);
        assert_eq!(selected_categories("-routers,providers"), others);
        assert_eq!(
            selected_categories("-consumers"),
            ["providers", "routers", "configurators"]
        );
    }

    #[test]
    fn a_list_without_an_exclusion_selects_its_items() {
        assert_eq!(selected_categories(""), ["providers"]);
        assert_eq!(
            selected_categories("routers,providers, routers"),
            ["routers", "providers"]
        );
        assert_eq!(selected_categories("mine,providers"), ["mine", "providers"]);
        assert_eq!(selected_categories("*"), Category::ALL.map(Category::name));
    }

    #[test]
    fn a_category_is_found_only_by_its_exact_name() {
        for category in Category::ALL {
            assert_eq!(Category::from_name(category.name()), Some(category));
            assert_eq!(category.to_string(), category.name());
        }
        for name in ["", "provider", "Providers", "dynamicconfigurators", "metadata"] {
            assert_eq!(Category::from_name(name), None, "{name}");
        }
    }
}
