//! Compares the messages that the troubleshooting pages in `docs/operate` quote with the sources. The scenarios
//! `cluster::manual` run the commands of `failures.md`.

use std::fs;
use std::path::Path;

/// Reads a file of the repository.
pub(crate) fn read(path: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path);
    fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// The blocks of a language.
fn blocks(page: &str, language: &str) -> Vec<String> {
    let mut blocks = page.split("\n```").skip(1).step_by(2);
    let found = blocks
        .by_ref()
        .filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'));
    found.map(str::to_owned).collect()
}

/// The texts of the sources, without line breaks in literals.
fn sources(directory: &Path, all: &mut String) {
    for entry in fs::read_dir(directory).expect("a directory").flatten() {
        let path = entry.path();
        if path.is_dir() {
            sources(&path, all);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("a source");
            let mut lines = text.split("\\\n");
            *all += lines.next().unwrap_or_default();
            lines.for_each(|line| *all += line.trim_start());
        }
    }
}

#[test]
fn the_page_about_operations_quotes_messages_of_the_server() {
    let pages = [
        read("docs/operate/failures.md"),
        read("docs/troubleshooting/members.md"),
        read("docs/troubleshooting/storage.md"),
        read("docs/troubleshooting/connections.md"),
    ];
    let mut all = String::new();
    for name in [
        "kernel",
        "protocols",
        "features",
        "shared/orana-tls",
        "app/orana-server",
    ] {
        let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        sources(&crates.join(name), &mut all);
    }
    let blocks = blocks(&pages.concat(), "text");
    let quoted: Vec<&str> = blocks.iter().flat_map(|block| block.lines()).collect();
    assert!(quoted.len() > 8, "{quoted:?}");
    for message in quoted {
        // Ids, addresses and errors of the system differ each time.
        let is_variable = |word: &&str| word.chars().any(|letter| letter.is_ascii_digit()) || word.starts_with('(');
        let mut fixed: Vec<String> = vec![String::new()];
        for word in message.split_inclusive(' ') {
            if is_variable(&word) {
                fixed.push(String::new())
            } else {
                fixed.last_mut().expect("a part").push_str(word)
            }
        }
        for part in fixed
            .iter()
            .flat_map(|part| part.trim().split(": "))
            .filter(|part| part.len() > 12)
        {
            assert!(all.contains(part), "no message of the server contains `{part}`");
        }
    }
}
