//! ClickHouse goes on with a replicated table after its tree was imported. It numbers each inserted part and each
//! entry of its log with a sequential node.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use orana_tests::clients::http;
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::scenario::eventually;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, run_scenario, tier};

use super::{CHANGE_TIMEOUT, MigrationServer};

const PROGRAM: &str = "/usr/sbin/clickhouse-server";

/// One replica. Its data stay in the directory of the scenario.
struct ClickHouse {
    http_port: u16,
    replica_port: u16,
}

impl ClickHouse {
    fn start(&self, scenario: &TestScenario, zookeeper_port: u16) -> Result<ChildProcess> {
        let ClickHouse {
            http_port,
            replica_port,
        } = self;
        let data = scenario.dir().join("clickhouse");
        let data = data.display();
        let settings = format!(
            "<yandex>
              <logger><level>warning</level><console>1</console></logger>
              <listen_host>127.0.0.1</listen_host>
              <http_port>{http_port}</http_port>
              <interserver_http_host>127.0.0.1</interserver_http_host>
              <interserver_http_port>{replica_port}</interserver_http_port>
              <path>{data}/</path>
              <mark_cache_size>5368709120</mark_cache_size>
              <zookeeper><node><host>127.0.0.1</host><port>{zookeeper_port}</port></node></zookeeper>
              <profiles><default/></profiles>
              <quotas><default/></quotas>
              <users><default>
                <password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota>
              </default></users>
            </yandex>"
        );
        fs::write(scenario.dir().join("clickhouse.xml"), settings)?;
        let log = LogFile::new(scenario.dir().join("clickhouse.log"));
        let mut command = Command::new(PROGRAM);
        command.arg("--config-file=clickhouse.xml").current_dir(scenario.dir());
        command.stdout(log.open()?).stderr(log.open()?);
        let process = ChildProcess::start(&mut command, "clickhouse-server")?;
        eventually(CHANGE_TIMEOUT, || self.query("SELECT 1"))?;
        Ok(process)
    }

    fn query(&self, query: &str) -> Result<String> {
        let (status, body) = http::request(self.http_port, "POST", "/", "", query)?;
        ensure!(status == 200, "{query}: {status} {body}");
        Ok(body.trim().to_owned())
    }

    /// A table accepts inserts a moment after its start.
    fn wait_until_writable(&self) -> Result<()> {
        eventually(CHANGE_TIMEOUT, || {
            let state = self.query("SELECT is_readonly FROM system.replicas")?;
            ensure!(state == "0", "the table is read-only");
            Ok(())
        })
    }
}

#[tier(interop)]
fn clickhouse_inserts_into_a_replicated_table_after_the_move() {
    run_scenario("import-clickhouse", 1, |scenario| {
        let zookeeper = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let orana = MigrationServer::start(scenario, &[])?;
        let clickhouse = ClickHouse {
            http_port: scenario.reserve_port()?,
            replica_port: scenario.reserve_port()?,
        };
        let mut process = clickhouse.start(scenario, zookeeper.port())?;
        clickhouse.query("CREATE TABLE t (n UInt32) ENGINE = ReplicatedMergeTree('/clickhouse/t', 'a') ORDER BY n")?;
        clickhouse.wait_until_writable()?;
        for number in 1..=3 {
            clickhouse.query(&format!("INSERT INTO t VALUES ({number})"))?;
        }
        process.terminate(CHANGE_TIMEOUT)?;

        let imported = orana.run(&format!("import --from zookeeper://{}", zookeeper.address()))?;
        imported.expect(0, &["`/clickhouse/t` belongs to ClickHouse"])?;
        let _process = clickhouse.start(scenario, orana.server.port())?;
        clickhouse.wait_until_writable()?;
        for number in 4..=6 {
            clickhouse.query(&format!("INSERT INTO t VALUES ({number})"))?;
        }
        ensure!(clickhouse.query("SELECT count(), sum(n) FROM t")? == "6\t21");
        let newest = clickhouse.query("SELECT max(max_block_number) FROM system.parts WHERE table = 't'")?;
        ensure!(newest == "5", "the newest part has the number {newest}");
        Ok(())
    });
}
