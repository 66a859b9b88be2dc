//! Prepares the arguments of a test call from the types in Dubbo's `FullServiceDefinition`.

use std::collections::HashMap;

use serde_json::{Map, Value, json};

const MAX_DEPTH: usize = 6;
/// Clients write the definition, and its types can refer to each other. Further fields of a service are left out.
const MAX_FIELDS: usize = 5_000;
/// A name is copied into each use of its type.
const MAX_NAME_BYTES: usize = 200;

pub(crate) struct ExampleBuilder<'d> {
    definitions: HashMap<&'d str, &'d Value>,
    /// The classes whose fields are being filled.
    open: Vec<&'d str>,
    free_fields: usize,
}

/// Dubbo 3 names the type of a field, and Dubbo 2.7 nests its definition.
fn type_name(reference: &Value) -> &str {
    reference.as_str().or(reference["type"].as_str()).unwrap_or_default()
}

/// The example of a type of Java itself.
fn standard_example(class: &str) -> Option<Value> {
    let name = class.rsplit('.').next().unwrap_or_default();
    if name != class && !class.starts_with("java.") {
        return None;
    }
    Some(match name.to_ascii_lowercase().as_str() {
        "string" | "char" | "character" => json!(""),
        "boolean" => json!(false),
        "int" | "integer" | "long" | "short" | "byte" | "double" | "float" | "bigdecimal" | "biginteger" => json!(0),
        "date" | "timestamp" => json!("2000-01-01 00:00:00"),
        "localdate" => json!("2000-01-01"),
        "localdatetime" => json!("2000-01-01T00:00:00"),
        name if name.ends_with("list") || name.ends_with("set") || name == "collection" => json!([]),
        _ => json!({}),
    })
}

impl<'d> ExampleBuilder<'d> {
    /// `types` is the field of that name.
    pub(crate) fn new(types: &'d Value) -> ExampleBuilder<'d> {
        let types = types.as_array().into_iter().flatten();
        ExampleBuilder {
            definitions: types.map(|definition| (type_name(definition), definition)).collect(),
            open: Vec::new(),
            free_fields: MAX_FIELDS,
        }
    }

    /// An array with a value for each of these Java types.
    pub(crate) fn arguments(&mut self, types: &[String]) -> Value {
        types.iter().map(|name| self.example(name)).collect()
    }

    fn example(&mut self, name: &str) -> Value {
        if let Some(item) = name.strip_suffix("[]") {
            return self.list_of(item);
        }
        let (class, parameters) = name.split_once('<').unwrap_or((name, ""));
        match standard_example(class) {
            Some(Value::Array(_)) => self.list_of(parameters.trim_end_matches('>')),
            Some(value) => value,
            None => self.object(name, class),
        }
    }

    /// Only an item with fields shows more than an empty list does.
    fn list_of(&mut self, item: &str) -> Value {
        if item.ends_with("[]") || item.contains('<') || standard_example(item).is_some() {
            return json!([]);
        }
        match self.object(item, item) {
            Value::Null => json!([]),
            value => json!([value]),
        }
    }

    fn object(&mut self, name: &str, class: &str) -> Value {
        let known = self.definitions.get(name).or(self.definitions.get(class));
        let Some(definition) = known.copied() else {
            return json!({});
        };
        let constant = definition["enum"][0].as_str().or(definition["enums"][0].as_str());
        if let Some(constant) = constant.filter(|constant| constant.len() <= MAX_NAME_BYTES) {
            return json!(constant);
        }
        if self.open.len() == MAX_DEPTH || self.open.contains(&type_name(definition)) {
            return Value::Null;
        }
        self.open.push(type_name(definition));
        let mut fields = Map::new();
        for (field, reference) in definition["properties"].as_object().into_iter().flatten() {
            if self.free_fields == 0 {
                break;
            }
            self.free_fields -= 1;
            if field.len() <= MAX_NAME_BYTES {
                fields.insert(field.clone(), self.example(type_name(reference)));
            }
        }
        self.open.pop();
        Value::Object(fields)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_example_has_the_fields_of_its_type() {
        let types = json!([
            {"type": "a.Order", "properties": {"items": "java.util.List<a.Item>", "parent": "a.Order", "state": "a.State"}},
            {"type": "a.Item", "properties": {"count": {"type": "int"}, "sku": {"type": "java.lang.String"}}},
            {"type": "a.State", "enum": ["OPEN", "PAID"]},
        ]);
        let item = json!({"count": 0, "sku": ""});
        for (name, expected) in [
            ("java.lang.String", json!("")),
            ("boolean", json!(false)),
            ("long", json!(0)),
            ("int[]", json!([])),
            ("java.util.List", json!([])),
            ("java.util.Map<java.lang.String,a.Item>", json!({})),
            ("a.Unknown", json!({})),
            ("a.Item[]", json!([item])),
            ("a.Order", json!({"items": [item], "parent": null, "state": "OPEN"})),
        ] {
            let arguments = ExampleBuilder::new(&types).arguments(&[name.to_owned()]);
            assert_eq!(arguments, json!([expected]), "{name}");
        }
    }
}
