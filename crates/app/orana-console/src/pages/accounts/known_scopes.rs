//! The scopes that the form of an account suggests: the namespaces, groups, applications and services that exist.

use std::collections::BTreeSet;

use orana_api::MAX_PAGE_SIZE;
use orana_api::applications::ListApplications;
use orana_api::configs::ListConfigs;
use orana_api::services::ListServices;

use crate::request::{ApiResult, PageRequest};

/// Lists the scopes, the widest kind first. Of a large registry, it has only the first page of each list.
pub(super) async fn known_scopes(request: &PageRequest) -> ApiResult<Vec<String>> {
    let services = ListServices {
        size: Some(MAX_PAGE_SIZE),
        ..ListServices::default()
    };
    let applications = ListApplications {
        size: Some(MAX_PAGE_SIZE),
        ..ListApplications::default()
    };
    let configs = ListConfigs {
        size: Some(1),
        details: Some(true),
        ..ListConfigs::default()
    };
    let services = request.call_quietly(&services).await?.services;
    let applications = request.call_quietly(&applications).await?.applications;
    let configs = request.call_quietly(&configs).await?.details.unwrap_or_default();

    let mut groups = BTreeSet::from_iter(configs.groups);
    let mut names = BTreeSet::from_iter(applications.into_iter().map(|application| application.name));
    for service in services {
        groups.insert(service.group);
        names.insert(service.interface);
    }
    // Scopes treat Dubbo's own group as the default group.
    if groups.remove("dubbo") {
        groups.insert("DEFAULT_GROUP".to_owned());
    }
    let namespaces = request
        .namespaces
        .iter()
        .map(|namespace| format!("namespace:{}", namespace.id));
    let groups = groups.iter().map(|group| format!("group:{group}"));
    let names = names.iter().map(|name| format!("service:{name}"));
    // Clients choose these names. With a wildcard or a comma, a suggestion would grant more than it appears to.
    let scopes = namespaces.chain(groups).chain(names);
    Ok(scopes.filter(|scope| !scope.contains(['*', '?', ','])).collect())
}
