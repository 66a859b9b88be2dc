//! The fragments of code on the pages about providers and consumers, with what the pages say about them.

use std::time::{Duration, Instant};

use orana::call::with_response_context;
use orana::config::SetupErrorKind;
use orana::{
    Application, Client, Context, Error, ErrorCode, Export, LoadBalancer, Protocol, Provider, RegisterMode, Result,
};
use orana_tests::tier;

#[orana::service(interface = "com.example.api.Greeter")]
pub(super) trait Greeter {
    async fn say_hello(&self, name: String) -> Result<String>;
}

/// Some names are orders.
pub(super) struct Reception;

impl Greeter for Reception {
    async fn say_hello(&self, name: String) -> Result<String> {
        match name.as_str() {
            "" => Err(Error::java_exception("java.lang.IllegalArgumentException", "no name")),
            "never" => std::future::pending().await,
            _ => Ok(format!("Hello {name}")),
        }
    }
}

struct Concierge;

impl Greeter for Concierge {
    async fn say_hello(&self, name: String) -> Result<String> {
        let mut greeting = "Hello";
        if let Some(context) = Context::current() {
            if context.attachments().get("language") == Some("fr") {
                greeting = "Bonjour";
            }
            context.set_response_attachment("desk", "3");
        }
        Ok(format!("{greeting} {name}"))
    }
}

/// An application with a registry of its own.
pub(super) fn application(name: &str) -> Result<Application> {
    Ok(Application::new("shop").registry(&format!("memory://guide-{name}"))?)
}

/// No call of these tests comes near this limit, unless it never ends.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn provide(app: &Application, service: impl Into<Export>) -> Result<Provider> {
    let export = service.into().timeout(CALL_TIMEOUT);
    Ok(app.provider().listen("127.0.0.1:0").export(export).start().await?)
}

