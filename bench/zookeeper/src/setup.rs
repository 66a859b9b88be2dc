//! Creates persistent nodes before a measurement.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use orana_tests::raw_client::{RawClient, ReceivedFrame, WAIT_TIMEOUT};
use orana_wire::zookeeper::{Acl, ClientRequest, ErrorCode, request::CreateRequest};

use crate::connection::SESSION_TIMEOUT_MS;

/// Maximum number of pending requests.
const MAX_PENDING: usize = 64;

/// Creates the nodes and their ancestors, all with `data`. Existing nodes stay unchanged. Returns when all
/// servers at `ports`, the members of one cluster, have the nodes.
///
/// # Errors
/// If a server refuses a request or does not answer.
pub fn create_nodes(ports: &[u16], paths: &[String], data: &[u8]) -> Result<()> {
    let mut ancestors = BTreeSet::new();
    for path in paths {
        for (end, _) in path.match_indices('/').filter(|(end, _)| *end > 0) {
            ancestors.insert(&path[..end]);
        }
    }
    let (first, others) = ports.split_first().context("a server")?;
    let mut client = RawClient::connect(*first, SESSION_TIMEOUT_MS)?;
    // The set is sorted, so every parent is created before its children.
    create_all(&mut client, ancestors.into_iter(), b"")?;
    create_all(&mut client, paths.iter().map(String::as_str), data)?;
    client.close().context("cannot close the session")?;
    for port in others {
        let mut client = RawClient::connect(*port, SESSION_TIMEOUT_MS)?;
        let synchronized = client.call(&ClientRequest::Sync(Some("/".into())))?;
        ensure!(synchronized.is_ok(), "a member cannot synchronize");
        client.close().context("cannot close the session")?;
    }
    Ok(())
}

/// A request to create a node with an open access control list.
pub(crate) fn create_request<'a>(path: &'a str, data: &'a [u8], flags: i32) -> ClientRequest<'a> {
    ClientRequest::Create(CreateRequest {
        path: Some(path.into()),
        data: Some(data),
        acl: Some(vec![Acl::open_unsafe()]),
        flags,
        ttl: None,
    })
}

fn create_all<'a>(client: &mut RawClient, paths: impl Iterator<Item = &'a str>, data: &[u8]) -> Result<()> {
    let mut waiting = 0;
    for path in paths {
        client.queue(&create_request(path, data, 0));
        waiting += 1;
        if waiting == MAX_PENDING {
            client.flush()?;
            receive_replies(client, waiting)?;
            waiting = 0;
        }
    }
    client.flush()?;
    receive_replies(client, waiting)
}

fn receive_replies(client: &mut RawClient, count: usize) -> Result<()> {
    for _ in 0..count {
        let ReceivedFrame::Reply(answer) = client.receive(WAIT_TIMEOUT)? else {
            continue;
        };
        let err = answer.header.err;
        ensure!(
            err == 0 || err == ErrorCode::NodeExists.as_i32(),
            "cannot create a node: error {err}"
        );
    }
    Ok(())
}
