//! The page with the help of all commands.

use clap::Command;

use super::assert_page_is_current;
use crate::command_line;

const INTRODUCTION: &str = "\
# Commands

This is the text of `orana help COMMAND` for each command. [The command line](../guides/command-line.md) shows them at work.
The options of `orana server` are its [settings](settings.md).
";

/// The heading of the options that most commands share. The page shows them once.
const SHARED_HEADING: &str = "Server:\n";

/// The help of a command, in its own part and the part with the shared options.
struct HelpText {
    own: String,
    shared: String,
}

impl HelpText {
    fn of(command: &Command) -> Self {
        // The help would show the variables of the process that runs the test, and fit its terminal.
        let mut command = command.clone().term_width(0).mut_args(|argument| {
            if argument.is_positional() {
                argument
            } else {
                argument.hide_env_values(true)
            }
        });
        let help = command.render_help().to_string();
        let (shared, own): (Vec<&str>, Vec<&str>) = help
            .trim_end()
            .split("\n\n")
            .partition(|part| part.starts_with(SHARED_HEADING));
        Self {
            own: own.join("\n\n"),
            shared: shared.concat(),
        }
    }
}

fn code_block(text: &str) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    format!("```text\n{}\n```\n", lines.join("\n"))
}

fn add_subcommands(page: &mut String, parent: &Command, heading: &str) {
    for command in parent.get_subcommands() {
        if command.is_hide_set() || ["help", "server"].contains(&command.get_name()) {
            continue;
        }
        let name = command.get_bin_name().unwrap();
        let help = HelpText::of(command);
        page.push_str(&format!("\n{heading} `{name}`\n\n{}", code_block(&help.own)));
        if !help.shared.is_empty() {
            page.push_str("\nIt also takes the [options for the server](#options-for-the-server).\n");
        }
        add_subcommands(page, command, &format!("{heading}#"));
    }
}

#[test]
fn the_page_has_the_help_of_all_commands() {
    let mut root = command_line::definition();
    root.build();
    let overview = code_block(&HelpText::of(&root).own);
    let shared = code_block(&HelpText::of(root.find_subcommand("drain").unwrap()).shared);
    let mut page = format!("{INTRODUCTION}\n{overview}\n## Options for the server\n\n{shared}");
    add_subcommands(&mut page, &root, "##");
    assert_page_is_current("commands.md", &page);
}
