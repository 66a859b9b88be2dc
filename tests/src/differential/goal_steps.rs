//! Steps that reach a goal: prepare the nodes, then send the request that should end with the wanted
//! result. Other steps may interfere; the goal then stays open and is tried again.

use orana_wire::zookeeper::{
    ClientRequest, EventKind, MultiOp, NullableString,
    request::{
        AddWatchRequest, AuthRequest, CheckWatchesRequest, CreateRequest, PathAndVersion, PathAndWatch,
        ReconfigRequest, SetAclRequest, SetDataRequest,
    },
};

use super::{
    coverage::CoverageGoal,
    generator::ScriptGenerator,
    random_requests::{self, persistent_node, ttl_node},
    random_values::{self as values, WatcherMode},
    script::{RequestForm, ScriptRequest},
};

/// Appends steps that may reach `goal`.
pub fn add_steps(generator: &mut ScriptGenerator, goal: &CoverageGoal) {
    match goal {
        CoverageGoal::Reply(op, code) => match op.strip_prefix("multi:") {
            Some(op) => add_multi(generator, op, code),
            None => add_request(generator, op, code),
        },
        CoverageGoal::Event(kind, sort) => add_event(generator, *kind, sort),
    }
}

/// Prepares a path on which any operation ends with `code`.
fn prepare_path(generator: &mut ScriptGenerator, slot: usize, op: &str, code: &str) -> NullableString<'static> {
    let path = generator.fresh();
    let inside = |path: &NullableString<'static>| path.as_ref().map(|path| format!("{path}/child").into());
    let creates = op.starts_with("create");
    match (code, op) {
        ("NONODE", _) if creates => inside(&path),
        ("NONODE", _) => path,
        ("NODEEXISTS", _) => values::root(),
        ("BADARGUMENTS", _) => values::bad_path(&mut generator.rng),
        ("MARSHALLINGERROR", _) => None,
        ("NOTEMPTY", _) => {
            let (above, below) = (
                persistent_node(path.clone(), values::open_acl()),
                persistent_node(inside(&path), values::open_acl()),
            );
            generator.send_all(slot, vec![ClientRequest::Create(above), ClientRequest::Create(below)]);
            path
        }
        ("NOCHILDRENFOREPHEMERALS", _) => {
            let above = CreateRequest {
                flags: 1,
                ..persistent_node(path.clone(), values::open_acl())
            };
            generator.send(slot, ClientRequest::Create(above));
            inside(&path)
        }
        ("NOAUTH", "delete") => {
            let create = [
                persistent_node(path.clone(), values::open_acl()),
                persistent_node(inside(&path), values::open_acl()),
            ];
            let mut requests: Vec<ClientRequest<'static>> = create.into_iter().map(ClientRequest::Create).collect();
            requests.push(ClientRequest::SetAcl(SetAclRequest {
                path: path.clone(),
                acl: values::locked_acl(),
                version: -1,
            }));
            generator.send_all(slot, requests);
            inside(&path)
        }
        ("NOAUTH", _) => {
            generator.send(
                slot,
                ClientRequest::Create(persistent_node(path.clone(), values::locked_acl())),
            );
            if creates { inside(&path) } else { path }
        }
        _ if creates => path,
        _ => {
            generator.send(
                slot,
                ClientRequest::Create(persistent_node(path.clone(), values::open_acl())),
            );
            path
        }
    }
}

/// The operation of a multi that should end with `code`.
fn multi_op(generator: &mut ScriptGenerator, slot: usize, op: &str, code: &str) -> Option<MultiOp<'static>> {
    let path = prepare_path(generator, slot, op, code);
    let acl = if code == "INVALIDACL" {
        values::bad_acl(&mut generator.rng)
    } else {
        values::open_acl()
    };
    let version = if code == "BADVERSION" { 77 } else { -1 };
    let versioned = PathAndVersion {
        path: path.clone(),
        version,
    };
    let read = PathAndWatch {
        path: path.clone(),
        watch: false,
    };
    Some(match op {
        "create" => MultiOp::Create(persistent_node(path, acl)),
        "create2" => MultiOp::Create2(persistent_node(path, acl)),
        "createContainer" => MultiOp::CreateContainer(CreateRequest {
            flags: 4,
            ..persistent_node(path, acl)
        }),
        "createTTL" => MultiOp::CreateTtl(ttl_node(path, acl)),
        "delete" => MultiOp::Delete(versioned),
        "check" => MultiOp::Check(versioned),
        "setData" => MultiOp::SetData(SetDataRequest {
            path,
            data: Some(b"new"),
            version,
        }),
        "getData" => MultiOp::GetData(read),
        "getChildren" => MultiOp::GetChildren(read),
        _ => return None,
    })
}

