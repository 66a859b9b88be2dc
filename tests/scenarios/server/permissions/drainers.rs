//! A token with the role `drainer` drains the instances of its own application, in each protocol, and does nothing else.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields, registration_path};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use orana_wire::dubbo::JavaPackage;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};
use orana_wire::zookeeper::ClientRequest;
use serde_json::{Value, json};

use super::client::{PermissionsClient, create_node};
use super::fixture::{PermissionsFixture, REMOTE, TIMEOUT};
use super::routes::{READS, Route, RouteClient, WRITES};
use super::subject::Subject;

/// The ways in which an application registers.
#[derive(Clone, Copy, Debug)]
enum RegistrationKind {
    DubboInterface,
    /// All applications provide the same interface.
    DubboSharedInterface,
    DubboApplication,
    DubboRegistryPort,
    DubboInNacosGroup,
    NacosGrpc,
    NacosHttpInNamespace,
    Eureka,
    Http,
}

const KINDS: [RegistrationKind; 9] = [
    RegistrationKind::DubboInterface,
    RegistrationKind::DubboSharedInterface,
    RegistrationKind::DubboApplication,
    RegistrationKind::DubboRegistryPort,
    RegistrationKind::DubboInNacosGroup,
    RegistrationKind::NacosGrpc,
    RegistrationKind::NacosHttpInNamespace,
    RegistrationKind::Eureka,
    RegistrationKind::Http,
];

/// Registers instances. Its connections stay open, so that they stay.
struct InstanceWriter {
    root: PermissionsClient,
    session: RawClient,
    dubbo: DubboRegistryClient,
    grpc: Vec<NacosConnection>,
}

impl InstanceWriter {
    fn register(&mut self, kind: RegistrationKind, application: &str, host: &str, port: u16) -> Result<()> {
        let address = format!("{host}:{port}");
        let parameter = format!("application={application}");
        // No pattern matches the name of an interface.
        let interface = format!("org.example.{kind:?}{port}");
        let ports = self.root.ports;
        match kind {
            RegistrationKind::DubboInterface => create_node(
                &mut self.session,
                &registration_path(&interface, &address, &parameter),
                "",
            ),
            RegistrationKind::DubboSharedInterface => {
                let path = registration_path("org.example.Shared", &address, &parameter);
                create_node(&mut self.session, &path, "")
            }
            RegistrationKind::DubboApplication => {
                let class = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";
                let metadata = json!({"dubbo.metadata.revision": "1f", "dubbo.metadata.storage-type": "local"});
                let payload = json!({"@class": class, "id": address, "name": application, "metadata": metadata});
                let node =
                    json!({"name": application, "id": address, "address": host, "port": port, "payload": payload});
                create_node(
                    &mut self.session,
                    &format!("/services/{application}/{address}"),
                    &node.to_string(),
                )
            }
            RegistrationKind::DubboRegistryPort => self
                .dubbo
                .register(&format!("dubbo://{address}/{interface}?{parameter}")),
            RegistrationKind::DubboInNacosGroup => {
                let metadata = [
                    ("protocol", "dubbo"),
                    ("path", &interface),
                    ("interface", &interface),
                    ("application", application),
                ];
                let metadata = BTreeMap::from(metadata.map(|(name, value)| (name.to_owned(), value.to_owned())));
                let instance = Instance::new(host, port, metadata);
                self.register_by_grpc("G", &format!("providers:{interface}::"), instance)
            }
            RegistrationKind::NacosGrpc => {
                self.register_by_grpc("DEFAULT_GROUP", application, Instance::new(host, port, BTreeMap::new()))
            }
            RegistrationKind::NacosHttpInNamespace => {
                let form = format!("namespaceId=dev&groupName=G&serviceName={application}&ip={host}&port={port}");
                let nacos = self.root.http(ports.nacos).with(http::FORM.trim());
                nacos.expect(200, "POST /nacos/v1/ns/instance", form).map(drop)
            }
            RegistrationKind::Eureka => {
                let name = application.to_uppercase();
                let instance = json!({"instance": {
                    "instanceId": address, "app": name, "vipAddress": application, "hostName": host, "ipAddr": host,
                    "status": "UP", "port": {"$": port, "@enabled": "true"}, "dataCenterInfo": {"name": "MyOwn"},
                }});
                let eureka = self.root.http(ports.eureka).with(http::JSON.trim());
                eureka
                    .expect(204, &format!("POST /eureka/apps/{name}"), instance)
                    .map(drop)
            }
            RegistrationKind::Http => {
                let instance = json!({"service": application, "address": address, "ttl": "1h"});
                self.root.api().expect(201, "POST /v1/instances", instance).map(drop)
            }
        }
    }

