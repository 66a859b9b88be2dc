//! The one model of namespaces, services, instances and configurations. Protocol adapters and the operator API
//! translate from and to its types, and decide nothing themselves.
//!
//! The catalog is a view of the replicated state, never a second store:
//!
//! ```text
//!  state ─▶ feed.rs ─┬─▶ index/ ─▶ Listing ─┬─▶ listed() ─▶ adapters, with a cache of encoded lists
//!                    │                      └─▶ View of all Services ─▶ operators
//!                    └─▶ config/watches.rs ─▶ listeners of configurations
//!  adapter ─▶ register, change_setting, ConfigPlan ─▶ command ─▶ state
//! ```

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod api_terms;
mod catalog;
mod config;
mod deregistration;
mod error;
mod feed;
#[cfg(test)]
mod fixture;
mod health_check;
mod index;
mod instance;
mod maintenance;
mod namespace;
mod process;
mod service;
mod site_copy;
mod site_link;
mod subscriber;
mod upstream;
mod view;

pub use api_terms::{
    describe_health, describe_member_role, describe_protocol_kind, describe_provisional, describe_state_check,
};
pub use catalog::{Author, Catalog, CatalogConfig};
pub use config::{
    Access, AttributePatch, Audience, CanaryChange, CanaryRelease, Config, ConfigAttributes, ConfigClient, ConfigId,
    ConfigPatch, ConfigPlan, ConfigSubscription, ConfigWrite, HistoryEntry, ListenerSource, MAX_CONFIG_BYTES,
    NewContent, Publication, REVISION_KEY, RecordedWrite, Release, SiteDocumentPlan, StageAudience, StoredVersion,
    Version, canary_history, check_permissions, has_document, history, is_config_of, is_profile_of, latest_attributes,
    latest_change, offered_document, recorded_writes, recorded_writes_at, stem, text_of,
};
pub use deregistration::{Deregistration, DeregistrationOutcome, DeregistrationTarget, Holder, NotOwner, Requester};
pub use error::CatalogError;
pub use health_check::{HttpProbe, ProbeOutcome, ProbeOwner};
pub use index::{IgnoredEntry, InstanceGroup, Listing, ListingSubscription};
pub use instance::{
    DEFAULT_WEIGHT, DisabledCause, EntryRole, Health, Instance, ListAudience, ListReader, ListedEntry,
    NACOS_WEIGHT_UNIT, NewRegistration, ProtectThreshold, Registration, SettingChange, StartPhase, UnhealthyCause,
    copied_node_details, full_record, health, listed, read_tree_node, session_tree_data, tree_data,
};
pub use namespace::{Namespace, NamespaceLabel};
pub use orana_state::CorruptRecord;
pub use process::{ClientProcess, ConnectionFacts, join_connections};
pub use service::{
    ClusterSettings, Consumer, ConsumerGroup, DEFAULT_CLUSTER, DEFAULT_GROUP, HealthChecker, MappedProvider, Selector,
    Service, ServiceId, ServiceKind, ServiceMetadata, ServiceSettings, application_directory, cluster_of_zone,
    is_cluster_name, selects_cluster,
};
pub use site_copy::{DirectoryOffer, OfferedEntry, check_copy_directory, make_site_copy, site_copy_name};
pub use site_link::LinkRecord;
pub use subscriber::clients::{
    ApplicationClients, ClientCollector, ClientReport, ClientScope, CollectedClient, DeliveryReceipt, MemberClients,
    ReportedClient, SubscriptionEntry, SubscriptionTarget,
};
pub use subscriber::{
    ClientLabel, ClientSubscriptions, ConfigListener, ListProgress, ListRead, ListReads, Listeners, Subscriber,
    SubscriberIndex, SubscriberReport, SubscriberSource,
};
pub use upstream::{ForwardedWrite, MirroredConfig, Upstream, UpstreamLink};
pub use view::{Exception, FeatureRecord, Records, UnrestrictedView, View, configs_of};
