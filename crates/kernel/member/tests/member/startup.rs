//! Failures while a member is starting.

use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use orana_member::peer::{IncomingStream, PeerListener, TcpTransport};
use orana_member::{ClusterConfig, MemberConfig, MemberHandle, StartError};

use crate::WAIT_LIMIT;

struct BrokenListener;

impl PeerListener for BrokenListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(IncomingStream, String)>> {
        std::panic::resume_unwind(Box::new("a planted bug"))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_stops_waiting_for_its_cluster_when_a_critical_task_fails() {
    let directory = tempfile::tempdir().expect("a directory");
    let cluster = ClusterConfig {
        fingerprint: Default::default(),
        may_start_without_quorum: false,
        listen: Box::new(|| Ok(Box::new(BrokenListener) as Box<dyn PeerListener>)),
        transport: Arc::new(TcpTransport),
        peers: Vec::new(),
        join: None,
        peer_address: None,
        client_address: None,
        claimed_log_format: None,
    };

    let starting = MemberHandle::start_member(MemberConfig::new(directory.path()), cluster, Default::default());
    let started = tokio::time::timeout(WAIT_LIMIT, starting).await.expect("startup ends");

    let error = started.map(drop).expect_err("the listener has failed");
    assert!(
        matches!(&error, StartError::Task(failure) if failure.task == "peer-listener"),
        "{error}"
    );
}
