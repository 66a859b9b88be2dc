//! One provider from the view of a consumer: its merged URL, its invoker, its weight, and whether it may
//! be called now. Circuit breakers and outlier ejection decide the latter. Both are off unless the URL
//! enables them.

mod call_window;
mod circuit_breaker;
mod method_breakers;
mod outlier;
mod sliding_average;
mod statistics;

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use orana_core::{ConnectionState, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, ServiceUrl};

use self::method_breakers::{BreakerCall, MethodBreakers};
pub(crate) use self::outlier::{OutlierDetector, OutlierRecord, OutlierSettings};
pub use self::statistics::{ActiveCall, EndpointStatistics, MethodStatistics};
use crate::address_match::ParsedAddress;
use crate::clock::EpochMillis;

/// Weight of a provider that does not set one.
const DEFAULT_WEIGHT: u32 = 100;

/// Warm-up time of a provider that does not set one, in milliseconds.
const DEFAULT_WARM_UP: u64 = 600_000;

/// A provider as a consumer sees it: its address, its parameters, its weight, and the state of its connection.
pub struct Endpoint {
    url: ServiceUrl,
    original: ServiceUrl,
    address: Arc<str>,
    /// `address` in parsed form, for comparison with rules.
    parsed_address: ParsedAddress,
    invoker: Arc<dyn Invoker>,
    statistics: Arc<EndpointStatistics>,
    breakers: Option<MethodBreakers>,
    /// The URL parameter `methods`.
    methods: Option<Arc<str>>,
    weight: u32,
    /// True if the URL has a `METHOD.weight` parameter. Otherwise calls skip that lookup.
    has_method_weights: bool,
    /// The start time, if the provider registered one.
    started_at: Option<EpochMillis>,
    warm_up: u64,
    /// See [`Endpoint::placeholder`].
    is_placeholder: bool,
}

/// The invoker of a placeholder. Its wait ends with the next list of the directory.
struct PlaceholderInvoker(ServiceUrl);

impl Endpoint {
    /// Creates an endpoint with fresh statistics. `url` is the merged URL.
    #[doc(hidden)]
    pub fn new(url: ServiceUrl, invoker: Arc<dyn Invoker>) -> Endpoint {
        Endpoint::with_statistics(url.clone(), url, invoker, Arc::default())
    }

    /// Creates an endpoint with existing statistics. `original` is the URL that the provider registered,
    /// `url` the merged URL.
    #[doc(hidden)]
    pub fn with_statistics(
        original: ServiceUrl,
        url: ServiceUrl,
        invoker: Arc<dyn Invoker>,
        statistics: Arc<EndpointStatistics>,
    ) -> Endpoint {
        // Dubbo 2.6 overwrites the provider's `timestamp` with the consumer's and saves it here.
        let started_at = ["remote.timestamp", "timestamp"]
            .into_iter()
            .find_map(|key| url.parameter(key)?.parse().ok())
            .filter(|started| *started > 0)
            .map(EpochMillis);
        let has_method_weights = url.parameters().any(|(key, _)| key.ends_with(".weight"));
        Endpoint {
            address: url.address().into(),
            parsed_address: ParsedAddress::new(url.host().unwrap_or_default(), url.port()),
            methods: url.parameter("methods").map(Arc::from),
            weight: parse_weight(url.parameter("weight")).unwrap_or(DEFAULT_WEIGHT),
            has_method_weights,
            started_at,
            warm_up: url
                .parameter("warmup")
                .and_then(|text| text.parse().ok())
                .unwrap_or(DEFAULT_WARM_UP),
            breakers: MethodBreakers::from_url(&url, statistics.retained_state()),
            url,
            original,
            invoker,
            statistics,
            is_placeholder: false,
        }
    }

    /// Stands in for a provider that cannot be called yet, so that rules route to it and not around it.
    pub(crate) fn placeholder(original: ServiceUrl, url: ServiceUrl) -> Endpoint {
        let invoker = Arc::new(PlaceholderInvoker(url.clone()));
        Endpoint {
            is_placeholder: true,
            ..Endpoint::with_statistics(original, url, invoker, Arc::default())
        }
    }