fn add_multi(generator: &mut ScriptGenerator, op: &str, code: &str) {
    let slot = generator.random_slot();
    let reads = op.starts_with("get");
    // After a failed operation the others are not performed, and those before it are rolled back.
    let own = if code == "RUNTIMEINCONSISTENCY" { "OK" } else { code };
    let Some(goal) = multi_op(generator, slot, op, own) else {
        return;
    };
    let neighbor = generator.fresh();
    let mut ops = vec![goal];
    if code == "RUNTIMEINCONSISTENCY" {
        ops.insert(
            0,
            MultiOp::Check(PathAndVersion {
                path: neighbor,
                version: 3,
            }),
        );
    } else if generator.rng.chance(50) {
        let read = PathAndWatch {
            path: values::root(),
            watch: false,
        };
        ops.insert(
            0,
            if reads {
                MultiOp::GetData(read)
            } else {
                MultiOp::Create(persistent_node(neighbor, values::open_acl()))
            },
        );
    }
    generator.send(
        slot,
        if reads {
            ClientRequest::MultiRead(ops)
        } else {
            ClientRequest::Multi(ops)
        },
    );
}

fn add_request(generator: &mut ScriptGenerator, op: &str, code: &str) {
    let slot = generator.random_slot();
    if code == "MARSHALLINGERROR" && generator.rng.chance(70) {
        if let Some(request) = request(generator, slot, op, "OK") {
            let missing = 1 + generator.rng.below(4);
            let ask = generator.with_xid(slot, request.clone());
            generator.add_requests(
                slot,
                vec![ScriptRequest {
                    form: RequestForm::Truncated(request, missing),
                    ..ask
                }],
            );
        }
        return;
    }
    match (op, code) {
        ("unknown", _) => generator.send_malformed(slot),
        ("auth", "OK") => generator.authenticate_again(slot),
        ("closeSession", _) => generator.close_session(slot),
        ("auth", "AUTHFAILED") => {
            let auth = AuthRequest {
                kind: 0,
                scheme: Some("unknown".into()),
                auth: Some(b"proof"),
            };
            generator.send_fatal(slot, RequestForm::Valid(ClientRequest::Auth(auth)));
        }
        _ => {
            if let Some(request) = request(generator, slot, op, code) {
                generator.send(slot, request);
            }
        }
    }
}

