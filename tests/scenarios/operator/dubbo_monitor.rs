//! Dubbo 2.6 to 3.2 report their calls to the monitor, and a real Prometheus reads those of Dubbo 3.3.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::host::process::LogFile;
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{InteropProcess, JavaProgram, run_scenario, tier};

const JAVA_26: JavaProgram = JavaProgram {
    project: "dubbo26",
    main: "org.orana.interop.Dubbo26Application",
    with_sources_of: &[],
};
const JAVA_33_WITH_METRICS: JavaProgram = JavaProgram {
    project: "dubbo33metrics",
    main: "org.orana.interop.DubboApplication",
    with_sources_of: &["dubbo33"],
};

/// Applications report once a minute.
fn wait_for_calls(api: &AdminClient, query: &str, name: &str) -> Result<()> {
    eventually(Duration::from_secs(150), || {
        let top = api.get(&format!("monitor/top?{query}"))?;
        let mut rows = top["rows"].as_array().into_iter().flatten();
        ensure!(
            rows.any(|row| row["name"] == name && row["calls"].as_u64() > Some(100)),
            "no calls of {name}: {top}"
        );
        Ok(())
    })
}

#[tier(interop)]
fn applications_find_the_monitor_in_the_registry() {
    run_scenario("dubbo-monitor", 3, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[("monitor", "127.0.0.1:0")])?;
        let (api, setting) = (
            AdminClient::new(cluster.ports[2].http),
            "dubbo.monitor.protocol=registry",
        );
        let java_27 = DubboApplication::new(
            scenario,
            DubboRelease::Java27,
            cluster.registry("zookeeper", |ports| ports.zookeeper),
        )
        .argument(setting);
        let java_26 = DubboApplication::from_program(
            scenario,
            &JAVA_26,
            format!("dubbo://127.0.0.1:{}", cluster.ports[0].dubbo),
        )
        .argument(setting);
        let provider = java_27.start_provider("shop")?.ready()?;
        let _consumers = (java_27.start_consumer("web27")?, java_26.start_consumer("web26")?);
        wait_for_calls(&api, "by=method&side=provider", &format!("{SERVICE}:: greet"))?;
        wait_for_calls(&api, "by=application&side=consumer", "web27")?;
        wait_for_calls(&api, "by=application&side=consumer", "web26")?;
        let drain = api.expect(
            201,
            &format!("POST /v1/drains?force=true&address=127.0.0.1:{}", provider.port),
            "",
        )?;
        ensure!(drain["calls_last_minute"].as_u64() > Some(100), "{drain}");
        Ok(())
    });
}

#[tier(releases)]
fn dubbo_30_and_32_report_to_the_monitor() {
    run_scenario("dubbo-monitor-3", 2, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("monitor", "127.0.0.1:0")])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let programs = ["dubbo30", "dubbo32"].map(|project| JavaProgram {
            project,
            ..JAVA_33_WITH_METRICS
        });
        let [java_30, java_32] = programs.each_ref().map(|program| {
            DubboApplication::from_program(scenario, program, cluster.addresses(|ports| ports.zookeeper))
                .argument("dubbo.monitor.protocol=registry")
        });
        let _provider = java_32.start_provider("shop32")?.ready()?;
        let _consumer = java_30.start_consumer("web30")?.ready()?;
        wait_for_calls(&api, "by=application&side=provider", "shop32")?;
        wait_for_calls(&api, "by=application&side=consumer", "web30")
    });
}

#[tier(interop)]
fn prometheus_finds_dubbo_3_and_answers_for_the_charts() {
    run_scenario("dubbo-prometheus", 2, |scenario| {
        let (address, qos) = (
            format!("127.0.0.1:{}", scenario.reserve_port()?),
            scenario.reserve_port()?,
        );
        let cluster = ProtocolCluster::start(scenario, 1, &[("prometheus", &format!("http://{address}"))])?;
        let (api, registry) = (
            AdminClient::new(cluster.ports[0].http),
            cluster.addresses(|ports| ports.zookeeper),
        );
        let targets = format!(
            "{{url: 'http://127.0.0.1:{}/v1/prometheus/targets?port={qos}', refresh_interval: 1s}}",
            api.port
        );
        let config =
            format!("scrape_configs: [{{job_name: dubbo, scrape_interval: 2s, http_sd_configs: [{targets}]}}]");
        std::fs::write(scenario.dir().join("prometheus.yml"), config)?;
        let mut command = Command::new("prometheus");
        command.current_dir(scenario.dir()).args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=samples",
            "--web.listen-address",
            &address,
        ]);
        let _prometheus = InteropProcess::start(
            command,
            "prometheus",
            LogFile::new(scenario.dir().join("prometheus.log")),
        )?;
        let _provider = DubboApplication::from_program(scenario, &JAVA_33_WITH_METRICS, &registry)
            .argument("dubbo.application.qos-enable=true")
            .argument("dubbo.application.qos-host=127.0.0.1")
            .argument(format!("dubbo.application.qos-port={qos}"))
            .argument("dubbo.metrics.protocol=prometheus")
            // Otherwise the counters stay at zero.
            .argument("dubbo.metrics.enable-rpc=true")
            .start_provider("shop")?
            .ready()?;
        let _consumer = DubboApplication::new(scenario, DubboRelease::Java27, registry).start_consumer("web")?;
        wait_for_calls(&api, "by=method", &format!("{SERVICE}:: greet"))?;
        let series = api.get(&format!("monitor/series?service={SERVICE}::"))?;
        ensure!(
            series["source"] == "prometheus" && series["points"][0].is_object(),
            "{series}"
        );
        Ok(())
    });
}
