//! A service whose answers a test sets, and that records its calls.

use std::collections::HashMap;
use std::sync::Arc;
use std::{fmt, thread};

use orana_core::{BoxFuture, EncodedArguments, RpcReply};
use orana_rpc::{Context, MethodDefinition, Service, ServiceDefinition};
use parking_lot::Mutex;

use super::mock_answer::{AnswerQueue, MockAnswer};
use super::{AnswerBuilder, MockCall};
use crate::{Client, Error, Export, Result};

/// What the caller of a method without an answer gets.
const UNEXPECTED_CALL: &str = "java.lang.UnsupportedOperationException";

/// Stands in for a service that the tested code calls. The test sets answers only for the methods that it
/// expects, also while the mock is served. `&mock` is what
/// [`TestRegistry::serve`](super::TestRegistry::serve) and [`Export`] take.
///
/// Methods with streams or protobuf messages cannot be mocked; implement the trait for them.
///
/// # Panics
/// A call without an answer throws `java.lang.UnsupportedOperationException`. The tested code may swallow that,
/// so the drop of the mock also fails the test, with a list of these calls.
pub struct MockService {
    definition: ServiceDefinition,
    state: Arc<Mutex<MockState>>,
}

/// What the mock shares with its providers.
#[derive(Default)]
pub(super) struct MockState {
    /// By the Java name of the method.
    pub(super) answers: HashMap<String, AnswerQueue>,
    calls: Vec<MockCall>,
    unexpected: Vec<MockCall>,
}

/// The part of the mock that a provider owns.
struct ExportedMock {
    definition: ServiceDefinition,
    state: Arc<Mutex<MockState>>,
}

impl MockService {
    /// A mock with the interface, group, version and methods of a typed client.
    pub fn of<C: Client>() -> MockService {
        MockService {
            definition: C::definition().clone(),
            state: Arc::default(),
        }
    }

    /// A mock of an interface that has no Rust trait. [`MockService::with_method`] declares its methods.
    pub fn of_interface(interface: &str) -> MockService {
        MockService {
            definition: ServiceDefinition::new(interface.to_owned(), Vec::new()),
            state: Arc::default(),
        }
    }

    /// Declares a method with the Java names of its parameter types, such as `java.lang.String` and `int`.
    #[must_use]
    pub fn with_method(mut self, name: &str, parameters: &[&str]) -> MockService {
        let parameters = parameters.iter().copied().map(str::to_owned);
        let method = MethodDefinition::new(name.to_owned(), parameters, "java.lang.Object");
        self.definition.methods.push(method);
        self
    }

    /// Starts to set the answer of a method and its overloads. It replaces the earlier answer. `method` is the
    /// Java name, which may be spelled as in Rust: `sayHello` or `say_hello`.
    ///
    /// # Panics
    /// If the interface has no such method, or the method has streams or protobuf messages.
    #[track_caller]
    pub fn on(&self, method: &str) -> AnswerBuilder<'_> {
        let interface = &self.definition.interface;
        let methods = &self.definition.methods;
        let letters = |name: &str| name.replace('_', "").to_lowercase();
        let exact = methods.iter().find(|known| known.name == method);
        let found = exact.or_else(|| methods.iter().find(|known| letters(&known.name) == letters(method)));
        let Some(found) = found else {
            let names: Vec<&str> = methods.iter().map(|known| &*known.name).collect();
            panic!(
                "`{interface}` has no method `{method}`; its methods: {}",
                names.join(", ")
            );
        };
        assert!(
            !found.needs_triple(),
            "cannot mock `{interface}.{method}`, which has streams or protobuf messages; implement the trait"
        );
        AnswerBuilder::new(&self.state, &found.name)
    }

    /// All calls so far, in the order of their arrival. Each attempt of a repeated call counts.
    pub fn calls(&self) -> Vec<MockCall> {
        self.state.lock().calls.clone()
    }
}

impl From<&MockService> for Export {
    fn from(mock: &MockService) -> Export {
        Export::new(ExportedMock {
            definition: mock.definition.clone(),
            state: Arc::clone(&mock.state),
        })
    }
}

impl Drop for MockService {
    fn drop(&mut self) {
        let unexpected: Vec<String> = self.state.lock().unexpected.iter().map(MockCall::to_string).collect();
        // A second panic would abort all tests.
        if !unexpected.is_empty() && !thread::panicking() {
            let interface = &self.definition.interface;
            panic!(
                "the mock of `{interface}` had no response for: {}",
                unexpected.join(", ")
            );
        }
    }
}

impl fmt::Debug for MockService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MockService")
            .field("interface", &self.definition.interface)
            .field("calls", &self.calls())
            .finish_non_exhaustive()
    }
}

impl MockState {
    /// Records a call and selects its answer.
    fn receive(&mut self, call: &MockCall) -> Option<MockAnswer> {
        self.calls.push(call.clone());
        let answer = self.answers.get_mut(call.method()).and_then(AnswerQueue::next_answer);
        if answer.is_none() {
            self.unexpected.push(call.clone());
        }
        answer
    }
}

impl ExportedMock {
    async fn answer(&self, index: usize, arguments: &EncodedArguments) -> Result<RpcReply> {
        let Some(method) = self.definition.methods.get(index) else {
            return Err(crate::macros::no_such_method(index));
        };
        let attachments = Context::current().map(|served| served.invocation().attachments.clone());
        let call = MockCall {
            method: method.name.to_string(),
            arguments: arguments.clone(),
            attachments: attachments.unwrap_or_default(),
        };
        let answer = self.state.lock().receive(&call);
        let Some(answer) = answer else {
            let message = format!(
                "the mock has no response for {call}; set one with `on(\"{}\")`",
                method.name
            );
            return Err(Error::java_exception(UNEXPECTED_CALL, message));
        };
        if !answer.delay.is_zero() {
            tokio::time::sleep(answer.delay).await;
        }
        (answer.reply)(&call)
    }
}

impl Service for ExportedMock {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply>> {
        Box::pin(self.answer(method, arguments))
    }
}
