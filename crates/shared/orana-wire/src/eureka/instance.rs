//! An instance as a client registers it and as other clients read it (`InstanceInfo` in Eureka).

use std::collections::BTreeMap;

use serde::de::{IgnoredAny, MapAccess, SeqAccess};

use super::document::{DocumentFormat, InstanceDetail};
use crate::lenient_json::{JsonScalar, LenientObject, LenientReader, LenientVisitor, ObjectFields, read_fields};

/// Maximum number of metadata entries. An instance with more is skipped.
pub const MAX_METADATA_ENTRIES: usize = 10_000;

/// Metadata of an instance or of its data center.
pub type MetadataEntries = BTreeMap<String, String>;

/// An instance of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstanceInfo {
    /// Unique within its application.
    pub instance_id: String,
    /// The name of the application in upper case.
    pub app: String,
    /// The host name for callers.
    pub host_name: String,
    /// The IP address.
    pub ip_addr: String,
    /// The port.
    pub port: InstancePort,
    /// The port with TLS.
    pub secure_port: InstancePort,
    /// The effective status, which includes an operator's override.
    pub status: InstanceStatus,
    /// The status set by an operator; unknown if there is none.
    pub overridden_status: InstanceStatus,
    /// Renewal interval and expiry.
    pub lease: LeaseInfo,
    /// Free-form metadata.
    pub metadata: MetadataEntries,
    /// The name under which Spring Cloud looks up the instance. Without it, Spring Cloud does not find
    /// the instance.
    pub vip_address: Option<String>,
    /// The same for calls with TLS.
    pub secure_vip_address: Option<String>,
    /// A page for people.
    pub home_page_url: Option<String>,
    /// A page that describes the instance.
    pub status_page_url: Option<String>,
    /// A page that tells whether the instance works.
    pub health_check_url: Option<String>,
    /// The same with TLS.
    pub secure_health_check_url: Option<String>,
    /// Where the instance runs.
    pub data_center: DataCenter,
    /// Whether the instance is a Eureka server that describes itself.
    pub is_coordinating_server: bool,
    /// The group of applications.
    pub app_group: Option<String>,
    /// The auto-scaling group at Amazon.
    pub asg_name: Option<String>,
    /// The server's clock at the last change, in milliseconds.
    pub last_updated: u64,
    /// The client's clock at the last change, in milliseconds. Of two registrations, the later one
    /// wins.
    pub last_dirty: u64,
    /// The change, in a delta.
    pub action: ActionType,
}

/// A port that can be disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct InstancePort {
    /// The port number, 0 if there is none.
    pub number: u16,
    /// Whether the port is in use.
    pub enabled: bool,
}

/// The lease of an instance. The client chooses the first two fields, the server sets the others, in
/// milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseInfo {
    /// Seconds between two renewals.
    pub renewal_interval: u64,
    /// Seconds without renewal until the lease expires; servers wait twice as long.
    pub duration: u64,
    /// When the instance was registered.
    pub registered_at: u64,
    /// The last renewal that the server tells.
    pub renewed_at: u64,
    /// When the status was `UP` for the first time.
    pub up_since: u64,
}

/// Where an instance runs. Java's decoders know no other data centers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum DataCenter {
    /// Any private one.
    #[default]
    MyOwn,
    /// One of Netflix.
    Netflix,
    /// Amazon, with the metadata of the host.
    Amazon(MetadataEntries),
}

/// `InstanceStatus` in Eureka. Any other name is read as `Unknown`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub enum InstanceStatus {
    /// Not ready for calls.
    Down,
    /// Disabled by an operator.
    OutOfService,
    /// Still starting.
    Starting,
    /// No status is known.
    #[default]
    Unknown,
    /// Ready for calls.
    Up,
}

/// `ActionType` in Eureka: the change of an instance in a delta.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ActionType {
    /// The instance was registered.
    #[default]
    Added,
    /// The instance changed.
    Modified,
    /// The instance was removed.
    Deleted,
}

impl InstanceStatus {
    /// The name on the wire. The variants are sorted by name, because the registry hash lists them in
    /// this order.
    pub fn name(self) -> &'static str {
        match self {
            InstanceStatus::Down => "DOWN",
            InstanceStatus::OutOfService => "OUT_OF_SERVICE",
            InstanceStatus::Starting => "STARTING",
            InstanceStatus::Unknown => "UNKNOWN",
            InstanceStatus::Up => "UP",
        }
    }

    /// The status with this name, in any letter case.
    pub fn from_name(name: &str) -> Option<InstanceStatus> {
        use InstanceStatus::{Down, OutOfService, Starting, Unknown, Up};
        let mut known = [Up, Down, Starting, OutOfService, Unknown].into_iter();
        known.find(|status| status.name().eq_ignore_ascii_case(name))
    }
}

impl ActionType {
    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            ActionType::Added => "ADDED",
            ActionType::Modified => "MODIFIED",
            ActionType::Deleted => "DELETED",
        }
    }
}

