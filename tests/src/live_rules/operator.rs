//! An operator with an ordinary ZooKeeper client that stays connected.

use std::time::Duration;

use anyhow::{Context, Result};
use zookeeper_client::{Acls, Client, CreateMode, Error};

use super::edits::{NodeEdit, RuleEdit, RuleNode};
use crate::interop::dubbo::SERVICE;

/// Edits rules in the tree.
pub struct RuleOperator(Client);

impl RuleOperator {
    /// Connects to the server at `address` and creates the parents of all rules.
    pub async fn connect(address: &str) -> Result<RuleOperator> {
        let connector = Client::connector().with_session_timeout(Duration::from_secs(20));
        let client = connector.connect(address).await;
        let client = client.with_context(|| format!("cannot reach {address}"))?;
        let made = CreateMode::Persistent.with_acls(Acls::anyone_all());
        for above in [
            "/dubbo/config/dubbo".to_owned(),
            directory("routers"),
            directory("configurators"),
        ] {
            client.mkdir(&above, &made).await?;
        }
        Ok(RuleOperator(client))
    }

    /// Applies a change. Returns when the server has acknowledged it.
    pub async fn apply(&self, change: &RuleEdit) -> Result<()> {
        self.edit(&change.location, &change.action)
            .await
            .with_context(|| format!("{}: {}", change.what, change.location.path()))
    }

    /// Edits the node of a rule.
    pub async fn edit(&self, location: &RuleNode, act: &NodeEdit) -> Result<()> {
        let path = location.path();
        match act {
            NodeEdit::Delete => self.0.delete(&path, None).await?,
            NodeEdit::Write(content) => match self.0.set_data(&path, content, None).await {
                Err(Error::NoNode) => {
                    let made = CreateMode::Persistent.with_acls(Acls::anyone_all());
                    self.0.create(&path, content, &made).await?;
                }
                response => drop(response?),
            },
        }
        Ok(())
    }

    /// All existing rules.
    pub async fn list_rules(&self) -> Result<Vec<String>> {
        let mut rules = self.0.list_children("/dubbo/config/dubbo").await?;
        for category in ["routers", "configurators"] {
            rules.extend(self.0.list_children(&directory(category)).await?);
        }
        Ok(rules)
    }
}

fn directory(category: &str) -> String {
    format!("/dubbo/{SERVICE}/{category}")
}
