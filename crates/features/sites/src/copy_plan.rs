//! Decides which commands make the copies of a link match a page from the other site. A copy that is already up to date
//! needs no command.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};

use orana_access::AccessScopes;
use orana_api::site_offer::{OfferedDirectory, OfferedInstance};
use orana_catalog::{check_copy_directory, make_site_copy, site_copy_name};
use orana_member::simulation::{Bug, has_bug};
use orana_state::site::{CopyWrite, SiteCopy};
use orana_state::{InstanceKind, InstanceRecord, LeaseId, RegistrationRef, ServiceDirectory, State};

/// Limits how long one command delays local writes.
const MAX_COPIES_OF_COMMAND: usize = 256;

/// Plans the writes for one link.
#[derive(Clone)]
pub(crate) struct CopyPlanner {
    pub(crate) site: String,
    pub(crate) lease: LeaseId,
    pub(crate) filter: AccessScopes,
    pub(crate) max_instances: usize,
    pub(crate) hasher: RandomState,
}

/// A summary of a set of copies, which is cheap to compare.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CopyTally {
    pub(crate) count: usize,
    checksum: u64,
}

/// One command, with its effect on the copies.
pub(crate) struct PlannedWrite {
    pub(crate) write: CopyWrite,
    /// The keys of the copies that it writes or removes.
    pub(crate) keys: Vec<u64>,
    pub(crate) added: CopyTally,
    pub(crate) dropped: CopyTally,
}

/// The mappings and metadata that Dubbo 3 needs before it can use an application's instances.
pub(crate) struct ApplicationDescription {
    pub(crate) directory: ServiceDirectory,
    pub(crate) interfaces: Vec<String>,
    pub(crate) documents: BTreeMap<String, String>,
}

/// What a link has not copied.
#[derive(Clone, Debug, Default)]
pub(crate) struct SkippedCopies {
    /// The number of instances.
    pub(crate) count: usize,
    pub(crate) reason: Option<String>,
    /// Whether the other site offers more than this site's limits allow.
    pub(crate) is_over_limit: bool,
}

/// The plan for one page.
#[derive(Default)]
pub(crate) struct CopyPlan {
    pub(crate) descriptions: Vec<ApplicationDescription>,
    /// In each directory, the new copies come before the removals.
    pub(crate) writes: Vec<PlannedWrite>,
    /// The keys of the copies that are already up to date.
    pub(crate) unchanged: Vec<u64>,
    pub(crate) shortfall: SkippedCopies,
}

/// The desired and the stored version of one copy.
#[derive(Default)]
struct CopyChange {
    wanted: Option<SiteCopy>,
    present: Option<CopyTally>,
}

impl CopyTally {
    pub(crate) fn add(&mut self, other: CopyTally) {
        self.count += other.count;
        self.checksum ^= other.checksum;
    }

    pub(crate) fn subtract(&mut self, other: CopyTally) {
        self.count = self.count.saturating_sub(other.count);
        self.checksum ^= other.checksum;
    }
}

impl SkippedCopies {
    pub(crate) fn new(count: usize, reason: String) -> SkippedCopies {
        SkippedCopies {
            count,
            reason: Some(reason),
            is_over_limit: false,
        }
    }

    pub(crate) fn over_limit(count: usize, reason: String) -> SkippedCopies {
        SkippedCopies {
            is_over_limit: true,
            ..SkippedCopies::new(count, reason)
        }
    }

    /// Keeps the first reason, unless the other one is a limit.
    pub(crate) fn add(&mut self, other: SkippedCopies) {
        self.count = self.count.saturating_add(other.count);
        if self.reason.is_none() || (other.is_over_limit && !self.is_over_limit) {
            self.reason = other.reason;
            self.is_over_limit = other.is_over_limit;
        }
    }
}

/// Formats a directory for an error message.
pub(crate) fn location(directory: &ServiceDirectory) -> String {
    format!("`{}` in the namespace `{}`", directory.path, directory.namespace)
}

