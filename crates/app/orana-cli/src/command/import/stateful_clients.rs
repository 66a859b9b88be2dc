//! Recognizes the trees of programs that cannot move while they run, because they depend on what a live import
//! cannot copy: sessions, ephemeral nodes and zxids.

use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum StatefulClient {
    Kafka,
    ClickHouse,
}

/// The programs that were found so far.
#[derive(Default)]
pub(super) struct StatefulClients(BTreeSet<StatefulClient>);

impl StatefulClient {
    /// The program that owns a node with these children. Each can have any prefix in the tree.
    fn owning(children: &[String]) -> Option<StatefulClient> {
        let has = |wanted: &str| children.iter().any(|name| name == wanted);
        if has("brokers") && has("controller_epoch") {
            Some(StatefulClient::Kafka)
        } else if has("block_numbers") && has("replicas") {
            Some(StatefulClient::ClickHouse)
        } else {
            None
        }
    }

    fn describe(self) -> &'static str {
        match self {
            StatefulClient::Kafka => "Kafka, which uses zxids as epochs and sessions to elect its controller",
            StatefulClient::ClickHouse => "ClickHouse, whose replicas hold locks and compare zxids",
        }
    }
}

impl StatefulClients {
    /// Looks at a node of the source. Returns a warning for the first node of each program.
    pub(super) fn inspect(&mut self, path: &str, children: &[String]) -> Option<String> {
        let client = StatefulClient::owning(children)?;
        self.0.insert(client).then(|| {
            format!(
                "warning: `{path}` belongs to {}; a live import copies no sessions and no zxids, and servers that \
                 use different registries can lose data; stop all its servers before the last import, or migrate with \
                 `orana import --from zookeeper-data:DIR`",
                client.describe()
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_program_is_reported_once() {
        let mut clients = StatefulClients::default();
        let mut inspect = |path, names: &str| {
            let children: Vec<String> = names.split(' ').map(str::to_owned).collect();
            clients.inspect(path, &children).unwrap_or_default()
        };
        assert_eq!(inspect("/mq", "brokers replicas"), "");
        assert!(inspect("/", "admin brokers controller_epoch").contains("`/` belongs to Kafka"));
        assert!(inspect("/t/1", "log replicas block_numbers").contains("`/t/1` belongs to ClickHouse"));
        assert_eq!(inspect("/t/2", "log replicas block_numbers"), "");
    }
}