impl Default for LeaseInfo {
    /// Eureka's defaults: 30 s and 90 s.
    fn default() -> LeaseInfo {
        LeaseInfo {
            renewal_interval: 30,
            duration: 90,
            registered_at: 0,
            renewed_at: 0,
            up_since: 0,
        }
    }
}

impl InstanceInfo {
    /// The body of a registration request.
    pub fn to_json(&self) -> String {
        DocumentFormat::Json.instance(self, InstanceDetail::Full)
    }
}

const NO_INSTANCE_ID: &str = "the instance has neither an id nor a host name";

/// An instance that is being read.
#[derive(Default)]
pub(super) struct InstanceFields {
    instance: InstanceInfo,
    /// Whether the document has a `status` that is not null.
    has_status: bool,
    /// Whether metadata entries above the limit were skipped.
    too_many_entries: bool,
    /// Whether an enabled port is no number from 0 to 65535.
    has_unreadable_port: bool,
    data_center: Option<DataCenterFields>,
}

impl InstanceFields {
    /// The instance as a client registers it. Servers reject incomplete ones with these words, in this order.
    pub(super) fn build_registration(mut self) -> Result<InstanceInfo, &'static str> {
        if !self.has_status {
            // The default of Eureka's `InstanceInfo`, which scripts and small clients rely on.
            self.instance.status = InstanceStatus::Up;
        }
        let data_center_name = self.data_center.as_ref().map(|data_center| data_center.name.is_some());
        let has_unreadable_port = self.has_unreadable_port;
        let instance = self.build().map_err(|reason| match reason {
            NO_INSTANCE_ID => "Missing instanceId",
            other => other,
        })?;
        let checks = [
            (is_blank(&instance.host_name), "Missing hostname"),
            (is_blank(&instance.ip_addr), "Missing ip address"),
            (is_blank(&instance.app), "Missing appName"),
            (data_center_name.is_none(), "Missing dataCenterInfo"),
            (data_center_name == Some(false), "Missing dataCenterInfo Name"),
            (has_unreadable_port, "Invalid port, expecting a number from 0 to 65535"),
        ];
        match checks.into_iter().find(|(is_missing, _)| *is_missing) {
            Some((_, reason)) => Err(reason),
            None => Ok(instance),
        }
    }

    /// The instance, or the reason why it is invalid.
    pub(super) fn build(self) -> Result<InstanceInfo, &'static str> {
        let mut instance = self.instance;
        instance.data_center = self.data_center.map(DataCenterFields::build).unwrap_or_default();
        if is_blank(&instance.instance_id) {
            // An instance without an id has that of its host at Amazon, elsewhere the host name.
            instance.instance_id = match &instance.data_center {
                DataCenter::Amazon(metadata) => metadata.get("instance-id").cloned(),
                _ => None,
            }
            .unwrap_or_else(|| instance.host_name.clone());
        }
        if is_blank(&instance.instance_id) {
            return Err(NO_INSTANCE_ID);
        }
        match self.too_many_entries {
            true => Err("the instance has too many metadata entries"),
            false => Ok(instance),
        }
    }
}

impl ObjectFields for InstanceFields {
    // A duplicate key is not an error: as in Java, the last one wins.
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        let read = &mut self.instance;
        match key {
            "instanceId" => read.instance_id = text(map)?.unwrap_or_default(),
            "app" => read.app = text(map)?.unwrap_or_default().to_uppercase(),
            "hostName" => read.host_name = text(map)?.unwrap_or_default(),
            "ipAddr" => read.ip_addr = text(map)?.unwrap_or_default(),
            "port" => read.port = port(map, true, &mut self.has_unreadable_port)?,
            "securePort" => read.secure_port = port(map, false, &mut self.has_unreadable_port)?,
            "status" => {
                let name = text(map)?;
                self.has_status = name.is_some();
                read.status = status(name);
            }
            "overriddenStatus" | "overriddenstatus" => read.overridden_status = status(text(map)?),
            "leaseInfo" => read.lease = map.next_value::<LenientObject<LeaseInfo>>()?.0,
            "metadata" => {
                let LenientObject(metadata) = map.next_value::<LenientObject<MetadataFields>>()?;
                read.metadata = metadata.entries;
                self.too_many_entries |= metadata.too_many;
            }
            "vipAddress" => read.vip_address = optional_text(map)?,
            "secureVipAddress" => read.secure_vip_address = optional_text(map)?,
            "homePageUrl" => read.home_page_url = optional_text(map)?,
            "statusPageUrl" => read.status_page_url = optional_text(map)?,
            "healthCheckUrl" => read.health_check_url = optional_text(map)?,
            "secureHealthCheckUrl" => read.secure_health_check_url = optional_text(map)?,
            "appGroupName" => read.app_group = optional_text(map)?,
            "asgName" => read.asg_name = optional_text(map)?,
            "isCoordinatingDiscoveryServer" => {
                read.is_coordinating_server = map.next_value::<JsonScalar>()?.flag().unwrap_or_default();
            }
            "dataCenterInfo" => {
                self.data_center = map.next_value::<Option<LenientObject<_>>>()?.map(|fields| fields.0);
            }
            "lastUpdatedTimestamp" => read.last_updated = map.next_value::<JsonScalar>()?.integer().unwrap_or_default(),
            "lastDirtyTimestamp" => read.last_dirty = map.next_value::<JsonScalar>()?.integer().unwrap_or_default(),
            "actionType" => read.action = action(text(map)?),
            _ => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }
}

