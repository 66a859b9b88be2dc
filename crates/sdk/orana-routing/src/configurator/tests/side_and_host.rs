//! Which URLs an override applies to, by side, host and port.

use super::*;

#[test]
fn a_document_applies_to_its_side() {
    assert_eq!(
        applies("override://0.0.0.0/bar?configVersion=v2.7&side=consumer&x=1"),
        (true, false)
    );
    assert_eq!(
        applies("override://0.0.0.0/bar?configVersion=v2.7&side=provider&x=1"),
        (false, true)
    );
}

#[test]
fn a_document_item_without_a_side_never_applies() {
    assert_eq!(applies("override://0.0.0.0/bar?configVersion=v2.7&x=1"), (false, false));
    assert_eq!(
        applies("override://0.0.0.0/bar?configVersion=v2.7&side=*&x=1"),
        (false, false)
    );
}

#[test]
fn a_document_without_a_version_counts_as_versioned() {
    // Java writes `null` as the version.
    assert_eq!(applies("override://0.0.0.0/bar?configVersion=null&x=1"), (false, false));
    assert_eq!(
        applies("override://0.0.0.0/bar?configVersion=null&side=consumer&x=1"),
        (true, false)
    );
}

#[test]
fn the_address_in_a_document_is_that_of_the_process_on_its_side() {
    assert_eq!(
        applies("override://10.0.0.9/bar?configVersion=v2.7&side=consumer&x=1"),
        (true, false)
    );
    assert_eq!(
        applies("override://10.0.0.1/bar?configVersion=v2.7&side=consumer&x=1"),
        (false, false)
    );
    assert_eq!(
        applies("override://10.0.0.1/bar?configVersion=v2.7&side=provider&x=1"),
        (false, true)
    );
    assert_eq!(
        applies("override://10.0.0.9/bar?configVersion=v2.7&side=provider&x=1"),
        (false, false)
    );
}

#[test]
fn a_document_selects_a_port_by_its_provider_addresses() {
    let rule = |addresses| {
        format!("override://10.0.0.1:20880/bar?configVersion=v2.7&side=provider&providerAddresses={addresses}&x=1")
    };
    assert_eq!(applies(&rule("10.0.0.1:20880")), (false, true));
    assert_eq!(applies(&rule("10.0.0.1:20881")), (false, false));
    // The port in the address itself is ignored, unlike in Dubbo 2.7.
    assert_eq!(
        applies("override://10.0.0.1:7/bar?configVersion=v2.7&side=provider&x=1"),
        (false, true)
    );
    assert_eq!(
        applies("override://10.0.0.9:7/bar?configVersion=v2.7&side=consumer&x=1"),
        (true, false)
    );
}

#[test]
fn an_override_url_for_all_hosts_applies_to_both_sides() {
    assert_eq!(applies("override://0.0.0.0/bar?x=1"), (true, true));
    assert_eq!(applies("override://0.0.0.0/bar?side=*&x=1"), (true, true));
    assert_eq!(applies("override://0.0.0.0/bar?side=consumer&x=1"), (true, false));
    assert_eq!(applies("override://0.0.0.0/bar?side=provider&x=1"), (false, true));
}

#[test]
fn an_override_url_with_a_port_applies_to_that_provider_on_both_sides() {
    assert_eq!(applies("override://10.0.0.1:20880/bar?x=1"), (true, true));
    assert_eq!(applies("override://10.0.0.1:20881/bar?x=1"), (false, false));
    assert_eq!(applies("override://10.0.0.2:20880/bar?x=1"), (false, false));
    assert_eq!(applies("override://0.0.0.0:20880/bar?x=1"), (true, true));
    assert_eq!(applies("override://0.0.0.0:20881/bar?x=1"), (false, false));
}

#[test]
fn an_override_url_with_only_a_host_applies_to_that_consumer() {
    assert_eq!(applies("override://10.0.0.9/bar?x=1"), (true, false));
    assert_eq!(applies("override://10.0.0.8/bar?x=1"), (false, false));
    // It does not apply to a provider at the same address.
    assert_eq!(applies("override://10.0.0.1/bar?x=1"), (false, false));
}

#[test]
fn an_ipv6_address_matches_with_and_without_brackets() {
    let configurators = of_texts(&["override://[fd00::9]/bar?configVersion=v2.7&side=consumer&x=1"]);
    let context = OverrideContext {
        local_host: "fd00::9",
        ..CONSUMER
    };
    assert_eq!(x(&configurators, MERGED, &context).as_deref(), Some("1"));
    let provider = MERGED.replace("10.0.0.1", "[fd00::1]");
    let configurators = of_texts(&["override://[fd00::1]:20880/bar?x=1"]);
    assert_eq!(x(&configurators, &provider, &CONSUMER).as_deref(), Some("1"));
}

#[test]
fn a_consumer_url_is_changed_by_overrides_for_consumers_without_provider_conditions() {
    let own = "consumer://10.0.0.9/com.foo.Bar?application=web&group=g&side=consumer&version=1.0";
    let applies = |rule| x(&of_texts(&[rule]), own, &CONSUMER).is_some();
    assert!(applies("override://0.0.0.0/bar?configVersion=v2.7&side=consumer&x=1"));
    assert!(applies("override://0.0.0.0/bar?x=1"));
    assert!(!applies("override://10.0.0.1:20880/bar?x=1"));
    assert!(!applies(
        "override://0.0.0.0/bar?configVersion=v2.7&side=consumer&providerAddresses=10.0.0.1:20880&x=1"
    ));
}

#[test]
fn the_side_parameter_of_a_merged_url_is_ignored() {
    // The merged URL of a consumer still has the provider's value.
    let merged = MERGED.replace("side=consumer", "side=provider");
    let rule = of_texts(&["override://0.0.0.0/bar?configVersion=v2.7&side=consumer&x=1"]);
    assert_eq!(x(&rule, &merged, &CONSUMER).as_deref(), Some("1"));
    let rule = of_texts(&["override://0.0.0.0/bar?~side=consumer&x=1"]);
    assert_eq!(x(&rule, &merged, &CONSUMER).as_deref(), Some("1"));
}

#[test]
fn a_disabled_override_or_one_without_a_host_does_nothing() {
    assert_eq!(applies("override://0.0.0.0/bar?enabled=false&x=1"), (false, false));
    assert_eq!(applies("override:///bar?x=1"), (false, false));
    let configurators = of_texts(&["override://0.0.0.0/*?x=1"]);
    assert_eq!(x(&configurators, "dubbo:///com.foo.Bar", &CONSUMER), None);
}
