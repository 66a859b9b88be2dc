//! `orana config diff` and `clone` between two sites, which need no link.

use anyhow::{Result, ensure};
use orana_api::ContentBytes;
use orana_api::configs::{ConfigName, GetConfig, PutConfig};
use orana_tests::manual::manual_page::{ManualPage, PageCommand};
use orana_tests::manual::page_shell::PageShell;
use orana_tests::servers::test_sites::TestSite;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::json;

const RULE: &str = "org.example.Stock::.configurators";
const RULE_TEXT: &str =
    "configVersion: v2.7\nscope: service\nkey: org.example.Stock\nconfigs:\n- parameters:\n    timeout: 250\n";

fn put(site: &TestSite, group: &str, key: &str, text: impl Into<ContentBytes>) -> Result<()> {
    site.operate(&PutConfig {
        config: ConfigName::new("public", group, key),
        content: text.into(),
        description: Some(format!("from {}", site.name)),
        if_none_match: Some("*".to_owned()),
        ..PutConfig::default()
    })?;
    Ok(())
}

fn text(site: &TestSite, namespace: &str, group: &str, key: &str) -> Result<ContentBytes> {
    let config = ConfigName::new(namespace, group, key);
    Ok(site.operate(&GetConfig { config })?.content)
}

/// Runs a command that must print these lines, as on a page.
fn expect(shell: &mut PageShell, text: &str, output: &[&str]) -> Result<String> {
    shell.run(&PageCommand {
        host: String::new(),
        text: text.to_owned(),
        output: output.iter().map(|line| (*line).to_owned()).collect(),
    })
}

/// The variables name `east` and its token, which `west` does not know. So `west` must get its saved token.
fn operator_of_both(scenario: &TestScenario, east: &TestSite, west: &TestSite) -> Result<PageShell> {
    let mut shell = PageShell::new(&scenario.dir().join("operator"))?;
    let login = format!("orana login {} --token {} --name west", west.url(), west.admin_token);
    expect(&mut shell, &login, &[])?;
    shell.set_variable("ORANA_SERVER", east.url());
    shell.set_variable("ORANA_TOKEN", &east.admin_token);
    Ok(shell)
}

#[tier(basic)]
fn configs_and_rules_are_compared_and_cloned_between_sites() {
    run_scenario("sites-configs", 0, |scenario| {
        let east = TestSite::start(scenario, "east")?;
        let west = TestSite::start(scenario, "west")?;
        put(&east, "DEFAULT_GROUP", "shop.yaml", "timeout: 5s\n")?;
        put(&east, "DEFAULT_GROUP", "cart.yaml", "password: hunter2\n")?;
        put(&west, "DEFAULT_GROUP", "shop.yaml", "timeout: 3s\n")?;
        let shell = &mut operator_of_both(scenario, &east, &west)?;

        let one = "orana config diff shop.yaml --with-context west";
        expect(shell, one, &["…", "-timeout: 5s", "+timeout: 3s"])?;
        let all = "orana config clone --to-context west";
        expect(shell, all, &["…", "error: nothing was written, …"])?;
        ensure!(text(&west, "public", "DEFAULT_GROUP", "cart.yaml").is_err());

        let page = ManualPage::read("docs/operate/site-configs.md")?;
        shell.run_all(&page.section("Compare configs")?)?;
        shell.run_all(&page.section("Copy configs")?)?;
        let config = ConfigName::new("public", "DEFAULT_GROUP", "shop.yaml");
        let cloned = west.operate(&GetConfig { config })?;
        ensure!(cloned.content == "timeout: 5s\n" && cloned.summary.current.attributes.description == "from east");
        ensure!(west.command("audit")?.contains("cloned from `public`"));

        put(&east, "dubbo", RULE, RULE_TEXT)?;
        let rules = "orana rule diff --with-context west";
        expect(
            shell,
            rules,
            &["GROUP DATA_ID STATE", &format!("dubbo {RULE} only here")],
        )?;
        expect(shell, all, &["…", "wrote 2 in namespace …; …"])?;
        ensure!(text(&west, "public", "dubbo", RULE)? == RULE_TEXT);
        ensure!(text(&west, "public", "DEFAULT_GROUP", "cart.yaml")? == "password: hunter2\n");
        expect(shell, rules, &["GROUP DATA_ID STATE", &format!("dubbo {RULE} same")])?;

        check_other_namespace(shell, &west)?;

        let gbk = ContentBytes::from(b"name=\xd6\xd0".to_vec());
        put(&east, "OLD", "gbk", gbk.clone())?;
        let clone = "orana config clone OLD/gbk --to-context west --to-group COPY --yes";
        expect(shell, clone, &["…"])?;
        ensure!(text(&west, "public", "COPY", "gbk")? == gbk);
        Ok(())
    });
}

fn check_other_namespace(shell: &mut PageShell, west: &TestSite) -> Result<()> {
    let clone = "orana config clone -g DEFAULT_GROUP --to-context west --to prod --to-group COPY";
    expect(shell, clone, &["error: there is no namespace `prod`; …"])?;
    west.admin()
        .expect(201, "POST /v1/namespaces", json!({"id": "prod", "name": "prod"}))?;
    let diff = "orana config diff --with-context west --with-namespace prod";
    expect(shell, diff, &["…", "DEFAULT_GROUP shop.yaml only here", "…"])?;
    expect(shell, clone, &["…", "wrote 2 in namespace …; …"])?;
    ensure!(text(west, "prod", "COPY", "shop.yaml")? == "timeout: 5s\n");
    expect(shell, diff, &["…", "COPY shop.yaml only in west"]).map(drop)
}
