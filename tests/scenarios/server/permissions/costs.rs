//! A team with valid permissions cannot keep the server, or other teams, from working.

use std::io::Write;
use std::net::{Ipv4Addr, TcpStream};
use std::thread;

use anyhow::ensure;
use orana_tests::clients::admin_client::{AdminClient, registration_path};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::health;
use orana_tests::{run_scenario, tier};

use super::client::create_node;
use super::fixture::{PermissionsFixture, REMOTE, TIMEOUT};

fn tag_rule(tags: usize, regex: &str) -> String {
    let tag = |number| format!("- {{name: t{number}, match: [{{key: k, value: {{regex: '{regex}'}}}}]}}\n");
    format!(
        "configVersion: v3.0\nkey: cart\ntags:\n{}",
        String::from_iter((0..tags).map(tag))
    )
}

#[tier(quick)]
fn a_viewers_dry_runs_leave_the_server_responsive() {
    run_scenario("costs-dry-runs", 0, |scenario| {
        let mut fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let viewer = fixture.add_user("eve", "viewer", "cart*")?.api();
        let provider = registration_path("cart.Api", "127.0.9.1:80", "application=cart");
        create_node(&mut fixture.root.zookeeper()?, &provider, "")?;
        let dry_run =
            |name: &str, content: &str| viewer.request(&format!("PUT /v1/configs/public/{name}?dry_run"), content);
        let wide_classes = tag_rule(20, &r"(?i)[\x00-\x{10FFFF}]".repeat(45));
        let words = tag_rule(1_000, r"\w{4}");
        let process = fixture.cluster.members.server(0).process()?.id();
        let before = health::resident_mib(process)?;

        let (peak, ()) = health::peak_while(process, || {
            thread::scope(|scope| {
                let rules = [&wide_classes, &words].into_iter().cycle().take(8);
                let runs = Vec::from_iter(rules.map(|rule| scope.spawn(|| dry_run("dubbo/cart.tag-router", rule))));
                while runs.iter().any(|run| !run.is_finished()) {
                    fixture.root.api().get("overview")?;
                }
                for run in runs {
                    let (status, body) = run.join().expect("a request does not panic")?;
                    ensure!(status == 200, "{body}");
                }
                Ok(())
            })?;
            let (status, _) = dry_run("DEFAULT_GROUP/cart.txt", &"\n".repeat(3 << 20))?;
            ensure!(status == 200);
            Ok(())
        })?;
        ensure!(peak < before + 100, "the memory has grown from {before} to {peak} MiB");
        Ok(())
    });
}

#[tier(basic)]
fn expensive_rules_are_stored_and_hide_no_other_problem() {
    run_scenario("costs-stored-rules", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let mut session = fixture.root.zookeeper()?;
        let methods = Vec::from_iter((0..20_000).map(|number| format!("m{number}"))).join(",");
        let conditions = "- method=m* => host=127.0.9.1\n".repeat(1_000);
        for (interface, application, conditions) in
            [("cart.Api", "cart", &*conditions), ("shop.Api", "shop", "- => port=1")]
        {
            let url = format!("dubbo://127.0.9.1:80/{interface}?application={application}&methods={methods}");
            let provider = format!("/dubbo/{interface}/providers/{}", orana_core::percent::encode(&url));
            create_node(&mut session, &provider, "")?;
            create_node(
                &mut session,
                &registration_path(interface, "127.0.9.2", "application=web"),
                "",
            )?;
            let rule = format!("/dubbo/config/dubbo/{interface}::.condition-router");
            create_node(&mut session, &rule, &format!("force: true\nconditions:\n{conditions}"))?;
        }
        let expensive = tag_rule(1_000, ".{1,255}");
        create_node(&mut session, "/dubbo/config/dubbo/cart.tag-router", &expensive)?;

        let api = fixture.root.api();
        eventually(TIMEOUT, || {
            let overview = api.get("overview")?;
            let problems = overview["problems"].as_array().into_iter().flatten();
            let found = Vec::from_iter(problems.map(|problem| format!("{} {}", problem["kind"], problem["subject"])));
            let expected = [r#""blocked" "shop.Api::""#, r#""invalid" "cart.tag-router""#];
            ensure!(found == expected, "{found:?}");
            Ok(())
        })?;
        let rule = api.get("configs/public/dubbo/cart.tag-router")?;
        ensure!(rule["content"] == expensive);
        ensure!(
            rule["warnings"].to_string().contains("too expensive"),
            "{}",
            rule["warnings"]
        );
        Ok(())
    });
}

#[tier(basic)]
fn unfinished_bodies_of_one_account_leave_room_for_a_large_publish() {
    run_scenario("costs-bodies", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let port = fixture.ports.nacos;
        let reader = fixture.add_user("eve", "reader", "namespace:dev")?.http(port);
        let mut unfinished = Vec::new();
        for number in 0..32 {
            let mut socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
            let head = format!(
                "Host: localhost\r\nTransfer-Encoding: chunked\r\n{}{}",
                http::FORM,
                reader.headers()
            );
            write!(socket, "POST /nacos/v1/cs/configs/listener HTTP/1.1\r\n{head}\r\n")?;
            // Half of them send enough to count as large.
            if number % 2 == 1 {
                write!(socket, "{:x}\r\n{}\r\n", (1 << 20) + 1, "a".repeat((1 << 20) + 1))?;
            }
            unfinished.push(socket);
        }

        let publisher: AdminClient = fixture.root.http(port).with(http::FORM.trim());
        let form = format!("tenant=prod&group=G&dataId=large.txt&content={}", "a".repeat(2 << 20));
        publisher.expect(200, "POST /nacos/v1/cs/configs", form)?;
        // The publish has not waited for them to time out.
        for socket in &unfinished {
            socket.set_nonblocking(true)?;
            ensure!(socket.peek(&mut [0]).is_err(), "an unfinished request has ended");
        }
        Ok(())
    });
}
