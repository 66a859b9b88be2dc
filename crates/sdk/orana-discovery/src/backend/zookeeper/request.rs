//! Requests without a watch: register, unregister and look up. All are idempotent, so they can be
//! retried after a lost response. None waits for a connection.

use std::sync::Arc;

use futures_util::future::try_join_all;
use orana_core::{ServiceUrl, UrlPool};
use orana_zookeeper::{NodeAccess, NodeOptions, ReplyError, ZooKeeperClient};

use super::node_path::{WatchedPath, check_interface, interface_of};
use super::settings::ZooKeeperSettings;
use crate::backend::child_list::ChildList;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Attempts to create a node that another client creates and removes at the same time.
const MAX_CREATE_ATTEMPTS: usize = 5;

/// Creates the node of a URL, and its parents if necessary. An ephemeral node must belong to the current
/// session: a node of an earlier session is replaced in one transaction, so that the URL never
/// disappears from the list.
pub(super) async fn register(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    url: &ServiceUrl,
) -> Result<(), RegistryError> {
    let (directory, name) = settings.node(url)?;
    let path = format!("{directory}/{name}");
    create(client, settings, &path, b"", url.flag_or("dynamic", true))
        .await
        .map_err(|error| settings.request_error("cannot register", &path, error))?
        .then_some(())
        .ok_or_else(|| {
            let message = "cannot register: another client keeps creating and removing the same node";
            RegistryError::new(RegistryErrorKind::Failed, settings.address.clone(), message).with_path(path)
        })?;
    // `orana server` creates the directory of a consumer itself, but not the others.
    if url.category() == Some(orana_core::Category::Consumers) {
        create_categories(client, settings, &directory).await;
    }
    Ok(())
}

/// Creates all four directories of an interface, if `directory` is one of them. Tools for Dubbo Java expect
/// them.
async fn create_categories(client: &ZooKeeperClient, settings: &ZooKeeperSettings, directory: &str) {
    let Some((interface, name)) = directory.rsplit_once('/') else {
        return;
    };
    if orana_core::Category::from_name(name).is_some() {
        let options = settings.persistent_node();
        let paths = orana_core::Category::ALL.map(|category| format!("{interface}/{}", category.name()));
        // Most of them exist, and the registration needs none of them.
        futures_util::future::join_all(paths.iter().map(|path| client.create(path, b"", options))).await;
    }
}