    fn register_by_grpc(&mut self, group: &str, name: &str, instance: Instance) -> Result<()> {
        let service = NacosServiceKey {
            namespace: "public".to_owned(),
            service_name: name.to_owned(),
            group_name: group.to_owned(),
        };
        let connection = self.root.grpc()?;
        connection.call(&InstanceRequest::new(service, RegisterOp::RegisterInstance, instance))?;
        self.grpc.push(connection);
        Ok(())
    }
}

fn add_drainer(fixture: &PermissionsFixture, scopes: &[&str]) -> Result<PermissionsClient> {
    let request = json!({"name": format!("drain{}", scopes.len()), "role": "drainer", "scopes": scopes});
    let created = fixture.root.api().expect(201, "POST /v1/service-accounts", request)?;
    let token = created["token"].as_str().context("a token")?;
    Ok(PermissionsClient::with_password(fixture.ports, "token", token))
}

fn forced_drain(address: &str) -> Value {
    json!({"address": address, "until_exit": true, "force": true})
}

/// The application of `drainer` has the port 1 of `host`, and another application has the port 2.
fn check_drains(drainer: &AdminClient, root: &AdminClient, host: &str) -> Result<()> {
    let own = format!("{host}:1");
    let neighbor = format!("{host}:2");
    drainer.expect(403, "POST /v1/drains", forced_drain(&neighbor))?;
    drainer.expect(403, "POST /v1/drains", forced_drain(host))?;
    drainer.expect(404, "POST /v1/drains", forced_drain(&format!("{host}:3")))?;
    drainer.expect(403, "POST /v1/drains", json!({"address": own, "force": true}))?;
    ensure_fields(&root.get("drains")?, json!({"drains": []}))?;

    root.expect(201, "POST /v1/drains", forced_drain(&neighbor))?;
    drainer.expect(404, &format!("GET /v1/drains/{neighbor}"), "")?;
    drainer.expect(404, &format!("DELETE /v1/drains/{neighbor}"), "")?;
    ensure_fields(&drainer.get("drains")?, json!({"drains": []}))?;
    root.expect(200, &format!("DELETE /v1/drains/{neighbor}"), "")?;

    drainer.expect(201, "POST /v1/drains", forced_drain(&own))?;
    ensure_fields(&drainer.get(&format!("drains/{own}?wait=20s"))?, json!({"safe": true}))?;
    drainer.expect(200, &format!("DELETE /v1/drains/{own}"), "")?;
    ensure_fields(&root.get("drains")?, json!({"drains": []}))
}

#[tier(basic)]
fn a_drainer_drains_only_its_own_application_in_each_protocol() {
    run_scenario("permissions-drainer", 0, |scenario| {
        let at_once = [("drain-apply-dubbo", "100ms"), ("drain-apply-other", "100ms")];
        let fixture = PermissionsFixture::start(scenario, &[&REMOTE[..], &at_once].concat())?;
        let root = fixture.root.api();
        let drainer = add_drainer(&fixture, &["shop"])?.api();
        let mut writer = InstanceWriter {
            root: fixture.root.clone(),
            session: fixture.root.zookeeper()?,
            dubbo: DubboRegistryClient::connect(fixture.ports.dubbo, JavaPackage::Apache)?,
            grpc: Vec::new(),
        };
        for (number, kind) in KINDS.into_iter().enumerate() {
            let host = format!("10.9.0.{}", number + 1);
            writer.register(kind, "shop", &host, 1)?;
            writer.register(kind, "shop-admin", &host, 2)?;
            eventually(TIMEOUT, || {
                let preview = root.get(&format!("drain-preview?addresses={host}:1,{host}:2"))?;
                ensure_fields(&preview, json!({"vacant": []}))
            })?;
            check_drains(&drainer, &root, &host).with_context(|| format!("{kind:?}"))?;
        }

        // Without a neighbor, a drain of the host would still hide the next one.
        writer.register(RegistrationKind::Http, "shop", "10.9.1.1", 1)?;
        drainer.expect(403, "POST /v1/drains", forced_drain("10.9.1.1"))?;
        let elsewhere = add_drainer(&fixture, &["shop", "namespace:dev"])?.api();
        elsewhere.expect(403, "POST /v1/drains", forced_drain("10.9.1.1:1"))?;
        Ok(())
    });
}

