//! A call that a mock has received.

use std::fmt;

use orana_core::{Attachments, EncodedArguments};
use orana_rpc::{decode_arguments, json_text};
use orana_wire::hessian::{FromHessian, Value};

/// The longest argument that a message shows, in bytes.
const MAX_ARGUMENT_TEXT: usize = 200;

/// A call that a [`MockService`](super::MockService) has received. It prints as `count("tea")`.
#[derive(Clone)]
pub struct MockCall {
    pub(super) method: String,
    pub(super) arguments: EncodedArguments,
    pub(super) attachments: Attachments,
}

impl MockCall {
    /// The Java name of the method, such as `sayHello`.
    pub fn method(&self) -> &str {
        &self.method
    }

    /// The argument at `index`, counted from 0. [`Value`] fits each argument.
    ///
    /// # Panics
    /// If the call has no such argument, or the argument is no `T`.
    #[track_caller]
    pub fn argument<T: FromHessian>(&self, index: usize) -> T {
        let mut arguments = decode_arguments(&self.arguments, None);
        // An argument can refer to the classes and objects of those before it.
        let skipped = (0..index).try_for_each(|_| arguments.next::<Value>().map(drop));
        match skipped.and_then(|()| arguments.next()) {
            Ok(argument) => argument,
            Err(error) => panic!("cannot read the argument at index {index} of `{self}`: {error}"),
        }
    }

    /// The attachment with this name, also one of the protocol such as `dubbo.tag` or `remote.application`.
    pub fn attachment(&self, name: &str) -> Option<&str> {
        self.attachments.get(name)
    }
}

impl fmt::Display for MockCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut arguments = decode_arguments(&self.arguments, None);
        let mut texts = Vec::new();
        for _ in 0..self.arguments.count() {
            let Ok(value) = arguments.next::<Value>() else {
                texts.push("…".to_owned());
                break;
            };
            texts.push(json_text(&value, MAX_ARGUMENT_TEXT).unwrap_or_else(|_| "…".to_owned()));
        }
        write!(f, "{}({})", self.method, texts.join(", "))
    }
}

impl fmt::Debug for MockCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self} with {:?}", self.attachments)
    }
}
