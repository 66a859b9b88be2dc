//! Random single requests: mostly valid, sometimes not.

use orana_wire::zookeeper::{
    ClientRequest, MultiOp, NullableString,
    request::{
        AddWatchRequest, CheckWatchesRequest, CreateRequest, PathAndVersion, PathAndWatch, ReconfigRequest,
        SetAclRequest, SetDataRequest, SetWatches2Request, SetWatchesRequest,
    },
};

use super::{
    random_values::{self as values, WatcherMode},
    rng::SeededRng,
};

/// Any request. `fresh` is a path that was not used before.
pub fn random_request(rng: &mut SeededRng, slot: usize, fresh: NullableString<'static>) -> ClientRequest<'static> {
    match rng.below(64) {
        0..12 => ClientRequest::Create(any_create(rng)),
        12..18 => ClientRequest::Create2(any_create(rng)),
        18 => {
            let create = persistent_node(fresh, values::random_acl(rng));
            ClientRequest::CreateContainer(CreateRequest { flags: 4, ..create })
        }
        19 => ClientRequest::CreateTtl(any_ttl(rng)),
        20..26 => ClientRequest::Delete(any_version(rng)),
        26..32 => ClientRequest::SetData(any_data(rng)),
        32..36 => ClientRequest::SetAcl(SetAclRequest {
            path: values::path_to_write(rng),
            acl: values::random_acl(rng),
            version: values::random_version(rng),
        }),
        36..38 => ClientRequest::GetAcl(values::path_to_read(rng)),
        38..43 => ClientRequest::Exists(any_read(rng, slot)),
        43..47 => ClientRequest::GetData(any_read(rng, slot)),
        47..49 => ClientRequest::GetChildren(any_read(rng, slot)),
        49..52 => ClientRequest::GetChildren2(any_read(rng, slot)),
        52..55 => multi(rng),
        55 => {
            let ops = (0..rng.below(4)).map(|_| read_part(rng)).collect();
            ClientRequest::MultiRead(ops)
        }
        56 => ClientRequest::Sync(values::path_to_read(rng)),
        57 => rng.pick(&[
            ClientRequest::Ping,
            ClientRequest::WhoAmI,
            ClientRequest::GetEphemerals(values::root()),
        ]),
        58 => ClientRequest::GetEphemerals(values::path_to_read(rng)),
        59 => ClientRequest::GetAllChildrenNumber(values::path_to_read(rng)),
        60 | 61 => add_watch(rng, slot),
        62 => check_or_remove_watches(rng, slot),
        _ => rare(rng, slot),
    }
}

fn rare(rng: &mut SeededRng, slot: usize) -> ClientRequest<'static> {
    match rng.below(3) {
        0 => ClientRequest::Reconfig(ReconfigRequest {
            joining: None,
            leaving: None,
            new_members: Some("server.1=127.0.0.1:1:2".into()),
            current_config: -1,
        }),
        _ => set_watches(rng, slot),
    }
}

fn multi(rng: &mut SeededRng) -> ClientRequest<'static> {
    let count = rng.below(5);
    let ops = (0..count).map(|_| write_part(rng)).collect();
    ClientRequest::Multi(ops)
}

fn add_watch(rng: &mut SeededRng, slot: usize) -> ClientRequest<'static> {
    loop {
        let path = values::path_to_read(rng);
        if let (Some(mode), true) = (WatcherMode::of(slot, &path).mode(), path.is_some()) {
            let mode = if rng.chance(5) { 7 } else { mode };
            return ClientRequest::AddWatch(AddWatchRequest { path, mode });
        }
    }
}

fn check_or_remove_watches(rng: &mut SeededRng, slot: usize) -> ClientRequest<'static> {
    let path = values::path_to_read(rng);
    let kind = match WatcherMode::of(slot, &path) {
        WatcherMode::OneShot => rng.pick(&[1, 2, 3]),
        _ => 3,
    };
    let watches = CheckWatchesRequest { path, kind };
    if rng.chance(50) {
        ClientRequest::CheckWatches(watches)
    } else {
        ClientRequest::RemoveWatches(watches)
    }
}

