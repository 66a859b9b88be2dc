//! Tests for the precedence of sources and for the file formats.

use super::*;

/// All sources with their own timeout, without the `leave_out` strongest ones.
fn places(leave_out: usize) -> (Layers, Vec<(String, String)>) {
    let key = "dubbo.reference.org.example.Greeter.timeout";
    let mut layers = Layers::new();
    // The order of the calls has no influence; the kind of source decides.
    if leave_out < 6 {
        layers = layers.file(FILE, &format!("{key}=6")).unwrap();
    }
    if leave_out < 2 {
        layers = layers.environment(pairs(&[("DUBBO_REFERENCE_ORG_EXAMPLE_GREETER_TIMEOUT", "2")]));
    }
    if leave_out < 1 {
        layers = layers.property(key, 1);
    }
    if leave_out < 4 {
        layers = layers
            .external(ExternalScope::Global, "dubbo.properties", &format!("\n{key}=4"))
            .unwrap();
    }
    if leave_out < 3 {
        layers = layers
            .external(ExternalScope::Application, "dubbo.properties", &format!("{key}=3"))
            .unwrap();
    }
    let code = if leave_out < 5 {
        pairs(&[("timeout", "5")])
    } else {
        Vec::new()
    };
    (layers, code)
}

#[test]
fn properties_beat_variables_which_beat_the_config_center_code_and_files() {
    let found = |leave_out| {
        let (layers, code) = places(leave_out);
        let said = CodeSettings {
            interface: &code,
            ..CodeSettings::default()
        };
        let layered_config = LayeredConfig::load(layers).unwrap();
        value(&layered_config.reference("org.example.Greeter", &[], &said), "timeout")
    };
    assert_eq!(found(0), "1 (property dubbo.reference.org.example.Greeter.timeout)");
    assert_eq!(found(1), "2 (variable DUBBO_REFERENCE_ORG_EXAMPLE_GREETER_TIMEOUT)");
    assert_eq!(
        found(2),
        "3 (config center, dubbo.properties of the application, line 1: dubbo.reference.org.example.Greeter.timeout)"
    );
    assert_eq!(
        found(3),
        "4 (config center, dubbo.properties of all applications, line 2: dubbo.reference.org.example.Greeter.timeout)"
    );
    assert_eq!(found(4), "5 (code)");
    assert_eq!(
        found(5),
        "6 (dubbo.properties:1: dubbo.reference.org.example.Greeter.timeout)"
    );
    assert_eq!(found(6), "");
}

#[test]
fn a_blank_value_counts_as_absent() {
    let layers = file("dubbo.consumer.timeout=7").property("dubbo.consumer.timeout", " ");
    let layered_config = LayeredConfig::load(layers).unwrap();
    assert_eq!(
        value(&reference(&layered_config), "timeout"),
        "7 (dubbo.properties:1: dubbo.consumer.timeout)"
    );
}

#[test]
fn the_later_of_two_files_or_lines_wins() {
    let layers = file("dubbo.consumer.timeout=1\ndubbo.consumer.timeout=2\ndubbo.consumer.retries=1");
    let layers = layers.file("b.toml", "[dubbo.consumer]\nretries = 3").unwrap();
    let settings = reference(&LayeredConfig::load(layers).unwrap());
    assert_eq!(
        value(&settings, "timeout"),
        "2 (dubbo.properties:2: dubbo.consumer.timeout)"
    );
    assert_eq!(value(&settings, "retries"), "3 (b.toml:2: dubbo.consumer.retries)");
}

#[test]
fn all_file_formats_have_the_same_meaning() {
    let said = |layers: Layers| {
        let settings = reference(&LayeredConfig::load(layers).unwrap());
        settings
            .parameters()
            .map(|(key, value)| format!("{key}={value}"))
            .collect::<Vec<_>>()
            .join("&")
    };
    let properties =
        "dubbo.application.owner=me\ndubbo.consumer.retries=1\ndubbo.reference.org.example.Greeter.say.timeout=5\n";
    let yaml = "dubbo:\n  application: {owner: me}\n  consumer:\n    retries: 1\n  reference:\n    org.example.Greeter:\n      say.timeout: 5\n";
    let toml = "[dubbo]\napplication = { owner = 'me' }\nconsumer.retries = 1\n[dubbo.reference.\"org.example.Greeter\".say]\ntimeout = 5\n";
    let expected = "owner=me&retries=1&say.timeout=5";
    assert_eq!(said(file(properties)), expected);
    assert_eq!(said(Layers::new().file("d.yaml", yaml).unwrap()), expected);
    assert_eq!(said(Layers::new().file("o.toml", toml).unwrap()), expected);
}

#[test]
fn the_files_of_a_directory_are_read_strongest_first() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    let name = || {
        let layers = Layers::new().read_files(directory.path()).unwrap();
        LayeredConfig::load(layers)
            .unwrap()
            .application(None)
            .text("name")
            .map(str::to_owned)
    };
    assert_eq!(name(), None);
    write("dubbo.properties", "dubbo.application.name=properties");
    assert_eq!(name().as_deref(), Some("properties"));
    write("dubbo.yaml", "dubbo: {application: {name: yaml}}");
    assert_eq!(name().as_deref(), Some("yaml"));
    write("orana.toml", "[dubbo.application]\nname = 'toml'");
    assert_eq!(name().as_deref(), Some("toml"));
    std::fs::write(directory.path().join("dubbo.properties"), [0xff]).unwrap();
    let error = Layers::new().read_files(directory.path()).unwrap_err().to_string();
    assert!(error.ends_with("dubbo.properties`: it is not UTF-8"), "{error}");
    assert!(Layers::new().read_file(&directory.path().join("none.toml")).is_err());
}
