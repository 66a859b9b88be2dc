//! `orana rule`: lists the rules of Dubbo applications, and changes them.

use clap::{Args, Subcommand};

use super::change::IntentCommand;
use super::config::{TextAction, TextScope};
use super::operations::rules;
use crate::failure::CommandError;
use crate::namespace_args::NamespaceArgs;
use crate::operator_args::OperatorArgs;

#[derive(Args)]
pub(crate) struct RuleCommand {
    #[command(subcommand)]
    action: Option<RuleAction>,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum RuleAction {
    /// List the rules (the default)
    List {
        /// Only the rules with these words
        words: Option<String>,
    },
    /// Change a time-out, weight, route or other setting, without writing the text of a rule
    Set(Box<IntentCommand>),
    #[command(flatten)]
    Text(Box<TextAction>),
}

impl RuleCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let namespace = self.namespace.resolve(client)?;
        match self.action.unwrap_or(RuleAction::List { words: None }) {
            RuleAction::List { words } => rules(client, namespace, words),
            RuleAction::Set(command) => command.run(client, namespace),
            RuleAction::Text(action) => action.run(&TextScope {
                client,
                namespace,
                is_rule: true,
            }),
        }
    }
}
