//! For any sequence of commands, the state must agree with the model.

use std::collections::BTreeMap;

use orana_state::{CommandAction, CommandEffect, CommandOutcome, State, WriteOp};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use super::compare;
use super::interpreter::History;
use super::script::scripts;

proptest! {
    #![proptest_config(super::cases(64))]

    #[test]
    fn every_outcome_every_change_and_the_whole_tree_are_those_of_the_model(script in scripts(60)) {
        let (mut history, mut state) = (History::new(), State::new());
        for steps in &script {
            let expected = history.apply(steps);
            compare::apply(&mut state, &expected);
            compare::all(&state, &history.model, expected.entry.index);
        }
    }
}

#[test]
fn a_long_history_with_a_large_tree_agrees_with_the_model() {
    let mut runner = TestRunner::deterministic();
    let (mut history, mut state) = (History::new(), State::new());
    for _ in 0..12 {
        let script = scripts(80).new_tree(&mut runner).expect("a script").current();
        for steps in &script {
            let expected = history.apply(steps);
            compare::apply(&mut state, &expected);
        }
        compare::all(&state, &history.model, history.entries.len() as u64);
    }
}

/// Checks that the scripts cover all effects and rejections. Otherwise the comparisons would prove little.
#[test]
fn the_scripts_cover_every_effect_and_every_rejection() {
    let mut runner = TestRunner::deterministic();
    let mut seen: BTreeMap<String, u32> = BTreeMap::new();
    let (mut deepest, mut widest, mut most) = (0, 0, 0);
    for _ in 0..160 {
        let script = scripts(60).new_tree(&mut runner).expect("a script").current();
        let mut history = History::new();
        for steps in &script {
            let expected = history.apply(steps);
            for (command, outcome) in expected.entry.commands.iter().zip(&expected.outcomes) {
                tally(&mut seen, &command.action, outcome);
            }
            let nodes = &history.model.nodes;
            deepest = nodes
                .keys()
                .map(|path| path.matches('/').count())
                .max()
                .unwrap_or(0)
                .max(deepest);
            most = nodes.len().max(most);
            widest = nodes
                .keys()
                .map(|path| history.model.children(path).len())
                .max()
                .unwrap_or(0)
                .max(widest);
        }
    }
    let wanted = "
        Grant Ok, Revoke Ok, Revoke LeaseGone, Reap Ok, Reap NoNode, Reap NotEmpty, Reject Malformed,
        Create Ok, Create NoNode, Create NodeExists, Create NoAuth, Create NoChildrenForEphemerals,
        Create InvalidAcl, Create BadArguments, Create LeaseGone,
        Delete Ok, Delete NoNode, Delete NotEmpty, Delete BadVersion, Delete NoAuth, Delete BadArguments,
        SetData Ok, SetData NoNode, SetData BadVersion, SetData NoAuth, SetData BadArguments,
        SetAcl Ok, SetAcl NoNode, SetAcl BadVersion, SetAcl NoAuth, SetAcl InvalidAcl, SetAcl BadArguments,
        Check Ok, Check NoNode, Check BadVersion, Check NoAuth, Check BadArguments,
        Multi Ok, Multi refused, Multi LeaseGone";
    for pair in wanted.split(',').map(str::trim) {
        let times = seen.get(pair).copied().unwrap_or(0);
        assert!(times >= 5, "{pair}: {times} times; all: {seen:#?}");
    }
    assert!(
        deepest >= 20 && widest >= 60 && most >= 120,
        "{deepest} deep, {widest} wide, {most} nodes"
    );
}

fn tally(seen: &mut BTreeMap<String, u32>, action: &CommandAction, outcome: &CommandOutcome) {
    let mut count = |what: &str, result: Result<(), String>| {
        let result = result.map_or_else(|rejection| rejection, |()| "Ok".into());
        *seen.entry(format!("{what} {result}")).or_default() += 1;
    };
    let result = outcome.result.as_ref().map_err(|rejection| format!("{rejection:?}"));
    match (action, result) {
        (CommandAction::Multi(writes), Ok(CommandEffect::Multi(results))) => {
            let rejected = results.iter().any(Result::is_err);
            count("Multi", if rejected { Err("refused".into()) } else { Ok(()) });
            for (write, result) in writes.iter().zip(results) {
                count(
                    name(write),
                    result.as_ref().map(drop).map_err(|rejection| format!("{rejection:?}")),
                );
            }
        }
        (CommandAction::Multi(_), result) => count("Multi", result.map(drop)),
        (CommandAction::Write(write), result) => count(name(write), result.map(drop)),
        (CommandAction::Grant { .. } | CommandAction::GrantWithId { .. }, result) => count("Grant", result.map(drop)),
        (CommandAction::Revoke(_), result) => count("Revoke", result.map(drop)),
        (CommandAction::Reap(_), result) => count("Reap", result.map(drop)),
        (CommandAction::Expire { .. }, result) => count("Expire", result.map(drop)),
        (CommandAction::Attach { .. }, result) => count("Attach", result.map(drop)),
        (CommandAction::Reject(_), result) => count("Reject", result.map(drop)),
        (CommandAction::UseLogFormat(_), result) => count("UseLogFormat", result.map(drop)),
        (CommandAction::Register(_), result) => count("Register", result.map(drop)),
        (CommandAction::Deregister { .. }, result) => count("Deregister", result.map(drop)),
        (CommandAction::WriteRecord(_), result) => count("WriteRecord", result.map(drop)),
        (CommandAction::Audited(_), result) => count("Audited", result.map(drop)),
        (CommandAction::SetInstance(_), result) => count("SetInstance", result.map(drop)),
        (CommandAction::RemoveDirectory(_), result) => count("RemoveDirectory", result.map(drop)),
        (CommandAction::ReportDisconnection, result) => count("ReportDisconnection", result.map(drop)),
        (CommandAction::ForgetDeletedConfig(_), result) => count("ForgetDeletedConfig", result.map(drop)),
        (CommandAction::WriteSiteCopies(_), result) => count("WriteSiteCopies", result.map(drop)),
        (
            CommandAction::NoteDeregistration(_)
            | CommandAction::Checkpoint
            | CommandAction::BindPods(_)
            | CommandAction::SetPressureThreshold(_),
            result,
        ) => count("Marker", result.map(drop)),
        (CommandAction::ImportStats(_), result) => count("ImportStats", result.map(drop)),
        (CommandAction::Hide { .. }, result) => count("Hide", result.map(drop)),
        (CommandAction::Preserve { .. }, result) => count("Preserve", result.map(drop)),
        (CommandAction::ReportHeartbeatStatus { .. }, result) => count("ReportHeartbeatStatus", result.map(drop)),
    }
}

fn name(write: &WriteOp) -> &'static str {
    match write {
        WriteOp::Create { .. } => "Create",
        WriteOp::Delete { .. } => "Delete",
        WriteOp::SetData { .. } => "SetData",
        WriteOp::SetAcl { .. } => "SetAcl",
        WriteOp::Check { .. } => "Check",
        WriteOp::Reject(_) => "Reject",
        WriteOp::CreateWithParents { .. } => "CreateWithParents",
    }
}
