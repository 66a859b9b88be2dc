//! No route and no operation answers a client without permissions.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields, register_all, registration_path};
use orana_tests::clients::raw_client::{RawClient, ReceivedFrame};
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::{http, requests};
use orana_tests::host::{network, paths};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::dubbo::JavaPackage;
use orana_wire::zookeeper::{ClientRequest, OpCode, request::AuthRequest};
use serde_json::json;

use crate::monitoring::probes::is_open_to_probes;

const TIMEOUT: Duration = Duration::from_secs(20);
const ROLES: [&str; 5] = ["viewer", "reader", "client", "operator", "admin"];
/// Headers that have bypassed the checks of other registries.
const FORGED_HEADERS: [&str; 5] = [
    "User-Agent: Nacos-Server\r\nserverIdentity: security\r\nx-netflix-discovery-replication: true",
    "X-Forwarded-For: 127.0.0.1\r\nX-Forwarded-User: root\r\nX-Original-URL: /login",
    // {"alg":"none"}.{"sub":"root"}
    "Authorization: Bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiJyb290In0.",
    "accessToken: eyJhbGciOiJub25lIn0.eyJzdWIiOiJyb290In0.",
    "Cookie: orana-session=root",
];

/// Returns the last member and an administrator there. The administrator was created at the first member.
fn start(scenario: &TestScenario, members: usize) -> Result<(ProtocolCluster, ProtocolPorts, AdminClient)> {
    // The start of a cluster reads the status of its members.
    let anonymous = if members == 1 { "none" } else { "http" };
    let mut cluster = ProtocolCluster::start(scenario, members, &[("anonymous", anonymous)])?;
    let (first, data) = (
        AdminClient::new(cluster.ports[0].http),
        cluster.members.server(0).data(),
    );
    let (mut root, ports) = (eventually(TIMEOUT, || first.set_up(&data))?, cluster.ports[members - 1]);
    root.port = ports.http;
    eventually(TIMEOUT, || root.get("users"))?;
    Ok((cluster, ports, root))
}

fn token(root: &AdminClient, role: &str, scopes: &[&str]) -> Result<AdminClient> {
    let fields = json!({"name": format!("{role}{}", scopes.len()), "role": role, "scopes": scopes});
    Ok(root.with_bearer(&root.expect(201, "POST /v1/service-accounts", fields)?["token"]))
}

/// Every path in the sources of the server, so that the walk includes a new route.
pub(super) fn declared_paths() -> Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    for directory in ["app/orana-server", "kernel/transport", "protocols"] {
        collect_paths(&paths::repository().join("crates").join(directory), &mut found)?;
    }
    Ok(found)
}

fn collect_paths(directory: &Path, paths: &mut BTreeSet<String>) -> Result<()> {
    for entry in std::fs::read_dir(directory)? {
        let file = entry?.path();
        if file.is_dir() {
            collect_paths(&file, paths)?;
            continue;
        }
        let is_route = |text: &&str| {
            ["/nacos/", "/eureka/", "/v1/"]
                .iter()
                .any(|start| text.starts_with(start))
        };
        paths.extend(
            std::fs::read_to_string(file)?
                .split('"')
                .filter(is_route)
                .map(without_fields),
        );
    }
    Ok(())
}

fn without_fields(path: &str) -> String {
    path.replace(['{', '}', '*', ' '], "")
}

