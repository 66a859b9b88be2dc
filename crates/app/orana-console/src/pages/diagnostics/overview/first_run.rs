//! The first page of an empty server: how to connect, import and secure.

use std::net::SocketAddr;

use askama::Template;
use orana_api::overview::Overview;

use crate::page::{Page, PageResult};
use crate::request::PageRequest;
use crate::ui;

/// `ADDRESS` stands for that of the protocol adapter.
const CLIENTS: [ClientKind; 4] = [
    ClientKind {
        name: "Dubbo",
        protocol: "zookeeper",
        setting: "# application.yaml\ndubbo:\n  registry:\n    address: zookeeper://ADDRESS",
    },
    ClientKind {
        name: "Spring Cloud Alibaba",
        protocol: "nacos",
        setting: "# application.yaml\nspring:\n  cloud.nacos:\n    server-addr: ADDRESS",
    },
    ClientKind {
        name: "Spring Cloud Eureka",
        protocol: "eureka",
        setting: "# application.yaml\neureka:\n  client.service-url:\n    defaultZone: http://ADDRESS/eureka",
    },
    ClientKind {
        name: "curl",
        protocol: "http",
        setting: "curl ORIGIN/v1/instances -H 'Content-Type: application/json' \\\n  \
                  -d '{\"service\": \"shop\", \"address\": \"127.0.0.1:8080\", \"ttl\": \"5m\"}'",
    },
];

struct ClientKind {
    name: &'static str,
    protocol: &'static str,
    setting: &'static str,
}

struct ClientExample {
    kind: &'static ClientKind,
    /// `None` if the protocol adapter is disabled.
    address: Option<String>,
    setting: String,
}

#[derive(Template)]
#[template(path = "diagnostics/overview/first_run.html")]
struct FirstRunTemplate<'a> {
    request: &'a PageRequest,
    examples: Vec<ClientExample>,
}

/// An account with grants cannot know whether the server is empty.
pub(super) fn applies(request: &PageRequest, overview: &Overview) -> bool {
    let has_content = overview.services > 0 || overview.changes.iter().any(|change| !change.configs.is_empty());
    !has_content && request.namespaces.len() == 1 && !request.context.is_limited
}

pub(super) fn show(request: &PageRequest, overview: &Overview) -> PageResult {
    let example = |kind: &'static ClientKind| {
        let bound = overview.ports.get(kind.protocol);
        let address = bound.map(|bound| reachable_address(bound, &request.origin));
        let setting = kind.setting.replace("ADDRESS", address.as_deref().unwrap_or_default());
        ClientExample {
            kind,
            address,
            setting: setting.replace("ORIGIN", &request.origin),
        }
    };
    let examples = CLIENTS.iter().map(example).collect();
    Page::new(request.say("section-overview"), &FirstRunTemplate { request, examples }).show()
}

/// A port on all interfaces is reached under the host that the browser has used.
fn reachable_address(bound: &str, origin: &str) -> String {
    let origin = origin.parse::<axum::http::Uri>().unwrap_or_default();
    match (bound.parse::<SocketAddr>(), origin.host()) {
        (Ok(socket), Some(host)) if socket.ip().is_unspecified() => format!("{host}:{}", socket.port()),
        _ => bound.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_for_all_interfaces_is_not_shown_to_clients() {
        assert_eq!(
            reachable_address("0.0.0.0:8848", "https://registry:7710/orana"),
            "registry:8848"
        );
        assert_eq!(
            reachable_address("10.0.0.1:8848", "http://localhost:7710"),
            "10.0.0.1:8848"
        );
    }
}
