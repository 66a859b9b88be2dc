//! `org.example.peer.Errands`: a Java interface with objects, overloads, exceptions and attachments.

use std::collections::HashMap;
use std::time::Duration;

use orana::hessian::java::Exception;
use orana::{Context, Error, Hessian, Result};

/// Each Java reference can be `null`.
#[derive(Hessian)]
#[hessian(class = "org.example.peer.Parcel")]
pub(crate) struct Parcel {
    name: Option<String>,
    #[hessian(default)]
    weight: i32,
    #[hessian(default)]
    id: i64,
    #[hessian(default)]
    price: f64,
    #[hessian(default)]
    urgent: bool,
    color: Option<Color>,
    seal: Option<Vec<u8>>,
    stops: Option<Vec<Option<String>>>,
    counts: Option<HashMap<String, Option<i32>>>,
    inner: Option<Box<Parcel>>,
}

#[derive(Hessian)]
#[hessian(class = "org.example.peer.Color", rename_all = "SCREAMING_SNAKE_CASE")]
enum Color {
    Red,
    Green,
    Blue,
}

#[derive(Hessian)]
#[hessian(class = "org.example.peer.PeerException")]
struct PeerException {
    #[hessian(flatten)]
    exception: Exception,
    code: i32,
}

#[orana::service(interface = "org.example.peer.Errands")]
pub(crate) trait Errands {
    async fn echo(&self, parcel: Option<Parcel>) -> Result<Option<Parcel>>;
    async fn sort(&self, parcels: Vec<Parcel>) -> Result<Vec<Parcel>>;
    #[method(name = "kind")]
    async fn kind_of_int(&self, value: i32) -> Result<String>;
    #[method(name = "kind")]
    async fn kind_of_long(&self, value: i64) -> Result<String>;
    #[method(name = "kind")]
    async fn kind_of_text(&self, value: Option<String>) -> Result<String>;
    #[method(name = "kind")]
    async fn kind_of_pair(&self, first: Option<String>, second: i32) -> Result<String>;
    #[method(name = "kind")]
    async fn kind_of_parcel(&self, value: Option<Parcel>) -> Result<String>;
    async fn refuse(&self, message: String, code: i32) -> Result<String>;
    async fn fail(&self, message: String) -> Result<String>;
    async fn pause(&self, millis: i32) -> Result<i32>;
    async fn heard(&self, prefix: String) -> Result<HashMap<String, String>>;
    async fn nothing(&self, value: Option<String>) -> Result<()>;
    async fn letters(&self, count: i32) -> Result<String>;
}

pub(crate) struct ErrandServer;

impl Errands for ErrandServer {
    async fn echo(&self, parcel: Option<Parcel>) -> Result<Option<Parcel>> {
        Ok(parcel)
    }

    async fn sort(&self, mut parcels: Vec<Parcel>) -> Result<Vec<Parcel>> {
        parcels.sort_by_key(|parcel| parcel.weight);
        Ok(parcels)
    }

    async fn kind_of_int(&self, _: i32) -> Result<String> {
        Ok("int".into())
    }

    async fn kind_of_long(&self, _: i64) -> Result<String> {
        Ok("long".into())
    }

    async fn kind_of_text(&self, _: Option<String>) -> Result<String> {
        Ok("String".into())
    }

    async fn kind_of_pair(&self, _: Option<String>, _: i32) -> Result<String> {
        Ok("String,int".into())
    }

    async fn kind_of_parcel(&self, _: Option<Parcel>) -> Result<String> {
        Ok("Parcel".into())
    }

    async fn refuse(&self, message: String, code: i32) -> Result<String> {
        let exception = Exception::new(message);
        Err(orana::exception::throw(&PeerException { exception, code }))
    }

    async fn fail(&self, message: String) -> Result<String> {
        Err(Error::java_exception("java.lang.IllegalStateException", message))
    }

    async fn pause(&self, millis: i32) -> Result<i32> {
        tokio::time::sleep(Duration::from_millis(millis.try_into().unwrap_or(0))).await;
        Ok(millis)
    }

    async fn heard(&self, prefix: String) -> Result<HashMap<String, String>> {
        let mut heard = HashMap::new();
        if let Some(context) = Context::current() {
            let attachments = context
                .attachments()
                .iter()
                .filter(|(name, _)| name.starts_with(&prefix));
            heard.extend(attachments.map(|(name, text)| (name.to_owned(), text.to_owned())));
            context.set_response_attachment("peer-reply", heard.len().to_string());
        }
        Ok(heard)
    }

    async fn nothing(&self, _: Option<String>) -> Result<()> {
        Ok(())
    }

    async fn letters(&self, count: i32) -> Result<String> {
        Ok("x".repeat(count.try_into().unwrap_or(0)))
    }
}
