//! Calls with TLS over both protocols, and the errors for wrong certificates. `docs/sdk/tls.md` quotes this file.

use std::path::PathBuf;
use std::time::Duration;

use orana::config::{Layers, SetupErrorKind};
use orana::tls::{ClientTls, ServerTls};
use orana::{Application, Consumer, Context, Protocol, Provider, Result, SetupError};
use orana_tls::{CertificateRequest, create_certificates};
use tempfile::TempDir;

use crate::WAIT_LIMIT;

const PROTOCOLS: [Protocol; 2] = [Protocol::Dubbo, Protocol::Triple];

#[orana::service(interface = "com.example.api.Stock")]
trait Stock {
    /// The name in the certificate of the caller.
    async fn caller(&self) -> Result<String>;
}

struct Warehouse;

impl Stock for Warehouse {
    async fn caller(&self) -> Result<String> {
        let name = Context::current().and_then(|context| context.certificate_name().cloned());
        Ok(name.as_deref().unwrap_or("unknown").to_owned())
    }
}

/// A CA with the server `stock.internal`, also at 127.0.0.1, and the client `shop`.
struct Certificates {
    stock: PathBuf,
    shop: PathBuf,
    _directory: TempDir,
}

impl Certificates {
    fn create() -> anyhow::Result<Certificates> {
        let directory = tempfile::tempdir()?;
        let request = CertificateRequest {
            members: vec!["stock.internal".to_owned()],
            clients: vec!["shop".to_owned()],
            ..CertificateRequest::default()
        };
        let mut created = create_certificates(directory.path(), &request)?;
        Ok(Certificates {
            stock: created.members.remove(0),
            shop: created.clients.remove(0),
            _directory: directory,
        })
    }

    fn server(&self) -> Result<ServerTls, SetupError> {
        ServerTls::load(self.stock.join("certificate.pem"), self.stock.join("key.pem"))
    }

    fn client(&self) -> Result<ClientTls, SetupError> {
        ClientTls::trusting(self.shop.join("ca.pem"))
    }

    fn add_client_certificate(&self, tls: ClientTls) -> Result<ClientTls, SetupError> {
        tls.certificate(self.shop.join("certificate.pem"), self.shop.join("key.pem"))
    }
}

async fn provide(app: &Application, protocol: Protocol, tls: Option<ServerTls>) -> Result<Provider, SetupError> {
    let mut provider = app.provider().listen("127.0.0.1:0").protocol(protocol);
    if let Some(tls) = tls {
        provider = provider.tls(tls);
    }
    provider.export(StockService::new(Warehouse)).start().await
}

fn application(registry: &str, protocol: Protocol, mode: &str) -> Result<Application, SetupError> {
    Application::new("stock").registry(&format!("memory://{registry}-{protocol:?}?register-mode={mode}"))
}

async fn caller(consumer: Consumer) -> Result<String> {
    let reference = consumer.timeout(WAIT_LIMIT).refer::<StockClient>();
    reference.check_wait(WAIT_LIMIT).await?.caller().await
}

