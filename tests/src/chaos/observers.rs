//! The applications that run for the whole test and report what they see. This file turns their lines into history.
//!
//! ```text
//! CALL MILLIS [PORT,PORT,…] TARGET|- [ERROR]     a consumer
//! HELD CLIENT FROM_MILLIS UNTIL_MILLIS           the Curator application
//! WRITE MILLIS NUMBER acknowledged|rejected|unknown
//! CHANGED DATA_ID GROUP VERSION                  the config listener
//! HISTORY PROTOCOL SUCCESSES CONFLICTS UNKNOWN VERDICT      the competitors, at the end
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use super::applications::{Application, Launcher};
use super::history::{
    Call, ConfigDelivery, History, LockHold, Recorder, RegisterHistory, Time, View, WriteOutcome, ZnodeWrite,
};
use super::in_parallel;
use super::plan::Stack;

/// Enough for the cause of a failed call. Dubbo's messages go on for thousands of characters.
const MAX_ERROR_CHARS: usize = 160;
/// Longer than Porcupine may take for one history.
const CHECK_TIMEOUT: Duration = Duration::from_secs(120);
const COMPARE_AND_SET_PROTOCOLS: usize = 2;

pub(super) struct Observer {
    kind: ObserverKind,
    application: Application,
}

#[derive(Clone, Copy)]
enum ObserverKind {
    Consumer(Stack),
    Worker,
    ConfigListener,
}

impl Observer {
    /// The providers must be running.
    pub(super) fn start_all(launcher: &Launcher<'_>) -> Result<Vec<Observer>> {
        let consumers = Stack::ALL.map(ObserverKind::Consumer).into_iter();
        let kinds = consumers.chain([ObserverKind::Worker, ObserverKind::ConfigListener]);
        in_parallel(kinds, |kind| {
            let application = match kind {
                ObserverKind::Consumer(stack) => launcher.start_consumer(stack)?,
                ObserverKind::Worker => launcher.start_worker()?,
                ObserverKind::ConfigListener => launcher.start_config_listener()?,
            };
            Ok(Observer { kind, application })
        })
    }

    /// Records what the application has printed since the last time. Fails if it has exited.
    pub(super) fn collect(&mut self, recorder: &Recorder) -> Result<()> {
        for line in self.application.process.take_lines()? {
            record(self.kind, &line, recorder).with_context(|| format!("cannot parse `{line}`"))?;
        }
        Ok(())
    }
}

/// Ignores other lines, which are the application's log.
fn record(kind: ObserverKind, line: &str, recorder: &Recorder) -> Result<()> {
    let time = |millis: &str| millis.parse().map(|millis| recorder.time_of(millis));
    let words = Vec::from_iter(line.split(' '));
    let mut history = recorder.history();
    match (kind, &words[..]) {
        (ObserverKind::Consumer(stack), ["CALL", at, listed, target, error @ ..]) => history.calls.push(Call {
            at: time(at)?,
            stack,
            listed: parse_ports(listed)?,
            target: (*target != "-").then(|| target.parse()).transpose()?,
            error: (!error.is_empty()).then(|| error.join(" ").chars().take(MAX_ERROR_CHARS).collect()),
        }),
        (ObserverKind::Worker, ["HELD", client, from, until]) => {
            let period = time(from)?..time(until)?;
            // The client repeats the line while its hold gets longer.
            let holds = &mut history.lock_holds;
            holds.retain(|hold| hold.client != *client || hold.period.start != period.start);
            holds.push(LockHold {
                client: (*client).to_owned(),
                period,
            });
        }
        (ObserverKind::Worker, ["WRITE", at, number, outcome]) => history.writes.push(ZnodeWrite {
            at: time(at)?,
            number: number.parse()?,
            outcome: parse_outcome(outcome)?,
        }),
        (ObserverKind::ConfigListener, ["CHANGED", _, _, content]) => history.config_deliveries.push(ConfigDelivery {
            at: recorder.now(),
            // A config that has vanished is older than every version.
            version: if content.is_empty() { 0 } else { content.parse()? },
        }),
        _ => {}
    }
    Ok(())
}

/// Stops the competitors, and records what they say about their histories.
pub(super) fn collect_registers(mut competitors: Application, recorder: &Recorder) -> Result<()> {
    competitors.process.send_line("CHECK")?;
    for _ in 0..COMPARE_AND_SET_PROTOCOLS {
        let line = competitors.process.wait_for("HISTORY", CHECK_TIMEOUT)?;
        let [protocol, successes, conflicts, unknown, verdict] = Vec::from_iter(line.split(' '))[..] else {
            bail!("cannot parse `{line}`");
        };
        recorder.history().registers.push(RegisterHistory {
            at: recorder.now(),
            protocol: protocol.to_owned(),
            successes: successes.parse()?,
            conflicts: conflicts.parse()?,
            unknown_outcomes: unknown.parse()?,
            verdict: verdict.to_owned(),
        });
    }
    Ok(())
}

fn parse_ports(list: &str) -> Result<BTreeSet<u16>> {
    let ports = list.trim_matches(['[', ']']).split_terminator(',');
    ports.map(|port| Ok(port.parse()?)).collect()
}

fn parse_outcome(word: &str) -> Result<WriteOutcome> {
    match word {
        "acknowledged" => Ok(WriteOutcome::Acknowledged),
        "rejected" => Ok(WriteOutcome::Rejected),
        "unknown" => Ok(WriteOutcome::Unknown),
        _ => bail!("unknown outcome `{word}`"),
    }
}

/// What the applications see now. Fails unless each has made progress after `since`, so that an application that hangs
/// cannot pass the checks by reporting nothing.
pub(super) fn current_view(history: &History, since: Time) -> Result<View> {
    let mut listed = BTreeSet::new();
    for stack in Stack::ALL {
        let latest = history.calls.iter().rfind(|call| call.stack == stack);
        let call = latest.filter(|call| call.at > since);
        listed.extend(
            &call
                .with_context(|| format!("the {stack} consumer makes no calls"))?
                .listed,
        );
    }
    let is_new_write = |write: &ZnodeWrite| write.at > since && write.outcome == WriteOutcome::Acknowledged;
    ensure!(history.writes.iter().any(is_new_write), "Curator cannot write");
    let is_new_hold = |hold: &LockHold| hold.period.end > since;
    ensure!(
        history.lock_holds.iter().any(is_new_hold),
        "no Curator client gets the lock"
    );
    let delivery = history.config_deliveries.last().context("the listener has no config")?;
    Ok(View {
        listed,
        config_version: delivery.version,
    })
}
