//! A program's own config: the same checks against Orana, Nacos and ZooKeeper, and what only `orana://` can do.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::config_center::{ConfigCenterError, ConfigCenterErrorKind};
use orana::{Application, LiveConfig};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::nacos_server::NacosServer;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde::Deserialize;
use serde_json::json;
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(60);
const DATA_ID: &str = "shop.yaml";

#[derive(Debug, PartialEq, Deserialize)]
struct Settings {
    size: u32,
}

/// One run of a program. Dropping it is like a crash.
struct Program {
    app: Application,
    snapshots: PathBuf,
    runtime: Runtime,
}

impl Program {
    fn start(registry: &str, snapshots: &Path) -> Result<Program> {
        Ok(Program {
            app: Application::new("shop").registry(registry)?,
            snapshots: snapshots.to_owned(),
            runtime: Runtime::new()?,
        })
    }

    fn load(&self) -> Result<LiveConfig<Settings>, ConfigCenterError> {
        let settings = self.app.config(DATA_ID).snapshot_directory(&self.snapshots);
        let settings = settings.validate(|settings: &Settings| match settings.size {
            0 => Err("`size` must not be 0".to_owned()),
            _ => Ok(()),
        });
        self.runtime.block_on(settings.into_future())
    }

    fn load_fails(&self, kind: ConfigCenterErrorKind) -> Result<ConfigCenterError> {
        let error = self.load().err().context("the config was loaded")?;
        ensure!(error.kind() == kind, "{error:?}");
        Ok(error)
    }

    fn publish(&self, text: &str) -> Result<()> {
        Ok(self.runtime.block_on(self.app.configs()?.publish(DATA_ID, text))?)
    }
}

fn wait_for_size(settings: &LiveConfig<Settings>, size: u32) -> Result<()> {
    eventually(TIMEOUT, || {
        ensure!(
            settings.current().size == size && settings.error().is_none(),
            "{settings:?}"
        );
        Ok(())
    })
}

fn wait_for_error(settings: &LiveConfig<Settings>, words: &str) -> Result<()> {
    eventually(TIMEOUT, || {
        let error = settings.error().context("no error")?.to_string();
        ensure!(error.contains(words) && !error.contains("5O"), "{error}");
        Ok(())
    })
}

/// `set_running` stops the server, or starts it again with its data.
fn check_config_center(
    registry: &str,
    directory: &Path,
    mut set_running: impl FnMut(bool) -> Result<()>,
) -> Result<()> {
    let start = || Program::start(&format!("{registry}timeout=3000&retry.period=200"), directory);
    let first = start()?;
    let missing = first.load_fails(ConfigCenterErrorKind::NotFound)?.to_string();
    ensure!(missing.contains("`shop.yaml` in group `DEFAULT_GROUP`"), "{missing}");
    first.runtime.block_on(use_raw_configs(&first.app))?;

    first.publish("size: 50")?;
    let settings = eventually(TIMEOUT, || Ok(first.load()?))?;
    wait_for_size(&settings, 50)?;
    for (text, words) in [
        ("size: 5O", "key `size` (line 1): expected u32"),
        ("size: 0", "`size` must not be 0"),
        ("", "does not exist"),
    ] {
        first.publish(text)?;
        wait_for_error(&settings, words)?;
        ensure!(settings.current().size == 50);
    }
    first.publish("size: 60")?;
    wait_for_size(&settings, 60)?;
    first.publish("size: 5O")?;
    wait_for_error(&settings, "expected u32")?;
    start()?.load_fails(ConfigCenterErrorKind::Invalid)?;
    drop(first);

    set_running(false)?;
    let second = start()?;
    let settings = second.load()?;
    ensure!(settings.current().size == 60, "the snapshot lacks the last good text");
    let without_snapshot = Program::start(&format!("{registry}timeout=500&file-cache=false"), directory)?;
    without_snapshot.load_fails(ConfigCenterErrorKind::Unavailable)?;
    set_running(true)?;
    eventually(TIMEOUT, || second.publish("size: 70"))?;
    wait_for_size(&settings, 70)?;
    drop(second);

    let third = start()?;
    third.publish("")?;
    eventually(TIMEOUT, || third.load_fails(ConfigCenterErrorKind::NotFound))?;
    set_running(false)?;
    start()?.load_fails(ConfigCenterErrorKind::Unavailable).map(drop)
}

