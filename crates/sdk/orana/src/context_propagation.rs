//! The context that a call inherits from the served call: the remaining time and the attachments of its
//! caller. Corresponds to a part of Dubbo's `ConsumerContextFilter`.
//!
//! The served call and the current time are arguments; no I/O.

use std::sync::Arc;
use std::time::Instant;

use orana_core::{Invocation, RpcError, RpcErrorCode, ServiceUrl};
use orana_rpc::Context;

/// The consumer parameter that selects the forwarded attachments.
const FORWARD: &str = "forward-attachments";

/// The parameter, also for single methods, that enables the inherited deadline.
const COUNTDOWN: &str = "enable-timeout-countdown";

/// The attachments of a served call that are forwarded with the calls that it makes.
///
/// Attachments that concern a single hop are never forwarded: protocol attachments, the token and the
/// tag (`dubbo.tag`, `dubbo.force.tag`). Attachments that a call sets itself win over forwarded ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ForwardedAttachments {
    /// All attachments, as in Dubbo 3.
    #[default]
    All,
    /// No attachments.
    None,
    /// Attachments with these names (Dubbo's `PenetrateAttachmentSelector`).
    Named(Arc<[Box<str>]>),
}

impl ForwardedAttachments {
    /// Forwards the attachments with these names.
    pub fn named<N: Into<Box<str>>>(names: impl IntoIterator<Item = N>) -> ForwardedAttachments {
        ForwardedAttachments::Named(names.into_iter().map(Into::into).collect())
    }

    /// Reads the consumer parameter `forward-attachments`: `true` (the default), `false`, or a
    /// comma-separated list of names.
    pub(crate) fn from_url(consumer: &ServiceUrl) -> ForwardedAttachments {
        match consumer.parameter(FORWARD).map(str::trim) {
            None | Some("" | "true") => ForwardedAttachments::All,
            Some("false") => ForwardedAttachments::None,
            Some(_) => ForwardedAttachments::named(consumer.list(FORWARD)),
        }
    }

    fn includes(&self, name: &str) -> bool {
        match self {
            ForwardedAttachments::All => true,
            ForwardedAttachments::None => false,
            ForwardedAttachments::Named(names) => names.iter().any(|known| **known == *name),
        }
    }
}

/// Adds the context of the `served` call to `invocation`, a call of `consumer`. The deadline is
/// inherited unless the consumer sets `enable-timeout-countdown=false`.
pub(crate) fn propagate_context(
    invocation: &mut Invocation,
    served: &Context,
    consumer: &ServiceUrl,
    forward: &ForwardedAttachments,
) {
    if let Some(inherited) = served.deadline()
        && consumer.method_flag_or(&invocation.effective_method_name(), COUNTDOWN, true)
    {
        let own = invocation.options.deadline;
        invocation.options.deadline = Some(own.map_or(inherited, |own| own.min(inherited)));
    }
    for (name, text) in served.forwarded_attachments() {
        if forward.includes(name) && invocation.attachments.get(name).is_none() {
            invocation.attachments.set(name, text);
        }
    }
}

/// The error of a call whose deadline has passed before it starts.
pub(crate) fn check_deadline(invocation: &Invocation, now: Instant) -> Option<RpcError> {
    invocation.options.deadline.filter(|deadline| *deadline <= now)?;
    let message = "deadline exceeded before the call was sent";
    Some(RpcError::new(RpcErrorCode::TimeoutTerminate, message).with_subject(invocation.method()))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use orana_core::{Attachments, EncodedArguments, ServiceKey, ServiceMethod};

    use super::*;

    fn call(attachments: &[(&str, &str)], deadline: Option<Instant>) -> Invocation {
        let method = ServiceMethod::new(ServiceKey::parse("demo.Hi"), "say", "");
        let mut invocation = Invocation::new(Arc::new(method), EncodedArguments::empty());
        invocation.attachments = Attachments::from_iter(attachments.iter().copied());
        invocation.options.deadline = deadline;
        invocation
    }

    fn consumer(parameters: &str) -> ServiceUrl {
        ServiceUrl::parse(&format!("consumer://h/demo.Hi?{parameters}")).unwrap()
    }

    #[test]
    fn the_earlier_deadline_wins_unless_the_consumer_disables_the_countdown() {
        let now = Instant::now();
        let at = |second| Some(now + Duration::from_secs(second));
        for (parameters, inherited, own, expected) in [
            ("", at(5), None, at(5)),
            ("", at(5), at(3), at(3)),
            ("", at(5), at(9), at(5)),
            ("", None, at(9), at(9)),
            ("", None, None, None),
            ("enable-timeout-countdown=false", at(5), at(9), at(9)),
            ("say.enable-timeout-countdown=false", at(5), None, None),
            ("hear.enable-timeout-countdown=false", at(5), None, at(5)),
        ] {
            let served = Context::new(call(&[], inherited), None);
            let mut invocation = call(&[], own);
            propagate_context(
                &mut invocation,
                &served,
                &consumer(parameters),
                &ForwardedAttachments::All,
            );
            assert_eq!(invocation.options.deadline, expected, "{parameters}");
        }
    }

    #[test]
    fn attachments_are_forwarded_except_those_of_a_single_hop() {
        let hop = [
            "path",
            "token",
            "_TO",
            "generic",
            "dubbo.tag",
            "return",
            "sys_callback_arg-1",
            "remote.application",
        ];
        let inherited: Vec<_> = hop.iter().map(|name| (*name, "theirs")).collect();
        let inherited = [
            &inherited[..],
            &[("trace", "theirs"), ("tenant", "theirs"), ("mine", "theirs")],
        ]
        .concat();
        let served = Context::new(call(&inherited, None), None);
        let forwarded = |forward: &ForwardedAttachments| {
            let mut invocation = call(&[("mine", "own")], None);
            propagate_context(&mut invocation, &served, &consumer(""), forward);
            invocation.attachments
        };
        let all = [("mine", "own"), ("trace", "theirs"), ("tenant", "theirs")];
        assert_eq!(forwarded(&ForwardedAttachments::All), Attachments::from_iter(all));
        assert_eq!(
            forwarded(&ForwardedAttachments::named(["tenant", "mine"])),
            Attachments::from_iter([("mine", "own"), ("tenant", "theirs")])
        );
        assert_eq!(
            forwarded(&ForwardedAttachments::None),
            Attachments::from_iter([("mine", "own")])
        );
    }

    #[test]
    fn a_consumer_parameter_selects_the_forwarded_attachments() {
        for (parameters, expected) in [
            ("", ForwardedAttachments::All),
            ("forward-attachments=true", ForwardedAttachments::All),
            ("forward-attachments=false", ForwardedAttachments::None),
            (
                "forward-attachments=trace,tenant",
                ForwardedAttachments::named(["trace", "tenant"]),
            ),
        ] {
            assert_eq!(
                ForwardedAttachments::from_url(&consumer(parameters)),
                expected,
                "{parameters}"
            );
        }
    }

    #[test]
    fn a_call_after_its_deadline_fails_with_timeout_terminate() {
        let now = Instant::now();
        assert!(check_deadline(&call(&[], None), now).is_none());
        assert!(check_deadline(&call(&[], Some(now + Duration::from_millis(1))), now).is_none());
        let error = check_deadline(&call(&[], Some(now)), now).unwrap();
        assert_eq!(
            (error.code(), error.code().number()),
            (RpcErrorCode::TimeoutTerminate, 8)
        );
    }
}
