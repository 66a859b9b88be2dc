//! `orana cluster check`: shows the security self-check.

use orana_api::overview::{DiagnosticLevel, GetSelfCheck};

use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;

pub(super) fn self_check(client: &OperatorArgs) -> Result<(), CommandError> {
    let report = client.send(&GetSelfCheck {})?;
    let rows = report
        .diagnostics
        .iter()
        .map(|one| row([&one.level.to_string(), &one.subject, &one.summary, &one.hint]));
    client.print_rows(&report, ["LEVEL", "SUBJECT", "MESSAGE", "HINT"], rows, None)?;
    if report
        .diagnostics
        .iter()
        .any(|diagnostic| diagnostic.level == DiagnosticLevel::Danger)
    {
        let message = "clients of other hosts can write rules without a user";
        return Err(CommandError::new(FailureKind::Failed, message));
    }
    Ok(())
}
