//! Checks the files in `locales/` against each other and against the code that uses them.

use std::collections::BTreeSet;
use std::path::Path;

use orana_api::MessageCode;

use super::term_tests::{assert_labeled_if, variant_names};
use super::*;

fn ids(language: Language) -> BTreeSet<&'static str> {
    let mut ids = BTreeSet::new();
    for source in language.sources() {
        if let Err((_, errors)) = FluentResource::try_new(source.to_owned()) {
            panic!("{language:?}: {errors:?}");
        }
        let starts = source
            .lines()
            .filter(|line| line.starts_with(|first: char| first.is_ascii_lowercase()));
        for (id, _) in starts.filter_map(|line| line.split_once(" =")) {
            assert!(ids.insert(id), "{language:?} has `{id}` twice");
        }
    }
    ids
}

/// The texts of the Rust files and templates below a directory, without their tests.
fn sources(directory: &Path) -> Vec<String> {
    let mut texts = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let is_source = path
            .extension()
            .is_some_and(|extension| extension == "rs" || extension == "html");
        if path.is_dir() && !path.ends_with("target") {
            texts.extend(sources(&path));
        } else if is_source && !path.ends_with("tests.rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            texts.extend(text.split("#[cfg(test)]\nmod tests {").next().map(str::to_owned));
        }
    }
    texts
}

/// The string literal that follows each occurrence of `call`.
fn first_arguments(texts: &[String], call: &str) -> BTreeSet<String> {
    let rests = texts.iter().flat_map(|text| text.split(call).skip(1));
    let literals = rests.filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next());
    literals.map(str::to_owned).collect()
}

#[test]
fn both_languages_have_the_same_messages() {
    let english = ids(Language::English);
    let chinese = ids(Language::Chinese);
    let different: Vec<_> = english.symmetric_difference(&chinese).collect();
    assert!(different.is_empty(), "only one language has {different:?}");
}

#[test]
fn message_codes_and_their_translations_match() {
    assert_labeled_if(&["message"], |code: MessageCode| code != MessageCode::Other);
    let codes = variant_names::<MessageCode>();
    for id in ids(Language::English) {
        if let Some(code) = id.strip_prefix("message-") {
            assert!(codes.contains(&code), "`{id}` has no `MessageCode`");
        }
    }
}

#[test]
fn each_sentence_of_a_page_is_translated() {
    let console = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut needed = first_arguments(&sources(console), ".say(");
    needed.retain(|id| !Language::English.knows(id));
    assert!(needed.is_empty(), "`locales/` lacks {needed:?}");
}

#[test]
fn arguments_are_escaped_and_numbers_select_the_plural() {
    let unknown = Language::English
        .say("message-unknown-namespace")
        .with("namespace", "<b>");
    assert!(!unknown.to_string().contains("<b>"));
    let services = |count: usize| Language::English.say("frame-services").count(count).to_string();
    assert_eq!(services(1), "1 service");
    assert_eq!(services(1_200), "1,200 services");
}
