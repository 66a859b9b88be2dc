//! Picks the endpoint for one attempt and makes the attempt (`AbstractClusterInvoker.select`): newest
//! list, routing rules, load balancer, then a replacement if the chosen endpoint is down or was already
//! tried.
//!
//! A call without an available provider on its route waits if one is about to be ready, and an unsent call is picked again.
//! Neither is a retry, so both hold for every strategy.

use std::sync::{Arc, Weak};
use std::time::Instant;

use orana_core::{BoxFuture, ConnectionState, Invocation, RpcError, RpcErrorCode, RpcReply, ServiceUrl};

use crate::call::RoutingCall;
use crate::call_outcome::CallOutcome;
use crate::call_wait::CallWait;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::directory::EndpointListGuard;
use crate::endpoint::Endpoint;
use crate::load_balance::{record_reported_load, with_load_request};
use crate::pick_context::PickContext;
use crate::route_result::RouteResult;

/// How often a call is sent again after a provider has refused it on a connection that stays open. Such a provider is
/// overloaded.
const MAX_REFUSALS: usize = 3;

/// Picks endpoints for a cluster strategy.
#[derive(Clone, Copy)]
pub struct Picker<'a> {
    context: &'a Arc<PickContext>,
    /// If set, only providers of this group are picked.
    group: Option<&'a str>,
    /// If set, only this endpoint is picked.
    only: Option<&'a Arc<Endpoint>>,
}

/// A weak [`Picker`] for strategies that continue in the background. It does not keep the reference
/// alive.
#[derive(Clone)]
pub struct WeakPicker(Weak<PickContext>);

/// Keeps the reference alive while a background strategy picks.
pub struct PickerGuard(Arc<PickContext>);

/// A picked endpoint with the number of candidates.
#[derive(Clone, Debug)]
pub struct PickedEndpoint {
    /// The endpoint to call.
    pub endpoint: Arc<Endpoint>,
    /// Number of endpoints that routing left for this call.
    pub candidate_count: usize,
    /// False if the endpoint is only a last resort.
    pub(crate) is_available: bool,
    wait: CallWait,
}

/// The end of an attempt.
pub struct Attempt {
    /// The endpoint that was called last. It is not the picked one if that has not processed the call.
    pub endpoint: Arc<Endpoint>,
    /// An error names the call and the provider.
    pub outcome: Result<RpcReply, RpcError>,
}

impl From<&Arc<Endpoint>> for PickedEndpoint {
    fn from(endpoint: &Arc<Endpoint>) -> PickedEndpoint {
        PickedEndpoint {
            endpoint: Arc::clone(endpoint),
            candidate_count: 1,
            is_available: endpoint.is_available(),
            wait: CallWait::default(),
        }
    }
}

