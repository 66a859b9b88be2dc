//! Injects the faults of each episode, and waits until members and applications agree again. It records what it does,
//! and leaves the judgment to `checks`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use super::applications::{Application, CONFIG_ID, Launcher, WORKER_USER};
use super::checks::{self, RECOVERY_TIME};
use super::cluster::{Member, PROXY, ReferenceCluster};
use super::history::{ExitKind, Note, ProviderExit, ProviderLife, Recorder, Survey, Time, View};
use super::in_parallel;
use super::observers::{self, Observer};
use super::plan::{Episode, Fault, MemberFailure, Role, Stack};
use crate::clients::admin_client::PASSWORD;
use crate::scenario::eventually;
use crate::{TestScenario, TreeClient};

const PROVIDERS_PER_STACK: usize = 2;
/// How often a failed drain or start is tried, so that the run can go on after it has recorded the violation.
const MAX_ATTEMPTS: usize = 3;
const RETRY_DELAY: Duration = Duration::from_secs(3);
const SECOND_FAULT_DELAY: Duration = Duration::from_secs(3);
/// The time between two restarts of a rolling restart. The proxy needs one health check to see a ready member.
const RESTART_INTERVAL: Duration = Duration::from_secs(8);
const PUBLISH_INTERVAL: Duration = Duration::from_millis(500);
const COLLECT_INTERVAL: Duration = Duration::from_millis(100);
const SURVEY_INTERVAL: Duration = Duration::from_secs(1);
const STOP_TIMEOUT: Duration = Duration::from_secs(90);
/// Where `SteadyWorker.java` creates its znodes.
const WRITES_PATH: &str = "/chaos/writes";

struct Runner<'r> {
    recorder: &'r Recorder,
    cluster: &'r ReferenceCluster,
    launcher: Launcher<'r>,
    /// The providers that are in service, oldest first.
    providers: Mutex<BTreeMap<Stack, VecDeque<Application>>>,
    /// Their hosts stay until the episode is over, so that a late call is refused instead of hanging.
    exited_providers: Mutex<Vec<Application>>,
}

/// Tells the background threads to end when it is dropped, which also happens on a panic.
struct StopGuard<'f>(&'f AtomicBool);

pub(super) fn run(scenario: &TestScenario, recorder: &Recorder, episodes: impl Iterator<Item = Episode>) -> Result<()> {
    let cluster = ReferenceCluster::start(scenario.dir())?;
    recorder.note("three members run behind HAProxy");
    let runner = Runner {
        recorder,
        cluster: &cluster,
        launcher: Launcher::new(scenario, &cluster.cli)?,
        providers: Mutex::default(),
        exited_providers: Mutex::default(),
    };
    runner.start_missing_providers()?;
    let mut observers = Observer::start_all(&runner.launcher)?;
    let competitors = runner.launcher.start_competitors(&cluster.cli)?;

    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let guard = StopGuard(&is_over);
        scope.spawn(|| repeat(&is_over, PUBLISH_INTERVAL, || runner.publish_config()));
        let collector = scope.spawn(|| {
            repeat(&is_over, COLLECT_INTERVAL, || {
                observers.iter_mut().try_for_each(|observer| observer.collect(recorder))
            })
        });
        let outcome = runner.run_episodes(episodes);
        drop(guard);
        collector.join().expect("the collector does not panic").and(outcome)
    })?;
    observers::collect_registers(competitors, recorder)?;
    runner.read_stored_znodes()
}

fn repeat(is_over: &AtomicBool, interval: Duration, mut action: impl FnMut() -> Result<()>) -> Result<()> {
    while !is_over.load(Ordering::Relaxed) {
        thread::sleep(interval);
        action()?;
    }
    Ok(())
}

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

// ---- Faults

