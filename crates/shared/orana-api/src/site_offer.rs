//! What travels between sites. The offer of a site is a log with the latest change of each of its instances. A
//! follower reads it page by page, and then waits at its end.

use std::collections::BTreeMap;

use orana_core::{NamespaceId, Revision};
use serde::{Deserialize, Serialize};

/// The paths for which the key of a link is valid.
pub const SITE_KEY_PATHS: [&str; 2] = ["/v1/sites/offer/changes", "/v1/site-drains"];
/// A follower rejects a longer response.
pub const MAX_OFFER_BYTES: usize = 8 << 20;

/// For sites only: reads the instances that were registered here, or their changes since the last response.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ReadOffer {
    /// Only these namespaces; all if empty.
    #[serde(default)]
    pub namespaces: Vec<String>,
    /// Only the applications and interfaces that match one of these patterns; all if empty.
    #[serde(default)]
    pub services: Vec<String>,
    /// The `cursor` of the last response. Without one, the pages contain all instances.
    pub cursor: Option<String>,
    /// How long the response may wait for a change, in milliseconds; at most 30,000.
    #[serde(default)]
    pub wait_ms: u64,
}
endpoint!(ReadOffer => OfferPage, POST "/v1/sites/offer/changes", Json);

/// One page of the offer of a site.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OfferPage {
    /// The name of the site.
    pub site: String,
    /// Unless `has_more` is set, the pages up to this one contain all commands of its log up to this number.
    pub revision: Revision,
    /// For the next request. `null` if this member cannot continue at the cursor of the request: the page is empty
    /// then, and the follower must start again.
    pub cursor: Option<String>,
    /// Whether the next page is ready.
    #[serde(default)]
    pub has_more: bool,
    /// How long the response has waited for a change, in milliseconds.
    #[serde(default)]
    pub waited_ms: u64,
    /// The instances that cannot be offered, for example because an ACL protects them.
    #[serde(default)]
    pub skipped: usize,
    /// The number of members of the site.
    #[serde(default)]
    pub members: usize,
    /// Whether the token of the follower has a higher role than `reader`.
    #[serde(default)]
    pub token_can_write: bool,
    /// The changes. Each directory appears once.
    #[serde(default)]
    pub directories: Vec<OfferedDirectory>,
}

/// The changes of an application, or of the providers of an interface.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OfferedDirectory {
    /// Its namespace, as it is stored.
    pub namespace: NamespaceId,
    /// Its path in the tree.
    pub path: String,
    /// Stands for the account that has registered one of `instances`. A nearly full site limits the copies of each
    /// account separately. Absent for persistent instances and anonymous clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<u64>,
    /// New and changed instances.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<OfferedInstance>,
    /// The names of instances that are no longer offered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<String>,
    /// The interfaces that Dubbo 3 maps to this application.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<String>,
    /// The metadata documents of `instances`, by their revisions.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub documents: BTreeMap<String, String>,
}

/// An instance that consumers may call, with the settings of operators applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OfferedInstance {
    /// Its id, or the encoded URL of a provider.
    pub name: String,
    /// Whether it is an instance of a Dubbo 3 application.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dubbo_application: bool,
    /// Host name or address.
    pub host: String,
    /// The port that consumers call.
    pub port: u16,
    /// 100 is the default.
    pub weight: f64,
    /// Of a provider: only what its URL does not say.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// The port with TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls_port: Option<u16>,
    /// The zone or cluster, if its protocol has a field for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// What only clients of its own protocol see.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<String>,
}