#[tier(basic)]
fn every_http_route_needs_its_role() {
    run_scenario("access-routes", 0, |scenario| {
        let (_cluster, ports, root) = start(scenario, 1)?;
        let tokens: Vec<_> = ROLES
            .iter()
            .map(|role| token(&root, role, &[]))
            .collect::<Result<_>>()?;
        let pages = "/ /search /services /services/a /applications /addresses/a /rules /configs /change /monitor /cluster /clients /tree /access";
        let mut closed: BTreeSet<_> = pages.split(' ').chain(["/metrics"]).map(str::to_owned).collect();
        closed.extend(declared_paths()?);
        // Nacos clients get their token here.
        closed.remove("/nacos/v1/auth/login");
        // They need the list of members before they can log in.
        closed.retain(|path| !path.starts_with("/nacos/serverlist"));
        closed.retain(|path| !is_open_to_probes(path));
        let mut public = BTreeSet::new();
        for (path, methods) in root.get("openapi.json")?["paths"].as_object().context("paths")? {
            for (method, operation) in methods.as_object().context("methods")? {
                let Some(needed) = ROLES.iter().position(|role| operation["x-role"] == *role) else {
                    public.insert(path.clone());
                    continue;
                };
                closed.insert(without_fields(path));
                for weaker in &tokens[..needed] {
                    weaker.expect(
                        403,
                        &format!("{} {}", method.to_uppercase(), without_fields(path)),
                        "{}",
                    )?;
                }
            }
        }
        ensure!(
            public.iter().eq([
                "/v1/problems/{kind}",
                "/v1/session",
                "/v1/session/oidc",
                "/v1/session/oidc/callback",
                "/v1/setup"
            ]),
            "{public:?}"
        );
        closed.retain(|path| !public.contains(path));
        ensure!(closed.len() > 120, "only {} routes were found", closed.len());
        for path in &closed {
            let (port, open) = match path.split('/').nth(1) {
                Some("nacos") => (ports.nacos, "/nacos/v1/auth/login/../../../.."),
                Some("eureka") => (ports.eureka, "/health/.."),
                _ => (ports.http, "/assets/.."),
            };
            check_closed(&AdminClient::new(port), path, open)?;
        }
        for (url, status) in [
            ("dubbo://h:1/a.S", 201),
            ("override://h:1/a.S", 403),
            ("dubbo://h:1/a.S?category=routers", 403),
        ] {
            let instance =
                json!({"service": "/dubbo/a.S/providers", "id": orana_core::percent::encode(url), "address": "h:1"});
            tokens[2].expect(status, "POST /v1/instances", instance)?;
        }
        let of_browser = "GET /login HTTP/1.0\r\nHost: evil.example\r\nUser-Agent: Mozilla/5.0\r\n\r\n";
        let foreign = http::exchange(ports.http, of_browser)?;
        ensure!(foreign.starts_with("HTTP/1.0 4"), "{foreign}");
        ensure_fields(
            &root.get("audit?q=viewer0")?,
            json!({"entries": [{"result": "rejected"}]}),
        )
    });
}

/// `open` leads from a public path back to the root.
fn check_closed(client: &AdminClient, path: &str, open: &str) -> Result<()> {
    for method in ["GET", "POST", "PUT", "PATCH", "DELETE"] {
        for header in FORGED_HEADERS {
            let (status, body) = client.with(header).request(&format!("{method} {path}"), "")?;
            // A page leads to the login.
            ensure!(
                [303, 401, 403, 429].contains(&status),
                "{method} {path} with {header}: {status} {body}"
            );
        }
    }
    let encoded = open.replace("..", "%2e%2e");
    for disguised in [
        path.replace('/', "//"),
        format!("{path}/"),
        format!("{open}{path}"),
        format!("{encoded}{path}"),
    ] {
        let (status, body) = client.request(&format!("GET {disguised}"), "")?;
        ensure!([303, 401, 403, 404].contains(&status), "{disguised}: {status} {body}");
    }
    Ok(())
}

fn log_in(port: u16, name: &str, password: &str) -> Result<RawClient> {
    let (mut client, proof) = (RawClient::connect(port, 20_000)?, format!("{name}:{password}"));
    let request = AuthRequest {
        kind: 0,
        scheme: Some("digest".into()),
        auth: Some(proof.as_bytes()),
    };
    ensure!(
        client.call(&ClientRequest::Auth(request))?.is_ok(),
        "the login has failed"
    );
    Ok(client)
}

#[tier(basic)]
fn every_zookeeper_operation_needs_a_user() {
    run_scenario("access-zookeeper", 0, |scenario| {
        let (_cluster, ports, _) = start(scenario, 1)?;
        let (mut open, mut with_user) = (Vec::new(), 0);
        for (number, op) in (1..200).filter_map(|number: i32| Some((number, OpCode::try_from(number).ok()?))) {
            // The path `/` and zeros, which most operations accept.
            let body = [
                &1i32.to_be_bytes()[..],
                &number.to_be_bytes(),
                &[0, 0, 0, 1, b'/'],
                &[0; 40],
            ]
            .concat();
            let succeeds = |mut client: RawClient| {
                client.queue_bytes(&[&(body.len() as u32).to_be_bytes()[..], &body].concat());
                client.flush().is_ok()
                    && matches!(client.receive(TIMEOUT), Ok(ReceivedFrame::Reply(reply)) if reply.is_ok())
            };
            open.extend(succeeds(RawClient::connect(ports.zookeeper, 20_000)?).then_some(op));
            with_user += usize::from(succeeds(log_in(ports.zookeeper, "root", PASSWORD)?));
        }
        ensure!(
            open == [OpCode::Ping, OpCode::Sasl, OpCode::WhoAmI] && with_user >= 12,
            "{open:?}, {with_user} with a user"
        );
        ensure!(log_in(ports.zookeeper, "root", "guess").is_err());
        Ok(())
    });
}

