//! What one account must not be able to do to the others.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_tests::clients::admin_client::{PASSWORD, ensure_fields};
use orana_tests::clients::raw_client::{ConnectOptions, RawClient};
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::request::AuthRequest;
use orana_wire::zookeeper::{Acl, ClientRequest};
use serde_json::json;
use sha1::{Digest, Sha1};

use super::accounts::read_files;
use super::client::{ALL, PermissionsClient, create_node, create_with_list, set_list, stranger_only};
use super::fixture::{PermissionsFixture, TIMEOUT};

const CLOSED: [(&str, &str); 1] = [("anonymous", "none")];

fn register(client: &PermissionsClient, namespace: &str, service: &str, host: &str) -> Result<u16> {
    let query = format!("namespaceId={namespace}&serviceName={service}&ip={host}&port=80");
    let response = client
        .http(client.ports.nacos)
        .request(&format!("POST /nacos/v1/ns/instance?{query}"), "")?;
    Ok(response.0)
}

fn count_listed(client: &PermissionsClient, namespace: &str) -> Result<usize> {
    let line = format!("GET /nacos/v1/ns/instance/list?namespaceId={namespace}&serviceName=shop");
    let list = client.http(client.ports.nacos).expect(200, &line, "")?;
    Ok(list["hosts"].as_array().context("hosts")?.len())
}

#[tier(basic)]
fn a_drain_in_one_namespace_neither_hides_nor_blocks_the_same_address_in_another() {
    run_scenario("isolation-drains", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let dev = fixture.add_user("dev", "operator", "namespace:dev")?;
        let prod = fixture.add_user("prod", "operator", "namespace:prod")?;
        let drain = json!({"address": "127.0.9.1:80", "force": true});
        register(&dev, "dev", "shop", "127.0.9.1")?;
        ensure_fields(
            &dev.api().expect(201, "POST /v1/drains", &drain)?,
            json!({"namespace": "dev"}),
        )?;

        register(&prod, "prod", "shop", "127.0.9.1")?;
        ensure!(count_listed(&dev, "dev")? == 0 && count_listed(&prod, "prod")? == 1);
        prod.api().expect(201, "POST /v1/drains", &drain)?;
        ensure!(count_listed(&prod, "prod")? == 0);
        dev.api().expect(200, "DELETE /v1/drains/127.0.9.1:80", "")?;
        ensure!(count_listed(&dev, "dev")? == 1 && count_listed(&prod, "prod")? == 0);
        Ok(())
    });
}

#[tier(basic)]
fn a_team_cannot_end_a_drain_that_also_covers_other_namespaces() {
    run_scenario("isolation-host-drains", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let dev = fixture.add_user("dev", "operator", "namespace:dev")?;
        register(&dev, "dev", "shop", "127.0.9.1")?;
        let drain = json!({"address": "127.0.9.1", "force": true});
        fixture.root.api().expect(201, "POST /v1/drains", &drain)?;
        register(&fixture.root, "prod", "shop", "127.0.9.1")?;

        dev.api().expect(403, "DELETE /v1/drains/127.0.9.1", "")?;
        // The hook of its own pod must still work.
        let own = json!({"address": "127.0.9.1:80", "force": true});
        dev.api().expect(201, "POST /v1/drains", &own)?;
        ensure!(count_listed(&fixture.root, "prod")? == 0);
        Ok(())
    });
}

#[tier(basic)]
fn an_account_that_reuses_a_name_does_not_inherit_its_audit_entries() {
    run_scenario("isolation-old-entries", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let sees_change = |client: &PermissionsClient| {
            let entries = client.api().expect(200, "GET /v1/audit", "")?;
            anyhow::Ok(entries.to_string().contains("vault"))
        };
        let before = fixture.add_user("ann", "operator", "namespace:prod")?;
        let publish = "POST /nacos/v1/cs/configs?tenant=prod&group=G&dataId=vault&content=1";
        before.http(before.ports.nacos).expect(200, publish, "")?;
        ensure!(sees_change(&before)?);

        fixture.root.api().expect(200, "DELETE /v1/users/ann", "")?;
        ensure!(!sees_change(&fixture.add_user("ann", "operator", "namespace:dev")?)?);
        Ok(())
    });
}

