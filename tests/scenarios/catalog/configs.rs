//! Configurations that several protocols write and read.

use anyhow::{Result, ensure};
use orana_api::changes::ListAudit;
use orana_api::configs::{ConfigName, GetConfig, ListVersions, PutConfig};
use orana_tests::clients::admin_client::ensure_fields;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TreeClient, run_scenario, tier};
use orana_wire::zookeeper::{Acl, ClientRequest, ErrorCode};
use serde_json::json;

/// The permission bit of ZooKeeper.
const READ: i32 = 1;

fn with_server(name: &str, test: impl FnOnce(&ProtocolClients) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        test(&ProtocolClients::new(cluster.ports[0])?)
    });
}

/// Returns the status.
fn publish(clients: &ProtocolClients, headers: &str, group: &str, key: &str, text: &str) -> Result<u16> {
    let fields = [("group", group), ("dataId", key), ("content", text)];
    Ok(clients.try_nacos("POST cs/configs", headers, &fields)?.0)
}

fn read_through_nacos(clients: &ProtocolClients, group: &str, key: &str) -> Result<String> {
    let (status, text) = clients.try_nacos("GET cs/configs", "", &[("group", group), ("dataId", key)])?;
    ensure!(status == 200, "{status} {text}");
    Ok(text)
}

fn read_through_api(clients: &ProtocolClients, group: &str, key: &str) -> Result<String> {
    Ok(clients
        .operate(&GetConfig {
            config: ConfigName::new("public", group, key),
        })?
        .content
        .display()
        .into_owned())
}

/// Creates a configuration that all can read, and none can write.
fn create_read_only(clients: &ProtocolClients, group: &str, key: &str, text: &str) -> Result<()> {
    TreeClient::new(format!("{HOST}:{}", clients.ports.zookeeper))?.put(&format!("/dubbo/config/{group}"), "")?;
    let path = format!("/dubbo/config/{group}/{key}");
    let mut record = requests::create_record(&path, text.as_bytes(), NodeMode::Persistent);
    record.acl = Some(vec![Acl::new(READ, "world", "anyone")]);
    let mut session = RawClient::connect(clients.ports.zookeeper, 20_000)?;
    ensure!(session.call(&ClientRequest::Create(record))?.is_ok());
    Ok(session.close()?)
}

#[tier(basic)]
fn nacos_and_the_api_have_one_config_and_one_history() {
    with_server("one-history", |clients| {
        ensure!(publish(clients, "", "G", "a___b", "first")? == 200);
        ensure!(
            read_through_api(clients, "G", "a___b")? == "first" && read_through_api(clients, "G", "a$b")? == "first"
        );
        let config = ConfigName::new("public", "G", "a___b");
        clients.operate(&PutConfig {
            config: config.clone(),
            content: "second".into(),
            if_match: Some("*".to_owned()),
            ..PutConfig::default()
        })?;

        ensure!(read_through_nacos(clients, "G", "a___b")? == "second");
        let history = clients.nacos(
            "GET cs/history",
            &[("search", "accurate"), ("group", "G"), ("dataId", "a___b")],
        )?;
        ensure_fields(&history, json!({"totalCount": 2}))?;
        ensure!(
            clients
                .operate(&ListVersions {
                    config,
                    ..ListVersions::default()
                })?
                .versions
                .len()
                == 2
        );
        Ok(())
    });
}

#[tier(basic)]
fn a_text_that_looks_like_dubbo_metadata_never_hides_a_config() {
    with_server("no-shadow", |clients| {
        // Dubbo's revisions are hexadecimal, as the second group is.
        for group in ["G", "beef"] {
            create_read_only(clients, group, "bank.yaml", "limit: 1")?;
            ensure!(publish(clients, "", group, "open.yaml", "limit: 1")? == 200);
            for more in ["", r#","services":{}"#] {
                let document = |key: &str| format!(r#"{{"app":"{key}","revision":"{group}"{more}}}"#);
                ensure!(publish(clients, "", group, "bank.yaml", &document("bank.yaml"))? == 403);
                ensure!(read_through_nacos(clients, group, "bank.yaml")? == "limit: 1");

                let text = document("open.yaml");
                ensure!(publish(clients, "", group, "open.yaml", &text)? == 200);
                ensure!(
                    read_through_nacos(clients, group, "open.yaml")? == text
                        && read_through_api(clients, group, "open.yaml")? == text
                );
            }
            let node = format!("/dubbo/metadata/bank.yaml/{group}");
            let document = json!({"app": "bank.yaml", "revision": group, "services": {}});
            clients.http(&format!("PUT /v1/documents{node}"), &document.to_string())?;
            ensure!(read_through_nacos(clients, group, "bank.yaml")? == "limit: 1");
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_beta_release_is_checked_and_audited_like_any_other_write() {
    with_server("beta-permissions", |clients| {
        let beta = format!("betaIps: {HOST}\r\n");
        create_read_only(clients, "G", "bank.yaml", "limit: 1")?;
        ensure!(publish(clients, &beta, "G", "bank.yaml", "limit: 2")? == 403);
        ensure!(read_through_nacos(clients, "G", "bank.yaml")? == "limit: 1");

        ensure!(publish(clients, "", "G", "open.yaml", "limit: 1")? == 200);
        ensure!(publish(clients, &beta, "G", "open.yaml", "limit: 2")? == 200);
        ensure!(read_through_nacos(clients, "G", "open.yaml")? == "limit: 2");
        let audit = clients.operate(&ListAudit::default())?.entries;
        ensure!(
            audit
                .iter()
                .any(|entry| entry.action == "start rollout" && entry.subject.contains("open.yaml")),
            "{audit:?}"
        );
        Ok(())
    });
}

#[tier(basic)]
fn a_zookeeper_client_gets_an_error_for_a_large_text_and_keeps_its_connection() {
    with_server("large-text", |clients| {
        ensure!(publish(clients, "", "G", "large", &"x".repeat(1_500_000))? == 200);
        let mut session = RawClient::connect(clients.ports.zookeeper, 20_000)?;
        let reply = session.call(&requests::get_data("/dubbo/config/G/large"))?;
        ensure!(
            reply.header.err == ErrorCode::MarshallingError.as_i32(),
            "{:?}",
            reply.header
        );
        ensure!(session.call(&requests::exists("/dubbo/config/G/large"))?.is_ok());
        Ok(())
    });
}
