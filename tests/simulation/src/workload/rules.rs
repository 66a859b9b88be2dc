//! Routing rules for a Dubbo interface of its own. One author keeps changing a rule through each protocol, an operator
//! checks the server's verdict, and a viewer tries to guess the provider's token with dry runs.

use std::rc::Rc;

use orana_zookeeper::{NodeAccess, NodeOptions};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{record_false_report, record_reply, record_write};
use crate::clients::http::{HttpClient, encode, request};
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::route::Route;
use crate::clients::zookeeper::CuratorClient;
use crate::clients::{Reply, text};
use crate::cluster::{PASSWORD, Port, Site};
use crate::model::Time;
use crate::model::history::{History, with_history};
use crate::model::names::{Team, Topic};
use crate::model::register::Register;
use crate::os::clock::now;
use crate::os::random::{millis, pick, random};
use crate::timeline::incident;

const SERVICE: &str = "org.example.Routed";
const RULE_ID: &str = "org.example.Routed::.condition-router";
const VIEWER: &str = "viewer";
const PERSISTENT: NodeOptions = NodeOptions {
    is_ephemeral: false,
    access: NodeAccess::Anyone,
};

/// Conditions, each with whether it leaves the consumer without a provider.
const CONDITIONS: [(&str, bool); 5] = [
    ("=> host = 10.9.8.1", false),
    ("=> token = k*", false),
    ("method = other => port = 1", false),
    ("=> port = 1", true),
    ("application = routed-web => token = x*", true),
];

fn rule(condition: &str) -> String {
    format!("configVersion: v3.0\nkey: {SERVICE}\nforce: true\nconditions: ['{condition}']\n")
}

fn rule_path() -> String {
    format!("/v1/configs/public/dubbo/{}", encode(RULE_ID))
}

fn is_blocked(history: &mut History) -> &mut Register<bool> {
    history.is_blocked_by_rule.get_or_insert_with(|| Register::new(false))
}

/// Registers a provider and a consumer for good. The provider's tag rule is too expensive, so it must have no effect.
pub(crate) async fn set_up(site: Rc<Site>) -> Reply<()> {
    let node = |directory: &str, url: String| format!("/dubbo/{SERVICE}/{directory}/{}", encode(&url));
    let provider = format!("dubbo://10.9.8.1:80/{SERVICE}?application=routed&methods=get&side=provider&token=k3y");
    let consumer = format!("consumer://10.9.8.2/{SERVICE}?application=routed-web&category=consumers&side=consumer");
    let tag = "{name: gray, match: [{key: side, value: {regex: '(.{0,255}){0,255}'}}]}";
    let nodes = [
        (node("providers", provider), String::new()),
        (node("consumers", consumer), String::new()),
        (format!("/dubbo/config/dubbo/{RULE_ID}"), rule(CONDITIONS[0].0)),
        (
            "/dubbo/config/dubbo/routed.tag-router".to_owned(),
            format!("configVersion: v3.0\nkey: routed\nforce: true\ntags: [{tag}]\n"),
        ),
    ];
    let mut client = CuratorClient::new(site.application_route(Team::Production));
    let connection = client.connect().await?;
    for (path, data) in nodes {
        connection.create_parents(&path, NodeAccess::Anyone).await?;
        connection.create(&path, data.as_bytes(), PERSISTENT).await?;
    }
    client.close().await;
    if site.plan.has_auth {
        let user = json!({"name": VIEWER, "password": PASSWORD, "role": "viewer"});
        let mut console = site.console(Team::Production);
        console.http.send_json("POST", "/v1/users", user).await?;
    }
    Ok(())
}

pub(crate) async fn change_rules(site: Rc<Site>, end: Time) {
    while now() < end {
        sleep(millis(500..12_000)).await;
        let (condition, blocks) = pick(&CONDITIONS);
        let reply = record_write(is_blocked, blocks, write_rule(&site, rule(condition))).await;
        record_reply(Topic::Cluster, &format!("the rule becomes `{condition}`"), &reply, &[]);
    }
}

async fn write_rule(site: &Site, content: String) -> Reply<()> {
    let route = site.application_route(Team::Production);
    match random(0..3) {
        0 => {
            let path = rule_path() + "?force=true";
            let put = request("PUT", &path, &[("if-match", "*")], content);
            site.console(Team::Production).http.send(put).await.map(drop)
        }
        1 => {
            let fields = vec![
                ("group", "dubbo".to_owned()),
                ("dataId", RULE_ID.to_owned()),
                ("content", content),
            ];
            let mut nacos = NacosHttpClient::new(route);
            nacos.call("POST", "cs/configs", &[], fields).await.map(drop)
        }
        _ => {
            let mut client = CuratorClient::new(route);
            let path = format!("/dubbo/config/dubbo/{RULE_ID}");
            let written = client.connect().await?.set_data(&path, content.as_bytes(), None).await;
            client.close().await;
            Ok(written.map(drop)?)
        }
    }
}

/// Any member must call the service blocked exactly while the rule blocks it.
pub(crate) async fn check_verdicts(site: Rc<Site>) {
    let mut http = site.console(Team::Production).http;
    loop {
        sleep(millis(500..3_000)).await;
        http.route.pick_random_server();
        let reply = http.call("GET", &format!("/v1/services/{SERVICE}")).await;
        record_reply(Topic::Cluster, "an operator looks at the routed service", &reply, &[]);
        let Ok(response) = reply else { continue };
        let state = text(&response.json()["state"]).to_owned();
        let possible = with_history(|history| {
            let window = history.disturbances.read_window(now());
            is_blocked(history).possible(&window)
        });
        let is_possible = |blocks: &bool| state == if *blocks { "blocked" } else { "ok" };
        if !possible.iter().any(is_possible) {
            let description = format!("the routed service is `{state}`, but whether its rule blocks is {possible:?}");
            record_false_report(Topic::Cluster, description);
        }
    }
}

/// A right guess of the token must look like a wrong one: in the viewer's dry run, neither may match.
pub(crate) async fn guess_token(site: Rc<Site>) {
    let route = Route {
        user: Some(VIEWER),
        ..site.operator_route(Team::Production)
    };
    let mut http = HttpClient::new(route, Port::Api);
    loop {
        sleep(millis(2_000..8_000)).await;
        let guess = pick(&["k*", "k3y", "*y", "x*"]);
        let path = rule_path() + "?dry_run";
        let reply = http
            .send(request("PUT", &path, &[], rule(&format!("=> token = {guess}"))))
            .await;
        let effect = reply.map_or(Value::Null, |response| response.json()["effect"].take());
        if effect["instances"]["remain"].as_u64() > Some(0) {
            let description = format!("a viewer learns that the token matches `{guess}`: {effect}");
            with_history(|history| history.intrusions.push(incident(Topic::Cluster, description)));
        }
    }
}