async fn use_raw_configs(app: &Application) -> Result<()> {
    let configs = app.configs()?.group("SHOP");
    let mut banner = configs.watch("banner.txt").await?;

    let before = configs.get("banner.txt").await?;
    let is_stored = configs.compare_and_set("banner.txt", before.as_deref(), "Sale").await?;
    let after = banner.changed().await;

    ensure!(before.is_none() && is_stored && after.as_deref() == Some("Sale"));
    for (expected, is_stored) in [(None, false), (Some("Other"), false), (Some("Sale"), true)] {
        let stored = configs.compare_and_set("banner.txt", expected, "Closed").await?;
        ensure!(stored == is_stored, "{expected:?}");
    }
    ensure!(banner.changed().await.as_deref() == Some("Closed"));
    configs.delete("banner.txt").await?;
    ensure!(banner.changed().await.is_none());
    Ok(())
}

fn check_orana(name: &str, address: impl Fn(&ProtocolCluster) -> String) {
    run_scenario(name, 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        check_config_center(&address(&cluster), scenario.dir(), |is_running| match is_running {
            true => cluster.members.restart(&[0]),
            false => cluster.members.kill(&[0]),
        })
    });
}

#[tier(interop)]
fn a_config_in_orana_keeps_its_last_good_value() {
    check_orana("live-config-orana", |cluster| {
        format!("orana://127.0.0.1:{}?", cluster.ports[0].http)
    });
}

#[tier(interop)]
fn a_config_in_another_namespace_keeps_its_last_good_value() {
    check_orana("live-config-namespace", |cluster| {
        format!("orana://127.0.0.1:{}?namespace=staging&", cluster.ports[0].http)
    });
}

#[tier(interop, upstream)]
fn a_config_in_nacos_keeps_its_last_good_value() {
    run_scenario("live-config-nacos", 0, |scenario| {
        let mut server = NacosServer::start(scenario)?;
        let registry = format!("nacos://{}?", server.address());
        check_config_center(&registry, scenario.dir(), |is_running| match is_running {
            true => server.resume(),
            false => server.stop(),
        })
    });
}

#[tier(interop, upstream)]
fn a_config_in_zookeeper_keeps_its_last_good_value() {
    run_scenario("live-config-zookeeper", 0, |scenario| {
        let mut server = scenario.start_default_server()?;
        let registry = format!("zookeeper://{}?", server.address());
        check_config_center(&registry, scenario.dir(), |is_running| match is_running {
            true => server.restart().map(drop),
            false => server.kill(),
        })
    });
}

#[tier(basic)]
fn a_program_starts_with_its_default_and_follows_a_config_that_appears() -> Result<()> {
    Runtime::new()?.block_on(async {
        let app = Application::new("shop").registry("memory://live-config-default")?;

        let mut settings = app
            .config::<Settings>("shop.yaml")
            .group("SHOP")
            .validate(|settings| match settings.size {
                1..=1000 => Ok(()),
                _ => Err("`size` must be from 1 to 1000".into()),
            })
            .default(Settings { size: 10 })
            .await?;

        ensure!(settings.current().size == 10);
        app.configs()?.group("SHOP").publish("shop.yaml", "size: 20").await?;
        ensure!(settings.changed().await.size == 20 && settings.error().is_none());
        Ok(())
    })
}

