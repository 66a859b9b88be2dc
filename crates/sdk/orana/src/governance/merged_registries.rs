//! Merges the notifications of several registries about one service. No I/O.

use std::collections::HashSet;
use std::sync::Arc;

use orana_core::rule::{MigrationRule, MigrationSettings};
use orana_core::{Category, ServiceKey, ServiceUrl};
use orana_discovery::{Freshness, Notification};

use super::migration::{RegistrationKind, effective_settings, used_kinds};

/// The newest notification of each registry, in the order of the registries.
#[derive(Default)]
pub(crate) struct MergedRegistries {
    registries: Vec<(RegistrationKind, Option<Arc<Notification>>)>,
    /// The program's own settings for a migration.
    migration: MigrationSettings,
    /// The place of this consumer in `0..100` among all consumers that migrate.
    position: u32,
}

impl MergedRegistries {
    /// Starts without a notification from any registry. `position` is a random number in `0..100`.
    pub(crate) fn new(
        kinds: impl IntoIterator<Item = RegistrationKind>,
        migration: MigrationSettings,
        position: u32,
    ) -> MergedRegistries {
        MergedRegistries {
            registries: kinds.into_iter().map(|kind| (kind, None)).collect(),
            migration,
            position,
        }
    }

    /// Stores the newest notification of a registry.
    pub(crate) fn update(&mut self, registry: usize, notification: Arc<Notification>) {
        if let Some((_, known)) = self.registries.get_mut(registry) {
            *known = Some(notification);
        }
    }

    /// The number of entries that cannot be used: broken ones, and instances that wait for their revision.
    pub(crate) fn skipped(&self) -> usize {
        let notifications = self
            .registries
            .iter()
            .filter_map(|(_, notification)| notification.as_ref());
        notifications
            .flat_map(|notification| &notification.services)
            .map(|lists| lists.skipped.count)
            .sum()
    }

    /// Why the merged list may lack providers: the first entry that cannot be read, or a registry without an answer.
    pub(crate) fn awaited(&self) -> Option<Arc<str>> {
        let notifications = || self.registries.iter().map(|(_, notification)| notification);
        let mut services = notifications()
            .flatten()
            .flat_map(|notification| &notification.services);
        if let Some(skipped) = services.find_map(|lists| lists.skipped.first.clone()) {
            return Some(skipped);
        }
        let is_unknown = notifications().any(|notification| list(notification, Category::Providers).is_none());
        is_unknown.then(|| "one of the registries has not sent its list yet".into())
    }

    /// Whether the metadata of an instance is being read. A registry that is unreachable would never report the end of that.
    pub(crate) fn is_being_read(&self) -> bool {
        let notifications = self
            .registries
            .iter()
            .filter_map(|(_, notification)| notification.as_ref());
        let fresh = notifications.filter(|notification| notification.freshness == Freshness::Fresh);
        fresh
            .flat_map(|notification| &notification.services)
            .any(|lists| lists.skipped.is_being_read)
    }

    /// Whether providers can have two kinds of registrations.
    pub(crate) fn has_both_kinds(&self) -> bool {
        let has = |kind: RegistrationKind| self.registries.iter().any(|(known, _)| *known == kind);
        has(RegistrationKind::Interface) && has(RegistrationKind::Application)
    }

    /// The merged provider list. If several registries list the same provider, the URL of the first
    /// registry is used. `rule` selects among registrations of different kinds. `None` while the list is
    /// unknown: an empty list counts only after all registries have answered.
    pub(crate) fn providers(&self, rule: Option<&MigrationRule>, service: &ServiceKey) -> Option<Arc<[ServiceUrl]>> {
        let used = match self.has_both_kinds() {
            true => self.used_kinds(rule, service),
            false => &[RegistrationKind::Interface, RegistrationKind::Application],
        };
        let registries = used
            .iter()
            .flat_map(|kind| self.registries.iter().filter(move |(known, _)| known == kind));
        let lists: Vec<_> = registries
            .map(|(_, notification)| list(notification, Category::Providers))
            .collect();
        let mut filled = lists.iter().flatten().filter(|list| !list.is_empty());
        if let (Some(only), None) = (filled.next(), filled.next()) {
            return Some(Arc::clone(only));
        }
        let mut known = HashSet::new();
        let mut providers = Vec::new();
        for list in lists.iter().flatten() {
            let new = list.iter().filter(|url| !known.contains(&url.provider_id()));
            providers.extend(new.cloned());
            known.extend(list.iter().map(ServiceUrl::provider_id));
        }
        let is_complete = lists.iter().all(Option::is_some);
        (is_complete || !providers.is_empty()).then(|| providers.into())
    }

