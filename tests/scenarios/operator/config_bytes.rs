//! Content that is not UTF-8 keeps every byte, whichever way an operator changes or moves it.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, bail, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, register_all, registration_path};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::{http, requests};
use orana_tests::host::paths;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::nacos::archive::{self, ArchiveFile};
use orana_wire::nacos::content_md5;
use orana_wire::zookeeper::{OpCode, ServerReply};
use serde_json::json;

const GBK: &[u8] = b"size=1\r\nname=\xd6\xd0\xce\xc4\r\n";
const LATIN_1: &[u8] = b"size=1\nname=caf\xe9";

struct Operator {
    cluster: ProtocolCluster,
    api: AdminClient,
    directory: PathBuf,
}

/// Writes `GROUP/DATA_ID` as a ZooKeeper client does.
pub(super) fn write_bytes(ports: ProtocolPorts, name: &str, content: &[u8]) -> Result<()> {
    AdminClient::new(ports.http).expect(204, &format!("PUT /v1/documents/dubbo/config/{name}"), "new")?;
    let path = format!("/dubbo/config/{name}");
    let mut session = RawClient::connect(ports.zookeeper, 20_000)?;
    ensure!(session.call(&requests::set_data(&path, content))?.is_ok());
    Ok(())
}

/// Checks what a ZooKeeper client reads at `GROUP/DATA_ID`.
pub(super) fn ensure_bytes(ports: ProtocolPorts, name: &str, expected: &[u8]) -> Result<()> {
    let mut session = RawClient::connect(ports.zookeeper, 20_000)?;
    let reply = session.call(&requests::get_data(&format!("/dubbo/config/{name}")))?;
    let ServerReply::Data(Some(data), _) = reply.reply(OpCode::GetData)? else {
        bail!("`{name}` has no data");
    };
    ensure!(data == expected, "`{name}` has {}", data.escape_ascii());
    Ok(())
}

impl Operator {
    fn start(scenario: &TestScenario) -> Result<Operator> {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        Ok(Operator {
            api: AdminClient::new(cluster.ports[0].http),
            directory: scenario.dir().to_owned(),
            cluster,
        })
    }

    /// Runs `orana` with an editor that changes `size=1` to `size=2`. Returns the standard output.
    fn run(&self, arguments: &str) -> Result<Vec<u8>> {
        let output = Command::new(paths::orana_binary()?)
            .args(arguments.split(' '))
            .args(["--server", &format!("127.0.0.1:{}", self.api.port)])
            .current_dir(&self.directory)
            .env_remove("ORANA_BIN")
            .env("VISUAL", "sed -i s/size=1/size=2/")
            .output()?;
        let errors = String::from_utf8(output.stderr)?;
        ensure!(output.status.success(), "orana {arguments}: {errors}");
        Ok(output.stdout)
    }

    fn ensure_rejected(&self, arguments: &str) -> Result<()> {
        match self.run(arguments) {
            Err(error) if error.to_string().contains("not valid UTF-8") => Ok(()),
            other => bail!("orana {arguments}: {other:?}"),
        }
    }
}