/// Creates a node with its parents, or updates the data of the existing one. With `own`, the node belongs to
/// the current session. Returns `false` if another client changed the node during all attempts.
pub(crate) async fn create(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    path: &str,
    data: &[u8],
    own: bool,
) -> Result<bool, ReplyError> {
    let options = NodeOptions {
        is_ephemeral: own,
        ..settings.persistent_node()
    };
    for _ in 0..MAX_CREATE_ATTEMPTS {
        match client.create(path, data, options).await {
            Ok(()) => return Ok(true),
            Err(ReplyError::NoNode) => {
                let (directory, _) = path.rsplit_once('/').unwrap_or_default();
                client.create_parents(path, options.access).await?;
                create_categories(client, settings, directory).await;
                continue;
            }
            Err(ReplyError::NodeExists) => {}
            Err(error) => return Err(error),
        }
        let Some(stat) = client.stat(path).await? else {
            continue;
        };
        let expected_owner = if own { client.session().id } else { 0 };
        if stat.ephemeral_owner == expected_owner {
            if data.is_empty() {
                return Ok(true);
            }
            match client.set_data(path, data, None).await {
                Ok(()) => return Ok(true),
                Err(ReplyError::NoNode) => continue,
                Err(error) => return Err(error),
            }
        }
        match client.replace(path, data, options).await {
            Ok(()) => return Ok(true),
            // Another client changed the node in between.
            Err(ReplyError::NoNode | ReplyError::NodeExists) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}

/// Deletes the node of a URL, whatever session owns it.
pub(super) async fn unregister(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    url: &ServiceUrl,
) -> Result<(), RegistryError> {
    let (directory, name) = settings.node(url)?;
    let path = format!("{directory}/{name}");
    match client.delete(&path).await {
        Ok(()) | Err(ReplyError::NoNode) => Ok(()),
        Err(error) => Err(settings.request_error("cannot unregister", &path, error)),
    }
}

/// Reads the result of a query once. All lists are requested concurrently.
pub(super) async fn look_up(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    pool: &Arc<UrlPool>,
    query: &ServiceQuery,
) -> Result<Vec<ServiceSnapshot>, RegistryError> {
    if !query.any_interface() {
        let (snapshot, _) = look_up_interface(client, settings, pool, query, query.interface()).await?;
        return Ok(vec![snapshot]);
    }
    let root = settings.path(&WatchedPath::Root);
    let names = read_children(client, settings, &root).await?.unwrap_or_default();
    let interfaces = names
        .iter()
        .filter_map(|name| interface_of(name))
        .filter(|interface| check_interface(interface).is_ok());
    let requests = interfaces.map(|interface| async move {
        match look_up_interface(client, settings, pool, query, &interface).await {
            Ok((snapshot, exists)) => Ok(exists.then_some(snapshot)),
            // Services can belong to different users.
            Err(error) if error.kind() == RegistryErrorKind::Rejected => Ok(Some(ServiceSnapshot {
                rejected: Some(error),
                ..ServiceSnapshot::new(interface)
            })),
            Err(error) => Err(error),
        }
    });
    let snapshots: Vec<ServiceSnapshot> = try_join_all(requests).await?.into_iter().flatten().collect();
    // A client that finds nothing at all has wrong credentials.
    let lists = |snapshot: &ServiceSnapshot| snapshot.categories.iter().any(|(_, urls)| !urls.is_empty());
    match snapshots.iter().find_map(|snapshot| snapshot.rejected.clone()) {
        Some(error) if !snapshots.iter().any(lists) => Err(error),
        _ => Ok(snapshots),
    }
}

/// Reads one interface. Also returns whether any of its category nodes exists.
async fn look_up_interface(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    pool: &Arc<UrlPool>,
    query: &ServiceQuery,
    interface: &Arc<str>,
) -> Result<(ServiceSnapshot, bool), RegistryError> {
    let requests = query.categories().iter().map(|category| async move {
        let path = settings.path(&WatchedPath::Category(Arc::clone(interface), *category));
        Ok((*category, read_children(client, settings, &path).await?, path))
    });
    let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
    let mut exists = false;
    for (category, names, path) in try_join_all(requests).await? {
        exists |= names.is_some();
        let (mut list, names) = (ChildList::new(Arc::clone(pool)), names.unwrap_or_default());
        let is_parallel = query.any_interface() && !names.is_empty();
        let parse = async move {
            list.replace_all(names.iter().map(String::as_str));
            let urls = list.urls();
            (list, urls)
        };
        // Parsing takes half of the time of a query for all interfaces, so it uses all threads.
        let (list, urls) = match is_parallel {
            true => tokio::spawn(parse).await.map_err(|error| {
                let message = format!("cannot parse the list: {error}");
                RegistryError::new(RegistryErrorKind::Failed, settings.address.clone(), message).with_path(path.clone())
            })?,
            false => parse.await,
        };
        snapshot.set(category, urls);
        list.add_skipped(&mut snapshot.skipped, || path);
    }
    Ok((snapshot, exists))
}

/// The names of the children; `None` if the node does not exist.
async fn read_children(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    path: &str,
) -> Result<Option<Vec<String>>, RegistryError> {
    match client.children(path).await {
        Ok(names) => Ok(Some(names)),
        Err(ReplyError::NoNode) => Ok(None),
        Err(error) => Err(settings.request_error("cannot read", path, error)),
    }
}

impl ZooKeeperSettings {
    /// With credentials, a node is accessible only for its creator, as in Dubbo 3. Otherwise it is
    /// public.
    pub(crate) fn persistent_node(&self) -> NodeOptions {
        NodeOptions {
            is_ephemeral: false,
            access: match self.credentials {
                Some(_) => NodeAccess::Creator,
                None => NodeAccess::Anyone,
            },
        }
    }
}
