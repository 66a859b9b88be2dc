//! The ways in which an account might take more than its share of a nearly full state.

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;

use super::client::{PermissionsClient, create_node};
use super::fixture::{LONG_SESSIONS, PermissionsFixture, REMOTE, TIMEOUT};

const SMALL_STATE: (&str, &str) = ("max-state-bytes", "1MiB");

/// Creates znodes below `/hog` until not even a small one fits.
fn fill(session: &mut RawClient) -> Result<()> {
    create_node(session, "/hog", "")?;
    for bytes in [20_000, 100] {
        let data = vec![0; bytes];
        for number in 0.. {
            let path = format!("/hog/{bytes}-{number}");
            if !session
                .call(&requests::create(&path, &data, NodeMode::Persistent))?
                .is_ok()
            {
                break;
            }
        }
    }
    Ok(())
}

fn ensure_room_for_another_team(fixture: &PermissionsFixture) -> Result<()> {
    let prod = fixture.add_user("prod", "client", "namespace:prod")?;
    let publication = "POST /nacos/v1/cs/configs?tenant=prod&group=g&dataId=a&content=b";
    prod.http(prod.ports.nacos).expect(200, publication, "").map(drop)
}

/// Reads an account's balance from the rejection of a write that exceeds its share.
fn charged_bytes(account: &PermissionsClient) -> Result<u64> {
    let publication = format!("POST /nacos/v1/cs/configs?group=g&dataId=more&content={:02000}", 0);
    let (_, response) = account.http(account.ports.nacos).request(&publication, "")?;
    let response = response.to_string();
    let bytes = response
        .split_once("has added ")
        .and_then(|(_, rest)| rest.split_once(' '));
    Ok(bytes.with_context(|| format!("no balance in {response}"))?.0.parse()?)
}

#[tier(basic)]
fn simultaneous_bursts_at_all_members_get_only_one_share() {
    const WRITES: usize = 40;
    run_scenario("full-state-bursts", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[SMALL_STATE, LONG_SESSIONS])?;
        let members = cluster.ports.clone();
        let fixture = PermissionsFixture::set_up(cluster, members[0])?;
        create_node(
            &mut fixture.add_user("hog", "client", "path:/hog")?.zookeeper()?,
            "/hog",
            "",
        )?;
        let mut sessions = Vec::new();
        for (member, ports) in members.into_iter().enumerate() {
            let mut session = eventually(TIMEOUT, || PermissionsClient::user(ports, "hog").zookeeper())?;
            for number in 0..WRITES {
                let path = format!("/hog/{member}-{number}");
                session.queue(&requests::create(&path, &[0; 20_000], NodeMode::Ephemeral));
            }
            sessions.push(session);
        }

        std::thread::scope(|scope| {
            let burst = |session: &mut RawClient| {
                session.flush()?;
                (0..WRITES).try_for_each(|_| session.receive(TIMEOUT).map(drop))
            };
            let bursts = Vec::from_iter(sessions.iter_mut().map(|session| scope.spawn(move || burst(session))));
            bursts.into_iter().try_for_each(|burst| burst.join().expect("no panic"))
        })?;

        ensure_room_for_another_team(&fixture)
    });
}

#[tier(basic)]
fn closing_sessions_earns_an_account_no_room() {
    run_scenario("full-state-sessions", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[SMALL_STATE])?;
        let hog = fixture.add_user("hog", "client", "path:/hog")?;
        let mut session = hog.zookeeper()?;
        fill(&mut session)?;

        for _ in 0..20 {
            hog.zookeeper()?.close()?;
        }

        let write = requests::create("/hog/more", &[0; 500], NodeMode::Persistent);
        ensure!(!session.call(&write)?.is_ok(), "the account has gained room");
        Ok(())
    });
}

#[tier(basic)]
fn rejected_changes_of_health_checks_leave_room_for_the_others() {
    run_scenario("full-state-checks", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[&REMOTE[..], &[SMALL_STATE]].concat())?;
        let hog = fixture.add_user("hog", "operator", "")?;
        let nacos = hog.http(hog.ports.nacos);
        let service = format!("serviceName={}", "s".repeat(200));
        nacos.expect(200, &format!("POST /nacos/v1/ns/service?{service}"), "")?;
        let mut session = hog.zookeeper()?;
        fill(&mut session)?;

        let checker = percent::encode(r#"{"type": "TCP"}"#);
        let check = format!("checkPort=1&useInstancePort4Check=true&healthChecker={checker}");
        for number in 0..300 {
            let line = format!("PUT /nacos/v1/ns/cluster?{service}&clusterName=c{number}&{check}");
            let (_, response) = nacos.request(&line, "")?;
            ensure!(response.to_string().contains("write rejected"), "{response}");
        }

        ensure_room_for_another_team(&fixture)
    });
}

#[tier(basic)]
fn the_author_of_a_rollout_pays_for_its_checks() {
    const HOSTS: usize = 20;
    run_scenario("full-state-rollouts", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[SMALL_STATE, LONG_SESSIONS])?;
        let hog = fixture.add_user("hog", "operator", "")?;
        let listen = |host: usize| {
            let query = format!("topics=document:/dubbo/config/G/a&address=127.0.58.{host}&application=mailer");
            let mut stream = hog.stream(&format!("/v1/events?{query}"))?;
            stream.find(|line| line.starts_with("id:")).context("an event")?;
            anyhow::Ok(stream)
        };
        let publication = "POST /nacos/v1/cs/configs?group=G&dataId=a&content=1";
        hog.http(hog.ports.nacos).expect(200, publication, "")?;
        let _first = (listen(1)?, listen(2)?);
        let request = json!({"content": "2", "if_match": "*", "policy": {"time_only": true, "bake": "1h"}});
        let (_, started) = hog.api().request("POST /v1/configs/public/G/a/rollout", request)?;
        ensure!(started["rollout"].is_object(), "{started}");
        let mut session = hog.zookeeper()?;
        fill(&mut session)?;
        let before = charged_bytes(&hog)?;

        let _others = (3..=HOSTS).map(listen).collect::<Result<Vec<_>>>()?;

        // The checks are recorded although the account has no room left for data.
        eventually(TIMEOUT, || {
            let rollout = hog.api().get("configs/public/G/a/rollout")?;
            ensure!(
                rollout["instances"].as_array().map(Vec::len) == Some(HOSTS),
                "{rollout}"
            );
            Ok(())
        })?;
        let after = charged_bytes(&hog)?;
        ensure!(after > before + 500, "charged {before} bytes before, and {after} now");
        Ok(())
    });
}
