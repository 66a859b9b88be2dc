//! One exported service: its current URL, the filters that this URL asks for, and the access of these filters
//! to the call that the current task serves.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_core::{EncodedArguments, Invoker, ServiceUrl, build_filter_chain};
use orana_routing::filter::{
    CallContext, CustomFilter, FilterContext, FilterPosition, RetainedState, UnknownFilter, build_chain,
};
use orana_rpc::{Context, ExportGuard, LocalInvoker, Service, decode_arguments, json_text};
use orana_wire::hessian::Value;
use parking_lot::Mutex;

/// Maximum size of the arguments in an access log line, in bytes.
const MAX_ARGUMENT_TEXT: usize = 8 * 1024;

/// Builds the invoker of a service for any URL.
pub(super) struct InvokerBuilder {
    pub(super) service: Arc<dyn Service>,
    /// Filters of the program, outermost first.
    pub(super) filters: Vec<CustomFilter>,
    pub(super) context: FilterContext,
    /// Filter state that survives a URL change, so that limits also count calls that started under the
    /// previous URL.
    pub(super) state: RetainedState,
}

/// An exported service whose URL can be replaced without a gap.
pub(super) struct ExportedService {
    builder: InvokerBuilder,
    exported: ExportGuard,
    current_url: Mutex<ServiceUrl>,
}

/// The outcome of a URL change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReexportOutcome {
    /// The new URL is in force.
    Applied,
    /// The URL has not changed.
    Unchanged,
    /// The URL forbids a new export (`need-reexport=false`).
    Declined,
}

/// The call that the current task serves.
pub(super) struct ServedCall;

impl InvokerBuilder {
    /// The service behind the filters of `url`.
    pub(super) fn build(&self, url: &ServiceUrl) -> Result<Arc<dyn Invoker>, UnknownFilter> {
        let filters = build_chain(FilterPosition::Provider, url, &self.context, &self.state, &self.filters)?;
        let local = LocalInvoker::new(url.clone(), Arc::clone(&self.service));
        Ok(build_filter_chain(&filters, Arc::new(local)))
    }
}

impl ExportedService {
    /// Wraps a service that was exported with `url`.
    pub(super) fn new(builder: InvokerBuilder, exported: ExportGuard, url: ServiceUrl) -> ExportedService {
        ExportedService {
            builder,
            exported,
            current_url: Mutex::new(url),
        }
    }

    /// The URL in force.
    pub(super) fn url(&self) -> ServiceUrl {
        self.current_url.lock().clone()
    }

    /// Puts `next` in force for all new calls
    /// (`RegistryProtocol.OverrideListener.doOverrideIfNecessary`).
    ///
    /// # Errors
    /// The URL names an unknown filter. The current URL stays in force.
    pub(super) fn update_url(&self, next: &ServiceUrl) -> Result<ReexportOutcome, UnknownFilter> {
        let mut active = self.current_url.lock();
        if *active == *next {
            return Ok(ReexportOutcome::Unchanged);
        }
        if !next.flag_or("need-reexport", true) {
            return Ok(ReexportOutcome::Declined);
        }
        self.exported.replace(self.builder.build(next)?);
        *active = next.clone();
        Ok(ReexportOutcome::Applied)
    }
}

impl CallContext for ServedCall {
    fn caller(&self) -> Option<SocketAddr> {
        Context::current()?.caller()
    }

    fn set_response_attachment(&self, name: &'static str, text: Arc<str>) {
        if let Some(context) = Context::current() {
            context.set_response_attachment(name, text);
        }
    }

    fn write_arguments(&self, arguments: &EncodedArguments, out: &mut String) {
        write_json(arguments, MAX_ARGUMENT_TEXT, out);
    }
}

/// Appends the arguments as a JSON array of at most about `limit` bytes. An argument that does not fit
/// or cannot be decoded is replaced by a note and ends the array.
fn write_json(arguments: &EncodedArguments, limit: usize, out: &mut String) {
    let mut values = decode_arguments(arguments, None);
    let mut room = limit;
    out.push('[');
    for index in 0..arguments.count() {
        if index > 0 {
            out.push(',');
        }
        let Ok(value) = values.next::<Value>() else {
            out.push_str("\"unreadable\"");
            break;
        };
        match json_text(&value, room) {
            Ok(text) => {
                room = room.saturating_sub(text.len());
                out.push_str(&text);
            }
            Err(_) => {
                out.push_str("\"too long\"");
                break;
            }
        }
    }
    out.push(']');
}

#[cfg(test)]
mod tests {
    use orana_core::{Invocation, ServiceKey, ServiceMethod};
    use orana_rpc::encode_arguments;

    use super::*;

    fn arguments() -> EncodedArguments {
        encode_arguments(|out| {
            out.push("a \"b\"")?;
            out.push(&7)?;
            let order = Value::object(
                "org.Order",
                [("id", Value::Long(3)), ("names", Value::list([Value::from("x")]))],
            );
            out.push(&order)?;
            out.push(&Value::Null)
        })
        .unwrap()
    }

    #[test]
    fn arguments_are_written_as_a_bounded_json_array() {
        let text = |limit| {
            let mut text = String::new();
            write_json(&arguments(), limit, &mut text);
            text
        };
        assert_eq!(text(1000), r#"["a \"b\"",7,{"id":3,"names":["x"]},null]"#);
        assert_eq!(text(12), r#"["a \"b\"",7,"too long"]"#);
    }

    #[tokio::test]
    async fn within_a_call_the_caller_and_the_response_attachments_are_available() {
        assert_eq!(ServedCall.caller(), None);
        ServedCall.set_response_attachment("load", "1".into());
        let method = ServiceMethod::new(ServiceKey::parse("demo.Hi"), "say", "");
        let caller: SocketAddr = "10.0.0.7:4711".parse().unwrap();
        let context = Context::new(
            Invocation::new(Arc::new(method), EncodedArguments::empty()),
            Some(caller),
        );
        let asked = async {
            ServedCall.set_response_attachment("load", "2".into());
            ServedCall.caller()
        };
        assert_eq!(context.clone().scope(asked).await, Some(caller));
        assert_eq!(context.take_response_attachments().get("load"), Some("2"));
    }
}
