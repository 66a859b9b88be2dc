//! The provider of `org.example.peer.Echo`. Both methods return their argument.

use std::sync::Arc;

use anyhow::{Context, Result};
use example_grpc::NoteEcho;
use example_grpc::generated::{Note, echo_server::EchoServer};
use orana_core::{BoxFuture, EncodedArguments, RpcError, RpcErrorCode, RpcReply, ServiceUrl};
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_rpc::messages::{decode_message, encode_message_reply};
use orana_rpc::{MethodDefinition, Service, ServiceDefinition, decode_arguments, encode_reply};
use tonic::transport::server::{Server, TcpIncoming};

use crate::order::Order;

/// The interface of the service.
pub(crate) const INTERFACE: &str = "org.example.peer.Echo";

struct Echo(ServiceDefinition);

impl Service for Echo {
    fn definition(&self) -> &ServiceDefinition {
        &self.0
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            if method == 2 {
                return Ok(encode_message_reply(&decode_message::<Note>(arguments)?));
            }
            let mut arguments = decode_arguments(arguments, self.0.methods.get(method));
            match method {
                0 => encode_reply(&arguments.next::<String>()?),
                1 => encode_reply(&arguments.next::<Order>()?),
                _ => Err(RpcError::new(RpcErrorCode::MethodNotFound, "no such method")),
            }
        })
    }
}

/// Serves until standard input ends.
pub(crate) async fn run(port: u16) -> Result<()> {
    let methods = vec![
        MethodDefinition::new("text", ["java.lang.String"], "java.lang.String"),
        MethodDefinition::new("order", ["org.example.peer.Order"], "org.example.peer.Order"),
        MethodDefinition::protobuf("One", "org.example.Note", "org.example.Note"),
    ];
    let echo = Arc::new(Echo(ServiceDefinition::new(INTERFACE, methods)));
    let mut options = ServerOptions::default();
    options.http = true;
    let server = RpcServer::bind(("127.0.0.1", port), options).await?;
    let port = server.local_addr().port();
    let url = ServiceUrl::parse(&format!("dubbo://127.0.0.1:{port}/{INTERFACE}"))?;
    let exported = server.serve(url, echo).context("cannot export the service")?;
    crate::print_line(&format!("READY {port}"));
    crate::wait_for_input_end().await;
    drop(exported);
    Ok(())
}

/// The protobuf method with the server of tonic.
pub(crate) async fn run_tonic() -> Result<()> {
    let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into())?.with_nodelay(Some(true));
    crate::print_line(&format!("READY {}", incoming.local_addr()?.port()));
    let serving = Server::builder().serve_with_incoming_shutdown(
        EchoServer::new(NoteEcho),
        incoming,
        crate::wait_for_input_end(),
    );
    Ok(serving.await?)
}
