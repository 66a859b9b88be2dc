//! The protocols of the server. Each protocol adapter has its own state and routes, and translates its requests to
//! those of the catalog. The ZooKeeper and `dubbo://` protocol adapters work on the tree of the member itself.

pub(crate) mod api;
