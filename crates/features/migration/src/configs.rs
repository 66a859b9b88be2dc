//! Mirrors configs. The leader copies them when Nacos reports a change or a scan finds one. Every member also copies a config
//! before a client reads it, and forwards writes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::WeakShared;
use futures_util::{FutureExt, StreamExt};
use orana_access::{Caller, JobError};
use orana_catalog::{
    CatalogError, Config, ConfigId, ForwardedWrite, Instance, MirroredConfig, NACOS_WEIGHT_UNIT, ServiceId,
    SettingChange, UpstreamLink, Version, text_of,
};
use orana_core::{BoxFuture, NamespaceId};
use orana_kernel::SystemCaller;
use orana_member::panic_policy::Mutex;
use orana_state::State;
use orana_wire::discovery::ApplicationNames;
use orana_wire::nacos::content_md5;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::Migration;
use crate::error::MirrorError;
use crate::leader::{Leader, Subject};
use crate::link::Link;
use crate::nacos_api::{CONCURRENCY, ConfigPages, DocumentId, NacosError, tenant};
use crate::record::MigrationRecord;

const MAPPING_GROUP: &str = "mapping";
/// Nacos clients wait three seconds for a config.
const MAX_REFRESH_TIME: Duration = Duration::from_secs(2);
const MAX_ATTEMPTS: usize = 4;

type Refresh = BoxFuture<'static, Result<(), CatalogError>>;

/// Copies single configs at one member.
pub(crate) struct ConfigMirror {
    this: Weak<ConfigMirror>,
    migration: Arc<Migration>,
    system: SystemCaller,
    caller: Caller,
    /// Limits the reads that clients cause in the database of Nacos.
    reads: Semaphore,
    /// When Nacos has last responded to such a read.
    answered_at: Mutex<Option<Instant>>,
    /// The refreshes that have not read yet, so that further clients can share them.
    waiting: Mutex<HashMap<ConfigId, WeakShared<Refresh>>>,
}

/// What Orana has of a config that Nacos has as `remote`.
fn wanted_copy(
    id: &ConfigId,
    remote: Option<Version>,
    local: &Config,
    mark: Option<&MirroredConfig>,
) -> Option<(Version, MirroredConfig)> {
    let mut version = remote?;
    let mut wanted = MirroredConfig::default();
    if *id.group == *MAPPING_GROUP {
        wanted.mapping = text_of(Some(&version)).into_owned();
        let base = mark.map_or("", |mark| &mark.mapping);
        version.content = merge_mapping(&wanted.mapping, base, &text_of(local.version())).into();
    }
    Some((version, wanted))
}

/// `remote`, with the applications that have added themselves to `local` since it was `base`.
fn merge_mapping(remote: &str, base: &str, local: &str) -> String {
    let (mut merged, base) = (ApplicationNames::parse(remote), ApplicationNames::parse(base));
    let mut has_grown = false;
    for application in ApplicationNames::parse(local)
        .iter()
        .filter(|name| !base.contains(name))
    {
        has_grown |= merged.add(application);
    }
    if has_grown {
        merged.to_string()
    } else {
        remote.to_owned()
    }
}

fn local_md5(state: &State, id: &ConfigId) -> Option<String> {
    Some(content_md5(&Config::read(state, id).ok()?.version()?.content))
}

fn refusal(error: impl Into<MirrorError>) -> CatalogError {
    CatalogError::Conflict(format!(
        "Nacos is the writer during the migration, and did not take this: {}",
        error.into()
    ))
}

/// The configs in a namespace of Nacos, each with its checksum if the list has that, or else with the reason why Orana cannot
/// store it.
pub(crate) async fn list_configs(
    link: &Link,
    namespace: &NamespaceId,
) -> Result<Vec<Result<(ConfigId, Option<String>), (String, String)>>, NacosError> {
    let mut pages = ConfigPages::new(&link.api, tenant(namespace));
    let mut configs = Vec::new();
    while let Some(page) = pages.next_page().await? {
        for listed in page {
            if let DocumentId::Config { group, key, .. } = &listed.id {
                let id = ConfigId::new(namespace, group, key).map_err(|error| (listed.id.path(), error.to_string()));
                configs.push(id.map(|id| (id, listed.md5)));
            }
        }
    }
    Ok(configs)
}

impl ConfigMirror {
    pub(crate) fn new(migration: Arc<Migration>, system: SystemCaller, caller: Caller) -> Arc<ConfigMirror> {
        Arc::new_cyclic(|this| ConfigMirror {
            this: this.clone(),
            migration,
            system,
            caller,
            reads: Semaphore::new(CONCURRENCY),
            answered_at: Mutex::default(),
            waiting: Mutex::default(),
        })
    }

