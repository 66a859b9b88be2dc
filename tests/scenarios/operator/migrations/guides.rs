//! Runs the commands of the guides for moves between running registries, as an administrator.

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::http;
use orana_tests::host::process::LogFile;
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::servers::eureka::{CREDENTIALS, EurekaServer};
use orana_tests::servers::nacos_server::NacosServer;
use orana_tests::{InteropProcess, ServerProduct, ServerSetup, TestScenario, TreeClient, run_scenario, tier};
use orana_wire::eureka::{InstanceInfo, InstancePort, InstanceStatus};

use super::{CHANGE_TIMEOUT, MigrationServer, PASSWORD};

/// What the reader of the guides keeps in `SHOP_PASSWORD`.
const SHOP_PASSWORD: &str = "battery-staple";

fn open_shell(scenario: &TestScenario, orana: &MigrationServer) -> Result<PageShell> {
    let mut shell = PageShell::new(&scenario.dir().join("reader"))?;
    shell.set_variable("ORANA_SERVER", orana.server.admin());
    shell.set_variable("ORANA_USER", "admin");
    shell.set_variable("ORANA_PASSWORD", PASSWORD);
    shell.set_variable("SHOP_PASSWORD", SHOP_PASSWORD);
    Ok(shell)
}

/// Runs the commands of a section. Returns the one with `--follow`, when it has printed its first summary.
fn run_until_following(scenario: &TestScenario, shell: &mut PageShell, section: &ManualPage) -> Result<InteropProcess> {
    let mut following = None;
    for command in section.commands()? {
        if command.text.contains("--follow") {
            let mut import = shell.start(&command, LogFile::new(scenario.dir().join("import.log")))?;
            import.wait_for("imported in", CHANGE_TIMEOUT)?;
            following = Some(import);
        } else {
            shell.run(&command)?;
        }
    }
    following.context("the section has no command with `--follow`")
}

fn stop(mut import: InteropProcess) -> Result<()> {
    let status = import.process().terminate(CHANGE_TIMEOUT)?;
    ensure!(
        status.success(),
        "the import has ended with {status}:\n{}",
        import.log().tail(20)
    );
    Ok(())
}

fn region_rule(region: &str) -> String {
    format!(
        "configVersion: v3.0\nscope: service\nkey: {SERVICE}\nforce: true\nruntime: true\nenabled: true\nconditions:\n\
         - '=> region={region}'\n"
    )
}

#[tier(interop)]
fn dubbo_applications_on_r_nacos_and_on_orana_call_each_other_and_follow_one_rule() {
    run_scenario("migrate-from-nacos", 4, |scenario| {
        let page = ManualPage::read("docs/guides/migrate-from-nacos.md")?;
        let nacos = NacosServer::start_with_login(scenario, "nacos", PASSWORD)?;
        let orana = MigrationServer::start_with_administrator(scenario, &[])?;
        let mut shell = open_shell(scenario, &orana)?;
        shell.set_variable("NACOS_PASSWORD", PASSWORD);
        shell.replace("old:8848", nacos.address());
        let rule = format!("{SERVICE}::.condition-router");
        nacos.publish("dubbo", &rule, &region_rule("near"))?;
        nacos.publish("DEFAULT_GROUP", "shop.yaml", "shop.greeting: Hello")?;
        let application = |address: &str, user: &str, password: &str| {
            let registry = format!("nacos://{address}?username={user}&password={password}");
            DubboApplication::new(scenario, DubboRelease::Java33, registry)
        };
        let on_nacos = application(&nacos.address(), "nacos", PASSWORD);
        let on_orana = application(&format!("127.0.0.1:{}", orana.nacos_port), "shop", SHOP_PASSWORD);
        let near = on_nacos
            .clone()
            .argument("region=near")
            .start_provider("near")?
            .ready()?;
        let mut staying = on_nacos.start_consumer("staying")?.ready()?;
        staying.take_totals()?;

        // r-nacos does not list its users.
        let user = serde_json::json!({"name": "shop", "password": SHOP_PASSWORD, "role": "client"});
        super::administrator_at(orana.server.admin().port()).expect(201, "POST /v1/users", user)?;
        shell.run_all(&page.section("Check and mirror")?)?;
        let far = on_orana.clone().argument("region=far").start_provider("far")?.ready()?;
        let mut moved = on_orana.start_consumer("moved")?.ready()?;
        moved.wait_answered_by(&[near.port])?;

        shell.run_all(&page.section("Mirror both ways")?)?;
        orana_tests::scenario::eventually(CHANGE_TIMEOUT, || {
            let has_both = staying.peer.log().text_from(0).contains("Invokers Size : 2");
            ensure!(has_both, "the consumer on Nacos does not know the provider on Orana");
            Ok(())
        })?;
        let publish = |text: &str| {
            let content = percent::encode(text);
            orana.nacos(
                "POST",
                &format!("v1/cs/configs?group=dubbo&dataId={rule}&content={content}"),
            )
        };
        publish(&region_rule("far"))?;
        for consumer in [&mut staying, &mut moved] {
            consumer.wait_answered_by(&[far.port])?;
            consumer.ensure_no_failures()?;
        }

        drop((staying, near));
        orana
            .run("migration finish --yes --user admin")?
            .expect(1, &["cannot list the clients that only read"])?;
        shell.replace("finish --yes", "finish --yes --force");
        shell.run_all(&page.section("Finish")?)?;
        let later = region_rule("far,farther");
        publish(&later)?;
        ensure!(nacos.text("dubbo", &rule)? == Some(region_rule("far")));
        shell.run_all(&ManualPage::read("docs/guides/migrate-from-nacos-rollback.md")?)?;
        ensure!(nacos.text("dubbo", &rule)? == Some(later));
        moved.ensure_no_failures().map(drop)
    });
}

