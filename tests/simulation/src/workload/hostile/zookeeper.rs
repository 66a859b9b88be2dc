//! Random ZooKeeper requests.

use std::fmt::Write;
use std::time::Duration;

use orana_wire::zookeeper::request::{
    AddWatchRequest, CheckWatchesRequest, CreateRequest, PathAndVersion, PathAndWatch, SetAclRequest, SetDataRequest,
    SetWatches2Request, SetWatchesRequest,
};
use orana_wire::zookeeper::{Acl, ClientRequest, MultiOp};
use serde_json::json;

use super::vocabulary::Vocabulary;
use crate::clients::zookeeper::CuratorClient;
use crate::os::random::random;

/// How long the account waits for the events of a watch.
const WATCH_TIME: Duration = Duration::from_secs(1);
const PERSISTENT_RECURSIVE: i32 = 1;
const PERSISTENT_WITH_TTL: i32 = 5;
const ANY_WATCH: i32 = 3;
const CHOICES: u64 = 25;

#[derive(Debug)]
pub(super) struct RandomRequest {
    path: String,
    data: String,
    choice: u64,
    /// The creation mode, from persistent to container.
    flags: i32,
}

impl RandomRequest {
    pub(super) fn new(words: &Vocabulary) -> RandomRequest {
        let subject = words.subject();
        let instance = json!({"name": subject.service, "id": "1", "address": subject.address.ip(), "port": 8080});
        RandomRequest {
            path: subject.path(),
            data: instance.to_string(),
            choice: random(0..CHOICES),
            flags: random(0..5) as i32,
        }
    }

    /// Returns the reply, and the events that have followed it.
    pub(super) async fn send(&self, client: &mut CuratorClient) -> String {
        let Ok(connection) = client.connect().await else {
            return String::new();
        };
        let mut events = connection.observe_events();
        let request = self.request();
        let is_watch = matches!(
            request,
            ClientRequest::AddWatch(_) | ClientRequest::SetWatches(_) | ClientRequest::SetWatches2(_)
        );
        let mut response = format!("{:?}", connection.exchange(&[request]).await);
        if is_watch {
            tokio::time::sleep(WATCH_TIME).await;
        }
        while let Some(event) = events.try_next() {
            write!(response, " {event:?}").expect("a string grows");
        }
        response
    }

    fn request(&self) -> ClientRequest<'_> {
        let path = || Some(self.path.as_str().into());
        let watch = || PathAndWatch {
            path: path(),
            watch: true,
        };
        let any_version = || PathAndVersion {
            path: path(),
            version: -1,
        };
        let set_data = || SetDataRequest {
            path: path(),
            data: Some(self.data.as_bytes()),
            version: -1,
        };
        let only_creator = Acl {
            scheme: Some("auth".into()),
            ..Acl::open_unsafe()
        };
        let create = |acl| CreateRequest {
            path: path(),
            data: Some(self.data.as_bytes()),
            acl: Some(vec![acl]),
            flags: self.flags,
            ttl: None,
        };
        let any_watch = || CheckWatchesRequest {
            path: path(),
            kind: ANY_WATCH,
        };
        let paths = || Some(vec![path()]);
        let one_shot = SetWatchesRequest {
            relative_zxid: 0,
            data: paths(),
            exist: paths(),
            child: paths(),
        };
        match self.choice {
            0 => ClientRequest::Create(create(Acl::open_unsafe())),
            1 => ClientRequest::Create2(create(only_creator)),
            2 => ClientRequest::Delete(any_version()),
            3 => ClientRequest::SetData(set_data()),
            4 => ClientRequest::SetAcl(SetAclRequest {
                path: path(),
                acl: Some(vec![only_creator]),
                version: -1,
            }),
            5 => ClientRequest::Multi(vec![
                MultiOp::Create(create(Acl::open_unsafe())),
                MultiOp::SetData(set_data()),
            ]),
            6 => ClientRequest::Multi(vec![MultiOp::Check(any_version()), MultiOp::Delete(any_version())]),
            7 => ClientRequest::MultiRead(vec![MultiOp::GetData(watch()), MultiOp::GetChildren(watch())]),
            8 => ClientRequest::Exists(watch()),
            9 => ClientRequest::GetData(watch()),
            10 => ClientRequest::GetChildren(watch()),
            11 => ClientRequest::GetChildren2(watch()),
            12 => ClientRequest::GetAcl(path()),
            13 => ClientRequest::GetEphemerals(path()),
            14 => ClientRequest::GetAllChildrenNumber(path()),
            15 => ClientRequest::CreateContainer(create(Acl::open_unsafe())),
            16 => ClientRequest::CreateTtl(CreateRequest {
                flags: PERSISTENT_WITH_TTL,
                ttl: Some(1_000),
                ..create(Acl::open_unsafe())
            }),
            17 => ClientRequest::DeleteContainer(path()),
            18 => ClientRequest::Check(any_version()),
            19 => ClientRequest::Sync(path()),
            20 => ClientRequest::CheckWatches(any_watch()),
            21 => ClientRequest::RemoveWatches(any_watch()),
            22 => ClientRequest::SetWatches(one_shot),
            23 => ClientRequest::SetWatches2(SetWatches2Request {
                one_shot,
                persistent: paths(),
                recursive: paths(),
            }),
            _ => ClientRequest::AddWatch(AddWatchRequest {
                path: path(),
                mode: PERSISTENT_RECURSIVE,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_wire::zookeeper::OpCode::{self, Auth, CloseSession, CreateSession, Ping, Reconfig, Sasl, WhoAmI};

    use super::*;
    use crate::workload::hostile::vocabulary::tests::vocabulary;

    #[test]
    fn every_operation_with_a_path_is_sent() {
        let without_path = [Auth, CloseSession, CreateSession, Ping, Reconfig, Sasl, WhoAmI];
        let mut request = RandomRequest::new(&vocabulary());
        let sent = Vec::from_iter((0..CHOICES).map(|choice| {
            request.choice = choice;
            request.request().op()
        }));
        for op in (-1_000..1_000).filter_map(|number: i32| OpCode::try_from(number).ok()) {
            assert!(
                sent.contains(&op) || without_path.contains(&op),
                "add {op:?} to `RandomRequest`"
            );
        }
    }
}
