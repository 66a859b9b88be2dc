//! The audit log has the events that concern security, and can be followed.

use anyhow::{Context, ensure};
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use serde_json::Value;

use super::client::{PermissionsClient, create_node, set_list, stranger_only};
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
