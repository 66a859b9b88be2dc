//! Daily work with configurations through the API and the command line, compared with what Nacos clients get.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::host::paths;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::config::{
    ConfigBatchListenRequest, ConfigListenContext, ConfigQueryRequest, NacosConfigKey, content_md5,
};
use serde_json::json;

const CONFIG: &str = "configs/public/G/pay.yaml";

/// A client of `pay.yaml` that acknowledges each push, but reads only when the test says so.
pub(super) struct Listener(NacosConnection);

fn key() -> NacosConfigKey {
    NacosConfigKey {
        data_id: "pay.yaml".to_owned(),
        group: "G".to_owned(),
        tenant: String::new(),
    }
}

impl Listener {
    /// Its connection comes from 127.0.0.1, as if through a proxy.
    pub(super) fn start(nacos_port: u16, reported_address: &str, zone: &str) -> Result<Listener> {
        let listener = Listener(NacosConnection::open_as(
            nacos_port,
            reported_address,
            &[("zone", zone)],
        )?);
        let context = ConfigListenContext {
            key: key(),
            md5: content_md5(&listener.read()?),
        };
        listener.0.call(&ConfigBatchListenRequest::new(true, vec![context]))?;
        Ok(listener)
    }

    pub(super) fn read(&self) -> Result<String> {
        Ok(self.0.call(&ConfigQueryRequest::new(key()))?.content)
    }
}

pub(super) fn ensure_texts(listeners: &[Listener], expected: &[&str]) -> Result<()> {
    let texts = listeners.iter().map(Listener::read).collect::<Result<Vec<_>>>()?;
    ensure!(texts == expected, "{texts:?} instead of {expected:?}");
    Ok(())
}

fn ensure_text(nacos: &AdminClient, name: &str, expected: &str) -> Result<()> {
    let text = nacos.expect(200, &format!("GET /nacos/v1/cs/configs?{name}"), "")?;
    ensure!(text == expected, "{text}");
    Ok(())
}

#[tier(basic)]
fn a_canary_release_reaches_the_listeners_that_an_operator_has_chosen() {
    run_scenario("configs-canary", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = AdminClient::new(ports.http);
        api.expect(201, &format!("PUT /v1/{CONFIG}?if_none_match=*"), "a: 1")?;
        let listeners = [
            Listener::start(ports.nacos, "10.1.0.1", "east")?,
            Listener::start(ports.nacos, "10.1.0.2", "canary")?,
        ];
        let release = |audience: &str, text: &str| api.start_canary(200, CONFIG, audience, text);
        let start = format!("POST /v1/{CONFIG}/rollout");

        api.expect(
            200,
            &start,
            json!({"content": "a: 2", "audience": {"addresses": ["10.1.0.1"]}, "dry_run": true}),
        )?;
        ensure_texts(&listeners, &["a: 1", "a: 1"])?;
        let started = release("10.1.0.1", "a: 2")?;
        ensure_fields(
            &started,
            json!({"change": {"validation_warnings": []}, "rollout": {"judged_by": "operator"}, "receivers": [{"reported_address": "10.1.0.1"}]}),
        )?;
        let counts = |expected| {
            let list = api.get("configs?details=true")?;
            ensure_fields(&list["details"]["activity"][0]["listeners"], expected)
        };
        counts(json!({"behind": 1, "current": 1, "canary": 0}))?;
        ensure_texts(&listeners, &["a: 2", "a: 1"])?;
        counts(json!({"behind": 0, "current": 1, "canary": 1}))?;
        ensure!(api.get("configs")?["configs"][0]["canary_since"].is_i64());

        let shown = api.get(&format!("{CONFIG}/listeners"))?;
        let mut rows = shown["listeners"].as_array().context("no listeners")?.iter();
        let second = rows.find(|row| row["labels"] == json!(["zone=canary"]));
        let connection = second.and_then(|row| row["address"].as_str()).context("no address")?;
        release(connection, "a: 3")?;
        ensure_texts(&listeners, &["a: 1", "a: 3"])?;

        release("zone=east", "a: 4")?;
        ensure_texts(&listeners, &["a: 4", "a: 1"])?;
        ensure_fields(
            &api.get(CONFIG)?,
            json!({"canary": {"label": "zone=east"}, "canary_content": "a: 4"}),
        )?;
        for selector in ["zone=west", "10.9.9.9"] {
            let unmatched = json!({"change": {"validation_warnings": [{"code": "canary-unmatched"}]}, "receivers": []});
            ensure_fields(&release(selector, "a: 5")?, unmatched)?;
        }
        for audience in [
            json!({}),
            json!({"label": "zone"}),
            json!({"label": "a=b", "addresses": ["10.1.0.1"]}),
        ] {
            api.expect(422, &start, json!({"content": "a: 5", "audience": audience}))?;
        }
        api.expect(409, &format!("PATCH /v1/{CONFIG}/rollout"), json!({"action": "pause"}))?;

        release("zone=canary", "a: 6")?;
        api.expect(200, &format!("PATCH /v1/{CONFIG}/rollout"), json!({"action": "abort"}))?;
        ensure_texts(&listeners, &["a: 1", "a: 1"])?;
        release("zone=canary", "a: 7")?;
        api.expect(200, &format!("PUT /v1/{CONFIG}?if_match=*"), "a: 8")?;
        ensure_texts(&listeners, &["a: 8", "a: 8"])?;
        ensure_fields(
            &api.get("rollouts")?,
            json!({"rollouts": [{"state": "superseded", "audience": {"label": "zone=canary"}}]}),
        )?;
        ensure!(api.get("configs")?["configs"][0]["canary_since"].is_null());
        Ok(())
    });
}

