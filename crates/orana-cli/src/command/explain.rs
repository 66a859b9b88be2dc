//! `orana explain SERVICE --method M`: explains which providers a call of a consumer can reach and why.
//! Builds the same reference as the consumer, but neither connects to providers nor registers a consumer.

use clap::Args;
use orana::explain::Explanation;
use orana::{Application, Reference};
use orana_api::site_policies::{GetServiceSites, ServiceSites};
use orana_core::ServiceKey;

use super::call::parse_arguments;
use crate::args::output_args::OutputArgs;
use crate::args::source_args::SourceArgs;
use crate::discovery::consumer::{ConsumerArgs, settle};
use crate::discovery::consumer_source::ConsumerSource;
use crate::discovery::instance::empty_parameter_note;
use crate::discovery::query_results::check_all_answered;
use crate::discovery::registry::{Registries, block_on, query_url};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The arguments of `orana explain`.
#[derive(Args)]
pub(crate) struct ExplainCommand {
    #[command(flatten)]
    consumer: ConsumerArgs,
    /// Method name. If omitted, explain only whether calls go to another site, which works for any service
    #[arg(long)]
    method: Option<String>,
    /// Arguments as a JSON array, for rules that depend on them
    #[arg(long, default_value = "[]", value_name = "JSON")]
    args: String,
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl ExplainCommand {
    /// Prints the explanation. Returns an error if no provider is left.
    pub(crate) fn run(mut self) -> Result<(), CommandError> {
        let arguments = parse_arguments(&self.args)?;
        let Some(method) = &self.method else {
            return self.explain_sites();
        };
        let source = ConsumerSource::open(&self.source, &mut self.consumer)?;
        let registries = &source.registries;
        // A reference also works while its registry is down. Here an unreachable registry must be an
        // error.
        let service = self.consumer.service();
        let results = registries.query(&query_url(&service, "providers"))?;
        let all_answered = check_all_answered(&results);
        if results.iter().all(|result| result.outcome.is_err()) {
            return all_answered;
        }
        let site_reasons = self.site_notes(&service);
        block_on(async {
            let (application, reference) = self.reference(registries).await?;
            settle(&reference).await;
            let mut explanation = reference.explain(method, &arguments)?;
            let registered = results.iter().flat_map(|result| result.outcome.iter().flatten());
            let notes = registered.filter_map(|url| empty_parameter_note(url, &service));
            // The order of a provider list differs from run to run.
            explanation.candidates.sort_by(|a, b| a.address.cmp(&b.address));
            explanation.notes.extend(notes);
            explanation.notes.extend(site_reasons);
            let hint = match explanation.registered {
                0 => source.suggest(&service).await,
                _ => None,
            };
            drop(reference);
            application.close().await;
            // The reason becomes the error message.
            let reason = explanation
                .no_provider_reason
                .take()
                .or(explanation.unknown_method.take());
            self.print(&explanation)?;
            match (reason, hint) {
                (None, _) => all_answered,
                (Some(reason), Some(hint)) => Err(not_found(format!("{reason}; {hint}"))),
                (Some(reason), None) => Err(not_found(reason)),
            }
        })
    }

    /// Asks the server about the sites of a service. `None` if the command reads another product.
    fn read_sites(&self, id: String) -> Result<Option<ServiceSites>, CommandError> {
        if self.source.other_products().is_some() {
            return Ok(None);
        }
        let name = &self.consumer.name;
        let request = GetServiceSites {
            id,
            namespace: Some(self.source.namespace_of(name)?),
            group: name.registry_group.clone(),
        };
        self.source.server.send(&request).map(Some)
    }

    /// The explanation is useful without them, and it reports an unknown service itself.
    fn site_notes(&self, service: &ServiceKey) -> Vec<String> {
        match self.read_sites(colon_name(service)) {
            Ok(sites) => sites
                .iter()
                .flat_map(ServiceSites::reasons)
                .map(ToString::to_string)
                .collect(),
            Err(CommandError::Message(FailureKind::NotFound, _)) => Vec::new(),
            Err(error) => vec![format!(
                "cannot tell whether calls leave this site: {}",
                error.message()
            )],
        }
    }

    fn explain_sites(&self) -> Result<(), CommandError> {
        let service = self.consumer.service();
        let id = match (service.version(), service.group()) {
            (None, None) => service.interface().to_owned(),
            _ => colon_name(&service),
        };
        let Some(sites) = self.read_sites(id)?.filter(|sites| !sites.own.sites.is_empty()) else {
            let message = "`--method` is required, unless the server follows another site";
            return Err(CommandError::new(FailureKind::Usage, message));
        };
        if self.output.is_structured() {
            return self.output.print(&sites);
        }
        sites.reasons().try_for_each(|reason| print::text(&reason.text))
    }

    fn print(&self, explanation: &Explanation) -> Result<(), CommandError> {
        if self.output.is_structured() {
            self.output.print(explanation)
        } else {
            print::text(&explanation.to_string())
        }
    }

    async fn reference(&self, registries: &Registries) -> Result<(Application, Reference), CommandError> {
        let application = self.consumer.application(&registries.to_urls()?).await?;
        // An empty provider list is a valid answer here.
        let reference = self.consumer.refer(&application, false)?.check(false).await?;
        Ok((application, self.consumer.add_attachments(reference)))
    }
}

/// `INTERFACE:VERSION:GROUP`, which names one service also if version and group are empty.
fn colon_name(service: &ServiceKey) -> String {
    let parts = [Some(service.interface()), service.version(), service.group()];
    parts.map(Option::unwrap_or_default).join(":")
}

fn not_found(message: String) -> CommandError {
    CommandError::new(FailureKind::NotFound, message)
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use orana_discovery::config_center::MemoryConfigCenter;
    use orana_discovery::{Registry, ServiceQuery};

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        explain: ExplainCommand,
    }

    #[tokio::test]
    async fn properties_of_the_config_center_apply_and_no_consumer_is_registered() {
        let config_center = MemoryConfigCenter::named("explained-properties");
        let common = "dubbo.consumer.timeout=4321\ndubbo.consumer.retries=1\ndubbo.registry.register=true\n";
        config_center.put("dubbo", "dubbo.properties", common).unwrap();
        let shop = "dubbo.consumer.retries=7\ndubbo.consumer.cluster=failfast\n";
        config_center.put("shop", "dubbo.properties", shop).unwrap();
        let registry = "memory://explained-properties:1";
        let line = [
            "explain",
            "com.a.B",
            "--method",
            "m",
            "--application",
            "shop",
            "--registry",
            registry,
        ];
        let explain = Line::parse_from(line).explain;
        let registries = explain.source.other_products().unwrap();
        let (_application, reference) = explain.reference(&registries).await.unwrap();
        let explanation = reference.explain("m", &[]).unwrap();
        assert_eq!(explanation.timeout.value, 4321, "{explanation}");
        assert_eq!(explanation.retries.value, 7, "{explanation}");
        assert_eq!(explanation.cluster.value, "failfast", "{explanation}");
        let registry = Registry::builder(&registry.parse().unwrap()).build().unwrap();
        let consumers = query_url(&explain.consumer.service(), "consumers");
        let consumers = registry
            .lookup(&ServiceQuery::from_url(&consumers).unwrap())
            .await
            .unwrap();
        assert!(consumers.is_empty(), "{consumers:?}");
    }
}
