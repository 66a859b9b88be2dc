//! Counts what the original server has shown so far: each operation with each error, and each event
//! with each kind of watch.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use orana_wire::zookeeper::{ClientRequest, EventKind};

use super::{
    observation::Observation,
    script::{SLOTS, ScriptStep},
    script_runner::StepObservations,
};

/// How often each goal has to occur.
pub const MIN_OCCURRENCES: usize = 20;

/// A situation that has to occur.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoverageGoal {
    /// An operation and the error in its reply.
    Reply(&'static str, String),
    /// An event and the kind of watch that caused it.
    Event(EventKind, &'static str),
}

/// How often each situation has occurred.
#[derive(Debug, Default)]
pub struct CoverageCounts {
    counts: BTreeMap<CoverageGoal, usize>,
    watches: [ArmedWatches; SLOTS],
}

/// The watches of a connection, derived from its requests.
#[derive(Debug, Default)]
struct ArmedWatches {
    sets: BTreeMap<&'static str, BTreeSet<String>>,
}

/// Kinds of watches in the coverage table. Events after `setWatches` count separately, because they may
/// report changes of the past.
const DATA: &str = "data";
const EXIST: &str = "exist";
const CHILD: &str = "child";
const PERSISTENT: &str = "persistent";
const RECURSIVE: &str = "recursive";

impl CoverageCounts {
    /// Forgets all watches: an episode uses new nodes.
    pub fn start_episode(&mut self) {
        self.watches = Default::default();
    }

    /// Counts the results of a step.
    pub fn record_step(&mut self, step: &ScriptStep, scene: &StepObservations) {
        for (slot, saw) in scene {
            let mut asks = match step {
                ScriptStep::Send { slot: asking, asks } if asking == slot => asks.iter(),
                _ => [].iter(),
            };
            for one in saw {
                match one {
                    Observation::Connected { .. } | Observation::Closed | Observation::Silent => {
                        self.watches[*slot] = ArmedWatches::default()
                    }
                    Observation::Reply { op, code, parts, .. } => {
                        self.count(CoverageGoal::Reply(op, code.clone()));
                        for (op, code) in parts {
                            self.count(CoverageGoal::Reply(op, code.clone()));
                        }
                        if let Some(request) = asks.next().and_then(|ask| ask.request()) {
                            self.watches[*slot].arm(request, code);
                        }
                    }
                    Observation::Event { kind, path } => {
                        // Events of the past arrive before the reply to the `setWatches` that asks for
                        // them.
                        let asked = asks.clone().next().and_then(|ask| ask.request());
                        for sort in self.watches[*slot].record_event(*kind, path, asked) {
                            self.count(CoverageGoal::Event(*kind, sort));
                        }
                    }
                    Observation::Rejected | Observation::Broken(_) => {}
                }
            }
        }
        if let ScriptStep::Disconnect { slot } | ScriptStep::Expire { slot } = step {
            self.watches[*slot] = ArmedWatches::default();
        }
    }

    fn count(&mut self, goal: CoverageGoal) {
        *self.counts.entry(goal).or_default() += 1;
    }

    /// How often a goal has occurred.
    pub fn occurrences(&self, goal: &CoverageGoal) -> usize {
        self.counts.get(goal).copied().unwrap_or(0)
    }

    /// The goals that have not occurred often enough.
    pub fn missing_goals(&self, goals: &[CoverageGoal]) -> Vec<CoverageGoal> {
        goals
            .iter()
            .filter(|goal| self.occurrences(goal) < MIN_OCCURRENCES)
            .cloned()
            .collect()
    }
}

impl ArmedWatches {
    fn set(&mut self, sort: &'static str) -> &mut BTreeSet<String> {
        self.sets.entry(sort).or_default()
    }

    fn arm(&mut self, request: &ClientRequest<'_>, code: &str) {
        let ok = code == "OK";
        match request {
            ClientRequest::GetData(read) if ok && read.watch => self.insert(DATA, read.path.as_deref()),
            ClientRequest::Exists(read) if ok && read.watch => self.insert(DATA, read.path.as_deref()),
            ClientRequest::Exists(read) if read.watch => self.insert(EXIST, read.path.as_deref()),
            ClientRequest::GetChildren(read) | ClientRequest::GetChildren2(read) if ok && read.watch => {
                self.insert(CHILD, read.path.as_deref());
            }
            ClientRequest::AddWatch(watch) if ok => {
                self.insert(
                    if watch.mode == 0 { PERSISTENT } else { RECURSIVE },
                    watch.path.as_deref(),
                );
            }
            ClientRequest::SetWatches(watches) if ok => {
                for (sort, paths) in [(DATA, &watches.data), (EXIST, &watches.exist), (CHILD, &watches.child)] {
                    paths
                        .iter()
                        .flatten()
                        .for_each(|path| self.insert(sort, path.as_deref()));
                }
            }
            ClientRequest::SetWatches2(watches) if ok => {
                for (sort, paths) in [(PERSISTENT, &watches.persistent), (RECURSIVE, &watches.recursive)] {
                    paths
                        .iter()
                        .flatten()
                        .for_each(|path| self.insert(sort, path.as_deref()));
                }
                self.arm(&ClientRequest::SetWatches(watches.one_shot.clone()), code);
            }
            ClientRequest::RemoveWatches(watches) if ok => {
                let path = watches.path.as_deref().unwrap_or("");
                for set in self.sets.values_mut() {
                    set.remove(path);
                }
            }
            _ => {}
        }
    }

    fn insert(&mut self, sort: &'static str, path: Option<&str>) {
        self.set(sort).insert(path.unwrap_or("").to_owned());
    }

    /// The kinds of watches that can have caused an event. One-shot watches among them are removed.
    fn record_event(&mut self, kind: EventKind, path: &str, asked: Option<&ClientRequest<'_>>) -> Vec<&'static str> {
        if let Some(ClientRequest::SetWatches(_) | ClientRequest::SetWatches2(_)) = asked {
            return vec!["catching up"];
        }
        let mut sorts = Vec::new();
        let once: &[&'static str] = match kind {
            EventKind::NodeCreated => &[EXIST],
            EventKind::NodeDataChanged => &[DATA],
            EventKind::NodeChildrenChanged => &[CHILD],
            EventKind::NodeDeleted => &[DATA, CHILD],
        };
        for sort in once {
            if self.set(sort).remove(path) {
                sorts.push(*sort);
            }
        }
        if self.set(PERSISTENT).contains(path) {
            sorts.push(PERSISTENT);
        }
        let above = |set: &BTreeSet<String>| {
            set.iter().any(|top| {
                path == top
                    || path
                        .strip_prefix(top.as_str())
                        .is_some_and(|rest| rest.starts_with('/'))
            })
        };
        if kind != EventKind::NodeChildrenChanged && above(self.set(RECURSIVE)) {
            sorts.push(RECURSIVE);
        }
        sorts
    }
}

impl fmt::Display for CoverageGoal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CoverageGoal::Reply(op, code) => write!(out, "{op} {code}"),
            CoverageGoal::Event(kind, sort) => write!(out, "{kind:?} {sort}"),
        }
    }
}

impl fmt::Display for CoverageCounts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rows: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (goal, count) in &self.counts {
            let (row, cell) = match goal {
                CoverageGoal::Reply(op, code) => ((*op).to_owned(), format!("{code} {count}")),
                CoverageGoal::Event(kind, sort) => (format!("event {kind:?}"), format!("{sort} {count}")),
            };
            rows.entry(row).or_default().push(cell);
        }
        for (row, cells) in rows {
            writeln!(out, "  {row:<28} {}", cells.join(" · "))?;
        }
        Ok(())
    }
}
