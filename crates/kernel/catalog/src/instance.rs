//! An instance is one address of one service. It has a registration for each client that has registered it, and
//! exists while one of them does.

mod health;
mod listed;
mod origin;
mod protect_threshold;
mod register;
mod registration;
mod setting;
mod tree_node;

use std::sync::Arc;

use orana_core::{ServiceUrl, Timestamp};
use orana_state::setting::{InstanceKey, InstanceSetting};
use orana_state::site::SITE_KEY;
use orana_state::status::{InstanceFacts, Liveness, OperatorOverrides, ServingStatus, serving_status};
use orana_state::{Address, ClientProtocol, InstanceKind, InstanceRecord};
use smallvec::SmallVec;

pub use health::{DisabledCause, Health, StartPhase, UnhealthyCause, health};
pub use listed::{ListAudience, ListReader, ListedEntry, listed};
pub use protect_threshold::ProtectThreshold;
pub use register::NewRegistration;
pub(crate) use register::check_metadata_size;
pub use registration::{EntryRole, Registration};
pub(crate) use registration::{ProcessFacts, to_service_instance};
pub use setting::SettingChange;
pub(crate) use tree_node::omit_url_metadata;
pub use tree_node::{copied_node_details, full_record, read_tree_node, session_tree_data, tree_data};

/// The weight of an instance whose client names none.
pub const DEFAULT_WEIGHT: f64 = 100.0;
/// The weight that Nacos clients call 1.
pub const NACOS_WEIGHT_UNIT: f64 = 100.0;

/// One address of one service, or one process of a consumer.
#[derive(Clone, Debug)]
pub struct Instance {
    /// Host and port. A consumer has port 0.
    pub address: Address<'static>,
    /// One for each client; never empty.
    pub registrations: SmallVec<Registration, 1>,
    /// What operators and health checks have laid over all registrations.
    pub setting: Option<Arc<InstanceSetting>>,
    /// Whether a drain covers the address.
    pub is_drained: bool,
}

impl Instance {
    /// An instance is neither silent nor a suspect while one of its healthy registrations is renewed.
    pub(crate) fn new(address: Address<'static>, mut registrations: SmallVec<Registration, 1>) -> Instance {
        let lives = registrations
            .iter()
            .any(|registration| registration.liveness == Liveness::Alive && registration.reported.is_healthy);
        if lives {
            for registration in &mut registrations {
                if matches!(registration.liveness, Liveness::Suspect(_)) {
                    registration.liveness = Liveness::Alive;
                }
            }
        }
        Instance {
            address,
            registrations,
            setting: None,
            is_drained: false,
        }
    }

    /// Identifies the instance in its directory.
    pub fn key(&self) -> InstanceKey {
        match &self.primary().facts.key {
            Some(key) => {
                let version = key.version().unwrap_or_default();
                InstanceKey::of_provider(&self.address, version, key.group().unwrap_or_default())
            }
            None => InstanceKey::of_address(&self.address),
        }
    }

    /// The registration that describes the instance: the healthiest one, and of those the newest.
    pub fn primary(&self) -> &Registration {
        match &self.registrations[..] {
            [only] => only,
            all => self.best_of(all.iter()).unwrap_or(&all[0]),
        }
    }

