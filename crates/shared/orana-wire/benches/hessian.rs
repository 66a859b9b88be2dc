//! The time to encode and decode values in Hessian 2: `cargo bench -p orana-wire --bench hessian`.

use std::hint::black_box;

use bytes::BytesMut;
use divan::Bencher;
use divan::counter::BytesCount;
use orana_macros::Hessian;
use orana_wire::hessian::{Encoder, FromHessian, ToHessian, Value, from_bytes, to_bytes};

/// An object as services exchange them, with fields, lists and nested objects.
#[derive(Debug, PartialEq, Hessian)]
#[hessian(class = "org.example.shop.Order")]
struct Order {
    id: i64,
    customer: String,
    paid: bool,
    coupon: Option<String>,
    tags: Vec<String>,
    lines: Vec<OrderLine>,
}

#[derive(Debug, PartialEq, Hessian)]
#[hessian(class = "org.example.shop.OrderLine")]
struct OrderLine {
    product: String,
    title: String,
    quantity: i32,
    price: f64,
}

/// A type with a typical value.
trait ExampleValue: ToHessian + FromHessian + PartialEq {
    fn example() -> Self;
}

impl ExampleValue for String {
    fn example() -> String {
        "x".repeat(100)
    }
}

impl ExampleValue for Order {
    fn example() -> Order {
        let line = |number: i32| OrderLine {
            product: format!("SKU-{number:06}"),
            title: format!("Stainless steel kettle, 1.7 l, model {number}"),
            quantity: number + 1,
            price: 19.99 + f64::from(number),
        };
        Order {
            id: 9_007_199_254,
            customer: "customer-0000-4711-8123".to_owned(),
            paid: true,
            coupon: None,
            tags: vec!["gift".to_owned(), "express".to_owned()],
            lines: (0..12).map(line).collect(),
        }
    }
}

/// The order without its Rust type, as generic calls see it.
impl ExampleValue for Value {
    fn example() -> Value {
        let bytes = to_bytes(&Order::example()).expect("an order can be encoded");
        from_bytes(&bytes).expect("an order is a value")
    }
}

fn main() {
    divan::main();
}

#[divan::bench(types = [String, Order, Value])]
fn encode<T: ExampleValue>(bencher: Bencher<'_, '_>) {
    let value = T::example();
    let length = to_bytes(&value).expect("the example can be encoded").len();
    let mut output = BytesMut::with_capacity(length);
    bencher.counter(BytesCount::new(length)).bench_local(|| {
        output.clear();
        black_box(&value).to_hessian(&mut Encoder::new(black_box(&mut output)))
    });
}

#[divan::bench(types = [String, Order, Value])]
fn decode<T: ExampleValue>(bencher: Bencher<'_, '_>) {
    let value = T::example();
    let bytes = to_bytes(&value).expect("the example can be encoded");
    let decoded: T = from_bytes(&bytes).expect("the example can be decoded");
    assert!(decoded == value, "decoding returns another value");
    bencher
        .counter(BytesCount::new(bytes.len()))
        .bench_local(|| from_bytes::<T>(black_box(&bytes)));
}
