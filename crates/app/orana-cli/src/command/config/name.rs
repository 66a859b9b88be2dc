//! Finds the configuration or rule that a command line names.

use clap::Args;
use orana_api::MAX_PAGE_SIZE;
use orana_api::configs::{ConfigName, ListConfigs};
use orana_core::NamespaceId;

use crate::args::namespace_args::namespace_id;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};

const DEFAULT_GROUP: &str = "DEFAULT_GROUP";
/// The groups where Dubbo reads rules.
const RULE_GROUP: &str = "dubbo";
const MIGRATION_GROUP: &str = "DUBBO_SERVICEDISCOVERY_MIGRATION";
const RULE_ENDINGS: [&str; 4] = [".configurators", ".condition-router", ".tag-router", ".migration"];

/// Where a command looks for its text.
pub(in crate::command) struct ConfigScope<'a> {
    pub(in crate::command) client: &'a OperatorArgs,
    /// The id that `-n` names.
    pub(in crate::command) namespace: Option<NamespaceId>,
    /// Whether the command is `orana rule`.
    pub(in crate::command) is_rule: bool,
}

#[derive(Args)]
pub(in crate::command) struct NameArgs {
    /// DATA_ID, GROUP/DATA_ID or NAMESPACE/GROUP/DATA_ID
    #[arg(value_name = "DATA_ID")]
    key: String,
    /// Config group [default: DEFAULT_GROUP, or the only group with this data ID; for a rule, Dubbo's group]
    #[arg(short, long)]
    group: Option<String>,
}

pub(super) fn is_rule_key(key: &str) -> bool {
    RULE_ENDINGS.iter().any(|ending| key.ends_with(ending))
}

fn usage(message: String) -> CommandError {
    CommandError::new(FailureKind::Usage, message)
}

/// `groups` are those that have the key. A write that may create a text never guesses its group.
fn choose_group(key: &str, groups: &[String], may_create: bool) -> Result<String, CommandError> {
    match groups {
        _ if groups.is_empty() || groups.iter().any(|group| group == DEFAULT_GROUP) => Ok(DEFAULT_GROUP.to_owned()),
        [only] if !may_create => Ok(only.clone()),
        _ => Err(usage(format!(
            "`{key}` exists in {}; add `--group`",
            groups.join(" and ")
        ))),
    }
}

impl ConfigScope<'_> {
    pub(in crate::command) fn namespace_or_default(&self) -> Result<NamespaceId, CommandError> {
        match &self.namespace {
            Some(id) => Ok(id.clone()),
            None => self.client.as_ref().default_namespace(),
        }
    }

    /// A text that exists, or is deleted.
    pub(in crate::command) fn find(&self, name: &NameArgs) -> Result<ConfigName, CommandError> {
        self.resolve(name, false)
    }

    pub(super) fn find_or_new(&self, name: &NameArgs) -> Result<ConfigName, CommandError> {
        self.resolve(name, true)
    }

    fn resolve(&self, name: &NameArgs, may_create: bool) -> Result<ConfigName, CommandError> {
        let mut parts = name.key.rsplitn(3, '/');
        let key = parts.next().unwrap_or_default().to_owned();
        let group = parts.next().map(str::to_owned);
        let namespace = parts.next().map(|named| namespace_id(self.client, named)).transpose()?;
        for (inline, option) in [
            (group.as_deref(), name.group.as_deref()),
            (namespace.as_deref(), self.namespace.as_deref()),
        ] {
            if let (Some(inline), Some(option)) = (inline, option)
                && inline != option
            {
                return Err(usage(format!("`{}` is not in `{option}`", name.key)));
            }
        }
        let is_rule = is_rule_key(&key);
        if self.is_rule && !is_rule {
            return Err(usage(format!(
                "the data ID of a rule ends with one of {}",
                RULE_ENDINGS.join(", ")
            )));
        }
        let namespace = namespace.map_or_else(|| self.namespace_or_default(), Ok)?;
        let group = match group.or(name.group.clone()) {
            Some(group) => group,
            None if key.ends_with(".migration") => MIGRATION_GROUP.to_owned(),
            None if is_rule => RULE_GROUP.to_owned(),
            None => {
                let mut groups = self.groups_with(&namespace, &key, false)?;
                if groups.is_empty() && !may_create {
                    groups = self.groups_with(&namespace, &key, true)?;
                }
                choose_group(&key, &groups, may_create)?
            }
        };
        Ok(ConfigName {
            namespace,
            group,
            data_id: key,
        })
    }

    fn groups_with(&self, namespace: &NamespaceId, key: &str, are_deleted: bool) -> Result<Vec<String>, CommandError> {
        let list = self.client.send(&ListConfigs {
            namespace: Some(namespace.to_owned()),
            deleted: Some(are_deleted),
            q: Some(key.to_owned()),
            size: Some(MAX_PAGE_SIZE),
            ..ListConfigs::default()
        })?;
        let names = list.configs.into_iter().map(|config| config.name);
        Ok(names
            .filter(|name| name.data_id == key)
            .map(|name| name.group)
            .collect())
    }
}

impl NameArgs {
    pub(super) fn new(key: String, group: Option<String>) -> NameArgs {
        NameArgs { key, group }
    }

    pub(super) fn key(&self) -> &str {
        &self.key
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_only_guessed_if_that_is_safe() {
        for (groups, may_create, expected) in [
            (&[][..], true, Some(DEFAULT_GROUP)),
            (&["SHOP", DEFAULT_GROUP], true, Some(DEFAULT_GROUP)),
            (&["SHOP"], false, Some("SHOP")),
            (&["SHOP"], true, None),
            (&["SHOP", "MALL"], false, None),
        ] {
            let groups: Vec<String> = groups.iter().map(ToString::to_string).collect();
            assert_eq!(
                choose_group("a", &groups, may_create).ok().as_deref(),
                expected,
                "{groups:?}"
            );
        }
    }
}