impl<'a> Picker<'a> {
    pub(crate) fn new(context: &'a Arc<PickContext>) -> Picker<'a> {
        Picker {
            context,
            group: None,
            only: None,
        }
    }

    /// Returns a picker that can be used after this call has ended.
    pub fn downgrade(&self) -> WeakPicker {
        WeakPicker(Arc::downgrade(self.context))
    }

    /// Restricts the picker to providers of one group.
    pub fn in_group(self, group: &'a str) -> Picker<'a> {
        Picker {
            group: Some(group),
            ..self
        }
    }

    /// Restricts the picker to one endpoint, for an attempt that no other provider can take over.
    pub fn only(self, endpoint: &'a Arc<Endpoint>) -> Picker<'a> {
        Picker {
            only: Some(endpoint),
            ..self
        }
    }

    /// The consumer URL with overrides applied. Strategies read their settings from it.
    pub fn consumer(&self) -> ServiceUrl {
        self.context.directory.configured_consumer()
    }

    /// Picks an endpoint for `invocation`, if possible one that is not in `tried`.
    ///
    /// An endpoint that is up is preferred, also if the call has to wait for it. If all are down, the load balancer's choice
    /// is returned anyway, since only a call shows whether a provider is back.
    ///
    /// # Errors
    /// [`RpcErrorCode::NoProvider`] if the registry lists no provider;
    /// [`RpcErrorCode::Network`] if no connection to any of them could be opened;
    /// [`RpcErrorCode::NoInvokerAfterFilter`] if rules or settings leave none.
    pub async fn pick(&self, invocation: &Invocation, tried: &[Arc<Endpoint>]) -> Result<PickedEndpoint, RpcError> {
        // It selects among the shares of a rule. A call that waits keeps its share.
        let random = fastrand::u64(..);
        match self.pick_available(invocation, tried, random) {
            Some(picked) => Ok(picked),
            None => Box::pin(self.pick_after_wait(invocation, tried, random, CallWait::default())).await,
        }
    }

    /// Returns all connected endpoints that routing leaves for `invocation`, with the same wait and errors as
    /// [`Picker::pick`].
    pub async fn pick_all(&self, invocation: &Invocation) -> Result<Vec<Arc<Endpoint>>, RpcError> {
        let random = fastrand::u64(..);
        let mut wait = CallWait::default();
        while let Some(events) = self.awaited_events(invocation, random) {
            if !wait.for_any(events, self.context, invocation).await {
                break;
            }
        }
        let list = self.list(invocation)?;
        let mut remaining = self.on_route(list.expected().as_ref().unwrap_or(&list), invocation, random);
        remaining.retain(|endpoint| !endpoint.is_placeholder());
        if remaining.is_empty() {
            remaining = self.on_route(&list, invocation, random);
        }
        match remaining.is_empty() {
            true => Err(self.no_provider_error(&list, invocation)),
            false => Ok(remaining),
        }
    }

    /// Returns the groups of all endpoints that routing leaves for `invocation`, in list order and
    /// without duplicates.
    pub async fn groups(&self, invocation: &Invocation) -> Result<Vec<String>, RpcError> {
        let mut groups: Vec<String> = Vec::new();
        for endpoint in self.pick_all(invocation).await? {
            if !groups.iter().any(|seen| *seen == endpoint.group()) {
                groups.push(endpoint.group().to_owned());
            }
        }
        Ok(groups)
    }

    /// Makes one attempt and records its outcome. If the picked provider has certainly not processed the call, it goes on to
    /// another one, if possible one that is not in `tried`. Fails at once if the circuit breaker is open.
    pub async fn attempt(&self, picked: PickedEndpoint, invocation: &Invocation, tried: &[Arc<Endpoint>]) -> Attempt {
        match self.send(&picked.endpoint, invocation).await {
            Err(error) if error.is_unsent() => Box::pin(self.resend(picked, error, invocation, tried)).await,
            outcome => Attempt {
                endpoint: picked.endpoint,
                outcome,
            },
        }
    }

    /// Continues an attempt that was unsent at `picked`.
    async fn resend(
        &self,
        mut picked: PickedEndpoint,
        mut error: RpcError,
        invocation: &Invocation,
        tried: &[Arc<Endpoint>],
    ) -> Attempt {
        let mut avoided = tried.to_vec();
        let mut refusals = 0;
        let outcome = loop {
            let may_succeed = match picked.endpoint.invoker().connection_state() {
                ConnectionState::Connecting(_) => true,
                ConnectionState::Down => picked.is_available,
                ConnectionState::Open => {
                    refusals += 1;
                    refusals <= MAX_REFUSALS
                }
            };
            if !may_succeed || !picked.wait.has_time(self.context, invocation) {
                break Err(error);
            }
            avoided.push(Arc::clone(&picked.endpoint));
            match self
                .pick_after_wait(invocation, &avoided, fastrand::u64(..), picked.wait)
                .await
            {
                Ok(next) => picked = next,
                Err(_) => break Err(error),
            }
            match self.send(&picked.endpoint, invocation).await {
                Err(next) if next.is_unsent() => error = next,
                outcome => break outcome,
            }
        };
        Attempt {
            endpoint: picked.endpoint,
            outcome: outcome.map_err(|error| error.with_unsent(false)),
        }
    }

    fn pick_available(&self, invocation: &Invocation, tried: &[Arc<Endpoint>], random: u64) -> Option<PickedEndpoint> {
        let version = self.context.directory.version();
        let picked = self.choose(
            version.expected().as_ref().unwrap_or(&version),
            invocation,
            tried,
            random,
        );
        picked.filter(|picked| picked.is_available)
    }

    async fn pick_after_wait(
        &self,
        invocation: &Invocation,
        tried: &[Arc<Endpoint>],
        random: u64,
        mut wait: CallWait,
    ) -> Result<PickedEndpoint, RpcError> {
        let mut has_time = true;
        while has_time {
            if let Some(picked) = self.pick_available(invocation, tried, random) {
                return Ok(PickedEndpoint { wait, ..picked });
            }
            let Some(events) = self.awaited_events(invocation, random) else {
                break;
            };
            has_time = wait.for_any(events, self.context, invocation).await;
        }
        // The rules now apply to the providers that have had a connection, so a tag falls back as it does for dead ones.
        let list = self.list(invocation)?;
        match self.choose(&list, invocation, tried, random) {
            Some(picked) => Ok(PickedEndpoint { wait, ..picked }),
            None => Err(self.no_provider_error(&list, invocation)),
        }
    }

    /// What the call should wait for. `None` if it has an available provider, or none is about to be ready.
    fn awaited_events(&self, invocation: &Invocation, random: u64) -> Option<Vec<BoxFuture<'static, ()>>> {
        let directory = &self.context.directory;
        let version = directory.version();
        let on_route = self.on_route(version.expected().as_ref().unwrap_or(&version), invocation, random);
        directory.awaited_events(&version, &on_route)
    }

    /// The endpoint of a call that bypasses the rules and the load balancer. The outer `None` is for all other calls.
    fn fixed_endpoint<'l>(
        &'l self,
        list: &'l EndpointListGuard,
        invocation: &Invocation,
    ) -> Option<Option<&'l Arc<Endpoint>>> {
        if self.only.is_some() {
            return Some(self.only);
        }
        let target = invocation.options.target.as_deref()?;
        Some(list.endpoints().iter().find(|endpoint| **endpoint.address() == *target))
    }

