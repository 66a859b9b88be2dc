//! Tests for the spelling of attributes and their mapping to URL parameters.

use super::*;

#[test]
fn attributes_become_the_same_url_parameters_as_in_dubbo() {
    let settings = reference(&load(
        "dubbo.consumer.filter=a,b\ndubbo.consumer.tag=gray\ndubbo.consumer.preferSerialization=x\n\
         dubbo.reference.org.example.Greeter.filter=b,-c\ndubbo.reference.org.example.Greeter.check=false\n\
         dubbo.reference.org.example.Greeter.url=dubbo://h:1\ndubbo.reference.org.example.Greeter.parameters.myKey=v\n\
         dubbo.reference.org.example.Greeter.provided-by=shop\ndubbo.application.register-mode=interface\n",
    ));
    assert_eq!(
        settings.parameters().collect::<Vec<_>>(),
        [
            ("dubbo.tag", "gray"),
            ("myKey", "v"),
            ("provided-by", "shop"),
            ("reference.filter", "a,b,-c")
        ]
    );
    assert!(!settings.flag_or("check", true));
    assert_eq!(settings.text("url"), Some("dubbo://h:1"));

    let layered_config = load(
        "dubbo.service.org.example.Greeter.filter=tps\ndubbo.service.org.example.Greeter.prefer-serialization=hessian2\n\
         dubbo.service.org.example.Greeter.token=true\ndubbo.provider.threads=9\ndubbo.protocol.keep-alive=true\n\
         dubbo.service.org.example.Greeter.parameters=[{a:1},{b.c:2}]\n",
    );
    let protocol = layered_config.protocols();
    let settings = layered_config.service("org.example.Greeter", &[], protocol.first(), &CodeSettings::default());
    assert_eq!(
        settings.parameters().collect::<Vec<_>>(),
        [
            ("a", "1"),
            ("b.c", "2"),
            ("keep.alive", "true"),
            ("prefer.serialization", "hessian2"),
            ("service.filter", "tps"),
            ("token", "true"),
        ]
    );
    assert_eq!(settings.text("threads"), Some("9"), "known, but not in the URL");
}

#[test]
fn attributes_of_orana_work_like_those_of_dubbo() {
    let layered_config = load(
        "dubbo.consumer.outlier=true\ndubbo.consumer.retry-budget=20\n\
         dubbo.reference.org.example.Greeter.say.circuitbreaker=true\n\
         dubbo.reference.org.example.Greeter.say.circuitbreaker-slow-time=50\n\
         dubbo.service.org.example.Greeter.say.tps=5\ndubbo.provider.adaptive-service=true\n\
         dubbo.provider.adaptive-service-most=90\n",
    );
    assert_eq!(warnings(&layered_config), [""; 0]);
    assert_eq!(
        reference(&layered_config).parameters().collect::<Vec<_>>(),
        [
            ("outlier", "true"),
            ("retry.budget", "20"),
            ("say.circuitbreaker", "true"),
            ("say.circuitbreaker.slow.time", "50"),
        ]
    );
    let service = layered_config.service("org.example.Greeter", &[], None, &CodeSettings::default());
    assert_eq!(
        service.parameters().collect::<Vec<_>>(),
        [
            ("adaptive-service", "true"),
            ("adaptive-service.most", "90"),
            ("say.tps", "5"),
        ]
    );
}

#[test]
fn all_spellings_of_a_key_are_equal() {
    for key in ["qos-port", "qosPort", "qos_port", "QOS_PORT", "qos.port"] {
        let layered_config = load(&format!("dubbo.application.{key}=22222"));
        assert_eq!(
            layered_config.application(None).number("qos-port"),
            Some(22222),
            "{key}"
        );
        assert!(matches!(layered_config.warnings(), [ConfigWarning::NoEffect { .. }]));
    }
    assert_eq!(
        load("Dubbo.Application.name=x").application(None).text("name"),
        Some("x")
    );
    let layers = Layers::new().environment(pairs(&[
        ("DUBBO_CONFIG_CENTER_ADDRESS", "zookeeper://h:1"),
        ("dubbo_application_name", "x"),
    ]));
    let layered_config = LayeredConfig::load(layers).unwrap();
    assert_eq!(layered_config.config_centers().unwrap().len(), 1);
    assert_eq!(layered_config.application(None).text("name"), Some("x"));
}

#[test]
fn typed_values_are_read() {
    let settings = reference(&load(
        "dubbo.consumer.timeout=1500\ndubbo.consumer.retries=-1\ndubbo.consumer.sticky=TRUE\ndubbo.consumer.router=a, b",
    ));
    assert_eq!(settings.millis("timeout"), Some(std::time::Duration::from_millis(1500)));
    assert_eq!(settings.number("retries"), Some(-1));
    assert!(settings.flag_or("sticky", false));
    assert_eq!(settings.text("router"), Some("a, b"));
}

#[test]
fn the_application_name_comes_from_the_strongest_source() {
    let layered_config = LayeredConfig::load(file("dubbo.application.name=file")).unwrap();
    assert_eq!(layered_config.application(None).text("name"), Some("file"));
    assert_eq!(layered_config.application(Some("code")).text("name"), Some("code"));
    let layered_config = LayeredConfig::load(Layers::new().property("dubbo.application.name", "flag")).unwrap();
    assert_eq!(layered_config.application(Some("code")).text("name"), Some("flag"));
}

#[test]
fn a_standalone_key_is_found_by_its_full_name() {
    let layers = file("dubbo.service.shutdown.wait=5000").environment(pairs(&[("DUBBO_LABELS", "region=x")]));
    let layered_config = LayeredConfig::load(layers).unwrap();
    let (value, origin) = layered_config.property("dubbo.service.shutdown.wait").unwrap();
    assert_eq!(
        (value, &*origin.to_string()),
        ("5000", "dubbo.properties:1: dubbo.service.shutdown.wait")
    );
    assert_eq!(layered_config.property("dubbo.labels").unwrap().0, "region=x");
    assert_eq!(layered_config.property("dubbo.env.keys"), None);
    assert!(matches!(layered_config.warnings(), [ConfigWarning::NoEffect { given, .. }] if given == "DUBBO_LABELS"));
}
