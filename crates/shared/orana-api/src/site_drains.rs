//! Drains across sites: the drain of a whole site, the sites that follow this one, and their reports.
//!
//! A link goes one way, so the follower asks for the running drains and reports on them: [`ReportDrains`].

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::TimeSpan;
use crate::drains::{DrainConsumers, DrainPreview, DrainStatus};

/// The id and the address of the drain of a whole site. The requests that show and end a drain accept it.
pub const WHOLE_SITE: &str = "*";

/// Takes all instances that were registered at this site out of all lists, also later ones. Clients get the instances
/// of other sites instead. The id of this drain is `*`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StartSiteDrain {
    /// The name of the site that gets the request.
    #[serde(skip)]
    pub name: String,
    /// The drain ends after this time.
    #[serde(rename = "for")]
    pub duration: Option<TimeSpan>,
    /// Also if no other site can take over a service.
    #[serde(default)]
    pub force: bool,
    /// Waits this long, at most 2 minutes, until it is safe to stop the instances.
    pub wait: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(StartSiteDrain => DrainStatus, POST "/v1/sites/{name}/drain", Json, path(name));

/// Shows what a drain of this whole site would do.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PreviewSiteDrain {
    /// The name of the site that gets the request.
    #[serde(skip)]
    pub name: String,
}
endpoint!(PreviewSiteDrain => DrainPreview, GET "/v1/sites/{name}/drain-preview", Query, path(name));

/// How far a drain is at a site that follows this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum FollowerDrainState {
    /// The drain is on its way, or some subscribers there still have the old list.
    Notifying,
    /// All subscribers there have the new list.
    Notified,
    /// No subscriber there is known to have the old list, but one of its members is not responding.
    Unverified,
    /// The site is not responding. Its consumers may still call the instance.
    NoResponse,
    /// The site has not confirmed the drain in the time for which it keeps copies. The drain waits no longer.
    Expired,
}
display_as_name!(FollowerDrainState);

/// A drain at a site that follows this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FollowerDrain {
    /// The name of the site.
    pub site: String,
    /// How far the drain is there.
    pub state: FollowerDrainState,
    /// Its subscribers that may have had the instance.
    pub consumers: DrainConsumers,
    /// The drain waits no longer than this, because the copies of the site must have gone. Milliseconds since the Unix
    /// epoch.
    pub waits_until: Timestamp,
    /// The first services that had no instance left there when the drain arrived.
    pub without_provider: Vec<String>,
}

/// A site that follows this one. Drains wait for its consumers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SiteFollower {
    /// The name that it has given.
    pub name: String,
    /// The token with which it reads; `null` if it is anonymous, and for a caller with scopes.
    pub account: Option<String>,
    /// Whether it has asked for the drains within the last minute.
    pub responsive: bool,
    /// When it has last asked, in milliseconds since the Unix epoch.
    pub last_contact_at: Timestamp,
    /// How long it keeps its copies after the last response of this site.
    pub keep: TimeSpan,
}

/// Makes drains no longer wait for a site that followed this one. It returns if it asks again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ForgetFollower {
    /// The name of the other site.
    #[serde(skip)]
    pub name: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ForgetFollower => ForgottenFollower, DELETE "/v1/site-followers/{name}", Query, path(name));

/// The result of [`ForgetFollower`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ForgottenFollower {
    /// The name of the other site.
    pub name: String,
    /// The number of the command.
    pub revision: Revision,
}

/// For sites only: a follower says that it exists, reports on drains, and learns of new ones. If nothing is open, the
/// response waits up to 20 seconds for a drain. A report counts only for this name together with this account.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ReportDrains {
    /// The name of the follower.
    pub follower: String,
    /// The name of the site that it follows.
    pub site: String,
    /// How long it keeps its copies after the last response of this site.
    pub keep: TimeSpan,
    /// One for each drain that the last response has left open.
    #[serde(default)]
    pub reports: Vec<DrainReport>,
    /// Whether it has removed its link and its copies.
    #[serde(default)]
    pub leaves: bool,
}
endpoint!(ReportDrains => OpenDrains, POST "/v1/site-drains", Json);

/// What a follower knows about one drain of the site that it follows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainReport {
    /// The `revision` of the drain.
    pub revision: Revision,
    /// Whether all its subscribers have lists without the instance.
    pub is_notified: bool,
    /// Set with `is_notified` if one of its members could not confirm that.
    #[serde(default)]
    pub is_unverified: bool,
    /// Its subscribers that may have had the instance.
    pub consumers: DrainConsumers,
    /// The first services that have no instance left there.
    #[serde(default)]
    pub without_provider: Vec<String>,
}

/// The drains that a follower has not confirmed yet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OpenDrains {
    /// The revisions of those on which it has reported.
    pub reported: Vec<Revision>,
    /// The others.
    pub new: Vec<OpenDrain>,
}

/// A drain as a follower needs to know it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OpenDrain {
    /// The number of the command that has started it.
    pub revision: Revision,
    /// The directories of its services that the follower may read; `null` for all.
    pub directories: Option<Vec<DrainedDirectory>>,
    /// Whether Eureka clients cannot have its instances, so that the follower need not wait for them.
    #[serde(default)]
    pub skips_eureka: bool,
}

/// The directory of an application, or of the providers of an interface.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainedDirectory {
    /// Its namespace, as it is stored.
    pub namespace: NamespaceId,
    /// Its path in the tree.
    pub path: String,
}
