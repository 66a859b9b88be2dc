//! The definition of the whole command line, with its help in groups.

#[cfg(test)]
mod quoted_commands;
#[cfg(test)]
mod tests;

use std::ffi::OsString;

use clap::builder::Styles;
use clap::{Arg, Args, Command, CommandFactory, FromArgMatches, Parser};

use crate::args::namespace_args::ClusterWideArgs;
use crate::args::operator_args::OperatorArgs;
use crate::command::{CliCommand, GROUPS};
use crate::failure::EXIT_CODES;

/// The verb that a noun on its own stands for.
const DEFAULT_VERB: &str = "list";

/// Words that are never taken for a search term in place of a verb.
const RESERVED_VERBS: [&str; 6] = ["get", "create", "update", "delete", "watch", "help"];

const SERVER_HELP: &str = "\
Most commands have the form `orana NOUN VERB [NAME]`. A noun can be singular or plural, and on its own it means `list`.
Use -n to select a namespace, -A for all namespaces, and -o json|yaml|wide to choose the output format.
The server comes from --server, ORANA_SERVER or the current context, and defaults to 127.0.0.1:7710.
Run `orana help COMMAND` for details, or `orana demo` to try things out.";

/// Service registry and config center for Dubbo, Nacos, Eureka and ZooKeeper clients
#[derive(Parser)]
#[command(name = "orana", version)]
struct CommandLine {
    #[command(subcommand)]
    command: CliCommand,
}

/// The command of this process. Exits with code 2 for an invalid command line, and with 0 after `--help`.
pub(crate) fn parse() -> CliCommand {
    let root = definition();
    let arguments = normalize(&root, std::env::args_os());
    let mut matches = root.get_matches_from(arguments);
    match CommandLine::from_arg_matches_mut(&mut matches) {
        Ok(line) => line.command,
        Err(error) => error.exit(),
    }
}

/// All commands with their arguments.
pub(crate) fn definition() -> Command {
    let root = CommandLine::command();
    // clap has no headings for subcommands.
    let commands = grouped_commands(&root);
    let template = format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{commands}{SERVER_HELP}\n\n{EXIT_CODES}");
    root.help_template(template)
}

fn grouped_commands(root: &Command) -> String {
    let styles = Styles::default();
    let header = styles.get_header();
    let literal = styles.get_literal();
    let names = root.get_subcommands().map(Command::get_name);
    let width = names.map(str::len).max().unwrap_or_default();
    // clap keeps the order of the variants.
    let mut commands = root.get_subcommands();
    let mut text = String::new();
    for (heading, variants) in GROUPS {
        text.push_str(&format!("{header}{heading}:{header:#}\n"));
        for command in commands.by_ref().take(variants.len()) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            text.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
        text.push('\n');
    }
    text
}

/// Rewrites a command line to `orana NOUN VERB [flags]`: adds `list` to a bare noun, and moves common flags behind
/// the verb, so that an alias such as `orana --context test` works while each verb declares only the flags it uses.
fn normalize(root: &Command, arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let common = ClusterWideArgs::augment_args(OperatorArgs::augment_args(Command::new("common")));
    let mut rest = arguments.peekable();
    let mut path = Vec::from_iter(rest.next());
    let mut flags = Vec::new();
    let mut command = root;
    while command.has_subcommands()
        && let Some(word) = rest.peek().and_then(|word| word.to_str())
    {
        if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            path.extend(rest.next());
        } else if let Some(count) = flag_length(&common, word).or_else(|| flag_length(command, word)) {
            flags.extend(rest.by_ref().take(count));
        } else {
            break;
        }
    }
    let is_for_list = |word: &OsString| is_list_argument(command, &word.to_string_lossy());
    if command.find_subcommand(DEFAULT_VERB).is_some() && rest.peek().is_none_or(is_for_list) {
        path.push(DEFAULT_VERB.into());
    }
    path.into_iter().chain(flags).chain(rest).collect()
}

/// Whether `word`, in place of a verb, is an argument of `list`. If the noun has other verbs, a word that is no flag is
/// probably a misspelled verb, which must not turn into a search term.
fn is_list_argument(noun: &Command, word: &str) -> bool {
    if word.starts_with('-') {
        return word != "-h" && word != "--help";
    }
    let mut verbs = noun.get_subcommands().filter(|verb| verb.get_name() != "help");
    let is_search = |verb: &Command| verb.get_name() == DEFAULT_VERB && verb.get_positionals().next().is_some();
    verbs.all(is_search) && !RESERVED_VERBS.contains(&word)
}

/// The number of words that a flag and its value take up, or `None` if `word` is not a flag of `command`.
fn flag_length(command: &Command, word: &str) -> Option<usize> {
    let find = |is_match: &dyn Fn(&Arg) -> bool| command.get_arguments().find(|flag| is_match(flag));
    let (flag, has_value) = if let Some(long) = word.strip_prefix("--") {
        let name = long.split('=').next();
        (find(&|flag| flag.get_long() == name)?, long.contains('='))
    } else {
        let short = word.strip_prefix('-')?.chars().next()?;
        (find(&|flag| flag.get_short() == Some(short))?, word.len() > 2)
    };
    Some(if flag.get_action().takes_values() && !has_value {
        2
    } else {
        1
    })
}