    /// The kinds of registrations to use, the preferred one first.
    fn used_kinds(&self, rule: Option<&MigrationRule>, service: &ServiceKey) -> &'static [RegistrationKind] {
        let lists = |kind: RegistrationKind| {
            let of_kind = self.registries.iter().filter(move |(known, _)| *known == kind);
            of_kind.filter_map(|(_, notification)| list(notification, Category::Providers))
        };
        let count = |kind| lists(kind).map(|list| list.len()).sum::<usize>();
        let provides = |application: &str| {
            lists(RegistrationKind::Application)
                .chain(lists(RegistrationKind::Interface))
                .flat_map(|list| list.iter())
                .any(|url| url.parameter("application") == Some(application))
        };
        let settings = effective_settings(rule, service, provides, &self.migration);
        used_kinds(
            &settings,
            count(RegistrationKind::Interface),
            count(RegistrationKind::Application),
            self.position,
        )
    }

    /// The merged rule URLs of a category, without duplicates. `None` while no registry has answered.
    pub(crate) fn rules(&self, category: Category) -> Option<Arc<[ServiceUrl]>> {
        let registries = self.registries.iter();
        let lists: Vec<_> = registries
            .filter_map(|(_, notification)| list(notification, category))
            .collect();
        match lists.as_slice() {
            [] => None,
            [only] => Some(Arc::clone(only)),
            several => {
                let mut known = HashSet::new();
                let all = several.iter().flat_map(|list| list.iter());
                Some(all.filter(|url| known.insert(*url)).cloned().collect())
            }
        }
    }
}

/// The list of a category. `None` if it is unknown.
fn list(notification: &Option<Arc<Notification>>, category: Category) -> Option<&Arc<[ServiceUrl]>> {
    Some(&notification.as_ref()?.list(category)?.urls)
}

#[cfg(test)]
mod tests {
    use orana_core::rule::MigrationStep;
    use orana_discovery::{CategoryList, ListStatus, ServiceLists, SkippedEntries};

    use super::*;

    fn notification(category: Category, urls: &[&str]) -> Arc<Notification> {
        let list = CategoryList {
            category,
            urls: urls.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect(),
            status: ListStatus::Listed,
        };
        Arc::new(Notification {
            services: vec![Arc::new(ServiceLists {
                interface: "i".into(),
                lists: vec![list],
                skipped: SkippedEntries::default(),
            })],
            freshness: Freshness::Fresh,
        })
    }

    /// Registries that list interfaces.
    fn registries(count: usize) -> MergedRegistries {
        let kinds = std::iter::repeat_n(RegistrationKind::Interface, count);
        MergedRegistries::new(kinds, MigrationSettings::default(), 0)
    }

    fn providers(merged: &MergedRegistries) -> Option<Vec<String>> {
        texts(merged.providers(None, &ServiceKey::new("i", None, None)))
    }

