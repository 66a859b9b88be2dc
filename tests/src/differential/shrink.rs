//! Reduces a script to the shortest one that still shows a difference: first removes runs of steps,
//! then single requests of bursts.

use anyhow::Result;

use super::script::ScriptStep;

/// The shortest script found for which `differs` returns true.
pub fn shortest(
    mut steps: Vec<ScriptStep>,
    mut differs: impl FnMut(&[ScriptStep]) -> Result<bool>,
) -> Result<Vec<ScriptStep>> {
    let mut length = steps.len() / 2;
    while length > 0 {
        let mut at = 0;
        while at < steps.len() {
            let mut shorter = steps.clone();
            shorter.drain(at..(at + length).min(steps.len()));
            if differs(&shorter)? {
                steps = shorter;
            } else {
                at += length;
            }
        }
        length /= 2;
    }
    for at in 0..steps.len() {
        let mut position = 0;
        while let ScriptStep::Send { slot, asks } = &steps[at] {
            if asks.len() < 2 || position == asks.len() {
                break;
            }
            let mut fewer = asks.clone();
            fewer.remove(position);
            let mut shorter = steps.clone();
            shorter[at] = ScriptStep::Send {
                slot: *slot,
                asks: fewer,
            };
            if differs(&shorter)? {
                steps = shorter;
            } else {
                position += 1;
            }
        }
    }
    Ok(steps)
}
