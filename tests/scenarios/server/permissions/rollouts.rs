//! Rollouts and readiness gates that two teams share. All clients connect from one address, as they do behind NAT.

use std::net::TcpListener;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::ensure_fields;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

use super::client::PermissionsClient;
use super::fixture::{PermissionsFixture, TIMEOUT};

const SETTINGS: [(&str, &str); 2] = [("anonymous", "none"), ("health-check-networks", "127.0.0.0/8")];
const TOPICS: &str = "document:/dubbo/config/G";
const CANARY: &str = "127.0.57.1";
const WORKER: &str = "127.0.57.2";

/// Starts a rollout while `team` listens at both hosts as the application `mailer`. Returns it with the open streams.
fn start_rollout(
    fixture: &PermissionsFixture,
    team: &PermissionsClient,
    data_id: &str,
    hosts: [&str; 2],
) -> Result<(Value, impl Sized + use<>)> {
    let publish = format!("POST /nacos/v1/cs/configs?group=G&dataId={data_id}&content=1");
    fixture.root.http(fixture.ports.nacos).expect(200, &publish, "")?;
    let mut streams = Vec::new();
    for host in hosts {
        let mut stream = team.stream(&format!(
            "/v1/events?topics={TOPICS}/{data_id}&address={host}&application=mailer"
        ))?;
        stream.find(|line| line.starts_with("id:")).context("an event")?;
        streams.push(stream);
    }
    let line = format!("POST /v1/configs/public/G/{data_id}/rollout");
    let request = json!({"content": "2", "if_match": "*", "policy": {"time_only": true}});
    let (_, started) = fixture.root.api().request(&line, request)?;
    ensure!(started["rollout"].is_object(), "{started}");
    Ok((started["rollout"].clone(), streams))
}

fn register(team: &PermissionsClient, instance: Value) -> Result<()> {
    let (status, response) = team.api().request("POST /v1/instances", instance)?;
    ensure!(status < 300, "{response}");
    Ok(())
}

#[tier(basic)]
fn another_team_can_reject_only_a_shared_config_and_only_in_its_own_name() {
    run_scenario("rollout-rejections", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &SETTINGS)?;
        let shop = fixture.add_user("shop", "client", "order mailer read:*")?;
        let bank = fixture.add_user("bank", "client", "bank read:*")?;
        register(
            &shop,
            json!({"service": "order", "address": format!("{CANARY}:1"), "ttl": "10m"}),
        )?;

        let mut streams = Vec::new();
        // At the same hosts, the rollouts would wait for each other.
        for (data_id, hosts) in [
            ("order", [CANARY, WORKER]),
            ("mailer", ["127.0.57.3", "127.0.57.4"]),
            ("shared", ["127.0.57.5", "127.0.57.6"]),
        ] {
            let (rollout, listening) = start_rollout(&fixture, &shop, data_id, hosts)?;
            let canary = hosts[0];
            let line = format!("POST /v1/events?address={canary}&application={data_id}");
            let body = json!({format!("{TOPICS}/{data_id}"): {"revision": rollout["revision"], "rejected": "no"}});
            streams.push((listening, bank.stream_of(&line, &body.to_string())?));
        }

        let read = |data_id: &str| fixture.root.api().get(&format!("configs/public/G/{data_id}/rollout"));
        let cause = json!({"text": "1 of 2 canary instances rejected the new content (accounts: bank)"});
        eventually(TIMEOUT, || {
            ensure_fields(&read("shared")?, json!({"state": "rolled_back", "cause": cause}))
        })?;
        for data_id in ["order", "mailer"] {
            let rollout = read(data_id)?;
            ensure!(
                rollout["state"] == "running" && !rollout.to_string().contains("rejected"),
                "{rollout}"
            );
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_rollout_probes_no_instance_that_another_team_registers_at_a_listeners_address() {
    run_scenario("rollout-foreign-instances", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &SETTINGS)?;
        let shop = fixture.add_user("shop", "client", "order read:*")?;
        let bank = fixture.add_user("bank", "client", "bank vault")?;
        register(
            &shop,
            json!({"service": "order", "address": format!("{CANARY}:1"), "ttl": "10m"}),
        )?;
        for host in [CANARY, WORKER] {
            register(
                &bank,
                json!({"service": "bank", "address": format!("{host}:2"), "ttl": "10m"}),
            )?;
            register(
                &bank,
                json!({"service": "vault", "address": format!("{host}:3"), "persistent": true}),
            )?;
        }

        let (rollout, _streams) = start_rollout(&fixture, &shop, "shared", [CANARY, WORKER])?;

        let expected = json!([
            {"host": CANARY, "account": "shop", "service_group": 0},
            {"host": WORKER, "account": "shop", "checks": [{"result": "no_endpoint"}]},
        ]);
        ensure_fields(&rollout["instances"], expected)
    });
}

#[tier(basic)]
fn a_team_cannot_take_over_a_config_by_naming_an_application_after_it() {
    run_scenario("rollout-owners", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &SETTINGS)?;
        let shop = fixture.add_user("shop", "client", "order read:*")?;
        for (name, scopes, is_owner) in [
            ("chosen", "group:DEFAULT_GROUP read:*", false),
            ("wildcard", "group:DEFAULT_GROUP wild* read:*", false),
            ("assigned", "assigned read:*", true),
            ("writer", "writer*", true),
        ] {
            let team = fixture.add_user(name, "client", scopes)?;
            let mut stream = team.stream(&format!(
                "/v1/events?topics={TOPICS}/{name}-prod&address=127.0.57.3&application={name}"
            ))?;
            stream.find(|line| line.starts_with("id:")).context("an event")?;

            let (rollout, _streams) = start_rollout(&fixture, &shop, &format!("{name}-prod"), [CANARY, WORKER])?;

            let checks_shop = rollout["instances"].to_string().contains("shop");
            ensure!(checks_shop != is_owner, "{name}: {rollout}");
        }
        Ok(())
    });
}

#[tier(interop)]
fn the_hanging_instances_of_one_team_leave_probes_for_its_neighbors() {
    /// More than the probes that may wait for one account.
    const HANGING: u16 = 1_100;
    run_scenario("gate-shares", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &SETTINGS)?;
        let shop = fixture.add_user("shop", "client", "order")?;
        let bank = fixture.add_user("bank", "client", "bank")?;
        let settings = json!({"settings": {"delay": "1h", "max_wait": "1h", "min_serving_percent": 0}});
        fixture.root.api().expect(200, "PUT /v1/gates/public", settings)?;
        let hanging = TcpListener::bind((CANARY, 0))?;
        for port in 1..=HANGING {
            let metadata = json!({
                "management.port": hanging.local_addr()?.port().to_string(),
                "management.endpoints.web.base-path": format!("/{port}"),
            });
            let address = format!("{CANARY}:{port}");
            register(
                &bank,
                json!({"service": "bank", "address": address, "ttl": "10m", "metadata": metadata}),
            )?;
        }

        // A gate never holds the first instance of a service.
        let pod = TcpListener::bind((WORKER, 0))?;
        for address in [format!("{WORKER}:1"), pod.local_addr()?.to_string()] {
            register(&shop, json!({"service": "order", "address": address, "ttl": "10m"}))?;
        }
        pod.set_nonblocking(true)?;
        eventually(TIMEOUT, || pod.accept().map(drop).context("the pod was not probed"))
    });
}
