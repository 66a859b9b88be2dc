//! Dubbo's metadata revisions behave alike in every namespace, and operators can prune them.

use anyhow::{Context, Result, ensure};
use orana_api::encode_segment;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;

const NAMESPACES: [&str; 2] = ["public", "dev"];

fn config_path(namespace: &str, revision: &str) -> String {
    format!("/nacos/v1/cs/configs?tenant={namespace}&group={revision}&dataId=shop")
}

fn publish(api: &AdminClient, namespace: &str, revision: &str) -> Result<()> {
    let document = json!({"app": "shop", "revision": revision, "services": {}}).to_string();
    let line = format!(
        "POST {}&content={}",
        config_path(namespace, revision),
        encode_segment(&document)
    );
    api.expect(200, &line, "").map(drop)
}

/// Publishes the revisions `a1` to `a4` of `shop`, of which an instance uses `a2`, and an ordinary config in `db`.
fn fill(api: &AdminClient, namespace: &str) -> Result<()> {
    for revision in ["a1", "a2", "a3", "a4"] {
        publish(api, namespace, revision)?;
    }
    api.expect(200, &format!("POST {}&content=a", config_path(namespace, "db")), "")?;
    let metadata = encode_segment(r#"{"dubbo.metadata.revision":"a2"}"#);
    let instance =
        format!("namespaceId={namespace}&serviceName=shop&ip=10.0.0.1&port=1&ephemeral=false&metadata={metadata}");
    api.expect(200, &format!("POST /nacos/v1/ns/instance?{instance}"), "")
        .map(drop)
}

fn in_each_namespace(name: &str, test: impl Fn(&AdminClient, &str) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        for namespace in NAMESPACES {
            fill(&api, namespace)?;
            test(&api, namespace).context(namespace)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn revisions_are_neither_listed_nor_audited() {
    in_each_namespace("revisions-hidden", |api, namespace| {
        let list = api.get(&format!("configs?namespace={namespace}&details=true"))?;
        ensure!(
            list["total"] == 1 && list["details"]["groups"] == json!(["db"]),
            "{list}"
        );
        let audit = || api.get(&format!("audit?namespace={namespace}&q=shop"));
        let entries = audit()?;
        ensure!(!entries.to_string().contains("\"a1\""), "{entries}");
        let history = api.get(&format!("configs/{namespace}/a1/shop/versions"))?;
        ensure!(history["versions"] == json!([]), "{history}");
        let search = format!("GET /nacos/v1/cs/configs?search=accurate&tenant={namespace}&pageNo=1&pageSize=9");
        ensure_fields(&api.expect(200, &search, "")?, json!({"totalCount": 5}))?;

        // A client cannot use the form of a revision to replace a config unnoticed.
        publish(api, namespace, "db")?;
        let history = api.get(&format!("configs/{namespace}/db/shop/versions"))?;
        ensure!(history["versions"][1].is_object() && audit()? != entries, "{history}");
        Ok(())
    });
}

#[tier(basic)]
fn pruning_keeps_the_used_the_recent_and_the_newest_revision() {
    in_each_namespace("revisions-prune", |api, namespace| {
        let prune = |flags: &str| api.command(&format!("config prune -n {namespace} {flags}"));
        ensure!(prune("--yes")?.contains("deleted 0"));
        ensure!(prune("--older-than 0s --dry-run")?.starts_with("a1/shop\na3/shop\nwould delete 2"));
        ensure!(prune("--older-than 0s --yes")?.contains("deleted 2"));
        for (revision, status) in [("a1", 404), ("a2", 200), ("a3", 404), ("a4", 200), ("db", 200)] {
            api.expect(status, &format!("GET {}", config_path(namespace, revision)), "")?;
        }
        ensure_fields(
            &api.get(&format!("configs?namespace={namespace}&deleted=true"))?,
            json!({"total": 0}),
        )
    });
}

#[tier(basic)]
fn a_revision_is_in_use_even_if_its_instances_are_in_another_namespace() {
    run_scenario("revisions-elsewhere", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        fill(&api, "dev")?;
        for revision in ["a1", "a2", "a3"] {
            publish(&api, "public", revision)?;
        }

        let pruned = api.command("config prune -n public --older-than 0s --dry-run")?;
        ensure!(pruned.starts_with("a1/shop\nwould delete 1"), "{pruned}");
        ensure!(api.command("config delete public/a2/shop").is_err());
        Ok(())
    });
}

#[tier(basic)]
fn deleting_a_revision_that_is_in_use_needs_confirmation() {
    in_each_namespace("revisions-in-use", |api, namespace| {
        api.command(&format!("config delete {namespace}/a1/shop"))?;
        let refusal = api.command(&format!("config delete {namespace}/a2/shop")).err();
        let refusal = refusal.context("a question")?.to_string();
        ensure!(refusal.contains("use the metadata revision `a2`"), "{refusal}");
        api.command(&format!("config delete {namespace}/a2/shop --yes"))
            .map(drop)
    });
}

#[tier(basic)]
fn an_operator_prunes_only_within_its_scopes() {
    run_scenario("revisions-scopes", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let root = AdminClient::new(cluster.ports[0].http).set_up(&cluster.members.server(0).data())?;
        fill(&root, "dev")?;
        let prune = json!({"namespace": "dev", "unused_revisions_older_than": "0s", "dry_run": true});
        for (name, scope, status, count) in [
            ("other", "namespace:test", 403, 0),
            ("cart", "service:cart", 200, 0),
            // This account does not see the instance that uses `a2`.
            ("configs", "path:/dubbo/config/*", 200, 2),
        ] {
            let account = json!({"name": name, "role": "operator", "scopes": [scope]});
            let team = root.with_bearer(&root.expect(201, "POST /v1/service-accounts", account)?["token"]);
            let change = team.expect(status, "POST /v1/configs/delete", &prune)?;
            ensure!(
                change["writes"].as_array().map_or(0, Vec::len) == count,
                "{name}: {change}"
            );
        }
        Ok(())
    });
}
