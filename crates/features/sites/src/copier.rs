//! Writes the pages of another site into the state, and keeps count of the copies.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::RandomState;
use std::sync::Arc;

use futures_util::future::join_all;
use orana_api::site_offer::OfferedDirectory;
use orana_catalog::{Author, CatalogError, LinkRecord, ServiceId, SiteDocumentPlan};
use orana_core::audit::AuditEvent;
use orana_kernel::{Blocking, SystemCaller};
use orana_member::MemberError;
use orana_state::audit::AuditNote;
use orana_state::site::SitePolicy;
use orana_state::{AccountId, Command, CommandAction, LeaseId, RejectionReason, ServiceDirectory, State};

use crate::connection::LinkFailure;
use crate::copy_plan::{
    ApplicationDescription, CopyPlan, CopyPlanner, CopyTally, PlannedWrite, SkippedCopies, location,
};
use crate::settings::link_filter;

/// Local applications can add themselves to a mapping at the same time.
const MAX_DESCRIPTION_ATTEMPTS: usize = 16;
/// What the copies of one remote account may add to a nearly full state, in percent of its limit. This is half of what a
/// local account may add, which leaves room for changes of the copies that exist.
const SHARE_PERCENT: u64 = 5;

/// One pass over the offer of a site: all its instances, and then their changes. After an error, the state may differ
/// from the count, so the follower starts a new pass.
pub(crate) struct SiteCopier {
    system: SystemCaller,
    planner: Arc<CopyPlanner>,
    /// The first remote account that was named for each directory. It pays for all copies there, so that it is also credited
    /// for their removal. Whoever can register in a directory can disturb that service anyway.
    accounts: BTreeMap<ServiceDirectory, u64>,
    tally: CopyTally,
    /// The keys of the copies that the other site has named in this pass, until it has named all.
    confirmed: Option<HashSet<u64>>,
    /// The services whose policy `local` has kept a mapping or a document from being written.
    kept_local: BTreeSet<ServiceId>,
    pub(crate) shortfall: SkippedCopies,
}

impl SiteCopier {
    /// The next page must be the first one of the offer.
    pub(crate) async fn start(
        system: &SystemCaller,
        link: &LinkRecord,
        lease: LeaseId,
    ) -> Result<SiteCopier, LinkFailure> {
        let mut copier = SiteCopier {
            system: system.clone(),
            planner: Arc::new(CopyPlanner {
                site: link.name.clone(),
                lease,
                filter: link_filter(&link.namespaces, &link.services).map_err(LinkFailure::rejected)?,
                max_instances: link.max_instances,
                hasher: RandomState::new(),
            }),
            accounts: BTreeMap::new(),
            tally: CopyTally::default(),
            confirmed: Some(HashSet::new()),
            kept_local: BTreeSet::new(),
            shortfall: SkippedCopies::default(),
        };
        copier.tally = copier.with_state(|planner, state| planner.tally(state)).await?;
        Ok(copier)
    }

    pub(crate) fn lease(&self) -> LeaseId {
        self.planner.lease
    }

    /// Whether the state has the copies that this pass has written. A command of an earlier leader can arrive late.
    pub(crate) async fn matches_state(&self) -> Result<bool, LinkFailure> {
        Ok(self.with_state(|planner, state| planner.tally(state)).await? == self.tally)
    }

    /// Whether each policy still holds for which this pass has left something out.
    pub(crate) fn matches_policies(&self, state: &State) -> bool {
        let is_local = |service: &ServiceId| state.site_policy(service.directory(), service.key()) == SitePolicy::Local;
        self.kept_local.iter().all(is_local)
    }

    /// Writes one page. `has_more` tells whether another one is ready.
    pub(crate) async fn copy(&mut self, directories: Vec<OfferedDirectory>, has_more: bool) -> Result<(), LinkFailure> {
        if !directories.is_empty() {
            let count = self.tally.count;
            let share = self.system.member().state_usage().max_bytes / 100 * SHARE_PERCENT;
            let payers = self.note_accounts(&directories);
            let plan = self.with_state(move |planner, state| {
                let has_room = |directory: &ServiceDirectory| {
                    let payer = payers.get(directory);
                    payer.is_some_and(|payer| state.bytes_charged_to(payer) < share)
                };
                planner.plan_page(state, directories, count, has_room)
            });
            let plan = plan.await?.map_err(|reason| {
                LinkFailure::rejected(format!("`{}` sends an invalid offer: {reason}", self.planner.site))
            })?;
            self.execute(plan).await?;
        }
        if !has_more && let Some(confirmed) = self.confirmed.take() {
            let sweep = self.with_state(move |planner, state| planner.plan_sweep(state, &confirmed));
            let sweep = sweep.await?;
            self.execute(sweep).await?;
        }
        Ok(())
    }

    /// Returns the payer of each of these directories.
    fn note_accounts(&mut self, directories: &[OfferedDirectory]) -> BTreeMap<ServiceDirectory, String> {
        // Directories come and go. Forgetting their accounts only loses some credit.
        if self.accounts.len() > self.planner.max_instances {
            self.accounts.clear();
        }
        let mut payers = BTreeMap::new();
        for offered in directories {
            let directory = ServiceDirectory::from_stored(&offered.namespace, &offered.path);
            if let Some(account) = offered.account {
                self.accounts.entry(directory.clone()).or_insert(account);
            }
            let payer = self.payer(&directory);
            payers.insert(directory, payer);
        }
        payers
    }