/// The request by which a client restores its watches after a reconnect.
pub fn set_watches(rng: &mut SeededRng, slot: usize) -> ClientRequest<'static> {
    let mut lists: [Vec<NullableString<'static>>; 5] = Default::default();
    for _ in 0..2 + rng.below(6) {
        let path = values::random_path(rng);
        let list = match WatcherMode::of(slot, &path) {
            WatcherMode::OneShot => rng.below(3),
            WatcherMode::Persistent => 3,
            WatcherMode::Recursive => 4,
        };
        if !lists[list].contains(&path) {
            lists[list].push(path);
        }
    }
    if rng.chance(4) {
        // First, so that the server does nothing before it finds the error.
        lists[0].insert(0, None);
    }
    let [data, exist, child, persistent, recursive] = lists.map(Some);
    let one_shot = SetWatchesRequest {
        relative_zxid: rng.pick(&[0, -1, -1, -2, -4]),
        data,
        exist,
        child,
    };
    if rng.chance(50) {
        return ClientRequest::SetWatches(one_shot);
    }
    ClientRequest::SetWatches2(SetWatches2Request {
        one_shot,
        persistent,
        recursive,
    })
}

/// A persistent node.
pub fn persistent_node(path: NullableString<'static>, acl: values::AclList) -> CreateRequest<'static> {
    CreateRequest {
        path,
        data: Some(b"data"),
        acl,
        flags: 0,
        ttl: None,
    }
}

/// A node whose time to live is longer than the run.
pub fn ttl_node(path: NullableString<'static>, acl: values::AclList) -> CreateRequest<'static> {
    CreateRequest {
        flags: 5,
        ttl: Some(3_600_000),
        ..persistent_node(path, acl)
    }
}

fn any_create(rng: &mut SeededRng) -> CreateRequest<'static> {
    CreateRequest {
        path: values::path_to_write(rng),
        data: values::random_data(rng),
        acl: values::random_acl(rng),
        flags: values::random_flags(rng),
        ttl: None,
    }
}

fn any_ttl(rng: &mut SeededRng) -> CreateRequest<'static> {
    CreateRequest {
        flags: rng.pick(&[5, 6]),
        ttl: Some(rng.pick(&[3_600_000, 3_600_000, 1 << 39, 0, -1, 1 << 40])),
        ..any_create(rng)
    }
}

fn any_version(rng: &mut SeededRng) -> PathAndVersion<'static> {
    PathAndVersion {
        path: values::path_to_write(rng),
        version: values::random_version(rng),
    }
}

fn any_data(rng: &mut SeededRng) -> SetDataRequest<'static> {
    SetDataRequest {
        path: values::path_to_write(rng),
        data: values::random_data(rng),
        version: values::random_version(rng),
    }
}

fn any_read(rng: &mut SeededRng, slot: usize) -> PathAndWatch<'static> {
    let path = values::path_to_read(rng);
    let may = path.is_some() && WatcherMode::of(slot, &path) == WatcherMode::OneShot;
    PathAndWatch {
        watch: may && rng.chance(70),
        path,
    }
}

fn read_part(rng: &mut SeededRng) -> MultiOp<'static> {
    let read = PathAndWatch {
        path: values::path_to_read(rng),
        watch: false,
    };
    if rng.chance(50) {
        MultiOp::GetData(read)
    } else {
        MultiOp::GetChildren(read)
    }
}

fn write_part(rng: &mut SeededRng) -> MultiOp<'static> {
    match rng.below(8) {
        0..3 => MultiOp::Create(any_create(rng)),
        3 => MultiOp::Create2(any_create(rng)),
        4 | 5 => MultiOp::SetData(any_data(rng)),
        6 => MultiOp::Check(any_version(rng)),
        _ => MultiOp::Delete(any_version(rng)),
    }
}
