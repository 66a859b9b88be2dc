//! Imports from a running ZooKeeper keep counters, versions and times. In tier 1, Orana is the source.

use anyhow::{Result, bail, ensure};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::host::process::LogFile;
use orana_tests::scenario::eventually;
use orana_tests::{InteropProcess, ServerProduct, ServerSetup, TestScenario, TestServer, Tier, run_scenario, tier};
use orana_wire::zookeeper::request::{CreateRequest, SetAclRequest};
use orana_wire::zookeeper::{Acl, ClientRequest, OpCode, ServerReply, Stat};

use super::{CHANGE_TIMEOUT, MigrationServer};

const SESSION_TIMEOUT_MS: i32 = 40_000;
/// More children than the import copies in one batch.
const WIDE: usize = 700;
const CONTAINER_FLAG: i32 = 4;

/// A session with one of the two servers.
struct TreeSession(RawClient);

impl TreeSession {
    fn open(server: &TestServer) -> Result<TreeSession> {
        Ok(TreeSession(RawClient::connect(server.port(), SESSION_TIMEOUT_MS)?))
    }

    fn write(&mut self, request: &ClientRequest<'_>) -> Result<()> {
        let reply = self.0.call(request)?;
        ensure!(reply.is_ok(), "{request:?}: {:?}", reply.header);
        Ok(())
    }

    /// Returns the path of the node.
    fn create(&mut self, path: &str, mode: NodeMode) -> Result<String> {
        let reply = self.0.call(&requests::create(path, b"data", mode))?;
        ensure!(reply.is_ok(), "{path}: {:?}", reply.header);
        match reply.reply(OpCode::Create)? {
            ServerReply::Path(Some(path)) => Ok(path.into_owned()),
            other => bail!("{other:?}"),
        }
    }

    fn next_worker(&mut self) -> Result<String> {
        self.create("/workers/worker-", NodeMode::PersistentSequential)
    }

    /// Data and stat of a node, without the zxids.
    fn read(&mut self, path: &str) -> Result<(Option<Vec<u8>>, Stat)> {
        let reply = self.0.call(&requests::get_data(path))?;
        ensure!(reply.is_ok(), "{path}: {:?}", reply.header);
        let ServerReply::Data(data, stat) = reply.reply(OpCode::GetData)? else {
            bail!("{path} has no stat");
        };
        let stat = Stat {
            czxid: 0,
            mzxid: 0,
            pzxid: 0,
            ..stat
        };
        Ok((data.map(<[u8]>::to_vec), stat))
    }

    fn ensure_equal(&mut self, other: &mut TreeSession, paths: &[&str]) -> Result<()> {
        for path in paths {
            let original = self.read(path)?;
            let copy = other.read(path)?;
            ensure!(original == copy, "{path} is {original:?}, and its copy {copy:?}");
        }
        Ok(())
    }
}

fn start_source(scenario: &TestScenario) -> Result<TestServer> {
    let product = if Tier::current() == Tier::Basic {
        ServerProduct::Orana
    } else {
        ServerProduct::Zookeeper
    };
    scenario.start_server(ServerSetup::new(product))
}

/// Three workers of which the last one is gone, a lock, and nodes with a history. Returns the paths to compare.
fn fill(source: &mut TreeSession) -> Result<Vec<&'static str>> {
    for directory in ["/workers", "/locks", "/wide", "/setting"] {
        source.create(directory, NodeMode::Persistent)?;
    }
    for _ in 0..3 {
        source.next_worker()?;
    }
    source.write(&requests::delete("/workers/worker-0000000002"))?;
    source.create("/locks/lock-", NodeMode::EphemeralSequential)?;
    for number in 0..WIDE {
        let path = format!("/wide/{number}");
        source.0.queue(&requests::create(&path, b"", NodeMode::Persistent));
    }
    source.0.flush()?;
    for _ in 0..WIDE {
        source.0.receive(CHANGE_TIMEOUT)?;
    }
    source.create("/wide/0/below", NodeMode::Persistent)?;
    for data in ["one", "two", "two"] {
        source.write(&requests::set_data("/setting", data.as_bytes()))?;
    }
    source.write(&ClientRequest::SetAcl(SetAclRequest {
        path: Some("/setting".into()),
        acl: Some(vec![Acl::open_unsafe()]),
        version: -1,
    }))?;
    source.write(&ClientRequest::CreateContainer(CreateRequest {
        data: None,
        flags: CONTAINER_FLAG,
        ..requests::create_record("/container", b"", NodeMode::Persistent)
    }))?;
    let workers = ["/workers", "/workers/worker-0000000001"];
    Ok([
        &workers[..],
        &["/wide", "/wide/0", "/wide/699", "/setting", "/container"],
    ]
    .concat())
}

