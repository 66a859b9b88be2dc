//! The audit log has the events that concern security, and can be followed.

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::ClientRequest;
use serde_json::Value;

use super::client::{PermissionsClient, create_node, create_parents, create_with_list, set_list, stranger_only};
use super::fixture::{PermissionsFixture, REMOTE, TIMEOUT};

fn parse_entry(line: String) -> Option<Value> {
    serde_json::from_str(&line).ok()
}

#[tier(basic)]
fn logins_backups_and_acls_are_audited_and_streamed() {
    run_scenario("permissions-audit", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let ann = fixture.add_user("ann", "client", "")?;
        let mut stream = fixture.root.stream("/v1/audit/stream")?;
        ensure!(stream.next().context("a status")?.contains("200"));
        for _ in 0..20 {
            ann.http(fixture.ports.eureka).expect(200, "GET /eureka/apps", "")?;
        }
        ann.grpc()?;
        ann.api().get("services")?;
        let mut session = ann.zookeeper()?;
        ensure!(
            PermissionsClient::with_password(fixture.ports, "ann", "a guess")
                .zookeeper()
                .is_err()
        );
        create_node(&mut session, "/own", "")?;
        ensure!(session.call(&set_list("/own", stranger_only()))?.is_ok());
        fixture.root.api().expect(200, "GET /v1/backup", "")?;

        let is_of_test = |entry: &Value| entry["subject"] != "root";
        let entries: Vec<_> = stream.filter_map(parse_entry).filter(is_of_test).take(7).collect();
        let fields = ["action", "protocol", "user"];
        let describe = |entry: &Value| fields.map(|field| entry[field].as_str().unwrap_or("-")).join(", ");
        let found: Vec<_> = entries.iter().map(describe).collect();
        let expected = [
            "log in, eureka, ann",
            "log in, nacos, ann",
            "log in, http, ann",
            "log in, zookeeper, ann",
            "log in, zookeeper, -",
            "set ACL, zookeeper, ann",
            "back up, http, root",
        ];
        ensure!(found == expected, "{found:#?}");
        ensure!(entries[4]["result"] == "rejected" && entries[5]["reason"] == "digest:stranger:rwcda");
        ensure!(entries[0]["event"]["logged_in"]["account"] == "ann");
        ensure!(entries[4]["event"]["login_failed"]["account"] == "ann");
        ensure!(entries[5]["event"]["acl_set"]["path"] == "/own");

        let rest = fixture
            .root
            .stream(&format!("/v1/audit/stream?after={}", entries[5]["revision"]))?;
        ensure!(rest.filter_map(parse_entry).next().as_ref() == entries.last());
        eventually(TIMEOUT, || {
            fixture.root.api().get("audit?q=back")?["entries"]
                .get(0)
                .cloned()
                .context("no entry")
        })?;
        Ok(())
    });
}

/// The entries about rule URLs and mappings that `client` sees, the oldest one first.
fn routing_entries(client: &PermissionsClient) -> Result<Vec<String>> {
    let log = client.api().get("audit")?;
    let entries = log["entries"].as_array().context("no entries")?.iter().rev();
    let fields = ["user", "protocol", "action", "subject"];
    let describe = |entry: &Value| fields.map(|field| entry[field].as_str().unwrap_or("-")).join(", ");
    let routing = entries.filter(|entry| entry["event"]["routing_changed"].is_object());
    Ok(routing.map(describe).collect())
}

#[tier(basic)]
fn rule_urls_and_mappings_are_audited_for_those_who_may_read_them() {
    run_scenario("permissions-audit-routing", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let ann = fixture.add_user("ann", "operator", "")?;
        let rule = "override://0.0.0.0/a.B?category=configurators&timeout=1";
        let path = format!("/dubbo/a.B/configurators/{}", percent::encode(rule));
        let mut session = ann.zookeeper()?;
        create_parents(&mut session, &path)?;
        ensure!(
            session
                .call(&requests::create(&path, b"", NodeMode::Ephemeral))?
                .is_ok()
        );
        ensure!(session.call(&ClientRequest::CloseSession)?.is_ok());

        let nacos = ann.http(fixture.ports.nacos);
        for _ in 0..3 {
            nacos.expect(
                200,
                "POST /nacos/v1/cs/configs?group=mapping&dataId=a.C&content=shop",
                "",
            )?;
        }
        let instance = "/nacos/v1/ns/instance?serviceName=routers:a.C::&ip=10.0.0.1&port=1&ephemeral=false";
        for method in ["POST", "POST", "DELETE"] {
            nacos.expect(200, &format!("{method} {instance}"), "")?;
        }
        let secret = create_with_list(&path, NodeMode::Persistent, stranger_only());
        ensure!(ann.zookeeper()?.call(&secret)?.is_ok());

        let all = routing_entries(&fixture.root)?;
        let expected = [
            format!("ann, zookeeper, add rule URL, {rule} of a.B"),
            format!("ann, zookeeper, remove rule URL, {rule} of a.B"),
            "ann, nacos, add mapping, shop of a.C".to_owned(),
            "ann, nacos, add rule URL, 10.0.0.1".to_owned(),
            "ann, nacos, remove rule URL, 10.0.0.1".to_owned(),
            format!("ann, zookeeper, add rule URL, {rule} of a.B"),
        ];
        let is_expected = all.iter().zip(&expected).all(|(entry, start)| entry.starts_with(start));
        ensure!(is_expected && all.len() == expected.len(), "{all:#?}");
        ensure!(routing_entries(&fixture.add_user("vic", "viewer", "")?)? == all[..5]);
        ensure!(routing_entries(&fixture.add_user("bea", "viewer", "a.B")?)? == all[..2]);
        Ok(())
    });
}
