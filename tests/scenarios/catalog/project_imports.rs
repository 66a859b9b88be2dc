//! Importing configs in the forms that projects ship them in: a MySQL dump of Nacos, or a flat directory.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use orana_api::encode_segment;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::http;
use orana_tests::host::paths;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::json;

const DUMP: &str = r"INSERT INTO tenant_info VALUES (1,'1','dev','开发','Shared',NULL,0,0), (2,'1','unused','Unused',NULL,NULL,0,0);
INSERT INTO config_info (tenant_id, group_id, data_id, content, type, c_desc, encrypted_data_key) VALUES
('', 'G', 'shop.yml', 'a: 1\r\n', NULL, NULL, ''),
('dev', 'G', 'shop', 'a: \'你好\'\n', 'yaml', 'Storefront', ''),
('unlisted', 'G', 'cipher-aes-shop', 'c2VjcmV0', 'text', NULL, 'data-key');
INSERT INTO config_tags_relation VALUES (2,'core',NULL,'shop','G','dev',1), (2,'web',NULL,'shop','G','dev',2);
";
const MALFORMED_LINE_7: &str = "INSERT INTO config_info VALUES (1, 'cut off";

fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<(ProtocolCluster, AdminClient)> {
    let cluster = ProtocolCluster::start(scenario, 1, settings)?;
    let api = AdminClient::new(cluster.ports[0].http);
    Ok((cluster, api))
}

/// Returns the full path.
fn write(scenario: &TestScenario, path: &str, content: &str) -> Result<String> {
    let path = scenario.dir().join(path);
    fs::create_dir_all(path.parent().context("a directory")?)?;
    fs::write(&path, content)?;
    Ok(path.display().to_string())
}

fn ensure_fails(api: &AdminClient, command: &str, reason: &str) -> Result<()> {
    let error = api.command(command).err().context("the command succeeded")?;
    ensure!(error.to_string().contains(reason), "{error}");
    Ok(())
}

fn ensure_empty(api: &AdminClient) -> Result<()> {
    ensure!(api.get("namespaces")?["namespaces"][1].is_null());
    ensure_fields(&api.get("configs")?, json!({"total": 0}))
}

fn ensure_imported(api: &AdminClient) -> Result<()> {
    let namespaces = json!([
        {"id": "public"},
        {"id": "dev", "name": "开发", "description": "Shared"},
        {"id": "unlisted"},
        {"id": "unused", "name": "Unused"},
    ]);
    ensure_fields(&api.get("namespaces")?["namespaces"], namespaces)?;
    ensure_fields(
        &api.get("configs/public/G/shop.yml")?,
        json!({"content": "a: 1\r\n", "format": "yaml"}),
    )?;
    let shop =
        json!({"content": "a: '你好'\n", "format": "yaml", "description": "Storefront", "tags": ["core", "web"]});
    ensure_fields(&api.get("configs/dev/G/shop")?, shop)?;
    let encrypted = api.expect(
        200,
        "GET /nacos/v1/cs/configs?show=all&tenant=unlisted&group=G&dataId=cipher-aes-shop",
        "",
    )?;
    ensure_fields(
        &encrypted,
        json!({"content": "c2VjcmV0", "encryptedDataKey": "data-key"}),
    )
}

#[tier(basic)]
fn a_dump_is_imported_as_one_change_or_not_at_all() {
    run_scenario("import-dump", 0, |scenario| {
        let (_cluster, api) = start(scenario, &[])?;
        let malformed = write(scenario, "malformed.sql", &format!("{DUMP}{MALFORMED_LINE_7}"))?;
        ensure_fails(&api, &format!("config import {malformed}"), "line 7 of the SQL dump")?;
        let import = format!("config import {}", write(scenario, "nacos.sql", DUMP)?);
        let plan = api.command(&format!("{import} --dry-run"))?;
        ensure!(plan.contains("new namespaces: dev, unlisted, unused"), "{plan}");
        ensure_empty(&api)?;

        let output = api.command(&import)?;
        ensure_imported(&api)?;
        ensure!(api.command(&import)?.contains("nothing was written"));
        api.command("namespace delete unused")?;
        ensure!(api.command(&import)?.contains("created the namespaces"));
        ensure_imported(&api)?;

        let (_, undo) = output.split_once("`orana ").context("no undo command")?;
        api.command(undo.trim_end_matches(['`', '\n']))?;
        ensure_fields(&api.get("configs")?, json!({"total": 0}))?;
        api.command(&format!("{import} -n dev"))?;
        ensure_fields(&api.get("configs")?, json!({"total": 1}))?;
        api.command(&format!("{import} -n dev -A"))?;
        ensure_imported(&api)
    });
}

