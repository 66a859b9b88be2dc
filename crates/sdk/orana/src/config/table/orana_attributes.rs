//! Attributes that Orana adds to Dubbo's: limits, circuit breakers, retry budgets. They become the
//! parameters documented in `docs/reference/sdk-routing.md`.

use crate::config::attribute::{Attribute, flag, integer, text};

/// For references and each of their methods.
pub(super) const CALLS: &[Attribute] = &[
    text("hash-arguments"),
    integer("hash-nodes"),
    integer("total-timeout"),
    integer("broadcast-fail-percent"),
    flag("circuitbreaker"),
    integer("circuitbreaker-calls"),
    integer("circuitbreaker-window"),
    integer("circuitbreaker-minimum"),
    integer("circuitbreaker-faulty"),
    integer("circuitbreaker-slow"),
    integer("circuitbreaker-slow-time"),
    integer("circuitbreaker-open"),
    integer("circuitbreaker-probes"),
];

/// For references only.
pub(super) const REFERENCE: &[Attribute] = &[
    integer("retry-budget"),
    integer("failbacktasks"),
    flag("outlier"),
    integer("outlier-consecutive"),
    integer("outlier-ejection"),
    integer("outlier-longest"),
    integer("outlier-percent"),
    integer("outlier-interval"),
    integer("outlier-hosts"),
    integer("outlier-calls"),
];

/// For services and each of their methods.
pub(super) const SERVED_CALLS: &[Attribute] = &[integer("tps"), integer("tps-interval")];

/// For services only.
pub(super) const SERVICE: &[Attribute] = &[
    flag("adaptive-service").as_written(),
    integer("adaptive-service-initial").parameter("adaptive-service.initial"),
    integer("adaptive-service-least").parameter("adaptive-service.least"),
    integer("adaptive-service-most").parameter("adaptive-service.most"),
    flag("accesslog-fixed-path"),
];

/// For TLS: the name that a consumer expects in the certificates of providers.
pub(super) const SSL: &[Attribute] = &[text("client-server-name").local()];
