//! The pages of configurations and changes without JavaScript, compared with what Nacos clients get.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;

use super::{Browser, STOCK, register_stock};
use crate::operator::config_bytes::{ensure_bytes, write_bytes};
use crate::operator::configs::{Listener, ensure_texts};

const PAGE: &str = "/configs/public/G/pay.yaml";

fn unescape(html: &str) -> String {
    let entities = [
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#60;", "<"),
        ("&#62;", ">"),
        ("&#38;", "&"),
    ];
    entities
        .iter()
        .fold(html.to_owned(), |text, (entity, letter)| text.replace(entity, letter))
}

impl Browser {
    /// Presses the main button of the open review, which sends its hidden fields and these.
    fn confirm_review(&mut self, entered: &[(&str, &str)]) -> Result<&Browser> {
        let (_, review) = self.html.split_once("data-review").context("no review is open")?;
        let review = review.split("</dialog>").next().unwrap_or_default();
        let mut hidden = Vec::new();
        for field in review.split(r#"<input type="hidden" name=""#).skip(1) {
            let parts: Vec<&str> = field.splitn(4, '"').collect();
            // Browsers send each line end as CR LF.
            let value = unescape(parts[2]).replace("\r\n", "\n").replace('\n', "\r\n");
            hidden.push((parts[0].to_owned(), value));
        }
        let mut fields: Vec<(&str, &str)> = hidden.iter().map(|(name, value)| (&**name, &**value)).collect();
        fields.extend(entered);
        self.submit(&self.path.clone(), "confirm", &fields)
    }

    fn review_text(&mut self, text: &str, etag: &str) -> Result<&Browser> {
        self.submit(&format!("{PAGE}/publish"), "", &[("content", text), ("etag", etag)])
    }
}

/// Returns the entity tag.
fn write(api: &AdminClient, text: &str) -> Result<String> {
    let (status, _) = api.request(&format!("GET /v1{PAGE}"), "")?;
    let condition = if status == 200 { "if_match" } else { "if_none_match" };
    let (_, written) = api.request(&format!("PUT /v1{PAGE}?{condition}=*"), text)?;
    Ok(written["etag"].as_str().context("nothing was written")?.to_owned())
}

#[tier(basic)]
fn in_development_mode_a_remote_browser_publishes_through_the_nacos_port() {
    run_scenario("console-development", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("dev", "true"), ("test-remote-clients", "true")])?;
        let mut browser = Browser::new(cluster.ports[0].nacos);
        browser
            .open("/nacos")?
            .shows(&["Development mode: no authentication"])?;
        browser.review_text("size: 1", "")?;
        browser.confirm_review(&[])?.shows(&["Version 1 is live"])?;
        let listeners = [Listener::start(cluster.ports[0].nacos, "10.1.0.1", "east")?];
        ensure_texts(&listeners, &["size: 1"])
    });
}