#[tier(basic)]
fn configs_are_filtered_deleted_together_and_restored() {
    run_scenario("configs-list", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let attributes = "format=yaml&tags=core,pci&application=pay";
        api.expect(
            201,
            &format!("PUT /v1/{CONFIG}?if_none_match=*&{attributes}"),
            "password: first",
        )?;
        api.expect(200, &format!("PUT /v1/{CONFIG}?if_match=*"), "password: second")?;
        api.expect(201, "PUT /v1/configs/public/H/other?if_none_match=*", "text")?;
        for filter in ["type=yaml", "tag=pci", "application=pay"] {
            ensure_fields(
                &api.get(&format!("configs?{filter}"))?,
                json!({"total": 1, "configs": [{"data_id": "pay.yaml"}]}),
            )?;
        }
        let mapping = "POST /nacos/v1/cs/configs?tenant=dev&group=mapping&dataId=a.B&content=shop";
        AdminClient::new(cluster.ports[0].nacos).expect(200, mapping, "")?;
        ensure_fields(&api.get("configs?namespace=dev")?, json!({"total": 0}))?;
        ensure_fields(&api.get("configs?namespace=dev&group=mapping")?, json!({"total": 1}))?;
        ensure_fields(&api.get("audit?namespace=dev&routine=false")?, json!({"entries": []}))?;
        ensure_fields(
            &api.get("audit?namespace=dev")?,
            json!({"entries": [{"subject": "a.B"}]}),
        )?;

        let versions = format!("{CONFIG}/versions");
        for path in ["audit", &versions] {
            let summaries = api.get(path)?.to_string();
            ensure!(
                summaries.contains("password:******") && !summaries.contains("second"),
                "{summaries}"
            );
        }

        let delete = |status, names: [&str; 2]| {
            api.expect(
                status,
                "POST /v1/configs/delete",
                json!({"namespace": "public", "configs": names}),
            )
        };
        delete(404, ["G/pay.yaml", "H/unknown"])?;
        let deleted = delete(200, ["G/pay.yaml", "H/other"])?;
        ensure_fields(
            &api.get("configs?details=true")?,
            json!({"total": 0, "details": {"deleted": 2}}),
        )?;
        let id = deleted["id"].as_str().context("no id")?;
        api.expect(200, &format!("POST /v1/changes/{id}/undo"), json!({}))?;
        ensure_fields(&api.get("configs")?, json!({"total": 2}))?;

        api.expect(200, &format!("DELETE /v1/{CONFIG}"), "")?;
        ensure_fields(
            &api.get("configs?deleted=true")?,
            json!({"configs": [{"data_id": "pay.yaml"}]}),
        )?;
        api.expect(409, &format!("POST /v1/{versions}/3/restore"), json!({}))?;
        api.expect(200, &format!("POST /v1/{versions}/1/restore"), json!({}))?;
        let restored = json!({"content": "password: first", "tags": ["core", "pci"], "action": "restore"});
        ensure_fields(&api.get(CONFIG)?, restored)
    });
}

