//! Client and server of `dubbo://` and `tri://` over loopback, also with peers that violate the protocol.

mod callbacks;
mod calls;
mod connections;
mod direct;
mod echo;
mod generic;
mod http;
mod limits;
mod shop;
mod slow_readers;
mod stop;
mod strange_consumers;
mod strange_providers;
mod talk;
mod text_streams;
mod tls;
mod triple;
mod triple_floods;
mod triple_streams;
mod wire;