#[tier(basic)]
fn nothing_is_published_or_deleted_without_its_review() {
    run_scenario("console-config-review", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let mut browser = Browser::new(api.port);
        browser.submit("/configs/new", "confirm", &[("data_id", "pay.yaml"), ("group", "G")])?;
        browser.shows(&["A new configuration in the group G"])?;
        browser.review_text("size: 1\r\npassword: sesame\r\n", "")?;
        browser.confirm_review(&[])?.shows(&["Version 1 is live"])?;
        ensure!(!browser.html.contains("sesame"), "{}", browser.html);
        browser.open(&format!("{PAGE}?secrets=true"))?.shows(&["sesame"])?;
        let listeners = [Listener::start(cluster.ports[0].nacos, "10.1.0.1", "east")?];
        ensure_texts(&listeners, &["size: 1\npassword: sesame\n"])?;

        let etag = write(&api, "size: 1")?;
        browser.review_text("size: [", &etag)?;
        browser.shows(&["Line 1 is not valid YAML", "1 client will receive this", "<ins>[</ins>"])?;
        browser.confirm_review(&[])?;
        ensure_texts(&listeners, &["size: 1"])?;
        browser.open("/configs")?.shows(&["Your draft"])?;
        browser.open(&format!("{PAGE}/edit"))?.shows(&["size: [</textarea>"])?;
        browser.review_text("size: [", &etag)?;
        browser.confirm_review(&[("despite_warning", "true")])?;
        browser.shows(&["0 of 1 client has version 3"])?;
        ensure_texts(&listeners, &["size: ["])?;
        let published = browser.path.clone();
        browser.open(&published)?.shows(&["1 of 1 client has version 3"])?;

        let (_, id) = published.split_once("change=").context("no change")?;
        browser.open(&format!("/changes/{id}/undo"))?.shows(&["<del>[</del>"])?;
        browser.confirm_review(&[("reason", "a typing error")])?;
        ensure_texts(&listeners, &["size: 1"])?;
        browser
            .open("/changes?q=typing")?
            .shows(&["undid a change to", "a typing error"])?;

        browser.open(&format!("{PAGE}/delete"))?.shows(&["1 client listens"])?;
        browser
            .confirm_review(&[("data_id", "other")])?
            .shows(&["Nothing was deleted"])?;
        write(&api, "size: 2")?;
        browser
            .confirm_review(&[("data_id", "pay.yaml")])?
            .shows(&["in the meantime"])?;
        browser.confirm_review(&[("data_id", "pay.yaml")])?;
        ensure!(listeners[0].read().is_err());
        browser.open("/configs/deleted")?.shows(&["restore?version=5"])?;
        browser.open(&format!("{PAGE}/restore?version=5"))?;
        browser.confirm_review(&[])?;
        ensure_texts(&listeners, &["size: 2"])
    });
}

#[tier(basic)]
fn an_edit_is_merged_with_a_later_version_and_keeps_its_line_ends() {
    run_scenario("console-config-merge", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let mut browser = Browser::new(api.port);
        let stored = |text: &str| ensure_fields(&api.get(&PAGE[1..])?, json!({"content": text}));
        let base = write(&api, "a: 1\r\nb: 1\r\nc: 1\r\n")?;
        browser
            .review_text("a: 1\nb: 1\nc: 1\n", &base)?
            .shows(&["No changes: the content"])?;

        browser.review_text("a: 2\nb: 1\nc: 1\n", &base)?;
        write(&api, "a: 1\r\nb: 1\r\nc: 3\r\n")?;
        browser
            .confirm_review(&[])?
            .shows(&["has published version 2 in the meantime"])?;
        stored("a: 1\r\nb: 1\r\nc: 3\r\n")?;
        browser.confirm_review(&[])?;
        stored("a: 2\r\nb: 1\r\nc: 3\r\n")?;

        browser
            .review_text("a: 1\nb: 1\nc: 4\n", &base)?
            .shows(&["Which version do you want to keep at line 3?"])?;
        browser
            .confirm_review(&[("conflict-0", "edited")])?
            .shows(&["<ins>4</ins>"])?;
        browser.confirm_review(&[])?;
        stored("a: 2\r\nb: 1\r\nc: 4\r\n")?;
        let comparison = format!("{PAGE}/history?with=1&version=4");
        browser.open(&comparison)?.shows(&["<ins>2</ins>", "<ins>4</ins>"])?;
        Ok(())
    });
}

