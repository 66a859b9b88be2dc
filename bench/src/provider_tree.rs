//! The data of the ZooKeeper benchmarks: providers below `/dubbo`, as Dubbo registers them.
//!
//! Providers have numbers. Consecutive ones belong to different services, as those of a starting application do.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use zookeeper_client::{Acls, Client, CreateMode};

use crate::load::Caller;

/// In the name of a provider, its number follows this text.
const BEFORE_NUMBER: &str = "dubbo%3A%2F%2Fhost-";
const NUMBER_DIGITS: usize = 6;

/// The paths of all providers of a benchmark. They are made beforehand, so that a round only sends them.
pub(crate) struct ProviderTree {
    directories: Vec<String>,
    paths: Vec<String>,
}

/// Registers the provider that has the number of the request.
#[derive(Clone)]
pub(crate) struct ProviderRegistrar {
    pub(crate) session: Client,
    pub(crate) tree: Arc<ProviderTree>,
    pub(crate) mode: CreateMode,
}

impl ProviderTree {
    pub(crate) fn new(provider_count: usize, service_count: usize) -> Arc<ProviderTree> {
        let directories: Vec<_> = (0..service_count)
            .map(|service| format!("/dubbo/{}/providers", interface(service)))
            .collect();
        let path = |provider: usize| {
            let service = provider % service_count;
            format!("{}/{}", directories[service], provider_name(service, provider))
        };
        let paths = (0..provider_count).map(path).collect();
        Arc::new(ProviderTree { directories, paths })
    }

    pub(crate) fn provider_count(&self) -> usize {
        self.paths.len()
    }

    pub(crate) fn service_count(&self) -> usize {
        self.directories.len()
    }

    /// The path of the node that has the providers of a service as children.
    pub(crate) fn directory(&self, service: usize) -> &str {
        &self.directories[service]
    }

    /// The number of providers that belong to a service.
    pub(crate) fn provider_count_of(&self, service: usize) -> usize {
        (service..self.provider_count()).step_by(self.service_count()).len()
    }

    /// The number of the provider with this name. Fails unless it is a provider of the service.
    pub(crate) fn identify(&self, service: usize, name: &str) -> Result<usize> {
        let is_right = |provider: &usize| {
            let path = self.paths.get(*provider);
            let below_directory = path.and_then(|path| path.strip_prefix(self.directory(service)));
            below_directory.and_then(|rest| rest.strip_prefix('/')) == Some(name)
        };
        let provider = number_in(name).filter(is_right);
        provider.with_context(|| format!("{} has the unknown child {name}", self.directory(service)))
    }

    /// Fails unless `names` are exactly the providers of the service.
    pub(crate) fn check_list(&self, service: usize, names: &[String]) -> Result<()> {
        let mut providers = Vec::with_capacity(names.len());
        for name in names {
            providers.push(self.identify(service, name)?);
        }
        providers.sort_unstable();
        let expected = (service..self.provider_count()).step_by(self.service_count());
        ensure!(
            providers.into_iter().eq(expected),
            "{} does not list each of its {} providers once; it has {} children",
            self.directory(service),
            self.provider_count_of(service),
            names.len()
        );
        Ok(())
    }

    pub(crate) async fn create_directories(&self, session: &Client) -> Result<()> {
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        for directory in &self.directories {
            session.mkdir(directory, &options).await?;
        }
        Ok(())
    }

    /// Fails unless the member of this session has all providers.
    pub(crate) async fn check_stored(&self, session: &Client) -> Result<()> {
        session.sync("/").await?;
        for (service, directory) in self.directories.iter().enumerate() {
            self.check_list(service, &session.list_children(directory).await?)?;
        }
        Ok(())
    }

    /// Waits until the ephemeral providers of closed sessions are gone, so that the next round can create them.
    pub(crate) async fn wait_until_empty(&self, session: &Client) -> Result<()> {
        for directory in &self.directories {
            while session.count_descendants_number(directory).await? > 0 {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        Ok(())
    }
}

impl ProviderRegistrar {
    /// One registrar for each of the sessions.
    pub(crate) fn for_each(sessions: &[Client], tree: &Arc<ProviderTree>, mode: CreateMode) -> Vec<ProviderRegistrar> {
        let registrar = |session: &Client| ProviderRegistrar {
            session: session.clone(),
            tree: Arc::clone(tree),
            mode,
        };
        sessions.iter().map(registrar).collect()
    }
}

impl Caller for ProviderRegistrar {
    async fn call(&mut self, number: usize) -> Result<()> {
        let options = self.mode.with_acls(Acls::anyone_all());
        self.session.create(&self.tree.paths[number], b"", &options).await?;
        Ok(())
    }
}

fn interface(service: usize) -> String {
    format!("org.example.shop.Service{service:04}")
}

fn provider_name(service: usize, provider: usize) -> String {
    let interface = interface(service);
    let url = format!(
        "dubbo://host-{provider:0NUMBER_DIGITS$}:20880/{interface}?anyhost=true&application=shop&background=false\
         &deprecated=false&dubbo=2.0.2&dynamic=true&generic=false&interface={interface}\
         &methods=cancel,create,find,findAll,update&prefer.serialization=hessian2,fastjson2&release=3.3.6\
         &service-name-mapping=true&side=provider&timeout=3000&timestamp=1700000000000&version=1.0.0"
    );
    percent::encode(&url).into_owned()
}

fn number_in(name: &str) -> Option<usize> {
    name.strip_prefix(BEFORE_NUMBER)?.get(..NUMBER_DIGITS)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_length_that_the_method_states() {
        let length = provider_name(0, 0).len();
        assert!((450..550).contains(&length), "{length}");
    }

    #[test]
    fn a_list_is_right_with_exactly_the_providers_of_its_service() {
        let tree = ProviderTree::new(7, 3);
        let check = |providers: &[usize]| {
            let names: Vec<_> = providers.iter().map(|provider| provider_name(1, *provider)).collect();
            tree.check_list(1, &names)
        };
        assert_eq!(tree.provider_count_of(1), 2);
        assert!(check(&[4, 1]).is_ok());
        for wrong in [&[1][..], &[1, 1], &[1, 4, 4], &[1, 2], &[1, 4, 7]] {
            assert!(check(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_corrupt_name_is_no_provider() {
        let tree = ProviderTree::new(7, 3);
        let name = provider_name(1, 4);
        assert_eq!(tree.identify(1, &name).unwrap(), 4);
        assert!(tree.identify(1, &name.replace("shop", "shoe")).is_err());
    }
}
