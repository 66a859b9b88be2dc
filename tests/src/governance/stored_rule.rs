//! Stores rules as documents in the config center, or as URLs in the registry, as consoles did
//! for Dubbo 2.6.

use anyhow::{Result, ensure};
use orana_core::percent;

use super::orders::INTERFACE;
use super::providers::BLUE;
use crate::clients::tree::TreeClient;

/// A stored rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredRule {
    /// The location.
    pub location: RuleStorage,
    /// The content. `None` deletes the rule.
    pub content: Option<String>,
}

/// The location of a rule.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RuleStorage {
    /// A key in the group `dubbo` of the config center.
    Config(String),
    /// `routers` or `configurators` of the service. The content has one URL per line.
    Category(&'static str),
}

impl StoredRule {
    /// The rule that a rule file stores under `key`. The content `deleted` removes it.
    pub fn new(key: &str, content: &str) -> Result<StoredRule> {
        let location = match key {
            "routers" => RuleStorage::Category("routers"),
            "configurators" => RuleStorage::Category("configurators"),
            key => {
                ensure!(
                    key.contains('.'),
                    "`{key}` is neither a key nor a category of the registry"
                );
                let blue = format!("{INTERFACE}:{}:{}", BLUE.1, BLUE.0);
                let key = key.replace("{service}", &format!("{INTERFACE}::"));
                RuleStorage::Config(key.replace("{blue}", &blue))
            }
        };
        let content = (content.trim() != "deleted").then(|| content.to_owned());
        Ok(StoredRule { location, content })
    }

    /// Stores or deletes the rule.
    pub fn store(&self, tree: &TreeClient) -> Result<()> {
        match (&self.location, &self.content) {
            (RuleStorage::Config(key), Some(content)) => tree.put(&config(key), content),
            (RuleStorage::Config(_), None) => self.location.remove(tree),
            (RuleStorage::Category(category), content) => {
                let wanted: Vec<String> = content
                    .iter()
                    .flat_map(|content| content.lines())
                    .filter(|line| !line.trim().is_empty())
                    .map(|line| percent::encode(line.trim()).into_owned())
                    .collect();
                let actual = tree.children(&directory(category))?;
                for gone in actual.iter().filter(|name| !wanted.contains(name)) {
                    tree.delete(&format!("{}/{gone}", directory(category)))?;
                }
                for new in wanted.iter().filter(|name| !actual.contains(name)) {
                    tree.put(&format!("{}/{new}", directory(category)), "")?;
                }
                Ok(())
            }
        }
    }
}

impl RuleStorage {
    /// Removes everything at this location.
    pub fn remove(&self, tree: &TreeClient) -> Result<()> {
        match self {
            RuleStorage::Config(key) => match tree.data(&config(key))? {
                Some(_) => tree.delete(&config(key)),
                None => Ok(()),
            },
            RuleStorage::Category(_) => StoredRule {
                location: self.clone(),
                content: None,
            }
            .store(tree),
        }
    }
}

fn config(key: &str) -> String {
    format!("/dubbo/config/dubbo/{key}")
}

fn directory(category: &str) -> String {
    format!("/dubbo/{INTERFACE}/{category}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_both_colons() {
        let key = |key: &str| match StoredRule::new(key, "x").unwrap().location {
            RuleStorage::Config(key) => key,
            RuleStorage::Category(_) => panic!("a category"),
        };
        assert_eq!(
            key("{service}.configurators"),
            "org.example.orders.OrderService::.configurators"
        );
        assert_eq!(
            key("{blue}.condition-router"),
            "org.example.orders.OrderService:1.0.0:blue.condition-router"
        );
        assert!(StoredRule::new("router", "x").is_err());
    }
}
