//! Links that several tabs of a service page share.

use orana_api::services::Service;

use crate::link::Link;
use crate::request::PageRequest;

/// `/instances/SERVICE/PAGE`.
pub(crate) fn instance_link(service: &Service, page: &str) -> Link {
    Link::new("/instances").segment(&service.id).segment(page)
}

/// The form of a new rule.
pub(super) fn rule_template_link(request: &PageRequest, service: &Service) -> Link {
    request.link("/change").with("service", &service.id)
}
