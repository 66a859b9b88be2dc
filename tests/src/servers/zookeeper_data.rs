//! For the moves between the data directories of ZooKeeper and Orana: the servers of all ZooKeeper releases, a sample
//! with each kind of transaction, and a listing of everything that a client can learn about a tree.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_wire::zookeeper::request::{AuthRequest, CreateRequest, PathAndVersion, SetAclRequest, SetDataRequest};
use orana_wire::zookeeper::{Acl, ClientRequest, MultiOp, OpCode, ServerReply, acl};

use crate::clients::admin_client::registration_path;
use crate::clients::raw_client::{RawClient, RawReply};
use crate::clients::requests::{self, NodeMode, create_record};
use crate::host::paths;
use crate::scenario::eventually;
use crate::{JavaProgram, ServerProduct, ServerSetup};

/// The timeout of sessions whose clients send no pings.
pub const LONG_TIMEOUT_MS: i32 = 600_000;
/// The condition router in the sample.
pub const SAMPLE_RULE: &str = "/dubbo/config/dubbo/shop.Cart::.condition-router";
/// An instance of Spring Cloud Zookeeper in the sample.
const SAMPLE_INSTANCE: &str = r#"{"name":"stock","id":"a1","address":"10.0.0.2","port":8080,"sslPort":null,"payload":null,"registrationTimeUTC":1,"serviceType":"DYNAMIC"}"#;

const SERVERS: JavaProgram = JavaProgram {
    project: "zkservers",
    main: "org.apache.zookeeper.server.quorum.QuorumPeerMain",
    with_sources_of: &[],
};

/// A server of either product that grants [`LONG_TIMEOUT_MS`].
pub fn with_long_sessions(setup: ServerSetup) -> ServerSetup {
    let ms = LONG_TIMEOUT_MS;
    let setup = setup.setting(ServerProduct::Zookeeper, "maxSessionTimeout", &ms.to_string());
    setup.setting(ServerProduct::Orana, "max-session-timeout", &format!("{ms}ms"))
}

/// A ZooKeeper of a line such as `3.4`, from Maven Central.
pub fn zookeeper_release(line: &str) -> Result<ServerSetup> {
    let libraries = SERVERS.class_path()?;
    let jars = paths::output_directory("java")?.join(SERVERS.project).join(line);
    ensure!(jars.is_dir(), "`{}` has no ZooKeeper {line}", SERVERS.project);
    let setup = ServerSetup::new(ServerProduct::Zookeeper);
    Ok(setup.class_path(format!("{}/*:{libraries}", jars.display())))
}

/// Runs `orana import` for the `dataDir` of a ZooKeeper. Returns its output.
pub fn import_directory(zookeeper: &Path, orana: &Path, options: &[&str]) -> Result<String> {
    run_migration(["import", "--from"], zookeeper, orana, options)
}

/// Runs `orana export` for the data directory of a stopped member. Returns its output.
pub fn export_directory(orana: &Path, zookeeper: &Path, options: &[&str]) -> Result<String> {
    run_migration(["export", "--to"], zookeeper, orana, options)
}

fn run_migration(start: [&str; 2], zookeeper: &Path, orana: &Path, options: &[&str]) -> Result<String> {
    let mut command = Command::new(paths::orana_binary()?);
    command
        .args(start)
        .arg(format!("zookeeper-data:{}", zookeeper.display()));
    let output = command.arg("--data").arg(orana).args(options).output()?;
    let text = String::from_utf8([output.stderr, output.stdout].concat())?;
    ensure!(output.status.success(), "{text}");
    Ok(text)
}

/// Sends a request that must succeed.
pub fn expect_ok(client: &mut RawClient, request: &ClientRequest<'_>) -> Result<RawReply> {
    let reply = client.call(request)?;
    ensure!(reply.is_ok(), "{request:?} fails with {}", reply.header.err);
    Ok(reply)
}

/// Creates a sequential node, and returns its path.
pub fn create_numbered(client: &mut RawClient, prefix: &str, mode: NodeMode) -> Result<String> {
    match expect_ok(client, &requests::create(prefix, b"", mode))?.reply(OpCode::Create)? {
        ServerReply::Path(Some(path)) => Ok(path.into_owned()),
        other => bail!("the reply is {other:?}"),
    }
}

/// A session with the identity that the protected nodes of the sample name.
fn connect_as_owner(port: u16) -> Result<RawClient> {
    let mut client = RawClient::connect(port, LONG_TIMEOUT_MS)?;
    let login = ClientRequest::Auth(AuthRequest {
        kind: 0,
        scheme: Some("digest".into()),
        auth: Some(&b"bob:secret"[..]),
    });
    expect_ok(&mut client, &login)?;
    Ok(client)
}

/// One line for each node at and below `top`, with data, ACL and stat. `/zookeeper` is left out.
pub fn list_tree(port: u16, top: &str) -> Result<Vec<String>> {
    let mut client = connect_as_owner(port)?;
    let mut lines = Vec::new();
    let mut unvisited = vec![top.to_owned()];
    while let Some(path) = unvisited.pop() {
        let data = expect_ok(&mut client, &requests::get_data(&path))?;
        let list = expect_ok(&mut client, &ClientRequest::GetAcl(Some(path.as_str().into())))?;
        let children = expect_ok(&mut client, &requests::get_children(&path))?;
        let replies = (
            data.reply(OpCode::GetData)?,
            list.reply(OpCode::GetAcl)?,
            children.reply(OpCode::GetChildren2)?,
        );
        let (ServerReply::Data(data, stat), ServerReply::Acl(list, _), ServerReply::ChildrenStat(names, _)) = replies
        else {
            bail!("the replies for `{path}` have other types");
        };
        lines.push(format!(
            "{path} {:?} {list:?} {stat:?}",
            data.map(String::from_utf8_lossy)
        ));
        let children = names
            .iter()
            .map(|name| format!("{}/{name}", path.trim_end_matches('/')));
        unvisited.extend(children.filter(|child| child != "/zookeeper"));
    }
    client.close()?;
    lines.sort();
    Ok(lines)
}

