//! Sites: clusters that follow the instances of one another.

use orana_core::{Revision, Secret, Timestamp};
use serde::{Deserialize, Serialize};

use crate::TimeSpan;
use crate::site_drains::SiteFollower;

/// What [`is_site_name`] accepts, for errors.
pub const SITE_NAME_RULE: &str = "up to 32 lowercase letters, digits and `-`, with a letter or digit at both ends";
const MAX_SITE_NAME_BYTES: usize = 32;

/// Whether a text can name a site. The name is also a zone and a Nacos cluster, which allow few characters.
pub fn is_site_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=MAX_SITE_NAME_BYTES).contains(&name.len())
        && name.bytes().all(is_allowed)
        && !name.starts_with('-')
        && !name.ends_with('-')
}

/// How a link to another site is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum LinkState {
    /// The link has just started, or still reads the first copy.
    #[default]
    Connecting,
    /// The copies are current. A site that has no instances is in this state, too.
    Following,
    /// No address of the other site responds. The copies stay until `copies_end_at`.
    NoResponse,
    /// The other site rejects the token, or this site rejects the response. `error` says why.
    Rejected,
    /// This site has no leader that could tell.
    Unknown,
}
display_as_name!(LinkState);

/// A site that this one follows. It never contains the token.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SiteLink {
    /// The name of the other site.
    pub name: String,
    /// The addresses of its HTTP API.
    pub urls: Vec<String>,
    /// Only these namespaces are copied; all if empty.
    pub namespaces: Vec<String>,
    /// Only the services that match one of these patterns are copied; all if empty.
    pub services: Vec<String>,
    /// How long the copies stay after the last response.
    pub keep: TimeSpan,
    /// The link copies no more instances than this.
    pub max_instances: usize,
    /// How it is doing.
    pub state: LinkState,
    /// How long the latest change took from the other site into the lists of this one, in milliseconds.
    pub lag_ms: Option<u64>,
    /// The last response that was applied, in milliseconds since the Unix epoch.
    pub responded_at: Option<Timestamp>,
    /// The age of the copies: the time since that response, in milliseconds.
    pub age_ms: Option<u64>,
    /// When the copies expire unless the other site responds, in milliseconds since the Unix epoch. Absent while the
    /// link follows, and if there are no copies.
    pub copies_end_at: Option<Timestamp>,
    /// The revision of the other site that the copies contain.
    pub revision: Option<Revision>,
    /// The applications and interfaces that have copies.
    pub service_count: usize,
    /// The copies.
    pub instance_count: usize,
    /// The copies that clients have in their lists now.
    pub shown_count: usize,
    /// The instances that are not copied, for example because an ACL protects them.
    pub skipped_count: usize,
    /// Why the link does not follow, or why it has skipped instances.
    pub error: Option<String>,
}

/// Shows the name of this site, and the sites that it follows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListSites {}
endpoint!(ListSites => SiteList, GET "/v1/sites", Query);

/// This site and its links.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SiteList {
    /// The setting `site` of the member that has responded.
    pub site: Option<String>,
    /// Sorted by name.
    pub links: Vec<SiteLink>,
    /// The sites that follow this one, sorted by name.
    #[serde(default)]
    pub followers: Vec<SiteFollower>,
}

/// Makes this site follow another one, after it has tried the link. It replaces a link with the same name, whose
/// copies stay.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddSite {
    /// The name of the other site, as in its setting `site`.
    pub name: String,
    /// The addresses of its HTTP API, such as `https://west:7710`: one for each member, or that of a load balancer.
    pub urls: Vec<String>,
    /// A token of the other site with the role `reader`. It is not stored: the link keeps a key that is derived from
    /// it and reads only the offer. It can be absent if the other site lets anonymous clients read.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub token: Option<Secret>,
    /// The certificates that sign those of the other site, as PEM. Those of the system if absent.
    pub ca: Option<String>,
    /// Allows `http://` for addresses other than loopback.
    #[serde(default)]
    pub allow_plain: bool,
    /// Copies only these namespaces; all if empty.
    #[serde(default)]
    pub namespaces: Vec<String>,
    /// Copies only the applications and interfaces that match one of these patterns, such as `shop*`; all if empty.
    #[serde(default)]
    pub services: Vec<String>,
    /// How long the copies stay after the last response; 10 minutes if absent.
    pub keep: Option<TimeSpan>,
    /// The link copies no more instances than this; 200,000 if absent.
    pub max_instances: Option<usize>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(AddSite => AddedSite, POST "/v1/sites", Json);

/// The result of [`AddSite`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AddedSite {
    /// The link.
    pub link: SiteLink,
    /// Whether it has replaced a link with the same name.
    pub replaced: bool,
    /// What the administrator should know, such as an address that is not responding.
    pub warnings: Vec<String>,
}

/// Deletes a link, and removes its copies at once. The response is the link as it was.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveSite {
    /// The name of the other site.
    #[serde(skip)]
    pub name: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveSite => SiteLink, DELETE "/v1/sites/{name}", Query, path(name));

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_name_is_a_valid_zone_and_cluster() {
        for name in ["east", "eu-west-1", "1"] {
            assert!(is_site_name(name), "{name}");
        }
        for name in ["", "East", "a_b", "a.b", "a/b", "-a", "a-", &"a".repeat(33)] {
            assert!(!is_site_name(name), "{name}");
        }
    }
}
