//! What the console of Nacos, dubbo-admin and scripts send, and the answer to what is not supported.

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::http;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TreeClient, run_scenario, tier};
use orana_wire::nacos::archive;
use serde_json::{Value, json};

const CONFIGS: &str = "/nacos/v1/cs/configs";

/// `public` has `G/a.yaml` and `G/b`, and `dev` is empty.
fn with_server(name: &str, test: impl FnOnce(&AdminClient, ProtocolPorts) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let nacos = AdminClient::new(cluster.ports[0].nacos);
        for line in [
            "POST /nacos/v1/console/namespaces?customNamespaceId=dev&namespaceName=dev",
            "POST /nacos/v1/cs/configs?group=G&dataId=a.yaml&content=a:+one&type=yaml&appName=shop&desc=d",
            "POST /nacos/v1/cs/configs?group=G&dataId=b&content=two",
        ] {
            nacos.expect(200, line, "")?;
        }
        test(&nacos, cluster.ports[0])
    });
}

fn download(port: u16, path: &str) -> Result<Vec<u8>> {
    let (status, body) = http::binary_request(port, "GET", path, "", &[])?;
    ensure!(status == 200, "{path}: {status}");
    Ok(body)
}

fn upload(port: u16, path: &str, fields: &[(&str, &[u8])]) -> Result<Value> {
    let (_, body) = http::binary_request(port, "POST", path, http::MULTIPART, &http::multipart(fields))?;
    Ok(serde_json::from_slice(&body)?)
}

#[tier(basic)]
fn both_forms_of_the_zip_file_are_exported_and_imported() {
    with_server("nacos-zip", |nacos, ports| {
        let port = ports.nacos;
        let new_form = download(
            port,
            &format!("{CONFIGS}?exportV2=true&tenant=&group=&dataId=&appName=&ids="),
        )?;
        let old_form = download(port, &format!("{CONFIGS}?export=true&appName=shop"))?;
        let of_v3 = download(port, "/nacos/v3/admin/cs/config/export?namespaceId=public&dataId=b")?;
        for (zipped, expected) in [
            (&new_form, &["G/a.yaml", "G/b", ".metadata.yml"][..]),
            (&old_form, &["G/a.yaml", ".meta.yml"]),
            (&of_v3, &["G/b", ".metadata.yml"]),
        ] {
            let files = archive::unzip(zipped)?;
            ensure!(
                files.iter().map(|file| &*file.path).eq(expected.iter().copied()),
                "{files:?}"
            );
        }

        let import =
            |query: &str, file: &[u8]| upload(port, &format!("{CONFIGS}?import=true&{query}"), &[("file", file)]);
        let shown = || {
            nacos.expect(
                200,
                &format!("GET {CONFIGS}?show=all&tenant=dev&group=G&dataId=a.yaml"),
                "",
            )
        };
        ensure_fields(
            &import("namespace=dev", &old_form)?,
            json!({"code": 200, "data": {"succCount": 1}}),
        )?;
        ensure_fields(
            &shown()?,
            json!({"content": "a: one", "type": "yaml", "appName": "shop", "desc": ""}),
        )?;
        let aborted = json!({"succCount": 0, "failData": [{"dataId": "a.yaml"}], "skipData": [{"dataId": "b"}]});
        ensure_fields(&import("namespace=dev&policy=ABORT", &new_form)?["data"], aborted)?;
        let skipped = json!({"succCount": 1, "skipCount": 1});
        ensure_fields(&import("namespace=dev&policy=SKIP", &new_form)?["data"], skipped)?;
        let fields = [
            ("namespaceId", &b"dev"[..]),
            ("policy", b"OVERWRITE"),
            ("file", &new_form),
        ];
        let overwritten = upload(port, "/nacos/v3/admin/cs/config/import", &fields)?;
        ensure_fields(&overwritten, json!({"code": 0, "data": {"succCount": 2}}))?;
        ensure_fields(&shown()?, json!({"desc": "d"}))?;

        ensure_fields(&import("namespace=unknown", &new_form)?, json!({"code": 100_001}))?;
        ensure_fields(&import("namespace=dev", b"no ZIP")?, json!({"code": 100_004}))?;
        ensure_fields(&import("namespace=dev", b"")?, json!({"code": 100_005}))
    });
}

#[tier(basic)]
fn configs_of_one_clone_have_their_own_ids() {
    with_server("nacos-clone", |nacos, _| {
        let page = |tenant: &str| {
            let line = format!("GET {CONFIGS}?search=blur&dataId=&group=&tenant={tenant}&pageNo=1&pageSize=10");
            Ok::<_, anyhow::Error>(nacos.expect(200, &line, "")?["pageItems"].take())
        };
        let originals = page("")?;
        let items =
            json!([{"cfgId": originals[0]["id"], "dataId": "c.yaml", "group": ""}, {"cfgId": originals[1]["id"]}]);
        let line = format!("POST {CONFIGS}?clone=true&tenant=dev&policy=ABORT");
        let cloned = nacos.with(http::JSON.trim()).expect(200, &line, items)?;
        ensure_fields(&cloned, json!({"code": 200, "data": {"succCount": 2}}))?;
        let copies = page("dev")?;
        let id = copies[0]["id"].as_str().context("an id")?;
        nacos.expect(200, &format!("DELETE {CONFIGS}?delType=ids&ids={id}"), "")?;
        ensure_fields(&page("dev")?, json!([{"dataId": "c.yaml", "content": "a: one"}, null]))
    });
}

