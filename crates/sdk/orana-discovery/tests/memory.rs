//! The memory usage of 100,000 providers, measured with a counting allocator.

use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::Arc;
use std::sync::atomic::{AtomicIsize, Ordering};

use orana_core::{BoxFuture, Category, ServiceUrl};
use orana_discovery::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver, SnapshotSender};
use orana_discovery::{Registry, RegistryError, ServiceQuery, ServiceSnapshot};
use parking_lot::Mutex;
use tokio::sync::watch;

const INTERFACES: usize = 1000;
const ADDRESSES: usize = 100;

#[allow(unsafe_code, reason = "a global allocator requires unsafe code")]
mod counting {
    use super::*;

    pub(super) static HELD: AtomicIsize = AtomicIsize::new(0);

    pub(super) struct Counting;

    // SAFETY: every call is forwarded unchanged to the allocator of the system.
    unsafe impl GlobalAlloc for Counting {
        unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
            HELD.fetch_add(layout.size() as isize, Ordering::Relaxed);
            unsafe { System.alloc(layout) }
        }

        unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
            HELD.fetch_sub(layout.size() as isize, Ordering::Relaxed);
            unsafe { System.dealloc(pointer, layout) }
        }
    }
}

#[global_allocator]
static ALLOCATOR: counting::Counting = counting::Counting;

/// A registry that returns the same 100 providers for every interface and stores nothing.
struct Fleet {
    status: watch::Sender<ConnectionStatus>,
    senders: Mutex<Vec<SnapshotSender>>,
}

impl RegistryBackend for Fleet {
    fn register<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { Ok(()) })
    }

    fn unregister<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { Ok(()) })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = SnapshotReceiver::channel();
            sender.send(snapshot(query));
            self.senders.lock().push(sender);
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async { Ok(vec![snapshot(query)]) })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status.subscribe()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

fn snapshot(query: &ServiceQuery) -> ServiceSnapshot {
    let urls: Vec<_> = (0..ADDRESSES)
        .map(|address| provider(query.interface(), address))
        .collect();
    ServiceSnapshot::new(Arc::clone(query.interface())).with(Category::Providers, urls)
}

/// About 1 KB, like the URL of an interface with 60 methods in Dubbo 3.3.
fn provider(interface: &str, address: usize) -> ServiceUrl {
    let methods: Vec<_> = (0..60).map(|method| format!("methodNumber{method:02}")).collect();
    let text = format!(
        "dubbo://10.0.{}.{}:20880/{interface}?application=demo-provider&deprecated=false&dubbo=2.0.2&dynamic=true&generic=false\
         &interface={interface}&methods={}&prefer.serialization=hessian2,fastjson2&release=3.3.6&service-name-mapping=true\
         &side=provider&timestamp={}",
        address / 250,
        address % 250,
        methods.join(","),
        1_764_500_000_000 + address
    );
    assert!(text.len() >= 1050, "{}", text.len());
    ServiceUrl::parse(&text).expect("a url")
}

#[tokio::test]
async fn a_provider_costs_no_more_than_three_hundred_bytes() {
    let url = ServiceUrl::parse("fleet://h:1").unwrap();
    let registry = Registry::builder(&url)
        .backend("fleet", |_| {
            Ok(Arc::new(Fleet {
                status: watch::Sender::new(ConnectionStatus::Connected { epoch: 1 }),
                senders: Mutex::default(),
            }))
        })
        .build()
        .unwrap();
    let before = counting::HELD.load(Ordering::Relaxed);
    let mut subscriptions = Vec::with_capacity(INTERFACES);
    for interface in 0..INTERFACES {
        let consumer = ServiceUrl::parse(&format!(
            "consumer://10.0.0.9/org.example.service.Service{interface:04}?side=consumer"
        ));
        subscriptions.push(registry.subscribe(&consumer.unwrap()).await.unwrap());
    }
    let held = counting::HELD.load(Ordering::Relaxed) - before;
    let urls: usize = subscriptions
        .iter()
        .map(|subscription| subscription.current().urls().count())
        .sum();
    assert_eq!(urls, INTERFACES * ADDRESSES);
    let each = held as usize / urls;
    println!("{urls} providers, {held} bytes held, {each} for each");
    assert!(each <= 300, "{each} bytes for each provider");
}