#[tier(basic, interop)]
fn an_import_keeps_counters_versions_and_times() {
    run_scenario("import-stats", 1, |scenario| {
        let old = start_source(scenario)?;
        let orana = MigrationServer::start(scenario, &[])?;
        let mut source = TreeSession::open(&old)?;
        let paths = fill(&mut source)?;
        let import = format!("import --from zookeeper://{}", old.address());

        orana.run(&import)?.expect(0, &["which nodes are containers"])?;
        let mut copy = TreeSession::open(&orana.server)?;
        source.ensure_equal(&mut copy, &paths)?;
        ensure!(source.read("/")?.1.cversion == copy.read("/")?.1.cversion);
        ensure!(copy.create("/locks/lock-", NodeMode::EphemeralSequential)? == "/locks/lock-0000000001");

        // A second run, after changes that leave the same children and the same data.
        let worker = source.next_worker()?;
        source.write(&requests::delete(&worker))?;
        source.write(&requests::set_data("/setting", b"two"))?;
        source.write(&requests::set_data("/wide/0", b"changed"))?;
        orana.run(&import)?.expect(0, &[" 0 created, 1 updated"])?;
        source.ensure_equal(&mut copy, &paths)?;
        ensure!(copy.next_worker()? == "/workers/worker-0000000004");

        // Numbers and versions that were used here stay used.
        copy.write(&requests::set_data("/setting", b"two"))?;
        orana.run(&import)?.expect(0, &[" 0 created, 0 updated"])?;
        ensure!(copy.next_worker()? == "/workers/worker-0000000005");
        ensure!(copy.read("/setting")?.1.version == 5);

        let audit = orana.run("audit")?.text;
        ensure!(audit.matches("import stats").count() == 1, "{audit}");
        orana
            .run(&format!("{import} --undo --only /wide"))?
            .expect(0, &["removed 702 nodes"])
    });
}

#[tier(basic, interop)]
fn an_import_that_follows_keeps_them_too() {
    run_scenario("import-stats-follow", 1, |scenario| {
        let old = start_source(scenario)?;
        let orana = MigrationServer::start(scenario, &[])?;
        let mut source = TreeSession::open(&old)?;
        let paths = fill(&mut source)?;
        let command = orana.command(&format!("import --follow --from zookeeper://{}", old.address()))?;
        let mut import = InteropProcess::start(command, "import", LogFile::new(scenario.dir().join("import.log")))?;
        import.wait_for("imported", CHANGE_TIMEOUT)?;

        for _ in 0..20 {
            let worker = source.next_worker()?;
            source.write(&requests::delete(&worker))?;
            source.write(&requests::set_data("/setting", worker.as_bytes()))?;
        }
        source.next_worker()?;
        let mut copy = TreeSession::open(&orana.server)?;
        eventually(CHANGE_TIMEOUT, || source.ensure_equal(&mut copy, &paths))?;
        ensure!(copy.next_worker()? == "/workers/worker-0000000024");
        Ok(())
    });
}

#[tier(basic)]
fn only_an_administrator_imports_a_tree_and_a_closed_port_takes_the_same_account() {
    run_scenario("import-stats-permissions", 0, |scenario| {
        let old = start_source(scenario)?;
        let mut source = TreeSession::open(&old)?;
        for path in ["/brokers", "/controller_epoch"] {
            source.create(path, NodeMode::Persistent)?;
        }
        let orana = MigrationServer::start_with_administrator(scenario, &[("anonymous", "none")])?;
        let created = orana
            .run("service-account create mover --role operator --user admin")?
            .text;
        let token = created.lines().next().unwrap_or_default();
        let import = format!("import --from zookeeper://{}", old.address());

        let rejected = orana.run(&format!("{import} --token {token}"))?;
        rejected.expect(5, &["cannot keep counters, versions and times", "`admin`"])?;
        let done = orana.run(&format!("{import} --user admin"))?;
        done.expect(0, &[": 2 created", "`/` belongs to Kafka", "zookeeper-data:DIR"])
    });
}
