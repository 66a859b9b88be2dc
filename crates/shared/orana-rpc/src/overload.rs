//! Selects one of several methods with the same name.
//!
//! Java sends the exact parameter types. Other consumers, such as dubbo-go, derive them from the values and
//! may send different ones. The method is then selected by the number of parameters and, if necessary, by the
//! types of the arguments.

use orana_core::EncodedArguments;
use orana_wire::hessian::{Decoder, HessianKind};

use crate::service::ServiceDefinition;

/// The result of a lookup by name and descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OverloadMatch {
    /// This method.
    One(usize),
    /// The arguments must decide.
    Several,
    /// No method matches.
    None,
}

/// Finds the method with exactly these parameter types, if they are known, or else the only one with this
/// number of parameters.
pub(crate) fn by_descriptor(
    definition: &ServiceDefinition,
    name: &str,
    descriptor: Option<&str>,
    count: usize,
) -> OverloadMatch {
    let methods = &definition.methods;
    let exact = methods
        .iter()
        .position(|method| *method.name == *name && Some(&*method.descriptor) == descriptor);
    if let Some(exact) = exact {
        return OverloadMatch::One(exact);
    }
    let is_candidate = |method: &crate::MethodDefinition| *method.name == *name && method.parameters.len() == count;
    let mut numbers = methods.iter().enumerate().filter(|(_, method)| is_candidate(method));
    match (numbers.next(), numbers.next()) {
        (Some((method, _)), None) => OverloadMatch::One(method),
        (Some(_), Some(_)) => OverloadMatch::Several,
        (None, _) => OverloadMatch::None,
    }
}

/// Finds the method whose parameters match the arguments best. The first one wins a tie.
pub(crate) fn by_arguments(definition: &ServiceDefinition, name: &str, arguments: &EncodedArguments) -> Option<usize> {
    let mut best: Option<(u32, usize)> = None;
    for (number, method) in definition.methods.iter().enumerate() {
        if *method.name != *name || method.parameters.len() != arguments.count() {
            continue;
        }
        let fit = total_score(arguments, &method.parameters);
        if let Some(fit) = fit
            && best.is_none_or(|(known, _)| fit > known)
        {
            best = Some((fit, number));
        }
    }
    best.map(|(_, number)| number)
}

fn total_score(arguments: &EncodedArguments, parameters: &[std::borrow::Cow<'static, str>]) -> Option<u32> {
    let mut input = Decoder::new(arguments.bytes());
    let mut sum = 0;
    for parameter in parameters {
        let class = input.peek_type().ok()?.map(|class| class.to_string());
        sum += score(input.peek().ok()?, class.as_deref(), parameter)?;
        input.skip().ok()?;
    }
    Some(sum)
}

/// Scores how well a value matches a parameter: 2 for an exact match, 1 for a possible conversion.
fn score(kind: HessianKind, class: Option<&str>, parameter: &str) -> Option<u32> {
    if parameter == "java.lang.Object" {
        return Some(1);
    }
    let is = |exact: &[&str], somehow: &[&str]| match () {
        () if exact.contains(&parameter) => Some(2),
        () if somehow.contains(&parameter) => Some(1),
        () => None,
    };
    let primitive = !parameter.contains('.') && !parameter.ends_with("[]");
    let array = parameter.ends_with("[]");
    let plain = primitive || array || parameter.starts_with("java.lang.");
    match kind {
        HessianKind::Null => (!primitive).then_some(1),
        HessianKind::Bool => is(&["boolean", "java.lang.Boolean"], &[]),
        HessianKind::Int => is(
            &["int", "java.lang.Integer"],
            &[
                "short",
                "java.lang.Short",
                "byte",
                "java.lang.Byte",
                "long",
                "java.lang.Long",
                "java.lang.Number",
            ],
        ),
        HessianKind::Long => is(&["long", "java.lang.Long"], &["java.lang.Number"]),
        HessianKind::Double => is(
            &["double", "java.lang.Double"],
            &["float", "java.lang.Float", "java.lang.Number"],
        ),
        HessianKind::Date => is(&["java.util.Date"], &[]),
        HessianKind::Text => is(
            &["java.lang.String"],
            &["char", "java.lang.Character", "java.lang.CharSequence"],
        ),
        HessianKind::Binary => is(&["byte[]"], &[]),
        HessianKind::List if array => Some(2),
        HessianKind::List => {
            (!plain && parameter.starts_with("java.util.") && !parameter.ends_with("Map")).then_some(2)
        }
        HessianKind::Map if parameter.starts_with("java.util.") => parameter.ends_with("Map").then_some(2),
        HessianKind::Map | HessianKind::Object | HessianKind::Reference if class == Some(parameter) => Some(2),
        HessianKind::Map | HessianKind::Object | HessianKind::Reference => (!plain).then_some(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MethodDefinition, encode_arguments};

    fn shop() -> ServiceDefinition {
        let methods = [
            vec!["int"],
            vec!["long"],
            vec!["java.lang.String"],
            vec!["java.util.List"],
            vec!["org.example.Order"],
            vec!["int", "int"],
        ];
        let methods = methods.map(|parameters| MethodDefinition::new("buy", parameters, "void"));
        ServiceDefinition::new("Shop", methods.into())
    }

    #[test]
    fn exact_types_win_over_the_number_of_parameters() {
        let shop = shop();
        assert_eq!(by_descriptor(&shop, "buy", Some("J"), 1), OverloadMatch::One(1));
        assert_eq!(by_descriptor(&shop, "buy", Some("JJ"), 2), OverloadMatch::One(5));
        assert_eq!(
            by_descriptor(&shop, "buy", Some("Ljava/lang/Long;"), 1),
            OverloadMatch::Several
        );
        assert_eq!(by_descriptor(&shop, "buy", None, 0), OverloadMatch::None);
        assert_eq!(by_descriptor(&shop, "sell", Some("I"), 1), OverloadMatch::None);
    }

    #[test]
    fn arguments_select_the_best_overload() {
        let by = |push: fn(&mut crate::ArgumentEncoder<'_, '_>) -> _| {
            by_arguments(&shop(), "buy", &encode_arguments(push).unwrap())
        };
        assert_eq!(by(|arguments| arguments.push(&1_i32)), Some(0));
        assert_eq!(by(|arguments| arguments.push(&1_i64)), Some(1));
        assert_eq!(by(|arguments| arguments.push("x")), Some(2));
        assert_eq!(by(|arguments| arguments.push(&vec!["x"])), Some(3));
        assert_eq!(by(|arguments| arguments.push(&true)), None);
        let map = std::collections::BTreeMap::from([("item", 1)]);
        assert_eq!(
            by_arguments(&shop(), "buy", &encode_arguments(|a| a.push(&map)).unwrap()),
            Some(4)
        );
    }
}