impl CopyPlanner {
    /// Counts the copies that the state has.
    pub(crate) fn tally(&self, state: &State) -> CopyTally {
        let mut tally = CopyTally::default();
        for directory in state.directories_with_site_copies() {
            for copy in self.stored(state, &directory) {
                tally.add(self.tally_of(&copy.name, copy.kind, copy.record));
            }
        }
        tally
    }

    /// Plans a page for a link that has `count` copies. Without `has_room`, a directory takes no further ones.
    ///
    /// # Errors
    /// If the page as a whole is invalid.
    pub(crate) fn plan_page(
        &self,
        state: &State,
        directories: Vec<OfferedDirectory>,
        mut count: usize,
        has_room: impl Fn(&ServiceDirectory) -> bool,
    ) -> Result<CopyPlan, String> {
        let mut plan = CopyPlan::default();
        let mut planned = HashSet::new();
        for offered in directories {
            let directory = ServiceDirectory::from_stored(&offered.namespace, &offered.path);
            check_copy_directory(&directory).map_err(|reason| format!("{}: {reason}", location(&directory)))?;
            if !self.filter.permit_reading(&directory.namespace, &directory.path) {
                return Err(format!("{}: the link does not include it", location(&directory)));
            }
            if !planned.insert(directory.clone()) {
                return Err(format!("{}: it appears twice", location(&directory)));
            }
            let mut changes = self.changes(&directory, offered.instances, &offered.removed, &mut plan.shortfall);
            for copy in self.stored(state, &directory) {
                if let Some(change) = changes.get_mut(&*copy.name) {
                    change.present = Some(self.tally_of(&copy.name, copy.kind, copy.record));
                }
            }
            let has_room = has_room(&directory);
            self.apply_limits(&mut changes, &mut count, has_room, &mut plan.shortfall);
            let mut wanted = changes.values().filter_map(|change| change.wanted.as_ref());
            if has_room && wanted.any(|copy| copy.kind == InstanceKind::DubboApplication) {
                plan.descriptions.push(ApplicationDescription {
                    directory: directory.clone(),
                    interfaces: offered.interfaces,
                    documents: offered.documents,
                });
            }
            self.plan_changes(&directory, changes, &mut plan);
        }
        Ok(plan)
    }

    /// Plans the removal of the copies whose keys a complete read of the offer has not confirmed.
    pub(crate) fn plan_sweep(&self, state: &State, confirmed: &HashSet<u64>) -> CopyPlan {
        let mut plan = CopyPlan::default();
        for directory in state.directories_with_site_copies() {
            let mut changes = BTreeMap::new();
            for copy in self.stored(state, &directory) {
                if !confirmed.contains(&self.key(&directory, &copy.name)) {
                    let present = Some(self.tally_of(&copy.name, copy.kind, copy.record));
                    changes.insert(copy.name.into_owned(), CopyChange { wanted: None, present });
                }
            }
            self.plan_changes(&directory, changes, &mut plan);
        }
        plan
    }

    /// The requested changes, keyed by copy name. If an instance is rejected, its existing copy is removed.
    fn changes(
        &self,
        directory: &ServiceDirectory,
        instances: Vec<OfferedInstance>,
        removed: &[String],
        shortfall: &mut SkippedCopies,
    ) -> BTreeMap<String, CopyChange> {
        let mut changes = BTreeMap::new();
        for name in removed {
            if has_bug(Bug::StaleSiteCopy) {
                break;
            }
            // A name that cannot be copied has no copy.
            if let Ok(name) = site_copy_name(&self.site, directory, name) {
                changes.insert(name, CopyChange::default());
            }
        }
        for instance in instances {
            let record = InstanceRecord {
                weight: instance.weight,
                tls_port: instance.tls_port,
                zone: instance.zone,
                details: instance.details,
                ..InstanceRecord::new(&instance.host, instance.port, instance.metadata)
            };
            let accepted = site_copy_name(&self.site, directory, &instance.name).and_then(|name| {
                let copy = make_site_copy(&self.site, directory, &name, instance.dubbo_application, record);
                changes.entry(name).or_default().wanted = copy.as_ref().ok().cloned();
                copy
            });
            if let Err(reason) = accepted {
                let reason = format!("an instance of {} is not copied: {reason}", location(directory));
                shortfall.add(SkippedCopies::new(1, reason));
            }
        }
        changes
    }

