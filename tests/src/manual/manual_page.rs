//! Reads a page of the manual: its sections, its fenced blocks, and the commands of its `console` blocks with
//! the output that the page promises. [`crate::manual::page_shell`] runs the commands.

use std::fs;

use anyhow::{Context, Result, bail};

use crate::host::paths;

/// A page of the manual, or one of its sections.
#[derive(Clone, Debug)]
pub struct ManualPage {
    /// For messages: the path, and the heading of a section.
    name: String,
    parts: Vec<PagePart>,
}

#[derive(Clone, Debug)]
enum PagePart {
    Heading { level: usize, title: String },
    Block { language: String, text: String },
}

/// A command of a `console` block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageCommand {
    /// The word before the prompt: `a` in `a$ orana status`. Mostly empty.
    pub host: String,
    /// The command, with the lines that continue it after a `\` or as a here-document.
    pub text: String,
    /// The lines that the page shows after it.
    pub output: Vec<String>,
}

impl ManualPage {
    /// Reads the page at `path` below the root of the repository, such as `docs/guides/http.md`.
    pub fn read(path: &str) -> Result<ManualPage> {
        let text = fs::read_to_string(paths::repository().join(path));
        ManualPage::parse(path, &text.with_context(|| format!("cannot read `{path}`"))?)
    }

    fn parse(name: &str, text: &str) -> Result<ManualPage> {
        let mut parts = Vec::new();
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            if let Some((indent, language)) = line.split_once("```")
                && indent.trim().is_empty()
            {
                let mut text = String::new();
                loop {
                    let line = lines
                        .next()
                        .with_context(|| format!("a block of `{name}` has no end"))?;
                    if line.trim() == "```" {
                        break;
                    }
                    text.push_str(line.strip_prefix(indent).unwrap_or(line));
                    text.push('\n');
                }
                let language = language.trim().to_owned();
                parts.push(PagePart::Block { language, text });
            } else if line.starts_with('#') {
                let title = line.trim_start_matches('#');
                parts.push(PagePart::Heading {
                    level: line.len() - title.len(),
                    title: title.trim().to_owned(),
                });
            }
        }
        let name = name.to_owned();
        Ok(ManualPage { name, parts })
    }

    /// The section with this heading, including its subsections. Fails if there is none.
    pub fn section(&self, heading: &str) -> Result<ManualPage> {
        let mut parts = self.parts.iter();
        let own_level = parts.find_map(|part| match part {
            PagePart::Heading { level, title } if title == heading => Some(*level),
            _ => None,
        });
        let own_level = own_level.with_context(|| format!("`{}` has no section `{heading}`", self.name))?;
        let is_inside = |part: &&PagePart| !matches!(part, PagePart::Heading { level, .. } if *level <= own_level);
        Ok(ManualPage {
            name: format!("{}, {heading}", self.name),
            parts: parts.take_while(is_inside).cloned().collect(),
        })
    }

    /// The text of all blocks in `language`, in their order.
    pub fn blocks(&self, language: &str) -> Vec<&str> {
        let texts = self.parts.iter().filter_map(|part| match part {
            PagePart::Block { language: own, text } if own == language => Some(text.as_str()),
            _ => None,
        });
        texts.collect()
    }

    /// The first block in `language`. Fails if there is none.
    pub fn block(&self, language: &str) -> Result<&str> {
        let first = self.blocks(language).first().copied();
        first.with_context(|| format!("`{}` has no `{language}` block", self.name))
    }

    /// The commands of all `console` blocks. Fails if there are none, so that no test passes by running nothing.
    pub fn commands(&self) -> Result<Vec<PageCommand>> {
        let mut commands: Vec<PageCommand> = Vec::new();
        for block in self.blocks("console") {
            let mut lines = block.lines();
            while let Some(line) = lines.next() {
                match (split_prompt(line), commands.last_mut()) {
                    (Some((host, first)), _) => commands.push(PageCommand {
                        host: host.to_owned(),
                        text: complete_command(first, &mut lines),
                        output: Vec::new(),
                    }),
                    (None, Some(command)) => command.output.push(line.to_owned()),
                    (None, None) => bail!("`{}` has the output `{line}` before any command", self.name),
                }
            }
        }
        if commands.is_empty() {
            bail!("`{}` has no commands", self.name);
        }
        Ok(commands)
    }
}

