//! Intended differences from ZooKeeper 3.8.0, and requests that the differential test cannot send to
//! it. Always runs against Orana, because the original fails here, in some cases permanently.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::raw_client::{ConnectOptions, RawClient, RawError, RawEvent, ReceivedFrame, SessionKey};
use orana_tests::{ServerProduct, ServerSetup, TestScenario, run_scenario, tier};
use orana_wire::zookeeper::{
    Acl, ClientRequest, ErrorCode, EventKind, MultiOp, MultiResult, OpCode, ServerReply, acl,
    request::{
        AddWatchRequest, AuthRequest, CheckWatchesRequest, CreateRequest, PathAndVersion, PathAndWatch, SetAclRequest,
        SetDataRequest, SetWatches2Request, SetWatchesRequest,
    },
};

const REACTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs a scenario with its own server and client.
fn with_client(name: &str, test: fn(u16, &mut RawClient) -> Result<()>) {
    let run = |scenario: &TestScenario| {
        let server = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
        let mut client = RawClient::connect(server.port(), 20_000)?;
        test(server.port(), &mut client)
    };
    run_scenario(name, 0, run);
}

fn create(path: &'static str, flags: i32) -> CreateRequest<'static> {
    CreateRequest {
        path: Some(path.into()),
        data: Some(b"data"),
        acl: Some(vec![Acl::open_unsafe()]),
        flags,
        ttl: None,
    }
}

fn read(path: &'static str, watch: bool) -> PathAndWatch<'static> {
    PathAndWatch {
        path: Some(path.into()),
        watch,
    }
}

fn set_data(path: &'static str) -> ClientRequest<'static> {
    ClientRequest::SetData(SetDataRequest {
        path: Some(path.into()),
        data: Some(b"new"),
        version: -1,
    })
}

fn add_watch(path: &'static str, mode: i32) -> ClientRequest<'static> {
    ClientRequest::AddWatch(AddWatchRequest {
        path: Some(path.into()),
        mode,
    })
}

fn expect(client: &mut RawClient, request: &ClientRequest<'_>, code: ErrorCode) -> Result<()> {
    let err = client.call(request)?.header.err;
    ensure!(err == code.as_i32(), "{request:?} returned {err} instead of {code}");
    Ok(())
}

/// The server must close the connection.
fn expect_end(client: &mut RawClient) -> Result<()> {
    match client.receive(REACTION_TIMEOUT) {
        Err(RawError::Closed) => Ok(()),
        other => anyhow::bail!("{other:?} instead of the end of the connection"),
    }
}

#[tier(basic)]
fn flags_that_do_not_belong_to_the_operation_are_rejected() {
    with_client("deliberate-flags", |_, client| {
        for flags in 5..=6 {
            expect(
                client,
                &ClientRequest::Create(create("/a", flags)),
                ErrorCode::BadArguments,
            )?;
            expect(
                client,
                &ClientRequest::Create2(create("/a", flags)),
                ErrorCode::BadArguments,
            )?;
        }
        for flags in [0, 1, 2, 3, 5, 6] {
            expect(
                client,
                &ClientRequest::CreateContainer(create("/a", flags)),
                ErrorCode::BadArguments,
            )?;
        }
        for flags in 0..=4 {
            for ttl in [-1, 0, 1000] {
                let create = CreateRequest {
                    ttl: Some(ttl),
                    ..create("/a", flags)
                };
                expect(client, &ClientRequest::CreateTtl(create), ErrorCode::BadArguments)?;
            }
        }
        expect(client, &ClientRequest::Exists(read("/a", false)), ErrorCode::NoNode)
    });
}

#[tier(basic)]
fn watches_without_a_path_are_rejected_and_the_session_can_be_closed() {
    with_client("deliberate-null-watches", |port, client| {
        let nowhere = ClientRequest::AddWatch(AddWatchRequest { path: None, mode: 0 });
        expect(client, &nowhere, ErrorCode::MarshallingError)?;
        for (persistent, recursive) in [(vec![None], vec![]), (vec![], vec![None])] {
            let again = SetWatches2Request {
                one_shot: SetWatchesRequest {
                    relative_zxid: 0,
                    data: Some(vec![]),
                    exist: Some(vec![]),
                    child: Some(vec![]),
                },
                persistent: Some(persistent),
                recursive: Some(recursive),
            };
            expect(client, &ClientRequest::SetWatches2(again), ErrorCode::MarshallingError)?;
        }
        expect(client, &ClientRequest::Ping, ErrorCode::Ok)?;
        client.send(&ClientRequest::CloseSession)?;
        ensure!(matches!(client.receive(REACTION_TIMEOUT)?, ReceivedFrame::Reply(response) if response.is_ok()));
        expect_end(client)?;
        RawClient::connect(port, 20_000)?.close()?;
        Ok(())
    });
}

#[tier(basic)]
fn operations_between_servers_are_rejected_and_close_the_connection() {
    with_client("deliberate-internal", |port, client| {
        expect(client, &ClientRequest::Create(create("/a", 0)), ErrorCode::Ok)?;
        let path = || Some("/a".into());
        let check = PathAndVersion {
            path: path(),
            version: 0,
        };
        for request in [
            ClientRequest::Check(check),
            ClientRequest::DeleteContainer(path()),
            ClientRequest::CreateSession(5000),
        ] {
            let mut connection = RawClient::connect(port, 20_000)?;
            let response = connection.call(&request)?;
            ensure!(
                response.header.err == ErrorCode::Unimplemented.as_i32(),
                "{request:?}: {response:?}"
            );
            ensure!(response.header.zxid == -1, "{request:?}: {response:?}");
            expect_end(&mut connection)?;
        }
        expect(client, &ClientRequest::Exists(read("/a", false)), ErrorCode::Ok)
    });
}

#[tier(basic)]
fn a_path_can_have_one_shot_and_persistent_watches() {
    with_client("deliberate-watch-kinds", |_, client| {
        expect(client, &ClientRequest::Create(create("/a", 0)), ErrorCode::Ok)?;
        expect(client, &add_watch("/a", 0), ErrorCode::Ok)?;
        expect(client, &ClientRequest::GetData(read("/a", true)), ErrorCode::Ok)?;
        for _ in 0..2 {
            expect(client, &set_data("/a"), ErrorCode::Ok)?;
            ensure!(client.next_event(REACTION_TIMEOUT)?.kind == EventKind::NodeDataChanged);
        }
        // `kind` 1, 2 and 5 are one-shot watches. They must not match the persistent one.
        for kind in [1, 2, 5] {
            let none = ClientRequest::RemoveWatches(CheckWatchesRequest {
                path: Some("/a".into()),
                kind,
            });
            expect(client, &none, ErrorCode::NoWatcher)?;
        }
        let persistent = CheckWatchesRequest {
            path: Some("/a".into()),
            kind: 4,
        };
        expect(client, &ClientRequest::CheckWatches(persistent.clone()), ErrorCode::Ok)?;
        expect(client, &ClientRequest::RemoveWatches(persistent.clone()), ErrorCode::Ok)?;
        expect(client, &ClientRequest::CheckWatches(persistent), ErrorCode::NoWatcher)?;
        expect(client, &set_data("/a"), ErrorCode::Ok)?;
        match client.next_event(Duration::from_millis(300)) {
            Err(RawError::Silent(_)) => Ok(()),
            other => anyhow::bail!("{other:?} although there is no watch"),
        }
    });
}

#[tier(basic)]
fn a_wrong_password_does_not_disturb_the_connected_client() {
    with_client("deliberate-password", |port, client| {
        let key = client.session();
        let wrong = SessionKey {
            password: key.password.map(|byte| !byte),
            ..key
        };
        let rejected = RawClient::open(port, &ConnectOptions::resume(20_000, wrong));
        ensure!(matches!(rejected, Err(RawError::Rejected)), "{rejected:?}");
        expect(client, &ClientRequest::Create(create("/a", 1)), ErrorCode::Ok)?;
        // The right password moves the session to this connection.
        let mut moved = RawClient::open(port, &ConnectOptions::resume(20_000, key))?;
        ensure!(moved.session().id == key.id);
        expect_end(client)?;
        expect(&mut moved, &ClientRequest::Exists(read("/a", false)), ErrorCode::Ok)
    });
}

#[tier(basic)]
fn an_auth_request_is_performed_in_order() {
    with_client("deliberate-auth-order", |_, client| {
        let auth = AuthRequest {
            kind: 0,
            scheme: Some("digest".into()),
            auth: Some(b"bob:secret"),
        };
        let owned = || CreateRequest {
            acl: Some(vec![Acl::new(acl::ALL, "auth", "")]),
            ..create("/owned", 0)
        };
        let expected = [ErrorCode::InvalidAcl, ErrorCode::Ok, ErrorCode::Ok];
        let requests = [
            ClientRequest::Create(owned()),
            ClientRequest::Auth(auth),
            ClientRequest::Create(owned()),
        ];
        let xids = requests.each_ref().map(|request| client.queue(request));
        client.flush()?;
        for (xid, code) in xids.into_iter().zip(expected) {
            match client.receive(REACTION_TIMEOUT)? {
                ReceivedFrame::Reply(response) => ensure!(
                    (response.header.xid, response.header.err) == (xid, code.as_i32()),
                    "{response:?} instead of {xid} {code}"
                ),
                ReceivedFrame::Event(event) => anyhow::bail!("{event:?}"),
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_node_without_read_permission_is_invisible_to_exists_and_watches() {
    with_client("deliberate-exists", |port, client| {
        let mut connection = RawClient::connect(port, 20_000)?;
        expect(&mut connection, &add_watch("/", 1), ErrorCode::Ok)?;
        let hidden = CreateRequest {
            acl: Some(vec![Acl::new(acl::ALL & !acl::READ, "world", "anyone")]),
            ..create("/hidden", 0)
        };
        expect(client, &ClientRequest::Create(hidden), ErrorCode::Ok)?;
        expect(client, &ClientRequest::Exists(read("/hidden", true)), ErrorCode::NoAuth)?;
        expect(client, &set_data("/hidden"), ErrorCode::Ok)?;
        let open = SetAclRequest {
            path: Some("/hidden".into()),
            acl: Some(vec![Acl::open_unsafe()]),
            version: -1,
        };
        expect(client, &ClientRequest::SetAcl(open), ErrorCode::Ok)?;
        expect(client, &ClientRequest::Exists(read("/hidden", false)), ErrorCode::Ok)?;
        let response = client.call(&set_data("/hidden"))?;
        // The watcher receives only the event of the last change, with its zxid. It could not read the
        // earlier ones.
        let event = connection.next_event(REACTION_TIMEOUT)?;
        let expected = RawEvent {
            zxid: response.header.zxid,
            kind: EventKind::NodeDataChanged,
            path: "/hidden".to_owned(),
        };
        ensure!(event == expected, "{event:?} instead of {expected:?}");
        Ok(())
    });
}

#[tier(basic)]
fn check_watches_covers_only_the_own_connection() {
    with_client("deliberate-check-watches", |port, client| {
        let mut other = RawClient::connect(port, 20_000)?;
        expect(&mut other, &ClientRequest::GetData(read("/", true)), ErrorCode::Ok)?;
        let watches = ClientRequest::CheckWatches(CheckWatchesRequest {
            path: Some("/".into()),
            kind: 3,
        });
        expect(&mut other, &watches, ErrorCode::Ok)?;
        expect(client, &watches, ErrorCode::NoWatcher)
    });
}

#[tier(basic)]
fn create2_in_a_multi_returns_a_stat() {
    with_client("deliberate-multi-stat", |_, client| {
        let ttl = CreateRequest {
            ttl: Some(3_600_000),
            ..create("/c", 5)
        };
        let multi = ClientRequest::Multi(vec![
            MultiOp::Create2(create("/a", 0)),
            MultiOp::CreateContainer(create("/b", 4)),
            MultiOp::CreateTtl(ttl),
        ]);
        let response = client.call(&multi)?;
        let ServerReply::Multi(results) = response.reply(OpCode::Multi)? else {
            anyhow::bail!("{response:?}");
        };
        let with_stats = results
            .iter()
            .all(|result| matches!(result, MultiResult::Create2 { stat, .. } if stat.czxid > 0));
        ensure!(results.len() == 3 && with_stats, "{results:?}");
        Ok(())
    });
}

#[tier(basic)]
fn an_ephemeral_node_of_dubbo_creates_its_directories_and_clients_that_missed_them_reconnect() {
    with_client("deliberate-dubbo-directories", |port, provider| {
        let list = ClientRequest::GetChildren(read("/dubbo/a.B/providers", true));
        let mut consumer = RawClient::connect(port, 20_000)?;
        expect(&mut consumer, &list, ErrorCode::NoNode)?;
        let mut watcher = RawClient::connect(port, 20_000)?;
        expect(&mut watcher, &list, ErrorCode::NoNode)?;
        let exists = ClientRequest::Exists(read("/dubbo/a.B/providers", true));
        expect(&mut watcher, &exists, ErrorCode::NoNode)?;

        let entry = ClientRequest::Create(create("/dubbo/a.B/providers/dubbo%3A%2F%2Fh%3A1%2Fa.B", 1));
        expect(provider, &entry, ErrorCode::Ok)?;
        for directory in ["/dubbo/a.B/consumers", "/dubbo/a.B/routers", "/dubbo/a.B/configurators"] {
            expect(provider, &ClientRequest::Exists(read(directory, false)), ErrorCode::Ok)?;
        }
        // The consumer has no watch. It returns with its session and subscribes again.
        expect_end(&mut consumer)?;
        let mut consumer = RawClient::open(port, &ConnectOptions::resume(20_000, consumer.session()))?;
        expect(&mut consumer, &list, ErrorCode::Ok)?;
        // This client was notified.
        ensure!(watcher.next_event(REACTION_TIMEOUT)?.kind == EventKind::NodeCreated);
        expect(&mut watcher, &list, ErrorCode::Ok)
    });
}

#[tier(basic)]
fn many_idle_clients_that_missed_a_directory_are_all_disconnected() {
    with_client("deliberate-directory-crowd", |port, provider| {
        let list = ClientRequest::GetChildren(read("/dubbo/a.B/providers", true));
        let mut consumers = Vec::new();
        // With this many, the server writes to the sockets directly instead of waking each task.
        for _ in 0..100 {
            let mut consumer = RawClient::connect(port, 40_000)?;
            expect(&mut consumer, &list, ErrorCode::NoNode)?;
            consumers.push(consumer);
        }
        let entry = ClientRequest::Create(create("/dubbo/a.B/providers/dubbo%3A%2F%2Fh%3A1%2Fa.B", 1));
        expect(provider, &entry, ErrorCode::Ok)?;
        for mut consumer in consumers {
            expect_end(&mut consumer)?;
            // An expired session would also have closed the connection.
            let mut resumed = RawClient::open(port, &ConnectOptions::resume(40_000, consumer.session()))?;
            expect(&mut resumed, &list, ErrorCode::Ok)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_client_stays_connected_if_a_directory_appears_between_its_list_and_its_exists() {
    with_client("deliberate-directory-race", |_, client| {
        let list = ClientRequest::GetChildren(read("/dubbo/a.B/providers", true));
        expect(client, &list, ErrorCode::NoNode)?;
        // The session creates the directory itself, so that the order is certain.
        let entry = ClientRequest::Create(create("/dubbo/a.B/providers/dubbo%3A%2F%2Fh%3A1%2Fa.B", 1));
        client.queue(&entry);
        client.send(&ClientRequest::Exists(read("/dubbo/a.B/providers", true)))?;
        client.receive(REACTION_TIMEOUT)?;
        client.receive(REACTION_TIMEOUT)?;

        std::thread::sleep(Duration::from_secs(1));
        expect(client, &list, ErrorCode::Ok)
    });
}

fn add_digest(client: &mut RawClient, credentials: &str) -> Result<i32> {
    let request = ClientRequest::Auth(AuthRequest {
        kind: 0,
        scheme: Some("digest".into()),
        auth: Some(credentials.as_bytes()),
    });
    Ok(client.call(&request)?.header.err)
}

#[tier(basic)]
fn a_connection_cannot_collect_many_or_large_identities() {
    with_client("identity-limits", |port, client| {
        for user in 0..32 {
            ensure!(add_digest(client, &format!("u{user}:x"))? == 0);
        }
        ensure!(add_digest(client, "u0:x")? == 0, "a known identity counts again");
        ensure!(add_digest(client, "u32:x")? == ErrorCode::AuthFailed.as_i32());
        let mut other = RawClient::connect(port, 20_000)?;
        ensure!(add_digest(&mut other, &format!("{}:x", "u".repeat(1000)))? == ErrorCode::AuthFailed.as_i32());
        Ok(())
    });
}

#[tier(basic)]
fn a_huge_acl_is_rejected_and_the_session_continues() {
    with_client("access-list-limits", |_, client| {
        for user in 0..32 {
            add_digest(client, &format!("u{user}:x"))?;
        }
        let auth_entries = |count: i32| {
            let entry = |perms| Acl {
                perms,
                scheme: Some("auth".into()),
                id: Some("".into()),
            };
            Some((1..=count).map(entry).collect())
        };
        let create_with = |count| CreateRequest {
            acl: auth_entries(count),
            ..create("/guarded", 0)
        };
        let set_acl = ClientRequest::SetAcl(SetAclRequest {
            path: Some("/".into()),
            acl: auth_entries(20_000),
            version: -1,
        });
        for request in [ClientRequest::Create(create_with(20_000)), set_acl] {
            ensure!(client.call(&request)?.header.err == ErrorCode::InvalidAcl.as_i32());
        }
        client.call(&ClientRequest::Multi(vec![MultiOp::Create(create_with(20_000))]))?;
        // This fails if the multi has created the node.
        ensure!(client.call(&ClientRequest::Create(create_with(8)))?.is_ok());
        Ok(())
    });
}