impl Runner<'_> {
    fn run_episodes(&self, episodes: impl Iterator<Item = Episode>) -> Result<()> {
        self.wait_for_convergence()?;
        for episode in episodes {
            let leader = self.cluster.leader()?;
            let second = episode.second.map(|fault| (SECOND_FAULT_DELAY, fault));
            in_parallel(
                [(Duration::ZERO, episode.first)].into_iter().chain(second),
                |(delay, fault)| {
                    thread::sleep(delay);
                    let start = self.recorder.now();
                    let outcome = self.inject(fault, leader);
                    if fault.affects_registry() {
                        self.recorder.history().registry_faults.push(start..self.recorder.now());
                    }
                    outcome.with_context(|| format!("{fault:?}"))
                },
            )?;
            self.wait_for_convergence()?;
        }
        Ok(())
    }

    /// Returns when the fault is over. `leader` is the position of the member that led at the start of the episode.
    fn inject(&self, fault: Fault, leader: usize) -> Result<()> {
        let members = &self.cluster.members;
        let member_with = |role: Role| &members[(leader + role as usize) % members.len()];
        match fault {
            Fault::Member {
                failure,
                target,
                duration,
            } => {
                let member = member_with(target);
                let role = if target == Role::Leader { "leader" } else { "follower" };
                self.recorder
                    .note(format!("FAULT {failure:?} of {role} {} for {duration:?}", member.name));
                self.fail_member(member, failure, duration)
            }
            Fault::QuorumLoss { survivor, duration } => {
                let survivor = member_with(survivor);
                self.recorder.note(format!(
                    "FAULT all members but {} crash for {duration:?}",
                    survivor.name
                ));
                let crash = |member| self.fail_member(member, MemberFailure::Crash, duration);
                in_parallel(self.cluster.peers_of(survivor), crash).map(drop)
            }
            Fault::RollingRestart { rounds } => {
                let mut order = members.iter().cycle().take(rounds * members.len());
                order.try_for_each(|member| self.restart_member(member))
            }
            Fault::ProxyRestart { downtime } => {
                self.recorder.note(format!("FAULT HAProxy is down for {downtime:?}"));
                self.cluster.proxy.kill()?;
                thread::sleep(downtime);
                self.cluster.proxy.start()
            }
            Fault::ProviderCrash(stack) => self.end_provider(self.take_oldest_provider(stack)?, ExitKind::Killed),
            Fault::ProviderStop(stack) => self.end_provider(self.take_oldest_provider(stack)?, ExitKind::Stopped),
            Fault::RollingDeployment => {
                self.recorder.note("rolling deployment of all providers");
                in_parallel(Stack::ALL, |stack| self.deploy(stack)).map(drop)
            }
        }
    }

    fn fail_member(&self, member: &Member, failure: MemberFailure, duration: Duration) -> Result<()> {
        match failure {
            MemberFailure::Crash => member.daemon.kill()?,
            MemberFailure::Pause => member.daemon.with_process(|process| process.pause())?,
            MemberFailure::Partition => self.cluster.isolate(member)?,
            MemberFailure::FullDisk => member.fill_disk()?,
        }
        thread::sleep(duration);
        self.recorder.note(format!("{failure:?} of {} ends", member.name));
        match failure {
            MemberFailure::Crash => member.daemon.start(),
            MemberFailure::Pause => member.daemon.with_process(|process| process.resume()),
            MemberFailure::Partition => self.cluster.reconnect(member),
            MemberFailure::FullDisk => member.free_disk(),
        }
    }

    fn restart_member(&self, member: &Member) -> Result<()> {
        self.recorder.note(format!("FAULT rolling restart of {}", member.name));
        member.daemon.terminate()?;
        member.daemon.start()?;
        self.cluster.cli.wait_for_status(member.address, "ready")?;
        thread::sleep(RESTART_INTERVAL);
        Ok(())
    }
}

// ---- Providers

impl Runner<'_> {
    /// Like a real deployment, this asks only the registry, and never the consumers.
    fn deploy(&self, stack: Stack) -> Result<()> {
        for _ in 0..PROVIDERS_PER_STACK {
            self.start_provider(stack)?;
            let old = self.take_oldest_provider(stack)?;
            self.drain(&old)?;
            self.end_provider(old, ExitKind::Stopped)?;
        }
        Ok(())
    }

    fn start_missing_providers(&self) -> Result<()> {
        let missing = Stack::ALL.map(|stack| {
            let running = self.providers().entry(stack).or_default().len();
            vec![stack; PROVIDERS_PER_STACK - running]
        });
        in_parallel(missing.concat(), |stack| self.start_provider(stack)).map(drop)
    }

    /// Returns when the registry lists the new provider.
    fn start_provider(&self, stack: Stack) -> Result<()> {
        let provider = self.attempt(&format!("the start of a {stack} provider"), || {
            self.launcher.start_provider(stack)
        })?;
        let id = provider.provider_id();
        self.recorder.history().providers.insert(id, ProviderLife::new(stack));
        eventually(RECOVERY_TIME, || {
            let serving = self.cluster.cli.serving_providers(PROXY)?;
            ensure!(serving.contains(&id), "{} is not registered", provider.process.name());
            Ok(())
        })?;
        self.recorder.note(format!("{} is registered", provider.process.name()));
        self.providers().entry(stack).or_default().push_back(provider);
        Ok(())
    }

    fn drain(&self, provider: &Application) -> Result<()> {
        let (id, name) = (provider.provider_id(), provider.process.name());
        self.recorder.note(format!("{name} is being drained"));
        self.recorder
            .update_provider(id, |life, now| life.drain_started = Some(now));
        let arguments = ["drain", &provider.address.to_string(), "--until-exit", "--wait"];
        let status = self.attempt(&format!("the drain of {name}"), || {
            self.cluster.cli.json(PROXY, &arguments)
        })?;
        if status["safe"] == true {
            self.recorder
                .update_provider(id, |life, now| life.safe_to_stop = Some(now));
            self.recorder.note(format!("{name} is safe to stop"));
        } else {
            self.recorder.note(format!("the drain of {name} is unverified"));
        }
        Ok(())
    }

    fn end_provider(&self, mut provider: Application, kind: ExitKind) -> Result<()> {
        let (id, process) = (provider.provider_id(), &mut provider.process);
        self.recorder
            .update_provider(id, |life, at| life.exit = Some(ProviderExit { at, kind }));
        match kind {
            ExitKind::Killed => {
                self.recorder.note(format!("FAULT {} is killed", process.name()));
                process.process().kill()?;
            }
            ExitKind::Stopped => {
                self.recorder.note(format!("{} stops", process.name()));
                process.stop(STOP_TIMEOUT)?;
            }
        }
        self.exited_providers().push(provider);
        Ok(())
    }

    /// Records each failure of `operation`, and tries again.
    fn attempt<T>(&self, description: &str, operation: impl Fn() -> Result<T>) -> Result<T> {
        for _ in 0..MAX_ATTEMPTS {
            match operation() {
                Ok(result) => return Ok(result),
                Err(error) => self.recorder.history().failed_operations.push(Note {
                    at: self.recorder.now(),
                    text: format!("{description} failed: {error}"),
                }),
            }
            thread::sleep(RETRY_DELAY);
        }
        bail!("{description} failed {MAX_ATTEMPTS} times")
    }

    fn take_oldest_provider(&self, stack: Stack) -> Result<Application> {
        let oldest = self.providers().entry(stack).or_default().pop_front();
        oldest.with_context(|| format!("no {stack} provider runs"))
    }

    fn providers(&self) -> MutexGuard<'_, BTreeMap<Stack, VecDeque<Application>>> {
        self.providers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn exited_providers(&self) -> MutexGuard<'_, Vec<Application>> {
        self.exited_providers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

