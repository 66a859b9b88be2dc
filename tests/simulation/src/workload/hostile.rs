//! A hostile account, which sends random requests on every route and protocol for as long as the world is active.
//!
//! It has real permissions in its sandbox, so its requests get past the first check, and it aims them at the names and
//! addresses of the other teams. The other invariants notice if it changes their results. This module checks that no
//! response contains their data.

mod api;
mod eureka;
mod leaks;
mod nacos;
mod vocabulary;
mod zookeeper;

use std::cell::RefCell;
use std::rc::Rc;

use http::Request;
use serde_json::Value;
use tokio::time::sleep;

use self::vocabulary::Vocabulary;
use super::browser::pick_link;
use crate::clients::http::{HttpClient, request};
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::route::Route;
use crate::clients::zookeeper::CuratorClient;
use crate::cluster::{Port, Site};
use crate::model::Time;
use crate::model::history::with_history;
use crate::model::names::{HOSTILE_USER, Team, Topic};
use crate::os::clock::now;
use crate::os::random::{millis, one_in, pick, random};
use crate::timeline::{incident, note};

/// Streams and long polls keep a worker waiting, so there are several.
const WORKERS: usize = 4;

struct Attacker {
    site: Rc<Site>,
    /// The server's own OpenAPI document.
    openapi: Value,
    /// Shared by the workers, so that one can use the IDs that another has seen.
    words: RefCell<Vocabulary>,
}

struct Connections {
    api: HttpClient,
    nacos: HttpClient,
    eureka: HttpClient,
    grpc: NacosGrpcClient,
    zookeeper: CuratorClient,
    /// A link of the previous console page.
    link: Option<String>,
}

pub(crate) async fn attack(site: Rc<Site>, end: Time) {
    let mut http = HttpClient::new(route(&site), Port::Api);
    let openapi = loop {
        match http.call("GET", "/v1/openapi.json").await {
            Ok(response) => break response.json(),
            Err(_) => super::back_off().await,
        }
    };
    let attacker = Rc::new(Attacker {
        words: RefCell::new(Vocabulary::new(&site)),
        site,
        openapi,
    });
    for _ in 0..WORKERS {
        tokio::task::spawn_local(attacker.clone().work(end));
    }
    if attacker.site.plan.hostile.is_some_and(|hostile| hostile.can_fill_state) {
        tokio::task::spawn_local(attacker.clone().fill_state());
    }
    // Its sessions and connections end with the process, which must not disturb anyone either.
    sleep(end.saturating_sub(now())).await;
}

fn route(site: &Site) -> Route {
    Route {
        user: Some(HOSTILE_USER),
        ..site.application_route(Team::Production)
    }
}

impl Attacker {
    async fn work(self: Rc<Self>, end: Time) {
        let http = |port| HttpClient::new(route(&self.site), port);
        let mut connections = Connections {
            api: http(Port::Api),
            nacos: http(Port::Nacos),
            eureka: http(Port::Eureka),
            grpc: NacosGrpcClient::new(route(&self.site)),
            zookeeper: CuratorClient::new(route(&self.site)),
            link: None,
        };
        while now() < end {
            sleep(millis(10..300)).await;
            let (request, response) = self.send_one(&mut connections).await;
            self.inspect(&request, &response);
        }
    }

    /// Keeps storing instances and configs of its own, in sizes that fit into any gap.
    async fn fill_state(self: Rc<Self>) {
        let mut grpc = NacosGrpcClient::new(route(&self.site));
        for number in 0..=u32::MAX {
            sleep(millis(10..200)).await;
            let (kind, body) = nacos::new_data(self.words.borrow().home, number);
            let response = grpc.call_and_collect_pushes(kind, body).await;
            self.inspect(kind, response.as_bytes());
        }
    }

    /// Returns a description of the request, and everything that the server has sent in response.
    async fn send_one(&self, connections: &mut Connections) -> (String, Vec<u8>) {
        match random(0..20) {
            0..9 => {
                let request = api::request(&self.openapi, &self.words.borrow());
                send_http(&mut connections.api, request).await
            }
            9..13 => {
                // Most paths have only some methods, so it tries until the server knows one.
                loop {
                    let request = nacos::http_request(&self.words.borrow());
                    let sent = send_http(&mut connections.nacos, request).await;
                    if !String::from_utf8_lossy(&sent.1).contains("no such api") {
                        break sent;
                    }
                }
            }
            13..15 => {
                let (kind, body) = nacos::grpc_request(&self.words.borrow());
                let response = connections.grpc.call_and_collect_pushes(kind, body.clone()).await;
                (format!("{kind} {body}"), response.into_bytes())
            }
            15 => {
                let request = eureka::request(&self.words.borrow());
                send_http(&mut connections.eureka, request).await
            }
            16..18 => {
                let request = zookeeper::RandomRequest::new(&self.words.borrow());
                let response = request.send(&mut connections.zookeeper).await;
                (format!("{request:?}"), response.into_bytes())
            }
            _ => {
                let link = connections.link.take().filter(|_| !one_in(8));
                let path = link.unwrap_or_else(|| pick(&api::CONSOLE_PAGES).to_owned());
                let sent = send_http(&mut connections.api, request("GET", &path, &[], String::new())).await;
                connections.link = pick_link(&String::from_utf8_lossy(&sent.1));
                sent
            }
        }
    }

    fn inspect(&self, request: &str, response: &[u8]) {
        let text = leaks::readable_text(response);
        tracing::debug!(request = shorten(request), response = shorten(&text), "hostile request");
        match leaks::find(&text, &leaks::Secrets::of(&self.site)) {
            Some(leak) => {
                let description = format!("the response to `{}` contains `{leak}`", shorten(request));
                note(Topic::Cluster, description.clone());
                with_history(|history| history.intrusions.push(incident(Topic::Cluster, description)));
            }
            // Otherwise a leaked name would come back in other responses, and hide which request has leaked it.
            None => self.words.borrow_mut().learn(response),
        }
    }
}

async fn send_http(http: &mut HttpClient, request: Request<String>) -> (String, Vec<u8>) {
    let description = format!("{} {} {}", request.method(), request.uri(), shorten(request.body()));
    http.route.pick_random_server();
    (description, http.send_and_read_all(request).await)
}

fn shorten(text: &str) -> &str {
    &text[..text.floor_char_boundary(400)]
}
