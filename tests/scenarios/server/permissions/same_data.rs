//! Grants and ACLs hold on every route to the same data: each row of accounts meets each route of `routes.rs`.

use anyhow::{Context, Result, ensure};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use serde_json::json;

use super::client::PermissionsClient;
use super::fixture::{LONG_SESSIONS, PermissionsFixture, REMOTE, TIMEOUT, parse_bindings};
use super::routes::{READS, Route, RouteClient, WRITES, ZooKeeperCall};
use super::subject::{Subject, SubjectKind};
use super::tls_bridge::TlsBridge;
use crate::server::access_control::declared_paths;

/// An account, and what it may do with the subjects.
#[derive(Clone, Copy)]
struct AccountRow {
    name: &'static str,
    bindings: &'static str,
    /// Whether the subjects have an ACL.
    is_protected: bool,
    may_read: bool,
    /// Whether it reads only where secrets are masked.
    is_masked: bool,
    may_write: bool,
}

const REJECTED: AccountRow = AccountRow {
    name: "",
    bindings: "operator",
    is_masked: false,
    is_protected: false,
    may_read: false,
    may_write: false,
};

/// The first row proves that each route works.
#[rustfmt::skip]
const ACCOUNTS: [AccountRow; 9] = [
    AccountRow { name: "owner", bindings: "operator=bank*", may_read: true, may_write: true, ..REJECTED },
    AccountRow { name: "consumer", bindings: "operator=shop*,read:bank*", may_read: true, ..REJECTED },
    AccountRow { name: "reader", bindings: "reader", may_read: true, ..REJECTED },
    AccountRow { name: "viewer", bindings: "viewer", may_read: true, is_masked: true, ..REJECTED },
    AccountRow { name: "tester", bindings: "operator=namespace:dev viewer", may_read: true, is_masked: true, ..REJECTED },
    AccountRow { name: "neighbor", bindings: "operator=shop* reader=bank*", may_read: true, ..REJECTED },
    AccountRow { name: "foreign", bindings: "operator=shop*", ..REJECTED },
    AccountRow { name: "elsewhere", bindings: "operator=namespace:dev", ..REJECTED },
    AccountRow { name: "unlisted", is_protected: true, ..REJECTED },
];

/// Whether the route is for applications, which need exact bytes.
fn never_masks(route: Route) -> bool {
    let prefixes = ["GET /nacos/", "GET /eureka/", "GET /v1/documents", "GET /v1/instances/"];
    match route {
        Route::Http(line, _) => prefixes.iter().any(|prefix| line.starts_with(prefix)),
        _ => true,
    }
}

fn passes_acl(kind: SubjectKind, route: Route) -> bool {
    match route {
        // A drain changes no node, and an operator must be able to empty each host.
        Route::Http("POST /v1/drains", _) => true,
        // As in ZooKeeper, the list of the parent decides, and that of the group is open.
        Route::ZooKeeper(ZooKeeperCall::Delete | ZooKeeperCall::MultiDelete) => kind == SubjectKind::Config,
        _ => false,
    }
}

/// Sends the routes, and collects what differs from the table.
struct RouteWalk<'r> {
    fixture: &'r PermissionsFixture,
    session: RawClient,
    subjects: usize,
    faults: Vec<String>,
}

