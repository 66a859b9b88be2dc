//! Checks that every `orana …` command quoted in the repository names an existing command and existing flags.
//! Values are not checked, because most quotes use placeholders or leave arguments out.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Command;

use super::{definition, flag_length, normalize};

const SEARCHED: &str = "README.md README.zh-CN.md ARCHITECTURE.md CONTRIBUTING.md SECURITY.md .github bench crates deploy docs examples tests xtask";

/// Build output, generated help, and this file with its deliberate mistakes.
const SKIPPED: [&str; 4] = ["target", "node_modules", "commands.md", "quoted_commands.rs"];

/// What precedes `orana` when it is a command, unless it starts the line.
const OPENERS: [&str; 11] = [
    "`", "\"", "<code>", "$", "$(", "|", "&&", "bin/", "sudo", "exec", "--rm",
];

/// The arguments of each command in `text`.
fn find_quotes(text: &str) -> Vec<String> {
    let text = text.replace("\\\n", " ");
    let mut quotes = Vec::new();
    for (start, name) in text.match_indices("orana ") {
        let before = text[..start].rsplit('\n').next().unwrap().trim();
        if !before.is_empty() && !OPENERS.iter().any(|opener| before.ends_with(opener)) {
            continue;
        }
        let rest = &text[start + name.len()..];
        // Only inline code continues on the next line.
        let is_end = |letter: char| {
            "`|;<>#)&\\".contains(letter)
                || (letter == '\n' && !before.ends_with('`'))
                || (letter == '"' && before.ends_with('"'))
        };
        let words = rest.split(is_end).next().unwrap().split_whitespace();
        quotes.push(
            words
                .filter(|word| !word.starts_with("//"))
                .collect::<Vec<_>>()
                .join(" "),
        );
    }
    quotes
}

/// The first word of `quote` that is an unknown command or flag.
fn find_mistake(root: &Command, quote: &str) -> Option<String> {
    let words = std::iter::once("orana").chain(quote.split_whitespace());
    let words = normalize(root, words.map(OsString::from));
    let mut words = words
        .iter()
        .skip(1)
        .map(|word| word.to_str().unwrap().trim_end_matches(['"', '\'', ',', '.']));
    let mut command = root;
    while let Some(word) = words.next() {
        let is_word = word
            .trim_start_matches('-')
            .starts_with(|letter: char| letter.is_ascii_lowercase());
        let is_top_level = std::ptr::eq(command, root);
        if word == "help" || (is_top_level && (!is_word || word.starts_with('-'))) {
            return None;
        } else if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
        } else if let Some(length) = flag_length(command, word) {
            if length > 1 {
                words.next();
            }
        } else if command.has_subcommands() && word.starts_with(['{', '…']) {
            return None;
        } else if command.has_subcommands() || (word.starts_with('-') && (is_word || word == "-A")) {
            return Some(word.to_owned());
        }
    }
    None
}

fn collect_files(path: PathBuf, files: &mut Vec<PathBuf>) {
    if SKIPPED.iter().any(|name| path.ends_with(name)) {
        return;
    }
    if !path.is_dir() {
        return files.push(path);
    }
    for entry in fs::read_dir(path).unwrap() {
        collect_files(entry.unwrap().path(), files);
    }
}

fn built_definition() -> Command {
    let mut root = definition();
    root.build();
    root
}

#[test]
fn every_quoted_command_exists() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let mut files = Vec::new();
    for name in SEARCHED.split(' ') {
        collect_files(repository.join(name), &mut files);
    }
    let root = built_definition();
    let mut checked = 0;
    let mut mistakes = Vec::new();
    for file in files {
        for quote in find_quotes(&String::from_utf8_lossy(&fs::read(&file).unwrap())) {
            checked += 1;
            if let Some(word) = find_mistake(&root, &quote) {
                let file = file.strip_prefix(&repository).unwrap().display();
                mistakes.push(format!("{file}: unknown `{word}` in `orana {quote}`"));
            }
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    assert!(checked > 500, "found only {checked} commands");
}

#[test]
fn unknown_commands_and_flags_are_reported() {
    let root = built_definition();
    for (text, expected) in [
        ("a$ orana services -A | grep --color pay", None),
        ("run `orana providers pay`", Some("providers")),
        ("see `orana user\n/// add`", Some("add")),
        ("<code>orana backup FILE</code>", Some("FILE")),
        ("orana config get a \\\n  --json", Some("--json")),
        ("\"orana config get a -A\"", Some("-A")),
    ] {
        assert_eq!(
            find_mistake(&root, &find_quotes(text)[0]).as_deref(),
            expected,
            "{text}"
        );
    }
}
