//! The page with all settings of the server.

use orana_server::config::{KEYS, SettingKey};

use super::{assert_page_is_current, table};

const INTRODUCTION: &str = "\
# Settings

A setting `a-b` is the key `a-b` in the file, the option `--a-b` of `orana server`, and the variable `ORANA_A_B`.
[Configure the server](../operate/settings.md) explains how the settings work together.

";

fn row(key: &SettingKey) -> [String; 4] {
    let mut default = key.default();
    if !default.is_empty() {
        default = format!("`{default}`");
    }
    [
        format!("`{}`", key.name),
        format!("`{}`", key.placeholder()),
        default,
        key.doc.replace('*', "\\*"),
    ]
}

#[test]
fn the_page_lists_all_settings() {
    let rows = KEYS.iter().filter(|key| !key.is_for_tests()).map(row).collect();
    let settings = table(["setting", "value", "default", "meaning"], rows);
    assert_page_is_current("settings.md", &format!("{INTRODUCTION}{}\n", settings.trim_end()));
}
