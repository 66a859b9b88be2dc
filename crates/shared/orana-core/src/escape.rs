//! Escapes characters that change what a terminal or a log shows.

use std::borrow::Cow;

/// Escapes control characters, line breaks and changes of the text direction as in Rust strings (`\n`,
/// `\u{1b}`). Registered values can contain them, and could forge lines of a table or of a log.
///
/// ```
/// assert_eq!(orana_core::escape_control("shop\u{1b}[31m\n"), r"shop\u{1b}[31m\n");
/// ```
pub fn escape_control(text: &str) -> Cow<'_, str> {
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        match is_control(character) {
            true => escaped.extend(character.escape_default()),
            false => escaped.push(character),
        }
    }
    Cow::Owned(escaped)
}

/// Escapes the same characters in the texts of a JSON document, as `\u009b`. Line breaks between its parts
/// stay.
///
/// ```
/// assert_eq!(orana_core::escape_control_in_json("\"shop\u{9b}31m\""), r#""shop\u009b31m""#);
/// ```
pub fn escape_control_in_json(document: &str) -> String {
    let mut escaped = String::with_capacity(document.len());
    for character in document.chars() {
        match character != '\n' && is_control(character) {
            true => escaped.push_str(&format!("\\u{:04x}", u32::from(character))),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Whether a terminal interprets the character instead of showing it.
fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