#[tier(basic)]
fn a_drain_does_not_name_the_consumers_of_the_team_that_had_the_address_before() {
    run_scenario("isolation-reused-address", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let cart = fixture.add_user("cart", "operator", "service:cart")?;
        let shop = fixture.add_user("shop", "operator", "service:shop")?;
        register(&cart, "public", "cart", "127.0.9.1")?;
        for line in [
            "GET /nacos/v1/ns/instance/list?serviceName=cart&udpPort=0&app=classified",
            "DELETE /nacos/v1/ns/instance?serviceName=cart&ip=127.0.9.1&port=80",
        ] {
            cart.http(cart.ports.nacos).expect(200, line, "")?;
        }
        register(&shop, "public", "shop", "127.0.9.1")?;

        let drain = json!({"address": "127.0.9.1:80", "force": true});
        let for_root = fixture.root.api().expect(201, "POST /v1/drains", &drain)?;
        ensure!(for_root.to_string().contains("classified"), "{for_root}");
        let for_shop = shop.api().get("drains/127.0.9.1:80")?;
        ensure!(!for_shop.to_string().contains("classified"), "{for_shop}");
        let own = shop.api().expect(201, "POST /v1/drains", &drain)?;
        ensure_fields(&own, json!({"consumers": {"total": 0}}))
    });
}

#[tier(basic)]
fn teams_that_share_a_namespace_drain_only_their_own_services() {
    run_scenario("isolation-shared-drains", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let cart = fixture.add_user("cart", "operator", "service:cart")?;
        let colleague = fixture.add_user("colleague", "operator", "service:cart")?;
        let shop = fixture.add_user("shop", "operator", "service:shop")?;
        let drain = json!({"address": "127.0.9.1:80", "force": true});
        register(&cart, "public", "cart", "127.0.9.1")?;
        let started = cart.api().expect(201, "POST /v1/drains", &drain)?;
        ensure_fields(
            &colleague.api().expect(201, "POST /v1/drains", &drain)?,
            json!({"id": started["id"]}),
        )?;

        register(&shop, "public", "shop", "127.0.9.1")?;
        ensure!(
            count_listed(&shop, "public")? == 1,
            "another team's drain hides the pod"
        );
        shop.api().expect(404, "GET /v1/drains/127.0.9.1:80", "")?;
        shop.api().expect(201, "POST /v1/drains", &drain)?;
        ensure!(count_listed(&shop, "public")? == 0);

        colleague.api().expect(200, "DELETE /v1/drains/127.0.9.1:80", "")?;
        ensure!(count_listed(&shop, "public")? == 0);
        fixture.root.api().expect(200, "DELETE /v1/drains/127.0.9.1:80", "")?;
        ensure!(count_listed(&shop, "public")? == 1);
        Ok(())
    });
}

#[tier(basic)]
fn an_account_that_fills_the_state_leaves_room_for_the_others() {
    run_scenario("isolation-memory", 0, |scenario| {
        const LIMIT: u64 = 4 << 20;
        let mut fixture = PermissionsFixture::start(scenario, &[CLOSED[0], ("max-state-bytes", "4MiB")])?;
        let hog = fixture.add_user("hog", "client", "path:/hog")?;
        let prod = fixture.add_user("prod", "client", "namespace:prod")?;
        let mut number = 0;
        // Ephemeral nodes may use the reserve for registrations.
        let mut fill = |session: &mut RawClient| {
            let mut stored = 0;
            for bytes in [20_000, 100] {
                loop {
                    number += 1;
                    let path = format!("/hog/{number}");
                    let created = session.call(&requests::create(&path, &vec![0; bytes], NodeMode::Ephemeral));
                    if !created.is_ok_and(|reply| reply.is_ok()) {
                        break;
                    }
                    stored += bytes as u64;
                }
            }
            stored
        };
        let mut session = hog.zookeeper()?;
        create_node(&mut session, "/hog", "")?;
        let stored = fill(&mut session);
        ensure!(
            (LIMIT * 9 / 10..LIMIT).contains(&stored),
            "one account has stored {stored} bytes"
        );

        // Neither a restart nor a new session gives the account another share.
        let server = fixture.cluster.members.server(0);
        server.terminate()?;
        server.restart()?;
        let stored = fill(&mut eventually(TIMEOUT, || hog.zookeeper())?);
        ensure!(stored < 1_000, "the account has stored {stored} more bytes");

        ensure!(register(&prod, "prod", "shop", "127.0.9.1")? == 200);
        let publication = "POST /nacos/v1/cs/configs?tenant=prod&group=g&dataId=a&content=b";
        ensure!(prod.http(prod.ports.nacos).request(publication, "")?.0 == 200);
        fixture.add_user("newcomer", "viewer", "")?;
        Ok(())
    });
}

