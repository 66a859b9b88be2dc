//! Runs the processes of a world in turn, and lets faults happen.

mod outages;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use orana_member::peer::TcpTransport;
use orana_member::{ClusterConfig, MassExpiryConfig, MemberConfig, MemberHandle};
use orana_state::State;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::clients::{self, ClientAccess};
use super::{locks, log, sessions};
use crate::os::clock::now;
use crate::os::disk::{self, ProcessExit};
use crate::os::host::Host;
use crate::os::network::Partition;
use crate::os::process::Process;
use crate::os::random::random;

/// Number of members that form the cluster. The others may join it.
const FIRST_MEMBERS: usize = 3;
const MAX_MEMBERS: usize = 5;
const CLIENTS: usize = 3;
/// Time in which faults happen.
const FAULTS_END: Duration = Duration::from_secs(6);
/// Longer than the period of each lease.
const RECOVERY: Duration = Duration::from_secs(4);
/// Time after the recovery in which every member must answer.
const MAX_RETURN_TIME: Duration = Duration::from_secs(30);
const FIRST_PORT: u16 = 7711;

struct Member {
    /// Whether the operator wants it to run.
    is_wanted: bool,
    address: String,
    /// Its files. They do not exist before the first start.
    directory: PathBuf,
    process: Option<Process>,
    host: Rc<Host>,
}

enum Event {
    /// The next fault.
    Fault,
    /// The next loss of a quorum.
    Outage,
    Start(usize),
    End(usize),
    /// The operator ends a member that was removed, and deletes its files.
    Discard(usize),
    Heal(Partition),
    SpeedUpDisk(usize),
}

struct World {
    access: Arc<ClientAccess>,
    _clients: Process,
    members: Vec<Member>,
    events: BTreeMap<(Duration, usize), Event>,
    last_event: usize,
    /// A member that moves gets the next port.
    last_port: u16,
    has_lost_disk: bool,
    /// The member that was removed last, until the removal is confirmed.
    removing: Option<usize>,
    /// The longest time between two faults, in milliseconds. Some faults only show if none follows soon.
    max_calm: u64,
    /// Whether it has long outages.
    has_outages: bool,
    /// The log entries between two snapshots.
    snapshot_entries: u64,
}

/// Runs a world. Returns its first violation.
pub(crate) fn run(has_outages: bool) -> Result<(), String> {
    let mut world = World::new(has_outages);
    if has_outages {
        world.run_outages()?;
        return world.check();
    }
    world.schedule(Duration::from_millis(random(300..1_500)), Event::Fault);
    world.run_until(FAULTS_END)?;
    world.end_faults();
    world.run_until(now() + RECOVERY)?;
    world.check()
}

fn member_ip(member: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, member as u8)
}

async fn run_clients(access: Arc<ClientAccess>, has_outages: bool) {
    let mut tasks = JoinSet::new();
    for client in 0..CLIENTS {
        if has_outages {
            tasks.spawn(sessions::hold(access.clone(), client));
            tasks.spawn(clients::write_without_failover(access.clone(), client));
            // These worlds are long, so they have fewer busy clients.
            if client == 0 {
                tasks.spawn(clients::write_and_read(access.clone(), client));
            } else {
                tasks.spawn(locks::compete(access.clone(), client));
            }
            continue;
        }
        tasks.spawn(clients::write_and_read(access.clone(), client));
        tasks.spawn(clients::hold_leases(access.clone(), client));
        tasks.spawn(clients::hold_leases(access.clone(), client + 1));
        tasks.spawn(locks::compete(access.clone(), client));
    }
    tasks.join_all().await;
}

impl World {
    fn new(has_outages: bool) -> World {
        // Only a larger cluster has minorities of several members.
        let is_large = has_outages && random(0..3) == 0;
        let first_members = if is_large { MAX_MEMBERS } else { FIRST_MEMBERS };
        let members = (0..MAX_MEMBERS).map(|member| Member {
            is_wanted: member < first_members,
            address: format!("{}:{FIRST_PORT}", member_ip(member)),
            directory: disk::new_path(),
            process: None,
            host: Host::new(member_ip(member)),
        });
        let access = Arc::new(ClientAccess::new(MAX_MEMBERS));
        let mut world = World {
            members: members.collect(),
            _clients: Process::start(
                &Host::new(Ipv4Addr::new(10, 0, 1, 1)),
                run_clients(access.clone(), has_outages),
            ),
            access,
            events: BTreeMap::new(),
            last_event: 0,
            last_port: FIRST_PORT,
            has_lost_disk: false,
            removing: None,
            max_calm: [500, 1_500, 6_000][random(0..3) as usize],
            has_outages,
            // Without snapshots, a member that was isolated gets the commands that it has missed.
            snapshot_entries: if has_outages && random(0..2) == 0 { 5_000 } else { 50 },
        };
        (0..MAX_MEMBERS).for_each(|member| world.start(member));
        world
    }

