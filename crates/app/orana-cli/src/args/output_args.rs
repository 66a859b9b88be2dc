//! `-o`: the output format of every command that prints data.

use clap::{Args, ValueEnum};
use serde::Serialize;

use crate::failure::CommandError;
use crate::terminal::print;

/// The `-o` flag. Subcommands inherit it.
#[derive(Args, Clone, Copy, Default)]
pub(crate) struct OutputArgs {
    /// Output format; wide adds columns to the tables that have more to show
    #[arg(short, long, global = true, value_enum, value_name = "FORMAT")]
    output: Option<OutputFormat>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OutputFormat {
    Json,
    Yaml,
    Wide,
}

impl OutputArgs {
    /// Whether the user asked for JSON or YAML.
    pub(crate) fn is_structured(self) -> bool {
        matches!(self.output, Some(OutputFormat::Json | OutputFormat::Yaml))
    }

    pub(crate) fn is_wide(self) -> bool {
        self.output == Some(OutputFormat::Wide)
    }

    /// Prints one document: YAML if the user asked for it, otherwise JSON.
    pub(crate) fn print(self, document: &impl Serialize) -> Result<(), CommandError> {
        match self.output {
            Some(OutputFormat::Yaml) => print::yaml(document),
            _ => print::json(document),
        }
    }

    /// Prints one item of a stream: a YAML document after `---`, or one line of JSON.
    pub(crate) fn print_item(self, item: &impl Serialize) -> Result<(), CommandError> {
        match self.output {
            Some(OutputFormat::Yaml) => print::yaml_item(item),
            _ => print::json_line(item),
        }
    }

    /// Prints the result of a change as a document, or else the message that describes it.
    pub(crate) fn report(self, result: &impl Serialize, message: &str) -> Result<(), CommandError> {
        if self.is_structured() {
            self.print(result)
        } else {
            print::text(message)
        }
    }
}
