//! Writes that would lose something say so first.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::host::paths;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;

const CONFIG: &str = "configs/public/G/pay.properties";

/// Runs `orana`, and checks its exit code and a part of its standard error.
fn ensure_outcome(api: &AdminClient, arguments: &str, code: i32, note: &str) -> Result<()> {
    let output = Command::new(paths::orana_binary()?)
        .args(arguments.split(' '))
        .args(["--server", &format!("127.0.0.1:{}", api.port)])
        .env_remove("ORANA_BIN")
        .output()?;
    let notes = String::from_utf8(output.stderr)?;
    ensure!(
        output.status.code() == Some(code) && notes.contains(note),
        "orana {arguments}: {}: {notes}",
        output.status
    );
    Ok(())
}

/// Returns the id of the change.
fn write(api: &AdminClient, text: &str) -> Result<String> {
    let (status, _) = api.request(&format!("GET /v1/{CONFIG}"), "")?;
    let condition = if status == 200 { "if_match" } else { "if_none_match" };
    let (_, written) = api.request(&format!("PUT /v1/{CONFIG}?{condition}=*"), text)?;
    Ok(written["id"].as_str().context("nothing was written")?.to_owned())
}

#[tier(basic)]
fn no_command_ends_or_overtakes_a_canary_release_without_saying_so() {
    run_scenario("safeguards-canary", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let release = || api.start_canary(200, CONFIG, "10.1.0.1", "a=gray");
        let created = write(&api, "a=1")?;
        let changed = write(&api, "a=2")?;
        release()?;
        ensure_outcome(
            &api,
            &format!("undo {changed}"),
            0,
            "its clients do not receive this change",
        )?;

        let file = scenario.dir().join("text");
        std::fs::write(&file, "a=1")?;
        let put = format!("config put G/pay.properties --file {}", file.display());
        let undo = format!("undo {created}");
        for command in [&put, &undo] {
            release()?;
            ensure_outcome(&api, command, 1, "ends the canary release")?;
            ensure_fields(&api.get(CONFIG)?, json!({"content": "a=1", "canary_content": "a=gray"}))?;
            ensure_outcome(&api, &format!("{command} --yes"), 0, "ends the canary release")?;
            api.expect(409, &format!("PATCH /v1/{CONFIG}/rollout"), json!({"action": "abort"}))?;
        }
        api.expect(404, &format!("GET /v1/{CONFIG}"), "")?;

        release()?;
        ensure_outcome(&api, "config get G/pay.properties", 3, "`--canary` shows its content")
    });
}

#[tier(basic)]
fn a_masked_text_is_not_published_without_a_question() {
    run_scenario("safeguards-mask", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        write(&api, "a=1\npassword=sesame\n")?;
        let masked = api.get(CONFIG)?["masked_content"].clone();
        let file = scenario.dir().join("text");
        std::fs::write(&file, masked.as_str().context("nothing is masked")?)?;
        let put = format!("config put G/pay.properties --file {}", file.display());
        ensure_outcome(&api, &put, 2, "line 2 of `pay.properties` has the mask")?;
        ensure_fields(&api.get(CONFIG)?, json!({"content": "a=1\npassword=sesame\n"}))?;

        ensure_outcome(
            &api,
            &format!("{put} --yes"),
            2,
            "line 2 of `pay.properties` has the mask",
        )?;

        // A new line that only looks masked replaces no secret.
        std::fs::write(&file, "a=1\nbanner=******\n")?;
        ensure_outcome(&api, &put, 1, "line 2 of `pay.properties` has the mask")?;
        api.command(&format!("{put} --yes"))?;
        ensure_outcome(&api, "config get G/pay.properties", 0, "do not publish this content")?;
        std::fs::write(&file, "a=2\nbanner=******\n")?;
        api.command(&put).map(drop)
    });
}

#[tier(basic)]
fn a_deletion_and_a_second_undo_are_called_by_their_names() {
    run_scenario("safeguards-words", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        write(&api, "a=1")?;
        let output = api.command("config delete G/pay.properties")?;
        let (_, undo) = output
            .split_once("deleted in namespace `public`; undo it with `orana ")
            .context(output.clone())?;
        let undo = undo.trim_end().trim_end_matches('`');
        api.command(undo)?;
        ensure_outcome(&api, undo, 1, "already undone")?;
        write(&api, "a=2")?;
        ensure_outcome(&api, undo, 1, "changed again")
    });
}