fn text<'de, A: MapAccess<'de>>(fields: &mut A) -> Result<Option<String>, A::Error> {
    Ok(fields.next_value::<JsonScalar>()?.into_text())
}

/// Reads a text that may be missing. Empty texts are missing, too.
fn optional_text<'de, A: MapAccess<'de>>(fields: &mut A) -> Result<Option<String>, A::Error> {
    Ok(text(fields)?.filter(|text| !text.is_empty()))
}

/// Whether a text is missing for Java's servers.
fn is_blank(text: &str) -> bool {
    text.trim().is_empty()
}

fn status(name: Option<String>) -> InstanceStatus {
    name.and_then(|name| InstanceStatus::from_name(&name))
        .unwrap_or_default()
}

fn action(name: Option<String>) -> ActionType {
    match name.as_deref() {
        Some("MODIFIED") => ActionType::Modified,
        Some("DELETED") => ActionType::Deleted,
        _ => ActionType::Added,
    }
}

/// Reads a port. `enabled` is the default of `@enabled`, which differs for the plain and the secure port.
fn port<'de, A: MapAccess<'de>>(
    fields: &mut A,
    enabled: bool,
    is_unreadable: &mut bool,
) -> Result<InstancePort, A::Error> {
    let port = fields.next_value_seed(LenientVisitor(PortFields::default()))?;
    let enabled = port.enabled.unwrap_or(enabled);
    *is_unreadable |= enabled && port.number.is_none() && !port.is_null;
    Ok(InstancePort {
        number: port.number.unwrap_or_default(),
        enabled,
    })
}

/// `{"$": 8080, "@enabled": "true"}`, or only the number.
#[derive(Default)]
struct PortFields {
    number: Option<u16>,
    enabled: Option<bool>,
    is_null: bool,
}

impl<'de> LenientReader<'de> for PortFields {
    type Value = PortFields;

    fn read_scalar(self, scalar: JsonScalar) -> PortFields {
        PortFields {
            is_null: matches!(scalar, JsonScalar::Other),
            number: scalar.integer(),
            enabled: None,
        }
    }

    fn read_list<A: SeqAccess<'de>>(self, mut items: A) -> Result<PortFields, A::Error> {
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(PortFields::default())
    }

    fn read_object<A: MapAccess<'de>>(self, map: A) -> Result<PortFields, A::Error> {
        read_fields(map)
    }
}

#[derive(Default)]
struct DataCenterFields {
    name: Option<String>,
    metadata: MetadataFields,
}

#[derive(Default)]
struct MetadataFields {
    entries: MetadataEntries,
    /// Whether entries above the limit were skipped.
    too_many: bool,
}

impl ObjectFields for PortFields {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        match key {
            "$" => self.number = map.next_value::<JsonScalar>()?.integer(),
            "@enabled" => self.enabled = map.next_value::<JsonScalar>()?.flag(),
            _ => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }
}

impl DataCenterFields {
    fn build(self) -> DataCenter {
        match self.name.as_deref() {
            Some("Amazon") => DataCenter::Amazon(self.metadata.entries),
            Some("Netflix") => DataCenter::Netflix,
            _ => DataCenter::MyOwn,
        }
    }
}

impl ObjectFields for DataCenterFields {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        match key {
            "name" => self.name = optional_text(map)?,
            "metadata" => self.metadata = map.next_value::<LenientObject<_>>()?.0,
            _ => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }
}

impl ObjectFields for LeaseInfo {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        let timestamp = match key {
            "registrationTimestamp" => Some(&mut self.registered_at),
            "lastRenewalTimestamp" => Some(&mut self.renewed_at),
            "serviceUpTimestamp" => Some(&mut self.up_since),
            _ => None,
        };
        if let Some(timestamp) = timestamp {
            *timestamp = map.next_value::<JsonScalar>()?.integer().unwrap_or_default();
            return Ok(());
        }
        let default = LeaseInfo::default();
        let (seconds, default) = match key {
            "renewalIntervalInSecs" => (&mut self.renewal_interval, default.renewal_interval),
            "durationInSecs" => (&mut self.duration, default.duration),
            _ => return map.next_value::<IgnoredAny>().map(drop),
        };
        let number = map.next_value::<JsonScalar>()?.integer();
        *seconds = number.filter(|seconds| *seconds > 0).unwrap_or(default);
        Ok(())
    }
}

impl ObjectFields for MetadataFields {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        // Java's codecs add the class name of the map to the entries.
        if key == "@class" || self.entries.len() >= MAX_METADATA_ENTRIES {
            self.too_many |= key != "@class";
            map.next_value::<IgnoredAny>()?;
        } else if let Some(value) = map.next_value::<JsonScalar>()?.into_text() {
            self.entries.insert(key.to_owned(), value);
        }
        Ok(())
    }
}
