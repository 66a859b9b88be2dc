//! A write changes only what it names, and a data key stays with its content.

use anyhow::{Context, Result, bail, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::{ClientRequest, MultiOp};
use serde_json::{Value, json};

const CONFIG: &str = "configs/public/G/a";
const NAME: &str = "group=G&groupName=G&dataId=a";

fn publish(nacos: &AdminClient, parameters: &str) -> Result<()> {
    nacos
        .expect(200, &format!("POST /nacos/v1/cs/configs?{NAME}&{parameters}"), "")
        .map(drop)
}

fn ensure_stored(nacos: &AdminClient, expected: Value) -> Result<()> {
    let stored = nacos.expect(200, &format!("GET /nacos/v1/cs/configs?{NAME}&show=all"), "")?;
    ensure_fields(&stored, expected)
}

fn undo(api: &AdminClient, change: &Value) -> Result<()> {
    let id = change["id"].as_str().context("nothing was written")?;
    api.command(&format!("undo {id} --yes")).map(drop)
}

#[tier(basic)]
fn every_nacos_api_keeps_the_attributes_that_a_write_omits() {
    run_scenario("config-patch", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        publish(&nacos, "content=1&type=yaml&desc=limits&appName=shop&config_tags=core")?;
        let kept = json!({"type": "yaml", "desc": "limits", "appName": "shop", "configTags": "core"});
        for path in ["v1/cs/configs", "v2/cs/config", "v3/admin/cs/config"] {
            nacos.expect(200, &format!("POST /nacos/{path}?{NAME}&content={path}"), "")?;
            ensure_stored(&nacos, json!({"content": path}))?;
            ensure_stored(&nacos, kept.clone())?;
        }

        let defaults = "content=2&type=text&appName=";
        publish(&nacos.with("Client-Version: Nacos-Go-Client:v1.1.4"), defaults)?;
        ensure_stored(&nacos, kept)?;
        publish(&nacos, defaults)?;
        ensure_stored(&nacos, json!({"type": "text", "appName": "", "desc": "limits"}))?;

        nacos.expect(
            200,
            &format!("PUT /nacos/v3/admin/cs/config/metadata?{NAME}&desc=new"),
            "",
        )?;
        nacos.expect(400, &format!("PUT /nacos/v3/admin/cs/config/metadata?{NAME}"), "")?;
        ensure_stored(&nacos, json!({"content": "2", "desc": "new", "configTags": "core"}))
    });
}

#[tier(basic)]
fn concurrent_writers_at_different_members_neither_fail_nor_revert_each_other() {
    run_scenario("config-patch-concurrent", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let members = [0, 1, 2].map(|member| AdminClient::new(cluster.ports[member].nacos));
        std::thread::scope(|scope| {
            let mut writers = Vec::new();
            for (nacos, attribute) in members.iter().zip(["desc", "appName", "config_tags"]) {
                let write = move |round: u32| publish(nacos, &format!("content={attribute}&{attribute}=v{round}"));
                writers.push(scope.spawn(move || (1..=20).try_for_each(write)));
            }
            writers
                .into_iter()
                .try_for_each(|writer| writer.join().expect("the writer does not panic"))
        })?;
        publish(&members[0], "content=last")?;
        ensure_stored(
            &members[0],
            json!({"desc": "v20", "appName": "v20", "configTags": "v20"}),
        )
    });
}

#[tier(basic)]
fn plain_text_clears_the_data_key_and_restoring_the_ciphertext_brings_it_back() {
    run_scenario("config-data-key", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        let ensure_plain = || ensure_stored(&nacos, json!({"content": "plain", "encryptedDataKey": ""}));
        let ensure_encrypted = || ensure_stored(&nacos, json!({"content": "cipher", "encryptedDataKey": "key"}));
        publish(&nacos, "content=cipher&encryptedDataKey=key")?;
        api.expect(200, &format!("PUT /v1/{CONFIG}?if_match=*&description=new"), "cipher")?;
        ensure_encrypted()?;

        let change = api.expect(200, &format!("PUT /v1/{CONFIG}?if_match=*"), "plain")?;
        ensure_plain()?;
        undo(&api, &change)?;
        ensure_encrypted()?;

        api.expect(204, "PUT /v1/documents/dubbo/config/G/a", "plain")?;
        ensure_plain()?;
        api.command("config rollback G/a 1 --yes")?;
        ensure_encrypted()?;

        let directory = scenario.dir().join("export");
        api.command(&format!("config export {}", directory.display()))?;
        publish(&nacos, "content=plain")?;
        ensure_plain()?;
        api.command(&format!(
            "config import {} --policy overwrite --yes",
            directory.display()
        ))?;
        ensure_encrypted()
    });
}