    fn texts(list: Option<Arc<[ServiceUrl]>>) -> Option<Vec<String>> {
        list.map(|list| list.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_provider_in_several_registries_is_listed_once_with_the_url_of_the_first() {
        let mut merged = registries(2);
        merged.update(
            1,
            notification(Category::Providers, &["dubbo://h:1/i?weight=7", "dubbo://h:2/i"]),
        );
        assert_eq!(providers(&merged).unwrap(), ["dubbo://h:1/i?weight=7", "dubbo://h:2/i"]);
        // Duplicate addresses within one registry are kept.
        merged.update(
            0,
            notification(Category::Providers, &["dubbo://h:1/i?pid=1", "dubbo://h:1/i?pid=2"]),
        );
        assert_eq!(
            providers(&merged).unwrap(),
            ["dubbo://h:1/i?pid=1", "dubbo://h:1/i?pid=2", "dubbo://h:2/i"]
        );
        merged.update(
            0,
            notification(Category::Providers, &["tri://h:2/i", "dubbo://h:2/i?group=g"]),
        );
        assert_eq!(providers(&merged).unwrap().len(), 4);
    }

    #[test]
    fn an_empty_list_counts_only_after_all_registries_have_answered() {
        let mut merged = registries(2);
        assert!(providers(&merged).is_none());
        merged.update(0, notification(Category::Providers, &[]));
        assert!(providers(&merged).is_none());
        merged.update(1, Arc::new(Notification::not_ready()));
        assert!(providers(&merged).is_none());
        merged.update(1, notification(Category::Providers, &[]));
        assert_eq!(providers(&merged).unwrap().len(), 0);
    }

    #[test]
    fn rules_of_all_registries_are_merged_without_duplicates() {
        let mut merged = registries(3);
        assert!(merged.rules(Category::Configurators).is_none());
        let (one, other) = ("override://0.0.0.0/i?timeout=1", "override://0.0.0.0/i?timeout=2");
        merged.update(0, notification(Category::Configurators, &[one]));
        merged.update(2, notification(Category::Configurators, &[other, one]));
        assert_eq!(texts(merged.rules(Category::Configurators)).unwrap(), [one, other]);
    }

    #[test]
    fn a_provider_with_two_kinds_of_registrations_is_listed_once_and_no_provider_is_ignored() {
        let kinds = [RegistrationKind::Interface, RegistrationKind::Application];
        let mut merged = MergedRegistries::new(kinds, MigrationSettings::default(), 0);
        merged.update(
            0,
            notification(Category::Providers, &["dubbo://h:1/i?pid=1", "dubbo://h:2/i?pid=2"]),
        );
        assert_eq!(
            providers(&merged).unwrap(),
            ["dubbo://h:1/i?pid=1", "dubbo://h:2/i?pid=2"]
        );
        merged.update(
            1,
            notification(Category::Providers, &["dubbo://h:2/i", "dubbo://h:3/i"]),
        );
        assert_eq!(
            providers(&merged).unwrap(),
            ["dubbo://h:2/i", "dubbo://h:3/i", "dubbo://h:1/i?pid=1"]
        );
        let forced = |step| MigrationRule {
            general: MigrationSettings {
                step: Some(step),
                ..MigrationSettings::default()
            },
            ..MigrationRule::default()
        };
        let service = ServiceKey::new("i", None, None);
        let ports = |step| -> Vec<_> {
            let providers = merged.providers(Some(&forced(step)), &service).unwrap();
            providers.iter().filter_map(ServiceUrl::port).collect()
        };
        assert_eq!(ports(MigrationStep::ForceInterface), [1, 2]);
        assert_eq!(ports(MigrationStep::ForceApplication), [2, 3]);
    }

    #[test]
    fn the_first_migration_entry_that_names_any_providing_application_counts() {
        let kinds = [RegistrationKind::Interface, RegistrationKind::Application];
        let mut merged = MergedRegistries::new(kinds, MigrationSettings::default(), 0);
        merged.update(0, notification(Category::Providers, &["dubbo://h:1/i?application=old"]));
        merged.update(1, notification(Category::Providers, &["dubbo://h:2/i?application=new"]));
        let entry = |name: &str, step| {
            let settings = MigrationSettings {
                step: Some(step),
                ..MigrationSettings::default()
            };
            (name.into(), settings)
        };
        let rule = MigrationRule {
            applications: vec![
                entry("other", MigrationStep::ForceApplication),
                entry("old", MigrationStep::ForceInterface),
                entry("new", MigrationStep::ForceApplication),
            ],
            ..MigrationRule::default()
        };
        let providers = merged.providers(Some(&rule), &ServiceKey::new("i", None, None));
        assert_eq!(texts(providers).unwrap(), ["dubbo://h:1/i?application=old"]);
    }
}