#[tier(basic)]
fn multipart_forms_final_slashes_long_pages_and_filters_work() {
    with_server("nacos-forms", |nacos, ports| {
        let fields = [
            ("group", &b"G"[..]),
            ("dataId", b"c"),
            ("content", "a+b & 中%".as_bytes()),
        ];
        ensure!(upload(ports.nacos, &format!("{CONFIGS}/"), &fields)? == true);
        ensure!(nacos.expect(200, &format!("GET {CONFIGS}/?group=G&dataId=c"), "")? == "a+b & 中%");
        nacos.expect(200, "GET /nacos/v1/console/namespaces/", "")?;

        let search = |query: &str| nacos.expect(200, &format!("GET {CONFIGS}?search=blur&{query}"), "");
        for (query, key) in [("types=yaml,json", "a.yaml"), ("config_detail=*tw*", "b")] {
            ensure_fields(
                &search(query)?,
                json!({"totalCount": 1, "pageItems": [{"dataId": key}]}),
            )?;
        }
        let files: Vec<_> = (0..1_001)
            .map(|number| json!({"path": format!("M/{number}"), "content": "a"}))
            .collect();
        let import = json!({"namespace": "dev", "files": files});
        AdminClient::new(ports.http).expect(200, "POST /v1/transfers/import", import)?;
        let page = search("tenant=dev&pageNo=1&pageSize=1000")?;
        ensure!(page["pagesAvailable"] == 2 && page["pageItems"].as_array().map(Vec::len) == Some(1_000));
        Ok(())
    });
}

#[tier(basic)]
fn dubbo_admin_finds_the_definitions_of_both_protocols() {
    with_server("nacos-definitions", |nacos, ports| {
        nacos.expect(
            200,
            &format!("POST {CONFIGS}?group=dubbo&dataId=a.Stock:1.0::provider:stock&content=first"),
            "",
        )?;
        let tree = TreeClient::new(format!("127.0.0.1:{}", ports.zookeeper))?;
        tree.put("/dubbo/metadata/a.Order/provider/order", "second")?;
        tree.put("/dubbo/metadata/a.Order/consumer/cart", "third")?;
        let line = format!("GET {CONFIGS}?search=blur&dataId=*:provider:*&group=dubbo&pageNo=1&pageSize=1000");
        let found = json!([
            {"dataId": "a.Stock:1.0::provider:stock", "content": "first"},
            {"dataId": "a.Order:::provider:order", "content": "second"},
        ]);
        ensure_fields(
            &nacos.expect(200, &line, "")?,
            json!({"totalCount": 2, "pageItems": found}),
        )
    });
}

#[tier(basic)]
fn what_is_not_supported_gets_501_with_a_reason_and_has_no_effect() {
    with_server("nacos-unsupported", |nacos, ports| {
        let of_b = "group=G&groupName=G&dataId=b&content=forged";
        for client in [nacos, &AdminClient::new(ports.http)] {
            for (request, reason) in [
                ("GET v1/cs/configs?show=some", "show=some"),
                ("GET v1/cs/configs?search=regex", "search=regex"),
                ("GET v1/cs/configs?import=true", "import=true"),
                ("POST v1/cs/configs?export=true", "export=true"),
                ("POST v1/cs/configs?beta=true", "beta=true"),
                ("DELETE v1/cs/configs?delType=group", "delType=group"),
                ("POST v3/admin/cs/config?grayName=canary", "grayName=canary"),
                ("GET v1/ns/operator/push/state?reset=true", "reset=true"),
                ("PUT v1/cs/configs?", "Differences from Nacos"),
                ("GET v1/cs/unknown?", "Differences from Nacos"),
                ("GET v2/unknown/?", "Differences from Nacos"),
                ("GET v1/cs/capacity?", "namespace-quotas"),
                ("GET v1/auth/users?", "orana users"),
                ("POST v3/auth/role?", "orana users"),
                ("PUT v1/ns/operator/switches?", "settings"),
                ("PUT v3/admin/core/cluster/node/list?", "orana cluster"),
                ("GET v3/console/cs/config/list?", "console"),
            ] {
                let line = format!("{}&{of_b}", request.replacen(' ', " /nacos/", 1));
                let response = client.expect(501, &line, "")?.to_string();
                ensure!(response.contains(reason), "{line}: {response}");
            }
        }
        ensure!(nacos.expect(200, &format!("GET {CONFIGS}?group=G&dataId=b&beta=false"), "")? == "two");
        Ok(())
    });
}