    /// The endpoints of `list` that the call may go to.
    fn on_route(&self, list: &EndpointListGuard, invocation: &Invocation, random: u64) -> Vec<Arc<Endpoint>> {
        if let Some(fixed) = self.fixed_endpoint(list, invocation) {
            return Vec::from_iter(fixed.cloned());
        }
        let call = RoutingCall::new(invocation, list.consumer(), EpochMillis::now(), random);
        let route = list.route(&call);
        let Some(subset) = route.subset(random) else {
            return Vec::new();
        };
        let is_in_group = |endpoint: &&Arc<Endpoint>| self.group.is_none_or(|group| endpoint.group() == group);
        Candidates::from_subset(list, subset)
            .iter()
            .filter(is_in_group)
            .cloned()
            .collect()
    }

    /// The best endpoint of `list` for the call. `None` if the rules leave none.
    fn choose(
        &self,
        list: &EndpointListGuard,
        invocation: &Invocation,
        tried: &[Arc<Endpoint>],
        random: u64,
    ) -> Option<PickedEndpoint> {
        if let Some(fixed) = self.fixed_endpoint(list, invocation) {
            return fixed.map(PickedEndpoint::from);
        }
        let mut call = RoutingCall::new(invocation, list.consumer(), EpochMillis::now(), random);
        let route = list.route(&call);
        let mut candidates = Candidates::from_subset(list, route.subset(random)?);
        self.retain_one_group(&mut candidates);
        let first = candidates.get(0)?;
        if candidates.len() == 1 {
            return Some(first.into());
        }
        call.random = fastrand::u64(..);
        Some(self.select_endpoint(&call, &route, candidates, first, tried))
    }

    /// Sends the call to `endpoint` once, and records the outcome.
    async fn send(&self, endpoint: &Arc<Endpoint>, invocation: &Invocation) -> Result<RpcReply, RpcError> {
        let method = invocation.effective_method_name();
        let started_at = Instant::now();
        let with_context = |error: RpcError| error.with_invocation(invocation).with_address(endpoint.address());
        let breaker = endpoint.start_call(&method, started_at).map_err(with_context)?;
        let statistics = endpoint.statistics().method(&method);
        let running_call = statistics.start_call(EpochMillis::now());
        let load_request = with_load_request(endpoint, invocation);
        let outcome = endpoint
            .invoker()
            .invoke(load_request.as_ref().unwrap_or(invocation))
            .await;
        if load_request.is_some()
            && let Ok(reply) = &outcome
        {
            record_reported_load(endpoint.statistics(), reply);
        }
        let now = Instant::now();
        let succeeded = match &outcome {
            Ok(_) => true,
            Err(error) => error.code() == RpcErrorCode::Business,
        };
        running_call.finish(succeeded, now.saturating_duration_since(started_at), EpochMillis::now());
        let kind = match &outcome {
            Err(error) if error.is_unsent() => CallOutcome::NotCalled,
            outcome => CallOutcome::from_result(outcome),
        };
        if let Some(breaker) = breaker {
            breaker.finish(kind, now);
        }
        self.context.record_outcome(endpoint, kind, now);
        match outcome {
            Ok(reply) => Ok(reply.with_provider(endpoint.address())),
            Err(error) => Err(with_context(error)),
        }
    }

    fn list(&self, invocation: &Invocation) -> Result<EndpointListGuard, RpcError> {
        let directory = &self.context.directory;
        let list = directory.list().map_err(|error| error.with_invocation(invocation))?;
        if list.is_unconnected() {
            return Err(directory.unreachable_error().with_invocation(invocation));
        }
        Ok(list)
    }