#[tier(basic)]
fn an_encrypted_canary_is_promoted_in_one_change_and_appears_in_the_history() {
    run_scenario("config-promote", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        publish(&nacos, "content=old&encryptedDataKey=old-key&desc=limits")?;
        publish(&nacos, "content=new&encryptedDataKey=new-key&betaIps=10.1.0.1")?;
        api.start_canary(200, CONFIG, "10.1.0.1,10.1.0.2", "new")?;

        let promoted = api.expect(
            200,
            &format!("PATCH /v1/{CONFIG}/rollout"),
            json!({"action": "promote"}),
        )?;
        let change = promoted["change"].clone();
        ensure_fields(&change, json!({"warnings": []}))?;
        ensure_stored(
            &nacos,
            json!({"content": "new", "encryptedDataKey": "new-key", "desc": "limits"}),
        )?;
        // The version and the end of the release have the same revision, so no listener can read between them.
        let history = json!({
            "total": 2,
            "versions": [{"id": change["id"]}],
            "canary_events": [
                {"kind": "promoted", "revision": change["revision"]},
                {"kind": "updated", "addresses": ["10.1.0.1", "10.1.0.2"]},
                {"kind": "started"},
            ],
        });
        ensure_fields(&api.get(&format!("{CONFIG}/versions"))?, history)?;
        ensure!(api.command("config history G/a")?.contains("canary started"));
        let entries = ["formal", "gray", "gray", "formal"].map(|kind| json!({"publishType": kind}));
        let page = nacos.expect(200, &format!("GET /nacos/v1/cs/history?search=accurate&{NAME}"), "")?;
        ensure_fields(&page, json!({"pageItems": entries}))?;

        undo(&api, &change)?;
        ensure_stored(&nacos, json!({"content": "old", "encryptedDataKey": "old-key"}))?;
        ensure_fields(&api.get(CONFIG)?, json!({"canary": null}))
    });
}

#[tier(basic)]
fn a_promotion_is_rejected_if_the_canary_or_the_config_has_changed() {
    run_scenario("config-promote-conflict", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        let promote = format!("PATCH /v1/{CONFIG}/rollout");
        publish(&nacos, "content=stable")?;
        api.expect(404, &promote, json!({"action": "promote"}))?;

        publish(&nacos, "content=first&betaIps=10.1.0.1")?;
        let reviewed = api.get("rollouts")?;
        ensure_fields(
            &reviewed,
            json!({"rollouts": [{"state": "running", "audience": {"addresses": ["10.1.0.1"]}}]}),
        )?;
        publish(&nacos, "content=second&betaIps=10.1.0.1")?;
        api.expect(
            409,
            &promote,
            json!({"action": "promote", "id": reviewed["rollouts"][0]["id"]}),
        )?;

        publish(&nacos, "content=hotfix&desc=later")?;
        api.expect(409, &promote, json!({"action": "promote"}))?;
        api.expect(200, &promote, json!({"action": "promote", "if_match": "*"}))?;
        ensure_stored(&nacos, json!({"content": "second", "desc": "later"}))
    });
}

#[tier(basic)]
fn publishing_the_ciphertext_of_the_canary_keeps_its_data_key() {
    run_scenario("config-canary-ciphertext", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        for (content, data_key) in [("new", "new-key"), ("old", "old-key"), ("plain", "")] {
            publish(&nacos, "content=old&encryptedDataKey=old-key")?;
            publish(&nacos, "content=new&encryptedDataKey=new-key&betaIps=10.1.0.1")?;
            api.expect(200, &format!("PUT /v1/{CONFIG}?if_match=*"), content)?;
            ensure_stored(&nacos, json!({"content": content, "encryptedDataKey": data_key}))?;
        }
        Ok(())
    });
}

type Deletion<'a> = &'a dyn Fn() -> Result<()>;

#[tier(basic)]
fn a_deletion_through_any_protocol_ends_the_canary_releases() {
    run_scenario("config-delete-canary", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = AdminClient::new(ports.http);
        let nacos = AdminClient::new(ports.nacos);
        let through_nacos = || {
            nacos
                .expect(200, &format!("DELETE /nacos/v1/cs/configs?{NAME}"), "")
                .map(drop)
        };
        let through_api = || api.expect(200, &format!("DELETE /v1/{CONFIG}"), "").map(drop);
        let through_zookeeper = || {
            let mut session = RawClient::connect(ports.zookeeper, 30_000)?;
            ensure!(session.call(&requests::delete("/dubbo/config/G/a"))?.is_ok());
            Ok(())
        };
        let through_transaction = || {
            let path = "/dubbo/config/G/a";
            let steps = (
                requests::delete(path),
                requests::create(path, b"new", NodeMode::Persistent),
            );
            let (ClientRequest::Delete(delete), ClientRequest::Create(create)) = steps else {
                bail!("unexpected requests");
            };
            let multi = ClientRequest::Multi(vec![MultiOp::Delete(delete), MultiOp::Create(create)]);
            ensure!(RawClient::connect(ports.zookeeper, 30_000)?.call(&multi)?.is_ok());
            Ok(())
        };
        let cases: [(&str, bool, Deletion<'_>); 6] = [
            ("Nacos", true, &through_nacos),
            ("the API", true, &through_api),
            ("ZooKeeper", true, &through_zookeeper),
            ("a transaction that creates it again", true, &through_transaction),
            ("Nacos, with releases alone", false, &through_nacos),
            ("the API, with releases alone", false, &through_api),
        ];
        for (name, has_content, delete) in cases {
            if has_content {
                publish(&nacos, "content=stable")?;
            }
            publish(&nacos, "content=canary&betaIps=127.0.0.1")?;
            publish(&nacos, "content=tagged&tag=blue")?;

            delete()?;

            publish(&nacos, "content=again")?;
            let content = nacos.expect(200, &format!("GET /nacos/v1/cs/configs?{NAME}"), "")?;
            ensure!(content == "again", "{name}: {content}");
            nacos.expect(404, &format!("GET /nacos/v1/cs/configs?{NAME}&tag=blue"), "")?;
            through_nacos()?;
        }
        Ok(())
    });
}