    fn schedule(&mut self, delay: Duration, event: Event) {
        self.last_event += 1;
        self.events.insert((now() + delay, self.last_event), event);
    }

    fn start(&mut self, number: usize) {
        let member = &self.members[number];
        // The operator may not have noticed yet that a member was removed, and starts it again.
        if member.process.is_some() || !(member.is_wanted || member.directory.exists()) {
            return;
        }
        log(format_args!("member {number} starts"));
        let config = MemberConfig {
            tick: Duration::from_millis(400),
            snapshot_log_entries: self.snapshot_entries,
            // As with the default settings, a write outlasts the time in which a member notices an outage.
            write_timeout: Duration::from_secs(if self.has_outages { 5 } else { 2 }),
            mass_expiry: MassExpiryConfig {
                hold: outages::MASS_EXPIRY_HOLD,
                ..MassExpiryConfig::default()
            },
            reap_interval: Duration::from_secs(1),
            ..MemberConfig::new(&member.directory)
        };
        // The operator corrects the list when the cluster has other members.
        let all = self.members.iter().enumerate();
        let listed = all.filter(|(other, member)| member.is_wanted || *other == number);
        let address = member.address.clone();
        let cluster = ClusterConfig {
            fingerprint: Default::default(),
            may_start_without_quorum: false,
            listen: Box::new(|| Ok(Box::new(TcpListener::from_std(std::net::TcpListener::bind(address)?)?))),
            transport: Arc::new(TcpTransport),
            peers: listed.map(|(_, member)| member.address.clone()).collect(),
            join: None,
            peer_address: None,
            client_address: None,
            claimed_log_format: None,
        };
        let access = self.access.clone();
        let process = Process::start(&member.host, async move {
            match MemberHandle::start_member(config, cluster, Default::default()).await {
                Ok(handle) => access.serve(number, handle).await,
                Err(error) => access
                    .history
                    .lock()
                    .fail(format!("member {number} does not start: {error}")),
            }
        });
        self.members[number].process = Some(process);
    }

    /// Ends a process at once. Data that it has not written to its files are lost.
    fn crash(&mut self, number: usize, end: ProcessExit) {
        let member = &mut self.members[number];
        let process = member.process.take();
        if process.is_none() && end == ProcessExit::Killed {
            return;
        }
        log(format_args!("the process of member {number} ends: {end:?}"));
        self.access.disconnect(number);
        member.directory = disk::recover_directory(&member.directory, end);
        drop(process);
    }

