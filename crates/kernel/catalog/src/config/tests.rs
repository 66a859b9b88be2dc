//! Plans, applied to a state, and what readers and the history then say.

use std::collections::BTreeMap;

use orana_access::AccessScopes;
use orana_core::NamespaceId;
use orana_core::audit::AuditEvent;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{AclEntry, Area, CommandAction, Permission, RecordWrite, ServiceDirectory, WriteOp};

use super::*;
use crate::fixture::Fixture;
use crate::{Author, CatalogError};

fn id(namespace: &str, group: &str, data_id: &str) -> ConfigId {
    ConfigId::new(&NamespaceId::from_stored(namespace), group, data_id).expect("an id")
}

fn version(content: &str, format: &str) -> Option<Version> {
    Some(Version {
        content: content.into(),
        data_key: String::new(),
        attributes: ConfigAttributes {
            format: format.to_owned(),
            ..ConfigAttributes::default()
        },
    })
}

impl Fixture {
    fn write(&mut self, id: &ConfigId, audience: Option<Audience>, version: Option<Version>) {
        let write = ConfigWrite {
            id: id.clone(),
            audience,
            version,
            named: None,
            expected: None,
        };
        self.commit(&write);
    }

    fn commit(&mut self, write: &ConfigWrite) {
        let mut plan = ConfigPlan::default();
        plan.add(&self.state, &[], Author::Server, write).expect("a plan");
        self.apply(CommandAction::Audited(Box::new(AuditedChange {
            note: Some(AuditNote::new(AuditEvent::ConfigPublished(write.id.to_name()), None)),
            ..plan.change
        })));
    }

    fn config(&self, id: &ConfigId) -> Config {
        Config::read(&self.state, id).expect("a configuration")
    }
}

#[test]
fn a_version_is_the_text_with_its_attributes_in_every_namespace() {
    for namespace in ["public", "dev"] {
        let mut fixture = Fixture::default();
        let id = id(namespace, "G", "a___b");
        let versions = [
            version("a: 1", "yaml"),
            version("a: 1", "text"),
            version("a: 2", ""),
            version("a: 3", "yaml"),
            None,
        ];
        for version in &versions {
            fixture.write(&id, None, version.clone());
            assert_eq!(fixture.config(&id).version(), version.as_ref());
        }
        let kept = history(&fixture.state, &id).expect("a history");
        let oldest_first: Vec<_> = kept.iter().rev().map(|entry| entry.version.clone()).collect();
        assert_eq!(oldest_first, versions, "{namespace}");
        assert!(kept[0].audit.is_some());
        let deletion = &fixture.state.audit_entry(kept[0].zxid).expect("an entry");
        let writes = recorded_writes(&fixture.state, deletion).expect("writes");
        assert_eq!((&writes[0].before, &writes[0].after), (&versions[3], &None));
        fixture.write(&id, None, version("new", ""));
        assert_eq!(fixture.config(&id).version(), version("new", "").as_ref());
        assert_eq!(ConfigId::all(&fixture.state, None), [id]);
    }
}

#[test]
fn a_node_is_found_in_both_spellings() {
    for name in ["a$b", "a___b"] {
        let mut fixture = Fixture::default();
        fixture.create(&format!("/dubbo/config/G/{name}"), "1");
        let id = id("public", "G", "a___b");
        fixture.write(&id, None, version("2", ""));
        assert_eq!(history(&fixture.state, &id).expect("a history").len(), 2, "{name}");
        assert_eq!(ConfigId::all(&fixture.state, None), [id]);
    }
}

#[test]
fn a_metadata_document_never_hides_a_config() {
    let document = r#"{"app":"bank.yaml","revision":"7a","services":{}}"#;
    let id = id("public", "7a", "bank.yaml");
    let mut fixture = Fixture::default();
    fixture.write(&id, None, version(document, ""));
    assert!(fixture.state.node("/dubbo/metadata/bank.yaml/7a").is_some() && fixture.config(&id).is_generated);
    fixture.write(&id, None, version("limit: 1", ""));
    assert_eq!(fixture.config(&id).version(), version("limit: 1", "").as_ref());
    fixture.write(&id, None, version(document, ""));
    assert!(
        !fixture.config(&id).is_generated,
        "it is an ordinary write with a version"
    );
    assert_eq!(history(&fixture.state, &id).expect("a history").len(), 2);
}