#[tier(basic)]
#[tokio::main]
async fn a_provider_registers_the_advertised_address_and_its_protocol() -> Result<()> {
    let app = application("advertise")?;
    let app = app.register_mode(RegisterMode::Interface);
    let builder = app.provider().listen("0.0.0.0:20880").advertise("10.0.0.5:30880");
    let builder = builder.protocol(Protocol::Triple);

    let service = GreeterService::new(Reception);
    let provider = builder.listen("127.0.0.1:0").export(service).start().await?;
    let url = &provider.urls()[0];
    assert_eq!(url.address(), "10.0.0.5:30880");
    assert_eq!(url.protocol(), Some("tri"));
    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn a_consumer_needs_the_group_and_version_of_the_provider() -> Result<()> {
    let app = application("group")?;
    let service = GreeterService::new(Reception);
    let export = Export::new(service).group("east").version("2.0.0").retries(0);
    let _provider = provide(&app, export).await?;

    let builder = app.consumer().refer::<GreeterClient>();
    let greeter = builder.group("east").version("2.0.0").await?;
    assert_eq!(greeter.say_hello("Ada".into()).await?, "Hello Ada");

    let plain = app.consumer().refer::<GreeterClient>().check_wait(Duration::ZERO);
    assert_eq!(plain.await.unwrap_err().kind(), SetupErrorKind::NoProvider);
    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn attachments_travel_in_both_directions() -> Result<()> {
    let app = application("attachments")?;
    let _provider = provide(&app, GreeterService::new(Concierge)).await?;
    let greeter = app.consumer().refer::<GreeterClient>().await?;

    let french = greeter.with(|calls| calls.attachment("language", "fr"));
    let (greeting, response) = with_response_context(french.say_hello("Ada".into())).await;
    assert_eq!(greeting?, "Bonjour Ada");
    assert_eq!(response.attachments.get("desk"), Some("3"));
    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn a_call_ends_with_its_timeout_or_deadline() -> Result<()> {
    let app = application("timeouts")?;
    let _provider = provide(&app, GreeterService::new(Reception)).await?;
    let greeter = app
        .consumer()
        .refer::<GreeterClient>()
        .timeout(Duration::from_millis(300))
        .retries(1)
        .load_balance(LoadBalancer::RoundRobin)
        .await?;
    assert_eq!(describe(&greeter, "never").await, "too slow");

    let deadline = Instant::now() + Duration::from_millis(50);
    let hurried = greeter.with(|calls| calls.deadline(deadline));
    assert_eq!(describe(&hurried, "never").await, "too slow");
    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn a_consumer_without_check_starts_before_its_provider() -> Result<()> {
    let app = application("check")?;
    let greeter = app.consumer().refer::<GreeterClient>().check(false).await?;
    assert_eq!(describe(&greeter, "Ada").await, "no provider");
    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn a_direct_consumer_gets_the_exception_of_the_provider() -> Result<()> {
    let provider = provide(&application("direct")?, GreeterService::new(Reception)).await?;
    let address = provider.address().to_string();
    let app = Application::new("shop");
    let greeter = app.consumer().refer::<GreeterClient>().direct(&address).await?;
    let greeter = greeter.with(|calls| calls.timeout(CALL_TIMEOUT));
    assert_eq!(
        describe(&greeter, "").await,
        "the service threw java.lang.IllegalArgumentException"
    );
    Ok(())
}

#[tier(basic)]
#[tokio::main]
#[allow(dead_code, reason = "nothing provides the mistaken declaration")]
async fn an_unknown_method_and_a_wrong_result_have_the_codes_of_the_page() -> Result<()> {
    #[orana::service(interface = "com.example.api.Greeter")]
    trait Mistaken {
        async fn say_hello(&self, name: String) -> Result<i32>;
    }

    let app = application("codes")?;
    let _provider = provide(&app, GreeterService::new(Reception)).await?;
    let mistaken = app.consumer().refer::<MistakenClient>().await?;
    let error = mistaken.say_hello("Ada".into()).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Serialization, "{error}");
    let error = mistaken.reference().call("wave", &[], &[]).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Network, "{error}");
    assert!(error.message().contains("no method wave"), "{error}");
    Ok(())
}

async fn describe(greeter: &GreeterClient, name: &str) -> String {
    let error = match greeter.say_hello(name.into()).await {
        Ok(greeting) => return greeting,
        Err(error) => error,
    };
    if let Some(exception) = error.exception() {
        return format!("the service threw {}", exception.class);
    }
    match error.code() {
        ErrorCode::Timeout | ErrorCode::TimeoutTerminate => "too slow".into(),
        ErrorCode::NoProvider => "no provider".into(),
        _ => error.to_string(),
    }
}

#[tier(basic)]
fn a_bean_has_the_fields_of_its_parent_and_defaults_for_null() -> anyhow::Result<()> {
    use orana::hessian::{from_value, to_value};
    use orana::{Hessian, Value};

    #[derive(Hessian)]
    #[hessian(rename_all = "camelCase")]
    struct Entity {
        created_by: Option<String>,
    }

    #[derive(Hessian)]
    #[hessian(class = "com.example.api.Customer", rename_all = "camelCase")]
    struct Customer {
        #[hessian(flatten)]
        entity: Entity,
        #[hessian(rename = "homeURL")]
        home_url: String,
        #[hessian(default)]
        phones: Vec<String>,
    }

    #[derive(Hessian)]
    #[hessian(class = "com.example.api.Tier", rename_all = "SCREAMING_SNAKE_CASE")]
    enum Tier {
        Gold,
        #[hessian(other)]
        Unknown(String),
    }

    let fields = [
        ("createdBy", "ada".into()),
        ("homeURL", "here".into()),
        ("phones", Value::Null),
        ("unknown", 7.into()),
    ];
    let customer: Customer = from_value(&Value::object("com.example.api.Customer", fields))?;
    assert_eq!(to_value(&customer)?.get("createdBy"), Some(&"ada".into()));
    assert_eq!((customer.home_url.as_str(), customer.phones.len()), ("here", 0));
    let without_url = Value::object("com.example.api.Customer", [("homeURL", Value::Null)]);
    assert!(from_value::<Customer>(&without_url).is_err_and(|error| error.to_string().contains("homeURL")));
    let tier: Tier = from_value(&Value::enumerated("com.example.api.Tier", "IRON"))?;
    assert!(matches!(tier, Tier::Unknown(name) if name == "IRON"));
    Ok(())
}

#[tier(basic)]
#[allow(dead_code, reason = "the test reads only the definition of the service")]
fn attributes_name_other_declared_types() {
    #[orana::service(interface = "com.example.api.Tags")]
    trait Tags {
        #[method(returns = "java.util.Collection")]
        async fn similar(&self, #[java("java.util.Collection")] tags: Vec<String>) -> Result<Vec<String>>;
    }

    let method = &TagsClient::definition().methods[0];
    assert_eq!(method.parameters, ["java.util.Collection"]);
    assert_eq!(method.returns, "java.util.Collection");
}