/// The host and the command of a line such as `a$ orana status`.
fn split_prompt(line: &str) -> Option<(&str, &str)> {
    let (host, command) = line.split_once("$ ")?;
    let is_name = host
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    is_name.then_some((host, command))
}

/// Adds the lines that belong to the command which begins with `first`.
fn complete_command<'a>(first: &str, lines: &mut impl Iterator<Item = &'a str>) -> String {
    let mut text = first.to_owned();
    while text.ends_with('\\')
        && let Some(line) = lines.next()
    {
        text = format!("{text}\n{line}");
    }
    if text.ends_with("<<'EOF'") {
        for line in lines {
            text = format!("{text}\n{line}");
            if line == "EOF" {
                break;
            }
        }
    }
    text
}

impl PageCommand {
    /// Whether the page shows that the command fails: a line of its output starts with `error: `.
    pub fn fails(&self) -> bool {
        self.output.iter().any(|line| line.starts_with("error: "))
    }

    /// Whether `actual` is what the page shows. `…` stands for any text, and alone in a line for any lines.
    /// Empty lines and the width of spaces do not matter. If the page shows no output, any output is right.
    pub fn accepts(&self, actual: &str) -> bool {
        let expected = comparable_lines(&self.output.join("\n"));
        expected.is_empty() || lines_match(&expected, &comparable_lines(actual))
    }
}

fn comparable_lines(text: &str) -> Vec<String> {
    let lines = text
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.filter(|line| !line.is_empty()).collect()
}

fn lines_match(expected: &[String], actual: &[String]) -> bool {
    match (expected, actual) {
        ([], _) => actual.is_empty(),
        ([gap, rest @ ..], _) if gap == "…" => (0..=actual.len()).any(|skip| lines_match(rest, &actual[skip..])),
        ([pattern, rest @ ..], [line, later @ ..]) => line_matches(pattern, line) && lines_match(rest, later),
        (_, []) => false,
    }
}

fn line_matches(pattern: &str, line: &str) -> bool {
    let Some((before, after)) = pattern.split_once('…') else {
        return pattern == line;
    };
    let Some(rest) = line.strip_prefix(before.trim_end()) else {
        return false;
    };
    (0..=rest.len())
        .filter_map(|skip| rest.get(skip..))
        .any(|rest| line_matches(after.trim_start(), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# Title\n## One\n```console\n$ a \\\n  b\nout\nm$ cat <<'EOF'\n$ x\nEOF\n```\n\
                        ### Inner\n```yaml\n# no heading\n```\n## Two\n```yaml\nk: v\n```\n";

    #[test]
    fn a_section_has_its_subsections_and_whole_commands() {
        let section = ManualPage::parse("page", PAGE).unwrap().section("One").unwrap();
        assert_eq!(section.blocks("yaml"), ["# no heading\n"]);
        let commands = section.commands().unwrap();
        assert_eq!(commands[0].text, "a \\\n  b");
        assert_eq!(commands[0].output, ["out"]);
        assert_eq!(commands[1].host, "m");
        assert_eq!(commands[1].text, "cat <<'EOF'\n$ x\nEOF");
    }

    #[test]
    fn only_an_ellipsis_stands_for_other_output() {
        for (shown, actual, is_accepted) in [
            ("", "anything", true),
            ("a  b", "a b\n\n", true),
            ("a", "a\nb", false),
            ("a\nb", "b\na", false),
            ("…\nb\n…", "a\nb", true),
            ("a … c", "a c b c", true),
            ("a … c", "a c b", false),
            ("a …", "a", true),
        ] {
            let command = PageCommand {
                host: String::new(),
                text: String::new(),
                output: shown.lines().map(str::to_owned).collect(),
            };
            assert_eq!(command.accepts(actual), is_accepted, "{shown:?} {actual:?}");
        }
    }
}