#[test]
fn a_client_gets_the_most_special_release() {
    let mut fixture = Fixture::default();
    let id = id("public", "G", "k");
    fixture.write(&id, None, version("all", ""));
    fixture.write(&id, Some(Audience::Tag("beta".into())), version("tag", ""));
    fixture.write(
        &id,
        Some(Audience::Addresses(vec!["10.0.0.1".into()])),
        version("address", "yaml"),
    );
    fixture.write(&id, Some(Audience::Label("zone=a/1".into())), version("label", ""));
    let config = fixture.config(&id);
    for (address, label, tag, expected) in [
        ("10.0.0.1", "zone=a/1", "beta", "address"),
        ("10.0.0.2", "zone=a/1", "beta", "label"),
        ("10.0.0.2", "zone=b", "beta", "tag"),
        ("10.0.0.2", "zone=b", "", "all"),
    ] {
        let client = ConfigClient {
            address: address.into(),
            tag: tag.into(),
            labels: [label.to_owned()].into(),
        };
        assert_eq!(
            config.release_for(&client).expect("a release").stored.version.content,
            expected
        );
    }
}

#[test]
fn a_publication_writes_only_a_change_of_the_expected_text() {
    let mut fixture = Fixture::default();
    let id = id("public", "G", "k");
    fixture.write(&id, None, version("1", "yaml"));
    let config = fixture.config(&id);
    let decide = |version: Option<Version>, replaced: Option<&str>| {
        let publication = Publication {
            audience: None,
            patch: version.map(|version| ConfigPatch {
                attributes: AttributePatch::replacing(version.attributes),
                ..ConfigPatch::of_content(version.content)
            }),
            replaced_md5: replaced.map(orana_wire::nacos::content_md5),
        };
        publication
            .to_write(&config)
            .map(|write| write.map(|write| write.expected))
    };
    assert!(matches!(decide(version("1", "yaml"), None), Ok(None)));
    assert!(matches!(decide(version("1", "text"), None), Ok(Some(None))));
    assert!(matches!(decide(version("2", ""), Some("1")), Ok(Some(Some(changed))) if changed == config.changed));
    assert!(matches!(
        decide(version("2", ""), Some("0")),
        Err(CatalogError::Replaced(_))
    ));
}

#[test]
fn a_corrupt_record_is_an_error_and_no_missing_config() {
    let mut fixture = Fixture::default();
    let id = id("dev", "G", "k");
    fixture.apply(CommandAction::WriteRecord(RecordWrite::new(
        Area::Configs,
        &id.record_names(),
        Some(b"[".to_vec()),
    )));
    let error = Config::read(&fixture.state, &id).expect_err("an error");
    assert_eq!(error.name, "configs/dev/G/k");
}

#[test]
fn a_write_planned_on_a_stale_state_keeps_the_attributes_of_other_writers() {
    for (namespace, data_id, audience) in [
        ("public", "k", None),
        ("dev", "k", None),
        ("dev", "k", Some(Audience::Label("zone=a".into()))),
        ("dev", "k", Some(Audience::Tag("a/b".into()))),
    ] {
        let mut fixture = Fixture::default();
        let id = id(namespace, "G", data_id);
        let read = |fixture: &Fixture| {
            let config = fixture.config(&id);
            config.releases().next().map(|release| release.stored.version.clone())
        };
        fixture.write(&id, audience.clone(), version("1", "json"));
        let publication = Publication {
            audience: audience.clone(),
            patch: Some(ConfigPatch::of_content("3".into())),
            replaced_md5: None,
        };
        let planned = publication.to_write(&fixture.config(&id));
        let stale = planned.expect("no conflict").expect("a write");

        fixture.write(&id, audience.clone(), version("2", "yaml"));
        fixture.commit(&stale);
        assert_eq!(read(&fixture), version("3", "yaml"), "{id} {audience:?}");

        fixture.write(&id, audience.clone(), None);
        fixture.commit(&stale);
        assert_eq!(read(&fixture), version("3", ""), "{id} {audience:?}");
    }
}

#[test]
fn a_zookeeper_write_clears_the_data_key_only_if_it_changes_the_content() {
    let mut fixture = Fixture::default();
    let id = id("public", "G", "k");
    let encrypted = version("cipher", "yaml").map(|version| Version {
        data_key: "key".into(),
        ..version
    });
    fixture.write(&id, None, encrypted.clone());
    for (content, expected) in [("cipher", encrypted), ("plain", version("plain", "yaml"))] {
        fixture.apply(CommandAction::Write(WriteOp::SetData {
            path: id.path().into(),
            data: Some(content.into()),
            version: -1,
        }));
        assert_eq!(fixture.config(&id).version(), expected.as_ref());
        assert_eq!(history(&fixture.state, &id).expect("a history")[0].version, expected);
    }
}

