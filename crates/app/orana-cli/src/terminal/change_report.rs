//! Prints the result of a change to configs or rules.

use orana_api::changes::ChangeResult;

use crate::args::namespace_args::describe_namespaces;
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;

/// Prints the warnings and the differences of a change, its effect, and how to undo it. `outcome` says what was done.
pub(crate) fn report(client: &OperatorArgs, change: &ChangeResult, outcome: &str) -> Result<(), CommandError> {
    for warning in &change.warnings {
        print::note(format_args!("warning: {warning}"));
    }
    if client.is_structured() {
        return client.print(change);
    }
    for write in &change.writes {
        print::diff(&format!("--- {}\n{}", write.name.data_id, write.diff))?;
    }
    print::text(&describe(change, outcome))
}

/// The namespaces that a change wrote to, such as "namespace `dev`".
pub(crate) fn changed_namespaces(change: &ChangeResult) -> String {
    describe_namespaces(change.writes.iter().map(|write| &write.name.namespace))
}

fn describe(change: &ChangeResult, outcome: &str) -> String {
    let mut lines = Vec::new();
    if let Some(effect) = &change.effect {
        let consumers = &effect.consumers;
        lines.push(format!(
            "of {} instances {} remain; {} of {} consumers are affected",
            effect.instances.of, effect.instances.remain, consumers.affected, consumers.evaluated
        ));
        if consumers.without_provider > 0 {
            let names = consumers.names.join(",");
            lines.push(format!(
                "{} consumers would have none: {names}",
                consumers.without_provider
            ));
        }
        for part in &effect.not_evaluated {
            lines.push(format!("not evaluated: {} ({})", part.count, part.why));
        }
    }
    lines.push(match &change.id {
        Some(_) if change.writes.is_empty() => format!("{outcome}; the content is unchanged"),
        Some(id) => format!(
            "{outcome} in {}; undo it with `orana undo {id}`",
            changed_namespaces(change)
        ),
        None => "nothing was written".to_owned(),
    });
    lines.join("\n")
}