    /// Makes the local config equal to that of Nacos, and returns the latter. A config that only Orana has ever had stays.
    async fn copy(&self, link: &Link, id: &ConfigId) -> Result<Result<Option<Version>, CatalogError>, NacosError> {
        for _ in 0..MAX_ATTEMPTS {
            let state = self.system.member().clone_state();
            let remote = link.api.current_config(id).await?;
            *self.answered_at.lock() = Some(Instant::now());
            match self.store(&state, id, remote.clone()).await {
                Err(CatalogError::Replaced(_)) => {}
                stored => return Ok(stored.map(|()| remote)),
            }
        }
        Ok(Err(CatalogError::Contested(id.to_string())))
    }

    async fn store(&self, state: &State, id: &ConfigId, remote: Option<Version>) -> Result<(), CatalogError> {
        let mark = MirroredConfig::read(state, id);
        let is_mirroring = MigrationRecord::current(&self.system).is_some_and(|record| record.is_mirroring());
        if !is_mirroring || (remote.is_none() && mark.is_none()) {
            return Ok(());
        }
        let copy = wanted_copy(id, remote, &Config::read(state, id)?, mark.as_ref());
        self.system.catalog().mirror_config(&self.caller, state, id, copy).await
    }

    async fn refresh_in_turn(self: Arc<Self>, link: Arc<Link>, id: ConfigId) -> Result<(), CatalogError> {
        let _permit = self.reads.acquire().await;
        self.waiting.lock().remove(&id);
        match self.copy(&link, &id).await {
            Ok(copied) => copied.map(drop),
            Err(error) if error.is_unreachable() => Ok(()),
            Err(error) => Err(CatalogError::Conflict(format!(
                "cannot read `{id}` in Nacos: {}",
                MirrorError::from(error)
            ))),
        }
    }

    /// Copies a config for the leader, and returns how the sides still differ.
    pub(crate) async fn reconcile(
        &self,
        link: &Link,
        id: &ConfigId,
        may_write: bool,
    ) -> Result<Option<String>, NacosError> {
        let remote = match self.copy(link, id).await? {
            Ok(remote) => remote,
            Err(error) => return Ok(Some(format!("cannot copy it: {error}"))),
        };
        let local = self.system.member().read(|state| Config::read(state, id));
        let Some(local) = local.ok().and_then(|config| config.version().cloned()) else {
            return Ok(None);
        };
        if remote.as_ref().is_some_and(|remote| remote.content == local.content) {
            return Ok(None);
        }
        // Dubbo applications on trial have written these only here, and consumers on Nacos need them.
        if may_write && id.is_generated_content(&local.content) {
            let replaced_md5 = content_md5(&remote.map(|remote| remote.content).unwrap_or_default());
            link.pace().await;
            let written = link
                .api
                .write_config(&ForwardedWrite::of_generated(id, local, replaced_md5))
                .await?;
            return Ok(written.err().map(|error| error.to_string()));
        }
        let detail = if remote.is_some() {
            "its content differs"
        } else {
            "only Orana has it"
        };
        Ok(Some(detail.to_owned()))
    }
}

impl UpstreamLink for ConfigMirror {
    fn refresh<'a>(&'a self, id: &'a ConfigId) -> BoxFuture<'a, Result<(), CatalogError>> {
        Box::pin(async move {
            let (Ok(link), Some(this)) = (self.migration.link(), self.this.upgrade()) else {
                return Ok(());
            };
            let refresh = {
                let mut waiting = self.waiting.lock();
                let shared = waiting.get(id).and_then(WeakShared::upgrade);
                let refresh = shared.unwrap_or_else(|| this.refresh_in_turn(link, id.clone()).boxed().shared());
                waiting.extend(refresh.downgrade().map(|weak| (id.clone(), weak)));
                refresh
            };
            let started = Instant::now();
            let outcome = timeout(MAX_REFRESH_TIME, refresh).await;
            outcome.unwrap_or_else(|_| {
                self.waiting.lock().retain(|_, refresh| refresh.upgrade().is_some());
                // If Nacos hangs, the copy is the newest version that any client can get.
                let is_responding = self.answered_at.lock().is_some_and(|at| at > started);
                if is_responding {
                    Err(JobError::Busy.into())
                } else {
                    Ok(())
                }
            })
        })
    }

