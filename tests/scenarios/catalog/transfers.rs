//! Import, export, clone, the comparison of namespaces, and `load-configs`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::encode_segment;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(60);
const RULE: &str = "key: shop\ntags:\n- name: gray\n  addresses: ['10.0.0.1:80']\n";

/// `public` has `G/changed`, `G/new.yaml` and `G/same`. `dev` has another `G/changed`, and the same `G/same`.
fn start(scenario: &TestScenario) -> Result<(ProtocolCluster, AdminClient)> {
    let cluster = ProtocolCluster::start(scenario, 1, &[])?;
    let api = AdminClient::new(cluster.ports[0].http);
    api.expect(201, "POST /v1/namespaces", json!({"id": "dev", "name": "tries"}))?;
    for (path, text) in [
        ("public/G/changed", "password: one\n"),
        (
            "public/G/new.yaml?format=yaml&description=d&application=shop&tags=core",
            "a: 1\n",
        ),
        ("public/G/same", "same"),
        ("dev/G/changed", "password: two\n"),
        ("dev/G/same", "same"),
    ] {
        let creator = api.with("If-None-Match: *");
        creator.expect(201, &format!("PUT /v1/configs/{path}"), text)?;
    }
    Ok((cluster, api))
}

/// What a Nacos client gets.
fn text(api: &AdminClient, namespace: &str, key: &str) -> Result<Option<String>> {
    let (status, text) = api.request(
        &format!("GET /nacos/v1/cs/configs?tenant={namespace}&group=G&dataId={key}"),
        "",
    )?;
    Ok(text.as_str().filter(|_| status == 200).map(str::to_owned))
}

fn merged(mut base: Value, more: Value) -> Value {
    for (name, value) in more.as_object().into_iter().flatten() {
        base[name] = value.clone();
    }
    base
}

#[tier(basic)]
fn import_and_clone_have_a_plan_three_policies_one_entry_and_one_undo() {
    run_scenario("transfers-plan", 0, |scenario| {
        let (_cluster, api) = start(scenario)?;
        let exported = api.expect(
            200,
            "POST /v1/transfers/export",
            json!({"namespace": "public", "zip": true}),
        )?;
        for (action, fields) in [
            ("import", json!({"namespace": "dev", "archive": exported["archive"]})),
            ("clone", json!({"namespace": "public", "to": "dev"})),
        ] {
            let send = |status, more| {
                api.expect(
                    status,
                    &format!("POST /v1/transfers/{action}"),
                    merged(fields.clone(), more),
                )
            };
            let undo = |change: &Value| api.expect(200, &format!("POST /v1/changes/{}/undo", change["revision"]), "");
            let rows = json!([
                {"data_id": "new.yaml", "status": "new", "written": false, "listeners": 0},
                {"data_id": "changed", "status": "changed", "written": false},
                {"data_id": "same", "status": "same"},
            ]);
            ensure_fields(&send(200, json!({"dry_run": true}))?["configs"], rows)?;
            send(409, json!({}))?;
            ensure!(text(&api, "dev", "new.yaml")?.is_none());

            let skipped = send(200, json!({"policy": "skip"}))?;
            ensure!(text(&api, "dev", "changed")?.as_deref() == Some("password: two\n"));
            let attributes = json!({"content": "a: 1\n", "format": "yaml", "description": "d", "application": "shop"});
            ensure_fields(&api.get("configs/dev/G/new.yaml")?, attributes)?;
            undo(&skipped)?;

            send(412, json!({"policy": "overwrite", "planned_at": 1}))?;
            let overwritten = send(200, json!({"policy": "overwrite", "reason": "release"}))?;
            ensure!(text(&api, "dev", "changed")?.as_deref() == Some("password: one\n"));
            let entry = &api.get("audit?configs=true&namespace=dev")?["entries"][0];
            ensure_fields(entry, json!({"action": action, "reason": "release"}))?;
            ensure!(entry["configs"].as_array().map(Vec::len) == Some(2), "{entry}");
            ensure!(send(200, json!({}))?["id"].is_null());
            undo(&overwritten)?;
            ensure!(text(&api, "dev", "new.yaml")?.is_none());
            ensure!(text(&api, "dev", "changed")?.as_deref() == Some("password: two\n"));
        }
        Ok(())
    });
}