#[test]
fn canary_changes_have_their_own_history() {
    use orana_api::configs::CanaryEventKind::{Started, Stopped, Updated};

    let mut fixture = Fixture::default();
    let id = id("public", "G", "k");
    fixture.write(&id, None, version("stable", ""));
    for canary in [version("1", ""), version("2", ""), None, version("3", "")] {
        fixture.write(&id, Some(Audience::Label("zone=a".into())), canary);
    }
    let changes = canary_history(&fixture.state, &id).expect("a history");
    let shown = changes
        .iter()
        .map(|change| (change.kind, change.version.content.as_utf8().expect("UTF-8")));
    assert_eq!(
        Vec::from_iter(shown),
        [(Started, "3"), (Stopped, "2"), (Updated, "2"), (Started, "1")]
    );
    assert_eq!(history(&fixture.state, &id).expect("a history").len(), 1);
    let entry = fixture.state.audit_entry(changes[0].zxid).expect("an entry");
    assert!(entry.configs.is_empty());
    assert_eq!(changes[0].audit.as_ref().map(|header| &header.note), Some(&entry.note));
}

#[test]
fn a_stale_write_keeps_a_data_key_only_for_the_same_content() {
    for (content, expected) in [("cipher", "key"), ("plain", "")] {
        let mut fixture = Fixture::default();
        let id = id("dev", "G", "k");
        let publication = Publication {
            audience: None,
            patch: Some(ConfigPatch::of_content(content.into())),
            replaced_md5: None,
        };
        let stale = publication.to_write(&fixture.config(&id)).expect("no conflict");
        let encrypted = version("cipher", "").map(|version| Version {
            data_key: "key".into(),
            ..version
        });
        fixture.write(&id, None, encrypted);
        fixture.commit(&stale.expect("a write"));
        assert_eq!(fixture.config(&id).version().expect("a version").data_key, expected);
    }
}

#[test]
fn attributes_count_toward_the_size_of_their_namespace() {
    let mut fixture = Fixture::default();
    let mut described = version("1", "").expect("a version");
    described.attributes.description = "d".repeat(60_000);
    // A release for a tag has no history, so its attributes are stored only once.
    fixture.write(&id("dev", "G", "k"), Some(Audience::Tag("a".into())), Some(described));
    let sizes = fixture.state.namespace_bytes();
    assert!(sizes["dev"] > 60_000 && sizes["public"] < 60_000, "{sizes:?}");
}

#[test]
fn a_site_link_keeps_the_attributes_of_a_mapping() {
    let mut fixture = Fixture::default();
    let id = id("dev", "mapping", "a.Cart");
    fixture.write(&id, None, version("cart", "text"));
    let plan = SiteDocumentPlan::new(
        &fixture.state,
        &AccessScopes::default(),
        &ServiceDirectory::from_stored("dev", "/services/shop"),
        &["a.Cart".to_owned()],
        &BTreeMap::new(),
    );
    fixture.apply(CommandAction::Audited(Box::new(plan.expect("a plan").writes.change)));
    assert_eq!(fixture.config(&id).version(), version("cart,shop", "text").as_ref());
}

#[test]
fn an_acl_treats_clients_of_other_protocols_as_anonymous() {
    use Permission::{Admin, Create, Read};

    for (case, node, granted_to_anyone, config, expected) in [
        ("a read-only config", "G/k", Read, id("public", "G", "k"), [true, false]),
        ("a hidden config", "G/k", Admin, id("public", "G", "k"), [false, false]),
        ("another namespace", "G/k", Admin, id("dev", "G", "k"), [true, true]),
        (
            "ACLs are not inherited",
            "G",
            Read,
            id("public", "G", "k"),
            [true, true],
        ),
        ("a read-only group", "G", Read, id("public", "G", "new"), [true, false]),
        ("an open group", "G", Create, id("public", "G", "new"), [true, true]),
    ] {
        let mut fixture = Fixture::default();
        fixture.create("/dubbo/config/G/k", "1");
        fixture.apply(CommandAction::Write(WriteOp::SetAcl {
            path: format!("/dubbo/config/{node}").into(),
            acl: vec![AclEntry {
                permissions: granted_to_anyone as i32,
                ..AclEntry::open()
            }],
            version: -1,
        }));
        let permits = |access| plan::is_permitted_by_acls(&fixture.state, &config, access);
        assert_eq!([permits(Access::Read), permits(Access::Write)], expected, "{case}");
    }
}

#[test]
fn a_config_may_have_at_most_10_mib_of_content() {
    for (bytes, is_too_large) in [(10 << 20, false), ((10 << 20) + 1, true)] {
        let write = ConfigWrite {
            id: id("public", "G", "k"),
            audience: None,
            version: version(&"a".repeat(bytes), ""),
            named: None,
            expected: None,
        };
        let result = ConfigPlan::default().add(&Fixture::default().state, &[], Author::Server, &write);
        assert_eq!(result.is_err(), is_too_large, "{bytes} bytes");
    }
}
