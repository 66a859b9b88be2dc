//! The text form of an explanation: an aligned tree.

use std::fmt;
use std::sync::Arc;

use orana_core::escape_control;

use super::Explanation;

/// Maximum number of addresses in one line. The JSON form has all of them.
const MAX_ADDRESSES: usize = 6;

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Registered values can contain line breaks, which would forge lines.
        let mut line = |text: fmt::Arguments<'_>| writeln!(f, "{}", escape_control(&text.to_string()));
        line(format_args!(
            "{}, called by {} (registry {})",
            self.call, self.consumer, self.registry
        ))?;
        let values = self.values();
        let stages = self.stages.iter().map(|stage| stage.name.chars().count());
        let width = stages.max().unwrap_or(0).max("loadbalance".len());
        let flow = |before: usize, after: usize| format!("{before} → {after}");
        let flows = self
            .stages
            .iter()
            .map(|stage| flow(stage.before, stage.after).chars().count());
        let shown = values.iter().map(|(_, value, _)| value.chars().count());
        let middle = flows.chain(shown).max().unwrap_or(0);
        line(format_args!("├─ {:width$}  {}", "registered", self.registered))?;
        for stage in &self.stages {
            let flow = flow(stage.before, stage.after);
            line(format_args!("├─ {:width$}  {flow:middle$}  {}", stage.name, stage.rule))?;
            if !stage.removed.is_empty() {
                let removed = join_addresses(&stage.removed);
                line(format_args!("│  {:width$}  {:middle$}  removed {removed}", "", ""))?;
            }
        }
        line(format_args!("├─ {:width$}  {}", "candidates", self.candidates.len()))?;
        let addresses = self
            .candidates
            .iter()
            .map(|candidate| candidate.address.chars().count());
        let address = addresses.max().unwrap_or(0);
        let weights = self
            .candidates
            .iter()
            .map(|candidate| candidate.weight.to_string().len());
        let weight = weights.max().unwrap_or(0);
        for (index, candidate) in self.candidates.iter().enumerate() {
            let share = candidate
                .probability
                .map_or_else(|| "     ?".to_owned(), |share| format!("{:5.1} %", share * 100.0));
            let warmup = match candidate.weight == candidate.full_weight {
                true => String::new(),
                false => format!("  (warming up to {})", candidate.full_weight),
            };
            let note = candidate.note.as_ref().map(|note| format!("  ({note})"));
            line(format_args!(
                "│  {} {:address$}  weight {:weight$}  {share}{warmup}{}",
                branch(index + 1 == self.candidates.len()),
                candidate.address,
                candidate.weight,
                note.unwrap_or_default()
            ))?;
        }
        for note in &self.notes {
            line(format_args!("├─ {:width$}  {note}", "note"))?;
        }
        for (index, (name, value, origin)) in values.iter().enumerate() {
            let branch = branch(index + 1 == values.len() && self.no_provider_reason.is_none());
            line(format_args!("{branch} {name:width$}  {value:middle$}  {origin}"))?;
        }
        match &self.no_provider_reason {
            Some(reason) => line(format_args!("└─ {reason}")),
            None => Ok(()),
        }
    }
}

/// The beginning of a line below a parent.
fn branch(last: bool) -> &'static str {
    if last { "└─" } else { "├─" }
}

impl Explanation {
    /// The settings of the call: name, value and origin.
    fn values(&self) -> Vec<(&'static str, String, &str)> {
        let mut values = vec![
            ("loadbalance", self.loadbalance.value.clone(), &*self.loadbalance.origin),
            ("cluster", self.cluster.value.clone(), &*self.cluster.origin),
            ("retries", self.retries.value.to_string(), &*self.retries.origin),
            ("timeout", format!("{} ms", self.timeout.value), &*self.timeout.origin),
        ];
        values.extend(self.mock.iter().map(|mock| ("mock", mock.value.clone(), &*mock.origin)));
        values
    }
}

/// Joins the first addresses.
fn join_addresses(addresses: &[Arc<str>]) -> String {
    let shown: Vec<&str> = addresses.iter().take(MAX_ADDRESSES).map(|address| &**address).collect();
    match addresses.len().saturating_sub(MAX_ADDRESSES) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