#[tier(basic)]
fn an_import_reports_what_it_leaves_out_and_takes_rules_and_thousands_of_files() {
    run_scenario("transfers-files", 0, |scenario| {
        let (_cluster, api) = start(scenario)?;
        let import = |status, files: Vec<Value>| {
            api.expect(
                status,
                "POST /v1/transfers/import",
                json!({"namespace": "public", "files": files}),
            )
        };
        let file = |path: &str, text: &str| json!({"path": path, "content": text});
        let files = vec![
            file("dubbo/shop.tag-router", RULE),
            file("G/broken.json", "{\n]"),
            file("../escape", "a"),
            file("mapping/a.Stock", "stock"),
        ];
        let expected = json!({
            "configs": [{"data_id": "broken.json", "error_line": 2, "written": true}, {"data_id": "shop.tag-router"}],
            "skipped": [{"path": "../escape", "reason": "name"}, {"reason": "generated"}],
        });
        ensure_fields(&import(200, files)?, expected)?;
        ensure_fields(
            &api.get("configs/public/dubbo/shop.tag-router")?,
            json!({"content": RULE}),
        )?;

        import(422, vec![file("README", "a")])?;
        let large = "a".repeat(6 << 20);
        import(413, vec![file("G/a", &large), file("G/b", &large)])?;
        let many = |count: usize| (0..count).map(|number| file(&format!("M/{number}"), "a")).collect();
        import(413, many(5_001))?;
        let change = import(200, many(2_000))?;
        ensure_fields(&api.get("configs?group=M")?, json!({"total": 2_000}))?;
        api.expect(200, &format!("POST /v1/changes/{}/undo", change["revision"]), "")?;
        ensure_fields(&api.get("configs?group=M")?, json!({"total": 0}))
    });
}

#[tier(basic)]
fn an_import_removes_a_wrapping_folder_and_takes_no_metadata_for_a_config() {
    run_scenario("transfers-wrapped", 0, |scenario| {
        let (_cluster, api) = start(scenario)?;
        let metadata = "metadata:\n- {dataId: a, group: G, type: json}\n";
        let import = |status, paths: &[&str]| {
            let mut files = vec![json!({"path": "export/.metadata.yml", "content": metadata})];
            files.extend(paths.iter().map(|path| json!({"path": path, "content": "{}"})));
            let request = json!({"namespace": "dev", "files": files});
            api.expect(status, "POST /v1/transfers/import", request)
        };
        let wrapped = import(200, &["export/G/a", "__MACOSX/._export"])?;
        ensure!(
            wrapped["configs"][1].is_null() && wrapped["skipped"][0].is_null(),
            "{wrapped}"
        );
        ensure_fields(&api.get("configs/dev/G/a")?, json!({"content": "{}", "format": "json"}))?;

        let skipped = json!([{"path": "export/.metadata.yml", "reason": "name"}]);
        ensure_fields(&import(200, &["G/b"])?["skipped"], skipped)?;
        import(422, &["other/G/a"]).map(drop)
    });
}

#[tier(basic)]
fn viewers_compare_and_plan_without_secrets_and_export_nothing() {
    run_scenario("transfers-viewer", 0, |scenario| {
        let (mut cluster, api) = start(scenario)?;
        let root = api.set_up(&cluster.members.server(0).data())?;
        let token = |account| {
            Ok::<_, anyhow::Error>(root.with_bearer(&root.expect(201, "POST /v1/service-accounts", account)?["token"]))
        };
        let viewer = token(json!({"name": "viewer", "role": "viewer"}))?;
        let compare = "transfers/compare?namespace=public&with=dev";
        let states = json!([
            {"data_id": "changed", "state": "different"},
            {"data_id": "new.yaml", "state": "only_first"},
            {"data_id": "same", "state": "same"},
        ]);
        ensure_fields(&viewer.get(compare)?["configs"], states)?;
        ensure!(root.get(compare)?.to_string().contains("+password: two"));

        viewer.expect(403, "POST /v1/transfers/export?namespace=public", "")?;
        for line in [
            &*format!("GET /v1/{compare}"),
            "POST /v1/transfers/export?namespace=public&dry_run",
            "POST /v1/transfers/clone?namespace=public&to=dev&policy=overwrite&dry_run",
            "POST /v1/transfers/clone?namespace=public&to=dev&to_group=H&dry_run",
        ] {
            let response = viewer.expect(200, line, "")?.to_string();
            ensure!(
                !response.contains("password: one") && !response.contains("password: two"),
                "{response}"
            );
        }
        let team = token(json!({"name": "team", "role": "operator", "scopes": ["namespace:dev"]}))?;
        let foreign = json!({"namespace": "public", "configs": ["G/changed"]});
        team.expect(403, "POST /v1/transfers/export", &foreign)?;
        team.expect(403, "POST /v1/transfers/clone", merged(foreign, json!({"to": "dev"})))?;
        team.expect(403, "POST /v1/transfers/clone?namespace=dev&to=public&policy=skip", "")?;
        root.expect(200, "POST /v1/transfers/export?namespace=dev", "")?;
        eventually(TIMEOUT, || {
            ensure_fields(
                &root.get("audit?q=export+root")?,
                json!({"entries": [{"namespaces": ["dev"]}]}),
            )
        })
    });
}

