//! Plain services, such as the HTTP servers of Spring Cloud: their instances, and the registration of one.

pub use orana_discovery::discovery::{InstanceRegistration, InstanceWatch};
pub use orana_wire::discovery::ServiceInstance;
