//! Tests for placeholders and invalid input.

use proptest::prelude::*;

use super::*;

#[test]
fn placeholders_are_replaced_from_all_sources() {
    let layers =
        file("zk=file\ndubbo.registry.address=zookeeper://${zk}:${ZK_PORT:2181}\ndubbo.consumer.timeout=${slow}\n")
            .environment(pairs(&[("slow", "9")]))
            .property("zk", "flag");
    let layered_config = LayeredConfig::load(layers).unwrap();
    assert_eq!(
        urls(&layered_config.registries(&[]).unwrap()),
        ["zookeeper://flag:2181"]
    );
    assert_eq!(reference(&layered_config).text("timeout"), Some("9"));
}

#[test]
fn a_placeholder_without_a_value_is_reported() {
    let layered_config = load("dubbo.application.owner=${name}\nunused=${other}");
    assert_eq!(layered_config.application(None).text("owner"), Some("${name}"));
    assert_eq!(
        warnings(&layered_config),
        [
            "`dubbo.application.owner` (dubbo.properties:1: dubbo.application.owner) refers to `name`, which has no value and no default"
        ]
    );
}

#[test]
fn a_circular_placeholder_is_rejected_with_its_origin() {
    assert_eq!(
        rejected(file("a=${b}\nb=${a}\ndubbo.application.name=${a}")),
        "`dubbo.application.name` (dubbo.properties:3: dubbo.application.name): circular placeholder `a`: a -> b -> a"
    );
}

#[test]
fn a_value_of_the_wrong_type_is_rejected_with_its_origin_and_the_expected_type() {
    assert_eq!(
        rejected(file("\ndubbo.consumer.timeout=soon")),
        "`dubbo.consumer.timeout` (dubbo.properties:2: dubbo.consumer.timeout) is `soon`; expected a 32-bit integer"
    );
    let wrong = |text: &str| rejected(file(text));
    assert!(
        wrong("dubbo.reference.org.example.Greeter.say.timeout=1s")
            .contains("`dubbo.reference.org.example.Greeter.say.timeout`")
    );
    assert!(wrong("dubbo.reference.org.example.Greeter.check=no").contains("is `no`; expected `true` or `false`"));
    assert!(wrong("dubbo.protocol.port=70000").contains("a port up to 65535"));
    assert!(wrong("dubbo.protocol.parameters=a=b").contains("[{name:value},{name:value}]"));
    assert!(wrong("dubbo.reference.org.example.Greeter.say.0.callback=1").contains("`true` or `false`"));
    assert!(wrong("dubbo.registry.address=zookeeper://h:port").contains("invalid address"));
    assert!(wrong("dubbo.registry.address=zookeeper://").contains("has no host"));
    assert!(wrong("dubbo.registry.address=zookeeper://me:te;ll@h").contains("`zookeeper://***@h`"));
    let variable = Layers::new().environment(pairs(&[("DUBBO_CONSUMER_TIMEOUT", "soon")]));
    assert_eq!(
        rejected(variable),
        "`dubbo.consumer.timeout` (variable DUBBO_CONSUMER_TIMEOUT) is `soon`; expected a 32-bit integer"
    );
    assert!(rejected(file("dubbo.consumer.timeout=${t}")).contains("is `${t}`"));
}

#[test]
fn a_file_with_an_unknown_extension_is_rejected() {
    let error = Layers::new().file("dubbo.json", "{}").unwrap_err();
    assert_eq!(
        error.to_string(),
        "`dubbo.json` has an unknown extension; supported: `.properties`, `.yaml`, `.yml`, `.toml`"
    );
}

#[test]
fn secrets_are_never_printed() {
    let text = "dubbo.registry.address=zookeeper://me:tell@h:1?password=tell\ndubbo.registry.password=tell\ndubbo.consumer.password=tell\n\
                dubbo.service.org.example.Greeter.token=tell\ndubbo.consumer.parameters.access-key=tell\n";
    let layers = file(text);
    assert!(!format!("{layers:?}").contains("tell"));
    let layered_config = LayeredConfig::load(layers).unwrap();
    let registries = layered_config.registries(&[]).unwrap();
    let service = layered_config.service("org.example.Greeter", &[], None, &CodeSettings::default());
    let printed = format!(
        "{layered_config:?} {registries:?} {:?} {:?} {service:?}",
        registries[0].settings,
        reference(&layered_config)
    );
    assert!(!printed.contains("tell"), "{printed}");
    assert!(printed.contains("***@h:1"), "{printed}");
    let rejected = rejected(file("dubbo.registry.address=zookeeper://me:tell@h:port?password=tell"));
    assert!(!rejected.contains("tell"), "{rejected}");
}

proptest! {
    /// Any input is either loaded or rejected with a message.
    #[test]
    fn no_text_makes_loading_panic(lines in proptest::collection::vec(
        "(dubbo\\.|DUBBO_|)(registr(y|ies)|reference|consumers?|protocol|x|é)[._](a|B|address|parameters|say|0|)[._=](timeout|callback|é|\\$\\{a:?)[=]?[a\\$\\{\\}:;,@/?&=0-9 ]{0,12}", 0..12),
    ) {
        let text = lines.join("\n");
        let pairs = lines.iter().filter_map(|line| line.split_once('=')).map(|(name, value)| (name.to_owned(), value.to_owned()));
        let Ok(layers) = Layers::new().environment(pairs).file(FILE, &text) else { return Ok(()) };
        match LayeredConfig::load(layers) {
            Ok(layered_config) => {
                let settings = layered_config.reference("a.B", &["say"], &CodeSettings::default());
                let service = layered_config.service("a.B", &[], layered_config.protocols().first(), &CodeSettings::default());
                let _ = format!("{settings:?} {service:?} {:?}", warnings(&layered_config));
                for (key, value) in settings.parameters() {
                    prop_assert!(!key.is_empty() && !value.is_empty());
                }
            }
            Err(error) => prop_assert!(!error.to_string().is_empty()),
        }
    }

    #[test]
    fn no_text_makes_reading_panic(text in any::<String>(), more in "[a-c:\\[\\]{}=\"'.&*\n -]{0,60}") {
        for name in ["d.properties", "d.yaml", "o.toml"] {
            for text in [&text, &more] {
                if let Err(ConfigError::Syntax { line, .. }) = Layers::new().file(name, text) {
                    prop_assert!(line >= 1 && line <= text.split(['\n', '\r']).count() + 1);
                }
            }
        }
    }
}
