//! The corpus service in Rust.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, PoisonError};
use std::time::Duration as Time;

use orana::hessian::java::{
    BigDecimal, BigInteger, Date, Duration, Exception, Instant, JavaArray, LocalDate, LocalDateTime, LocalTime,
    ZonedDateTime,
};
use orana::{Context, Error, ErrorCode, Result, Value};

use super::beans::{AnyBase, Colour, Item, Refused};
use super::canonical::{self, CanonicalText, ToCanonical};
use super::contract::Corpus;

/// Implements the contract.
#[derive(Debug, Default)]
pub struct CorpusProvider {
    notices: Mutex<HashMap<String, i32>>,
}

/// A Java set that was received as a list.
struct SortedSlice<'a>(&'a [Value]);

impl ToCanonical for SortedSlice<'_> {
    fn write_canonical(&self, text: &mut CanonicalText) {
        let mut texts: Vec<String> = self.0.iter().map(canonical::text_of).collect();
        texts.sort();
        text.put(&format!("set{{{}}}", texts.join(", ")));
    }
}

fn rejected(message: String, code: i32) -> Error {
    orana::exception::throw(&Refused {
        exception: Exception::new(message),
        code,
    })
}

async fn pause(millis: i32) {
    tokio::time::sleep(Time::from_millis(u64::try_from(millis).unwrap_or(0))).await;
}

/// Methods that return their argument.
macro_rules! echo {
    ($($name:ident: $kind:ty;)*) => {
        $(async fn $name(&self, x: $kind) -> Result<$kind> {
            Ok(x)
        })*
    };
}

impl Corpus for CorpusProvider {
    echo! {
        echo_boolean: bool;
        echo_byte: i8;
        echo_char: char;
        echo_short: i16;
        echo_int: i32;
        echo_long: i64;
        echo_float: f32;
        echo_double: f64;
        echo_boxed_boolean: Option<bool>;
        echo_boxed_byte: Option<i8>;
        echo_boxed_char: Option<char>;
        echo_boxed_short: Option<i16>;
        echo_boxed_int: Option<i32>;
        echo_boxed_long: Option<i64>;
        echo_boxed_float: Option<f32>;
        echo_boxed_double: Option<f64>;
        echo_string: Option<String>;
        echo_bytes: Option<Vec<u8>>;
        echo_date: Option<Date>;
        echo_big_decimal: Option<BigDecimal>;
        echo_big_integer: Option<BigInteger>;
        echo_colour: Option<Colour>;
        echo_local_date: Option<LocalDate>;
        echo_local_time: Option<LocalTime>;
        echo_local_date_time: Option<LocalDateTime>;
        echo_instant: Option<Instant>;
        echo_duration: Option<Duration>;
        echo_zoned_date_time: Option<ZonedDateTime>;
        echo_booleans: Option<JavaArray<bool>>;
        echo_chars: Option<String>;
        echo_shorts: Option<JavaArray<i16>>;
        echo_ints: Option<JavaArray<i32>>;
        echo_longs: Option<JavaArray<i64>>;
        echo_floats: Option<JavaArray<f32>>;
        echo_doubles: Option<JavaArray<f64>>;
        echo_strings: Option<JavaArray<Option<String>>>;
        echo_objects: Option<JavaArray<Value>>;
        echo_items: Option<JavaArray<Option<Item>>>;
        echo_matrix: Option<JavaArray<JavaArray<i32>>>;
        echo_list: Option<Vec<Value>>;
        echo_set: Option<Vec<Value>>;
        echo_map: Value;
        echo_item_list: Option<Vec<Option<Item>>>;
        echo_item_map: Option<BTreeMap<i32, Option<Item>>>;
        echo_item: Option<Item>;
        echo_base: Option<AnyBase>;
        echo_node: Value;
        echo_object: Value;
    }

    async fn describe(&self, x: Value) -> Result<String> {
        Ok(canonical::text_of(&x))
    }

