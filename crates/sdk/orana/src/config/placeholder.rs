//! `${name}` and `${name:default}` in values.
//!
//! Dubbo replaces `${name}` and `$name` once and leaves unknown names unchanged
//! (`ConfigUtils.replaceProperty`). Default values and nested placeholders are features of Spring. Here
//! all of them work, in files and environment variables, within limits.

use std::collections::HashMap;

use super::layer::ConfigLayer;
use super::source::MAX_VALUE;
use super::spelling::variable;

/// Maximum nesting depth of placeholders.
const MAX_DEPTH: usize = 16;

/// Maximum number of placeholders replaced for one value.
const MAX_STEPS: usize = 1000;

/// The result of replacing the placeholders of a value.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ReplacedValue {
    pub(super) value: String,
    /// Names without value and default. Their placeholders stay as written.
    pub(super) unresolved: Vec<String>,
}

/// All values that placeholders can refer to, by name.
pub(super) struct PlaceholderValues {
    /// By the exact name: the index of the strongest layer, and its value.
    exact: HashMap<String, (usize, String)>,
    /// Environment variables, by their names in capitals.
    variables: HashMap<String, (usize, String)>,
}

impl PlaceholderValues {
    /// Collects the values of `layers`, weakest first.
    pub(super) fn new(layers: &[ConfigLayer]) -> PlaceholderValues {
        let mut values = PlaceholderValues {
            exact: HashMap::new(),
            variables: HashMap::new(),
        };
        for (index, layer) in layers.iter().enumerate() {
            for entry in layer.entries.iter().filter(|entry| !entry.value.trim().is_empty()) {
                let value = (index, entry.value.clone());
                if entry.is_variable() {
                    values.variables.insert(entry.key.to_ascii_uppercase(), value.clone());
                }
                values.exact.insert(entry.key.clone(), value);
            }
        }
        values
    }

    /// The value of `name` in the strongest layer that has it.
    fn look_up(&self, name: &str) -> Option<&str> {
        let found = [self.exact.get(name), self.variables.get(&variable(name))];
        // Within one layer the exact name wins.
        let strongest = found.into_iter().flatten().rev().max_by_key(|(layer, _)| *layer)?;
        Some(&strongest.1)
    }
}

/// Replaces the placeholders in `text`.
///
/// # Errors
/// The placeholders are circular, nested too deeply, or produce too much text.
pub(super) fn replace(text: &str, values: &PlaceholderValues) -> Result<ReplacedValue, String> {
    let mut work = PlaceholderResolver {
        values,
        steps: 0,
        unresolved: Vec::new(),
        stack: Vec::new(),
    };
    let value = work.resolve(text)?;
    Ok(ReplacedValue {
        value,
        unresolved: work.unresolved,
    })
}

struct PlaceholderResolver<'a> {
    values: &'a PlaceholderValues,
    steps: usize,
    unresolved: Vec<String>,
    /// The names that are being resolved, outermost first. An empty name stands for a default value.
    stack: Vec<String>,
}

/// A placeholder.
struct Placeholder<'a> {
    name: &'a str,
    default: Option<&'a str>,
    /// The text after `$`, and whether it has braces.
    written: &'a str,
    braced: bool,
}

impl PlaceholderResolver<'_> {
    fn resolve(&mut self, text: &str) -> Result<String, String> {
        if self.stack.len() > MAX_DEPTH {
            return Err(format!("placeholders are nested more than {MAX_DEPTH} levels deep"));
        }
        let mut value = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            value.push_str(before);
            let Some(found) = placeholder(after) else {
                value.push('$');
                rest = after;
                continue;
            };
            self.steps += 1;
            if self.steps > MAX_STEPS {
                return Err(format!("the value needs more than {MAX_STEPS} placeholders"));
            }
            value.push_str(&self.value_of(&found)?);
            if value.len() > MAX_VALUE {
                return Err(format!(
                    "with its placeholders replaced, the value is longer than {MAX_VALUE} bytes"
                ));
            }
            rest = after.get(found.written.len()..).unwrap_or_default();
        }
        value.push_str(rest);
        Ok(value)
    }

    fn value_of(&mut self, found: &Placeholder<'_>) -> Result<String, String> {
        if self.stack.iter().any(|outer| outer == found.name) {
            let circle = self.stack.iter().filter(|name| !name.is_empty()).map(String::as_str);
            let circle: Vec<&str> = circle.skip_while(|name| *name != found.name).collect();
            return Err(format!(
                "circular placeholder `{}`: {} -> {}",
                found.name,
                circle.join(" -> "),
                found.name
            ));
        }
        let (inside, name) = match (self.values.look_up(found.name), found.default) {
            (Some(value), _) => (value, found.name),
            (None, Some(default)) => (default, ""),
            (None, None) => {
                // A `$` without braces is usually a dollar sign.
                if found.braced {
                    self.unresolved.push(found.name.to_owned());
                }
                return Ok(format!("${}", found.written));
            }
        };
        self.stack.push(name.to_owned());
        let value = self.resolve(inside);
        self.stack.pop();
        value
    }
}

