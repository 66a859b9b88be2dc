//! Drains, versions of texts and the audit log.

use orana_core::Timestamp;
use orana_core::audit::{AuditEvent, DrainId};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{
    AclEntry, Area, ChangeKind, Command, CommandAction, NodeLifetime, RecordWrite, RejectionReason, State, WriteOp,
    Zxid,
};

const PROVIDERS: &str = "/dubbo/a.B/providers";
const RULE: &str = "/dubbo/config/dubbo/shop.configurators";

fn create(path: &str, data: &str) -> WriteOp {
    WriteOp::CreateWithParents {
        path: path.into(),
        data: Some(data.into()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        siblings: Vec::new(),
    }
}

/// Returns the changes that clients see.
fn apply(state: &mut State, action: CommandAction) -> Result<Vec<(ChangeKind, String)>, RejectionReason> {
    let mut changes = Vec::new();
    state.apply_command(&Command::of_server(action), &mut changes).result?;
    let visible = changes.iter().filter(|change| change.path.starts_with('/'));
    Ok(visible.map(|change| (change.kind, change.path.to_string())).collect())
}

fn set_drain(target: &str, is_on: bool) -> CommandAction {
    let records = vec![RecordWrite::new(Area::Drains, &[target], is_on.then(Vec::new))];
    let id = DrainId {
        address: target.to_owned(),
        namespace: None,
    };
    let event = if is_on {
        AuditEvent::DrainStarted(id)
    } else {
        AuditEvent::DrainEnded(id)
    };
    CommandAction::Audited(Box::new(AuditedChange {
        note: Some(AuditNote::new(event, None)),
        records,
        ..AuditedChange::default()
    }))
}

#[test]
fn an_instance_is_listed_again_when_its_last_drain_ends() -> Result<(), RejectionReason> {
    let provider = |port: u16| format!("{PROVIDERS}/dubbo%3A%2F%2Fh%3A{port}%2Fa.B");
    let listed = |state: &State| {
        state
            .node(PROVIDERS)
            .map(|node| (node.children().count(), node.stat().num_children))
    };
    let state = &mut State::new();
    for port in [1, 2] {
        apply(state, CommandAction::Write(create(&provider(port), "")))?;
    }
    assert_eq!(
        apply(state, set_drain("h:1", true))?,
        [(ChangeKind::Deleted, provider(1))]
    );
    assert_eq!(listed(state), Some((1, 1)));
    assert!(state.node(&provider(1)).is_some());
    assert_eq!(
        apply(state, set_drain("h", true))?,
        [(ChangeKind::Deleted, provider(2))]
    );
    assert_eq!(apply(state, CommandAction::Write(create(&provider(3), "")))?, []);
    assert_eq!(apply(state, set_drain("h:1", false))?, []);
    assert_eq!(listed(state), Some((0, 0)));
    assert_eq!(
        apply(state, set_drain("h", false))?,
        [1, 2, 3].map(|port| (ChangeKind::Created, provider(port)))
    );
    Ok(())
}

#[test]
fn a_drain_covers_the_same_hosts_whether_they_register_before_or_during_it() -> Result<(), RejectionReason> {
    for (drain, host, is_covered) in [
        ("[::1]:2", "0:0:0:0:0:0:0:1", true),
        ("::1", "[::1%eth0]", true),
        ("10.0.0.1:2", "::ffff:10.0.0.1", true),
        ("shop-1@public", "SHOP-1", true),
        ("h:1", "h:1", false),
        ("h@dev", "h@dev", false),
    ] {
        let state = &mut State::new();
        let data = format!(r#"{{"address":"{host}","port":2}}"#);
        let listed = |state: &State| state.node("/services/shop").map(|node| node.children().count());
        apply(state, CommandAction::Write(create("/services/shop/before", &data)))?;
        apply(state, set_drain(drain, true))?;
        apply(state, CommandAction::Write(create("/services/shop/during", &data)))?;
        assert_eq!(listed(state), Some(if is_covered { 0 } else { 2 }), "{drain}");
        apply(state, set_drain(drain, false))?;
        assert_eq!(listed(state), Some(2), "{drain}");
    }
    Ok(())
}

#[test]
fn a_drain_finds_providers_below_the_directory_of_an_application() -> Result<(), RejectionReason> {
    let provider = "/services/a.B/providers/dubbo%3A%2F%2Fh%3A1%2Fa.B";
    let state = &mut State::new();
    apply(state, set_drain("*", true))?;
    apply(state, CommandAction::Write(create(provider, "")))?;
    assert_eq!(
        apply(state, set_drain("*", false))?,
        [(ChangeKind::Created, provider.to_owned())]
    );
    Ok(())
}

#[test]
fn a_drain_reads_the_directories_of_its_scope_and_those_that_have_changed_since() -> Result<(), RejectionReason> {
    let [found, skipped, later] =
        ["a", "b", "c"].map(|name| format!("/dubbo/{name}/providers/dubbo%3A%2F%2Fh%3A1%2F{name}"));
    let (state, mut action) = (&mut State::new(), set_drain("h:1", true));
    for path in [&found, &skipped] {
        apply(state, CommandAction::Write(create(path, "")))?;
    }
    if let CommandAction::Audited(change) = &mut action {
        change.drain_scope.searched = Some(state.zxid());
        change
            .drain_scope
            .directories
            .insert(orana_state::ServiceDirectory::public("/dubbo/a/providers"));
    }
    apply(state, CommandAction::Write(create(&later, "")))?;
    assert_eq!(
        apply(state, action)?,
        [found, later].map(|path| (ChangeKind::Deleted, path))
    );
    Ok(())
}

#[test]
fn a_text_keeps_its_last_hundred_versions() -> Result<(), RejectionReason> {
    let state = &mut State::new();
    apply(state, CommandAction::Write(create(RULE, "1")))?;
    for text in (2..=150).chain([150]) {
        let data = Some(text.to_string().into());
        apply(
            state,
            CommandAction::Write(WriteOp::SetData {
                path: RULE.into(),
                data,
                version: -1,
            }),
        )?;
    }
    assert!(state.versions(RULE).map(|version| version.number).eq((51..=150).rev()));
    assert!(
        state
            .versions(RULE)
            .all(|version| version.data == version.number.to_string().as_bytes())
    );
    assert_eq!(state.audit_log().count(), 150);

    // After a year, the next change removes the entries and all but two versions. One timestamp alone may be wrong.
    state.start_entry(1, Timestamp::from_secs(366 * 86_400));
    state.start_entry(2, Timestamp::from_secs(367 * 86_400));
    apply(state, set_drain("h", true))?;
    assert_eq!((state.audit_log().count(), state.versions(RULE).count()), (1, 2));
    apply(
        state,
        CommandAction::Write(WriteOp::Delete {
            path: RULE.into(),
            version: -1,
        }),
    )?;
    assert!(state.versions(RULE).map(|version| version.data).eq([&b""[..], b"150"]));
    Ok(())
}

#[test]
fn a_change_with_a_failed_condition_leaves_nothing() {
    let state = &mut State::new();
    let change = AuditedChange {
        writes: vec![create(RULE, "1")],
        records: vec![RecordWrite::new(Area::Drafts, &["b"], Some(Vec::new())).expecting(Zxid(7))],
        ..AuditedChange::default()
    };
    assert_eq!(
        apply(state, CommandAction::Audited(change.into())),
        Err(RejectionReason::BadVersion)
    );
    assert_eq!(state.stats().nodes, State::new().stats().nodes);
}
