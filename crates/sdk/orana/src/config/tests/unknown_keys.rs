//! Tests for warnings.

use super::*;

#[test]
fn an_unknown_key_is_reported_with_the_nearest_known_key() {
    let layered_config = load(
        "dubbo.aplication.name=a\ndubbo.registry.adress=b\ndubbo.reference.org.example.Greeter.time-out=1\n\
         dubbo.reference.org.example.Greeter.say.retires=1\ndubbo.registries.x.tiemout=1\ndubbo.service.shutdown.wiat=1\n\
         dubbo.consumer.say.timeout=1\ndubbo.protocols.prot=1\ndubbo=1\nother.key=2\n",
    );
    let reported: Vec<_> = layered_config
        .warnings()
        .iter()
        .map(|warning| match warning {
            ConfigWarning::UnknownKey { given, nearest, .. } => format!("{given} -> {nearest}"),
            other => other.to_string(),
        })
        .collect();
    assert_eq!(
        reported,
        [
            "dubbo.aplication.name -> dubbo.application.name",
            "dubbo.registry.adress -> dubbo.registry.address",
            "dubbo.reference.org.example.Greeter.time-out -> dubbo.reference.org.example.Greeter.timeout",
            "dubbo.reference.org.example.Greeter.say.retires -> dubbo.reference.org.example.Greeter.say.retries",
            "dubbo.registries.x.tiemout -> dubbo.registries.x.timeout",
            "dubbo.service.shutdown.wiat -> dubbo.service.shutdown.wait",
            "dubbo.consumer.say.timeout -> dubbo.consumer.timeout",
            "dubbo.protocols.prot -> dubbo.protocols.ID.port",
        ]
    );
    assert_eq!(
        warnings(&layered_config)[1],
        "unknown key `dubbo.registry.adress` (dubbo.properties:2: dubbo.registry.adress); did you mean `dubbo.registry.address`?"
    );
}

#[test]
fn an_unknown_variable_is_reported_if_it_starts_like_a_section() {
    let layers = Layers::new().environment(pairs(&[
        ("DUBBO_REGISTRY_ADRESS", "x"),
        ("DUBBO_IP_TO_REGISTRY", "10.0.0.1"),
        ("DUBBO_HOME", "/opt"),
        ("DUBBO_SERVICE_SHUTDOWN_WAIT", "1"),
        ("DUBBO_REFERENCE_A_B_SAY_TIMEOUT", "5"),
        ("DUBBO_REFERENCE_A_B_TIMEOT", "5"),
        ("PATH", "/bin"),
        ("DUBBO_REGISTRY_PORT", "tcp://10.0.0.1:2181"),
    ]));
    let layered_config = LayeredConfig::load(layers).unwrap();
    assert_eq!(
        warnings(&layered_config),
        [
            "unknown key `DUBBO_REGISTRY_ADRESS` (variable DUBBO_REGISTRY_ADRESS); did you mean `DUBBO_REGISTRY_ADDRESS`?",
            "unknown key `DUBBO_REFERENCE_A_B_TIMEOT` (variable DUBBO_REFERENCE_A_B_TIMEOT); did you mean \
             `DUBBO_REFERENCE_…_TIMEOUT`?",
        ]
    );
}

#[test]
fn a_known_key_without_effect_is_reported() {
    let layered_config = load(
        "dubbo.metrics.protocol=prometheus\ndubbo.consumers.x.timeout=1\ndubbo.protocol.triple.x=1\n\
              dubbo.registry.simplified=true\ndubbo.reference.a.B.say.cache=lru",
    );
    assert_eq!(layered_config.warnings().len(), 5);
    assert!(
        layered_config
            .warnings()
            .iter()
            .all(|warning| matches!(warning, ConfigWarning::NoEffect { .. }))
    );
}

#[test]
fn standalone_keys_variables_and_further_metadata_reports_without_effect_are_reported() {
    let layers = file(
        "dubbo.application.publish-instance=false\ndubbo.application.migration.step=FORCE_INTERFACE\n\
         dubbo.registry.use-as-metadata-center=false\ndubbo.metadata-report.address=redis://a:1;redis://b:2",
    );
    let layers = layers.environment(pairs(&[("DUBBO_APPLICATION_QOS_PORT", "1")]));
    let mut reported = warnings(&LayeredConfig::load(layers).unwrap());
    assert!(
        reported.iter().all(|text| text.contains("has no effect")),
        "{reported:?}"
    );
    reported.sort();
    let given: Vec<_> = reported.iter().filter_map(|text| text.split('`').nth(1)).collect();
    assert_eq!(
        given,
        [
            "DUBBO_APPLICATION_QOS_PORT",
            "b:2",
            "dubbo.application.publish-instance",
            "dubbo.registry.use-as-metadata-center"
        ]
    );
}

#[test]
fn a_text_full_of_errors_is_reported_quickly_and_briefly() {
    let text: String = (0..10_000)
        .map(|n| format!("dubbo.registry.{n}{}=${{x}}\n", "y".repeat(300)))
        .collect();
    let layered_config = load(&text);
    assert_eq!(layered_config.warnings().len(), 101);
    assert_eq!(warnings(&layered_config)[100], "and 19900 more");
    let text: String = (0..101).map(|n| format!("dubbo.registries.{n}.zone=z\n")).collect();
    assert_eq!(
        rejected(file(&text)),
        "`dubbo.registries` has 101 identifiers; the limit is 100"
    );
    let text: String = (0..10_000)
        .map(|n| format!("dubbo.consumer.parameters.{n}=${{long}}\n"))
        .collect();
    assert!(
        rejected(file(&format!(
            "long={}\n{}",
            "x".repeat(60_000),
            &text[..text.len() / 2]
        )))
        .contains("placeholders add more than")
    );
}
