//! Programs for outage drills of the SDK: a Rust application that exports and calls
//! `org.orana.interop.Greeter` and has the same commands as the Java one
//! (`tests/interop/java/dubbo33/…/DubboApplication.java`), and a proxy that drops all packets. The scenarios
//! choose the outage.

pub mod arguments;
pub mod blackhole_proxy;
pub mod caller;
pub mod greeter;
pub mod outage;

pub use blackhole_proxy::BlackholeProxy;
