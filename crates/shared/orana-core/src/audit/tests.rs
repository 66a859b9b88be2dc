//! Tests the decisions that are derived from an audit event.

use super::*;

fn instance(name: &str) -> AuditedInstance {
    AuditedInstance {
        service: AuditedService {
            id: format!("{name}@G@dev"),
            name: name.to_owned(),
            namespace: NamespaceId::from_stored("dev"),
        },
        address: "h:1".to_owned(),
    }
}

fn config() -> ConfigName {
    ConfigName {
        namespace: NamespaceId::from_stored("dev"),
        group: "G".to_owned(),
        data_id: "shop.yaml".to_owned(),
    }
}

fn drain() -> DrainId {
    DrainId {
        address: "h:1".to_owned(),
        namespace: Some(NamespaceId::from_stored("dev")),
    }
}

#[test]
fn an_event_keeps_its_namespace_whatever_its_names_contain() {
    let call = AuditEvent::MethodCalled {
        instance: instance("my shop"),
        method: "find".to_owned(),
    };
    let policy = AuditEvent::SitePolicySet {
        policy: SitePolicy::Both,
        services: vec![instance("a, b").service],
    };
    let release = AuditEvent::SuspectsReleased {
        service: Some(instance("shop").service),
        namespace: None,
    };
    let creation = AuditEvent::NamespaceCreated {
        namespace: NamespaceId::from_stored("dev"),
    };
    for (event, text) in [
        (call, "call my shop@G@dev find at h:1"),
        (policy, "site policy both a, b@G@dev"),
        (release, "release suspects shop@G@dev"),
        (creation, "create namespace dev"),
        (
            AuditEvent::InstanceDisabled(instance("shop")),
            "disable instance h:1 of shop@G@dev",
        ),
        (
            AuditEvent::RolloutCompleted(config()),
            "complete rollout dev/G/shop.yaml",
        ),
        (AuditEvent::DrainStarted(drain()), "drain h:1@dev"),
    ] {
        assert_eq!(event.to_string(), text);
        assert_eq!(event.namespace(), Some("dev"), "{event}");
    }
    let account = AuditedAccount {
        revoked_tokens: Vec::new(),
        name: "a@b@c".to_owned(),
        role: "viewer".to_owned(),
    };
    assert_eq!(AuditEvent::UserAdded(account).namespace(), None);
}

#[test]
fn only_new_versions_and_started_drains_can_be_undone() {
    let started = drain();
    for (event, expected) in [
        (AuditEvent::ConfigPublished(config()), Some(UndoAction::RestoreVersions)),
        (
            AuditEvent::RolloutCompleted(config()),
            Some(UndoAction::RestoreVersions),
        ),
        (
            AuditEvent::RolloutChanged {
                config: config(),
                step: RolloutStep::Started,
            },
            None,
        ),
        (AuditEvent::DrainStarted(drain()), Some(UndoAction::EndDrain(&started))),
        (AuditEvent::DrainDenied(drain()), None),
    ] {
        assert_eq!(event.undo(), expected, "{event:?}");
    }
}

#[test]
fn a_denied_request_is_never_mistaken_for_the_operation_that_it_names() {
    let event = AuditEvent::RequestDenied {
        operation: "drain".to_owned(),
        resource: "h:1".to_owned(),
    };
    assert!(event.is_rejection());
    assert_eq!(event.drain(), None);
    assert_eq!(event.undo(), None);
}

#[test]
fn truncation_bounds_each_field_and_preserves_the_others() {
    let mut event = AuditEvent::InstanceDisabled(instance(&"店".repeat(10_000)));
    event.truncate();
    assert!(event.subject().len() < 1100);
    assert_eq!(event.namespace(), Some("dev"));
    assert_eq!(event.address(), Some("h:1"));

    let mut event = AuditEvent::ConfigsDeleted(vec![config(); 1000]);
    event.truncate();
    assert_eq!(event, AuditEvent::ConfigsDeleted(vec![config(); 32]));
}
