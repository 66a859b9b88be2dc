//! Explains why a call goes where it goes: every step from the registry's list to one provider, for one
//! invocation at one time.
//!
//! ```text
//!   registry's list ─▶ usable ─▶ each override ─▶ reachable ─▶ method ─▶ each router ─▶ candidates
//! ```
//!
//! Each step is a stage with the number of providers before and after it, the removed providers and the
//! rule. The explanation also has the probability of each candidate, and the load balancer, cluster
//! strategy, retries and timeout with their origin.
//!
//! Explanations run the same code as calls. They are computed on request and cost normal calls nothing.

pub(crate) mod builder;
mod candidate_stages;
mod probability;
#[cfg(test)]
mod tests;
mod tree;
mod value_sources;

use std::sync::Arc;

use orana_core::Invocation;
use serde::Serialize;

use crate::clock::EpochMillis;
pub use crate::router::ExplainStage;

/// The call to explain.
pub struct ExplainRequest<'a> {
    /// The invocation.
    pub invocation: &'a Invocation,
    /// The time for which weights are computed, since they grow during warm-up.
    pub now: EpochMillis,
    /// The cluster strategy of the reference.
    pub cluster: SourcedValue<String>,
    /// Returns where the consumer configures a key (`timeout`, `say.timeout`), in words; `None` if it
    /// does not.
    pub setting_origin: &'a dyn Fn(&str) -> Option<String>,
    /// False if the reference opens no connections. Then every provider counts as reachable.
    pub opens_connections: bool,
}

/// Why a call goes where it goes. The JSON form has the fields `consumer`, `registered`, `stages`,
/// `candidates`, `loadbalance`, `cluster`, `retries`, `timeout` and `mock`. The text form is a tree.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Explanation {
    /// The called method: `org.example.Greeter.sayHello`.
    #[serde(skip)]
    pub call: String,
    /// The application and host of the caller.
    pub consumer: String,
    /// The source of the provider list.
    #[serde(skip)]
    pub registry: String,
    /// Number of providers in the registry's list.
    pub registered: usize,
    /// The stages that filter the providers, in order.
    pub stages: Vec<ExplainStage>,
    /// The remaining providers, in list order.
    pub candidates: Vec<ExplainedCandidate>,
    /// The load balancer.
    pub loadbalance: SourcedValue<String>,
    /// The cluster strategy.
    pub cluster: SourcedValue<String>,
    /// Number of retries at other providers. Only `failover` and `failback` use it.
    pub retries: SourcedValue<u64>,
    /// The timeout of one attempt, in milliseconds.
    pub timeout: SourcedValue<u64>,
    /// The consumer's `mock` setting, which can answer instead of a provider.
    pub mock: Option<SourcedValue<String>>,
    /// Further notes for the reader.
    #[serde(skip)]
    pub notes: Vec<String>,
    /// The reason if no provider is left, as in the error of a call.
    #[serde(skip)]
    pub no_provider_reason: Option<String>,
    /// The reason if no provider has the method, with the methods that exist. As in Dubbo, calls go to the
    /// candidates nevertheless, and fail there.
    #[serde(skip)]
    pub unknown_method: Option<String>,
}

/// The address of a provider that can receive the call. If the registry lists it several times, weight and
/// probability are sums, because Dubbo calls each entry.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExplainedCandidate {
    /// The address as `host:port`.
    pub address: Arc<str>,
    /// The current weight.
    pub weight: u32,
    /// The weight after warm-up.
    #[serde(skip)]
    pub full_weight: u32,
    /// The probability that the call goes to this provider first, from 0 to 1; `None` if the load
    /// balancer cannot compute it.
    pub probability: Option<f64>,
    /// Why other providers are preferred, and whether the registry knows that the provider runs.
    #[serde(skip)]
    pub note: Option<String>,
}

/// A value with its origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SourcedValue<T> {
    /// The value.
    pub value: T,
    /// Where the value comes from, in words: a rule with its text, a place in the consumer's
    /// configuration, a provider, or `default`.
    pub origin: String,
}

impl<T> SourcedValue<T> {
    /// Creates a value with this origin.
    pub fn new(value: T, origin: impl Into<String>) -> SourcedValue<T> {
        SourcedValue {
            value,
            origin: origin.into(),
        }
    }

    /// Creates a value that is not configured anywhere.
    pub fn with_default(value: T) -> SourcedValue<T> {
        SourcedValue::new(value, "default")
    }
}

impl Explanation {
    /// Returns the explanation as indented JSON.
    ///
    /// # Errors
    /// None in practice, since all parts are texts and finite numbers.
    pub fn to_json(&self) -> Result<String, serde_json::Error> {
        serde_json::to_string_pretty(self)
    }
}
