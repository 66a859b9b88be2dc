//! The SDK of Orana: a Rust application provides and consumes Dubbo services through a registry. Its
//! peers can be written in Java or any other language that Dubbo supports.
//!
//! A service is a trait with one attribute, see [`service`]. A program creates an [`Application`], which
//! [provides](Application::provider) services at a port and [consumes](Application::consumer) remote
//! services.
//!
//! ```no_run
//! #[orana::service(interface = "org.example.Greeter", version = "1.0.0")]
//! trait Greeter {
//!     async fn say_hello(&self, name: String) -> orana::Result<String>;
//! }
//!
//! struct Polite;
//!
//! impl Greeter for Polite {
//!     async fn say_hello(&self, name: String) -> orana::Result<String> {
//!         Ok(format!("Hello {name}"))
//!     }
//! }
//!
//! # async fn run() -> orana::Result<()> {
//! let app = orana::Application::new("shop").registry("zookeeper://127.0.0.1:2181")?;
//!
//! let service = GreeterService::new(Polite);
//! let provider = app.provider().listen("127.0.0.1:20880").export(service).start().await?;
//!
//! let greeter = app.consumer().refer::<GreeterClient>().await?;
//! assert_eq!(greeter.say_hello("Ada".into()).await?, "Hello Ada");
//!
//! provider.stop().await;
//! # Ok(())
//! # }
//! ```
//!
//! A call fails with an [`Error`], which names the method, the provider and the cause. Everything before the first
//! call fails with a [`SetupError`].
//!
//! # Where to look
//!
//! | to | see |
//! |---|---|
//! | set timeouts, retries, tags, load balancing | [`consumer::ReferenceBuilder`], and [`Client::with`] for one call |
//! | choose the address and the protocol of a provider, and stop it | [`provider::ProviderBuilder`], [`Provider`] |
//! | send Java's beans, enums and exceptions | [`Hessian`], [`hessian`], [`exception`] |
//! | read the caller and the attachments of a call | [`Context`], [`call`] |
//! | call a method without a trait | [`Reference`], [`Value`], [`json`] |
//! | be an instance of Spring Cloud, or call one | [`instance`] |
//! | load your own config from the config center, and follow it | `Application::config`, in the module `config_center` |
//! | see whether the program is connected and registered | [`Application::status`] |
//! | read `dubbo.properties` and variables | [`config`] |
//! | encrypt calls | [`tls`] |
//! | get traces and metrics | [`telemetry`] |
//! | learn why a call goes where it goes | [`Reference::explain`] |
//! | write a filter, a router, a load balancer or a backend | [`extension`] |
//! | test a program without a registry | [`testing`] |
//!
//! # Cargo features
//!
//! | feature | adds |
//! |---|---|
//! | `zookeeper`, `nacos`, `orana` | the registry with this URL scheme; these three are the default |
//! | `eureka`, `redis`, `multicast`, `dubbo` | the registry with this URL scheme |
//! | `full` | all registries |
//! | `config-center` | `Application::config` and `Application::configs`; a default feature |
//! | `reqwest` | `Application::http_client`, which calls services by name |
//! | `tower` | the module `tower`: clients as services, and layers as filters; balancing for HTTP clients |
//! | `axum` | `Application::serve`, for axum routers and tonic servers |
//! | `tonic` | the module `grpc`: code that tonic has generated, exported and called through a registry |
//! | `protobuf-json` | calls of protobuf methods with JSON over HTTP |
//! | `ring` | a crypto provider for TLS; without it, the program has to install rustls's default provider |
//! | `opentelemetry` | `Application::export_traces` |
//!
//! The protocols `dubbo://` and `tri://` need no feature.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod advertise;
mod application;
mod client;
pub mod config;
#[cfg(feature = "config-center")]
pub mod config_center;
pub mod consumer;
mod context_propagation;
pub mod exception;
pub mod explain;
mod export;
pub mod extension;
mod governance;
#[cfg(feature = "tonic")]
pub mod grpc;
pub mod hessian;
pub mod instance;
mod java_rejection;
#[doc(hidden)]
pub mod macros;
mod merger;
mod mock;
mod monitor;
mod name_use;
pub mod provider;
mod provider_url;
mod reference;
mod register_mode;
mod registry_invoker;
mod registry_mode;
mod remote_config;
mod response_context;
mod setup_error;
mod shutdown;
pub mod telemetry;
pub mod testing;
pub mod tls;
#[cfg(feature = "tower")]
pub mod tower;
mod typed_settings;

/// What travels with a call besides its arguments and its result.
pub mod call {
    pub use orana_core::{Attachments, GrpcStatus};

    pub use crate::context_propagation::ForwardedAttachments;
    pub use crate::response_context::{ResponseContext, with_response_context};
}

/// Converts between [`Value`] and JSON, for programs that call methods by name.
pub mod json {
    pub use orana_rpc::{
        JsonTooLong, json_text as to_text, json_value as to_value, pretty_json_text as to_pretty_text,
    };
}

pub use application::{Application, ApplicationStatus};
pub use client::Client;
#[cfg(feature = "config-center")]
#[doc(inline)]
pub use config_center::LiveConfig;
#[doc(inline)]
pub use consumer::Consumer;
pub use export::Export;
pub use futures_util::Stream;
pub use orana_core::{RpcError as Error, RpcErrorCode as ErrorCode};
pub use orana_discovery::ConnectionReport;
pub use orana_discovery::backend::ConnectionStatus;
/// Makes a struct or an enum a Java bean, enum or exception, so that calls can send and receive it.
///
/// ```
/// #[derive(orana::Hessian)]
/// #[hessian(class = "org.example.Order", rename_all = "camelCase")]
/// struct Order {
///     item_name: String,
///     status: Status,
///     note: Option<String>,
/// }
///
/// #[derive(orana::Hessian)]
/// #[hessian(class = "org.example.Status", rename_all = "SCREAMING_SNAKE_CASE")]
/// enum Status {
///     Open,
///     InDelivery,
/// }
/// ```
///
pub use orana_macros::HessianOfOrana as Hessian;
/// Turns a trait with methods `async fn name(&self, …) -> orana::Result<…>` into a Dubbo service.
///
/// For a trait `Archive` it adds two types. `ArchiveClient` implements the trait with remote calls, and
/// [`Consumer::refer`] creates it. `ArchiveService::new` wraps an implementation of the trait for
/// [`ProviderBuilder::export`](provider::ProviderBuilder::export).
///
/// ```
/// #[orana::service(interface = "org.example.Archive", version = "1.0.0")]
/// trait Archive {
///     async fn find(&self, name: String) -> orana::Result<Option<Vec<u8>>>;
///     #[method(blocking)]
///     async fn compress(&self, #[java("java.lang.Integer")] level: i32) -> orana::Result<i64>;
///     #[method(name = "log", one_way)]
///     async fn note(&self, line: String) -> orana::Result<()>;
/// }
/// ```
///
pub use orana_macros::service;
pub use orana_rpc::Context;
pub use orana_wire::hessian::Value;
#[doc(inline)]
pub use provider::Provider;
pub use reference::Reference;
pub use register_mode::RegisterMode;
pub use setup_error::SetupError;
pub use shutdown::shutdown_signal;
pub use typed_settings::{ClusterStrategy, LoadBalancer, Protocol};

/// The result of a call.
pub type Result<T, E = Error> = std::result::Result<T, E>;
