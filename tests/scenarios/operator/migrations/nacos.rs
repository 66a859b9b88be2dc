//! Moves between Orana and Nacos in both directions, with both versions of the API. A second Orana plays Nacos.

use anyhow::{Result, ensure};
use orana_tests::{TreeClient, run_scenario, tier};
use serde_json::Value;

use super::MigrationServer;
use super::nacos3_gateway::{ACCOUNT, CIPHERTEXT, ILLEGAL_NAME, Nacos3Gateway, RENAMED};

pub(super) const RULE: &str = "group=dubbo&dataId=a.B___C::.tag-router";
pub(super) const MAPPING: &str = "group=mapping&dataId=a.B";
pub(super) const SETTINGS: &str = "tenant=dev&group=SHOP&dataId=shop.yaml";
const SECRET: &str = "group=SHOP&dataId=cipher-aes-db";
pub(super) const DATABASE: &str = "namespaceId=dev&groupName=SHOP&serviceName=database";
/// More than one page.
const NUMBERED: usize = 120;

impl MigrationServer {
    pub(super) fn publish(&self, name: &str, text: &str) -> Result<()> {
        self.nacos("POST", &format!("v1/cs/configs?{name}&content={text}"))
            .map(drop)
    }

    pub(super) fn text(&self, name: &str) -> Result<String> {
        self.nacos("GET", &format!("v1/cs/configs?{name}"))
    }

    /// These fields of a configuration.
    fn details(&self, name: &str, fields: &[&str]) -> Result<Vec<Value>> {
        let details: Value = serde_json::from_str(&self.text(&format!("{name}&show=all"))?)?;
        Ok(fields.iter().map(|field| details[*field].clone()).collect())
    }

    pub(super) fn instances(&self, service: &str) -> Result<Value> {
        let list = self.nacos("GET", &format!("v3/admin/ns/instance/list?{service}"))?;
        Ok(serde_json::from_str::<Value>(&list)?["data"].take())
    }

    /// A namespace, 124 configurations and a persistent instance.
    pub(super) fn fill(&self) -> Result<()> {
        self.nacos(
            "POST",
            "v1/console/namespaces?customNamespaceId=dev&namespaceName=Development",
        )?;
        let attributes = "type=yaml&appName=shop&desc=Settings&config_tags=a,b";
        self.publish(&format!("{SETTINGS}&{attributes}"), "first")?;
        self.publish(RULE, "near")?;
        self.publish(MAPPING, "shop")?;
        self.publish(&format!("{SECRET}&encryptedDataKey=key"), CIPHERTEXT)?;
        for number in 0..NUMBERED {
            self.publish(&format!("group=MANY&dataId={number}"), "text")?;
        }
        self.publish(&format!("{SETTINGS}&{attributes}"), "second")?;
        let instance = "ip=127.0.0.1&port=1&clusterName=west&weight=2&enabled=false&ephemeral=false";
        self.nacos("POST", &format!("v1/ns/instance?{DATABASE}&{instance}"))
            .map(drop)
    }

    /// Fails unless both servers have what [`MigrationServer::fill`] writes. `more` are further fields to compare.
    pub(super) fn ensure_equal(&self, other: &MigrationServer, more: &[&str]) -> Result<()> {
        let fields = ["content", "type", "appName", "desc", "configTags", "encryptedDataKey"];
        let fields = [&fields[..], more].concat();
        for name in [SETTINGS, RULE, MAPPING, SECRET, "group=MANY&dataId=119"] {
            let original = self.details(name, &fields)?;
            let copy = other.details(name, &fields)?;
            ensure!(original == copy, "{name} is {original:?}, and its copy {copy:?}");
            ensure!(!original.contains(&Value::Null), "{name} is {original:?}");
        }
        let instance = &other.instances(DATABASE)?[0];
        let is_same = instance["clusterName"] == "west" && instance["weight"] == 2.0 && instance["enabled"] == false;
        ensure!(is_same, "{instance}");
        ensure!(other.nacos("GET", "v1/console/namespaces")?.contains("Development"));
        Ok(())
    }
}

/// The address of a server for commands, in version 1 and in version 3.
fn addresses(nacos: &MigrationServer, gateway: &Nacos3Gateway) -> [String; 2] {
    [
        format!("nacos://127.0.0.1:{}", nacos.nacos_port),
        format!("nacos://{ACCOUNT}@{}", gateway.address),
    ]
}

