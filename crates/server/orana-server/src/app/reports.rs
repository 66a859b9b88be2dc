//! Tells the API for operators about the clients that keep a connection.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use orana_operations::{ConfigListener, FrontendReports, ServiceSubscriber};
use orana_state::{RecordWrite, ServiceDirectory};
use serde_json::{Value, json};

use super::nacos::config::ConfigId;
use super::{dubbo, nacos, zookeeper};

pub(crate) struct ConnectedFrontends {
    pub(crate) zookeeper: Arc<zookeeper::ZooKeeperFrontend>,
    pub(crate) dubbo: Arc<dubbo::DubboFrontend>,
    pub(crate) nacos: Arc<nacos::grpc::NacosGrpcFrontend>,
}

fn config_id(place: [&str; 3]) -> ConfigId {
    let [namespace, group, data_id] = place.map(Arc::from);
    ConfigId {
        namespace,
        group,
        data_id,
    }
}

impl FrontendReports for ConnectedFrontends {
    fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ServiceSubscriber> {
        let paths: Vec<&str> = directories
            .iter()
            .filter(|directory| *directory.namespace == *"public")
            .map(|directory| &*directory.path)
            .collect();
        [
            self.zookeeper.subscribers(&paths),
            self.dubbo.subscribers(&paths),
            self.nacos.subscribers(directories),
        ]
        .concat()
    }

    fn config_listeners(&self, place: [&str; 3]) -> Vec<ConfigListener> {
        let id = config_id(place);
        let watchers = (*id.namespace == *"public").then(|| self.zookeeper.config_listeners(&id.access_path()));
        [watchers.unwrap_or_default(), self.nacos.config_listeners(&id)].concat()
    }

    fn gray_release(&self, place: [&str; 3], release: Option<(&str, Vec<String>)>) -> RecordWrite {
        nacos::config::beta_write(&config_id(place), release)
    }

    fn load(&self) -> Value {
        let (zookeeper, dubbo) = (&self.zookeeper.stats, &self.dubbo.stats);
        let (_, average, slowest) = zookeeper.latency.millis();
        json!({
            "zookeeper_connections": self.zookeeper.connection_count(),
            "nacos_connections": self.nacos.connection_count(),
            "dubbo_connections": self.dubbo.session_count(),
            "requests": zookeeper.received.load(Relaxed) + dubbo.requests.load(Relaxed),
            "pushes": zookeeper.events.load(Relaxed) + dubbo.pushes.load(Relaxed),
            "average_ms": average,
            "slowest_ms": slowest,
        })
    }
}