#[tier(basic)]
fn a_config_is_layered_between_a_file_and_the_environment() -> Result<()> {
    use config::{Config, Environment, File, FileFormat};

    Runtime::new()?.block_on(async {
        let app = Application::new("shop").registry("memory://live-config-layers")?;
        let configs = app.configs()?;
        configs.publish("shop.yaml", "size: 50").await?;

        let layers = |remote: &str| {
            Config::builder()
                .add_source(File::with_name("defaults.yaml").required(false))
                .add_source(File::from_str(remote, FileFormat::Yaml))
                .add_source(Environment::with_prefix("SHOP"))
                .build()
        };
        let settings = app.config::<Settings>("shop.yaml").layer_with(layers).await?;

        ensure!(settings.current().size == 50);
        configs.publish("other.yaml", "size: 5O").await?;
        let invalid = app.config::<Settings>("other.yaml").layer_with(layers).await;
        let error = invalid.err().context("no error")?;
        ensure!(
            error.key() == Some("size") && !error.to_string().contains("5O"),
            "{error}"
        );
        Ok(())
    })
}

#[tier(basic)]
fn a_denied_config_is_an_answer_and_leaves_the_others_alone() {
    run_scenario("live-config-denied", 0, |scenario| {
        let settings = [("test-remote-clients", "true"), ("plain-logins", "http")];
        let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let (port, data) = (cluster.ports[0].http, cluster.members.server(0).data());
        let admin = eventually(TIMEOUT, || AdminClient::new(port).set_up(&data))?;
        let start = |name: &str, role: &str, scopes: &[&str]| {
            let account = json!({"name": name, "role": role, "scopes": scopes});
            let account = admin.expect(201, "POST /v1/service-accounts", account)?;
            let secret = account["token"].as_str().context("no secret")?;
            let address = format!("orana://127.0.0.1:{port}?namespace=prod&password={secret}");
            Program::start(&address, scenario.dir())
        };
        let allowed = start("shop", "operator", &["namespace:prod"])?;
        allowed.publish("size: 50")?;
        allowed.load()?;

        let denied = start("guest", "client", &["namespace:prod", "other.yaml"])?;
        let other = denied.runtime.block_on(denied.app.configs()?.watch("other.yaml"))?;
        denied.load_fails(ConfigCenterErrorKind::Forbidden)?;
        allowed
            .runtime
            .block_on(allowed.app.configs()?.publish("other.yaml", "a: 1"))?;
        eventually(TIMEOUT, || other.current().context("the other watch has stopped")).map(drop)
    });
}

