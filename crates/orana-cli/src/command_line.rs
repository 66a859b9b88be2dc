//! The definition of the whole command line, with its help in groups.

use std::ffi::OsString;

use clap::builder::Styles;
use clap::{Command, CommandFactory, FromArgMatches, Parser};

use crate::command::{CliCommand, GROUPS};
use crate::failure::EXIT_CODES;

/// Options with a value that may also stand before the command, as in an alias `orana --context test`.
const LEADING_OPTIONS: [&str; 4] = ["--server", "--context", "--namespace", "-n"];

const SERVER_HELP: &str = "\
Commands ask the server of --server, of ORANA_SERVER, of the context that `orana login` has saved, or else
127.0.0.1:7710. -n names a namespace. `orana help COMMAND` explains a command, and `orana demo` starts a server to try.";

/// Registry and configuration centre for Dubbo, Nacos, Eureka and ZooKeeper clients
#[derive(Parser)]
#[command(name = "orana", version)]
struct CommandLine {
    #[command(subcommand)]
    command: CliCommand,
}

/// The command of this process. Exits with code 2 for an invalid command line, and with 0 after `--help`.
pub(crate) fn parse() -> CliCommand {
    let arguments = with_command_first(std::env::args_os().collect());
    let mut matches = definition().get_matches_from(arguments);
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

/// Moves the [`LEADING_OPTIONS`] behind the command, because only the commands that use them accept them.
fn with_command_first(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let mut position = 1;
    while let Some(argument) = arguments.get(position).and_then(|argument| argument.to_str()) {
        match argument.split_once('=') {
            Some((option, _)) if LEADING_OPTIONS.contains(&option) => position += 1,
            None if LEADING_OPTIONS.contains(&argument) => position += 2,
            _ => break,
        }
    }
    if let Some(up_to_command) = arguments.get_mut(1..=position) {
        up_to_command.rotate_right(1);
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_arguments_of_a_command_collide() {
        definition().debug_assert();
    }

    #[test]
    fn the_help_has_each_command_once() {
        let help = definition().render_help().to_string();
        for command in definition().get_subcommands() {
            let start = format!("\n  {} ", command.get_name());
            assert_eq!(help.matches(&start).count(), 1, "{start} in {help}");
        }
    }

    #[test]
    fn server_and_namespace_may_stand_before_the_command() {
        for (given, expected) in [
            ("orana -n dev --server=a rule list", "orana rule -n dev --server=a list"),
            ("orana services -n dev", "orana services -n dev"),
            ("orana --server a", "orana --server a"),
            ("orana", "orana"),
        ] {
            let moved = with_command_first(given.split(' ').map(OsString::from).collect());
            assert_eq!(moved, expected.split(' ').collect::<Vec<_>>());
        }
    }
}
