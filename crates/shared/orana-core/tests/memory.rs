//! Memory use of URLs, measured with a counting allocator.
#![allow(unsafe_code, reason = "required to implement an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};

/// Forwards to the system allocator and counts the memory held by this thread, including allocator overhead.
struct Counting;

thread_local! {
    static HELD: Cell<isize> = const { Cell::new(0) };
    static BLOCKS: Cell<usize> = const { Cell::new(0) };
}

// SAFETY: every call is the system allocator's, unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        HELD.set(HELD.get() + cost(layout));
        BLOCKS.set(BLOCKS.get() + 1);
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        HELD.set(HELD.get() - cost(layout));
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(block, layout) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;

/// The size of a block in glibc: eight bytes of overhead, rounded up to a multiple of sixteen.
fn cost(layout: Layout) -> isize {
    ((layout.size() + 8).next_multiple_of(16)).max(32) as isize
}

/// The cost per URL is the same for ten times as many interfaces.
const INTERFACES: usize = 100;
const ADDRESSES: usize = 100;

/// A provider of an interface with 60 methods, as registered by Dubbo 3.3. The node name has about 1,050
/// bytes.
fn service(interface: usize) -> ServiceUrl {
    let methods: Vec<_> = (0..60).map(|method| format!("queryOrder{method:02}")).collect();
    let interface = format!("com.example.shop.orders.OrderService{interface:04}");
    ServiceUrl::builder("dubbo", "10.20.0.0")
        .port(20880)
        .path(&interface)
        .set("application", "order-service")
        .set("deprecated", "false")
        .set("dubbo", "2.0.2")
        .set("dynamic", "true")
        .set("generic", "false")
        .set("interface", &interface)
        .set("methods", methods.join(","))
        .set("prefer.serialization", "hessian2,fastjson2")
        .set("release", "3.3.6")
        .set("service-name-mapping", "true")
        .set("side", "provider")
        .build()
}

/// The node name of one provider of a service.
fn node(service: &ServiceUrl, address: usize) -> String {
    let host = format!("10.20.{}.{}", address / 250, address % 250 + 1);
    let timestamp = 1_796_093_839_018u64 + address as u64;
    service
        .edit()
        .host(&host)
        .set("timestamp", timestamp)
        .build()
        .to_node_name()
}

#[test]
fn providers_in_the_lists_of_a_registry_cost_at_most_200_bytes_each() {
    let length = node(&service(0), 0).len();
    assert!((1_000..1_300).contains(&length), "{length}");
    let pool = UrlPool::new();
    let before = HELD.get();
    // One complete list per interface, as in a registry.
    let lists: Vec<Arc<[ServiceUrl]>> = (0..INTERFACES)
        .map(|interface| {
            let service = service(interface);
            let urls = (0..ADDRESSES).map(|address| pool.from_node_name(&node(&service, address)).unwrap());
            urls.collect::<Vec<_>>().into()
        })
        .collect();
    let each = (HELD.get() - before) as usize / (INTERFACES * ADDRESSES);
    println!("{each} bytes for each of {} URLs", INTERFACES * ADDRESSES);
    assert!(each <= 200, "{each} bytes each");
    assert!(each >= 40, "{each} bytes each is implausibly low");
    assert_eq!(pool.shared_parts_count(), INTERFACES);
    assert_eq!(lists[7][42].to_node_name(), node(&service(7), 42));
}

#[test]
fn a_clone_allocates_nothing_and_a_pooled_url_three_blocks() {
    let name = node(&service(0), 0);
    let pool = UrlPool::new();
    let first = pool.from_node_name(&name).unwrap();
    let blocks = BLOCKS.get();
    let clone = first.clone();
    assert_eq!(BLOCKS.get(), blocks);
    assert_eq!(clone, first);

    let text = first.full_text();
    let blocks = BLOCKS.get();
    let second = pool.parse(&text).unwrap();
    // The parameter list during parsing, the instance text, and the URL itself.
    assert_eq!(BLOCKS.get() - blocks, 3);
    assert_eq!(second, first);

    let blocks = BLOCKS.get();
    let alone = ServiceUrl::parse(&text).unwrap();
    // The same, and the text, the ranges and the struct of the shared parts.
    assert_eq!(BLOCKS.get() - blocks, 6);
    assert_eq!(alone, first);

    let blocks = BLOCKS.get();
    assert_eq!(first.parameter("timestamp"), alone.parameter("timestamp"));
    assert_eq!(first.parameter("absent"), None);
    assert_eq!(first.method_parameter("queryOrder01", "timeout"), None);
    assert!(first == second && first == alone);
    assert_eq!(BLOCKS.get(), blocks, "reading and comparing must not allocate");
}

#[test]
fn a_pool_removes_unused_entries() {
    let pool = UrlPool::new();
    let kept = pool.from_node_name(&node(&service(0), 0)).unwrap();
    for interface in 0..500 {
        pool.from_node_name(&node(&service(interface), 0)).unwrap();
    }
    assert!(
        pool.shared_parts_count() <= 200,
        "{} entries",
        pool.shared_parts_count()
    );
    assert_eq!(pool.from_node_name(&node(&service(0), 0)).unwrap(), kept);
}
