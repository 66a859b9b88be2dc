//! `orana group`.

use clap::{Args, Subcommand};
use orana_api::accounts::join_bindings;
use orana_api::sso::{AddGroup, ChangeGroup, ListGroups, RemoveGroup, UserGroup, UserGroupList};
use orana_api::{MAX_PAGE_SIZE, TextList};
use orana_server::normalize_group;

use super::user::BindingArgs;
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::table_cell::row;

#[derive(Args)]
#[command(after_help = "\
`orana auth test-login` prints the groups of a person. Changes also apply to existing sessions.

Examples:
  orana group create oidc:platform --role admin
  orana group create ldap:cn=shop,ou=groups,dc=example,dc=com --binding operator=namespace:test --binding viewer")]
pub(crate) struct GroupCommand {
    #[command(subcommand)]
    action: GroupAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum GroupAction {
    /// List the groups that have role bindings (the default)
    List,
    /// Show a group
    Get(GroupName),
    /// Give role bindings to a group of your identity provider
    Create(GroupArgs),
    /// Change a group's role bindings
    Update(GroupArgs),
    /// Remove a group's role bindings
    Delete(GroupName),
}

#[derive(Args)]
struct GroupName {
    /// Group name: oidc:NAME or ldap:DN
    name: String,
}

#[derive(Args)]
struct GroupArgs {
    #[command(flatten)]
    group: GroupName,
    #[command(flatten)]
    bindings: BindingArgs,
}

impl GroupCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let (verb, group) = match self.action {
            GroupAction::List => {
                let list = search(client, None)?;
                return print_groups(client, &list, &list.groups, list.page.total);
            }
            GroupAction::Get(GroupName { name }) => {
                let name = normalize_group(&name).unwrap_or(name);
                let mut groups = search(client, Some(name.clone()))?.groups;
                groups.retain(|group| group.name == name);
                let group = groups.first().ok_or_else(|| CommandError::no_such("group", &name))?;
                return print_groups(client, group, &groups, groups.len());
            }
            GroupAction::Create(GroupArgs { group, bindings }) => {
                let request = AddGroup {
                    name: group.name,
                    role: bindings.role,
                    scopes: bindings.scope.map(TextList),
                    bindings: bindings.binding,
                    reason: None,
                };
                ("created", client.send(&request)?)
            }
            GroupAction::Update(GroupArgs { group, bindings }) => {
                let request = ChangeGroup {
                    name: group.name,
                    role: bindings.role,
                    scopes: bindings.scope.map(TextList),
                    bindings: bindings.binding,
                    reason: None,
                };
                ("updated", client.send(&request)?)
            }
            GroupAction::Delete(GroupName { name }) => ("deleted", client.send(&RemoveGroup { name, reason: None })?),
        };
        super::user::print_warnings(&group.warnings);
        let bindings = join_bindings(&group.bindings);
        client.report(&group, &format!("{verb} {} ({bindings})", group.name))
    }
}

fn search(client: &OperatorArgs, words: Option<String>) -> Result<UserGroupList, CommandError> {
    client.send(&ListGroups {
        q: words,
        size: Some(MAX_PAGE_SIZE),
        ..ListGroups::default()
    })
}

/// Prints `document`, or a table of the groups.
fn print_groups(
    client: &OperatorArgs,
    document: &impl serde::Serialize,
    groups: &[UserGroup],
    total: usize,
) -> Result<(), CommandError> {
    let rows = groups
        .iter()
        .map(|group| row([&group.name, &join_bindings(&group.bindings)]));
    client.print_rows(document, ["NAME", "BINDINGS"], rows, Some(total))
}