/// Parses the placeholder whose `$` precedes `text`.
fn placeholder(text: &str) -> Option<Placeholder<'_>> {
    let Some(inside) = text.strip_prefix('{') else {
        let name = |character: char| character.is_ascii_alphanumeric() || matches!(character, '.' | '_');
        let end = text.find(|character| !name(character)).unwrap_or(text.len());
        let name = text.get(..end).filter(|name| !name.is_empty())?;
        return Some(Placeholder {
            name,
            default: None,
            written: name,
            braced: false,
        });
    };
    let mut depth = 1_usize;
    let end = inside.bytes().position(|byte| {
        match byte {
            b'{' => depth += 1,
            b'}' => depth -= 1,
            _ => {}
        }
        depth == 0
    })?;
    let inside = inside.get(..end)?;
    let (name, default) = match inside.split_once(':') {
        Some((name, default)) => (name.trim(), Some(default)),
        None => (inside.trim(), None),
    };
    let plain = |character: char| character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-' | '[' | ']');
    (!name.is_empty() && name.chars().all(plain)).then_some(Placeholder {
        name,
        default,
        // Includes both braces.
        written: text.get(..end + 2)?,
        braced: true,
    })
}

#[cfg(test)]
mod tests {
    use super::super::layers::Layers;
    use super::*;

    fn values() -> PlaceholderValues {
        let layers = Layers::new()
            .file(
                "f.properties",
                "zk.host=file\nport=2181\nboth=${zk.host}:$port\nloop=${pool}\npool=${loop}\nblank=\n",
            )
            .unwrap()
            .environment([
                ("DUBBO_PORT".to_owned(), "1".to_owned()),
                ("ZK_HOST".to_owned(), "variable".to_owned()),
            ]);
        PlaceholderValues::new(&layers.sorted())
    }

    fn value(text: &str) -> String {
        replace(text, &values()).unwrap().value
    }

    #[test]
    fn a_placeholder_has_the_value_of_the_strongest_layer() {
        assert_eq!(value("zookeeper://${zk.host}:${port}"), "zookeeper://variable:2181");
        assert_eq!(value("${ zk.host }/$port!"), "variable/2181!");
        assert_eq!(value("${both}"), "variable:2181");
    }

    #[test]
    fn a_default_is_used_if_there_is_no_value() {
        assert_eq!(value("${host:10.0.0.1:99}"), "10.0.0.1:99");
        assert_eq!(value("${blank:full}"), "full");
        assert_eq!(value("${host:}"), "");
        assert_eq!(value("${port:1}"), "2181");
        assert_eq!(value("${host:${name:${port}}}"), "2181");
    }

    #[test]
    fn an_unknown_name_stays_as_written_and_is_reported() {
        let replaced = replace("a ${host} $host $ ${} ${a b} ${x", &values()).unwrap();
        assert_eq!(replaced.value, "a ${host} $host $ ${} ${a b} ${x");
        assert_eq!(replaced.unresolved, ["host"]);
    }

    #[test]
    fn a_circular_placeholder_is_an_error_that_shows_the_circle() {
        assert_eq!(
            replace("${loop}", &values()).unwrap_err(),
            "circular placeholder `loop`: loop -> pool -> loop"
        );
    }

    #[test]
    fn nested_placeholders_cannot_exhaust_memory() {
        let bomb: String = (0..15)
            .map(|n| format!("k{n}={}\n", format!("${{k{}}}", n + 1).repeat(10)))
            .collect();
        let layers = Layers::new()
            .file("b.properties", &format!("{bomb}k15=x\n"))
            .unwrap()
            .sorted();
        assert!(
            replace("${k0}", &PlaceholderValues::new(&layers))
                .unwrap_err()
                .contains("more than 1000")
        );
        let deep: String = (0..100).map(|n| format!("k{n}=${{k{}}}\n", n + 1)).collect();
        let layers = Layers::new().file("d.properties", &deep).unwrap().sorted();
        assert!(
            replace("${k0}", &PlaceholderValues::new(&layers))
                .unwrap_err()
                .contains("more than 16 levels deep")
        );
        assert!(
            replace(
                &format!("{}{}", "${a:".repeat(1000), "}".repeat(1000)),
                &PlaceholderValues::new(&layers)
            )
            .is_err()
        );
        let long = format!("long={}\n", "x".repeat(1000));
        let layers = Layers::new().file("l.properties", &long).unwrap().sorted();
        assert!(
            replace(&"${long}".repeat(100), &PlaceholderValues::new(&layers))
                .unwrap_err()
                .contains("longer than")
        );
    }
}
