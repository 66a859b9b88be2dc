//! Tests for precedence, spelling and validation. This file has the shared functions.

mod attributes;
mod endpoints;
mod levels;
mod methods;
mod places;
mod rejections;
mod unknown_keys;

use super::settings::SettingLevel;
use super::warning::ConfigWarning;
use super::*;

const FILE: &str = "dubbo.properties";

fn load(file: &str) -> LayeredConfig {
    LayeredConfig::load(Layers::new().file(FILE, file).unwrap()).unwrap()
}

fn rejected(layers: Layers) -> String {
    LayeredConfig::load(layers).unwrap_err().to_string()
}

fn file(text: &str) -> Layers {
    Layers::new().file(FILE, text).unwrap()
}

fn pairs(said: &[(&str, &str)]) -> Vec<(String, String)> {
    said.iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

fn reference(layered_config: &LayeredConfig) -> Settings {
    layered_config.reference("org.example.Greeter", &["say", "sayHello"], &CodeSettings::default())
}

fn value(settings: &Settings, key: &str) -> String {
    settings
        .get(key)
        .map(|setting| format!("{} ({})", setting.value, setting.origin))
        .unwrap_or_default()
}

fn warnings(layered_config: &LayeredConfig) -> Vec<String> {
    layered_config.warnings().iter().map(ToString::to_string).collect()
}

fn urls(endpoints: &[EndpointConfig]) -> Vec<String> {
    endpoints.iter().map(|endpoint| endpoint.url.full_text()).collect()
}
