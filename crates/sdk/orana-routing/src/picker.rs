//! Picks the endpoint for one attempt and makes the attempt (`AbstractClusterInvoker.select`): newest
//! list, routing rules, load balancer, then a replacement if the chosen endpoint is down or was already
//! tried.

use std::sync::{Arc, Weak};
use std::time::Instant;

use orana_core::{Invocation, RpcError, RpcErrorCode, RpcReply, ServiceUrl};

use crate::call::RoutingCall;
use crate::call_outcome::CallOutcome;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::directory::EndpointListGuard;
use crate::endpoint::Endpoint;
use crate::load_balance::{record_reported_load, with_load_request};
use crate::pick_context::PickContext;
use crate::route_result::RouteResult;

/// Picks endpoints for a cluster strategy.
#[derive(Clone, Copy)]
pub struct Picker<'a> {
    context: &'a Arc<PickContext>,
    /// If set, only providers of this group are picked.
    group: Option<&'a str>,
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
}

impl<'a> Picker<'a> {
    pub(crate) fn new(context: &'a Arc<PickContext>) -> Picker<'a> {
        Picker { context, group: None }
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

    /// The consumer URL with overrides applied. Strategies read their settings from it.
    pub fn consumer(&self) -> Result<ServiceUrl, RpcError> {
        Ok(self.context.directory.list()?.consumer().clone())
    }

    /// Picks an endpoint for `invocation`, if possible one that is not in `tried`.
    ///
    /// An endpoint that is up is preferred. If all are down, the load balancer's choice is returned
    /// anyway, since only a call shows whether a provider is back.
    ///
    /// # Errors
    /// [`RpcErrorCode::NoProvider`] if the registry lists no provider;
    /// [`RpcErrorCode::Network`] if no connection to any of them could be opened;
    /// [`RpcErrorCode::NoInvokerAfterFilter`] if rules or settings leave none.
    pub fn pick(&self, invocation: &Invocation, tried: &[Arc<Endpoint>]) -> Result<PickedEndpoint, RpcError> {
        let list = self.list(invocation)?;
        if let Some(target) = &invocation.options.target {
            return self.pick_target(&list, invocation, target);
        }
        let call = RoutingCall::new(invocation, list.consumer(), EpochMillis::now(), fastrand::u64(..));
        let route = list.route(&call);
        let Some(subset) = route.subset(fastrand::u64(..)) else {
            return Err(self.no_provider_error(&list, &call, &route));
        };
        let mut candidates = Candidates::from_subset(&list, subset);
        self.retain_one_group(&mut candidates);
        let Some(first) = candidates.get(0) else {
            return Err(self.no_provider_error(&list, &call, &route));
        };
        let candidate_count = candidates.len();
        if candidate_count == 1 {
            return Ok(PickedEndpoint {
                endpoint: Arc::clone(first),
                candidate_count,
            });
        }
        let chosen = self.select_endpoint(&call, &route, candidates, first, tried);
        Ok(PickedEndpoint {
            endpoint: chosen,
            candidate_count,
        })
    }

    /// Returns all endpoints that routing leaves for `invocation`, with the same errors as
    /// [`Picker::pick`].
    pub fn pick_all(&self, invocation: &Invocation) -> Result<Vec<Arc<Endpoint>>, RpcError> {
        let list = self.list(invocation)?;
        if let Some(target) = &invocation.options.target {
            return self
                .pick_target(&list, invocation, target)
                .map(|pick| vec![pick.endpoint]);
        }
        let call = RoutingCall::new(invocation, list.consumer(), EpochMillis::now(), fastrand::u64(..));
        let route = list.route(&call);
        let remaining = route.subset(call.random).map(|subset| {
            let mut candidates = Candidates::from_subset(&list, subset);
            if let Some(group) = self.group {
                candidates.retain(|endpoint| endpoint.group() == group);
            }
            candidates.iter().map(Arc::clone).collect::<Vec<_>>()
        });
        match remaining {
            Some(remaining) if !remaining.is_empty() => Ok(remaining),
            _ => Err(self.no_provider_error(&list, &call, &route)),
        }
    }

    /// Returns the groups of all endpoints that routing leaves for `invocation`, in list order and
    /// without duplicates.
    pub fn groups(&self, invocation: &Invocation) -> Result<Vec<String>, RpcError> {
        let mut groups: Vec<String> = Vec::new();
        for endpoint in self.pick_all(invocation)? {
            if !groups.iter().any(|seen| *seen == endpoint.group()) {
                groups.push(endpoint.group().to_owned());
            }
        }
        Ok(groups)
    }

    /// Makes one attempt at `endpoint` and records its outcome. An error names the call and the
    /// provider. Fails at once if the circuit breaker is open.
    pub async fn attempt(&self, endpoint: &Arc<Endpoint>, invocation: &Invocation) -> Result<RpcReply, RpcError> {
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
        let kind = CallOutcome::from_result(&outcome);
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

    /// Returns the provider that the call names in its options.
    fn pick_target(
        &self,
        list: &EndpointListGuard,
        invocation: &Invocation,
        target: &str,
    ) -> Result<PickedEndpoint, RpcError> {
        if let Some(endpoint) = list.endpoints().iter().find(|endpoint| **endpoint.address() == *target) {
            return Ok(PickedEndpoint {
                endpoint: Arc::clone(endpoint),
                candidate_count: 1,
            });
        }
        let others = list.endpoints().len();
        let registered = self.context.directory.snapshot().providers.unwrap_or_default();
        let is_unreachable = others < list.listed() && registered.iter().any(|url| url.address() == target);
        let code = if is_unreachable {
            RpcErrorCode::Network
        } else {
            RpcErrorCode::NoInvokerAfterFilter
        };
        let message = format!("provider `{target}` is not connected; {others} other providers can be called");
        Err(RpcError::new(code, message).with_invocation(invocation))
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
        mut candidates: Candidates<'_>,
        first: &Arc<Endpoint>,
        tried: &[Arc<Endpoint>],
    ) -> Arc<Endpoint> {
        let now = Instant::now();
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
            return sticky_endpoint;
        }
        let balance = route.balancer(|| self.context.balancer_for(call, url));
        let picked = balance.select(call, &candidates).unwrap_or(first);
        let chosen = match is_usable(picked) {
            true => Arc::clone(picked),
            false => {
                let retry_call = call.with_random(fastrand::u64(..));
                let mut untried = candidates.clone();
                untried.retain(is_usable);
                let other = balance.select(&retry_call, &untried).or_else(|| {
                    candidates.retain(|endpoint| endpoint.is_available());
                    balance.select(&retry_call, &candidates)
                });
                Arc::clone(other.unwrap_or(picked))
            }
        };
        if sticky {
            self.context.sticky.set(&chosen);
        }
        chosen
    }

    /// The error for a call that has no provider left, with the number of providers after each stage.
    fn no_provider_error(&self, list: &EndpointListGuard, call: &RoutingCall<'_>, route: &RouteResult) -> RpcError {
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