fn write(directory: &Path, path: &str, text: &str) -> Result<()> {
    let path = directory.join(path);
    fs::create_dir_all(path.parent().context("a directory")?)?;
    Ok(fs::write(path, text)?)
}

#[tier(basic)]
fn the_command_line_moves_configs_through_a_file_and_a_directory() {
    run_scenario("transfers-commands", 0, |scenario| {
        let (_cluster, api) = start(scenario)?;
        let directory = scenario.dir().join("git");
        let path = directory.display();
        api.with("If-None-Match: *")
            .expect(201, "PUT /v1/configs/public/.git/config", "forged")?;
        write(&directory, ".git/config", "own")?;
        write(&directory, "G/deleted", "old")?;
        let failure = api.command(&format!("config export {path}")).err();
        let failure = failure.context("an incomplete export")?.to_string();
        ensure!(failure.contains("exit status: 6"), "{failure}");
        ensure!(failure.contains("`G/deleted` has no configuration"), "{failure}");
        fs::remove_file(directory.join("G/deleted"))?;
        ensure!(fs::read_to_string(directory.join(".git/config"))? == "own");
        ensure!(fs::read_to_string(directory.join("G/new.yaml"))? == "a: 1\n");
        // An export of one file keeps the metadata of the others.
        api.command(&format!("config export {path} G/same -n tries"))?;
        ensure!(
            api.command(&format!("config import {path}"))?
                .contains("0 new, 0 changed, 3 the same")
        );

        write(&directory, "G/added.json", "{}")?;
        ensure!(api.command(&format!("config import {path} -n tries")).is_err());
        api.command(&format!("config import {path} -n tries --policy skip"))?;
        ensure_fields(&api.get("configs/dev/G/added.json")?, json!({"format": "json"}))?;
        ensure_fields(&api.get("configs/dev/G/new.yaml")?, json!({"description": "d"}))?;
        let compared = api.command("namespace compare public tries --diff")?;
        ensure!(
            compared.contains("only in tries") && compared.contains("+password: two"),
            "{compared}"
        );

        api.command(&format!("config export {path}.zip -n dev --group G"))?;
        // Configurations contain passwords.
        for file in [format!("{path}.zip"), format!("{path}/G/new.yaml")] {
            let mode = fs::metadata(&file)?.permissions().mode() & 0o777;
            ensure!(mode == 0o600, "{file} has the mode {mode:o}");
        }
        api.command(&format!("config import {path}.zip --policy overwrite --dry-run"))?;
        ensure!(text(&api, "public", "added.json")?.is_none());
        api.command(&format!("config import {path}.zip --policy overwrite"))?;
        ensure!(text(&api, "public", "changed")?.as_deref() == Some("password: two\n"));
        api.command("config clone new.yaml --group G --to tries --to-group H")?;
        ensure_fields(&api.get("configs/dev/H/new.yaml")?, json!({"tags": ["core"]}))?;

        let failure = api.command("config get G/..").err();
        let failure = failure.context("a key that no URL can have")?.to_string();
        ensure!(failure.contains("cannot send this request"), "{failure}");

        let linked = scenario.dir().join("linked");
        let outside = scenario.dir().join("outside");
        fs::create_dir_all(&linked)?;
        fs::create_dir_all(&outside)?;
        std::os::unix::fs::symlink(&outside, linked.join("G"))?;
        ensure!(api.command(&format!("config export {}", linked.display())).is_err());
        ensure!(fs::read_dir(outside)?.next().is_none());
        Ok(())
    });
}