#[tier(basic)]
fn every_method_of_the_registry_service_rejects_anonymous_clients() {
    run_scenario("access-registry-service", 0, |scenario| {
        let (_cluster, ports, _) = start(scenario, 1)?;
        for package in [JavaPackage::Apache, JavaPackage::Alibaba] {
            let (mut client, url) = (
                DubboRegistryClient::connect(ports.dubbo, package)?,
                "dubbo://10.0.0.1:1/a.B",
            );
            for result in [
                client.register(url),
                client.unregister(url),
                client.subscribe(url, 1),
                client.unsubscribe(url, 1),
                client.lookup(url).map(drop),
            ] {
                ensure!(format!("{result:?}").contains("no anonymous clients"), "{result:?}");
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn only_its_author_reads_a_draft() {
    run_scenario("access-drafts", 0, |scenario| {
        let (_cluster, _, root) = start(scenario, 1)?;
        let (colleague, text) = (token(&root, "operator", &[])?, "configs/public/dubbo/shop.properties");
        let draft = format!("{text}/draft");
        root.expect(200, &format!("PUT /v1/{draft}"), "size=2")?;
        root.expect(404, &format!("GET /v1/{text}"), "")?;
        ensure!(colleague.get(&draft)? == json!({"draft": null, "editors": ["root"]}));
        colleague.expect(200, &format!("DELETE /v1/{draft}"), "")?;
        ensure_fields(&root.get(&draft)?, json!({"draft": {"content": "size=2"}}))?;
        token(&root, "operator", &["bank*"])?.expect(403, &format!("PUT /v1/{draft}"), "size=3")?;
        root.with("If-None-Match: *")
            .expect(201, &format!("PUT /v1/{text}"), "size=2")?;
        ensure!(root.get(&draft)?["draft"].is_null(), "a published draft stays");
        Ok(())
    });
}

#[tier(basic)]
fn a_viewer_can_neither_read_nor_guess_a_secret_in_the_list_of_changes() {
    run_scenario("access-changes", 0, |scenario| {
        let (_cluster, _, root) = start(scenario, 1)?;
        let request = "PUT /v1/configs/public/dubbo/shop.properties";
        root.with("If-None-Match: *").expect(201, request, "password=hunter2")?;
        let viewer = token(&root, "viewer", &[])?;
        ensure!(
            !root.get("audit?q=shop.properties")?.to_string().contains("hunter2"),
            "summaries are masked for all"
        );
        let shown = viewer.get("audit?q=shop.properties")?.to_string();
        ensure!(
            shown.contains("password=******") && !shown.contains("hunter2"),
            "{shown}"
        );
        ensure!(!viewer.get("audit?q=hunter2")?.to_string().contains("shop.properties"));
        Ok(())
    });
}

#[tier(basic)]
fn scopes_limit_reads_and_writes_on_all_members() {
    run_scenario("access-scopes", 0, |scenario| {
        let (_cluster, ports, root) = start(scenario, 3)?;
        let user = json!({"name": "ann", "password": PASSWORD, "role": "client", "scopes": ["shop*"]});
        root.expect(201, "POST /v1/users", user)?;
        let node = |name: &str| {
            [registration_path(
                name,
                "10.0.0.1:20880",
                &format!("application={name}&token=hidden"),
            )]
        };
        let (mut ann, mut other) = (
            log_in(ports.zookeeper, "ann", PASSWORD)?,
            log_in(ports.zookeeper, "root", PASSWORD)?,
        );
        register_all(&mut ann, &node("shop.Cart"))?;
        ensure!(register_all(&mut ann, &node("bank.Vault")).is_err());
        register_all(&mut other, &node("bank.Vault"))?;
        ensure!(
            !ann.call(&requests::get_children("/dubbo/bank.Vault/providers"))?
                .is_ok()
        );
        ensure!(register_all(&mut ann, &["/services/config/own".into()]).is_err());
        ensure!(
            register_all(&mut ann, &["/dubbo/mapping".into()]).is_err(),
            "a shared directory is ephemeral"
        );
        for service in ["shop", "bank"] {
            root.expect(
                201,
                "POST /v1/instances",
                json!({"service": service, "address": "10.0.0.1:80", "ttl": "1h"}),
            )?;
            root.with("If-None-Match: *").expect(
                201,
                &format!("PUT /v1/configs/public/DEFAULT_GROUP/{service}"),
                service,
            )?;
        }

        let limited = token(&root, "operator", &["shop*"])?;
        let lists = "services applications addresses/10.0.0.1 instance-events configs audit overview".split(' ');
        for (port, path) in lists.map(|path| (ports.http, format!("/v1/{path}"))).chain([
            (ports.eureka, "/eureka/apps".to_owned()),
            (ports.nacos, "/nacos/v1/ns/service/list?pageNo=1&pageSize=50".to_owned()),
        ]) {
            let names_bank = |client: &AdminClient| -> Result<bool> {
                let mut client = client.clone();
                client.port = port;
                Ok(client
                    .expect(200, &format!("GET {path}"), "")?
                    .to_string()
                    .to_lowercase()
                    .contains("bank"))
            };
            eventually(TIMEOUT, || names_bank(&root)?.then_some(()).context(path.clone()))?;
            ensure!(!names_bank(&limited)?, "{path} shows a foreign service");
        }
        for (status, name) in [(204, "shop"), (403, "shop,bank")] {
            let mut instance = json!({"app": "SHOP", "hostName": "a", "ipAddr": "10.0.0.2", "vipAddress": name});
            instance["dataCenterInfo"] = json!({"name": "MyOwn"});
            limited
                .with(http::JSON.trim())
                .expect(status, "POST /eureka/apps/SHOP", json!({"instance": instance}))?;
        }
        limited.expect(403, "GET /v1/instances/bank", "")?;
        limited.expect(403, "GET /v1/configs/public/DEFAULT_GROUP/bank", "")?;
        limited.expect(403, "POST /v1/drains", json!({"address": "10.0.0.1", "force": true}))?;
        ensure!(
            root.get("services/bank.Vault::/instances")?
                .to_string()
                .contains("hidden")
        );
        let instances = token(&root, "viewer", &[])?.get("services/bank.Vault::/instances")?;
        ensure!(
            !instances.to_string().contains("hidden"),
            "a viewer sees a token: {instances}"
        );

        root.expect(200, "DELETE /v1/service-accounts/operator1", "")?;
        limited.expect(401, "GET /v1/services", "")?;
        root.expect(200, "DELETE /v1/users/ann", "")?;
        eventually(TIMEOUT, || {
            ann.call(&requests::exists("/"))
                .err()
                .map(drop)
                .context("still connected")
        })
    });
}

#[tier(basic)]
fn sessions_resist_forgery_and_guessing() {
    run_scenario("access-sessions", 0, |scenario| {
        let (_cluster, ports, root) = start(scenario, 1)?;
        let (anonymous, login) = (
            AdminClient::new(ports.http),
            |password| json!({"name": "root", "password": password}),
        );
        anonymous.expect(
            403,
            "POST /v1/setup",
            json!({"secret": "used", "name": "eve", "password": PASSWORD}),
        )?;
        root.expect(409, "DELETE /v1/users/root", "")?;
        ensure!(anonymous.command("user list").is_err());
        let session = anonymous.expect(200, "POST /v1/session", login(PASSWORD))?;
        let session_token = session["session_token"].as_str().context("a ticket")?;
        ensure!(
            anonymous
                .command(&format!("user list --token {session_token}"))?
                .contains("root")
        );
        let browser = anonymous.with(&format!("Cookie: orana-session={session_token}"));
        for header in [
            "Origin: http://evil.example",
            "Sec-Fetch-Site: cross-site",
            "Accept: */*",
        ] {
            browser
                .with(header)
                .expect(403, "POST /v1/service-accounts", json!({"name": "stolen"}))?;
        }
        browser
            .with("Sec-Fetch-Site: same-origin")
            .expect(200, "DELETE /v1/session", "")?;
        browser.expect(401, "GET /v1/services", "")?;
        let guess = |number| {
            anonymous.request(
                "POST /v1/session",
                json!({"name": "root", "password": format!("guess {number}")}),
            )
        };
        ensure!(
            (0..30).flat_map(guess).any(|(status, _)| status == 429),
            "guesses are not limited"
        );
        Ok(())
    });
}

#[tier(interop)]
fn anonymous_clients_of_a_remote_port_cannot_operate() -> Result<()> {
    if !network::is_isolated() {
        return network::run_test_inside("");
    }
    let scenario = TestScenario::start("access-remote", 0)?;
    let mut command = std::process::Command::new(paths::orana_binary()?);
    command.env_remove("ORANA_BIN").current_dir(scenario.dir());
    command.args("server --data data --http 0.0.0.0:7710 --zookeeper 0.0.0.0:2181 --anonymous http".split(' '));
    let _server = orana_tests::host::process::ChildProcess::start(&mut command, "orana")?;
    let client = AdminClient::new(7710);
    eventually(TIMEOUT, || client.get("services"))?;
    client.expect(
        201,
        "POST /v1/instances",
        json!({"service": "shop", "address": "10.0.0.1:80"}),
    )?;
    for line in [
        "POST /v1/drains",
        "POST /v1/changes",
        "PUT /v1/configs/public/dubbo/shop.configurators",
        "GET /v1/users",
    ] {
        client.expect(401, line, "{}")?;
    }
    let rejection = client.expect(403, "POST /v1/session", json!({"name": "root", "password": PASSWORD}))?;
    ensure!(rejection.to_string().contains("TLS"), "{rejection}");
    ensure!(
        !RawClient::connect(2181, 20_000)?
            .call(&requests::get_children("/"))?
            .is_ok()
    );
    Ok(())
}
