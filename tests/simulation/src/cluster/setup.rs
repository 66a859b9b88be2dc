//! What an administrator does before the first application starts: accounts, namespaces, configs and site links.

use std::rc::Rc;
use std::time::Duration;

use serde_json::json;

use super::{PASSWORD, Port, Site};
use crate::clients::http::{HttpClient, request};
use crate::clients::{Reply, text};
use crate::model::names::{CLASSIFIED, DEPLOYER, HOSTILE_USER, INTERFACE, SANDBOX, Service, Team, VAULT};
use crate::os::script::{execute, wait, wait_for};
use crate::plan::HostileAccount;
use crate::workload::rules;

const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Long enough for the first administrator to be created, or for a write to reach all members.
const SETTLE_TIME: Duration = Duration::from_millis(1_500);

/// # Panics
/// If a step fails. There are no faults yet, so that is a bug.
pub(crate) async fn set_up(sites: &[Rc<Site>]) {
    let is_ready = || {
        sites
            .iter()
            .flat_map(|site| &site.members)
            .all(|member| member.is_ready())
    };
    assert!(wait_for(START_TIMEOUT, is_ready).await, "the members do not start");
    sites
        .iter()
        .flat_map(|site| &site.balancer)
        .for_each(|balancer| balancer.start());
    wait(SETTLE_TIME).await;
    for site in sites {
        execute(&site.new_client_host(), create_teams(site.clone()))
            .await
            .expect("the teams are created");
        for other in sites.iter().filter(|other| other.id != site.id) {
            execute(&site.new_client_host(), link(site.clone(), other.clone()))
                .await
                .expect("the sites are linked");
        }
    }
    wait(SETTLE_TIME).await;
    if sites[0].plan.has_rules {
        execute(&sites[0].new_client_host(), rules::set_up(sites[0].clone()))
            .await
            .expect("the routed service is registered");
        wait(SETTLE_TIME).await;
    }
}

async fn create_teams(site: Rc<Site>) -> Reply<()> {
    let mut console = site.console(Team::Production);
    console
        .http
        .send_json("POST", "/v1/namespaces", json!({"id": Team::Development.namespace()}))
        .await?;
    for team in Team::ALL {
        if site.plan.has_auth {
            let scope = format!("namespace:{}", team.namespace());
            let user = json!({"name": team.user(), "password": PASSWORD, "role": "client", "scopes": [scope]});
            console.http.send_json("POST", "/v1/users", user).await?;
        }
        console.http.route.team = team;
        console.publish(0, Some(0)).await?;
    }
    if site.plan.has_scoped_pollers {
        for name in Service::ALL.into_iter().filter_map(Service::scoped_user) {
            let namespace = Team::Production.namespace();
            let scopes = [format!("namespace:{namespace}"), format!("service:{name}*")];
            let user = json!({"name": name, "password": PASSWORD, "role": "client", "scopes": scopes});
            console.http.send_json("POST", "/v1/users", user).await?;
        }
    }
    if let Some(hostile) = site.plan.hostile {
        create_hostile_account(&mut console.http, hostile).await?;
        store_classified_data(&mut console.http).await?;
    }
    Ok(())
}

async fn create_hostile_account(http: &mut HttpClient, hostile: HostileAccount) -> Reply<()> {
    http.send_json("POST", "/v1/namespaces", json!({"id": SANDBOX})).await?;
    let scopes = if hostile.shares_namespace {
        json!([
            format!("namespace:{}", Team::Production.namespace()),
            format!("service:{SANDBOX}*")
        ])
    } else {
        json!([format!("namespace:{SANDBOX}")])
    };
    let mut bindings = vec![json!({"role": "operator", "scopes": scopes})];
    if hostile.views_development {
        bindings.push(json!({"role": "viewer", "scopes": [format!("namespace:{}", Team::Development.namespace())]}));
    }
    let user = json!({"name": HOSTILE_USER, "password": PASSWORD, "bindings": bindings});
    http.send_json("POST", "/v1/users", user).await?;

    // Service scopes alone would also cover the hostile account's services of the same name, and a drain would need
    // `--force` whenever that account registers the drained host. The manual tells operators to name the namespaces.
    let namespaces = [Team::Production, Team::Development].map(|team| format!("namespace:{}", team.namespace()));
    let services = ["shop", "pay*", "warehouse", INTERFACE].map(|name| format!("service:{name}"));
    let scopes = [namespaces.as_slice(), services.as_slice()].concat();
    let user = json!({"name": DEPLOYER, "password": PASSWORD, "role": "operator", "scopes": scopes});
    http.send_json("POST", "/v1/users", user).await.map(drop)
}

/// The hostile account knows the names of the teams' services and configs. These names it can only learn from a leak.
async fn store_classified_data(http: &mut HttpClient) -> Reply<()> {
    let vault = json!({"id": VAULT, "description": CLASSIFIED});
    http.send_json("POST", "/v1/namespaces", vault).await?;
    let rule = format!("configVersion: v3.0\nkey: {CLASSIFIED}\nconditions: ['=> port = 1']\n");
    for namespace in [VAULT, Team::Production.namespace()] {
        let instance = json!({"namespace": namespace, "address": "10.9.9.9:80"});
        http.send_json("POST", &format!("/v1/services/{CLASSIFIED}/instances"), instance)
            .await?;
        for name in [
            format!("DEFAULT_GROUP/{CLASSIFIED}.yaml"),
            format!("dubbo/{CLASSIFIED}.condition-router"),
        ] {
            let path = format!("/v1/configs/{namespace}/{name}?force=true");
            http.send(request("PUT", &path, &[("if-none-match", "*")], rule.clone()))
                .await?;
        }
    }
    Ok(())
}

async fn link(follower: Rc<Site>, source: Rc<Site>) -> Reply<()> {
    let token = json!({"name": follower.id.name(), "role": "reader"});
    let token = source
        .console(Team::Production)
        .http
        .send_json("POST", "/v1/service-accounts", token)
        .await?
        .json();
    tokio::time::sleep(SETTLE_TIME / 3).await;
    let urls: Vec<_> = source
        .entry_points()
        .into_iter()
        .map(|host| format!("http://{}", Port::Api.at(host)))
        .collect();
    let link = json!({"name": source.id.name(), "urls": urls, "token": text(&token["token"]), "allow_plain": true});
    follower
        .console(Team::Production)
        .http
        .send_json("POST", "/v1/sites", link)
        .await
        .map(drop)
}