#[tier(interop)]
fn an_export_reaches_r_nacos_and_the_guide_imports_a_zip_file() {
    run_scenario("move-nacos-file", 0, |scenario| {
        let nacos = NacosServer::start_with_login(scenario, "nacos", PASSWORD)?;
        let orana = MigrationServer::start_with_administrator(scenario, &[])?;
        orana.nacos(
            "POST",
            "v1/cs/configs?tenant=test&group=SHOP&dataId=shop.yaml&content=a:1",
        )?;
        let instance = "namespaceId=test&serviceName=database&ip=127.0.0.1&port=1&weight=2&ephemeral=false";
        orana.nacos("POST", &format!("v1/ns/instance?{instance}"))?;
        let export = format!("export --user admin --to nacos://nacos:{PASSWORD}@{}", nacos.address());
        orana.run(&export)?.expect(0, &["made 3 changes"])?;
        orana_tests::scenario::eventually(CHANGE_TIMEOUT, || {
            orana.run(&export)?.expect(0, &["0 new, 0 changed, 3 the same"])
        })?;

        let path = "/nacos/v1/cs/configs?exportV2=true&tenant=test";
        let (_, file) = http::binary_request(orana.nacos_port, "GET", path, "", &[])?;
        let mut shell = open_shell(scenario, &orana)?;
        std::fs::write(shell.directory().join("nacos_config_export.zip"), file)?;
        shell.run_all(&ManualPage::read("docs/guides/migrate-from-nacos.md")?.section("Import a ZIP file instead")?)
    });
}

#[tier(interop)]
fn the_guide_for_eureka_works() {
    run_scenario("migrate-from-eureka", 1, |scenario| {
        let page = ManualPage::read("docs/guides/migrate-from-eureka.md")?;
        let eureka = EurekaServer::launch(scenario, &[])?;
        let port = scenario.reserve_port()?;
        let orana = MigrationServer::start_with_administrator(scenario, &[("eureka", &format!("127.0.0.1:{port}"))])?;
        let mut shell = open_shell(scenario, &orana)?;
        shell.replace("old:8761", format!("{CREDENTIALS}@{}", eureka.address()));
        let mut instance = InstanceInfo {
            instance_id: "stock-1".to_owned(),
            app: "STOCK".to_owned(),
            host_name: "10.0.0.5".to_owned(),
            ip_addr: "10.0.0.5".to_owned(),
            port: InstancePort {
                number: 8080,
                enabled: true,
            },
            status: InstanceStatus::Up,
            vip_address: Some("stock".to_owned()),
            ..InstanceInfo::default()
        };
        instance.lease.duration = 900;
        eureka.request("POST", "apps/STOCK", &instance.to_json())?;

        shell.run_all(&page.section("Create users")?)?;
        let import = run_until_following(scenario, &mut shell, &page.section("Copy the instances")?)?;
        let (status, body) = http::request(port, "POST", "/eureka/apps/STOCK", http::JSON, &instance.to_json())?;
        ensure!(status == 204, "{status} {body}");
        shell.run_all(&page.section("Switch the applications")?)?;
        stop(import)
    });
}

#[tier(interop)]
fn the_guide_for_a_running_zookeeper_works() {
    run_scenario("migrate-from-running-zookeeper", 1, |scenario| {
        let page = ManualPage::read("docs/guides/migrate-from-zookeeper-live.md")?;
        let zookeeper = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let rule = "/dubbo/config/dubbo/shop.condition-router";
        TreeClient::new(zookeeper.address())?.put(rule, "conditions: []")?;
        let orana = MigrationServer::start_with_administrator(scenario, &[])?;
        let mut shell = open_shell(scenario, &orana)?;
        shell.replace("old:2181", zookeeper.address());
        let import = run_until_following(scenario, &mut shell, &page.section("Copy the data")?)?;
        ensure!(TreeClient::new(orana.server.address())?.data(rule)?.is_some());
        stop(import)
    });
}