    pub(crate) fn best_of<'r>(
        &self,
        registrations: impl Iterator<Item = &'r Registration>,
    ) -> Option<&'r Registration> {
        registrations.min_by_key(|registration| {
            let rank = health(self, registration, Timestamp::MAX).rank();
            (rank, std::cmp::Reverse(registration.version.changed))
        })
    }

    /// The health of the primary registration.
    pub fn health(&self, now: Timestamp) -> Health {
        health(self, self.primary(), now)
    }

    /// Whether consumers call the instance, as far as no rule says otherwise.
    pub fn is_serving(&self) -> bool {
        self.status_of(self.primary()).is_serving()
    }

    /// The status of the instance according to one of its registrations.
    pub fn status_of(&self, registration: &Registration) -> ServingStatus {
        serving_status(
            registration.reported,
            registration.liveness,
            self.overrides_of(registration),
        )
    }

    /// What a registration reports, with the overrides of operators and health checks applied.
    pub fn effective_facts(&self, registration: &Registration) -> InstanceFacts {
        registration.reported.with_overrides(self.overrides_of(registration))
    }

    fn overrides_of(&self, registration: &Registration) -> OperatorOverrides {
        let of_setting = match &self.setting {
            Some(setting) => setting.overrides(registration.protocol, &registration.id(), registration.lease.is_none()),
            None => OperatorOverrides::default(),
        };
        OperatorOverrides {
            is_drained: self.is_drained,
            ..of_setting
        }
    }

    /// When its process inherited a disable that was meant for an earlier process at its address.
    pub fn disable_inherited_at(&self) -> Option<Timestamp> {
        self.setting.as_ref()?.inherited_at
    }

    /// Whether only other sites have it.
    pub fn is_remote(&self) -> bool {
        let mut registrations = self.registrations.iter();
        registrations.all(|registration| registration.protocol == Some(ClientProtocol::Site))
    }

    /// The site of a remote instance; `None` for a local one.
    pub fn site(&self) -> Option<String> {
        if !self.is_remote() {
            return None;
        }
        let primary = self.primary();
        match primary.url() {
            Some(url) => url.parameter(SITE_KEY).map(str::to_owned),
            None => primary.record(&self.address).metadata.remove(SITE_KEY),
        }
    }

    /// Whether the instance keeps the calls of its service at this site, under the policy `fallback`.
    pub fn serves_locally(&self) -> bool {
        !self.is_remote() && self.status_of(self.primary()).prevents_failover()
    }

    /// Whether no client has to renew the instance.
    pub fn is_persistent(&self) -> bool {
        self.registrations
            .iter()
            .any(|registration| registration.lease.is_none())
    }

    /// Whether one of its persistent registrations counts as healthy.
    pub(crate) fn is_persistent_healthy(&self) -> bool {
        let mut persistent = self
            .registrations
            .iter()
            .filter(|registration| registration.lease.is_none());
        persistent.any(|registration| self.effective_facts(registration).is_healthy)
    }

    /// Whether an ACL hides its primary registration from clients without a password.
    pub fn is_protected(&self) -> bool {
        self.primary().is_protected
    }

    /// Whether the instance is one of a Dubbo 3 application.
    pub fn is_dubbo_application(&self) -> bool {
        let mut registrations = self.registrations.iter();
        registrations.any(|registration| registration.kind == InstanceKind::DubboApplication)
    }

    /// Whether Eureka clients can have the instance in their lists. They get no Dubbo instances of other protocols.
    pub fn may_be_in_eureka_lists(&self) -> bool {
        let mut registrations = self.registrations.iter();
        registrations.any(|one| one.kind == InstanceKind::Plain || one.origin == Some(ClientProtocol::Eureka))
    }

    /// The name of its application; empty if its URL has none.
    pub fn application(&self) -> &Arc<str> {
        &self.primary().facts.application
    }

    /// The id of its process on its host; 0 if it is unknown.
    pub fn process_id(&self) -> u32 {
        self.primary().process_id
    }

    /// The protocol of its calls, such as `dubbo` or `http`.
    pub fn scheme(&self) -> &str {
        &self.primary().facts.scheme
    }

    /// Its version of Dubbo; empty for other applications.
    pub fn release(&self) -> &Arc<str> {
        &self.primary().facts.release
    }

    /// All facts of the primary registration, with the setting. They are decoded at each call.
    pub fn record(&self) -> InstanceRecord {
        let mut record = self.record_of(self.primary());
        record.zone = record.zone.or_else(|| record.metadata.get("zone").cloned());
        record
    }

    /// The facts that consumers use. Those of a Dubbo interface read only the URL, which no setting changes.
    pub(crate) fn record_of(&self, registration: &Registration) -> InstanceRecord {
        let Some(url) = registration.url() else {
            return self.record_with_setting(registration);
        };
        InstanceRecord {
            weight: tree_node::weight_of_url(&url),
            ..registration.record(&self.address)
        }
    }

    pub(crate) fn record_with_setting(&self, registration: &Registration) -> InstanceRecord {
        let mut record = registration.record(&self.address);
        if let Some(setting) = &self.setting {
            setting.apply_to(&mut record);
        }
        record
    }

    /// The weight in the catalog that operators call 1. That is the default of a plain instance in every protocol, and of an
    /// application in Nacos. Dubbo's default is 100.
    pub fn weight_unit(&self) -> f64 {
        let primary = self.primary();
        match primary.kind {
            InstanceKind::Plain => DEFAULT_WEIGHT,
            InstanceKind::DubboApplication if primary.origin == Some(ClientProtocol::Nacos) => NACOS_WEIGHT_UNIT,
            InstanceKind::DubboApplication | InstanceKind::DubboProvider => 1.0,
        }
    }

    /// The URL of a provider or consumer of an interface. For an instance of an application: a URL with its
    /// metadata as parameters.
    pub fn url(&self) -> ServiceUrl {
        let primary = self.primary();
        if let Some(url) = primary.url() {
            return url;
        }
        let record = self.record_of(primary);
        let metadata = record
            .metadata
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()));
        let mut url = ServiceUrl::builder(&primary.facts.scheme, &record.host)
            .port(record.port)
            .extend(metadata)
            .set("application", &primary.facts.application)
            .set_if_absent("weight", record.weight);
        if !primary.facts.release.is_empty() {
            url = url.set("release", &primary.facts.release);
        }
        url.build()
    }
}
