//! Leads from the URLs of earlier versions of the console to the present pages.

use orana_api::configs::ConfigName;

use crate::link::Link;
use crate::request::PageRequest;

/// Dubbo reads the rules of a migration from a group of their own.
const MIGRATION_GROUP: &str = "DUBBO_SERVICEDISCOVERY_MIGRATION";

/// `None` if the URL is no former one.
pub(super) fn current_location(request: &PageRequest, segments: &[&str]) -> Option<Link> {
    let tab = request.value("tab");
    Some(match (segments, tab) {
        (["centre"], "changes") => Link::new("/changes").with("q", request.value("q")),
        (["centre"], "users" | "tokens" | "password") => Link::new("/access").segment(tab),
        (["centre"], "self_check") => Link::new("/access/self-check"),
        (["centre"], _) => Link::new("/cluster"),
        (["addresses"], _) => request.link("/addresses").segment(request.text("host")?),
        (["services", id], "consumers" | "calls") => Link::service(id).segment(tab),
        (["services", id], "journal") => Link::service(id).segment("events"),
        (["services", id], "explain" | "rules") => Link::service(id).segment("routing"),
        (["services", id], "test") => Link::new("/instances").segment(id).segment("test"),
        (["rules", key], _) => Link::config(&ConfigName {
            namespace: request.namespace.clone(),
            group: if key.ends_with(".migration") {
                MIGRATION_GROUP
            } else {
                "dubbo"
            }
            .to_owned(),
            data_id: (*key).to_owned(),
        }),
        _ => return None,
    })
}