// ---- Observations

impl Runner<'_> {
    /// Replaces the providers that have exited, and records a survey. Fails if the views do not converge, because later
    /// episodes would only repeat that violation.
    fn wait_for_convergence(&self) -> Result<()> {
        let faults_ended = self.recorder.now();
        let min_version = self.recorder.history().attempted_version + 1;
        for member in &self.cluster.members {
            self.cluster.cli.wait_for_status(member.address, "writable")?;
        }
        self.start_missing_providers()?;

        let mut survey = self.survey(faults_ended, min_version);
        while !checks::disagreements(&survey).is_empty() && survey.at < faults_ended + RECOVERY_TIME {
            thread::sleep(SURVEY_INTERVAL);
            survey = self.survey(faults_ended, min_version);
        }
        let has_converged = checks::disagreements(&survey).is_empty();
        self.recorder.history().surveys.push(survey);
        ensure!(
            has_converged,
            "members and applications still disagree after {RECOVERY_TIME:?}"
        );
        self.recorder.note("members and applications agree");

        // Load balancers may still have cached a provider, and members are still closing old connections.
        thread::sleep(checks::APPLY_TIME);
        self.exited_providers().clear();
        for member in &self.cluster.members {
            let usage = self.cluster.resource_usage(member, self.recorder.now())?;
            self.recorder.history().resources.push(usage);
        }
        Ok(())
    }

    fn survey(&self, faults_ended: Time, min_version: u64) -> Survey {
        let members = self.cluster.members.iter();
        let mut views = Vec::from_iter(members.map(|member| (member.name, self.view_of(member))));
        views.push((
            "applications",
            observers::current_view(&self.recorder.history(), faults_ended),
        ));
        let views = views.into_iter();
        Survey {
            at: self.recorder.now(),
            running: self
                .providers()
                .values()
                .flatten()
                .map(Application::provider_id)
                .collect(),
            min_version,
            views: views
                .map(|(name, view)| (name, view.map_err(|error| error.to_string())))
                .collect(),
        }
    }

    fn view_of(&self, member: &Member) -> Result<View> {
        let cli = &self.cluster.cli;
        Ok(View {
            listed: cli.serving_providers(member.address)?,
            config_version: cli
                .run(member.address, &["config", "get", CONFIG_ID], "")?
                .trim()
                .parse()?,
        })
    }

    fn publish_config(&self) -> Result<()> {
        let version = {
            let mut history = self.recorder.history();
            history.attempted_version += 1;
            history.attempted_version.to_string()
        };
        // Publishing fails during some faults. The next survey requires that it works again.
        let _ = self
            .cluster
            .cli
            .run(PROXY, &["config", "put", CONFIG_ID, "--file", "-", "--yes"], &version);
        Ok(())
    }

    /// The history must be complete. Opening a session is a write, so a member has all earlier writes when it responds.
    fn read_stored_znodes(&self) -> Result<()> {
        for member in &self.cluster.members {
            let tree = TreeClient::new(format!("{}:2181", member.address))?.with_login(WORKER_USER, PASSWORD);
            let names = tree.children(WRITES_PATH)?;
            let numbers: Result<BTreeSet<u64>, _> = names.iter().map(|name| name.parse()).collect();
            self.recorder.history().stored_znodes.insert(member.name, numbers?);
        }
        Ok(())
    }
}
