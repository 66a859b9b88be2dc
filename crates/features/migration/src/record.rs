//! What a migration stores, so that a new leader can go on with it.

use orana_access::Caller;
use orana_api::migration::{AdvanceMigration, MigrationStage, NacosSource};
use orana_catalog::{FeatureRecord, Records, ServiceId, Upstream};
use orana_core::{NamespaceId, Revision, Timestamp, percent};
use orana_kernel::{SystemCaller, record_change};
use orana_state::{
    Area, CommandAction, CorruptRecord, LeaseId, Record, RecordWrite, RejectionReason, State, StoredRecord,
};
use orana_wire::nacos::Instance;
use serde::{Deserialize, Serialize};

use crate::error::MirrorError;

const KEY: [&str; 1] = ["nacos"];
const PERSISTENT_DIRECTORY: &str = "persistent";
const HOLDS_KEY: [&str; 1] = ["holds"];

/// The migration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct MigrationRecord {
    /// Without the token key, which has a record of its own.
    pub(crate) source: NacosSource,
    pub(crate) stage: MigrationStage,
    /// Those that Nacos has listed, and those of the source.
    pub(crate) namespaces: Vec<NamespaceId>,
    /// Owns the mirrored instances. It may have ended.
    pub(crate) lease: Option<LeaseId>,
    pub(crate) running: Option<AdvanceMigration>,
    pub(crate) stopped: Option<String>,
    #[serde(skip)]
    pub(crate) changed: Revision,
}

/// The instances whose connections are being reset. They are registered on neither side for up to three seconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Holds {
    pub(crate) until: Timestamp,
    pub(crate) instances: Vec<ServiceInstance>,
}

/// The persistent instances of one service in Nacos. Their copies in Orana look like any other.
#[derive(Serialize, Deserialize)]
pub(crate) struct PersistentInstances(Vec<ServiceInstance>);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ServiceInstance {
    namespace: NamespaceId,
    group: String,
    service: String,
    pub(crate) instance: Instance,
}

impl Record for MigrationRecord {
    const AREA: Area = Area::Migration;
    const VERSION: u8 = 1;
}

impl FeatureRecord for MigrationRecord {
    fn is_visible(_: &Records, caller: &Caller, _: &[&str], _: &[u8]) -> bool {
        caller.reads_everywhere()
    }
}

impl Record for Holds {
    const AREA: Area = Area::Migration;
    const VERSION: u8 = 1;
}

impl MigrationRecord {
    fn of_stored(stored: StoredRecord<MigrationRecord>) -> MigrationRecord {
        MigrationRecord {
            changed: stored.changed,
            ..stored.value
        }
    }

    pub(crate) fn read(records: &Records) -> Result<Option<MigrationRecord>, CorruptRecord> {
        Ok(records.get(&KEY)?.map(MigrationRecord::of_stored))
    }

    /// For tasks, which treat a record that they cannot read as a pause.
    pub(crate) fn current(system: &SystemCaller) -> Option<MigrationRecord> {
        let stored = system.member().read(|state| MigrationRecord::load(state, &KEY));
        stored.ok()?.map(MigrationRecord::of_stored)
    }

    pub(crate) fn is_mirroring(&self) -> bool {
        self.stage != MigrationStage::Finished
    }

    /// Stores it unless it has changed since it was read, and tells the kernel who writes its namespaces.
    pub(crate) fn writes(&self) -> Vec<RecordWrite> {
        let upstream = Upstream {
            namespaces: if self.is_mirroring() {
                self.namespaces.clone()
            } else {
                Vec::new()
            },
            accepts_writes: self.stage == MigrationStage::TwoWay,
        };
        vec![self.put(&KEY).expecting(self.changed), Upstream::set(Some(&upstream))]
    }

    pub(crate) fn removals(&self) -> Vec<RecordWrite> {
        vec![
            MigrationRecord::delete(&KEY).expecting(self.changed),
            Upstream::set(None),
        ]
    }