#[tier(basic)]
fn both_versions_of_nacos_are_imported_with_the_times_of_configs() {
    run_scenario("import-nacos-versions", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        let gateway = Nacos3Gateway::start(nacos.nacos_port)?;
        nacos.fill()?;
        let lease = "metadata=preserved.ip.delete.timeout%3D900000,preserved.heart.beat.timeout%3D900000";
        nacos.nacos(
            "POST",
            &format!("v1/ns/instance?serviceName=cart&ip=10.0.0.1&port=80&{lease}"),
        )?;
        for address in addresses(&nacos, &gateway) {
            let orana = MigrationServer::start(scenario, &[])?;
            let import = format!("import --from {address}");
            orana.run(&import)?.expect(0, &[": 126 created, 0 updated", "1 live"])?;
            nacos.ensure_equal(&orana, &["createTime", "modifyTime"])?;
            ensure!(orana.instances("serviceName=cart")?[0]["ip"] == "10.0.0.1");

            nacos.publish(RULE, &format!("for-{}", orana.nacos_port))?;
            orana.run(&import)?.expect(0, &[": 0 created, 1 updated, 0 removed"])?;
            nacos.ensure_equal(&orana, &["createTime", "modifyTime"])?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_config_with_a_name_that_orana_rejects_is_reported_and_the_rest_is_copied() {
    run_scenario("import-nacos-names", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        let gateway = Nacos3Gateway::start(nacos.nacos_port)?;
        nacos.fill()?;
        nacos.publish(&format!("group=SHOP&dataId={RENAMED}"), "text")?;
        let orana = MigrationServer::start(scenario, &[])?;

        let import = orana.run(&format!("import --from nacos://{ACCOUNT}@{}", gateway.address))?;

        import.expect(
            6,
            &[&format!("cannot copy `/public/SHOP/{ILLEGAL_NAME}`"), ": 126 created"],
        )?;
        nacos.ensure_equal(&orana, &[])
    });
}

#[tier(basic)]
fn a_nacos_3_without_a_right_password_is_an_error_that_says_so() {
    run_scenario("import-nacos-login", 0, |scenario| {
        let orana = MigrationServer::start(scenario, &[])?;
        let gateway = Nacos3Gateway::start(orana.nacos_port)?;
        let address = gateway.address;
        let anonymous = orana.run(&format!("import --from nacos://{address}"))?;
        anonymous.expect(5, &["nacos://USER:PASSWORD@HOST"])?;
        let wrong = orana.run(&format!("export --to nacos://nacos:guess@{address}"))?;
        wrong.expect(5, &["rejects the username or password"])
    });
}

#[tier(basic)]
fn times_that_an_operator_may_not_set_make_the_import_incomplete() {
    run_scenario("import-nacos-operator", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        nacos.publish(RULE, "near")?;
        let orana = MigrationServer::start_with_administrator(scenario, &[])?;
        let created = orana
            .run("service-account create mover --role operator --user admin")?
            .text;
        let token = created.lines().next().unwrap_or_default();
        let import = format!("import --from nacos://127.0.0.1:{}", nacos.nacos_port);
        orana
            .run(&format!("{import} --token {token}"))?
            .expect(6, &["only its content was copied"])?;
        orana
            .run(&format!("{import} --user admin"))?
            .expect(0, &["1 unchanged"])?;
        ensure!(nacos.details(RULE, &["createTime"])? == orana.details(RULE, &["createTime"])?);
        Ok(())
    });
}

#[tier(basic)]
fn the_zip_file_of_nacos_is_imported_into_the_namespace_that_is_named() {
    run_scenario("import-nacos-zip", 0, |scenario| {
        let orana = MigrationServer::start(scenario, &[])?;
        orana.publish("group=SHOP&dataId=shop.yaml&type=yaml&desc=Settings", "first")?;
        let export = "/nacos/v3/admin/cs/config/export";
        let (_, file) = orana_tests::clients::http::binary_request(orana.nacos_port, "GET", export, "", &[])?;
        let path = scenario.dir().join("nacos_config_export.zip");
        std::fs::write(&path, file)?;
        orana.run("namespace create dev --name Development")?.expect(0, &[])?;
        let import = format!("import --from {}", path.display());

        orana.run(&import)?.expect(2, &["--namespace"])?;
        orana
            .run(&format!("{import} -n dev --follow"))?
            .expect(2, &["--follow"])?;
        orana
            .run(&format!("{import} -n dev --dry-run"))?
            .expect(0, &["1 new"])?;
        ensure!(orana.text(SETTINGS).is_err(), "a dry run has written");
        orana
            .run(&format!("{import} -n Development"))?
            .expect(0, &["wrote 1"])?;
        ensure!(orana.details(SETTINGS, &["content", "type", "desc"])? == ["first", "yaml", "Settings"]);

        orana.publish(SETTINGS, "second")?;
        orana.run(&format!("{import} -n dev"))?.expect(1, &["--policy"])?;
        orana
            .run(&format!("{import} -n dev --policy overwrite"))?
            .expect(0, &["wrote 1"])
    });
}

#[tier(basic)]
fn an_export_to_both_versions_of_nacos_overwrites_and_deletes_only_when_asked() {
    run_scenario("export-nacos", 0, |scenario| {
        for version in 0..2 {
            let orana = MigrationServer::start(scenario, &[])?;
            orana.fill()?;
            let nacos = MigrationServer::start(scenario, &[])?;
            let gateway = Nacos3Gateway::start(nacos.nacos_port)?;
            let command = format!("export --to {}", addresses(&nacos, &gateway)[version]);
            let export = |options: &str| orana.run(format!("{command} {options}").trim_end());

            export("--dry-run")?.expect(0, &["create     /dev/SHOP/shop.yaml", "126 new"])?;
            ensure!(nacos.text(RULE).is_err(), "a dry run has written");
            export("-n Development")?.expect(0, &["made 3 changes"])?;
            export("")?.expect(0, &["123 new, 0 changed, 3 the same, 0 only in Nacos"])?;
            orana.ensure_equal(&nacos, &[])?;

            // A ZooKeeper client spells the rule with `$`.
            let tree = TreeClient::new(orana.server.address())?;
            tree.put("/dubbo/config/dubbo/a.B$C::.tag-router", "far")?;
            orana.publish(MAPPING, "cart")?;
            orana.nacos("DELETE", &format!("v1/cs/configs?{SETTINGS}"))?;
            let instance = "ip=127.0.0.1&port=1&clusterName=west&ephemeral=false";
            orana.nacos("DELETE", &format!("v1/ns/instance?{DATABASE}&{instance}"))?;
            export("--diff")?.expect(
                1,
                &["conflict   /public/dubbo/a.B___C", "-near", "+far", "2 only in Nacos"],
            )?;
            ensure!(nacos.text(MAPPING)? == "shop", "an export with a conflict has written");
            export("--policy skip")?.expect(0, &["made 1 changes"])?;
            ensure!(nacos.text(RULE)? == "near" && nacos.text(MAPPING)? == "shop,cart");
            export("--policy overwrite")?.expect(0, &["stays      /dev/SHOP/shop.yaml"])?;
            ensure!(nacos.text(RULE)? == "far" && nacos.text(SETTINGS)? == "second");
            export("--prune")?.expect(1, &["--yes"])?;
            export("--prune --yes")?.expect(0, &["made 2 changes"])?;

            orana.nacos("POST", &format!("v1/ns/instance?{DATABASE}&{instance}"))?;
            orana.run("drain 127.0.0.1:1 --force")?.expect(0, &[])?;
            export("-n dev")?.expect(6, &["`127.0.0.1:1` is drained"])?;
            export("--prune --yes")?.expect(1, &["end it first"])?;

            tree.put("/dubbo/config/SHOP/two words", "text")?;
            export("")?.expect(6, &["`/public/SHOP/two words` is skipped", "0 only in Nacos"])?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn an_export_says_when_its_source_may_show_only_a_part() {
    run_scenario("export-nacos-partial", 0, |scenario| {
        let nacos = MigrationServer::start(scenario, &[])?;
        let export = format!("export --to nacos://127.0.0.1:{}/nacos --dry-run", nacos.nacos_port);
        let orana = MigrationServer::start_with_administrator(scenario, &[])?;
        let whole = orana.run(&format!("{export} --user admin"))?;
        ensure!(
            whole.code == Some(0) && !whole.text.contains("warning"),
            "{}",
            whole.text
        );

        let created = orana
            .run("service-account create team --role reader --scope namespace:dev --user admin")?
            .text;
        let token = created.lines().next().unwrap_or_default();
        let limited = format!("{export} --token {token}");
        orana.run(&limited)?.expect(0, &["this account has scopes"])?;
        orana
            .run(&format!("{limited} --prune"))?
            .expect(5, &["without scopes"])?;

        let full = MigrationServer::start(scenario, &[("disk-reserve", "1000000GiB")])?;
        orana_tests::scenario::eventually(super::CHANGE_TIMEOUT, || {
            full.run(&export)?.expect(0, &["this member cannot write"])
        })
    });
}
