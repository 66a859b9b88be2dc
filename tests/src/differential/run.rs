//! Runs episodes on both servers until the coverage is complete, and reports differences.

use std::{
    fmt, thread,
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};

use super::{
    coverage::{CoverageCounts, CoverageGoal},
    generator,
    known_differences::{self, NOT_SENT, ObservationMatch},
    observation::Observation,
    script::{SLOTS, ScriptStep},
    script_runner::{ScriptRunner, StepObservations},
    shrink,
};

/// The run stops after this many differences.
const MAX_DIFFERENCES: usize = 12;

/// Two servers and the results so far.
#[derive(Debug)]
pub struct DifferentialRun {
    original: ScriptRunner,
    ours: ScriptRunner,
    episodes: u32,
    coverage: CoverageCounts,
    differences: Vec<ScriptDifference>,
}

/// A script after which the two servers differ.
#[derive(Debug)]
pub struct ScriptDifference {
    /// The shortest script that was found.
    pub script: Vec<ScriptStep>,
    /// The step that shows the difference, with the observations of both servers.
    pub difference: StepDifference,
}

/// Different observations of one step.
#[derive(Debug)]
pub struct StepDifference {
    at: usize,
    slot: usize,
    original: Vec<Observation>,
    ours: Vec<Observation>,
}

/// Result of a run.
#[derive(Debug)]
pub struct DifferentialReport {
    /// The differences.
    pub differences: Vec<ScriptDifference>,
    /// The goals that did not occur often enough.
    pub missing_goals: Vec<CoverageGoal>,
    /// Everything that occurred.
    pub coverage: CoverageCounts,
    /// Number of episodes.
    pub episodes: u32,
}

impl DifferentialRun {
    /// A run on two servers without other clients. `original` is the reference.
    pub fn new(original: ScriptRunner, ours: ScriptRunner) -> DifferentialRun {
        DifferentialRun {
            original,
            ours,
            episodes: 0,
            coverage: CoverageCounts::default(),
            differences: Vec::new(),
        }
    }

    /// Runs at least `episodes` episodes, and more until every goal is reached or the time is over.
    pub fn run(
        mut self,
        seed: u64,
        goals: &[CoverageGoal],
        episodes: u32,
        timeout: Duration,
    ) -> Result<DifferentialReport> {
        let start = Instant::now();
        let mut episodes_run = 0;
        loop {
            let lacking = self.coverage.missing_goals(goals);
            let over = start.elapsed() > timeout || self.differences.len() >= MAX_DIFFERENCES;
            if over || (episodes_run >= episodes && lacking.is_empty()) {
                let counts = (self.original.node_count()?, self.ours.node_count()?);
                ensure!(
                    !self.differences.is_empty() || counts.0 == counts.1,
                    "{} has {} nodes, {} has {}",
                    self.original.name,
                    counts.0,
                    self.ours.name,
                    counts.1
                );
                return Ok(DifferentialReport {
                    differences: self.differences,
                    missing_goals: lacking,
                    coverage: self.coverage,
                    episodes: episodes_run,
                });
            }
            let script = generator::episode(seed.wrapping_add(u64::from(episodes_run)), &lacking);
            episodes_run += 1;
            if let Some(difference) = self.run_script(&script, true)? {
                self.reduce_and_report(script, difference)?;
            }
        }
    }

    /// Runs a script on both servers and returns the first difference.
    fn run_script(&mut self, script: &[ScriptStep], counts: bool) -> Result<Option<StepDifference>> {
        self.episodes += 1;
        self.original.start_episode(self.episodes)?;
        self.ours.start_episode(self.episodes)?;
        self.coverage.start_episode();
        let mut difference = None;
        for (at, step) in script.iter().enumerate() {
            // Concurrently, so that neither server's sessions wait for the other server.
            let (original, ours) = thread::scope(|scope| {
                let original = scope.spawn(|| self.original.perform(step));
                let ours = self.ours.perform(step);
                (original.join(), ours)
            });
            let (original, ours) = (
                original.map_err(|_| anyhow!("the thread of the original server panicked"))??,
                ours?,
            );
            if counts {
                self.coverage.record_step(step, &original);
            }
            match compare(at, &original, &ours) {
                StepComparison::Equal => {}
                StepComparison::Diverged => break,
                StepComparison::Different(found) => {
                    difference = Some(found);
                    break;
                }
            }
        }
        self.original.finish_episode()?;
        self.ours.finish_episode()?;
        Ok(difference)
    }

