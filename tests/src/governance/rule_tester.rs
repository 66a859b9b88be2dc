//! Runs one rule after the other against a set of consumers. Compares the providers that they reach
//! with the expectation of the rule file, and Rust with Java.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::call_batch::CallBatch;
use super::call_result::{CallBatchResult, ReachedProviders};
use super::expected_outcome::ExpectedOutcome;
use super::identity::ConsumerIdentity;
use super::providers;
use super::rule_file::{JavaRelease, RuleCheck, RuleFile, RuleStep};
use super::stored_rule::RuleStorage;
use crate::clients::tree::TreeClient;
use crate::interop::interop_process::InteropProcess;
use crate::interop::program::{InteropProgram, JavaProgram};
use crate::scenario::{TestScenario, eventually};

/// Limit for the start of a program while others start as well.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Limit until a rule takes effect.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The effect must last this long. Only this shows that a rule without effect really has none.
const STABLE_PERIOD: Duration = Duration::from_millis(300);

/// Limit for the calls of one check.
const CALLS_TIMEOUT: Duration = Duration::from_secs(60);

const JAVA_33: JavaProgram = JavaProgram {
    project: "governance/dubbo33",
    main: "org.orana.interop.governance.Consumer",
    with_sources_of: &[],
};
const JAVA_27: JavaProgram = JavaProgram {
    project: "governance/dubbo27",
    main: "org.orana.interop.governance.Consumer",
    with_sources_of: &["governance/dubbo33"],
};

/// The implementation of a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsumerLanguage {
    /// Dubbo Java of this release.
    Java(JavaRelease),
    /// The crate `orana`.
    Rust,
}

/// A running consumer.
#[derive(Debug)]
pub struct RunningConsumer {
    language: ConsumerLanguage,
    identity: &'static ConsumerIdentity,
    peer: InteropProcess,
}

/// Consumers, and the tree in which rules are stored.
#[derive(Debug)]
pub struct RuleTester {
    tree: TreeClient,
    consumers: Vec<RunningConsumer>,
}

/// An unexpected result.
#[derive(Debug, Clone)]
pub struct RuleDifference {
    /// The rule, the step and the check.
    pub context: String,
    /// The actual and the expected providers.
    pub what: String,
}

impl ConsumerLanguage {
    /// Builds the Java program while there is access to Maven repositories.
    pub fn prepare(self) -> Result<()> {
        match self {
            ConsumerLanguage::Java(JavaRelease::V33) => JAVA_33.class_path().map(drop),
            ConsumerLanguage::Java(JavaRelease::V27) => JAVA_27.class_path().map(drop),
            ConsumerLanguage::Rust => Ok(()),
        }
    }

    /// Starts a consumer. `rust` is the Rust program.
    fn start(
        self,
        scenario: &TestScenario,
        rust: &dyn InteropProgram,
        identity: &ConsumerIdentity,
        registry: &str,
    ) -> Result<InteropProcess> {
        let flags = identity.flags(registry);
        let name = format!("{}-{self}", identity.name);
        match self {
            ConsumerLanguage::Java(JavaRelease::V33) => scenario.start_program(&JAVA_33, &name, &flags),
            ConsumerLanguage::Java(JavaRelease::V27) => scenario.start_program(&JAVA_27, &name, &flags),
            ConsumerLanguage::Rust => {
                let role = std::iter::once("consumer".to_owned());
                scenario.start_program(rust, &name, &role.chain(flags).collect::<Vec<_>>())
            }
        }
    }
}

impl std::fmt::Display for ConsumerLanguage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            ConsumerLanguage::Java(JavaRelease::V33) => "java33",
            ConsumerLanguage::Java(JavaRelease::V27) => "java27",
            ConsumerLanguage::Rust => "rust",
        })
    }
}