    async fn describe_scalars(
        &self,
        a: bool,
        b: i8,
        c: char,
        d: i16,
        e: i32,
        f: i64,
        g: f32,
        h: f64,
    ) -> Result<String> {
        Ok(canonical::texts_of(&[&a, &b, &c, &d, &e, &f, &g, &h]))
    }

    async fn describe_boxed(
        &self,
        a: Option<bool>,
        b: Option<i8>,
        c: Option<char>,
        d: Option<i16>,
        e: Option<i32>,
        f: Option<i64>,
        g: Option<f32>,
        h: Option<f64>,
    ) -> Result<String> {
        Ok(canonical::texts_of(&[&a, &b, &c, &d, &e, &f, &g, &h]))
    }

    async fn describe_arrays(
        &self,
        a: JavaArray<i32>,
        b: JavaArray<i64>,
        c: JavaArray<f64>,
        d: JavaArray<Option<String>>,
        e: JavaArray<Value>,
        f: JavaArray<Option<Item>>,
    ) -> Result<String> {
        Ok(canonical::texts_of(&[&a, &b, &c, &d, &e, &f]))
    }

    async fn describe_collections(&self, a: Vec<Value>, b: Vec<Value>, c: Value) -> Result<String> {
        Ok(canonical::texts_of(&[&a, &SortedSlice(&b), &c]))
    }

    async fn describe_item(&self, x: Option<Item>) -> Result<String> {
        Ok(canonical::text_of(&x))
    }

    async fn same_string(&self, x: String) -> Result<String> {
        Ok(format!("String {}", canonical::text_of(&x)))
    }

    async fn same_int(&self, x: i32) -> Result<String> {
        Ok(format!("int {x}"))
    }

    async fn same_integer(&self, x: Option<i32>) -> Result<String> {
        Ok(format!("Integer {}", canonical::text_of(&x)))
    }

    async fn same_string_int(&self, x: String, y: i32) -> Result<String> {
        Ok(format!("String,int {}", canonical::texts_of(&[&x, &y])))
    }

    async fn same_list(&self, x: Vec<Value>) -> Result<String> {
        Ok(format!("List {}", canonical::text_of(&x)))
    }

    async fn nothing(&self) -> Result<()> {
        Ok(())
    }

    async fn declared(&self, message: String, code: i32) -> Result<String> {
        Err(rejected(message, code))
    }

    async fn undeclared(&self, kind: String, message: String) -> Result<String> {
        match &*kind {
            "runtime" => Err(Error::java_exception("java.lang.RuntimeException", message)),
            "state" => Err(Error::java_exception("java.lang.IllegalStateException", message)),
            // A Rust error without a Java class.
            "foreign" => Err(Error::new(ErrorCode::Business, message)),
            _ => Ok(format!("unknown kind {kind}")),
        }
    }

    async fn later(&self, x: String, millis: i32) -> Result<String> {
        pause(millis).await;
        Ok(x)
    }

    async fn later_refused(&self, message: String, code: i32) -> Result<String> {
        pause(10).await;
        Err(rejected(message, code))
    }

    async fn slow(&self, millis: i32) -> Result<i32> {
        pause(millis).await;
        Ok(millis)
    }

    async fn attachments(&self, prefix: String) -> Result<BTreeMap<String, String>> {
        let mut found = BTreeMap::new();
        if let Some(context) = Context::current() {
            for (name, text) in context.attachments().iter() {
                if name.starts_with(&*prefix) {
                    found.insert(name.to_string(), text.to_string());
                    context.set_response_attachment(format!("back.{name}"), text);
                }
            }
            context.set_response_attachment("back.count", found.len().to_string());
        }
        Ok(found)
    }

    async fn notice(&self, x: String) -> Result<()> {
        *self
            .notices
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(x)
            .or_default() += 1;
        Ok(())
    }

    async fn noticed(&self, x: String) -> Result<i32> {
        let notices = self.notices.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(notices.get(&x).copied().unwrap_or(0))
    }
}
