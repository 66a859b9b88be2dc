//! The `dubbo://` protocol, version 2: frames, requests, responses and events.
//!
//! The modules in the order in which a connection uses them: [`frame`] splits the stream, [`header`]
//! describes a frame, [`request`] names the called method, [`response`] contains error texts, [`event`]
//! contains heartbeats and shutdown announcements. A body is one stream of [`hessian`](crate::hessian)
//! values. Arguments, results and access control are in `orana-rpc`.

pub mod descriptor;
pub mod event;
pub mod fastjson2;
pub mod frame;
pub mod header;
pub mod request;
pub mod response;
pub mod url;
pub mod version;

pub use descriptor::ParameterDescriptor;
pub use event::ControlEvent;
pub use frame::{FrameDecoder, FrameError, FrameStep};
pub use header::{FrameDirection, FrameHeader, ResponseStatus, SerializationId};
pub use request::InvocationHead;
pub use url::JavaPackage;
