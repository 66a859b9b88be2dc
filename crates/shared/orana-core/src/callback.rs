//! Callback arguments: objects of the caller that the service can call.

use std::fmt;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, Weak};

use crate::invoker::Invoker;

/// A callback object: a Java interface and the invoker that performs its methods. Clones share their
/// identity.
///
/// The service can call it while a clone exists and the connection on which it was passed is open. After a
/// reconnect the caller has to pass it again.
#[derive(Clone)]
pub struct CallbackListener(Arc<CallbackTarget>);

/// A weak reference to a [`CallbackListener`].
#[derive(Clone)]
pub struct WeakCallbackListener(Weak<CallbackTarget>);

struct CallbackTarget {
    id: i32,
    interface: Box<str>,
    invoker: Arc<dyn Invoker>,
}

/// A callback argument of a call. The argument itself is encoded as null.
#[derive(Clone, Debug)]
pub struct CallbackArgument {
    /// The index of the argument.
    pub index: usize,
    /// The callback object.
    pub listener: CallbackListener,
    /// `true` if the service may use the callback from now on (`subscribe.1.callback=true`), `false` if this
    /// call ends its use (`unsubscribe.1.callback=false`).
    pub register: bool,
}

impl CallbackListener {
    /// Creates a callback object of a Java interface.
    pub fn new(interface: &str, invoker: Arc<dyn Invoker>) -> CallbackListener {
        static NEXT: AtomicI32 = AtomicI32::new(1);
        CallbackListener(Arc::new(CallbackTarget {
            id: NEXT.fetch_add(1, Ordering::Relaxed),
            interface: interface.into(),
            invoker,
        }))
    }

    /// The id sent to the service, unique in this process.
    pub fn id(&self) -> i32 {
        self.0.id
    }

    /// The Java interface.
    pub fn interface(&self) -> &str {
        &self.0.interface
    }

    /// The invoker that performs the calls.
    pub fn invoker(&self) -> &Arc<dyn Invoker> {
        &self.0.invoker
    }

    /// Creates a weak reference.
    pub fn downgrade(&self) -> WeakCallbackListener {
        WeakCallbackListener(Arc::downgrade(&self.0))
    }

    /// Creates the argument at `index` that registers this callback with the service.
    pub fn register_as(&self, index: usize) -> CallbackArgument {
        CallbackArgument {
            index,
            listener: self.clone(),
            register: true,
        }
    }

    /// Creates the argument at `index` that unregisters this callback from the service.
    pub fn unregister_as(&self, index: usize) -> CallbackArgument {
        CallbackArgument {
            index,
            listener: self.clone(),
            register: false,
        }
    }
}

impl WeakCallbackListener {
    /// The callback object, if a clone still exists.
    pub fn upgrade(&self) -> Option<CallbackListener> {
        self.0.upgrade().map(CallbackListener)
    }

    /// Whether a clone still exists.
    pub fn is_alive(&self) -> bool {
        self.0.strong_count() > 0
    }
}

impl fmt::Debug for CallbackListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CallbackListener({} {})", self.0.interface, self.0.id)
    }
}

impl fmt::Debug for WeakCallbackListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.upgrade() {
            Some(listener) => listener.fmt(f),
            None => f.write_str("CallbackListener(dropped)"),
        }
    }
}