#[tier(basic)]
fn anonymous_clients_stay_out_of_the_tree_while_zookeeper_needs_a_login() {
    run_scenario("isolation-anonymous", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[("anonymous", "http,nacos")])?;
        let mut session = fixture.root.zookeeper()?;
        create_node(&mut session, "/kafka/config/secret", "classified")?;
        create_node(&mut session, "/locks/orders", "")?;
        let anonymous = PermissionsClient::without_password(fixture.ports);
        for line in [
            "GET /v1/documents/kafka/config/secret",
            "PUT /v1/documents/kafka/config/other",
            "GET /v1/interfaces?root=/kafka",
            "GET /v1/tree/node?path=/kafka/config/secret",
        ] {
            let (status, _) = anonymous.http(fixture.ports.http).request(line, "")?;
            ensure!(matches!(status, 401 | 403), "{line}: {status}");
        }
        for (group, service, status) in [
            ("locks", "orders", 403),
            ("kafka", "shop", 403),
            ("outlet", "shop", 200),
            ("outlet", "cart", 200),
        ] {
            let line =
                format!("POST /nacos/v1/ns/instance?groupName={group}&serviceName={service}&ip=127.0.9.1&port=80");
            ensure!(
                anonymous.http(fixture.ports.nacos).request(&line, "")?.0 == status,
                "{group} {service}"
            );
        }
        ensure!(register(&anonymous, "public", "shop", "127.0.9.1")? == 200);
        Ok(())
    });
}

#[tier(basic)]
fn an_account_cannot_use_the_name_of_a_foreign_application() {
    run_scenario("isolation-applications", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let mut root = fixture.root.zookeeper()?;
        let instance = json!({"name": "bank", "id": "1", "address": "127.7.7.7", "port": 80,
            "payload": {"@class": "org.apache.dubbo.registry.zookeeper.ZookeeperInstance",
                "metadata": {"dubbo.metadata.revision": "1"}}});
        create_node(&mut root, "/services/bank/1", &instance.to_string())?;
        create_node(&mut root, "/dubbo/cart.Spy/providers", "")?;
        create_node(&mut root, "/dubbo/config", "")?;
        let cart = fixture.add_user("cart", "operator", "service:cart*")?;
        let mut session = cart.zookeeper()?;
        for (application, is_created) in [("bank", false), ("cart", true)] {
            let url = format!("dubbo%3A%2F%2F127.0.9.1%3A80%2Fcart.Spy%3Fapplication%3D{application}");
            let request = format!("/dubbo/cart.Spy/providers/{url}");
            let created = session.call(&requests::create(&request, b"", NodeMode::Ephemeral))?;
            ensure!(created.is_ok() == is_created, "{application}");
        }

        let listed = |session: &mut RawClient, path| -> Result<String> {
            Ok(String::from_utf8_lossy(&session.call(&requests::get_children(path))?.body).into_owned())
        };
        ensure!(listed(&mut root, "/services")?.contains("bank"));
        ensure!(!listed(&mut session, "/services")?.contains("bank"));
        ensure!(listed(&mut session, "/dubbo")?.contains("cart.Spy"));

        cart.api().get("services/cart.Spy/instances")?;
        create_node(&mut root, "/dubbo/mapping/cart.Spy", "bank")?;
        ensure!(
            fixture
                .root
                .api()
                .get("services/cart.Spy/instances")?
                .to_string()
                .contains("127.7.7.7")
        );
        let own = cart.api().get("services/cart.Spy/instances")?.to_string();
        ensure!(own.contains("127.0.9.1") && !own.contains("127.7.7.7"), "{own}");

        let setting = "/dubbo/config/dubbo.application.migration.step";
        session.call(&requests::create(setting, b"FORCE_APPLICATION", NodeMode::Persistent))?;
        let node = fixture.root.api().get(&format!("tree/node?path={setting}"))?;
        ensure!(!node.to_string().contains("FORCE"), "{node}");
        Ok(())
    });
}