    /// Runs the processes until `end`.
    fn run_until(&mut self, end: Duration) -> Result<(), String> {
        while now() < end {
            let next_event = self.events.first_key_value().map_or(end, |((time, _), _)| *time);
            crate::os::run_until(next_event.min(end));
            if let Some(violation) = self.access.history.lock().failure() {
                return Err(violation);
            }
            while let Some(entry) = self.events.first_entry().filter(|entry| entry.key().0 <= now()) {
                let event = entry.remove();
                self.handle(event);
            }
        }
        Ok(())
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Fault => {
                self.discard_removed();
                self.cause_fault();
                self.schedule(Duration::from_millis(random(10..self.max_calm)), Event::Fault);
            }
            Event::Outage => self.cause_outage(),
            Event::Start(member) => self.start(member),
            Event::End(member) => {
                self.crash(member, ProcessExit::Killed);
                self.start(member);
            }
            // Unless it has joined again in the meantime.
            Event::Discard(member) if self.members[member].is_wanted => {}
            Event::Discard(member) => {
                self.crash(member, ProcessExit::Killed);
                self.members[member].directory = disk::new_path();
            }
            Event::Heal(partition) => drop(partition),
            Event::SpeedUpDisk(member) => self.members[member].host.has_slow_disk.set(false),
        }
    }

    /// A random member that shall run.
    fn any_member(&self) -> usize {
        let wanted: Vec<_> = (0..MAX_MEMBERS)
            .filter(|member| self.members[*member].is_wanted)
            .collect();
        wanted[random(0..wanted.len() as u64) as usize]
    }

    fn cause_fault(&mut self) {
        let (member, other) = (self.any_member(), self.any_member());
        let is_short = random(0..2) == 0;
        let duration = Duration::from_millis(if is_short { random(1..300) } else { random(300..3_000) });
        match random(0..18) {
            0 | 1 => {
                self.crash(member, ProcessExit::Killed);
                self.schedule(duration, Event::Start(member));
            }
            2 => {
                self.crash(member, ProcessExit::PowerFailure);
                self.schedule(duration, Event::Start(member));
            }
            3 => {
                let end = if is_short {
                    ProcessExit::Killed
                } else {
                    ProcessExit::PowerFailure
                };
                for member in 0..MAX_MEMBERS {
                    self.crash(member, end);
                    self.schedule(Duration::from_millis(random(1..500)), Event::Start(member));
                }
            }
            4 => {
                log(format_args!("member {member} freezes for {duration:?}"));
                if let Some(process) = &self.members[member].process {
                    process.pause_until(now() + duration);
                }
            }
            5 => self.partition(member, other, duration),
            6 => {
                self.partition(member, other, duration);
                self.partition(other, member, duration);
            }
            7..=9 => {
                let member = self.access.leader().unwrap_or(member);
                // The others have a new leader then. Its leases are in their first period, or in a later one.
                let duration = if is_short {
                    random(900..1_400)
                } else {
                    random(1_400..3_500)
                };
                let duration = Duration::from_millis(duration);
                for other in (0..MAX_MEMBERS).filter(|other| *other != member) {
                    self.partition(member, other, duration);
                    self.partition(other, member, duration);
                }
            }
            10 => {
                log(format_args!("member {member} hands over the leadership, if it leads"));
                self.access.request_transfer(member);
            }
            11 => {
                log(format_args!("member {member} stops"));
                self.access.request_stop(member);
                self.schedule(Duration::from_millis(1_500), Event::End(member));
            }
            // A second loss could take the last copy of an acknowledged write.
            12 if !self.has_lost_disk => {
                self.has_lost_disk = true;
                self.crash(member, ProcessExit::Killed);
                log(format_args!("member {member} has an empty disk"));
                self.members[member].directory = disk::new_path();
                self.schedule(duration, Event::Start(member));
            }
            13..=15 => self.change_members(member),
            _ => {
                log(format_args!("the disk of member {member} is slow for {duration:?}"));
                self.members[member].host.has_slow_disk.set(true);
                self.schedule(duration, Event::SpeedUpDisk(member));
            }
        }
    }

    /// Does what an operator does: adds, removes, replaces or moves a member.
    fn change_members(&mut self, member: usize) {
        let Some(leader) = self.access.leader() else { return };
        let is_unused = |other: &usize| !self.members[*other].is_wanted && !self.members[*other].directory.exists();
        let unused = (0..MAX_MEMBERS).find(is_unused);
        let voters = self.access.members(leader).iter().filter(|(votes, _)| *votes).count();
        // A member that is removed during its first start joins again, and must not be discarded then.
        let as_voter = (true, self.members[member].address.clone());
        let has_joined = self.access.is_serving(member)
            || (self.members[member].process.is_none() && self.access.members(leader).contains(&as_voter));
        match (random(0..4), unused) {
            (0 | 1, Some(new)) => {
                log(format_args!("member {new} is added"));
                self.members[new].is_wanted = true;
                self.start(new);
            }
            // With fewer members, the loss of one disk could stop the cluster.
            (0..=2, _) if self.removing.is_none() && voters > FIRST_MEMBERS && has_joined => {
                let via = self.any_member();
                let replacement = self.any_member();
                let replacement = (replacement != member).then(|| self.members[replacement].address.clone());
                log(format_args!(
                    "member {via} is asked to remove member {member}, {replacement:?} replaces it"
                ));
                self.removing = Some(member);
                self.access
                    .request_removal(via, self.members[member].address.clone(), replacement);
            }
            _ if self.removing != Some(member) && !self.is_any_starting() => {
                self.crash(member, ProcessExit::Killed);
                self.last_port += 1;
                let address = format!("{}:{}", member_ip(member), self.last_port);
                log(format_args!("member {member} moves to {address}"));
                self.members[member].address = address;
                self.start(member);
            }
            _ => {}
        }
    }

    /// Whether a member has not found the others yet. If they moved now, its list would be out of date.
    fn is_any_starting(&self) -> bool {
        let mut running = (0..MAX_MEMBERS).filter(|member| self.members[*member].process.is_some());
        running.any(|member| !self.access.is_serving(member))
    }

    /// The operator ends members that were removed, sooner or later.
    fn discard_removed(&mut self) {
        let addresses = std::mem::take(&mut *self.access.removed.lock());
        for address in addresses {
            let removed = self
                .removing
                .take()
                .filter(|member| self.members[*member].address == address);
            if let Some(member) = removed {
                self.members[member].is_wanted = false;
                self.schedule(Duration::from_millis(random(1..5_000)), Event::Discard(member));
            }
        }
    }

    fn partition(&mut self, from: usize, to: usize, duration: Duration) {
        log(format_args!(
            "member {to} receives nothing from member {from} for {duration:?}"
        ));
        let partition = Partition::one_way(&[member_ip(from)], &[member_ip(to)]);
        self.schedule(duration, Event::Heal(partition));
    }

    fn end_faults(&mut self) {
        self.discard_removed();
        for ((_, _), event) in std::mem::take(&mut self.events) {
            if !matches!(event, Event::Fault | Event::Outage) {
                self.handle(event);
            }
        }
        for process in self.members.iter().flat_map(|member| &member.process) {
            process.pause_until(now());
        }
        self.access.is_ending.store(true, Ordering::Relaxed);
    }

    /// Compares all members with one another and with the history.
    fn check(mut self) -> Result<(), String> {
        self.discard_removed();
        let access = self.access.clone();
        let wanted: Vec<_> = (0..MAX_MEMBERS)
            .filter(|member| self.members[*member].is_wanted)
            .collect();
        let removing = self
            .removing
            .map(|member| (member, self.members[member].address.clone()));
        let term = access.term(&wanted);
        let (sender, mut states) = oneshot::channel();
        let read = read_states(access, wanted.clone(), removing);
        let reading = Process::start(&Host::new(Ipv4Addr::new(10, 0, 1, 2)), async {
            _ = sender.send(read.await)
        });
        while !reading.is_finished() {
            self.run_until(now() + Duration::from_millis(10))?;
        }
        let states = states.try_recv().expect("a result")?;
        let mut history = self.access.history.lock();
        for (member, state) in &states {
            history.check_state(*member, state);
        }
        history.check_operations();
        log(format_args!("{history}"));
        if let Some(violation) = history.failure() {
            return Err(violation);
        }
        if self.removing.is_none() && self.access.term(&wanted) != term {
            return Err("the members have elected a leader again, although nothing has failed".to_owned());
        }
        let digests: Vec<_> = states.iter().map(|(_, state)| State::digest(state)).collect();
        if digests.iter().all(|digest| *digest == digests[0]) {
            log(format_args!("state {:x}, history {:x}", digests[0], history.digest()));
            Ok(())
        } else {
            Err("the members have different states".to_owned())
        }
    }
}