/// Calls until the error has the expected text, because the first calls can come before the connection has failed.
async fn assert_fails_with(reference: orana::consumer::ReferenceBuilder<StockClient>, expected: &str) -> Result<()> {
    let stock = reference.check(false).await?;
    let start = std::time::Instant::now();
    loop {
        let error = stock.caller().await.unwrap_err().to_string();
        if error.contains(expected) {
            return Ok(());
        }
        assert!(start.elapsed() < WAIT_LIMIT, "expected `{expected}`: {error}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn a_consumer_checks_the_name_of_the_provider() -> anyhow::Result<()> {
    let Certificates { stock, shop, .. } = &Certificates::create()?;
    let app = Application::new("stock").registry("memory://tls-page")?;
    let (address, service) = ("127.0.0.1:0", StockService::new(Warehouse));

    let tls = ServerTls::load(stock.join("certificate.pem"), stock.join("key.pem"))?;
    let provider = app.provider().listen(address).tls(tls).export(service).start().await?;

    let tls = ClientTls::trusting(shop.join("ca.pem"))?.server_name("stock.internal");
    let client = app.consumer().tls(tls).refer::<StockClient>().await?;

    assert_eq!(client.caller().await?, "unknown");
    assert_eq!(provider.urls()[0].parameter("ssl-enabled"), Some("true"));
    Ok(())
}

#[tokio::test]
async fn calls_and_metadata_use_mutual_tls() -> anyhow::Result<()> {
    let Certificates { stock, shop, .. } = &Certificates::create()?;

    let provider_tls = ServerTls::load(stock.join("certificate.pem"), stock.join("key.pem"))?
        .require_client_certificate(stock.join("ca.pem"))?;

    let consumer_tls = ClientTls::trusting(shop.join("ca.pem"))?
        .certificate(shop.join("certificate.pem"), shop.join("key.pem"))?
        .server_name("stock.internal");

    for protocol in PROTOCOLS {
        for mode in ["interface", "instance"] {
            let app = application(&format!("tls-mutual-{mode}"), protocol, mode)?;
            let provider = provide(&app, protocol, Some(provider_tls.clone())).await?;
            assert_eq!(provider.urls()[0].parameter("metadata-type"), None);
            assert_eq!(caller(app.consumer().tls(consumer_tls.clone())).await?, "shop");
        }
    }
    Ok(())
}

#[tokio::test]
async fn each_wrong_setting_has_an_error_that_names_it() -> anyhow::Result<()> {
    let own = Certificates::create()?;
    let foreign = Certificates::create()?;
    let right = own.add_client_certificate(own.client()?)?;
    for protocol in PROTOCOLS {
        let app = application("tls-errors", protocol, "interface")?;
        let tls = own.server()?.require_client_certificate(own.stock.join("ca.pem"))?;
        let provider = provide(&app, protocol, Some(tls)).await?;
        for (tls, expected) in [
            (foreign.client()?, "no CA that this consumer trusts"),
            (right.clone().server_name("other.internal"), "set the server name"),
            (right.clone().server_name("other.internal"), "stock.internal"),
            (own.client()?, "may require a client certificate"),
            (
                foreign.add_client_certificate(own.client()?)?,
                "may not trust that of this consumer",
            ),
        ] {
            assert_fails_with(app.consumer().tls(tls).refer(), expected).await?;
        }
        assert_fails_with(app.consumer().refer(), "the provider requires TLS").await?;
        let direct = app.consumer().refer().protocol(protocol);
        assert_fails_with(direct.direct(&provider.address().to_string()), "may require TLS").await?;
        // A reference with `check` has the reason, too.
        let rejected = app.consumer().tls(foreign.client()?).refer::<StockClient>().await;
        let error = rejected.unwrap_err().to_string();
        assert!(error.contains("no CA that this consumer trusts"), "{error}");
    }
    Ok(())
}

#[tokio::test]
async fn a_consumer_with_tls_neither_calls_nor_asks_a_provider_without() -> anyhow::Result<()> {
    let certificates = Certificates::create()?;
    for protocol in PROTOCOLS {
        let app = application("tls-plain", protocol, "interface")?;
        let _provider = provide(&app, protocol, None).await?;
        assert_fails_with(app.consumer().tls(certificates.client()?).refer(), "may not use TLS").await?;
    }
    // With this address, the consumer can only learn of the provider from its metadata service.
    let app = Application::new("stock").registry("service-discovery-registry://tls-metadata?registry=memory")?;
    let _provider = provide(&app, Protocol::Dubbo, None).await?;
    let rejected = app.consumer().tls(certificates.client()?).refer::<StockClient>().await;
    let error = rejected.unwrap_err().to_string();
    assert!(
        error.contains("did not respond") && error.contains("may not use TLS"),
        "{error}"
    );
    Ok(())
}

#[tokio::test]
async fn a_port_can_accept_both_while_the_consumers_change_over() -> anyhow::Result<()> {
    let certificates = Certificates::create()?;
    let tls = certificates.server()?.accept_plain_text();
    for protocol in PROTOCOLS {
        let app = application("tls-both", protocol, "instance")?;
        let _provider = provide(&app, protocol, Some(tls.clone())).await?;
        caller(app.consumer()).await?;
        caller(app.consumer().tls(certificates.client()?)).await?;
    }
    let tls = tls.require_client_certificate(certificates.stock.join("ca.pem"))?;
    let rejected = provide(&Application::new("stock"), Protocol::Dubbo, Some(tls)).await;
    assert_eq!(rejected.unwrap_err().kind(), SetupErrorKind::Invalid);
    Ok(())
}

#[tokio::test]
async fn a_reference_can_overrule_a_provider_that_only_claims_to_need_tls() -> anyhow::Result<()> {
    let certificates = Certificates::create()?;
    let app = application("tls-claimed", Protocol::Dubbo, "interface")?;
    let provider = app.provider().listen("127.0.0.1:0").parameter("ssl-enabled", true);
    let provider = provider.tls(certificates.server()?.accept_plain_text());
    let _provider = provider.export(StockService::new(Warehouse)).start().await?;
    assert_fails_with(app.consumer().refer(), "the provider requires TLS").await?;
    caller(app.consumer().parameter("ssl-enabled", false)).await?;
    Ok(())
}

#[tokio::test]
async fn a_running_provider_uses_a_renewed_certificate() -> anyhow::Result<()> {
    let old = Certificates::create()?;
    let new = Certificates::create()?;
    let app = application("tls-renewed", Protocol::Dubbo, "interface")?;
    let _provider = provide(&app, Protocol::Dubbo, Some(old.server()?)).await?;
    for file in ["certificate.pem", "key.pem"] {
        std::fs::copy(new.stock.join(file), old.stock.join(file))?;
    }
    caller(app.consumer().tls(new.client()?)).await?;
    Ok(())
}

#[tokio::test]
async fn the_keys_of_dubbo_set_up_both_sides() -> anyhow::Result<()> {
    let certificates = Certificates::create()?;
    let page = include_str!("../../../../../docs/sdk/tls.md");
    let blocks = page.split("```").filter_map(|block| block.strip_prefix("properties"));
    let properties = blocks
        .collect::<String>()
        .replace("certificates/stock.internal", &certificates.stock.to_string_lossy())
        .replace("certificates/clients/shop", &certificates.shop.to_string_lossy());
    let layers = Layers::new().file("dubbo.properties", &properties)?;
    let app = application("tls-keys", Protocol::Dubbo, "instance")?.configure(layers.clone())?;
    let _provider = provide(&app, Protocol::Dubbo, None).await?;
    assert_eq!(caller(app.consumer()).await?, "shop");

    let app = app.configure(layers.property("dubbo.ssl.client-server-name", "other.internal"))?;
    assert_fails_with(app.consumer().refer(), "set the server name").await?;
    Ok(())
}

#[tokio::test]
async fn incomplete_keys_and_wrong_files_fail_the_start() -> anyhow::Result<()> {
    for (key, value, expected) in [
        ("protocol.ssl-enabled", "true", "has no certificate"),
        ("ssl.server-private-key-path", "key.pem", "set both"),
        (
            "ssl.server-trust-cert-collection-path",
            "ca.pem",
            "needs `dubbo.ssl.server-key",
        ),
        ("ssl.server-key-password", "secret", "decrypt the key"),
    ] {
        let app = Application::new("stock").configure(Layers::new().property(&format!("dubbo.{key}"), value))?;
        let error = provide(&app, Protocol::Dubbo, None).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{key}: {error}");
    }
    let Certificates { stock, shop, .. } = &Certificates::create()?;
    for (certificate, key, expected) in [
        (stock.join("none.pem"), stock.join("key.pem"), "none.pem"),
        (stock.join("key.pem"), stock.join("key.pem"), "no certificate"),
        (
            stock.join("certificate.pem"),
            shop.join("key.pem"),
            "certificate.pem` is not usable",
        ),
    ] {
        let error = ServerTls::load(certificate, key).unwrap_err();
        assert_eq!(error.kind(), SetupErrorKind::Invalid);
        assert!(error.to_string().contains(expected), "{error}");
    }
    Ok(())
}