#[tier(basic)]
fn listeners_and_old_versions_need_the_role_and_the_pattern() {
    run_scenario("configs-permissions", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let root = AdminClient::new(cluster.ports[0].http).set_up(&cluster.members.server(0).data())?;
        root.expect(201, &format!("PUT /v1/{CONFIG}?if_none_match=*"), "password: first")?;
        root.expect(200, &format!("DELETE /v1/{CONFIG}"), "")?;
        let token =
            |account| anyhow::Ok(root.with_bearer(&root.expect(201, "POST /v1/service-accounts", account)?["token"]));
        let viewer = token(json!({"name": "viewer", "role": "viewer"}))?;
        let team = token(json!({"name": "team", "role": "operator", "scopes": ["namespace:dev"]}))?;

        let restore = format!("POST /v1/{CONFIG}/versions/1/restore");
        viewer.expect(403, &restore, json!({}))?;
        let tried = viewer.expect(200, &restore, json!({"dry_run": true}))?.to_string();
        ensure!(tried.contains("password") && !tried.contains("first"), "{tried}");
        team.expect(403, &restore, json!({"dry_run": true}))?;
        team.expect(403, &format!("GET /v1/{CONFIG}/listeners"), "")?;
        let hidden = json!({"total": 0, "details": {"deleted": 0}});
        ensure_fields(&team.get("configs?deleted=true&details=true")?, hidden)
    });
}

#[tier(basic)]
fn commands_write_read_compare_and_roll_back() {
    run_scenario("configs-commands", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = AdminClient::new(ports.http);
        let nacos = AdminClient::new(ports.nacos);
        let file = scenario.dir().join("text");
        let with_file = |arguments: &str, text: &str| {
            std::fs::write(&file, text)?;
            api.command(&format!("{arguments} --file {}", file.display()))
        };
        with_file("config put pay.yaml --group G", "a: 1\r\nb: 1")?;
        ensure!(api.command("config get pay.yaml")? == "a: 1\r\nb: 1");
        ensure!(api.command("config list --type yaml")?.contains("pay.yaml"));
        ensure!(
            with_file("config put pay.yaml", "a: 2").is_err(),
            "the group was guessed"
        );
        ensure!(
            with_file("config put G/pay.yaml", "a: [").is_err(),
            "invalid YAML was published"
        );
        ensure!(with_file("config diff G/pay.yaml", "a: [")?.contains("+a: ["));
        with_file("config put G/pay.yaml --dry-run", "a: 9")?;
        with_file("config put public/G/pay.yaml --reason larger", "a: 2\n")?;
        ensure_text(&nacos, "group=G&dataId=pay.yaml", "a: 2\n")?;
        ensure!(api.command("config diff pay.yaml 1 2")?.contains("+a: 2"));
        ensure!(api.command("config history pay.yaml")?.contains("larger"));

        let editor = scenario.dir().join("editor");
        std::fs::write(&editor, "#!/bin/sh\necho 'c: 3' >> \"$1\"\n")?;
        std::fs::set_permissions(&editor, std::fs::Permissions::from_mode(0o700))?;
        let mut edit = Command::new(paths::orana_binary()?);
        edit.args([
            "config",
            "edit",
            "pay.yaml",
            "--server",
            &format!("127.0.0.1:{}", ports.http),
        ]);
        let output = edit.env("VISUAL", &editor).env_remove("ORANA_BIN").output()?;
        ensure!(output.status.success(), "{output:?}");

        let listener = Listener::start(ports.nacos, "10.1.0.1", "east")?;
        ensure!(listener.read()? == "a: 2\nc: 3\n");
        ensure!(api.command("config listeners pay.yaml")?.contains("10.1.0.1"));
        ensure!(api.command("config delete pay.yaml").is_err(), "it has a listener");
        api.command("config delete pay.yaml --yes")?;
        api.command("config rollback pay.yaml 2")?;
        ensure!(listener.read()? == "a: 2\n");

        let rule = "key: web\ntags:\n- name: blue\n  addresses: ['10.0.0.1:1']\n";
        ensure!(with_file("rule put web.tag-router", "tags: [").is_err());
        ensure!(with_file("rule put web", rule).is_err());
        with_file("rule put web.tag-router", rule)?;
        ensure!(api.command("rule get web.tag-router")? == rule);
        ensure_text(&nacos, "group=dubbo&dataId=web.tag-router", rule)
    });
}
