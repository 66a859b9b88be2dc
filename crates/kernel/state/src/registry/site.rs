//! Copies of the instances of other sites. They wait outside of all lists. While a service needs them, each one is
//! also a registration of [`ClientProtocol::Site`], which clients of all protocols see like any other.
//!
//! ```text
//!  system part: site-copies / NAMESPACE / "services/shop" / "plain" / NAME     record, lease of the link
//!               site-policies / NAMESPACE / "services/shop" / "application"    one byte
//! ```
//!
//! The copies of one service form a *group*: one kind of an application, or one version and group of an interface.
//! The data of its node say whether it is shown. A copy at the address of a local instance is never shown.

mod fallback;
mod write;

use std::borrow::Cow;
use std::sync::Arc;

use orana_core::registry::tree;
use orana_core::{ServiceKey, ServiceUrl, percent};
use serde::{Deserialize, Serialize};

use crate::id::LeaseId;
use crate::path;
use crate::records::area::Area;
use crate::records::system::RecordWrite;
use crate::registry::registration::{ClientProtocol, InstanceKind, RegistrationKey, RegistrationRef};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::node::NodeSlot;

/// The metadata, or the parameter of a URL, in which a copy names its site.
pub const SITE_KEY: &str = "orana.site";

pub(crate) const COPY_AREA: &str = Area::SiteCopies.name();
/// The name of the policy of an application, which holds for both kinds of its instances.
const APPLICATION_POLICY: &str = "application";
const PLAIN_GROUP: &str = "plain";
const DUBBO_APPLICATION_GROUP: &str = "dubbo";
const SHOWN: [u8; 1] = [1];
/// Shown, except the copies at the addresses of local instances.
const PARTLY_SHOWN: [u8; 1] = [2];
const WAITING: [u8; 1] = [0];

/// Changes the copies that one link has in one directory. A part of the log format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CopyWrite {
    /// The lease of the link. The copies end with it.
    pub lease: LeaseId,
    /// The directory of an application, or of the providers of an interface.
    pub directory: ServiceDirectory,
    /// New and changed copies. Writing an equal one changes nothing.
    pub copies: Vec<SiteCopy>,
    /// The names of copies to remove. An unknown one is no error.
    pub removed: Vec<Arc<str>>,
}

/// One instance of another site. A part of the log format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteCopy {
    /// As in [`RegistrationKey::name`]: an id, or an encoded URL.
    pub name: Arc<str>,
    /// The clients that can call it.
    pub kind: InstanceKind,
    /// An encoded [`InstanceRecord`](crate::InstanceRecord).
    #[serde(with = "serde_bytes")]
    pub record: Vec<u8>,
}

/// Read access to a copy.
#[derive(Clone, Debug)]
pub struct SiteCopyRef<'s> {
    /// Its name, kind and record. `lease` is that of its link.
    pub registration: RegistrationRef<'s>,
    /// Whether clients have it in their lists.
    pub is_shown: bool,
}

/// When clients see the instances of other sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SitePolicy {
    /// While no local instance is serving.
    #[default]
    Fallback,
    /// Always, beside the local ones.
    Both,
    /// Never.
    Local,
}

impl SitePolicy {
    /// The write that sets this policy for a service. `key` is `None` for an application. It takes effect as a part
    /// of an [`AuditedChange`](crate::records::audit::AuditedChange).
    pub fn write(self, directory: &ServiceDirectory, key: Option<&ServiceKey>) -> RecordWrite {
        let symbol = match self {
            SitePolicy::Fallback => b'f',
            SitePolicy::Both => b'b',
            SitePolicy::Local => b'l',
        };
        let name = policy_name(key);
        let names: [&str; 3] = [&directory.namespace, stored_path(directory), &name];
        RecordWrite::new(Area::SitePolicies, &names, Some(vec![symbol]))
    }

    fn decode(data: &[u8]) -> SitePolicy {
        match data {
            b"b" => SitePolicy::Both,
            b"l" => SitePolicy::Local,
            _ => SitePolicy::Fallback,
        }
    }
}

impl CopyWrite {
    pub(crate) fn data_len(&self) -> usize {
        let of_copies = self.copies.iter().map(|copy| copy.name.len() + copy.record.len());
        of_copies.chain(self.removed.iter().map(|name| name.len())).sum()
    }
}

/// The namespace and the directory whose policy has changed at this path.
pub fn directory_of_policy_change(changed: &str) -> Option<(&str, &str)> {
    let (place, _) = path::split(changed.strip_prefix(Area::SitePolicies.path_prefix())?)?;
    Some(place.split_at(place.find('/')?))
}

fn stored_path(directory: &ServiceDirectory) -> &str {
    directory.path.trim_start_matches('/')
}

/// It contains no slash, so that the path of a change tells the directory.
fn interface_group(key: Option<&ServiceKey>) -> String {
    let version = key.and_then(ServiceKey::version).unwrap_or_default();
    let group = key.and_then(ServiceKey::group).unwrap_or_default();
    format!("{}:{}", percent::encode(version), percent::encode(group))
}

/// Reverses [`interface_group`]. `None` in the directory of an application.
fn key_of_group(directory: &ServiceDirectory, name: &str) -> Option<ServiceKey> {
    tree::category_of_directory(&directory.path)?;
    let (_, interface) = path::split(path::parent(&directory.path))?;
    let (version, group) = name.split_once(':')?;
    let [interface, version, group] =
        [interface, version, group].map(|text| percent::decode(text).unwrap_or(text.into()));
    Some(ServiceKey::new(&interface, Some(&group), Some(&version)))
}