    /// Reduces a difference and stores it, unless a similar one is known.
    fn reduce_and_report(&mut self, mut script: Vec<ScriptStep>, difference: StepDifference) -> Result<()> {
        script.truncate(difference.at + 1);
        let mut last = difference;
        let script = shrink::shortest(script, |shorter| {
            let difference = self.run_script(shorter, false)?;
            let differs = difference.is_some();
            if let Some(difference) = difference {
                last = difference;
            }
            Ok(differs)
        })?;
        if !self.differences.iter().any(|known| known.difference.is_similar(&last)) {
            let difference = ScriptDifference {
                script,
                difference: last,
            };
            eprintln!("{difference}");
            self.differences.push(difference);
        }
        Ok(())
    }
}

/// Result of comparing one step.
enum StepComparison {
    Equal,
    Diverged,
    Different(StepDifference),
}

fn compare(at: usize, original: &StepObservations, ours: &StepObservations) -> StepComparison {
    let nothing = Vec::new();
    let mut parted = false;
    for slot in 0..SLOTS {
        let theirs = original.get(&slot).unwrap_or(&nothing);
        let our = ours.get(&slot).unwrap_or(&nothing);
        let verdicts: Vec<ObservationMatch> = theirs
            .iter()
            .zip(our)
            .map(|(one, other)| known_differences::compare(one, other))
            .collect();
        let first = verdicts.iter().find(|verdict| **verdict != ObservationMatch::Equal);
        match first {
            Some(ObservationMatch::Diverged) => parted = true,
            None if theirs.len() == our.len() => {}
            _ => {
                return StepComparison::Different(StepDifference {
                    at,
                    slot,
                    original: theirs.clone(),
                    ours: our.clone(),
                });
            }
        }
    }
    if parted {
        StepComparison::Diverged
    } else {
        StepComparison::Equal
    }
}

impl StepDifference {
    /// The first pair of observations that differs.
    fn first_pair(&self) -> (Option<&Observation>, Option<&Observation>) {
        let length = self.original.len().max(self.ours.len());
        let pairs = (0..length).map(|at| (self.original.get(at), self.ours.get(at)));
        pairs
            .into_iter()
            .find(|(one, other)| match (one, other) {
                (Some(one), Some(other)) => known_differences::compare(one, other) != ObservationMatch::Equal,
                _ => true,
            })
            .unwrap_or((None, None))
    }

    /// Whether both show the same operation with the same two errors, or the same two kinds of
    /// observations.
    fn is_similar(&self, other: &StepDifference) -> bool {
        let rough = |seen: Option<&Observation>| match seen {
            Some(Observation::Reply { op, code, .. }) => format!("{op} {code}"),
            Some(Observation::Event { kind, .. }) => format!("{kind:?}"),
            Some(seen) => format!("{seen:?}"),
            None => "nothing".to_owned(),
        };
        let of = |difference: &StepDifference| {
            let (one, other) = difference.first_pair();
            (rough(one), rough(other))
        };
        of(self) == of(other)
    }
}

impl fmt::Display for ScriptDifference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "---- a difference, after:")?;
        for step in &self.script {
            writeln!(out, "{}", step.to_string().trim_end())?;
        }
        writeln!(out, "at [{}], original:", self.difference.slot)?;
        self.difference
            .original
            .iter()
            .try_for_each(|seen| writeln!(out, "    {seen:?}"))?;
        writeln!(out, "ours:")?;
        self.difference
            .ours
            .iter()
            .try_for_each(|seen| writeln!(out, "    {seen:?}"))
    }
}

impl fmt::Display for DifferentialReport {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{} episodes; occurred:\n{}", self.episodes, self.coverage)?;
        if !self.missing_goals.is_empty() {
            let lacking = self
                .missing_goals
                .iter()
                .map(|goal| format!("{goal} ({})", self.coverage.occurrences(goal)));
            writeln!(out, "not often enough: {}", lacking.collect::<Vec<_>>().join(", "))?;
        }
        writeln!(out, "not sent:")?;
        for (what, why) in NOT_SENT {
            writeln!(out, "  {what}: {why}")?;
        }
        writeln!(out, "different on purpose:")?;
        for place in known_differences::KNOWN_DIFFERENCES {
            writeln!(out, "  {}: {}", place.what, place.why)?;
        }
        writeln!(out, "{} differences", self.differences.len())
    }
}