    pub(crate) fn is_placeholder(&self) -> bool {
        self.is_placeholder
    }

    /// The same endpoint with another registered URL.
    pub(crate) fn with_original(&self, original: ServiceUrl) -> Endpoint {
        let (invoker, statistics) = (Arc::clone(&self.invoker), Arc::clone(&self.statistics));
        let endpoint = Endpoint::with_statistics(original, self.url.clone(), invoker, statistics);
        endpoint.intern_methods(|methods| self.methods.clone().unwrap_or(methods))
    }

    /// The URL that the provider registered, without consumer parameters and overrides. Routing rules
    /// use it.
    pub fn original(&self) -> &ServiceUrl {
        &self.original
    }

    /// The URL of the provider, with the settings of the consumer and the overrides of operators applied.
    pub fn url(&self) -> &ServiceUrl {
        &self.url
    }

    /// The URL parameter `methods`.
    pub(crate) fn methods(&self) -> Option<&Arc<str>> {
        self.methods.as_ref()
    }

    /// Replaces the text of `methods` with an equal shared one. Most providers of a list have the same
    /// text: sharing it saves memory and makes comparison cheap.
    pub(crate) fn intern_methods(mut self, shared: impl FnOnce(Arc<str>) -> Arc<str>) -> Endpoint {
        self.methods = self.methods.map(shared);
        self
    }

    /// The address as `host:port`.
    pub fn address(&self) -> &Arc<str> {
        &self.address
    }

    /// The address in parsed form, for comparison with rules.
    pub(crate) fn parsed_address(&self) -> &ParsedAddress {
        &self.parsed_address
    }

    /// The group of the service; empty if it has none.
    pub fn group(&self) -> &str {
        self.url.parameter("group").unwrap_or_default()
    }

    /// The invoker that calls the provider.
    #[doc(hidden)]
    pub fn invoker(&self) -> &Arc<dyn Invoker> {
        &self.invoker
    }

    /// The statistics of calls to the provider.
    #[doc(hidden)]
    pub fn statistics(&self) -> &Arc<EndpointStatistics> {
        &self.statistics
    }

    /// Returns true if a call of `method` should go here now: the connection is up, the circuit breaker
    /// admits the call, and outlier ejection does not exclude the provider.
    #[doc(hidden)]
    pub fn accepts_call(&self, method: &str, now: Instant) -> bool {
        let admits = |breakers: &MethodBreakers| breakers.admits(method, now);
        self.is_available()
            && !self.statistics.outlier_record().is_ejected(now)
            && self.breakers.as_ref().is_none_or(admits)
    }

    /// Starts a call. Fails if the circuit breaker is open. An ejected endpoint can still be called,
    /// since it may be the only one.
    pub(crate) fn start_call(&self, method: &str, now: Instant) -> Result<Option<BreakerCall>, RpcError> {
        let Some(breakers) = &self.breakers else {
            return Ok(None);
        };
        breakers.start_call(method, now).map(Some).ok_or_else(|| {
            let message = format!(
                "the circuit breaker of {method} is open for this provider: too many calls failed or were slow; \
                 the provider is tried again soon"
            );
            RpcError::new(RpcErrorCode::LimitExceeded, message)
        })
    }

    /// Returns true if the connection is up.
    pub fn is_available(&self) -> bool {
        self.invoker.is_available()
    }

    /// The weight for `method` at `now`. During warm-up it grows from 1 to the configured weight
    /// (`AbstractLoadBalance.getWeight`). An endpoint with weight 0 is only chosen if all weights are 0.
    pub fn weight(&self, method: &str, now: EpochMillis) -> u32 {
        let configured = self.configured_weight(method);
        match self.started_at {
            Some(started) => warm_up_weight(configured, started, self.warm_up, now),
            None => configured,
        }
    }

    /// The weight after warm-up.
    pub(crate) fn configured_weight(&self, method: &str) -> u32 {
        if self.has_method_weights
            && let Some(weight) = parse_weight(self.url.method_parameter(method, "weight"))
        {
            return weight;
        }
        self.weight
    }