#[tier(interop)]
fn a_lagging_member_without_quorum_replaces_neither_a_value_nor_its_snapshot() {
    run_scenario("live-config-lagging", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (lagging, other) = (cluster.ports[2], cluster.ports[0]);
        let addresses = [
            format!("orana://127.0.0.1:{}?backup=127.0.0.1:{}", lagging.http, other.http),
            format!("nacos://127.0.0.1:{}?backup=127.0.0.1:{}", lagging.nacos, other.nacos),
            format!(
                "zookeeper://127.0.0.1:{}?backup=127.0.0.1:{}",
                lagging.zookeeper, other.zookeeper
            ),
        ];
        let start = |address: &String| -> Result<_> {
            let program = Program::start(address, scenario.dir())?;
            Ok((program.load()?, program))
        };
        cluster.members.kill(&[2])?;
        eventually(TIMEOUT, || {
            Program::start(&addresses[0], scenario.dir())?.publish("size: 60")
        })?;
        let running = addresses.iter().map(start).collect::<Result<Vec<_>>>()?;
        let data = cluster.members.server(0).data();
        let admin = eventually(TIMEOUT, || AdminClient::new(other.http).set_up(&data))?;
        let account = admin.expect(
            201,
            "POST /v1/service-accounts",
            json!({"name": "shop", "role": "client"}),
        )?;
        let token = account["token"].as_str().context("no token")?;
        let with_new_token = addresses
            .each_ref()
            .map(|address| address.replace("://", &format!("://shop:{token}@")));
        for address in &with_new_token {
            eventually(TIMEOUT, || start(address))?;
        }

        cluster.members.kill(&[0, 1])?;
        cluster.members.restart(&[2])?;
        let mut restarted = Vec::new();
        for address in &addresses {
            restarted.push(eventually(TIMEOUT, || {
                let (settings, program) = start(address)?;
                let error = settings.error().context("no error")?.to_string();
                ensure!(
                    error.contains("may be out of date") && settings.current().size == 60,
                    "{error}"
                );
                Ok((settings, program))
            })?);
        }
        for address in &with_new_token {
            // As behind a load balancer. An unreachable backup would count as an outage by itself.
            let (only_lagging, _) = address.split_once('?').context("no backup")?;
            let (settings, program) = start(&only_lagging.to_owned())?;
            ensure!(settings.current().size == 60 && settings.error().is_some(), "{address}");
            restarted.push((settings, program));
        }
        for (settings, _) in &running {
            wait_for_size(settings, 60)?;
        }

        cluster.members.restart(&[0, 1])?;
        for (settings, _) in &restarted {
            wait_for_size(settings, 60)?;
        }
        for address in &with_new_token {
            let wrong_token = address.replace('@', "0@");
            eventually(TIMEOUT, || {
                Program::start(&wrong_token, scenario.dir())?.load_fails(ConfigCenterErrorKind::Forbidden)
            })?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_rejected_config_is_shown_to_operators_and_rolls_back() {
    run_scenario("live-config-rollout", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (followers, leader) = cluster.members.roles()?;
        let cli = AdminClient::new(cluster.ports[followers[0]].http);
        let start = |host: u8| {
            let (port, backup) = (cluster.ports[leader].http, cluster.ports[followers[1]].http);
            let parameters = format!("backup=127.0.0.1:{backup}&namespace=prod&client-address=10.0.0.{host}");
            Program::start(&format!("orana://127.0.0.1:{port}?{parameters}"), scenario.dir())
        };
        let programs = [start(1)?, start(2)?];
        programs[0].publish("size: 50")?;
        let settings = [programs[0].load()?, programs[1].load()?];
        let file = scenario.dir().join("new.yaml");
        let put = |text: &str, options: &str| {
            std::fs::write(&file, text)?;
            cli.command(&format!("config put {DATA_ID} -n prod -f {} {options}", file.display()))
        };
        let wait_for_output = |command: &str, words: &str| {
            eventually(TIMEOUT, || {
                let output = cli.command(command)?;
                ensure!(output.contains(words) && !output.contains("5O"), "{output}");
                Ok(())
            })
        };

        put("size: 5O", "--now")?;
        let reason = "rejected `shop.yaml`: key `size` (line 1): expected u32";
        wait_for_output("client get shop@10.0.0.1", reason)?;
        eventually(TIMEOUT, || {
            let port = cluster.ports[followers[0]].http;
            let (_, page) = http::request(port, "GET", "/clients/shop@10.0.0.1", "", "")?;
            ensure!(page.contains("expected u32"), "{page}");
            Ok(())
        })?;
        cluster.members.kill(&[leader])?;
        wait_for_output("client get shop@10.0.0.1", reason)?;
        eventually(TIMEOUT, || put("size: 50", "--now"))?;
        settings.iter().try_for_each(|one| wait_for_size(one, 50))?;

        put("size: 5O", "--rollout --time-only")?;
        wait_for_output(
            "rollout get shop.yaml -n prod",
            "1 of 1 canary instances rejected the new content",
        )?;
        settings.iter().try_for_each(|one| wait_for_size(one, 50))?;

        put("size: 60", "--rollout --time-only --bake 1h")?;
        eventually(TIMEOUT, || {
            let sizes = settings.each_ref().map(|one| one.current().size);
            ensure!(sizes == [60, 50] || sizes == [50, 60], "{sizes:?}");
            Ok(())
        })?;
        cli.command("rollout promote shop.yaml -n prod")?;
        settings.iter().try_for_each(|one| wait_for_size(one, 60))
    });
}
