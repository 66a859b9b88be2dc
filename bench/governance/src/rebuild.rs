//! Measures the change of one provider in a long list: the time from `notify` until calls use the new
//! list, and the next picks.

use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_core::{Invoker, ServiceUrl, UrlPool};
use orana_routing::{Directory, Picker};
use tokio::runtime::Handle;

use crate::fleet::{self, ProviderWeights};
use crate::picks::PickerCluster;
use crate::rules::RuleSet;

const UPDATE_TIMEOUT: Duration = Duration::from_secs(30);

/// Times in microseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RebuildTimes {
    pub(crate) published: TimeSpread,
    pub(crate) first_pick: TimeSpread,
    pub(crate) second_pick: TimeSpread,
    /// Time until the first list was published.
    pub(crate) first_list: f64,
    /// Time to apply the same overrides again to the same list, if there are any.
    pub(crate) rules_changed: Option<f64>,
}

/// Best, median and worst time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeSpread {
    pub(crate) best: f64,
    pub(crate) median: f64,
    pub(crate) worst: f64,
}

/// Changes one of `count` providers repeatedly.
pub(crate) fn measure(
    handle: &Handle,
    count: usize,
    rules: RuleSet,
    overridden: bool,
    changes: usize,
) -> Result<RebuildTimes> {
    let _entered = handle.enter();
    let pool = UrlPool::new();
    let consumer = fleet::consumer("random")?;
    let mut providers = fleet::providers(count, ProviderWeights::Plain, &pool)?;
    let started_at = Instant::now();
    let directory = handle.block_on(fleet::directory(
        consumer,
        providers.clone(),
        rules.governance(overridden)?,
    ))?;
    let first_list = micros(started_at.elapsed());

    let (sender, picked) = channel();
    let call = fleet::calls().into_iter().next().context("no call")?;
    let picked_for = call.clone();
    let picking = PickerCluster(move |picker: &Picker<'_>| {
        // The same call twice: the second pick uses the cached result of the first.
        let mut times = [0.0; 2];
        for time in &mut times {
            let started_at = Instant::now();
            picker.pick(&picked_for, &[])?;
            *time = micros(started_at.elapsed());
        }
        // The receiver may have been dropped after an error.
        let _ = sender.send(times);
        Ok(())
    });
    let invoker = fleet::invoker(Arc::clone(&directory), Box::new(picking));

    let (mut published, mut first, mut second) = (Vec::new(), Vec::new(), Vec::new());
    for nth in 0..changes + WARM_UP_CHANGES {
        // As in a registry, a provider that registers again is the last in the list.
        let gone = providers.remove(nth * 37 % count);
        let back = gone.edit().set("weight", 101 + nth).build();
        let back = pool.intern(&back);
        providers.push(back.clone());
        let list = providers.clone().into();
        let started_at = Instant::now();
        directory.notify(list);
        wait_for(&directory, &back)?;
        let took = micros(started_at.elapsed());
        handle.block_on(invoker.invoke(&call))?;
        let [one, two] = picked.try_recv().context("nothing was picked")?;
        if nth >= WARM_UP_CHANGES {
            published.push(took);
            first.push(one);
            second.push(two);
        }
    }
    let rules_changed = match overridden {
        true => Some(measure_rule_change(&directory, rules)?),
        false => None,
    };
    Ok(RebuildTimes {
        published: TimeSpread::of(published)?,
        first_pick: TimeSpread::of(first)?,
        second_pick: TimeSpread::of(second)?,
        first_list,
        rules_changed,
    })
}

/// Measures how long it takes to apply new overrides to the same list.
fn measure_rule_change(directory: &Directory, rules: RuleSet) -> Result<f64> {
    let new_rules = rules.governance(true)?;
    let before = directory.list()?.consumer().clone();
    let started_at = Instant::now();
    directory.set_governance(new_rules);
    while directory.list()?.consumer().ptr_eq(&before) {
        ensure!(
            started_at.elapsed() < UPDATE_TIMEOUT,
            "the rules are not applied after {UPDATE_TIMEOUT:?}"
        );
        std::hint::spin_loop();
    }
    Ok(micros(started_at.elapsed()))
}

/// Number of changes before the measurement.
const WARM_UP_CHANGES: usize = 5;

fn wait_for(directory: &Directory, url: &ServiceUrl) -> Result<()> {
    let started_at = Instant::now();
    loop {
        let list = directory.list()?;
        if list
            .endpoints()
            .last()
            .is_some_and(|endpoint| endpoint.original().ptr_eq(url))
        {
            return Ok(());
        }
        drop(list);
        ensure!(
            started_at.elapsed() < UPDATE_TIMEOUT,
            "the new list is not published after {UPDATE_TIMEOUT:?}"
        );
        std::hint::spin_loop();
    }
}

fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}

impl TimeSpread {
    fn of(mut times: Vec<f64>) -> Result<TimeSpread> {
        times.sort_unstable_by(f64::total_cmp);
        let at = |place: usize| times.get(place).copied().context("no times");
        Ok(TimeSpread {
            best: at(0)?,
            median: at(times.len() / 2)?,
            worst: at(times.len().saturating_sub(1))?,
        })
    }
}