    /// Skips the new copies that exceed a limit. Updates and removals still apply, so existing copies stay current.
    fn apply_limits(
        &self,
        changes: &mut BTreeMap<String, CopyChange>,
        count: &mut usize,
        has_room: bool,
        shortfall: &mut SkippedCopies,
    ) {
        let is_removal = |change: &&CopyChange| change.wanted.is_none() && change.present.is_some();
        *count = count.saturating_sub(changes.values().filter(is_removal).count());
        for change in changes.values_mut() {
            if change.wanted.is_none() || change.present.is_some() {
                continue;
            }
            let reason = if !has_room {
                "the state of this site is nearly full, so further instances of the accounts that fill it are not \
                 copied; raise `max-state-bytes`, or limit the link"
                    .to_owned()
            } else if *count >= self.max_instances {
                format!(
                    "`{}` offers more than {} instances, so the others are not copied; add the site again with a \
                     higher `--max-instances`, or with `--namespace` or `--service`",
                    self.site, self.max_instances
                )
            } else {
                *count += 1;
                continue;
            };
            change.wanted = None;
            shortfall.add(SkippedCopies::over_limit(1, reason));
        }
    }

    fn plan_changes(&self, directory: &ServiceDirectory, changes: BTreeMap<String, CopyChange>, plan: &mut CopyPlan) {
        // Removals have their own commands, because a full state accepts those.
        let mut writes = Vec::new();
        let mut removals = Vec::new();
        for (name, CopyChange { wanted, present }) in changes {
            let key = self.key(directory, &name);
            let added = wanted
                .as_ref()
                .map(|copy| self.tally_of(&name, copy.kind, &copy.record));
            if added == present {
                plan.unchanged.extend(present.and(Some(key)));
                continue;
            }
            let commands = if wanted.is_some() { &mut writes } else { &mut removals };
            let open = commands.pop_if(|last: &mut PlannedWrite| last.keys.len() < MAX_COPIES_OF_COMMAND);
            let mut command = open.unwrap_or_else(|| self.empty_write(directory));
            match wanted {
                Some(copy) => command.write.copies.push(copy),
                None => command.write.removed.push(name.into()),
            }
            command.keys.push(key);
            command.added.add(added.unwrap_or_default());
            command.dropped.add(present.unwrap_or_default());
            commands.push(command);
        }
        plan.writes.extend(writes.into_iter().chain(removals));
    }

    fn empty_write(&self, directory: &ServiceDirectory) -> PlannedWrite {
        PlannedWrite {
            write: CopyWrite {
                lease: self.lease,
                directory: directory.clone(),
                copies: Vec::new(),
                removed: Vec::new(),
            },
            keys: Vec::new(),
            added: CopyTally::default(),
            dropped: CopyTally::default(),
        }
    }

