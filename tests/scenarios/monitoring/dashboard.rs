//! The queries of the dashboard and the alerts, in a real Prometheus that reads a cluster and a single server.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::ClientRequest;
use serde_json::{Value, json};

use super::fixture::{PrometheusServer, SecuredCluster, TIMEOUT, shipped_file};

/// The dashboard as Grafana reads it.
struct Dashboard(Value);

impl Dashboard {
    fn read() -> Result<Dashboard> {
        Ok(Dashboard(serde_json::from_str(&shipped_file("dashboard.json")?)?))
    }

    /// Without the headings of the rows.
    fn panels(&self) -> impl Iterator<Item = &Value> {
        items(&self.0["panels"]).filter(|panel| panel["type"] != "row")
    }

    fn variables(&self) -> impl Iterator<Item = &Value> {
        items(&self.0["templating"]["list"])
    }

    fn query_of(&self, title: &str) -> Result<&str> {
        let panel = self.panels().find(|panel| panel["title"] == title);
        let query = panel.and_then(|panel| panel["targets"][0]["expr"].as_str());
        query.with_context(|| format!("no panel {title}"))
    }

    /// The choices of a variable.
    fn choices(&self, prometheus: &PrometheusServer, name: &str, job: &str) -> Result<Value> {
        let variable = self.variables().find(|variable| variable["name"] == name);
        let query = variable.and_then(|variable| variable["query"].as_str());
        let arguments = query.and_then(|query| query.strip_prefix("label_values(")?.strip_suffix(')'));
        let (series, label) = arguments.and_then(|text| text.rsplit_once(", ")).context("a query")?;
        let series = fill(series, job, ".*");
        prometheus.get(&format!("label/{label}/values?match[]={}", percent::encode(&series)))
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Replaces the variables, as Grafana does.
fn fill(query: &str, job: &str, instance: &str) -> String {
    query
        .replace("$namespace", ".*")
        .replace("$job", job)
        .replace("$instance", instance)
        .replace("$__rate_interval", "1m")
}

/// A write and the push that tells of it.
fn cause_traffic(ports: ProtocolPorts) -> Result<()> {
    let mut session = RawClient::connect(ports.zookeeper, 60_000)?;
    session.call(&requests::create("/flag", b"", NodeMode::Persistent))?;
    session.call(&ClientRequest::Exists(requests::with_watch("/flag")))?;
    session.call(&requests::set_data("/flag", b"changed"))?;
    Ok(())
}

/// Each query has data, with the labels that its legend names.
fn check_panels(dashboard: &Dashboard, prometheus: &PrometheusServer, job: &str, instance: &str) -> Result<()> {
    for target in dashboard.panels().flat_map(|panel| items(&panel["targets"])) {
        let query = fill(target["expr"].as_str().context("a query")?, job, instance);
        let legend = target["legendFormat"].as_str().context("a legend")?;
        for series in prometheus.query(&query)? {
            for (label, _) in legend.split("{{").filter_map(|part| part.split_once("}}")) {
                ensure!(series["metric"][label].is_string(), "no `{label}` in {query}");
            }
        }
    }
    Ok(())
}

/// The names of the alerts whose condition holds, with their jobs.
fn active_alerts(prometheus: &PrometheusServer) -> Result<Vec<String>> {
    let mut active = Vec::new();
    let rules = prometheus.get("rules")?;
    for rule in items(&rules["groups"]).flat_map(|group| items(&group["rules"])) {
        ensure!(rule["health"] == "ok", "{rule}");
        for alert in items(&rule["alerts"]) {
            let summary = alert["annotations"]["summary"].as_str().context("a summary")?;
            ensure!(!summary.contains("<error"), "{summary}");
            let label = |name: &str| alert["labels"][name].as_str().unwrap_or_default();
            active.push(format!("{} {}", label("alertname"), label("job")));
        }
    }
    Ok(active)
}

fn wait_for_alert(prometheus: &PrometheusServer, expected: &str) -> Result<()> {
    eventually(TIMEOUT, || {
        let active = active_alerts(prometheus)?;
        ensure!(active.iter().any(|alert| alert == expected), "{active:?}");
        Ok(())
    })
}

#[tier(basic)]
fn each_panel_uses_the_chosen_data_source_and_cluster() {
    run_scenario("dashboard-variables", 0, |_| {
        let dashboard = Dashboard::read()?;
        let first = dashboard.variables().next().context("a variable")?;
        ensure!(first["name"] == "datasource" && first["type"] == "datasource");
        for user in dashboard.panels().chain(dashboard.variables().skip(1)) {
            ensure!(user["datasource"]["uid"] == "${datasource}", "{user}");
        }
        for target in dashboard.panels().flat_map(|panel| items(&panel["targets"])) {
            let query = target["expr"].as_str().context("a query")?;
            let metrics = query.matches("orana_").count() + query.matches("_fds").count();
            let selectors = query.matches(r#"{namespace=~"$namespace", job="$job""#).count();
            ensure!(metrics == selectors, "{query} mixes clusters");
        }
        Ok(())
    });
}

#[tier(interop)]
fn prometheus_reads_secured_clusters_and_answers_each_query() {
    run_scenario("dashboard-prometheus", 0, |scenario| {
        let mut three = SecuredCluster::start(scenario, "three", 3)?;
        let single = SecuredCluster::start(scenario, "single", 1)?;
        let directory = scenario.dir().join("prometheus");
        let mut config = three.configure_prometheus(&directory)?;
        single.configure_prometheus(&directory.join("single"))?;
        let single_member = format!("localhost:{}", single.root.port);
        let job = json!({
            "job_name": "orana-single",
            "scheme": "https",
            "tls_config": {"ca_file": "single/orana-ca.pem"},
            "authorization": {"credentials_file": "single/orana-metrics.token"},
            "static_configs": [{"targets": [single_member], "labels": {"namespace": "test"}}],
        });
        config.push_str(&format!("  - {job}\n"));
        let prometheus = PrometheusServer::start(scenario, &directory, &config)?;

        // The token for the metrics reads no data.
        let creator = three.root.with("If-None-Match: *");
        creator.expect(201, "PUT /v1/configs/public/SHOP/shop.yaml", "a: 1")?;
        let instance = json!({"service": "shop", "address": "127.0.0.1:1", "ttl": "1h"});
        three.root.expect(201, "POST /v1/instances", instance)?;
        let token = fs::read_to_string(directory.join("orana-metrics.token"))?;
        let scraper = AdminClient::new(three.root.port).with_bearer(&token.trim().into());
        ensure!(scraper.get("configs")?["total"] == 0 && scraper.get("services")?["total"] == 0);

        let dashboard = Dashboard::read()?;
        let first_member = format!("localhost:{}", three.root.port);
        eventually(TIMEOUT, || {
            cause_traffic(three.cluster.ports[0])?;
            cause_traffic(single.cluster.ports[0])?;
            std::thread::sleep(Duration::from_secs(1));
            for (job, instance, members) in [
                ("orana", ".*", 3),
                ("orana", &*first_member, 3),
                ("orana-single", ".*", 1),
            ] {
                let up = prometheus.query(&fill(dashboard.query_of("Members up")?, job, instance))?;
                let number = up[0]["value"][1].as_str().context("a number")?;
                ensure!(number.parse::<usize>()? == members, "{up:?}");
                let choices = dashboard.choices(&prometheus, "instance", job)?;
                ensure!(items(&choices).count() == members, "{choices}");
                check_panels(&dashboard, &prometheus, job, instance)?;
            }
            // The host of the test may have a slow or a full disk.
            let mut active = active_alerts(&prometheus)?;
            active.retain(|alert| !alert.starts_with("OranaDisk"));
            ensure!(active.is_empty(), "{active:?}");
            Ok(())
        })?;
        ensure!(dashboard.choices(&prometheus, "job", "")? == json!(["orana", "orana-single"]));
        ensure!(dashboard.choices(&prometheus, "namespace", "")? == json!(["test"]));

        for (member, alert) in [(2, "OranaMemberMissing"), (1, "OranaQuorumLost"), (0, "OranaDown")] {
            three.cluster.members.kill(&[member])?;
            wait_for_alert(&prometheus, &format!("{alert} orana"))?;
        }
        Ok(())
    });
}