#[tier(basic)]
fn an_invented_follower_delays_only_the_drains_in_its_own_scope() {
    run_scenario("isolation-followers", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[CLOSED[0], ("site", "east")])?;
        let dev = fixture.add_user("dev", "operator", "namespace:dev")?;
        let follower = json!({"follower": "invented", "site": "east", "keep": "7d"});
        let drain_in = |namespace: &str| {
            register(&fixture.root, namespace, "shop", "127.0.9.1")?;
            let drain = json!({"address": "127.0.9.1:80", "namespace": namespace, "force": true});
            fixture.root.api().expect(201, "POST /v1/drains", drain)
        };
        // With an open drain, the request does not wait for one.
        drain_in("dev")?;
        dev.api().expect(200, "POST /v1/site-drains", follower)?;
        ensure!(drain_in("dev")?.to_string().contains("invented"));
        ensure!(!drain_in("prod")?.to_string().contains("invented"));
        Ok(())
    });
}

#[tier(basic)]
fn an_account_that_opens_all_the_streams_it_can_leaves_some_for_the_others() {
    run_scenario("isolation-streams", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let mut streams = Vec::new();
        let mut open = |client: &PermissionsClient| {
            let mut stream = client.stream("/v1/audit/stream")?;
            let is_open = stream.next().context("a status")?.contains("200");
            streams.push(stream);
            anyhow::Ok(is_open)
        };
        let dev = fixture.add_user("dev", "operator", "namespace:dev")?;
        let mut opened = 0;
        while open(&dev)? {
            opened += 1;
        }
        ensure!(opened > 24, "a single account got only {opened} of 32 streams");
        ensure!(open(&fixture.add_user("prod", "viewer", "namespace:prod")?)? && open(&fixture.root)?);
        Ok(())
    });
}

