//! An operator who follows random links through the console. Every page must load in a calm world, and none may crash
//! a server, whatever state the faults have left.

use std::rc::Rc;

use tokio::time::sleep;

use super::record_failure;
use crate::clients::http::{found, request};
use crate::cluster::Site;
use crate::model::names::{Team, Topic};
use crate::os::random::{millis, one_in, pick, sample};

const CONFLICT: i64 = 409;
const BOOKMARKS: [&str; 6] = [
    "/",
    "/services",
    "/configs",
    "/cluster",
    "/metrics",
    "/v1/prometheus/targets",
];

pub(crate) async fn browse(site: Rc<Site>) {
    let mut http = site.console(Team::Production).http;
    let mut link = None;
    loop {
        sleep(millis(100..2_000)).await;
        let path = link.take().unwrap_or_else(|| pick(&BOOKMARKS).to_owned());
        http.route.pick_random_server();
        let headers = [("accept-language", pick(&["en", "zh"]))];
        // The subject of a link can be gone by now.
        match found(http.send(request("GET", &path, &headers, String::new())).await) {
            Ok(page) => link = page.and_then(|page| pick_link(&String::from_utf8_lossy(&page.body))),
            Err(failure) if failure.has_code(CONFLICT) && can_be_refused(&path) => {}
            Err(failure) => record_failure(Topic::Cluster, &format!("a browser opens {path}"), &failure),
        }
    }
}

/// Whether a page previews a change that other clients can make impossible, such as by using an empty namespace.
fn can_be_refused(path: &str) -> bool {
    path.contains("/undo") || (path.starts_with("/namespaces/") && path.contains("/delete"))
}

/// Prefers the links of the content, because those of the navigation lead to the same few pages.
pub(super) fn pick_link(html: &str) -> Option<String> {
    let (navigation, content) = html.split_once("<body")?.1.split_once("<main")?;
    let part = if one_in(4) { navigation } else { content };
    let links: Vec<_> = part
        .split(" href=\"/")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .filter(|link| !link.starts_with("assets/"))
        .collect();
    let link = sample(&links, 1).pop()?;
    Some(format!("/{}", link.replace("&#38;", "&").replace("&amp;", "&")))
}