#[tier(basic)]
fn edit_undo_and_rollback_keep_all_other_bytes() {
    run_scenario("bytes-edit", 0, |scenario| {
        let operator = Operator::start(scenario)?;
        let ports = operator.cluster.ports[0];
        let every_byte: Vec<u8> = b"size=1\n".iter().copied().chain(0..=u8::MAX).collect();
        for (name, original) in [
            ("G/gbk", GBK),
            ("G/latin", LATIN_1),
            ("G/binary", &every_byte),
            ("G/replacement", "size=1\nname=\u{fffd}".as_bytes()),
        ] {
            write_bytes(ports, name, original)?;
            let edited = [b"size=2", &original[6..]].concat();
            operator.run(&format!("config edit {name}"))?;
            ensure_bytes(ports, name, &edited)?;
            ensure!(operator.run(&format!("config get {name}"))? == edited);
            ensure!(operator.run(&format!("config get {name} 2"))? == original);

            let change = &operator.api.get(&format!("configs/public/{name}"))?["revision"];
            operator.run(&format!("undo {change}"))?;
            ensure_bytes(ports, name, original)?;
            operator.run(&format!("config rollback {name} 3"))?;
            ensure_bytes(ports, name, &edited)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn put_clone_export_and_import_keep_every_byte() {
    run_scenario("bytes-transfer", 0, |scenario| {
        let operator = Operator::start(scenario)?;
        let ports = operator.cluster.ports[0];
        fs::write(operator.directory.join("file"), LATIN_1)?;
        operator.ensure_rejected("config put G/a --file file")?;
        operator.run("config put G/a --file file --yes")?;
        operator.ensure_rejected("config put G/a --file file --canary 10.0.0.1 --yes")?;

        // Other namespaces store their configs in JSON records.
        operator
            .api
            .expect(201, "POST /v1/namespaces", json!({"id": "dev", "name": "dev"}))?;
        operator.run("config clone --to dev --yes")?;
        operator.run("config edit dev/G/a")?;
        operator.run("config rollback dev/G/a 1")?;
        for target in ["export.zip", "export"] {
            operator.run(&format!("config export {target} -n dev"))?;
            // The only difference is in a byte that is not valid UTF-8.
            write_bytes(ports, "G/a", b"size=1\nname=caf\xe8")?;
            operator.run(&format!("config import {target} --policy overwrite"))?;
            ensure_bytes(ports, "G/a", LATIN_1)?;
            let diff = String::from_utf8(operator.run("config diff G/a")?)?;
            ensure!(
                diff.contains(r"-name=caf\xe8") && diff.contains(r"+name=caf\xe9"),
                "{diff}"
            );
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_server_does_not_rewrite_a_rule_that_is_not_utf8() {
    run_scenario("bytes-rule", 0, |scenario| {
        let operator = Operator::start(scenario)?;
        let ports = operator.cluster.ports[0];
        let mut provider = RawClient::connect(ports.zookeeper, 40_000)?;
        register_all(
            &mut provider,
            &[registration_path("a.Stock", "10.0.0.1:20880", "application=stock")],
        )?;
        let name = "dubbo/a.Stock::.configurators";
        let rule = b"# \xd6\xd0\nkey: a.Stock\nconfigs:\n- parameters: {retries: 1}\n";
        write_bytes(ports, name, rule)?;
        for (request, body) in [
            (
                "POST /v1/rules/a.Stock::.configurators/switch",
                json!({"enabled": false}),
            ),
            (
                "POST /v1/changes",
                json!({"template": "timeout", "service": "a.Stock", "timeout": 500}),
            ),
        ] {
            let problem = operator.api.expect(409, request, body)?;
            ensure_fields(&problem, json!({"cause": {"code": "rule-not-utf8"}}))?;
        }
        ensure_bytes(ports, name, rule)
    });
}

#[tier(basic)]
fn no_protocol_hands_out_a_lossy_copy() {
    run_scenario("bytes-protocols", 0, |scenario| {
        let operator = Operator::start(scenario)?;
        let ports = operator.cluster.ports[0];
        let content = b"\xd6\xd0";
        write_bytes(ports, "G/a", content)?;
        for (path, field) in [
            ("configs/public/G/a", "content"),
            ("configs/public/G/a/versions/2", "content"),
            ("documents/dubbo/config/G/a", "text"),
        ] {
            ensure_fields(&operator.api.get(path)?[field], json!({"base64": "1tA="}))?;
        }

        let path = "/nacos/v1/cs/configs?group=G&dataId=a";
        ensure!(http::request(ports.nacos, "GET", path, "", "")?.0 == 404);
        for (md5, expected) in [
            (content_md5("\u{fffd}\u{fffd}"), content),
            (content_md5(content), b"ok"),
        ] {
            let condition = format!("casMd5: {md5}\r\n");
            http::request(ports.nacos, "POST", &format!("{path}&content=ok"), &condition, "")?;
            ensure_bytes(ports, "G/a", expected)?;
        }

        // A Nacos import cannot ask for confirmation, so it must not hide a working config.
        let file = ArchiveFile {
            path: "G/a".to_owned(),
            data: content.to_vec(),
        };
        let zipped = archive::zip(&[file])?;
        let form = http::multipart(&[("file", zipped.as_slice())]);
        let import = "/nacos/v1/cs/configs?import=true&policy=OVERWRITE";
        let (_, response) = http::binary_request(ports.nacos, "POST", import, http::MULTIPART, &form)?;
        ensure!(String::from_utf8(response)?.contains("not valid UTF-8"));
        ensure_bytes(ports, "G/a", b"ok")?;

        // Nacos tools roll back by publishing the content of a history entry.
        let change = &operator.api.get("configs/public/G/a")?["revision"];
        let request = format!("GET /nacos/v1/cs/history?group=G&dataId=a&nid={change}");
        let entry = AdminClient::new(ports.nacos).expect(200, &request, "")?;
        ensure_fields(&entry, json!({"content": null, "md5": content_md5(content)}))
    });
}
