//! Clients as tower's `Service`, and its layers as filters. Needs the feature `tower`.
//!
//! | to | use |
//! |---|---|
//! | put layers around one method of a typed client | [`Client::to_service`] |
//! | put layers around calls by name | [`Reference`](crate::Reference), which is a `Service` of [`NamedCall`] |
//! | put layers around all calls of a reference, a service or an application | [`ReferenceBuilder::layer`], [`Export::layer`], [`Application::consumer_layer`], [`Application::provider_layer`] |
//! | balance the requests of hyper or tonic over a plain service | the module [`instance`](crate::instance) |
//!
//! # Layers as filters
//!
//! A layer runs where a [`Filter`](crate::extension::Filter) would, in one order with the filters. It wraps a
//! [`NextService`], whose request is a [`FilterCall`].
//!
//! - The layer is applied once, when it is added. Each call waits until a clone of that service is ready. So a limit
//!   counts all calls that pass the layer: that of an application counts those of all its services together.
//! - A service that cannot be cloned, such as `RateLimit`, needs a `Buffer` before it.
//! - The rest of the call runs in the task that has started it, also behind a `Buffer`. A service keeps its
//!   [`Context`](crate::Context).
//! - [`to_error`] gives the errors of layers their codes.
//! - A call with a stream of responses has passed the layer when that stream begins.
//!
//! ```
//! use std::time::Duration;
//!
//! let limits = tower::ServiceBuilder::new().load_shed().concurrency_limit(200).timeout(Duration::from_secs(5));
//! let app = orana::Application::new("shop").provider_layer(limits);
//! ```
//!
//! [`Application::consumer_layer`]: crate::Application::consumer_layer
//! [`Application::provider_layer`]: crate::Application::provider_layer
//! [`Client::to_service`]: crate::Client::to_service
//! [`Export::layer`]: crate::Export::layer
//! [`ReferenceBuilder::layer`]: crate::consumer::ReferenceBuilder::layer

mod client_service;
mod layer_error;
mod layer_filter;

pub use self::client_service::{ClientMethod, MethodService, NamedCall};
pub use self::layer_error::to_error;
pub use self::layer_filter::{FilterCall, FilterService, NextService};