#[tier(basic)]
fn a_dump_cannot_write_or_create_namespaces_outside_the_scope_of_its_account() {
    run_scenario("import-dump-scope", 0, |scenario| {
        let (mut cluster, api) = start(scenario, &[])?;
        let root = api.set_up(&cluster.members.server(0).data())?;
        let account = json!({"name": "team", "role": "operator", "scopes": ["namespace:public"]});
        let team = root.with_bearer(&root.expect(201, "POST /v1/service-accounts", account)?["token"]);
        let import = |status, dump: &str, all_namespaces: bool| {
            let archive = BASE64_STANDARD.encode(dump);
            let request = json!({"namespace": "public", "all_namespaces": all_namespaces, "archive": archive});
            team.expect(status, "POST /v1/transfers/import", request)
        };
        import(403, DUMP, true)?;
        let only_public_configs = DUMP.replace("('dev'", "(''").replace("('unlisted'", "(''");
        import(403, &only_public_configs, true)?;
        ensure_empty(&root)?;
        import(200, DUMP, false)?;
        ensure_fields(&root.get("configs")?, json!({"total": 1}))
    });
}

#[tier(basic)]
fn the_console_previews_and_imports_a_dump() {
    run_scenario("import-dump-console", 0, |scenario| {
        let (_cluster, api) = start(scenario, &[])?;
        let upload = |dump: &str| -> Result<String> {
            let form = http::multipart(&[("archive", dump.as_bytes())]);
            let (_, page) = http::binary_request(api.port, "POST", "/transfer/import", http::MULTIPART, &form)?;
            Ok(String::from_utf8(page)?)
        };
        let page = upload(&format!("{DUMP}{MALFORMED_LINE_7}"))?;
        ensure!(page.contains("Line 7 of the SQL dump"), "{page}");
        let page = upload(DUMP)?;
        ensure!(page.contains("will be created: dev, unlisted, unused"), "{page}");
        ensure_empty(&api)?;

        let archive = encode_segment(&BASE64_STANDARD.encode(DUMP));
        let form = format!("archive={archive}&planned-at=0&do=confirm");
        api.with(http::FORM.trim()).expect(303, "POST /transfer/import", form)?;
        ensure_imported(&api)
    });
}

#[tier(basic)]
fn a_flat_directory_is_imported_into_a_group() {
    run_scenario("import-flat", 0, |scenario| {
        let (_cluster, api) = start(scenario, &[])?;
        let import = format!("config import {}/flat", scenario.dir().display());
        for name in ["shop.yml", "README.md", ".env"] {
            write(scenario, &format!("flat/{name}"), "a: 1")?;
        }
        ensure_fails(&api, &import, "--group DEFAULT_GROUP")?;
        write(scenario, "flat/pay/pay.yml", "b: 1")?;
        let import = format!("{import} --group G");
        ensure_fails(&api, &format!("{import} -A"), "is for a SQL dump")?;
        api.command(&import)?;
        ensure_fields(&api.get("configs")?, json!({"total": 2}))?;
        ensure_fields(
            &api.get("configs/public/G/shop.yml")?,
            json!({"content": "a: 1", "format": "yaml"}),
        )?;
        ensure_fields(&api.get("configs/public/G/pay.yml")?, json!({"content": "b: 1"}))?;

        write(scenario, "flat/pay/shop.yml", "a: 2")?;
        ensure_fails(&api, &import, "has the same data ID")?;
        write(scenario, "flat/.metadata.yml", "metadata: []")?;
        ensure_fails(&api, &import, "this is an export")
    });
}

#[tier(basic)]
fn load_configs_takes_a_dump() {
    run_scenario("load-dump", 0, |scenario| {
        let (_cluster, api) = start(scenario, &[("load-configs", &write(scenario, "nacos.sql", DUMP)?)])?;
        ensure_imported(&api)
    });
}

#[tier(basic)]
fn load_configs_takes_a_flat_directory() {
    run_scenario("load-flat", 0, |scenario| {
        write(scenario, "flat/shop.yml", "a: 1")?;
        let directory = scenario.dir().join("flat");
        let (_cluster, api) = start(scenario, &[("load-configs", &directory.to_string_lossy())])?;
        ensure_fields(
            &api.get("configs/public/DEFAULT_GROUP/shop.yml")?,
            json!({"content": "a: 1"}),
        )
    });
}

#[tier(basic)]
fn load_configs_rejects_a_malformed_file_before_it_creates_the_data_directory() {
    run_scenario("load-malformed", 0, |scenario| {
        write(scenario, "sql/nacos.sql", &format!("{DUMP}{MALFORMED_LINE_7}"))?;
        write(scenario, "tree/first/G/shop.yml", "a: 1")?;
        write(scenario, "tree/second/.metadata.yml", "metadata:\n- group: G\n")?;
        for (source, reason) in [
            ("sql/nacos.sql", "line 7"),
            ("tree", "line 2"),
            ("sql", "name that file"),
        ] {
            // A server that wrongly starts would otherwise keep the test waiting.
            let mut server = Command::new("timeout");
            server.arg("60").arg(paths::orana_binary()?);
            server.args(["server", "--data", "data", "--load-configs", source]);
            let output = server.env_remove("ORANA_BIN").current_dir(scenario.dir()).output()?;
            let error = String::from_utf8(output.stderr)?;
            ensure!(!output.status.success() && error.contains(reason), "{error}");
            ensure!(!scenario.dir().join("data").exists());
        }
        Ok(())
    });
}