    /// The name under which the copies in a directory pay for their memory, like a local account.
    fn payer(&self, directory: &ServiceDirectory) -> String {
        let site = &self.planner.site;
        match self.accounts.get(directory) {
            Some(account) => format!("site {site}, account {account}"),
            None => format!("site {site}, namespace {}", directory.namespace),
        }
    }

    async fn with_state<T: Send + 'static>(
        &self,
        work: impl FnOnce(&CopyPlanner, &State) -> T + Send + 'static,
    ) -> Result<T, LinkFailure> {
        let system = self.system.clone();
        let work = move |planner: &CopyPlanner| Ok(work(planner, &system.member().clone_state()));
        self.planner.blocking(work).await.map_err(LinkFailure::local)
    }

    async fn execute(&mut self, plan: CopyPlan) -> Result<(), LinkFailure> {
        self.shortfall.add(plan.shortfall);
        if let Some(confirmed) = &mut self.confirmed {
            confirmed.extend(plan.unchanged);
        }
        for description in plan.descriptions {
            let application = location(&description.directory);
            match self.describe_application(Arc::new(description)).await? {
                Ok(()) => {}
                Err(CatalogError::Unavailable(error)) if !error.is_out_of_space() => {
                    return Err(LinkFailure::local(error));
                }
                Err(error) => {
                    let reason = format!("the mapping and the metadata of {application} are not copied: {error}");
                    self.shortfall.add(SkippedCopies::new(0, reason));
                }
            }
        }
        let member = self.system.member().clone();
        member.wait_for_capacity().await;
        let propose = |planned: &PlannedWrite| {
            let action = CommandAction::WriteSiteCopies(Box::new(planned.write.clone()));
            let payer = AccountId::new(&self.payer(&planned.write.directory));
            member.propose(Command::of_server_for(Some(payer), action))
        };
        let proposals: Vec<_> = plan.writes.iter().map(propose).collect();
        let outcomes = join_all(proposals).await;
        for (planned, outcome) in plan.writes.into_iter().zip(outcomes) {
            self.note_outcome(planned, outcome.map(|outcome| outcome.result.map(drop)))?;
        }
        Ok(())
    }

    fn note_outcome(
        &mut self,
        planned: PlannedWrite,
        outcome: Result<Result<(), RejectionReason>, MemberError>,
    ) -> Result<(), LinkFailure> {
        let count = planned.write.copies.len();
        let not_copied = |cause: &str| {
            let service = location(&planned.write.directory);
            format!("the instances of {service} are not copied: {cause}")
        };
        match outcome {
            Ok(Ok(())) => {
                self.tally.add(planned.added);
                self.tally.subtract(planned.dropped);
                match &mut self.confirmed {
                    Some(confirmed) if count > 0 => confirmed.extend(planned.keys),
                    Some(confirmed) => planned.keys.iter().for_each(|key| _ = confirmed.remove(key)),
                    None => {}
                }
            }
            Ok(Err(RejectionReason::NoAuth)) => {
                let reason = not_copied("an ACL of this site protects the directory");
                self.shortfall.add(SkippedCopies::new(count, reason));
            }
            Ok(Err(rejection)) if rejection != RejectionReason::LeaseGone && count > 0 => {
                self.shortfall
                    .add(SkippedCopies::new(count, not_copied(&rejection.to_string())));
            }
            Ok(Err(rejection)) => return Err(LinkFailure::local(rejection)),
            Err(error) if error.is_out_of_space() => {
                self.shortfall
                    .add(SkippedCopies::over_limit(count, not_copied(&error.to_string())));
            }
            Err(error) => return Err(LinkFailure::local(error)),
        }
        Ok(())
    }

    /// The inner error concerns only this application.
    async fn describe_application(
        &mut self,
        description: Arc<ApplicationDescription>,
    ) -> Result<Result<(), CatalogError>, LinkFailure> {
        let path = description.directory.path.clone();
        let reason = format!("the site `{}` offers this application", self.planner.site);
        for _ in 0..MAX_DESCRIPTION_ATTEMPTS {
            let wanted = description.clone();
            let plan = self.with_state(move |planner, state| {
                SiteDocumentPlan::new(
                    state,
                    &planner.filter,
                    &wanted.directory,
                    &wanted.interfaces,
                    &wanted.documents,
                )
            });
            let plan = match plan.await? {
                Ok(plan) => plan,
                Err(error) => return Ok(Err(error)),
            };
            self.kept_local.extend(plan.kept_local);
            if let Some(interface) = plan.excluded.first() {
                let reason = format!(
                    "`{interface}` is not mapped to {}, because the link does not include that interface; \
                     specify it with `--service` if consumers here shall call it",
                    location(&description.directory)
                );
                self.shortfall.add(SkippedCopies::new(0, reason));
            }
            if plan.writes.is_empty() {
                return Ok(Ok(()));
            }
            let note = AuditNote::new(AuditEvent::MetadataCopied { path: path.to_string() }, Some(&reason));
            let payer = self.payer(&description.directory);
            let author = Author::ServerFor(&payer);
            match self.system.catalog().commit(author, note, plan.writes).await {
                Err(CatalogError::Replaced(_)) => {}
                committed => return Ok(committed.map(drop)),
            }
        }
        Ok(Err(CatalogError::Contested(path.to_string())))
    }
}