/// Fails with the first difference between two results of [`list_tree`].
pub fn ensure_same_tree(actual: &[String], expected: &[String]) -> Result<()> {
    if let Some((actual, expected)) = actual.iter().zip(expected).find(|(one, other)| one != other) {
        bail!("the tree has\n{actual}\ninstead of\n{expected}");
    }
    let (actual, expected) = (actual.len(), expected.len());
    ensure!(actual == expected, "the tree has {actual} nodes instead of {expected}");
    Ok(())
}

/// Writes the sample, and returns the session that owns its ephemeral nodes. The next number below `/queue` is 3.
/// ZooKeeper 3.4 does not have the `newer_kinds` of nodes.
pub fn write_sample(port: u16, newer_kinds: bool) -> Result<RawClient> {
    let mut client = connect_as_owner(port)?;
    write_applications(&mut client)?;
    write_recipes(&mut client)?;
    if newer_kinds {
        write_newer_kinds(&mut client)?;
    }
    let mut ended = RawClient::connect(port, LONG_TIMEOUT_MS)?;
    create_numbered(&mut ended, "/locks/lock-", NodeMode::EphemeralSequential)?;
    ended.close()?;
    Ok(client)
}

fn write_applications(client: &mut RawClient) -> Result<()> {
    let rule = "configVersion: v3.0\nscope: service\nkey: shop.Cart\nconditions:\n- '=> host=10.0.0.1'\n";
    let provider = registration_path("shop.Cart", "10.0.0.1:20880", "");
    let nodes = [
        (provider.as_str(), "10.0.0.1", NodeMode::Ephemeral),
        ("/services/stock/a1", SAMPLE_INSTANCE, NodeMode::Ephemeral),
        (SAMPLE_RULE, rule, NodeMode::Persistent),
    ];
    for (path, data, mode) in nodes {
        for (end, _) in path.match_indices('/').skip(1) {
            // It fails for a parent that exists, which is a transaction, too.
            client.call(&requests::create(&path[..end], b"", NodeMode::Persistent))?;
        }
        expect_ok(client, &requests::create(path, data.as_bytes(), mode))?;
    }
    Ok(())
}

fn write_recipes(client: &mut RawClient) -> Result<()> {
    let directory = |path| create_record(path, b"", NodeMode::Persistent);
    expect_ok(client, &ClientRequest::Create(directory("/queue")))?;
    for _ in 0..3 {
        create_numbered(client, "/queue/item-", NodeMode::PersistentSequential)?;
    }
    let protected = CreateRequest {
        data: None,
        acl: Some(vec![Acl::new(acl::ALL, "auth", "")]),
        ..directory("/私有")
    };
    let missing = PathAndVersion {
        path: Some("/missing".into()),
        version: -1,
    };
    let requests = [
        requests::delete("/queue/item-0000000002"),
        requests::set_data("/", b"root"),
        ClientRequest::Create(protected),
        ClientRequest::SetAcl(SetAclRequest {
            path: Some("/queue".into()),
            acl: Some(vec![Acl::open_unsafe(), Acl::new(acl::READ, "ip", "10.0.0.1")]),
            version: 0,
        }),
        ClientRequest::Multi(vec![
            MultiOp::Check(PathAndVersion {
                path: Some("/queue".into()),
                version: 0,
            }),
            MultiOp::Create(directory("/locks")),
            MultiOp::Create(create_record("/locks/lock-", b"", NodeMode::EphemeralSequential)),
            MultiOp::SetData(SetDataRequest {
                path: Some("/queue/item-0000000000".into()),
                data: Some(&b"first"[..]),
                version: 0,
            }),
        ]),
    ];
    for request in &requests {
        expect_ok(client, request)?;
    }
    let failing = vec![MultiOp::Create(directory("/rolled-back")), MultiOp::Delete(missing)];
    client.call(&ClientRequest::Multi(failing))?;
    Ok(())
}

fn write_newer_kinds(client: &mut RawClient) -> Result<()> {
    const CONTAINER: i32 = 4;
    const WITH_TTL: i32 = 5;
    const THIRTY_YEARS_MS: i64 = 30 * 365 * 86_400_000;
    let node = |path, flags| CreateRequest {
        flags,
        ..create_record(path, b"", NodeMode::Persistent)
    };
    let requests = [
        ClientRequest::CreateTtl(CreateRequest {
            ttl: Some(THIRTY_YEARS_MS),
            ..node("/ttl", WITH_TTL)
        }),
        ClientRequest::CreateContainer(node("/container", CONTAINER)),
        ClientRequest::Create2(node("/container/child", 0)),
        ClientRequest::CreateContainer(node("/emptied", CONTAINER)),
        ClientRequest::Create2(node("/emptied/child", 0)),
        requests::delete("/emptied/child"),
    ];
    for request in &requests {
        expect_ok(client, request)?;
    }
    wait_until_deleted(client, "/emptied")
}

/// Waits until the server has deleted a node.
pub fn wait_until_deleted(client: &mut RawClient, path: &str) -> Result<()> {
    let deleted = eventually(Duration::from_secs(90), || {
        ensure!(!client.call(&requests::exists(path))?.is_ok(), "it exists");
        Ok(())
    });
    deleted.with_context(|| format!("`{path}` is not deleted"))
}
