//! Decides which entries of the audit log a chart marks.

use std::sync::Arc;

use orana_catalog::{ConfigId, Service, configs_of};
use orana_kernel::lookup::runs_at;
use orana_state::audit::AuditEntry;
use orana_state::{Address, drain};

use super::SeriesQuery;
use crate::rules::{governs, rule_subject_of};

/// The service, host or application of a chart, with the services that it involves now.
pub(super) struct ChartScope {
    query: SeriesQuery,
    services: Vec<Arc<Service>>,
}

impl ChartScope {
    pub(super) fn new(query: &SeriesQuery, mut services: Vec<Arc<Service>>) -> ChartScope {
        let host = query.host.as_deref().map(Address::parse);
        services.retain(|service| {
            query
                .service
                .as_ref()
                .is_none_or(|id| id.starts_with(service.id.interface()) && service.id.short_name() == *id)
                && query.application.as_ref().is_none_or(|name| service.involves(name))
                && host.as_ref().is_none_or(|host| runs_at(service, host))
        });
        ChartScope {
            query: query.clone(),
            services,
        }
    }

    pub(super) fn includes(&self, entry: &AuditEntry) -> bool {
        let query = &self.query;
        let event = &entry.note.event;
        if event.is_rejection() || (event.drain().is_none() && entry.configs.is_empty()) {
            return false;
        }
        if query.service.is_none() && query.application.is_none() && query.host.is_none() {
            return true;
        }
        if let Some(id) = event.drain() {
            let address = id.address.as_str();
            if address == drain::WHOLE_SITE {
                return true;
            }
            let drained = Address::parse(address);
            return match query.host.as_deref().map(Address::parse) {
                Some(host) => host.covers(&drained) || drained.covers(&host),
                None => self.services.iter().any(|service| runs_at(service, &drained)),
            };
        }
        configs_of(entry).any(|config| self.is_affected_by(&config))
    }

    fn is_affected_by(&self, config: &ConfigId) -> bool {
        // Statistics outlive their services, so the names of the chart count as well.
        let is_named =
            |name: &str| [self.query.service.as_deref(), self.query.application.as_deref()].contains(&Some(name));
        let is_involved = |name: &str| is_named(name) || self.services.iter().any(|service| service.involves(name));
        let key = config.display_data_id();
        let (subject, _) = rule_subject_of(&key);
        if config.is_rule() {
            return is_named(subject) || self.services.iter().any(|service| governs(config, service));
        }
        // Dubbo reads the groups `dubbo` and APPLICATION; Spring reads the key APPLICATION.TYPE.
        (&*config.group == "dubbo" && key == "dubbo.properties")
            || [&*config.group, subject, &key].into_iter().any(is_involved)
    }
}

#[cfg(test)]
mod tests {
    use orana_core::audit::{AuditEvent, DrainId};
    use orana_core::{Revision, Timestamp};
    use orana_state::audit::AuditNote;

    use super::*;

    fn rule_write(data_id: &str) -> AuditEntry {
        let path = format!("/dubbo/config/dubbo/{data_id}");
        let configs = vec![path.as_str().into()];
        AuditEntry {
            configs,
            ..entry(AuditEvent::ConfigNodeWritten { path })
        }
    }

    fn entry(event: AuditEvent) -> AuditEntry {
        AuditEntry {
            zxid: Revision(1),
            at: Timestamp::UNIX_EPOCH,
            user: String::new(),
            namespace: String::new(),
            protocol: String::new(),
            address: String::new(),
            session: None,
            note: AuditNote::new(event, None),
            canaries: Vec::new(),
            configs: Vec::new(),
        }
    }

    fn drain_id(address: &str) -> DrainId {
        DrainId {
            address: address.to_owned(),
            namespace: None,
        }
    }

    #[test]
    fn a_chart_marks_only_the_changes_of_its_subject() {
        let entries = [
            rule_write("a.B::.configurators"),
            rule_write("a.C::.configurators"),
            entry(AuditEvent::DrainStarted(drain_id("10.0.0.1:20880"))),
            entry(AuditEvent::DrainStarted(drain_id("10.0.0.2"))),
            entry(AuditEvent::DrainDenied(drain_id("10.0.0.1"))),
        ];
        let marked = |service: Option<&str>, host: Option<&str>| {
            let query = SeriesQuery {
                service: service.map(str::to_owned),
                host: host.map(str::to_owned),
                ..SeriesQuery::default()
            };
            let scope = ChartScope::new(&query, Vec::new());
            entries.each_ref().map(|entry| scope.includes(entry))
        };
        assert_eq!(marked(None, None), [true, true, true, true, false]);
        assert_eq!(marked(Some("a.B::"), None), [true, false, false, false, false]);
        assert_eq!(marked(None, Some("10.0.0.1")), [false, false, true, false, false]);
    }
}
