//! Characters with a meaning for a product, a path or a URL are preserved.

use orana_core::{Category, ServiceUrl};

use super::super::RegistryUnderTest;
use super::super::client::{CheckResult, RegistryClient, ensure, parse_query, url, wait_limit};
use super::two_clients;
use crate::error::RegistryErrorKind;

const TEXTS: &[&str] = &[
    "dubbo://127.0.0.1:1/com.example.suite.Odd$Inner?interface=com.example.suite.Odd$Inner&methods=a,b",
    "dubbo://[fe80::1%25eth0]:2/com.example.suite.OddHost?interface=com.example.suite.OddHost",
    "dubbo://127.0.0.1:3/com.example.suite.OddSpace?application=a shop&interface=com.example.suite.OddSpace",
    "dubbo://127.0.0.1:4/com.example.suite.OddHan?application=\u{5546}\u{5e97}\u{1f600}&interface=com.example.suite.OddHan",
    "dubbo://127.0.0.1:5/com.example.suite.OddPercent?interface=com.example.suite.OddPercent&k=100%25&z=%26%3D",
    "dubbo://127.0.0.1:6/com.example.suite.OddMarks?a=x:y/z?w#v=u&interface=com.example.suite.OddMarks&p=~*'()!,@[]",
    "dubbo://ann:pa:ss@127.0.0.1:7/com.example.suite.OddUser?interface=com.example.suite.OddUser",
    "dubbo://127.0.0.1:8/com.example.suite.OddPlus?interface=com.example.suite.OddPlus&k=1+2",
    "dubbo://127.0.0.1:9/some/path?empty=&interface=com.example.suite.OddPath",
    "dubbo://127.0.0.1:10/com.example.suite.Odd\u{4e2d}\u{6587}?interface=com.example.suite.Odd\u{4e2d}\u{6587}",
    "dubbo://127.0.0.1:11/com.example.suite.OddGroup?group=a:b$c&interface=com.example.suite.OddGroup",
    "dubbo://127.0.0.1:12/com.example.suite.OddGroupHan?group=\u{5546} \u{5e97}%25&interface=com.example.suite.OddGroupHan",
    "dubbo://127.0.0.1:13/com.example.suite.OddVersion?interface=com.example.suite.OddVersion&version=1.0:rc$1 %25\u{4e2d}",
    "dubbo://127.0.0.1:14/od$d:pa th%25/\u{4e2d}?interface=com.example.suite.OddWay",
    "dubbo://127.0.0.1:15/com.example.suite.OddKey?a:b=c:d&interface=com.example.suite.OddKey&\u{4e2d} $x=1",
];

pub(super) async fn special_characters(product: &dyn RegistryUnderTest) -> CheckResult {
    let (registrant, subscriber) = two_clients(product).await?;
    for text in TEXTS {
        let url = url(text)?;
        let told = match product.accepts_url(&url) {
            true => comes_back(product, &registrant, &subscriber, &url).await,
            false => ensure_rejected(&registrant, &url).await,
        };
        told.map_err(|why| format!("`{text}`: {why}"))?;
    }
    Ok(())
}

async fn comes_back(
    product: &dyn RegistryUnderTest,
    registrant: &RegistryClient,
    subscriber: &RegistryClient,
    url: &ServiceUrl,
) -> CheckResult {
    let interface = url.interface().unwrap_or_default();
    let question = parse_query(&format!(
        "admin://127.0.0.1/{interface}?category=*&group=*&interface={interface}&version=*"
    ))?;
    let mut collector = subscriber.watch(&question).await?;
    registrant.register(url).await?;
    collector
        .wait_for_length(interface, Category::Providers, 1, wait_limit(product))
        .await?;
    let there = collector
        .list(interface, Category::Providers)
        .and_then(|list| list.first());
    ensure(there == Some(url), || format!("it came back as {there:?}"))?;
    registrant.unregister(url).await?;
    collector
        .wait_for_length(interface, Category::Providers, 0, wait_limit(product))
        .await
}

/// A URL that the product cannot store must be rejected, and must not appear changed.
async fn ensure_rejected(registrant: &RegistryClient, url: &ServiceUrl) -> CheckResult {
    match registrant.backend.register(url).await {
        Err(error) if error.kind() == RegistryErrorKind::Invalid => Ok(()),
        other => Err(format!("it cannot be carried, and registering says {other:?}").into()),
    }
}
