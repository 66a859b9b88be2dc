//! Calls of a provider in another process, over `dubbo://` or Triple.
//!
//! The consumer is always that of the SDK, so the requests are equal and only the providers differ.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana::Application;

use super::{CLIENTS, Workload};
use crate::load::{self, Caller};
use crate::product::Product;
use crate::product::echo_provider::{Echo, EchoClient, EchoProvider};
use crate::result::Sample;

const TEXT_BYTES: usize = 100;

/// The first calls of a Java provider are slow.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct DubboCalls(EchoCalls);
pub(crate) struct TripleCalls(EchoCalls);

/// A consumer and its running provider.
struct EchoCalls {
    client: EchoClient,
    provider: EchoProvider,
    count: usize,
}

#[derive(Clone)]
struct EchoCaller(EchoClient);

impl Workload for DubboCalls {
    async fn start(product: Product, count: usize) -> Result<DubboCalls> {
        Ok(DubboCalls(EchoCalls::start(product, "dubbo", count).await?))
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        self.0.round().await
    }
}

impl Workload for TripleCalls {
    async fn start(product: Product, count: usize) -> Result<TripleCalls> {
        Ok(TripleCalls(EchoCalls::start(product, "tri", count).await?))
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        self.0.round().await
    }
}

impl EchoCalls {
    async fn start(product: Product, scheme: &str, count: usize) -> Result<EchoCalls> {
        let provider = EchoProvider::start(product, scheme).await?;
        let reference = Application::new("consumer").consumer().refer::<EchoClient>();
        // A retry would hide a failure.
        let client = reference.direct(&provider.url).retries(0).timeout(CALL_TIMEOUT).await?;
        Ok(EchoCalls {
            client,
            provider,
            count,
        })
    }

    async fn round(&self) -> Result<Vec<Sample>> {
        let callers = vec![EchoCaller(self.client.clone()); CLIENTS];
        load::measure(callers, self.count, &[self.provider.process.id()?]).await
    }
}

impl Caller for EchoCaller {
    async fn call(&mut self, number: usize) -> Result<()> {
        let text = format!("{number:0TEXT_BYTES$}");
        let response = self.0.text(text.clone()).await?;
        ensure!(response == text, "`{text}` is answered with `{response}`");
        Ok(())
    }
}
