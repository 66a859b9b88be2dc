//! The review before an unused service is removed.

use orana_api::services::RemoveService;

use super::service;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::PageRequest;
use crate::ui::short_name;

pub(super) async fn review(request: &PageRequest, id: &str) -> PageResult {
    let service = service::read(request, id).await?.service;
    let is_unused = service.providers == 0 && service.consumers == 0;
    let effect = if is_unused {
        request.say("services-remove-effect")
    } else {
        request.say("services-remove-in-use")
    };
    let title = request.say("services-remove-title");
    let mut review = Review {
        title: title.with("name", short_name(&service.name)).html(),
        subtitle: effect.html(),
        asks_reason: is_unused,
        confirm: (is_unused && request.may_operate()).then(|| request.say("services-remove").html()),
        is_destructive: true,
        back: Link::service(&service.id),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    if request.is_confirmed() && is_unused {
        let removal = RemoveService {
            id: service.id,
            reason: request.text("reason"),
            ..RemoveService::default()
        };
        match request.call(&removal).await {
            Ok(_) => return PageResponse::redirect(request.link("/services")),
            Err(problem) => review.problem = Some(problem),
        }
    }
    review.show(request)
}
