//! Walks the command tree and enforces the grammar that `docs/guides/command-line.md` describes.

use super::*;

/// The only top-level commands that are not nouns.
const ACTIONS: &str =
    "call capacity demo drain explain export import init login logout server status undo version whoami";

/// Nouns that have nothing to list. On their own, they print their help.
const WITHOUT_LIST: [&str; 7] = [
    "api",
    "auth",
    "backup",
    "certificate",
    "config canary",
    "migration",
    "shell",
];

/// Synonyms of `list`, `get`, `create`, `update`, `delete` and `watch`.
const FORBIDDEN_VERBS: &str = "ls show describe view info add new change modify rename remove rm follow tail";

/// Commands that write files or report progress instead of printing data.
const WITHOUT_OUTPUT: [&str; 10] = [
    "backup",
    "certificate",
    "export",
    "import",
    "init",
    "login",
    "logout",
    "registry clean",
    "server",
    "shell",
];

/// Words that have a standard replacement.
const FORBIDDEN_TERMS: [&str; 16] = [
    "access list",
    "answer",
    "centre",
    "finding",
    "front-end",
    "frontend",
    "intent",
    "journal",
    "machine",
    "majority",
    "patience",
    "rights",
    "take calls",
    "takes calls",
    "ticket",
    "time-out",
];

/// All commands with their inherited flags, by path, such as `config put`.
fn all_commands() -> Vec<(String, Command)> {
    let mut root = definition().disable_help_subcommand(true);
    root.build();
    let mut found = Vec::new();
    let mut pending = vec![(String::new(), &root)];
    while let Some((prefix, parent)) = pending.pop() {
        for command in parent.get_subcommands() {
            let path = format!("{prefix}{}", command.get_name());
            pending.push((format!("{path} "), command));
            found.push((path, command.clone()));
        }
    }
    found
}

#[test]
fn every_command_is_a_frequent_action_or_a_noun_with_standard_verbs() {
    let mut actions = Vec::new();
    for (path, command) in all_commands() {
        let name = command.get_name();
        let aliases: Vec<_> = command.get_all_aliases().collect();
        if command.has_subcommands() {
            let plural = name
                .strip_suffix('y')
                .map_or_else(|| format!("{name}s"), |stem| format!("{stem}ies"));
            // `auth` is not countable.
            assert!(aliases == [plural] || name == "auth", "{path}: {aliases:?}");
            assert_eq!(command.get_positionals().count(), 0, "{path}");
            assert_eq!(
                command.find_subcommand("list").is_none(),
                WITHOUT_LIST.contains(&&*path),
                "{path}"
            );
        } else {
            assert!(aliases.is_empty(), "{path}");
            assert!(!FORBIDDEN_VERBS.split(' ').any(|verb| verb == name), "{path}");
            if path == name {
                actions.push(path);
            }
        }
    }
    actions.sort();
    assert_eq!(actions.join(" "), ACTIONS);
}

#[test]
fn common_flags_are_the_same_everywhere() {
    for (path, command) in all_commands().iter().filter(|(_, command)| !command.has_subcommands()) {
        let has = |long| command.get_arguments().any(|flag| flag.get_long() == Some(long));
        for flag in command.get_arguments() {
            for (short, long) in [('n', "namespace"), ('A', "all-namespaces"), ('o', "output")] {
                assert_eq!(
                    flag.get_short() == Some(short),
                    flag.get_long() == Some(long),
                    "{path} {flag}"
                );
            }
            assert!(flag.get_all_aliases().is_none(), "{path} {flag}");
        }
        let prints_data = !WITHOUT_OUTPUT.iter().any(|prefix| path.starts_with(prefix));
        assert_eq!(has("output"), prints_data, "{path}");
        assert!(!has("json"), "{path}");
        if matches!(command.get_name(), "list" | "watch") {
            assert_eq!(has("all-namespaces"), has("namespace"), "{path}");
        }
    }
}

#[test]
fn the_help_is_complete_and_uses_standard_terms() {
    // The flags of `server` are its settings, which the server documents.
    for (path, mut command) in all_commands().into_iter().filter(|(path, _)| path != "server") {
        assert!(command.get_about().is_some(), "{path}");
        assert!(command.get_arguments().all(|flag| flag.get_help().is_some()), "{path}");
        let help = command.render_long_help().to_string().to_lowercase();
        for term in FORBIDDEN_TERMS {
            assert!(!help.contains(term), "`{term}` in the help of `{path}`");
        }
    }
}

#[test]
fn a_bare_noun_means_list_and_common_flags_may_come_first() {
    let root = definition();
    for (given, expected) in [
        ("services", "services list"),
        ("service -A -o wide", "service list -A -o wide"),
        ("events --since 5m", "events list --since 5m"),
        ("events pay", "events list pay"),
        ("events -n dev pay", "events list -n dev pay"),
        ("events watch", "events watch"),
        ("audit wacth", "audit wacth"),
        ("site policies", "site policies list"),
        ("-n dev --server=a rule list", "rule list -n dev --server=a"),
        ("config -n get", "config list -n get"),
        ("config -ndev --tls get a", "config get -ndev --tls a"),
        ("znode --registry a get /", "znode get --registry a /"),
        ("--context test drain a", "drain --context test a"),
        ("config lsit", "config lsit"),
        ("config --help", "config --help"),
        ("backup", "backup"),
        ("--server a", "--server a"),
    ] {
        let words = std::iter::once("orana").chain(given.split(' '));
        let normalized = normalize(&root, words.map(OsString::from));
        assert_eq!(normalized[1..], expected.split(' ').collect::<Vec<_>>());
    }
}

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
