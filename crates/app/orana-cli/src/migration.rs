//! Access to the servers that `orana import` and `orana export` migrate from and to.

pub(crate) mod nacos;
pub(crate) mod zookeeper_migration;
