//! Reads a node through the API of the server, or through the protocol of another ZooKeeper.

use orana_api::MAX_PAGE_SIZE;
use orana_api::tree::{GetNode, ListNodes, Node, NodeEncoding};
use orana_wire::zookeeper::request::PathAndWatch;
use orana_wire::zookeeper::{ClientRequest, ServerReply};

use super::stat::StatDocument;
use super::zookeeper::ZooKeeperSource;
use crate::args::operator_args::OperatorArgs;
use crate::args::source_args::REGISTRY_VARIABLE;
use crate::failure::{CommandError, FailureKind};

const SCHEME: &str = "zookeeper://";

pub(super) enum TreeSource<'a> {
    Server(&'a OperatorArgs),
    ZooKeeper(ZooKeeperSource<'a>),
}

/// `HOST:PORT` of the URL of a registry.
fn zookeeper_address(url: &str) -> Result<String, CommandError> {
    let address = url.strip_prefix(SCHEME).unwrap_or(url).trim_end_matches('/');
    if address.contains(['/', '?', '@', ',']) {
        // The URL may have a password, so it is not repeated.
        let message = "only ZooKeeper has a tree: expected `--registry zookeeper://HOST:PORT` without user and \
                       parameters; for TLS, use `--ca`";
        return Err(CommandError::new(FailureKind::Usage, message));
    }
    Ok(address.to_owned())
}

fn without_watch(path: &str) -> PathAndWatch<'_> {
    PathAndWatch {
        path: Some(path.into()),
        watch: false,
    }
}

fn node_of(server: &OperatorArgs, path: &str) -> Result<Node, CommandError> {
    server.send(&GetNode {
        path: Some(path.to_owned()),
    })
}

fn bytes_of(node: &Node) -> Result<Vec<u8>, CommandError> {
    match node.encoding {
        NodeEncoding::Text => Ok(node.data.clone().into_bytes()),
        NodeEncoding::Hex => {
            let byte = |at: usize| u8::from_str_radix(node.data.get(at..at + 2)?, 16).ok();
            let bytes: Option<Vec<u8>> = (0..node.data.len()).step_by(2).map(byte).collect();
            bytes.ok_or_else(|| CommandError::new(FailureKind::Failed, "the server has sent invalid data"))
        }
        NodeEncoding::Redacted => {
            let message = format!("this account may not see the data of `{}`", node.path);
            Err(CommandError::new(FailureKind::Forbidden, message))
        }
    }
}

impl<'a> TreeSource<'a> {
    /// A server on the command line wins against the variable.
    pub(super) fn choose(registry: Option<String>, client: &'a OperatorArgs) -> Result<TreeSource<'a>, CommandError> {
        let server = client.as_ref();
        let inherited = std::env::var(REGISTRY_VARIABLE).ok();
        let inherited = inherited.filter(|url| !url.is_empty() && !server.is_given());
        Ok(match registry.or(inherited) {
            Some(url) => TreeSource::ZooKeeper(ZooKeeperSource {
                address: zookeeper_address(&url)?,
                tls: server.tls(),
            }),
            None => TreeSource::Server(client),
        })
    }

    pub(super) fn children(&self, path: &str) -> Result<Vec<String>, CommandError> {
        let server = match self {
            TreeSource::Server(server) => server,
            TreeSource::ZooKeeper(client) => {
                return client.send_request(
                    path,
                    &ClientRequest::GetChildren(without_watch(path)),
                    |reply| match reply {
                        ServerReply::Children(names) => Some(names.into_iter().map(|name| name.into_owned()).collect()),
                        _ => None,
                    },
                );
            }
        };
        let mut names = Vec::new();
        for page in 1.. {
            let list = server.send(&ListNodes {
                path: Some(path.to_owned()),
                page: Some(page),
                size: Some(MAX_PAGE_SIZE),
                ..ListNodes::default()
            })?;
            names.extend(list.nodes.into_iter().map(|node| node.name));
            if list.page.page * list.page.size >= list.page.total {
                break;
            }
        }
        Ok(names)
    }

    /// Only ZooKeeper's protocol tells a node without data from one with empty data.
    pub(super) fn data(&self, path: &str) -> Result<(Option<Vec<u8>>, StatDocument), CommandError> {
        match self {
            TreeSource::Server(server) => {
                let node = node_of(server, path)?;
                Ok((Some(bytes_of(&node)?), StatDocument::from(&node.stat)))
            }
            TreeSource::ZooKeeper(client) => client.send_request(
                path,
                &ClientRequest::GetData(without_watch(path)),
                |reply| match reply {
                    ServerReply::Data(data, stat) => Some((data.map(<[u8]>::to_vec), StatDocument::from(&stat))),
                    _ => None,
                },
            ),
        }
    }

    /// With the whole node if the server has answered.
    pub(super) fn stat(&self, path: &str) -> Result<(StatDocument, Option<Node>), CommandError> {
        match self {
            TreeSource::Server(server) => {
                let node = node_of(server, path)?;
                Ok((StatDocument::from(&node.stat), Some(node)))
            }
            TreeSource::ZooKeeper(client) => {
                client.send_request(path, &ClientRequest::Exists(without_watch(path)), |reply| match reply {
                    ServerReply::Stat(stat) => Some((StatDocument::from(&stat), None)),
                    _ => None,
                })
            }
        }
    }
}