    fn stored<'s>(
        &self,
        state: &'s State,
        directory: &ServiceDirectory,
    ) -> impl Iterator<Item = RegistrationRef<'s>> + use<'s> {
        let lease = Some(self.lease);
        let all = state.site_copies(directory).map(|copy| copy.registration);
        all.filter(move |copy| copy.lease == lease)
    }

    fn key(&self, directory: &ServiceDirectory, name: &str) -> u64 {
        self.hasher.hash_one((directory, name))
    }

    fn tally_of(&self, name: &str, kind: InstanceKind, record: &[u8]) -> CopyTally {
        CopyTally {
            count: 1,
            checksum: self.hasher.hash_one((name, kind, record)),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{NamespaceId, Timestamp};
    use orana_state::{Command, CommandAction, LogEntry};

    use super::*;

    fn apply(state: &mut State, action: CommandAction) {
        let applied = state.apply(&LogEntry {
            index: state.index() + 1,
            at: Timestamp::from_millis(1),
            commands: vec![Command::of_server(action)],
        });
        applied.outcomes[0].result.as_ref().unwrap();
    }

    /// In `changes`, `a:80` offers the instance `a` on port 80, and `-a` removes it.
    fn offer(path: &str, changes: &str) -> OfferedDirectory {
        let mut offered = OfferedDirectory {
            namespace: NamespaceId::public(),
            path: path.to_owned(),
            ..OfferedDirectory::default()
        };
        for change in changes.split_whitespace() {
            match change.split_once(':') {
                Some((name, port)) => offered.instances.push(OfferedInstance {
                    name: name.to_owned(),
                    host: name.to_owned(),
                    port: port.parse().unwrap(),
                    weight: 100.0,
                    ..OfferedInstance::default()
                }),
                None => offered.removed.push(change.trim_start_matches('-').to_owned()),
            }
        }
        offered
    }

    /// A link that is limited to two instances of `shop`, and has already copied `a:80`.
    fn link() -> (CopyPlanner, State) {
        let mut state = State::default();
        let (period_ms, secret) = (60_000, [0; 16]);
        apply(
            &mut state,
            CommandAction::Grant {
                period_ms,
                secret,
                client: None,
            },
        );
        let planner = CopyPlanner {
            site: "west".to_owned(),
            lease: state.leases().next().unwrap().0,
            filter: AccessScopes::parse(&["shop".to_owned()]).unwrap(),
            max_instances: 2,
            hasher: RandomState::new(),
        };
        let plan = planner.plan_page(&state, vec![offer("/services/shop", "a:80")], 0, |_| true);
        for planned in plan.unwrap().writes {
            apply(&mut state, CommandAction::WriteSiteCopies(Box::new(planned.write)));
        }
        (planner, state)
    }

    #[test]
    fn a_link_at_its_limit_skips_new_instances_but_still_updates_and_removes() {
        let (planner, state) = link();
        for (case, changes, has_room, expected, skipped) in [
            ("unchanged", "a:80", true, "", 0),
            ("updated", "a:81", true, "+a", 0),
            ("removed", "-a", true, "-a", 0),
            ("never copied", "-b", true, "", 0),
            ("the list is never empty in between", "-a b:80", true, "+b -a", 0),
            ("over `--max-instances`", "b:80 c:80", true, "+b", 1),
            ("a removal makes room", "-a b:80 c:80", true, "+b +c -a", 0),
            ("an update in a full state", "a:81 b:80", false, "+a", 1),
            ("a removal in a full state", "-a b:80", false, "-a", 1),
        ] {
            let page = vec![offer("/services/shop", changes)];
            let plan = planner.plan_page(&state, page, 1, |_| has_room).unwrap();
            let mut steps = Vec::new();
            for PlannedWrite { write, .. } in &plan.writes {
                steps.extend(write.copies.iter().map(|copy| format!("+{}", copy.name)));
                steps.extend(write.removed.iter().map(|name| format!("-{name}")));
            }
            assert_eq!(steps.join(" ").replace("@west", ""), expected, "{case}");
            assert_eq!(plan.shortfall.count, skipped, "{case}");
        }
    }

    #[test]
    fn a_page_may_only_contain_providers_of_the_linked_services() {
        let (planner, state) = link();
        for (case, path, is_accepted) in [
            ("its application", "/services/shop", true),
            ("its interface", "/dubbo/shop/providers", true),
            ("another service", "/services/bank", false),
            ("rules", "/dubbo/shop/routers", false),
        ] {
            let plan = planner.plan_page(&state, vec![offer(path, "")], 1, |_| true);
            assert_eq!(plan.is_ok(), is_accepted, "{case}");
        }
    }
}
