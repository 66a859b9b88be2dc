//! Dubbo's `RegistryService` with its five methods, under both package names that Dubbo has used.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use orana_core::registry::CLUSTER_ID_HEADER;
use orana_core::{BoxFuture, EncodedArguments, RpcError, RpcErrorCode, RpcReply, ServiceUrl};
use orana_member::panic_policy::isolate;
use orana_rpc::{
    ArgumentDecoder, CallPlacement, Context, MethodDefinition, Service, ServiceDefinition, decode_arguments,
    encode_reply,
};
use orana_transport::admission::RequestPermit;
use orana_wire::dubbo::url::{DecodedUrl, JavaPackage, UrlList};
use orana_wire::hessian::Value;

use crate::adapter::DubboAdapter;
use crate::notifier::RemoteListener;
use crate::query::SubscriptionQuery;
use crate::{access, exception};

/// Index of the listener argument of `subscribe` and `unsubscribe`.
const LISTENER_ARGUMENT: usize = 1;

/// The registry service under one of its names.
pub(crate) struct RegistryService {
    definition: ServiceDefinition,
    package: JavaPackage,
    adapter: Arc<DubboAdapter>,
}

/// The methods, in the order of the definition.
const METHODS: [&str; 5] = ["register", "unregister", "subscribe", "unsubscribe", "lookup"];

impl RegistryService {
    pub(crate) fn new(adapter: Arc<DubboAdapter>, package: JavaPackage) -> RegistryService {
        let url = package.url_class();
        let listener = package.notify_listener();
        // The changes of one connection take effect in the order of its requests.
        let in_order = CallPlacement::ConnectionTask;
        let method = |name: &'static str| match name {
            "subscribe" | "unsubscribe" => {
                MethodDefinition::new(name, [url, listener], "void").with_placement(in_order)
            }
            // A wildcard query reads all interfaces.
            "lookup" => {
                MethodDefinition::new(name, [url], "java.util.List").with_placement(CallPlacement::BlockingPool)
            }
            _ => MethodDefinition::new(name, [url], "void").with_placement(in_order),
        };
        let methods = METHODS.map(method).into();
        RegistryService {
            definition: ServiceDefinition::new(package.registry_service(), methods),
            package,
            adapter,
        }
    }

    /// The URL under which the service is exported.
    pub(crate) fn url(&self, port: u16) -> ServiceUrl {
        let interface = self.package.registry_service();
        ServiceUrl::builder("dubbo", "127.0.0.1")
            .port(port)
            .path(interface)
            .set("callbacks", self.adapter.config.max_urls)
            .set("interface", interface)
            .set("methods", METHODS.join(","))
            .set("subscribe.1.callback", true)
            .set("unsubscribe.1.callback", false)
            .build()
    }

    async fn dispatch(&self, method: &MethodDefinition, arguments: &EncodedArguments) -> Result<RpcReply, RpcError> {
        let context = Context::current();
        let over = context
            .as_ref()
            .and_then(|context| Some((context, context.connection()?)));
        let (context, connection) = over.ok_or_else(|| {
            RpcError::new(
                RpcErrorCode::Unknown,
                "the registry service must be called over a `dubbo://` connection",
            )
        })?;
        if let Some(removal) = self.adapter.member.removal() {
            connection.close();
            return Err(exception::serves_no_clients(&removal));
        }
        let permit = context.permit::<RequestPermit>();
        let permit = permit.ok_or_else(|| RpcError::new(RpcErrorCode::Unknown, "the call was not admitted"))?;
        let origin = permit.route.origin(orana_access::ProtocolKind::Dubbo);
        let certificate = context.certificate_name().map(|name| &**name);
        let caller = self.adapter.access.identify(origin, certificate);
        access::check_role(&caller, &method.name)?;
        permit.client.note_login();
        let mut arguments = decode_arguments(arguments, Some(method));
        let DecodedUrl { url, .. } = arguments.next()?;
        access::check_url(&caller, &method.name, &url)?;
        let session = || self.adapter.session(connection, &caller);
        match &*method.name {
            "register" => session().register(&url).await?,
            "unregister" => session().unregister(&url).await?,
            "subscribe" => {
                skip_listener(&mut arguments)?;
                let callback = context.callback(LISTENER_ARGUMENT)?.ok_or_else(|| {
                    exception::illegal_argument(
                        "the listener is not a callback; set `subscribe.1.callback=true` in the reference to \
                         the registry",
                    )
                })?;
                let id = callback.id();
                let listener = Box::new(RemoteListener::new(callback, self.package));
                session().subscribe(&url, id, listener).await?;
            }
            "unsubscribe" => {
                skip_listener(&mut arguments)?;
                // Without a callback id there was no subscription.
                if let Some(id) = context.callback_id(LISTENER_ARGUMENT) {
                    session().unsubscribe(&url, id).await?;
                }
            }
            _ => {
                let response = isolate("a lookup of a dubbo:// client", || self.lookup(&url));
                return response.map_err(|panicked| RpcError::new(RpcErrorCode::Unknown, panicked.to_string()))?;
            }
        }
        Ok(RpcReply::null())
    }

    fn lookup(&self, url: &ServiceUrl) -> Result<RpcReply, RpcError> {
        let query = SubscriptionQuery::from_url(url)?;
        let lists = self.adapter.publisher.lookup(&query);
        let urls: Vec<ServiceUrl> = lists.iter().flat_map(|list| list.registered()).cloned().collect();
        let package = self.package;
        let cluster = self.adapter.member.cluster_id_for_clients();
        let attachments = [(CLUSTER_ID_HEADER, cluster)].into_iter().collect();
        Ok(encode_reply(&UrlList { urls: &urls, package })?.with_attachments(attachments))
    }
}

/// Skips the listener argument. Dubbo sends null in place of a callback.
fn skip_listener(arguments: &mut ArgumentDecoder<'_>) -> Result<(), RpcError> {
    arguments.next::<Value>().map(drop)
}

impl Service for RegistryService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let stats = &self.adapter.stats;
            stats.requests.fetch_add(1, Relaxed);
            let result = match self.definition.methods.get(method) {
                Some(method) => self.dispatch(method, arguments).await,
                None => Err(RpcError::new(RpcErrorCode::MethodNotFound, "no such method")),
            };
            if let Err(error) = &result {
                stats.rejected.fetch_add(1, Relaxed);
                if let Some(peer) = Context::current().and_then(|context| context.caller()) {
                    self.adapter
                        .log_client_error(peer, format_args!("request rejected: {error}"));
                }
            }
            result
        })
    }
}