    /// The time at which warm-up ends.
    pub(crate) fn warm_at(&self) -> EpochMillis {
        EpochMillis(
            self.started_at
                .map_or(0, |started| started.0.saturating_add(self.warm_up)),
        )
    }
}

impl Invoker for PlaceholderInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.0
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async { Err(RpcError::new(RpcErrorCode::Network, "not connected yet").with_unsent(true)) })
    }

    fn is_available(&self) -> bool {
        false
    }

    fn connection_state(&self) -> ConnectionState {
        ConnectionState::Connecting(Box::pin(std::future::pending()))
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Endpoint({}, weight {})", self.address, self.weight)
    }
}

/// Parses a weight. A negative value counts as 0; returns `None` if the text is not a number.
fn parse_weight(text: Option<&str>) -> Option<u32> {
    let weight: i32 = text?.trim().parse().ok()?;
    Some(u32::try_from(weight).unwrap_or(0))
}

/// The weight during warm-up. `warm_up` is in milliseconds. A start time in the future counts as just
/// started.
fn warm_up_weight(weight: u32, started: EpochMillis, warm_up: u64, now: EpochMillis) -> u32 {
    if weight == 0 {
        return 0;
    }
    let Some(uptime) = now.0.checked_sub(started.0) else {
        return 1;
    };
    if uptime == 0 || uptime >= warm_up {
        return weight;
    }
    // Single precision, as in Java: Java and Rust consumers must compute the same weight.
    let step = warm_up as f32 / weight as f32;
    ((uptime as f32 / step) as u32).clamp(1, weight)
}

#[cfg(test)]
pub(crate) mod tests {
    use orana_core::RpcReply;

    use super::*;

    /// An invoker that returns null. Tests set whether it is available.
    pub(crate) struct StubInvoker {
        pub(crate) url: ServiceUrl,
        pub(crate) available: std::sync::atomic::AtomicBool,
    }

    impl StubInvoker {
        pub(crate) fn new(url: &ServiceUrl) -> Arc<StubInvoker> {
            Arc::new(StubInvoker {
                url: url.clone(),
                available: true.into(),
            })
        }
    }

    impl Invoker for StubInvoker {
        fn url(&self) -> &ServiceUrl {
            &self.url
        }

        fn invoke<'a>(&'a self, _: &'a Invocation) -> ReplyFuture<'a> {
            Box::pin(async { Ok(RpcReply::null()) })
        }

        fn is_available(&self) -> bool {
            self.available.load(std::sync::atomic::Ordering::Relaxed)
        }
    }

    pub(crate) fn endpoint(text: &str) -> Arc<Endpoint> {
        let url = ServiceUrl::parse(text).unwrap();
        let invoker = StubInvoker::new(&url);
        Arc::new(Endpoint::new(url, invoker))
    }

    #[test]
    fn weight_grows_from_one_while_a_provider_warms_up() {
        let endpoint = endpoint("dubbo://h:1/i?timestamp=1000000");
        let after = |millis: u64| endpoint.weight("any", EpochMillis(1_000_000 + millis));
        assert_eq!(after(1), 1);
        assert_eq!(after(6_000), 1);
        assert_eq!(after(60_000), 10);
        assert_eq!(after(300_000), 50);
        assert_eq!(after(600_000), 100);
        assert_eq!(endpoint.weight("any", EpochMillis(5)), 1, "a start in the future");
        assert_eq!(endpoint.warm_at(), EpochMillis(1_600_000));
    }

    #[test]
    fn a_method_weight_overrides_the_service_weight() {
        let endpoint = endpoint("dubbo://h:1/i?weight=7&say.weight=3&odd.weight=x&none.weight=-4");
        let weight = |method| endpoint.weight(method, EpochMillis(0));
        assert_eq!(weight("say"), 3);
        assert_eq!(weight("other"), 7);
        assert_eq!(weight("odd"), 7);
        assert_eq!(weight("none"), 0);
    }

    #[test]
    fn weight_zero_stays_zero_while_warming_up() {
        let endpoint = endpoint("dubbo://h:1/i?weight=0&timestamp=1000");
        assert_eq!(endpoint.weight("any", EpochMillis(2_000)), 0);
    }
}
