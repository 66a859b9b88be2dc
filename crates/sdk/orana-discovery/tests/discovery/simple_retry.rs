//! The `dubbo://` client with a registry whose first `unsubscribe` fails.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, EncodedArguments, RpcError, RpcErrorCode, RpcReply, ServiceUrl};
use orana_discovery::Registry;
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_rpc::{MethodDefinition, Service, ServiceDefinition};
use tokio::sync::watch;

const INTERFACE: &str = "org.apache.dubbo.registry.RegistryService";
const URL: &str = "org.apache.dubbo.common.URL";
const LISTENER: &str = "org.apache.dubbo.registry.NotifyListener";
const UNSUBSCRIBE: usize = 0;

struct FailingRegistry {
    definition: ServiceDefinition,
    attempts: watch::Sender<usize>,
}

impl Service for FailingRegistry {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, _: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            if method == UNSUBSCRIBE {
                self.attempts.send_modify(|attempts| *attempts += 1);
                if *self.attempts.borrow() == 1 {
                    return Err(RpcError::new(RpcErrorCode::Business, "busy"));
                }
            }
            Ok(RpcReply::null())
        })
    }
}

#[tokio::test]
async fn a_failed_unsubscribe_is_repeated() -> Result<(), Box<dyn std::error::Error>> {
    let methods = vec![
        MethodDefinition::new("unsubscribe", [URL, LISTENER], "void"),
        MethodDefinition::new("subscribe", [URL, LISTENER], "void"),
        MethodDefinition::new("lookup", [URL], "java.util.List"),
    ];
    let definition = ServiceDefinition::new(INTERFACE, methods);
    let (attempts, mut counted) = watch::channel(0);
    let server = RpcServer::bind("127.0.0.1:0", ServerOptions::default()).await?;
    let address = format!("dubbo://{}", server.local_addr());
    let service = Arc::new(FailingRegistry { definition, attempts });
    let _exported = server.serve(ServiceUrl::parse(&format!("{address}/{INTERFACE}"))?, service)?;

    let registry = Registry::builder(&ServiceUrl::parse(&address)?).build()?;
    let query = ServiceUrl::parse("consumer://127.0.0.1/a.Shop?register=false")?;
    drop(registry.subscribe(&query).await?);
    tokio::time::timeout(Duration::from_secs(20), counted.wait_for(|attempts| *attempts == 2)).await??;
    Ok(())
}