impl RouteWalk<'_> {
    fn new(fixture: &PermissionsFixture) -> Result<RouteWalk<'_>> {
        Ok(RouteWalk {
            fixture,
            session: fixture.root.zookeeper()?,
            subjects: 0,
            faults: Vec::new(),
        })
    }

    fn subject(&mut self, kind: SubjectKind, row: AccountRow) -> Result<Subject> {
        self.subjects += 1;
        let subject = Subject::create(&mut self.session, kind, self.subjects)?;
        if row.is_protected {
            subject.protect(&mut self.session, &self.fixture.root.api())?;
        }
        Ok(subject)
    }

    fn check(
        &mut self,
        row: AccountRow,
        client: PermissionsClient,
        applies: impl Fn(SubjectKind, Route) -> bool,
    ) -> Result<()> {
        let mut client = RouteClient::connect(client)?;
        for &(kind, route) in READS.iter().filter(|(kind, route)| applies(*kind, *route)) {
            let subject = self.subject(kind, row)?;
            let mut response = client.send(route, &subject)?;
            let may_read = row.may_read && !(row.is_masked && never_masks(route));
            if may_read {
                // The event log and the list of Eureka follow the state with a delay.
                let _ = eventually(TIMEOUT / 4, || {
                    response = client.send(route, &subject)?;
                    response.contains(&subject.host).then_some(()).context("hidden")
                });
            }
            if response.contains(&subject.host) != may_read {
                self.faults
                    .push(format!("{} reads {kind:?} by {route:?}: {response:.300}", row.name));
            }
        }
        let root = self.fixture.root.api();
        for &(kind, route) in WRITES.iter().filter(|(kind, route)| applies(*kind, *route)) {
            let subject = self.subject(kind, row)?;
            let before = subject.fingerprint(&root)?;
            let response = client.send(route, &subject)?;
            if (subject.fingerprint(&root)? != before)
                != (row.may_write || (row.is_protected && passes_acl(kind, route)))
            {
                self.faults
                    .push(format!("{} writes {kind:?} by {route:?}: {response:.300}", row.name));
            }
        }
        Ok(())
    }

    /// Also tries each `GET` that the server declares, so that a new route is covered before it has a row.
    fn search_for_leaks(&mut self, row: AccountRow, client: PermissionsClient, kinds: &[SubjectKind]) -> Result<()> {
        let mut templates = declared_paths()?;
        templates.retain(|path| !path.starts_with("/v1/") && !path.contains('?'));
        let fields = "dataId={name}&group=G&serviceName={name}&pageNo=1&pageSize=500&nid=1&id=1&tenant=&namespaceId=";
        let mut templates: Vec<_> = templates.iter().map(|path| format!("{path}?{fields}")).collect();
        let document = self.fixture.root.api().get("openapi.json")?;
        for path in document["paths"].as_object().context("paths")?.keys() {
            let path = path.replace("{namespace}/{group}/{data_id}", "public/G/{name}");
            let path = path.replace("{key}", "{name}.tag-router").replace("{number}", "1");
            templates.push(path.replace("{id}", "{name}").replace("{service}", "{name}"));
        }
        templates.retain(|path| !path.contains("/events") && !path.contains("/stream") && !path.contains("{host}"));
        let pages = [
            "/",
            "/services/{name}",
            "/applications/{name}",
            "/rules",
            "/configs",
            "/search?q={name}",
        ];
        templates.extend(
            pages
                .into_iter()
                .chain(["/v1/search?q={name}", "/metrics"])
                .map(str::to_owned),
        );
        let client = RouteClient::connect(client)?;
        for &kind in kinds {
            let subject = self.subject(kind, row)?;
            for template in &templates {
                let path = subject.fill(template).replace(['{', '}'], "");
                if client.send_http(&format!("GET {path}"), "")?.contains(&subject.host) {
                    self.faults.push(format!("{} reads {kind:?} at {path}", row.name));
                }
            }
            // These requests name the secret, so the name of the subject must not come back.
            for template in [
                "/v1/addresses/{host}",
                "/v1/search?q={host}",
                "/v1/configs?q={host}",
                "/v1/audit?q={host}",
                "/v1/instance-events?subject={host}",
            ] {
                if client
                    .send_http(&subject.fill(&format!("GET {template}")), "")?
                    .contains(&subject.name)
                {
                    self.faults.push(format!("{} finds {kind:?} at {template}", row.name));
                }
            }
        }
        Ok(())
    }

    fn finish(self) -> Result<()> {
        ensure!(
            self.faults.is_empty(),
            "these differ from the table:\n{}",
            self.faults.join("\n")
        );
        Ok(())
    }
}

#[tier(basic)]
fn grants_and_acls_hold_on_every_route_with_a_password() {
    run_scenario("permissions-passwords", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let mut walk = RouteWalk::new(&fixture)?;
        for row in ACCOUNTS {
            let client = fixture.add_user_with(row.name, row.bindings)?;
            // The registry protocol of Dubbo has no passwords.
            walk.check(row, client, |_, route| !matches!(route, Route::Dubbo(_)))?;
        }
        let guest = AccountRow {
            name: "guest",
            ..REJECTED
        };
        walk.check(guest, fixture.anonymous(), |kind, _| kind == SubjectKind::Config)?;
        walk.finish()
    });
}

#[tier(basic)]
fn grants_and_acls_hold_on_every_route_with_a_certificate() {
    run_scenario("permissions-certificates", 0, |scenario| {
        let directory = scenario.dir().join("certificates");
        let names = ACCOUNTS.iter().map(|row| row.name).chain(["root"]);
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: names.map(str::to_owned).collect(),
        };
        create_certificates(&directory, &request)?;
        let of_server = directory.join("localhost").display().to_string();
        let required = ["zookeeper-tls", "http-tls", "dubbo-tls", "client-certificates"].map(|key| (key, "required"));
        let settings = [
            &required[..],
            &[("certificates", &of_server), ("anonymous", "none"), LONG_SESSIONS],
        ]
        .concat();
        let cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let server = cluster.ports[0];
        let bridge = |name| TlsBridge::start(scenario, server, &directory.join("clients").join(name));
        let of_root = bridge("root")?;
        let fixture = PermissionsFixture::set_up(cluster, of_root.ports)?;
        // A certificate counts only for a user that has asked for it.
        fixture.anonymous().api().expect(401, "GET /v1/services", "")?;

        let mut walk = RouteWalk::new(&fixture)?;
        let mut bridges = Vec::new();
        for row in ACCOUNTS {
            let user = json!({"name": row.name, "bindings": parse_bindings(row.bindings)?, "by_certificate": true});
            fixture.root.api().expect(201, "POST /v1/users", user)?;
            let own = bridge(row.name)?;
            walk.check(row, PermissionsClient::without_password(own.ports), |_, _| true)?;
            bridges.push(own);
        }
        walk.finish()
    });
}

#[tier(basic)]
fn no_declared_route_shows_data_that_the_client_may_not_read() {
    use SubjectKind::{Config, Instance, Metadata, Provider, Rule};
    run_scenario("permissions-leaks", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let mut walk = RouteWalk::new(&fixture)?;
        for row in ACCOUNTS.into_iter().filter(|row| !row.may_read) {
            let client = fixture.add_user_with(row.name, row.bindings)?;
            walk.search_for_leaks(row, client, &[Config, Rule, Metadata, Instance, Provider])?;
        }
        walk.search_for_leaks(
            AccountRow {
                name: "guest",
                ..REJECTED
            },
            fixture.anonymous(),
            &[Config],
        )?;
        walk.finish()
    });
}
