//! The entries of the navigation, and the paths that belong to each.

use orana_api::accounts::Role;

use crate::request::PageRequest;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Section {
    Overview,
    Services,
    Applications,
    Configs,
    Rules,
    Monitor,
    Events,
    Changes,
    Clients,
    Tree,
    Cluster,
    Namespaces,
    Webhooks,
    Migration,
    Access,
    /// Not in the navigation.
    Search,
    /// Not in the navigation.
    Login,
}

impl Section {
    pub(crate) const NAVIGATION: [Section; 15] = [
        Section::Overview,
        Section::Services,
        Section::Applications,
        Section::Configs,
        Section::Rules,
        Section::Monitor,
        Section::Events,
        Section::Changes,
        Section::Clients,
        Section::Tree,
        Section::Cluster,
        Section::Namespaces,
        Section::Webhooks,
        Section::Migration,
        Section::Access,
    ];

    /// `None` if the path is no page.
    pub(crate) fn of(path: &str) -> Option<Section> {
        match path.split('/').nth(1)? {
            "" | "counts" | "problems" => Some(Section::Overview),
            "addresses" | "gates" | "instances" | "probes" => Some(Section::Services),
            "change" => Some(Section::Rules),
            "rollouts" | "transfer" => Some(Section::Configs),
            "search" => Some(Section::Search),
            "login" | "setup" => Some(Section::Login),
            name => Section::NAVIGATION
                .into_iter()
                .skip(1)
                .find(|section| section.name() == name),
        }
    }

    /// The path of its first page.
    pub(crate) fn path(self) -> &'static str {
        match self {
            Section::Overview | Section::Search | Section::Login => "/",
            Section::Services => "/services",
            Section::Applications => "/applications",
            Section::Configs => "/configs",
            Section::Rules => "/rules",
            Section::Monitor => "/monitor",
            Section::Events => "/events",
            Section::Webhooks => "/webhooks",
            Section::Migration => "/migration",
            Section::Changes => "/changes",
            Section::Clients => "/clients",
            Section::Tree => "/tree",
            Section::Cluster => "/cluster",
            Section::Namespaces => "/namespaces",
            Section::Access => "/access",
        }
    }

    /// Its label is the message `section-NAME`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Section::Overview => "overview",
            Section::Search => "search",
            Section::Login => "login",
            _ => self.path().trim_start_matches('/'),
        }
    }

    /// Empty if the section is not in the navigation.
    pub(crate) fn icon(self) -> &'static str {
        match self {
            Section::Overview => "overview",
            Section::Services => "services",
            Section::Applications => "apps",
            Section::Configs => "file",
            Section::Rules => "rules",
            Section::Monitor => "monitor",
            Section::Events => "events",
            Section::Webhooks => "export",
            Section::Migration => "compare",
            Section::Changes => "clock",
            Section::Clients => "clients",
            Section::Tree => "tree",
            Section::Cluster => "cluster",
            Section::Namespaces => "layers",
            Section::Access => "key",
            Section::Search | Section::Login => "",
        }
    }

    /// Whether the navigation offers it to a user with this role.
    pub(crate) fn is_offered(self, request: &PageRequest) -> bool {
        !matches!(self, Section::Webhooks | Section::Migration) || request.session.role == Some(Role::Admin)
    }

    /// The message of the heading above this entry.
    pub(crate) fn heading(self) -> Option<&'static str> {
        match self {
            Section::Monitor => Some("frame-inspect"),
            Section::Cluster => Some("frame-administer"),
            _ => None,
        }
    }
}
