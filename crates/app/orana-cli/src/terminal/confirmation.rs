//! Asks before a change that is hard to notice or to take back.

use std::io::{self, IsTerminal};

use clap::Args;
use dialoguer::Confirm;
use orana_api::changes::ChangeResult;
use orana_api::{Message, MessageCode};
use orana_core::escape_control;

use crate::failure::{CommandError, FailureKind};

/// The codes of the warnings that need a confirmation.
const RISKY_WARNINGS: &[MessageCode] = &[
    MessageCode::UnknownMethod,
    MessageCode::InvalidSyntax,
    MessageCode::DoubtfulSyntax,
    MessageCode::InvalidContent,
    MessageCode::EndsCanaryRelease,
    MessageCode::ImportTakesOver,
    MessageCode::AddsMask,
    MessageCode::NotUtf8,
    MessageCode::RevisionInUse,
    MessageCode::RolloutNothingToStage,
];

/// These are often intended, so a person is asked but a pipeline only gets the warning.
const DOUBTFUL_WARNINGS: &[MessageCode] = &[
    MessageCode::KeyTypeChanged,
    MessageCode::KeysMoved,
    MessageCode::KeyRemoved,
];

fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// The option `--yes`. Subcommands inherit it.
#[derive(Args, Default)]
pub(crate) struct ConfirmationArgs {
    /// Skip the confirmation prompt for risky changes
    #[arg(short = 'y', long, global = true)]
    yes: bool,
}

/// The option `--force`. A script always passes `--yes`, so that must not be enough to publish what no client can read.
#[derive(Args, Default)]
pub(crate) struct ForceArgs {
    /// Publish even if the content has a syntax error
    #[arg(long)]
    pub(crate) force: bool,
}

impl ForceArgs {
    /// Fails if the plan has a definite error in its content. With `--force`, returns the plan without those errors, so
    /// that they need no confirmation too.
    pub(crate) fn check(&self, mut plan: ChangeResult) -> Result<ChangeResult, CommandError> {
        let is_error =
            |warning: &mut Message| matches!(warning.code, MessageCode::InvalidSyntax | MessageCode::InvalidContent);
        let errors = Vec::from_iter(
            plan.validation_warnings
                .extract_if(.., is_error)
                .map(|error| error.text),
        );
        if errors.is_empty() || self.force {
            return Ok(plan);
        }
        let message = format!(
            "{}; nothing was changed: correct the content, or add `--force`",
            errors.join("; ")
        );
        Err(CommandError::new(FailureKind::Failed, message))
    }
}

impl ConfirmationArgs {
    /// Asks whether to go on despite the `risk`, a statement such as "this deletes 3 configurations". Fails if the
    /// user declines, and if there is neither a terminal nor `--yes`.
    pub(crate) fn ask(&self, risk: &str) -> Result<(), CommandError> {
        if self.yes {
            return Ok(());
        }
        if !has_terminal() {
            let message = format!("{risk}; nothing was changed, because there is no terminal to ask: add `--yes`");
            return Err(CommandError::new(FailureKind::Failed, message));
        }
        let question = format!("{}. Go on?", escape_control(risk));
        let response = Confirm::new().with_prompt(question).default(false);
        match response.wait_for_newline(true).interact() {
            Ok(true) => Ok(()),
            Ok(false) => Err(CommandError::new(FailureKind::Failed, "nothing was changed")),
            Err(error) => Err(CommandError::new(FailureKind::Failed, format!("cannot ask: {error}"))),
        }
    }

    /// Asks if the change cuts off consumers, or has a risky warning. `dry_run` plans the change; with `--yes` it is
    /// not called.
    pub(crate) fn ask_if_risky(
        &self,
        dry_run: impl FnOnce() -> Result<ChangeResult, CommandError>,
    ) -> Result<(), CommandError> {
        if self.yes {
            return Ok(());
        }
        let risks = risks(&dry_run()?);
        if risks.is_empty() {
            return Ok(());
        }
        self.ask(&risks.join("; "))
    }
}

fn risks(plan: &ChangeResult) -> Vec<String> {
    let mut risks = Vec::new();
    if let Some(effect) = &plan.effect
        && effect.consumers.without_provider > 0
    {
        let names = effect.consumers.names.join(", ");
        risks.push(match effect.consumers.without_provider {
            1 => format!("this leaves 1 consumer without a provider: {names}"),
            count => format!("this leaves {count} consumers without a provider: {names}"),
        });
    }
    risks.extend(warning_risks(&plan.validation_warnings));
    risks
}

/// The texts of the warnings that need a confirmation.
fn warning_risks(validation_warnings: &[Message]) -> impl Iterator<Item = String> {
    let risky = validation_warnings.iter().filter(|warning| {
        RISKY_WARNINGS.contains(&warning.code) || (DOUBTFUL_WARNINGS.contains(&warning.code) && has_terminal())
    });
    risky.map(|warning| warning.text.clone())
}
