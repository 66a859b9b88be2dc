//! `orana rule`: lists the rules of Dubbo applications, and changes them.

mod list;
mod set;

use clap::{Args, Subcommand};

use self::list::rules;
use self::set::RuleTemplateCommand;
use super::config::{ConfigScope, ContentAction};
use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs};
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;

#[derive(Args)]
pub(crate) struct RuleCommand {
    #[command(subcommand)]
    action: RuleAction,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum RuleAction {
    /// List the rules (the default)
    List {
        /// Filter by words in the rule
        words: Option<String>,
        #[command(flatten)]
        all: AllNamespacesArgs,
    },
    /// Set a timeout, weight, route or other rule from a template, without writing YAML
    Set(Box<RuleTemplateCommand>),
    #[command(flatten)]
    Text(Box<ContentAction>),
}

impl RuleCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action {
            RuleAction::List { words, all } => rules(client, all.or(|| self.namespace.or_default(client))?, words),
            RuleAction::Set(command) => command.run(client, &self.namespace),
            RuleAction::Text(action) => action.run(&ConfigScope {
                client,
                namespace: self.namespace.resolve(client)?,
                is_rule: true,
            }),
        }
    }
}