#[tier(basic)]
fn an_export_skips_and_reports_the_names_that_it_cannot_write() {
    run_scenario("transfers-names", 0, |scenario| {
        let (cluster, api) = start(scenario)?;
        let longest = "a".repeat(256);
        for (status, group, data_id) in [
            (400, "..", "a"),
            (400, "G", "."),
            (200, ".git", "config"),
            (200, "G", "订单.yaml"),
            (200, "G", &longest),
        ] {
            let names = format!("tenant=dev&group={group}&dataId={}", encode_segment(data_id));
            api.expect(status, &format!("POST /nacos/v1/cs/configs?{names}&content=a"), "")?;
        }

        let path = "/nacos/v1/cs/configs?exportV2=true&tenant=dev";
        let (_, zipped) = http::binary_request(cluster.ports[0].nacos, "GET", path, "", &[])?;
        let files = orana_wire::nacos::archive::unzip(&zipped)?;
        ensure!(files.iter().any(|file| file.path == "G/订单.yaml"));
        let report = files.iter().find(|file| file.path == "skipped.txt");
        ensure!(report.context("a report")?.data.starts_with(b".git/config was skipped"));

        let directory = scenario.dir().join("export");
        let failure = api.command(&format!("config export {} -n dev", directory.display()));
        let failure = failure.err().context("an incomplete export")?.to_string();
        ensure!(failure.contains("(skipped: 2)"), "{failure}");
        ensure!(directory.join("G/订单.yaml").is_file());
        Ok(())
    });
}

fn start_loading(scenario: &TestScenario, members: usize) -> Result<(ProtocolCluster, AdminClient)> {
    let directory = scenario.dir().join("configs");
    for path in ["public/G/edited", "dev/G/deleted", "dev/G/a.yml"] {
        write(&directory, path, "first")?;
    }
    let cluster = ProtocolCluster::start(scenario, members, &[("load-configs", &directory.to_string_lossy())])?;
    let api = AdminClient::new(cluster.ports[0].http);
    Ok((cluster, api))
}

#[tier(basic)]
fn load_configs_fills_a_new_server_before_it_is_ready() {
    run_scenario("transfers-load", 0, |scenario| {
        let (_cluster, api) = start_loading(scenario, 1)?;
        ensure_fields(
            &api.get("configs/dev/G/a.yml")?,
            json!({"content": "first", "format": "yaml"}),
        )?;
        let created = api.expect(200, "GET /nacos/v1/console/namespaces", "")?;
        ensure_fields(
            &created["data"],
            json!([{"configCount": 1}, {"namespace": "dev", "configCount": 2}]),
        )
    });
}

#[tier(quick)]
fn members_load_configs_once_and_a_restart_overwrites_nothing() {
    run_scenario("transfers-reload", 0, |scenario| {
        let (mut cluster, api) = start_loading(scenario, 3)?;
        let is_loaded = |path: &str| {
            eventually(TIMEOUT, || {
                ensure_fields(&api.get(path)?, json!({"content": "first", "version": 1}))
            })
        };
        is_loaded("configs/public/G/edited")?;
        is_loaded("configs/dev/G/deleted")?;
        api.with("If-Match: *")
            .expect(200, "PUT /v1/configs/public/G/edited", "second")?;
        api.expect(200, "DELETE /v1/configs/dev/G/deleted", "")?;

        write(scenario.dir(), "configs/public/G/later", "first")?;
        cluster.members.kill(&[0])?;
        cluster.members.restart(&[0])?;
        is_loaded("configs/public/G/later")?;
        ensure!(text(&api, "public", "edited")?.as_deref() == Some("second"));
        ensure!(text(&api, "dev", "deleted")?.is_none());
        Ok(())
    });
}

#[tier(basic)]
fn the_console_imports_a_file_without_a_script_and_only_after_its_plan() {
    run_scenario("transfers-console", 0, |scenario| {
        let (cluster, api) = start(scenario)?;
        let port = cluster.ports[0].http;
        let (_, zipped) = http::binary_request(port, "POST", "/transfer/export", http::FORM, b"do=confirm")?;
        let form = http::multipart(&[("archive", &zipped), ("do", b"confirm")]);
        let (_, page) = http::binary_request(port, "POST", "/transfer/import?namespace=dev", http::MULTIPART, &form)?;
        let page = String::from_utf8(page)?;
        ensure!(page.contains("1 new, 1 changed, 1 the same"), "{page}");
        ensure!(text(&api, "dev", "new.yaml")?.is_none());

        let hidden = |name: &str| {
            let (_, rest) = page.split_once(&format!("name=\"{name}\" value=\""))?;
            Some(format!("{name}={}", encode_segment(rest.split('"').next()?)))
        };
        let fields = [hidden("archive"), hidden("planned-at")].map(Option::unwrap_or_default);
        let browser = api.with(http::FORM.trim());
        for (policy, status) in [("abort", 409), ("overwrite", 303)] {
            let form = format!("{}&policy={policy}&do=confirm", fields.join("&"));
            browser.expect(status, "POST /transfer/import?namespace=dev", form)?;
        }
        ensure!(text(&api, "dev", "changed")?.as_deref() == Some("password: one\n"));
        Ok(())
    });
}