#[tier(basic)]
fn a_canary_release_is_started_stopped_and_published_with_forms() {
    run_scenario("console-config-canary", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let mut browser = Browser::new(api.port);
        let etag = write(&api, "a: 1")?;
        let listeners = [
            Listener::start(cluster.ports[0].nacos, "10.1.0.1", "east")?,
            Listener::start(cluster.ports[0].nacos, "10.1.0.2", "canary")?,
        ];
        let start = |browser: &mut Browser, by: &str, value: &str| {
            let fields = [("content", "a: 2"), ("etag", &etag), ("by", by), (by, value)];
            browser.submit(&format!("{PAGE}/rollout/start"), "", &fields)?;
            browser.confirm_review(&[]).map(drop)
        };
        let canary = format!("{PAGE}/rollout");
        browser.submit(
            &format!("{canary}/audience"),
            "",
            &[("content", "a: 2"), ("etag", &etag)],
        )?;
        browser.shows(&[r#"name="address" value="10.1.0.2""#, "zone=canary"])?;
        start(&mut browser, "address", "10.9.9.9")?;
        browser.shows(&["No listening Nacos client matches"])?;
        ensure!(api.get(&PAGE[1..])?["canary"].is_null());

        start(&mut browser, "address", "10.1.0.1")?;
        ensure_texts(&listeners, &["a: 2", "a: 1"])?;
        browser
            .open(&canary)?
            .shows(&["1 of 2 clients has the canary content"])?;
        browser.open(&format!("{canary}/abort"))?;
        browser.confirm_review(&[])?.shows(&["aborted the rollout"])?;
        ensure_texts(&listeners, &["a: 1", "a: 1"])?;

        start(&mut browser, "label", "zone=canary")?;
        ensure_texts(&listeners, &["a: 1", "a: 2"])?;
        browser
            .open(&format!("{canary}/publish"))?
            .shows(&["Publish to 1 client"])?;
        browser.confirm_review(&[])?;
        ensure_texts(&listeners, &["a: 2", "a: 2"])?;
        ensure!(api.get(&PAGE[1..])?["canary"].is_null());
        browser
            .open(&format!("{PAGE}/history"))?
            .shows(&["Promoted", "Stopped", "zone=canary"])?;
        Ok(())
    });
}

#[tier(basic)]
fn invalid_json_and_invalid_rules_are_published_after_a_confirmation() {
    run_scenario("console-config-invalid", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let mut browser = Browser::new(api.port);
        for path in ["configs/public/G/a.json", "configs/public/dubbo/a.tag-router"] {
            browser.submit(&format!("/{path}/publish"), "confirm", &[("content", "{")])?;
            api.expect(404, &format!("GET /v1/{path}"), "")?;
            browser.confirm_review(&[("despite_warning", "true")])?;
            ensure_fields(&api.get(path)?, json!({"content": "{"}))?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_rule_that_cuts_consumers_off_needs_a_tick_in_the_editor_too() {
    run_scenario("console-config-rule", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        register_stock(&cluster, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let mut browser = Browser::new(api.port);
        let review = format!("/configs/public/dubbo/{STOCK}::.condition-router/publish");
        browser.submit(&review, "confirm", &[("content", "conditions: [")])?;
        browser.shows(&["Line 1 has an error"])?;
        let rule = format!("scope: service\nkey: '{STOCK}::'\nforce: true\nconditions:\n- => region=nowhere\n");
        browser.submit(&review, "confirm", &[("content", &rule)])?;
        browser.shows(&["checkout", r#"name="accept""#])?;
        ensure_fields(&api.get("rules")?, json!({"total": 0}))?;
        browser.confirm_review(&[("accept", "true")])?;
        ensure_fields(&api.get("rules")?, json!({"total": 1}))
    });
}

#[tier(basic)]
fn a_canary_text_is_merged_with_what_was_written_since_its_start() {
    run_scenario("console-config-canary-merge", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let mut browser = Browser::new(api.port);
        write(&api, "a: 1\nb: 1\nd: 1\n")?;
        api.start_canary(200, PAGE, "zone=canary", "a: first\nb: 1\nd: 1\n")?;
        let hotfix = "POST /nacos/v1/cs/configs?dataId=pay.yaml&group=G&content=a:%201%0Ab:%201%0Ad:%20hotfix%0A";
        AdminClient::new(cluster.ports[0].nacos).expect(200, hotfix, "")?;
        api.start_canary(200, PAGE, "zone=canary", "a: gray\nb: 1\nd: 1\n")?;

        browser
            .open(&format!("{PAGE}/rollout/publish"))?
            .shows(&["has published version 2 in the meantime"])?;
        browser.confirm_review(&[])?;
        ensure_fields(
            &api.get(&PAGE[1..])?,
            json!({"content": "a: gray\nb: 1\nd: hotfix\n", "canary": null}),
        )
    });
}

#[tier(basic)]
fn an_operator_is_offered_no_change_in_a_namespace_that_it_may_only_read() {
    run_scenario("console-config-read-only", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let port = cluster.ports[0].http;
        let root = AdminClient::new(port).set_up(&cluster.members.server(0).data())?;
        root.expect(201, "POST /v1/namespaces", json!({"id": "dev"}))?;
        let scopes = ["namespace:dev", "read:namespace:public"];
        let user = json!({"name": "bob", "password": PASSWORD, "role": "operator", "scopes": scopes});
        root.expect(201, "POST /v1/users", user)?;
        let mut browser = Browser::new(port);
        browser.submit("/login", "log_in", &[("name", "bob"), ("password", PASSWORD)])?;

        for (page, may_write) in [("/configs/dev/G/pay.yaml", true), (PAGE, false)] {
            root.expect(201, &format!("PUT /v1{page}?if_none_match=*"), "a: 1")?;
            root.start_canary(200, page, "10.1.0.1", "a: 2")?;
            for (tab, action) in [("", "/edit"), ("", "/delete"), ("/rollout", "/rollout/abort")] {
                browser.open(&format!("{page}{tab}"))?.shows(&["pay.yaml"])?;
                let is_offered = browser.html.contains(&format!("{page}{action}"));
                ensure!(is_offered == may_write, "{page}{action}: {}", browser.html);
            }
        }
        Ok(())
    });
}

#[tier(quick)]
fn pages_say_that_the_listeners_of_an_unresponsive_member_are_missing() {
    run_scenario("console-config-unresponsive", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let etag = write(&api, "a: 1")?;
        let mut browser = Browser::new(api.port);
        let tab = format!("{PAGE}/listeners");
        browser.open(&tab)?.shows(&["No client listens to the data ID"])?;

        cluster.members.kill(&[2])?;
        // The others may have to elect a leader first.
        eventually(Duration::from_secs(60), || api.get(&PAGE[1..]).map(drop))?;
        browser.open(&tab)?.shows(&["The list of listeners is incomplete"])?;
        ensure!(!browser.html.contains("No client listens to the data ID"));
        browser
            .review_text("a: 2", &etag)?
            .shows(&["Cannot determine which clients will receive this"])
    });
}

#[tier(basic)]
fn content_that_a_browser_would_corrupt_is_read_only_but_can_be_restored() {
    run_scenario("console-config-bytes", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = AdminClient::new(ports.http);
        let mut browser = Browser::new(api.port);
        let explanation = ["would corrupt it"];
        for content in [b"a: \xd6\xd0", b"a: b\0"] {
            write_bytes(ports, "G/pay.yaml", content)?;
            let stored = api.get("configs/public/G/pay.yaml")?;
            let form = [
                ("content", "a: \u{fffd}"),
                ("etag", stored["etag"].as_str().context("no ETag")?),
            ];
            browser.open(PAGE)?.shows(&explanation)?;
            for page in ["edit", "check", "publish", "rollout/start", "rollout/publish"] {
                browser
                    .submit(&format!("{PAGE}/{page}"), "confirm", &form)?
                    .shows(&explanation)?;
            }
            ensure_bytes(ports, "G/pay.yaml", content)?;

            write(&api, "a: 1")?;
            let version = &stored["version"];
            browser
                .open(&format!("{PAGE}/edit?version={version}"))?
                .shows(&explanation)?;
            browser.open(&format!("{PAGE}/restore?version={version}"))?;
            browser.confirm_review(&[("despite_warning", "true")])?;
            ensure_bytes(ports, "G/pay.yaml", content)?;
        }
        Ok(())
    });
}