#[tier(basic)]
fn a_drainer_waits_for_interfaces_that_its_provider_has_just_left_or_joined() {
    run_scenario("permissions-drainer-deregistered", 0, |scenario| {
        const ADDRESS: &str = "127.0.9.1:1";
        let fixture = PermissionsFixture::start(scenario, &[&REMOTE[..], &[("drain-apply-dubbo", "100ms")]].concat())?;
        let drainer = add_drainer(&fixture, &["shop"])?.api();
        let mut provider = fixture.add_user("provider", "client", "")?.zookeeper()?;
        let mut stranger = fixture.add_user("stranger", "client", "")?.zookeeper()?;
        let node = |interface: &str| registration_path(interface, ADDRESS, "application=shop&timestamp=1700000000000");
        let register = |session: &mut RawClient, interface: &str| {
            ensure!(
                session
                    .call(&requests::create(&node(interface), b"", NodeMode::Ephemeral))?
                    .is_ok()
            );
            Ok(())
        };
        let subscribe = |consumer: &mut RawClient, interface: &str| {
            let directory = format!("/dubbo/{interface}/providers");
            ensure!(
                consumer
                    .call(&ClientRequest::GetChildren(requests::with_watch(&directory)))?
                    .is_ok()
            );
            Ok(())
        };
        register(&mut provider, "a.Kept")?;
        let mut consumers = Vec::new();
        for (session, interface) in [(&mut provider, "a.Left"), (&mut stranger, "a.Foreign")] {
            register(session, interface)?;
            let mut consumer = fixture.root.zookeeper()?;
            subscribe(&mut consumer, interface)?;
            consumers.push(consumer);
            ensure!(session.call(&requests::delete(&node(interface)))?.is_ok());
        }

        let started = drainer.expect(201, "POST /v1/drains", forced_drain(ADDRESS))?;
        ensure_fields(
            &started,
            json!({"safe": false, "consumers": {"total": 1, "notified": 0}}),
        )?;
        subscribe(&mut consumers[0], "a.Left")?;
        ensure_fields(
            &drainer.get(&format!("drains/{ADDRESS}?wait=20s"))?,
            json!({"safe": true}),
        )?;

        // The drain does not hide a service that the provider joins later, so a second request has to start over.
        register(&mut provider, "a.Late")?;
        subscribe(&mut consumers[1], "a.Late")?;
        let extended = drainer.expect(201, "POST /v1/drains", forced_drain(ADDRESS))?;
        ensure_fields(
            &extended,
            json!({"safe": false, "consumers": {"total": 2, "notified": 1}}),
        )?;
        subscribe(&mut consumers[1], "a.Late")?;
        ensure_fields(
            &drainer.get(&format!("drains/{ADDRESS}?wait=20s"))?,
            json!({"safe": true}),
        )
    });
}

#[tier(basic)]
fn a_drainer_has_no_other_right_even_within_its_scopes() {
    run_scenario("permissions-drainer-routes", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let root = fixture.root.api();
        let drainer = add_drainer(&fixture, &["*"])?;

        let mut open = BTreeSet::new();
        for (path, methods) in root.get("openapi.json")?["paths"].as_object().context("paths")? {
            for (method, operation) in methods.as_object().context("methods")? {
                let line = format!("{} {}", method.to_uppercase(), path.replace(['{', '}', '*'], ""));
                if !operation["x-role"].is_null() && drainer.api().request(&line, "{}")?.0 != 403 {
                    open.insert(line);
                }
            }
        }
        let expected = [
            "DELETE /v1/drains/address",
            "GET /v1/addresses/address/readiness",
            "GET /v1/drains",
            "GET /v1/drains/address",
            "GET /v1/session/permissions",
            "POST /v1/drains",
        ];
        ensure!(open.iter().eq(expected), "{open:?}");
        drainer.api().expect(403, "GET /metrics", "")?;

        let mut session = fixture.root.zookeeper()?;
        let mut client = RouteClient::connect(drainer)?;
        // The port `dubbo` has no logins.
        let routes = READS
            .iter()
            .chain(WRITES)
            .filter(|(_, route)| !matches!(route, Route::Dubbo(_)));
        for (number, &(kind, route)) in routes.enumerate() {
            let subject = Subject::create(&mut session, kind, number)?;
            let before = subject.fingerprint(&root)?;
            let response = client.send(route, &subject)?;
            // A rejection can quote the address in its request.
            let has_read = response.contains(&subject.host) && !response.starts_with("403 ");
            ensure!(
                !has_read && subject.fingerprint(&root)? == before,
                "{route:?}: {response}"
            );
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_drainer_is_a_token_with_a_pattern() {
    run_scenario("permissions-drainer-accounts", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let root = fixture.root.api();
        let unlimited = root.expect(
            422,
            "POST /v1/service-accounts",
            json!({"name": "a", "role": "drainer"}),
        )?;
        ensure_fields(&unlimited, json!({"field": "scopes"}))?;
        let user = json!({"name": "a", "password": PASSWORD, "role": "drainer", "scopes": ["shop"]});
        ensure_fields(&root.expect(422, "POST /v1/users", user)?, json!({"field": "role"}))
    });
}
