//! Long names that share templates behave like all other names.

use orana_state::{AclEntry, Command, CommandAction, NodeLifetime, State, WriteOp};
use proptest::prelude::*;

/// Three kinds of names that have little in common.
fn path(number: u8) -> String {
    let methods = ["%2Creserve", "%2C杭州", "%2Cpay"][usize::from(number % 3)].repeat(200);
    format!(
        "/s/dubbo%3A%2F%2F10.0.0.{number}%3A20880%3Fmethods%3D{methods}%26pid%3D{}",
        u32::from(number).pow(3)
    )
}

/// Many nodes have equal data.
fn data_of(path: &str) -> Vec<u8> {
    vec![path.len() as u8 % 4; 200]
}

fn write(path: &str, creates: bool) -> WriteOp {
    let data = Some(data_of(path));
    let (path, acl, lifetime) = (path.into(), vec![AclEntry::open()], NodeLifetime::Persistent);
    if creates {
        WriteOp::Create {
            path,
            data,
            acl,
            lifetime,
            sequential: false,
        }
    } else {
        WriteOp::Delete { path, version: -1 }
    }
}

fn apply(state: &mut State, writes: impl IntoIterator<Item = WriteOp>) {
    state.apply_command(
        &Command::of_server(CommandAction::Multi(writes.into_iter().collect())),
        &mut Vec::new(),
    );
}

fn children(state: &State) -> Vec<String> {
    state
        .node("/s")
        .unwrap()
        .children()
        .map(|child| format!("/s/{}", child.name()))
        .collect()
}

#[test]
fn a_snapshot_has_each_template_once_until_its_last_name_goes() {
    let (state, size) = (&mut State::new(), |state: &State| state.encode().flatten().count());
    apply(state, [write("/s", true)]);
    apply(state, (0..150).map(|number| write(&path(number), true)));
    assert!(size(state) < 150 * 140, "{}", size(state));
    for state in [&*state, &State::decode(state.encode()).unwrap()] {
        let mut copies = std::collections::BTreeSet::new();
        for path in (0..150).map(path) {
            let data = state.node(&path).unwrap().data().unwrap();
            assert_eq!(data, data_of(&path));
            copies.insert(data.as_ptr());
        }
        assert!(copies.len() <= 4, "{} copies of the data", copies.len());
    }
    apply(state, (0..150).map(|number| write(&path(number), false)));
    assert!(size(state) < 1_400, "{}", size(state));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Each transaction creates or deletes some names, and half of them fail at their end.
    #[test]
    fn names_survive_rollbacks_clones_and_snapshots(steps in prop::collection::vec((prop::collection::vec(0..9u8, 1..6), any::<bool>()), 30)) {
        let (mut state, mut model) = (State::new(), Vec::new());
        apply(&mut state, [write("/s", true)]);
        for (numbers, fails) in steps {
            let (clone, mut restored) = (state.clone(), State::decode(state.encode())?);
            let (mut next, mut writes) = (model.clone(), Vec::new());
            for path in numbers.into_iter().map(path) {
                let is_new = next.extract_if(.., |known| *known == path).count() == 0;
                writes.push(write(&path, is_new));
                next.extend(is_new.then_some(path));
            }
            writes.extend(fails.then(|| write("/missing", false)));
            apply(&mut state, writes.clone());
            apply(&mut restored, writes);
            prop_assert_eq!(&children(&clone), &model);
            model = if fails { model } else { next };
            prop_assert_eq!(&children(&state), &model);
            prop_assert!((0..9).map(path).all(|path| state.node(&path).is_some() == model.contains(&path)));
            prop_assert_eq!(state.digest(), restored.digest());
        }
    }
}