/// Reads the states of all members at the same position. The member that was about to be removed may have
/// gone.
async fn read_states(
    access: Arc<ClientAccess>,
    members: Vec<usize>,
    removing: Option<(usize, String)>,
) -> Result<Vec<(usize, State)>, String> {
    // A member with an empty disk may have to wait for the end of a call that was never answered.
    let end = now() + MAX_RETURN_TIME;
    while now() < end {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let mut states = Vec::new();
        let mut missing = None;
        for member in &members {
            match access.synchronize(*member, Duration::from_secs(1)).await {
                Some(state) => states.push((*member, state)),
                None => missing = missing.or(Some(*member)),
            }
        }
        let is_removed = removing.as_ref().is_some_and(|(removed, address)| {
            let known = states.first().map(|(member, _)| access.members(*member));
            missing == Some(*removed) && known.is_some_and(|known| known.iter().all(|(_, other)| other != address))
        });
        let is_complete = states.len() + usize::from(is_removed) == members.len();
        // Equal zxids are not enough, because an entry without a write still advances the state's clock.
        if is_complete && states.iter().all(|(_, state)| state.index() == states[0].1.index()) {
            return Ok(states);
        }
        log(format_args!("{} members answer, {missing:?} does not", states.len()));
    }
    Err("some members do not answer, or do not have the same writes".to_owned())
}
