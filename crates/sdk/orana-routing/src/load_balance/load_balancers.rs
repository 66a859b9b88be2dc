//! The load balancers of one reference, by name. Each is created on first use and keeps its state.

use std::sync::Arc;
use std::time::Instant;

use ahash::HashMap;
use orana_core::LogThrottle;
use parking_lot::Mutex;

use super::{ALIASES, DEFAULT_LOAD_BALANCE, LOAD_BALANCES, LoadBalance};

/// The load balancers of one reference.
#[derive(Default)]
pub struct LoadBalancers {
    custom: HashMap<Box<str>, Arc<dyn LoadBalance>>,
    built_in: Mutex<HashMap<&'static str, Arc<dyn LoadBalance>>>,
    /// Limits warnings about unknown names.
    unknown_names: Mutex<LogThrottle<Box<str>>>,
}

impl LoadBalancers {
    /// Contains the built-in load balancers.
    pub fn new() -> LoadBalancers {
        LoadBalancers::default()
    }

    /// Adds a load balancer, or replaces the built-in one with the same name.
    #[must_use]
    pub fn with(mut self, name: &str, balance: Arc<dyn LoadBalance>) -> LoadBalancers {
        self.custom.insert(name.into(), balance);
        self
    }

    /// Whether a load balancer with this name exists.
    pub fn is_known(&self, name: &str) -> bool {
        self.custom.contains_key(name) || LOAD_BALANCES.iter().any(|(known, _)| *known == resolve_alias(name))
    }

    /// All names, without the aliases of dubbo-go.
    pub fn names(&self) -> Vec<&str> {
        let built_in = LOAD_BALANCES.iter().map(|(name, _)| *name);
        built_in.chain(self.custom.keys().map(|name| &**name)).collect()
    }

    /// Returns the load balancer `name`. An override can contain an unknown name at any time: this is
    /// logged, and the default is used, which the program may have replaced.
    pub fn get(&self, name: &str) -> Arc<dyn LoadBalance> {
        if let Some(custom) = self.custom.get(name) {
            return Arc::clone(custom);
        }
        let row = LOAD_BALANCES.iter().find(|(known, _)| *known == resolve_alias(name));
        let Some((name, make)) = row else {
            self.warn_unknown(name);
            return self.get(DEFAULT_LOAD_BALANCE);
        };
        Arc::clone(self.built_in.lock().entry(name).or_insert_with(make))
    }

    fn warn_unknown(&self, name: &str) {
        if self.unknown_names.lock().admit(name.into(), Instant::now()).is_none() {
            return;
        }
        let known = self.names().join(", ");
        tracing::warn!(
            name,
            known,
            instead = DEFAULT_LOAD_BALANCE,
            "unknown load balance, using the default"
        );
    }
}

/// Resolves an alias of dubbo-go.
fn resolve_alias(name: &str) -> &str {
    let alias = ALIASES.iter().find(|(alias, _)| *alias == name);
    alias.map_or(name, |(_, target)| target)
}