    /// The error for a call whose options name a provider that is not in the list.
    fn no_target_error(&self, list: &EndpointListGuard, invocation: &Invocation, target: &str) -> RpcError {
        let others = list.endpoints().len();
        let registered = self.context.directory.snapshot().providers.unwrap_or_default();
        let is_unreachable = others < list.listed() && registered.iter().any(|url| url.address() == target);
        let code = if is_unreachable {
            RpcErrorCode::Network
        } else {
            RpcErrorCode::NoInvokerAfterFilter
        };
        let message = format!("provider `{target}` is not connected; {others} other providers can be called");
        RpcError::new(code, message).with_invocation(invocation)
    }

    /// Keeps one group: the requested one, else the group of the first endpoint that is up.
    fn retain_one_group(&self, candidates: &mut Candidates<'_>) {
        if let Some(group) = self.group {
            candidates.retain(|endpoint| endpoint.group() == group);
        } else if self.context.directory.has_several_groups() {
            let first = candidates
                .iter()
                .find(|endpoint| endpoint.is_available())
                .or(candidates.get(0));
            if let Some(group) = first.map(|endpoint| endpoint.group().to_owned()) {
                candidates.retain(|endpoint| endpoint.group() == group);
            }
        }
    }

    fn select_endpoint(
        &self,
        call: &RoutingCall<'_>,
        route: &RouteResult,
        candidates: Candidates<'_>,
        first: &Arc<Endpoint>,
        tried: &[Arc<Endpoint>],
    ) -> PickedEndpoint {
        let now = Instant::now();
        let candidate_count = candidates.len();
        let result = |endpoint, is_available| PickedEndpoint {
            endpoint,
            candidate_count,
            is_available,
            wait: CallWait::default(),
        };
        let is_usable =
            |endpoint: &Arc<Endpoint>| endpoint.accepts_call(&call.method, now) && !was_tried(tried, endpoint);
        let url = first.url();
        let sticky = url.method_flag_or(&call.method, "sticky", false);
        if sticky
            && let Some(sticky_endpoint) = self
                .context
                .sticky
                .find_in(&candidates)
                .filter(|sticky_endpoint| is_usable(sticky_endpoint))
        {
            return result(sticky_endpoint, true);
        }
        let balance = route.balancer(|| self.context.balancer_for(call, url));
        let picked = balance.select(call, &candidates).unwrap_or(first);
        let chosen = match is_usable(picked) {
            true => result(Arc::clone(picked), true),
            false => {
                let retry_call = call.with_random(fastrand::u64(..));
                let select =
                    |keeps: &dyn Fn(&Arc<Endpoint>) -> bool| balance.select(&retry_call, &candidates.filtered(keeps));
                let available = select(&is_usable).or_else(|| select(&|endpoint| endpoint.is_available()));
                // A provider that is stopping still serves calls.
                let open =
                    || select(&|endpoint| matches!(endpoint.invoker().connection_state(), ConnectionState::Open));
                let other = available.or_else(open).unwrap_or(picked);
                result(Arc::clone(other), other.is_available())
            }
        };
        if sticky {
            self.context.sticky.set(&chosen.endpoint);
        }
        chosen
    }

    /// The error for a call that has no provider left, with the number of providers after each stage.
    fn no_provider_error(&self, list: &EndpointListGuard, invocation: &Invocation) -> RpcError {
        if let Some(target) = &invocation.options.target {
            return self.no_target_error(list, invocation, target);
        }
        let call = &RoutingCall::new(invocation, list.consumer(), EpochMillis::now(), fastrand::u64(..));
        let route = list.route(call);
        let reason = route.no_provider_reason.get_or_init(|| {
            let configured = self.context.directory.snapshot().governance.configurator.is_some();
            list.no_provider_reason(call, configured).into()
        });
        let origin = self.context.directory.origin();
        let message = format!("no provider available: {reason} (registry {origin})");
        RpcError::new(RpcErrorCode::NoInvokerAfterFilter, message).with_invocation(call.invocation)
    }
}

impl WeakPicker {
    /// Returns a guard that picks with the current rules and list, or `None` if the reference is gone.
    pub fn upgrade(&self) -> Option<PickerGuard> {
        self.0.upgrade().map(PickerGuard)
    }
}

impl PickerGuard {
    /// The picker for the strategy.
    pub fn picker(&self) -> Picker<'_> {
        Picker::new(&self.0)
    }
}

fn was_tried(tried: &[Arc<Endpoint>], endpoint: &Arc<Endpoint>) -> bool {
    tried
        .iter()
        .any(|one| Arc::ptr_eq(one, endpoint) || one.address() == endpoint.address())
}
