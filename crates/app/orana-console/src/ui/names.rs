//! Display names of services and drains.

use orana_api::service_id::ServiceIdParts;
use orana_api::site_drains::WHOLE_SITE;

use crate::html::Html;
use crate::request::PageRequest;

/// A Dubbo interface without package, version and group; any other name without group and namespace.
pub(crate) fn short_name(id: &str) -> String {
    let name = ServiceIdParts::of(id).name;
    match name.split_once(':') {
        Some((interface, _)) => interface.rsplit('.').next().unwrap_or_default().to_owned(),
        None => name.to_owned(),
    }
}

/// The name in the id of a service, without the empty version and group of an interface.
pub(crate) fn service_name(id: &str) -> &str {
    ServiceIdParts::of(id).name.trim_end_matches(':')
}

/// What a drain has taken out: an address, or the whole site.
pub(crate) fn drained_name(request: &PageRequest, address: &str) -> Html {
    if address == WHOLE_SITE {
        request.say("drains-whole-site").html()
    } else {
        Html::text(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_interface_loses_its_package() {
        for (id, expected) in [
            ("com.shop.StockService:1.0.0:", "StockService"),
            ("com.shop.StockService::@DEFAULT_GROUP@dev", "StockService"),
            ("search.shop.com@SHOP@dev", "search.shop.com"),
        ] {
            assert_eq!(short_name(id), expected);
        }
    }
}