#[tier(basic)]
fn an_acl_holds_against_a_search_by_prefix_and_another_spelling() {
    run_scenario("isolation-acls", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let stranger = fixture.add_user("eve", "operator", "")?;
        let mut session = fixture.root.zookeeper()?;
        create_node(
            &mut session,
            "/services/bank/1",
            r#"{"name":"bank","id":"1","address":"127.7.7.7","port":80}"#,
        )?;
        let finds = |client: &PermissionsClient| {
            anyhow::Ok(client.api().get("search?q=127.7.")?.to_string().contains("127.7.7.7"))
        };
        ensure!(finds(&stranger)?);
        ensure!(session.call(&set_list("/services/bank", stranger_only()))?.is_ok());

        ensure!(!finds(&stranger)? && finds(&fixture.root)?);
        for (service, status) in [("BANK", 403), ("Bank", 403), ("banks", 200)] {
            ensure!(
                register(&stranger, "public", service, "127.0.9.1")? == status,
                "{service}"
            );
        }
        let mut session = stranger.zookeeper()?;
        for (path, is_created) in [("/services/BANK", false), ("/services/BANKS", true)] {
            let created = session.call(&requests::create(path, b"", NodeMode::Persistent))?;
            ensure!(created.is_ok() == is_created, "{path}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_lease_that_a_member_does_not_know_cannot_be_ended_without_its_secret() {
    run_scenario("isolation-leases", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let api = PermissionsClient::without_password(cluster.ports[0]).api();
        let granted = eventually(TIMEOUT, || api.expect(201, "POST /v1/leases", ""))?;
        let lease = granted["lease"].as_str().context("a path")?;
        api.expect(204, &format!("DELETE {lease}"), "")?;

        // This member cannot tell an ended lease from one that only another side of a partition has.
        let (id, _) = lease.rsplit_once('-').context("a secret")?;
        let rejection = api.expect(404, &format!("DELETE {id}-1"), "")?;
        let revision = || anyhow::Ok(api.get("services")?["revision"].take());
        let before = revision()?;
        for _ in 0..20 {
            ensure!(api.expect(404, &format!("DELETE {id}-1"), "")? == rejection);
        }
        let written = revision()?
            .as_i64()
            .zip(before.as_i64())
            .map(|(after, before)| after - before);
        ensure!(
            written.is_some_and(|commands| commands < 20),
            "{written:?} revocations entered the log"
        );
        Ok(())
    });
}

#[tier(basic)]
fn a_deleted_user_cannot_keep_its_session_by_resuming_it_after_a_restart() {
    run_scenario("isolation-deleted-user", 0, |scenario| {
        const SESSION_MS: i32 = 4_000;
        let mut fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let port = fixture.ports.zookeeper;
        let log_in = |session: &mut RawClient, name: &str| {
            let proof = format!("{name}:{PASSWORD}");
            let request = AuthRequest {
                kind: 0,
                scheme: Some("digest".into()),
                auth: Some(proof.as_bytes()),
            };
            anyhow::Ok(session.call(&ClientRequest::Auth(request))?.is_ok())
        };
        let mut sessions = Vec::new();
        for name in ["kept", "deleted"] {
            fixture.add_user(name, "client", "")?;
            let mut session = RawClient::connect(port, SESSION_MS)?;
            ensure!(log_in(&mut session, name)?);
            ensure!(
                session
                    .call(&requests::create(&format!("/{name}"), b"", NodeMode::Ephemeral))?
                    .is_ok()
            );
            sessions.push((name, ConnectOptions::resume(SESSION_MS, session.session())));
        }
        let server = fixture.cluster.members.server(0);
        server.terminate()?;
        server.restart()?;
        fixture.root.api().expect(200, "DELETE /v1/users/deleted", "")?;

        let mut observer = fixture.root.zookeeper()?;
        eventually(TIMEOUT, || {
            for (name, resume) in &sessions {
                if let Ok(mut session) = RawClient::open(port, resume) {
                    let _ = log_in(&mut session, name);
                }
            }
            std::thread::sleep(Duration::from_millis(200));
            ensure!(
                !observer.call(&requests::exists("/deleted"))?.is_ok(),
                "the node is still there"
            );
            Ok(())
        })?;
        ensure!(observer.call(&requests::exists("/kept"))?.is_ok());
        Ok(())
    });
}

#[tier(basic)]
fn the_digest_of_a_password_is_stored_only_for_an_acl() {
    run_scenario("isolation-digests", 0, |scenario| {
        let mut fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let mut provider = fixture.add_user("shop", "client", "")?.zookeeper()?;
        create_node(&mut provider, "/services/shop", "")?;
        let as_dubbo_does = create_with_list("/services/shop/1", NodeMode::Ephemeral, Acl::new(ALL, "auth", ""));
        ensure!(provider.call(&as_dubbo_does)?.is_ok());

        let owner = fixture.add_user("vault", "client", "")?;
        let protected = create_with_list("/vault", NodeMode::Persistent, Acl::new(ALL, "auth", ""));
        ensure!(owner.zookeeper()?.call(&protected)?.is_ok());
        ensure!(owner.zookeeper()?.call(&requests::set_data("/vault", b"new"))?.is_ok());

        let server = fixture.cluster.members.server(0);
        server.terminate()?;
        let stored = read_files(&server.data())?;
        let is_stored = |name: &str| stored.contains(&STANDARD.encode(Sha1::digest(format!("{name}:{PASSWORD}"))));
        ensure!(is_stored("vault") && !is_stored("shop"));
        Ok(())
    });
}

#[tier(basic)]
fn a_scoped_eureka_client_gets_deltas_of_only_what_it_may_read() {
    run_scenario("isolation-eureka-deltas", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &CLOSED)?;
        let shop = fixture.add_user("shop", "client", "shop")?;
        let eureka = shop.http(shop.ports.eureka).with("Accept: application/json");
        let ensure_delta = |hash_code: &str, actions: &[&str]| {
            let delta = &eureka.expect(200, "GET /eureka/apps/delta", "")?["applications"];
            ensure!(!delta.to_string().contains("BANK"), "{delta}");
            let instances = Vec::from_iter(actions.iter().map(|action| json!({"actionType": action})));
            let application = json!([{"name": "SHOP", "instance": instances}]);
            ensure_fields(delta, json!({"apps__hashcode": hash_code, "application": application}))
        };
        for service in ["shop", "bank"] {
            for host in ["127.0.9.1", "127.0.9.2"] {
                ensure!(register(&fixture.root, "public", service, host)? == 200);
            }
        }
        eventually(TIMEOUT, || ensure_delta("UP_2_", &["ADDED", "ADDED"]))?;

        for service in ["bank", "shop"] {
            let removal = format!("DELETE /nacos/v1/ns/instance?serviceName={service}&ip=127.0.9.1&port=80");
            fixture.root.http(fixture.ports.nacos).expect(200, &removal, "")?;
        }

        eventually(TIMEOUT, || ensure_delta("UP_1_", &["ADDED", "DELETED"]))
    });
}
