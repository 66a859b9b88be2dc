//! `orana import --from zookeeper-data:` and `orana export --to zookeeper-data:`. The move under Dubbo applications is
//! in `clients/dubbo_swap.rs`.

mod corruption;
mod golden;
mod guide;
mod kafka;
mod releases;
mod served;