fn policy_name(key: Option<&ServiceKey>) -> Cow<'static, str> {
    match key {
        Some(_) => interface_group(key).into(),
        None => APPLICATION_POLICY.into(),
    }
}

/// The group of an entry with this name.
pub(crate) fn group_of(kind: InstanceKind, name: &str) -> Cow<'static, str> {
    match kind {
        InstanceKind::Plain => PLAIN_GROUP.into(),
        InstanceKind::DubboApplication => DUBBO_APPLICATION_GROUP.into(),
        InstanceKind::DubboProvider => {
            let key = ServiceUrl::service_key_of_node(name).ok().flatten();
            interface_group(key.as_ref()).into()
        }
    }
}

/// The lease of the link tells the copies of two sites apart.
fn copy_key(directory: &ServiceDirectory, name: &str, link: Option<LeaseId>) -> RegistrationKey {
    RegistrationKey {
        namespace: directory.namespace.clone(),
        directory: directory.path.clone(),
        name: name.into(),
        protocol: ClientProtocol::Site,
        client: link,
    }
}

impl State {
    /// The copies of all sites in a directory, shown or not.
    pub fn site_copies<'s>(&'s self, directory: &ServiceDirectory) -> impl Iterator<Item = SiteCopyRef<'s>> + use<'s> {
        let groups = self.copy_directory(directory).into_iter();
        let groups = groups.flat_map(move |slot| self.tree.children(slot));
        let directory = directory.clone();
        groups.flat_map(move |group| self.copies_of_group(directory.clone(), group))
    }

    /// The part of [`State::site_copies`] that belongs to one service. `key` is `None` for an application.
    pub fn site_copies_of_service(
        &self,
        directory: &ServiceDirectory,
        key: Option<&ServiceKey>,
    ) -> Vec<SiteCopyRef<'_>> {
        if key.is_none() {
            return self.site_copies(directory).collect();
        }
        let name = interface_group(key);
        let parent = self.copy_directory(directory);
        match parent.and_then(|parent| self.tree.child(parent, name.as_bytes())) {
            Some(group) => self.copies_of_group(directory.clone(), group).collect(),
            None => Vec::new(),
        }
    }

    fn copies_of_group(&self, directory: ServiceDirectory, group: NodeSlot) -> impl Iterator<Item = SiteCopyRef<'_>> {
        let is_partly_shown = self.tree.node(group).data() == Some(&PARTLY_SHOWN[..]);
        self.tree.children(group).filter_map(move |slot| {
            let registration = self.registration_ref(slot)?;
            let is_shown = if is_partly_shown {
                let key = copy_key(&directory, &registration.name, registration.client);
                self.registration(&key).is_some()
            } else {
                self.is_group_shown(group)
            };
            Some(SiteCopyRef { registration, is_shown })
        })
    }

    /// The directories that have copies.
    pub fn directories_with_site_copies(&self) -> Vec<ServiceDirectory> {
        self.directories_in_area(Area::SiteCopies)
    }

    /// The policy of a service. `key` is `None` for an application.
    pub fn site_policy(&self, directory: &ServiceDirectory, key: Option<&ServiceKey>) -> SitePolicy {
        self.policy_named(directory, &policy_name(key))
    }

    /// The services of a directory whose policy is not the default. The key is `None` for an application.
    pub fn site_policies(&self, directory: &ServiceDirectory) -> Vec<(Option<ServiceKey>, SitePolicy)> {
        let mut policies = Vec::new();
        for record in self.records(Area::SitePolicies, &[&directory.namespace, stored_path(directory)]) {
            let policy = SitePolicy::decode(record.data);
            if policy != SitePolicy::default() {
                policies.push((key_of_group(directory, record.name), policy));
            }
        }
        policies
    }

    /// The directories in which a service has or had a policy.
    pub fn directories_with_site_policies(&self) -> Vec<ServiceDirectory> {
        self.directories_in_area(Area::SitePolicies)
    }

    fn directories_in_area(&self, area: Area) -> Vec<ServiceDirectory> {
        let mut directories = Vec::new();
        for namespace in self.record_names(area, &[]) {
            for path in self.record_names(area, &[namespace]) {
                directories.push(ServiceDirectory::from_stored(namespace, &format!("/{path}")));
            }
        }
        directories
    }

    fn policy_of_group(&self, directory: &ServiceDirectory, group: &str) -> SitePolicy {
        match group {
            PLAIN_GROUP | DUBBO_APPLICATION_GROUP => self.policy_named(directory, APPLICATION_POLICY),
            of_interface => self.policy_named(directory, of_interface),
        }
    }

    fn policy_named(&self, directory: &ServiceDirectory, name: &str) -> SitePolicy {
        let record = self.record(
            Area::SitePolicies,
            &[&directory.namespace, stored_path(directory), name],
        );
        record.map_or(SitePolicy::Fallback, |record| SitePolicy::decode(record.data))
    }

    fn copy_directory(&self, directory: &ServiceDirectory) -> Option<NodeSlot> {
        self.system_node(&[COPY_AREA, &directory.namespace, stored_path(directory)])
    }

    fn is_group_shown(&self, group: NodeSlot) -> bool {
        self.tree.node(group).data() != Some(&WAITING[..])
    }
}
