//! ZooKeeper clients that compete for one lock.

use std::time::Duration;

use tokio::time::sleep;

use super::record_failure;
use crate::clients::route::Route;
use crate::clients::zookeeper::CuratorClient;
use crate::model::history::with_history;
use crate::model::names::Topic;
use crate::os::clock::now;
use crate::os::random::{millis, one_in};
use crate::timeline::note;

/// The node resembles a registration, which the server would hand to the next session.
const PATH: &str = "/services/jobs/leader";
const DATA: &[u8] = br#"{"address":"10.9.9.9","port":8080}"#;
const INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn compete(route: Route) {
    let mut client = CuratorClient::new(route.clone());
    loop {
        sleep(INTERVAL + millis(0..1_000)).await;
        match client.acquire(PATH, DATA).await {
            Ok(true) => hold(&mut client).await,
            Ok(false) => continue,
            Err(failure) => {
                record_failure(Topic::Lock, "tries to lock", &failure);
                continue;
            }
        }
        let holder = std::mem::replace(&mut client, CuratorClient::new(route.clone()));
        if one_in(3) {
            note(Topic::Lock, "abandons its session".to_owned());
        } else {
            note(Topic::Lock, "closes its session".to_owned());
            holder.close().await;
        }
    }
}

async fn hold(client: &mut CuratorClient) {
    note(Topic::Lock, "has the lock".to_owned());
    let index = with_history(|history| {
        history.lock_tenures.push(now()..now());
        history.lock_tenures.len() - 1
    });
    let end = now() + millis(1_000..40_000);
    while now() < end {
        sleep(INTERVAL).await;
        let sent = now();
        match client.confirm_ownership().await {
            Ok(true) => with_history(|history| history.lock_tenures[index].end = sent),
            Ok(false) => return note(Topic::Lock, "has lost its session".to_owned()),
            Err(failure) => record_failure(Topic::Lock, "is suspended", &failure),
        }
    }
}