impl RunningConsumer {
    /// Runs all batches and waits for their results.
    fn call(&mut self, questions: &[CallBatch]) -> Result<Vec<CallBatchResult>> {
        for question in questions {
            self.peer.send_line(&serde_json::to_string(question)?)?;
        }
        let responses = questions.iter().map(|question| {
            let line = self.peer.wait_for("ANSWER", CALLS_TIMEOUT)?;
            let response: CallBatchResult =
                serde_json::from_str(&line).with_context(|| format!("`{line}` is not a result"))?;
            ensure!(
                response.id == question.id,
                "the result of batch {} instead of {}",
                response.id,
                question.id
            );
            Ok(response)
        });
        responses.collect()
    }
}

impl RuleTester {
    /// Starts a consumer of each language for each identity. Waits until all of them reach the
    /// providers that they reach without rules.
    pub fn start(
        scenario: &TestScenario,
        rust: &dyn InteropProgram,
        registry: &str,
        languages: &[ConsumerLanguage],
        identities: &[&'static ConsumerIdentity],
    ) -> Result<RuleTester> {
        let url = format!("zookeeper://{registry}");
        let mut consumers = Vec::new();
        for identity in identities {
            for language in languages {
                consumers.push(RunningConsumer {
                    language: *language,
                    identity,
                    peer: language.start(scenario, rust, identity, &url)?,
                });
            }
        }
        for consumer in &mut consumers {
            consumer.peer.wait_for("READY", START_TIMEOUT)?;
        }
        let mut tester = RuleTester {
            tree: TreeClient::new(registry)?,
            consumers,
        };
        tester.wait_for_baseline().context("before the first rule")?;
        Ok(tester)
    }

    /// Stores the documents of a rule step by step, compares the results, and removes the documents.
    pub fn run(&mut self, rule: &RuleFile) -> Result<Vec<RuleDifference>> {
        let mut differences = Vec::new();
        for (index, step) in rule.steps.iter().enumerate() {
            let context = match rule.steps.len() {
                1 => rule.name.clone(),
                _ => format!("{} step {}", rule.name, index + 1),
            };
            self.store(step)?;
            differences.extend(self.check_step(step, &context)?);
        }
        self.remove_rule(rule)?;
        Ok(differences)
    }

    /// Does `work` while the first step of a rule is in effect, and removes the rule.
    pub(super) fn with_rule<T>(
        &mut self,
        rule: &RuleFile,
        work: impl FnOnce(&mut RuleTester) -> Result<T>,
    ) -> Result<T> {
        let step = rule.steps.first().context("a step")?;
        self.store(step)?;
        let differences = self.check_step(step, &rule.name)?;
        ensure!(differences.is_empty(), "{differences:?}");
        let done = work(self)?;
        self.remove_rule(rule)?;
        Ok(done)
    }

    /// Runs batches on every consumer of an identity. Returns the results by consumer.
    pub(super) fn call_all(
        &mut self,
        identity: &ConsumerIdentity,
        questions: &[CallBatch],
    ) -> Result<Vec<Vec<CallBatchResult>>> {
        let asked = self
            .consumers
            .iter_mut()
            .filter(|consumer| consumer.identity == identity);
        asked.map(|consumer| consumer.call(questions)).collect()
    }

    fn store(&self, step: &RuleStep) -> Result<()> {
        step.documents
            .iter()
            .try_for_each(|document| document.store(&self.tree))
    }

    fn remove_rule(&mut self, rule: &RuleFile) -> Result<()> {
        let documents = rule.steps.iter().flat_map(|step| &step.documents);
        let places: BTreeSet<&RuleStorage> = documents.map(|document| &document.location).collect();
        for location in places {
            location.remove(&self.tree)?;
        }
        self.wait_for_baseline().with_context(|| format!("after {}", rule.name))
    }

    /// Waits until each consumer reaches the providers that it reaches without rules.
    fn wait_for_baseline(&mut self) -> Result<()> {
        for consumer in &mut self.consumers {
            let expected = ExpectedOutcome::parse(consumer.identity.baseline)?;
            let question = CallBatch {
                id: 0,
                method: "list".to_owned(),
                arguments: Vec::new(),
                attachments: Default::default(),
                calls: 48,
            };
            eventually(Duration::from_secs(60), || {
                let responses = consumer.call(std::slice::from_ref(&question))?;
                let response = responses.first().context("no response")?;
                let reached = response.reached_providers(providers::provider_number);
                ensure!(
                    expected.matches(&reached),
                    "{} ({}) reaches {reached} and not {expected}{}",
                    consumer.identity.name,
                    consumer.language,
                    failure_text(response)
                );
                Ok(())
            })?;
        }
        Ok(())
    }

    fn check_step(&mut self, step: &RuleStep, context: &str) -> Result<Vec<RuleDifference>> {
        let start = Instant::now();
        while !self.matches_expectation(step)? && start.elapsed() < EFFECT_TIMEOUT {
            thread::sleep(Duration::from_millis(30));
        }
        thread::sleep(STABLE_PERIOD);
        let mut differences = Vec::new();
        for ask in &step.checks {
            let mut responses = Vec::new();
            for consumer in self
                .consumers
                .iter_mut()
                .filter(|consumer| consumer.identity == ask.identity)
            {
                let response = consumer
                    .call(&[call_batch(ask)])?
                    .into_iter()
                    .next()
                    .context("no response")?;
                let reached = response.reached_providers(providers::provider_number);
                responses.push((consumer.language, reached, failure_text(&response)));
            }
            let context = format!("{context}: {}", ask.text);
            differences.extend(compare(ask, &responses).into_iter().map(|what| RuleDifference {
                context: context.clone(),
                what,
            }));
        }
        Ok(differences)
    }

    /// Whether all checks of a step have the expected results.
    fn matches_expectation(&mut self, step: &RuleStep) -> Result<bool> {
        for ask in &step.checks {
            for consumer in self
                .consumers
                .iter_mut()
                .filter(|consumer| consumer.identity == ask.identity)
            {
                let responses = consumer.call(&[call_batch(ask)])?;
                let reached = responses
                    .first()
                    .context("no response")?
                    .reached_providers(providers::provider_number);
                if !expected(ask, consumer.language).matches(&reached) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

/// The expected result for a language.
fn expected(ask: &RuleCheck, language: ConsumerLanguage) -> &ExpectedOutcome {
    match (language, &ask.ours) {
        (ConsumerLanguage::Rust, Some(ours)) => ours,
        _ => &ask.expected,
    }
}

/// Compares the results of a check: Java with the rule file, and Rust with Java, or with the rule file
/// where Rust differs on purpose.
fn compare(ask: &RuleCheck, responses: &[(ConsumerLanguage, ReachedProviders, String)]) -> Vec<String> {
    let java = responses
        .iter()
        .find(|(language, ..)| *language != ConsumerLanguage::Rust);
    let mut wrong = Vec::new();
    for (language, reached, output) in responses {
        let wanted = expected(ask, *language);
        let same = match (language, java) {
            (ConsumerLanguage::Rust, Some((_, java, _))) if ask.ours.is_none() => reached == java,
            _ => wanted.matches(reached),
        };
        if !same {
            let theirs = match java {
                Some((java, theirs, _)) if java != language => format!(" ({java} reaches {theirs})"),
                _ => String::new(),
            };
            wrong.push(format!(
                "{language} reaches {reached} instead of {wanted}{theirs}{output}"
            ));
        }
    }
    wrong
}

fn call_batch(ask: &RuleCheck) -> CallBatch {
    CallBatch {
        id: 1,
        method: ask.method.clone(),
        arguments: ask.arguments.clone(),
        attachments: ask.attachments.clone(),
        calls: ask.calls,
    }
}

/// The message of the first failure, shortened.
fn failure_text(response: &CallBatchResult) -> String {
    let failure = response
        .failure
        .as_deref()
        .map(|failure| failure.chars().take(200).collect::<String>());
    failure.map_or_else(String::new, |failure| format!("; first failure: {failure}"))
}
