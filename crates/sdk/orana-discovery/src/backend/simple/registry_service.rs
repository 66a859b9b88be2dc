//! Calls of Dubbo's `RegistryService` as invocations, and the URL lists in its responses and callbacks.
//!
//! It does not send anything.

use std::sync::Arc;

use orana_core::{CallbackArgument, Invocation, RpcError, ServiceKey, ServiceMethod, ServiceUrl};
use orana_rpc::encode_arguments;
use orana_wire::dubbo::JavaPackage;
use orana_wire::dubbo::url::{DecodedUrlList, UrlObject};
use orana_wire::hessian::{DecodeError, Decoder, FromHessian, HessianKind, Value};

use crate::snapshot::SkippedEntries;

/// Index of the listener among the arguments of `subscribe` and `unsubscribe`.
pub(super) const LISTENER_ARGUMENT: usize = 1;

/// The URLs of a list, and how many of its entries were invalid.
#[derive(Debug, Default)]
pub(super) struct DecodedUrls {
    pub(super) urls: Vec<ServiceUrl>,
    pub(super) skipped: SkippedEntries,
}

/// Creates the invocation of a method whose arguments are `url` and, if there is one, `listener`.
pub(super) fn invocation(
    package: JavaPackage,
    method: &str,
    url: &ServiceUrl,
    listener: Option<CallbackArgument>,
) -> Result<Invocation, RpcError> {
    let descriptor = |class: &str| format!("L{};", class.replace('.', "/"));
    let mut descriptors = descriptor(package.url_class());
    if listener.is_some() {
        descriptors += &descriptor(package.notify_listener());
    }
    let arguments = encode_arguments(|arguments| {
        arguments.push(&UrlObject { url, package })?;
        // The callback replaces this argument.
        listener.iter().try_for_each(|_| arguments.push(&Value::Null))
    })?;
    let service = ServiceKey::new(package.registry_service(), None, None);
    let mut call = Invocation::new(Arc::new(ServiceMethod::new(service, method, &descriptors)), arguments);
    call.callbacks.extend(listener);
    Ok(call)
}

/// Does not accept a single URL, because a response that is not a list says nothing about the other URLs.
impl FromHessian for DecodedUrls {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<DecodedUrls, DecodeError> {
        let found = input.peek()?;
        if !matches!(found, HessianKind::List | HessianKind::Null) {
            let wanted = "a list of urls";
            return Err(DecodeError::Unexpected { wanted, found });
        }
        let list = DecodedUrlList::from_hessian(input)?;
        let first = list.first_skipped;
        Ok(DecodedUrls {
            urls: list.urls,
            skipped: SkippedEntries {
                count: list.skipped,
                first: first.map(|(index, error)| format!("entry {} of the list: {error}", index + 1).into()),
                is_being_read: false,
            },
        })
    }
}
