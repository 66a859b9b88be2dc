//! Tests for the precedence of levels.

use super::*;

#[test]
fn a_reference_beats_all_references_which_beat_the_consumer_and_the_application() {
    let lines = [
        "dubbo.reference.org.example.Greeter.version=1",
        "dubbo.reference.version=2",
        "dubbo.consumer.version=3",
        "dubbo.application.parameters.version=4",
    ];
    for (index, expected) in ["1", "2", "3", "4"].into_iter().enumerate() {
        let settings = reference(&load(&lines[index..].join("\n")));
        assert_eq!(settings.text("version"), Some(expected));
    }
}

#[test]
fn code_for_a_reference_beats_a_property_for_the_consumer() {
    let layers = Layers::new().property("dubbo.consumer.timeout", 1);
    let code = pairs(&[("timeout", "2")]);
    let said = CodeSettings {
        interface: &code,
        ..CodeSettings::default()
    };
    let settings = LayeredConfig::load(layers)
        .unwrap()
        .reference("org.example.Greeter", &[], &said);
    assert_eq!(value(&settings, "timeout"), "2 (code)");
}

#[test]
fn a_setting_for_all_references_is_weaker_than_code_for_one() {
    let layers = Layers::new().property("dubbo.reference.timeout", 1);
    let code = pairs(&[("timeout", "2")]);
    let said = CodeSettings {
        interface: &code,
        ..CodeSettings::default()
    };
    let settings = LayeredConfig::load(layers)
        .unwrap()
        .reference("org.example.Greeter", &[], &said);
    assert_eq!(settings.text("timeout"), Some("2"));
}

#[test]
fn code_has_three_levels() {
    let (application, defaults, interface) = (
        pairs(&[("a", "1"), ("b", "1"), ("c", "1")]),
        pairs(&[("b", "2"), ("c", "2")]),
        pairs(&[("c", "3")]),
    );
    let said = CodeSettings {
        application: &application,
        defaults: &defaults,
        interface: &interface,
    };
    let settings = load("").reference("org.example.Greeter", &[], &said);
    let all: Vec<_> = settings
        .iter()
        .map(|setting| (&*setting.key, &*setting.value, setting.level))
        .collect();
    assert_eq!(
        all,
        [
            ("a", "1", SettingLevel::Application),
            ("b", "2", SettingLevel::Defaults),
            ("c", "3", SettingLevel::Interface)
        ]
    );
}

#[test]
fn a_service_beats_its_protocol_which_beats_the_provider() {
    let lines = [
        "dubbo.service.org.example.Greeter.accesslog=1",
        "dubbo.protocol.accesslog=2",
        "dubbo.provider.accesslog=3",
    ];
    for (index, expected) in ["1", "2", "3"].into_iter().enumerate() {
        let layered_config = load(&lines[index..].join("\n"));
        let protocols = layered_config.protocols();
        let settings = layered_config.service("org.example.Greeter", &[], protocols.first(), &CodeSettings::default());
        assert_eq!(settings.text("accesslog"), Some(expected));
    }
}