fn request(generator: &mut ScriptGenerator, slot: usize, op: &str, code: &str) -> Option<ClientRequest<'static>> {
    if op == "multi" || op == "multiRead" {
        let ops = match code {
            "MARSHALLINGERROR" => vec![MultiOp::Check(PathAndVersion { path: None, version: 0 })],
            _ => vec![],
        };
        return Some(if op == "multi" {
            ClientRequest::Multi(ops)
        } else {
            ClientRequest::MultiRead(ops)
        });
    }
    if let Some(part) = multi_op(generator, slot, op, code) {
        return Some(match part {
            MultiOp::Create(create) => ClientRequest::Create(create),
            MultiOp::Create2(create) => ClientRequest::Create2(create),
            MultiOp::CreateContainer(create) => ClientRequest::CreateContainer(create),
            MultiOp::CreateTtl(create) => ClientRequest::CreateTtl(create),
            MultiOp::Delete(request) => ClientRequest::Delete(request),
            MultiOp::SetData(request) => ClientRequest::SetData(request),
            MultiOp::GetData(request) => ClientRequest::GetData(request),
            MultiOp::GetChildren(request) => ClientRequest::GetChildren(request),
            // Never sent outside a multi.
            MultiOp::Check(_) => return None,
        });
    }
    let path = prepare_path(generator, slot, op, code);
    let read = PathAndWatch {
        path: path.clone(),
        watch: false,
    };
    Some(match op {
        "exists" => ClientRequest::Exists(read),
        "getChildren2" => ClientRequest::GetChildren2(read),
        "getACL" => ClientRequest::GetAcl(path),
        "setACL" => ClientRequest::SetAcl(SetAclRequest {
            path,
            acl: if code == "INVALIDACL" {
                values::bad_acl(&mut generator.rng)
            } else {
                values::open_acl()
            },
            version: if code == "BADVERSION" { 77 } else { -1 },
        }),
        "sync" => ClientRequest::Sync(path),
        "ping" => ClientRequest::Ping,
        "whoAmI" => ClientRequest::WhoAmI,
        "getEphemerals" => ClientRequest::GetEphemerals(path),
        "getAllChildrenNumber" => ClientRequest::GetAllChildrenNumber(path),
        "reconfig" => ClientRequest::Reconfig(ReconfigRequest {
            joining: None,
            leaving: None,
            new_members: Some("server.1=127.0.0.1:1:2".into()),
            current_config: -1,
        }),
        "setWatches" | "setWatches2" => random_requests::set_watches(&mut generator.rng, slot),
        "sasl" => ClientRequest::Sasl(Some(b"token")),
        "addWatch" => {
            let path = generator.fresh_path_for(slot, WatcherMode::Persistent);
            let mode = if code == "OK" { 0 } else { 9 };
            ClientRequest::AddWatch(AddWatchRequest { path, mode })
        }
        "checkWatches" | "removeWatches" => {
            if code == "OK" {
                let read = PathAndWatch {
                    path: path.clone(),
                    watch: true,
                };
                generator.send(slot, ClientRequest::Exists(read));
            }
            let watches = CheckWatchesRequest { path, kind: 3 };
            if op == "checkWatches" {
                ClientRequest::CheckWatches(watches)
            } else {
                ClientRequest::RemoveWatches(watches)
            }
        }
        _ => return None,
    })
}

fn add_event(generator: &mut ScriptGenerator, kind: EventKind, sort: &str) {
    let watcher = generator.random_slot();
    let actor = generator.random_slot();
    let wanted = match sort {
        "persistent" => WatcherMode::Persistent,
        "recursive" => WatcherMode::Recursive,
        _ => WatcherMode::OneShot,
    };
    let path = generator.fresh_path_for(watcher, wanted);
    let create = ClientRequest::Create(persistent_node(path.clone(), values::open_acl()));
    let child = path.as_ref().map(|path| format!("{path}/child").into());
    let read = PathAndWatch {
        path: path.clone(),
        watch: true,
    };
    if kind != EventKind::NodeCreated {
        generator.send(actor, create.clone());
    }
    let arm = match sort {
        "exist" => ClientRequest::Exists(read),
        "data" => generator
            .rng
            .pick(&[ClientRequest::Exists(read.clone()), ClientRequest::GetData(read)]),
        "child" => generator.rng.pick(&[
            ClientRequest::GetChildren(read.clone()),
            ClientRequest::GetChildren2(read),
        ]),
        "persistent" => ClientRequest::AddWatch(AddWatchRequest {
            path: path.clone(),
            mode: 0,
        }),
        "recursive" => ClientRequest::AddWatch(AddWatchRequest {
            path: path.clone(),
            mode: 1,
        }),
        _ => return generator.reconnect(watcher),
    };
    generator.send(watcher, arm);
    let act = match kind {
        EventKind::NodeCreated => create,
        EventKind::NodeDeleted => ClientRequest::Delete(PathAndVersion { path, version: -1 }),
        EventKind::NodeDataChanged => ClientRequest::SetData(SetDataRequest {
            path,
            data: Some(b"new"),
            version: -1,
        }),
        EventKind::NodeChildrenChanged => ClientRequest::Create(persistent_node(child, values::open_acl())),
    };
    generator.send(actor, act);
}