    /// Applies `change` to the latest record, in one command with the writes that it returns.
    pub(crate) async fn update(
        system: &SystemCaller,
        change: impl Fn(&mut MigrationRecord) -> Vec<RecordWrite>,
    ) -> Result<(), MirrorError> {
        while let Some(before) = MigrationRecord::current(system) {
            let mut record = before.clone();
            let others = change(&mut record);
            if record == before && others.is_empty() {
                break;
            }
            let action = CommandAction::Audited(Box::new(record_change([record.writes(), others].concat())));
            match system.propose(action).await?.result {
                Err(RejectionReason::BadVersion) => {}
                outcome => return Ok(outcome.map(drop)?),
            }
        }
        Ok(())
    }
}

pub(crate) async fn write(system: &SystemCaller, writes: Vec<RecordWrite>) -> Result<(), MirrorError> {
    system
        .propose(CommandAction::Audited(Box::new(record_change(writes))))
        .await?
        .result?;
    Ok(())
}

impl Holds {
    /// The holds that are in effect at `now`.
    pub(crate) fn read(state: &State, now: Timestamp) -> Result<Holds, CorruptRecord> {
        let holds = Holds::load(state, &HOLDS_KEY)?.map(|stored| stored.value);
        Ok(holds.filter(|holds| now < holds.until).unwrap_or_default())
    }

    /// Changes with each write.
    pub(crate) fn version(state: &State) -> Option<Revision> {
        state.record(Holds::AREA, &HOLDS_KEY).map(|record| record.changed)
    }

    pub(crate) fn save(&self) -> RecordWrite {
        self.put(&HOLDS_KEY)
    }
}

impl Record for PersistentInstances {
    const AREA: Area = Area::Migration;
    const VERSION: u8 = 1;
}

impl PersistentInstances {
    fn name(service: &ServiceId) -> String {
        percent::encode(&service.to_string()).into_owned()
    }

    fn named(state: &State, name: &str) -> Result<Vec<ServiceInstance>, CorruptRecord> {
        let stored = PersistentInstances::load(state, &[PERSISTENT_DIRECTORY, name])?;
        Ok(stored.map(|stored| stored.value.0).unwrap_or_default())
    }

    pub(crate) fn of(state: &State, service: &ServiceId) -> Result<Vec<Instance>, CorruptRecord> {
        let stored = PersistentInstances::named(state, &PersistentInstances::name(service))?;
        Ok(stored.into_iter().map(|one| one.instance).collect())
    }

    pub(crate) fn all(state: &State) -> Result<Vec<ServiceInstance>, CorruptRecord> {
        let mut all = Vec::new();
        for name in state.record_names(Self::AREA, &[PERSISTENT_DIRECTORY]) {
            all.extend(PersistentInstances::named(state, name)?);
        }
        Ok(all)
    }

    pub(crate) fn set(service: &ServiceId, instances: Vec<Instance>) -> RecordWrite {
        let instances = Vec::from_iter(instances.into_iter().map(|one| ServiceInstance::new(service, one)));
        let data = (!instances.is_empty()).then(|| PersistentInstances(instances).to_bytes());
        RecordWrite::new(
            Self::AREA,
            &[PERSISTENT_DIRECTORY, &PersistentInstances::name(service)],
            data,
        )
    }

    pub(crate) fn removals(state: &State) -> impl Iterator<Item = RecordWrite> {
        let names = state.record_names(Self::AREA, &[PERSISTENT_DIRECTORY]);
        names.map(|name| PersistentInstances::delete(&[PERSISTENT_DIRECTORY, name]))
    }
}

impl ServiceInstance {
    pub(crate) fn new(service: &ServiceId, instance: Instance) -> ServiceInstance {
        ServiceInstance {
            namespace: service.namespace.clone(),
            group: service.group.to_string(),
            service: service.name.to_string(),
            instance,
        }
    }

    pub(crate) fn service(&self) -> ServiceId {
        ServiceId::new(&self.namespace, &self.group, &self.service)
    }
}
