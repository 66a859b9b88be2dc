//! Explains a rejection of a Java provider that does not name its cause.

use std::borrow::Borrow;

use orana_core::RpcError;

/// Dubbo 3.3 answers this for an unknown method, for other parameter types, and for an argument that it cannot read.
const UNDECODED: &str = "rejected with BAD_REQUEST: Fail to decode request";

/// Adds the signature that was called to Java's rejection of a request. Other errors stay as they are.
pub(crate) fn explain_undecoded(error: RpcError, method: &str, types: &[impl Borrow<str>]) -> RpcError {
    if !error.message().contains(UNDECODED) {
        return error;
    }
    error.append_message(format_args!(
        "check that the Java interface has the method `{method}({})`; if it has, the log of the provider says why \
         it cannot read the arguments",
        types.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use orana_core::RpcErrorCode;

    use super::*;

    #[test]
    fn a_request_that_java_cannot_decode_names_the_called_signature() {
        let explained = |message: &str| {
            let error = RpcError::new(RpcErrorCode::Network, message);
            explain_undecoded(error, "find", &["int", "java.lang.String"]).to_string()
        };
        let of_java = "rejected with BAD_REQUEST: Fail to decode request due to: RpcInvocation [methodName=find]";
        assert!(explained(of_java).contains("has the method `find(int, java.lang.String)`"));
        assert_eq!(explained("connection lost"), "connection lost [network]");
    }
}
