//! Clients learn the members of a cluster from `/zookeeper/config`. When the only server that they were told
//! is lost, they continue their session at another member. A superuser changes the members with ZooKeeper's
//! own client.

use std::{thread, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use orana_core::ServiceUrl;
use orana_discovery::Registry;
use orana_tests::clients::{raw_client::RawClient, requests};
use orana_tests::servers::health;
use orana_tests::{
    InteropProcess, JavaProgram, ServerProduct, TestCluster, TestScenario, run_scenario, scenario::eventually, tier,
};
use orana_wire::zookeeper::{OpCode, ServerReply};

const TICK: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(30);
/// Time in which a client reads the members after it has connected.
const READING_TIME: Duration = Duration::from_secs(2);
const SERVICE: &str = "com.example.members.Greeter";

/// `super:test`
const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// Starts three members, and then restarts one after the other with an address for clients.
fn start_cluster(scenario: &TestScenario) -> Result<TestCluster> {
    let mut cluster = TestCluster::start(scenario, ServerProduct::Orana, 3, TICK)?;
    for number in 0..3 {
        let text = config_text(&cluster, number)?;
        ensure!(text.is_empty(), "without all addresses, clients are told `{text}`");
        let address = cluster.addresses()[number].clone();
        let server = cluster.server(number);
        server.change_setting("client-address", &address);
        server.change_setting("reconfig", "true");
        server.change_setting("super-digest", SUPER_DIGEST);
        cluster.terminate(number)?;
        cluster.restart(&[number])?;
    }
    for number in 0..3 {
        eventually(TIMEOUT, || {
            let text = config_text(&cluster, number)?;
            let is_listed = |address: &String| text.contains(&format!(":participant;{address}\n"));
            ensure!(
                cluster.addresses().iter().all(is_listed),
                "member {number} lists `{text}`"
            );
            Ok(())
        })?;
    }
    Ok(cluster)
}

/// What a member tells its clients about the members.
fn config_text(cluster: &TestCluster, number: usize) -> Result<String> {
    let mut client = RawClient::connect(cluster.ports()[number].number, 5_000)?;
    let reply = client.call(&requests::get_data("/zookeeper/config"))?;
    let text = match reply.reply(OpCode::GetData)? {
        ServerReply::Data(Some(data), _) => String::from_utf8(data.to_vec())?,
        other => bail!("{other:?}"),
    };
    client.close()?;
    Ok(text)
}

#[tier(interop)]
fn curator_continues_at_a_member_that_it_was_not_told() {
    let program = JavaProgram {
        project: "curator5",
        main: "orana.curator5.EnsembleClient",
        with_sources_of: &["stage"],
    };
    run_scenario("cluster-members-curator", 1, |scenario| {
        let mut cluster = start_cluster(scenario)?;
        let addresses = cluster.addresses();
        let mut client = scenario.start_program(&program, "curator", &[addresses[0].clone()])?;
        let session = client.wait_for("connected ", TIMEOUT)?;
        eventually(TIMEOUT, || {
            let known = client.request("servers", "servers ", TIMEOUT)?;
            ensure!(
                addresses.iter().all(|address| known.contains(address.as_str())),
                "it knows {known}"
            );
            Ok(())
        })?;
        cluster.kill(&[0])?;
        let continued = client.request("write /moved", "written ", TIMEOUT)?;
        ensure!(continued == session, "session {session} has become {continued}");
        change_members(&mut cluster, &mut client)?;
        for number in cluster.running() {
            health::ensure_healthy(cluster.server(number))?;
        }
        client.stop(TIMEOUT).map(drop)
    });
}

/// Removes the lost first member with `reconfig`, and adds it again.
fn change_members(cluster: &mut TestCluster, client: &mut InteropProcess) -> Result<()> {
    let asked = cluster.addresses()[1].clone();
    let mut reconfigure = |password: &str, joining: &str, leaving: &str| {
        let request = format!("reconfig {asked} {password} {joining} {leaving}");
        client.request(&request, "answer ", TIMEOUT)
    };
    let text = config_text(cluster, 1)?;
    let lost = text.lines().find(|line| line.ends_with(&cluster.addresses()[0]));
    let lost = lost.context("the lost member is not listed")?;
    let id = lost.strip_prefix("server.").and_then(|line| line.split('=').next());
    let id = id.context("a line without an id")?;

    let rejected = reconfigure("wrong", "-", id)?;
    ensure!(rejected == "refused -102", "another user got `{rejected}`");
    let rejected = reconfigure("test", lost, "-")?;
    ensure!(
        !rejected.starts_with("refused"),
        "a member that is listed already: `{rejected}`"
    );
    let unknown = "server.9=127.0.0.1:1:2:participant;3";
    let rejected = reconfigure("test", unknown, "-")?;
    ensure!(rejected == "refused -13", "a server that does not run: `{rejected}`");

    let members = reconfigure("test", "-", id)?;
    ensure!(
        members.matches("server.").count() == 2 && !members.contains(lost) && members.contains(" version="),
        "after the removal: `{members}`"
    );
    // It has lost its data, so it asks to join as a new member.
    std::fs::remove_dir_all(cluster.server(0).data())?;
    cluster.restart(&[0])?;
    let members = reconfigure("test", lost, "-")?;
    ensure!(
        members.matches(":participant;").count() == 3,
        "after the return: `{members}`"
    );
    Ok(())
}

#[tier(interop)]
fn an_application_continues_at_a_member_that_it_was_not_told() {
    run_scenario("cluster-members-sdk", 0, |scenario| {
        let mut cluster = start_cluster(scenario)?;
        let runtime = tokio::runtime::Runtime::new()?;
        let _context = runtime.enter();
        let notified = cluster.addresses()[0].clone();
        let connect = |parameters: &str| -> Result<Registry> {
            let url = format!("zookeeper://{notified}?session=10000{parameters}");
            Ok(Registry::builder(&ServiceUrl::parse(&url)?).build()?)
        };
        let registry = connect("")?;
        let unaware = connect("&zookeeper.ensemble.tracker=false")?;
        let _first = runtime.block_on(registry.register(&provider(1)?))?;
        let _other = runtime.block_on(unaware.register(&provider(2)?))?;
        let session = eventually(TIMEOUT, || {
            owner(&cluster, 1, &provider(1)?)?.context("the registration is missing")
        })?;
        thread::sleep(READING_TIME);
        cluster.kill(&[0])?;
        let _second = registry.register_in_background(&provider(3)?)?;
        let _third = unaware.register_in_background(&provider(4)?)?;
        eventually(TIMEOUT, || {
            let owner = owner(&cluster, 1, &provider(3)?)?.context("nothing is registered")?;
            ensure!(owner == session, "session {session:x} has become {owner:x}");
            Ok(())
        })?;
        ensure!(
            owner(&cluster, 1, &provider(1)?)? == Some(session),
            "the first registration has moved"
        );
        ensure!(
            owner(&cluster, 1, &provider(4)?)?.is_none(),
            "a client moved that does not follow the members"
        );
        // A closed registry leaves nothing behind.
        runtime.block_on(registry.close());
        eventually(TIMEOUT, || {
            ensure!(
                owner(&cluster, 1, &provider(1)?)?.is_none(),
                "the session was not closed"
            );
            Ok(())
        })
    });
}

fn provider(port: u16) -> Result<ServiceUrl> {
    Ok(ServiceUrl::parse(&format!("dubbo://127.0.0.1:{port}/{SERVICE}"))?)
}

/// The session that owns the registration of this URL, as member `number` sees it.
fn owner(cluster: &TestCluster, number: usize, url: &ServiceUrl) -> Result<Option<i64>> {
    let mut client = RawClient::connect(cluster.ports()[number].number, 5_000)?;
    let directory = format!("/dubbo/{SERVICE}/providers");
    let reply = client.call(&requests::get_children(&directory))?;
    let names: Vec<String> = match reply.reply(OpCode::GetChildren2) {
        Ok(ServerReply::ChildrenStat(names, _)) if reply.is_ok() => names.iter().map(ToString::to_string).collect(),
        _ => Vec::new(),
    };
    let port = format!("127.0.0.1%3A{}%2F", url.port().unwrap_or_default());
    let mut found = None;
    if let Some(name) = names.iter().find(|name| name.contains(&port)) {
        let reply = client.call(&requests::exists(&format!("{directory}/{name}")))?;
        if let ServerReply::Stat(stat) = reply.reply(OpCode::Exists)? {
            found = Some(stat.ephemeral_owner);
        }
    }
    client.close()?;
    Ok(found)
}