#[tier(basic)]
fn an_operator_can_publish_despite_any_syntax_error() {
    run_scenario("safeguards-syntax", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        for (key, invalid, valid) in [
            ("a.json", "{", "{\n// a comment\n}"),
            ("a.yaml", "a: b: c", "a: 'b: c'"),
            ("a.properties", r"a=C:\users", r"a=C:\\users"),
            ("a.condition-router", "conditions: [", "conditions: ['=> region=east']"),
        ] {
            let directory = scenario.dir().join(key);
            std::fs::create_dir_all(directory.join("dubbo"))?;
            let name = format!("dubbo/{key}");
            let file = directory.join(&name);
            let put = format!("config put {name} --file {}", file.display());
            let import = format!("config import {} --policy overwrite", directory.display());
            let rollback = format!("config rollback {name} 2");
            let canary = format!("config put {name} --yes --canary 10.1.0.1 --file {}", file.display());
            let path = format!("configs/public/{name}");
            for (command, field) in [
                (&put, "content"),
                (&import, "content"),
                (&rollback, "content"),
                (&canary, "canary_content"),
            ] {
                std::fs::write(&file, valid)?;
                api.command(&put)?;
                std::fs::write(&file, invalid)?;
                let skips_question = if command.contains("--yes") {
                    command.clone()
                } else {
                    format!("{command} --yes")
                };
                ensure_outcome(&api, &skips_question, 1, "add `--force`")?;
                ensure_fields(&api.get(&path)?, json!({"content": valid}))?;
                ensure_outcome(&api, &format!("{command} --force"), 0, "line 1")?;
                ensure!(api.get(&path)?[field] == invalid, "{command}");
            }
            api.command(&format!("rollout promote {name} --force"))?;
            ensure_fields(&api.get(&path)?, json!({"content": invalid}))?;
        }

        // A client may fill in the placeholder before it parses the text.
        let file = scenario.dir().join("doubtful");
        std::fs::write(&file, r#"{"a": ${A}}"#)?;
        let put = format!("config put G/c.json --file {}", file.display());
        ensure_outcome(&api, &put, 1, "add `--yes`")?;
        ensure_outcome(&api, &format!("{put} --yes"), 0, "may not be valid JSON")?;

        let written = api.expect(201, "PUT /v1/configs/public/G/b.json?if_none_match=*", "{")?;
        ensure_fields(&written, json!({"validation_warnings": [{"code": "invalid-syntax"}]}))?;
        let rule = "PUT /v1/configs/public/dubbo/b.tag-router?if_none_match=*";
        api.expect(422, rule, "tags: [")?;
        api.expect(201, &format!("{rule}&force=true"), "tags: [").map(drop)
    });
}

#[tier(basic)]
fn a_named_import_prunes_only_its_own_configs_and_can_be_undone() {
    run_scenario("safeguards-prune", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let import = |name: &str, files: &[(&str, &str)], options: &str| {
            let directory = tempfile::tempdir_in(scenario.dir())?;
            for (file, content) in files {
                std::fs::write(directory.path().join(file), content)?;
            }
            api.command(&format!(
                "config import {} -g G --name {name} {options}",
                directory.path().display()
            ))
        };
        let names = || {
            let list = api.get("configs")?;
            let rows = list["configs"].as_array().context("no configs")?.iter();
            let mut names = Vec::from_iter(rows.filter_map(|row| row["data_id"].as_str()));
            names.sort_unstable();
            anyhow::Ok(names.join(" "))
        };
        api.expect(201, "PUT /v1/configs/public/G/manual?if_none_match=*", "1")?;
        let first = ["kept", "gone", "emptied", "moved", "manual"].map(|file| (file, "1"));
        import("shop", &first, "--policy skip")?;
        let of_bank = [("moved", "1"), ("foreign", "1")];
        let refusal = import("bank", &of_bank, "--policy overwrite")
            .err()
            .context("no question")?;
        ensure!(
            refusal.to_string().contains("belongs to the import `shop`"),
            "{refusal}"
        );
        import("bank", &of_bank, "--policy overwrite --yes")?;
        api.command("config clone G/gone --to-group COPY")?;
        let before = names()?;

        ensure!(import("shop", &[], "--prune").is_err() && import("shop", &[("kept", "")], "--prune").is_err());
        let second = [("kept", "2"), ("emptied", "")];
        ensure!(
            import("shop", &second, "--prune").is_err(),
            "a conflict stops the deletions too"
        );
        ensure!(names()? == before);

        let output = import("shop", &second, "--prune --policy overwrite")?;
        ensure!(output.contains("1 changed, 0 the same, 1 absent"), "{output}");
        ensure!(names()? == "emptied foreign gone kept manual moved", "{}", names()?);
        api.expect(404, "GET /v1/configs/public/G/gone", "")?;
        let (_, undo) = output.split_once("undo it with `orana ").context(output.clone())?;
        api.command(undo.trim_end().trim_end_matches('`'))?;
        ensure!(names()? == before && api.command("config get G/kept")? == "1");
        ensure!(import("shop", &second, "--prune --policy overwrite --dry-run")?.contains("1 absent"));
        Ok(())
    });
}
