//! The names of attachments that belong to the protocol and not to the program.

use orana_core::Attachments;

/// Whether the request itself sets this attachment, so that a value of the program must be ignored. A foreign
/// `group`, for example, would address another service.
pub(crate) fn is_protocol_attachment(name: &str) -> bool {
    matches!(
        name,
        "path" | "interface" | "group" | "version" | "timeout" | "_TO" | "_to" | "dubbo" | "input" | "output"
    )
}

/// The attachments set by the program of the caller (as after `org.apache.dubbo.rpc.filter.ContextFilter`).
pub(crate) fn user_attachments(all: &Attachments) -> Attachments {
    let is_user_attachment = |name: &str| {
        let protocol = matches!(name, "token" | "async" | "generic" | "dubbo.tag" | "dubbo.force.tag");
        !protocol && !is_protocol_attachment(name)
    };
    all.iter().filter(|(name, _)| is_user_attachment(name)).collect()
}

/// Whether an attachment concerns only the current call and must not be passed on to further calls: request
/// id, response mode, calling application, and callbacks.
pub(crate) fn is_hop_by_hop(name: &str) -> bool {
    matches!(name, "id" | "return" | "remote.application" | "callback.service.instid")
        || name.starts_with("sys_callback_arg-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_attachments_exclude_those_of_the_protocol() {
        let all = Attachments::from_iter([("path", "p"), ("trace", "t"), ("token", "s3cret"), ("_TO", "5")]);
        assert_eq!(user_attachments(&all), Attachments::from_iter([("trace", "t")]));
    }
}