    fn write<'a>(&'a self, write: &'a ForwardedWrite) -> BoxFuture<'a, Result<(), CatalogError>> {
        Box::pin(async move {
            let link = match self.migration.link() {
                Ok(link) => link,
                // The application must be able to start. The leader forwards this later.
                Err(_) if write.is_generated => return Ok(()),
                Err(error) => return Err(refusal(error)),
            };
            link.pace().await;
            link.api.write_config(write).await.map_err(refusal)?
        })
    }

    fn change_instance<'a>(
        &'a self,
        service: &'a ServiceId,
        instance: &'a Instance,
        change: &'a SettingChange,
    ) -> BoxFuture<'a, Result<(), CatalogError>> {
        Box::pin(async move {
            let link = self.migration.link().map_err(refusal)?;
            let in_nacos = link.api.service(service, usize::MAX).await.map_err(refusal)?;
            let found = in_nacos
                .instances
                .into_iter()
                .find(|one| one.address() == instance.address);
            let mut changed = found.ok_or_else(|| refusal(MirrorError::new("it no longer lists the instance")))?;
            changed.weight = change
                .weight
                .map_or(changed.weight, |weight| weight / NACOS_WEIGHT_UNIT);
            changed.enabled = change.enabled.unwrap_or(changed.enabled);
            let mut metadata = change.metadata.clone();
            if !change.added_metadata.is_empty() {
                metadata
                    .get_or_insert_with(|| changed.metadata.clone())
                    .extend(change.added_metadata.clone());
            }
            link.pace().await;
            link.api
                .update_instance(service, &changed, metadata.as_ref())
                .await
                .map_err(refusal)
        })
    }
}

impl Leader {
    /// Copies the configs that have changed in Nacos, and notes what differs.
    pub(crate) async fn mirror_configs(
        &self,
        link: &Link,
        ids: BTreeSet<ConfigId>,
    ) -> Result<Vec<(Subject, String)>, MirrorError> {
        let may_write = self.may_write();
        let reconcile = |id: ConfigId| async move {
            let difference = self.configs.reconcile(link, &id, may_write).await;
            (id, difference)
        };
        let outcomes: Vec<_> = futures_util::stream::iter(ids)
            .map(reconcile)
            .buffer_unordered(CONCURRENCY / 2)
            .collect()
            .await;
        let mut differences = Vec::new();
        for (id, outcome) in outcomes {
            let detail = match outcome {
                Err(error) if error.is_unreachable() => return Err(error.into()),
                Err(error) => Some(MirrorError::from(error).to_string()),
                Ok(detail) => detail,
            };
            differences.extend(detail.map(|detail| (Subject::Config(id.to_string()), detail)));
        }
        Ok(differences)
    }

    /// Compares the checksums of all configs. One that is missing from a list is read by itself before it is deleted.
    pub(crate) async fn scan_configs(&self, link: &Link, namespaces: &[NamespaceId]) -> Result<(), MirrorError> {
        let mut listed = BTreeMap::new();
        let mut differences = Vec::new();
        for namespace in namespaces {
            for config in list_configs(link, namespace).await? {
                match config {
                    Ok((id, md5)) => drop(listed.insert(id, md5)),
                    Err((path, reason)) => differences.push((Subject::Config(path), reason)),
                }
            }
        }
        let (state, namespaces) = (self.system.member().clone_state(), namespaces.to_vec());
        let search = self.system.catalog().blocking(move |_| {
            let mut suspects = BTreeSet::from_iter(MirroredConfig::ids(&state));
            for namespace in &namespaces {
                suspects.extend(ConfigId::all(&state, Some(namespace)));
                suspects.extend(ConfigId::generated(&state, Some(namespace)));
            }
            for (id, md5) in &listed {
                if md5.is_some() && local_md5(&state, id) == *md5 && MirroredConfig::read(&state, id).is_some() {
                    suspects.remove(id);
                } else {
                    suspects.insert(id.clone());
                }
            }
            (suspects, listed)
        });
        let (suspects, listed) = search.await?;
        differences.extend(self.mirror_configs(link, suspects).await?);
        self.replace_differences(|subject| matches!(subject, Subject::Config(_)), differences);
        self.observed.lock().configs = Some(listed);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mapping_keeps_the_applications_that_were_added_here() {
        for (remote, base, local, expected) in [
            ("b, a", "", "", "b, a"),
            ("a", "a", "a,trial", "a,trial"),
            ("a,b", "a", "a,trial", "a,b,trial"),
            ("b", "a,b", "a,b", "b"),
            ("a,trial", "a", "a,trial", "a,trial"),
        ] {
            assert_eq!(merge_mapping(remote, base, local), expected, "{remote} {base} {local}");
        }
    }
}
