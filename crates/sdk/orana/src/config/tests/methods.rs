//! Tests for settings of methods and arguments.

use super::*;

#[test]
fn a_method_has_its_own_settings() {
    let layered_config = load(
        "dubbo.reference.org.example.Greeter.say.timeout=5\ndubbo.reference.org.example.Greeter.say.parameters.x.y=z\n\
         dubbo.reference.org.example.Greeter.say.0.callback=true\ndubbo.reference.org.example.Greeter.hear.retry=false\n\
         dubbo.reference.org.example.Greeter.see.retry=true\n",
    );
    let settings = layered_config.reference("org.example.Greeter", &[], &CodeSettings::default());
    let parameters: Vec<_> = settings.parameters().collect();
    assert_eq!(
        parameters,
        [
            ("hear.retries", "0"),
            ("say.0.callback", "true"),
            ("say.timeout", "5"),
            ("say.x.y", "z")
        ]
    );
}

#[test]
fn settings_of_one_interface_do_not_apply_to_another() {
    let layered_config = load(
        "dubbo.reference.Greeter.timeout=1\ndubbo.reference.org.example.Greeter.Inner.timeout=2\n\
         dubbo.reference.org.example.Greeters.timeout=3\ndubbo.reference.org.example.timeout=4\n",
    );
    assert_eq!(reference(&layered_config), Settings::default());
    assert_eq!(
        layered_config
            .reference("Greeter", &[], &CodeSettings::default())
            .text("timeout"),
        Some("1")
    );
    assert!(layered_config.warnings().is_empty());
}

#[test]
fn check_is_not_a_url_parameter_even_if_code_sets_it() {
    let code = pairs(&[("check", "false"), ("x", "y")]);
    let said = CodeSettings {
        interface: &code,
        ..CodeSettings::default()
    };
    let settings = load("dubbo.consumer.check=true").reference("org.example.Greeter", &[], &said);
    assert!(!settings.flag_or("check", true));
    assert_eq!(settings.parameters().collect::<Vec<_>>(), [("x", "y")]);
}

#[test]
fn a_variable_can_name_a_known_method() {
    let layers = Layers::new().environment(pairs(&[
        ("DUBBO_REFERENCE_ORG_EXAMPLE_GREETER_SAYHELLO_TIMEOUT", "5"),
        ("DUBBO_CONSUMER_RETRIES", "1"),
        ("dubbo.consumer.actives", "9"),
    ]));
    let layered_config = LayeredConfig::load(layers).unwrap();
    assert_eq!(
        reference(&layered_config).parameters().collect::<Vec<_>>(),
        [("actives", "9"), ("retries", "1"), ("sayHello.timeout", "5")]
    );
    assert!(warnings(&layered_config).is_empty(), "{:?}", warnings(&layered_config));
}

#[test]
fn an_unknown_method_is_reported() {
    let layered_config =
        load("dubbo.reference.org.example.Greeter.sya.timeout=5\ndubbo.service.org.example.Greeter.say.executes=1");
    let reported: Vec<_> = layered_config
        .unknown_methods("org.example.Greeter", &["say", "hear"])
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(
        reported,
        [
            "`dubbo.reference.org.example.Greeter.sya.timeout` (dubbo.properties:1: dubbo.reference.org.example.Greeter.sya.timeout) is for an \
             unknown method of the interface; did you mean `say`?"
        ]
    );
    assert!(layered_config.unknown_methods("org.example.Greeter", &[]).is_empty());
}
