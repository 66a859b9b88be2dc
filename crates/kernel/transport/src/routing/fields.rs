//! Collects the fields of a request from its headers, its JSON body and its query, and decodes them into the
//! struct of the request. A shell script can so write `POST /v1/drains?address=…` without quoting JSON.

use std::collections::BTreeMap;

use axum::http::{HeaderMap, StatusCode};
use orana_api::{Problem, message};
use orana_core::{nearest_name, percent};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use utoipa::openapi::schema::SchemaType;
use utoipa::openapi::{RefOr, Schema, Type};

use super::document::TypeSchema;
use crate::ApiError;

/// Headers, and the fields that they set.
pub(super) const HEADER_FIELDS: [(&str, &str); 4] = [
    ("Orana-Reason", "reason"),
    ("If-Match", "if_match"),
    ("If-None-Match", "if_none_match"),
    ("Idempotency-Key", "idempotency_key"),
];
const MAX_QUERY_PAIRS: usize = 2_000;

/// How the text of a parameter becomes the value of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FieldKind {
    Text,
    Flag,
    /// A number or an object.
    Json,
}

/// The fields that one kind of request has.
pub(super) struct FieldTable {
    kinds: BTreeMap<String, FieldKind>,
    required: Vec<String>,
}

/// The fields that a client has sent.
pub(super) struct SentFields<'a> {
    table: &'a FieldTable,
    values: Map<String, Value>,
}

fn kind_of(schema: &RefOr<Schema>, components: &[(String, RefOr<Schema>)]) -> FieldKind {
    let of_type = |kind: &Type| match kind {
        Type::Boolean => FieldKind::Flag,
        Type::Integer | Type::Number | Type::Object => FieldKind::Json,
        _ => FieldKind::Text,
    };
    let kind = match schema {
        RefOr::Ref(reference) => {
            let name = reference.ref_location.rsplit('/').next();
            let target = components.iter().find(|(known, _)| Some(known.as_str()) == name);
            target.map(|(_, schema)| kind_of(schema, components))
        }
        RefOr::T(Schema::OneOf(choice)) => choice.items.iter().map(|item| kind_of(item, components)).max(),
        RefOr::T(Schema::Object(object)) => match &object.schema_type {
            SchemaType::Type(kind) => Some(of_type(kind)),
            SchemaType::Array(kinds) => kinds.iter().map(of_type).max(),
            SchemaType::AnyValue => None,
        },
        RefOr::T(_) => None,
    };
    kind.unwrap_or(FieldKind::Text)
}

impl FieldTable {
    pub(super) fn new(request: TypeSchema) -> FieldTable {
        let components = request.components();
        let object = request.object();
        let kinds = object
            .properties
            .iter()
            .map(|(name, schema)| (name.clone(), kind_of(schema, &components)));
        FieldTable {
            kinds: kinds.collect(),
            required: object.required,
        }
    }

    pub(super) fn has(&self, field: &str) -> bool {
        self.kinds.contains_key(field)
    }

    /// Whether an empty value counts. It removes an attribute of a config, and is an error as the scopes of an account.
    fn can_be_cleared(&self, field: &str) -> bool {
        matches!(field, "description" | "tags" | "scopes") || (field == "application" && self.has("tags"))
    }

    /// The query overrules the body, and the body overrules the headers.
    pub(super) fn read(&self, headers: &HeaderMap, json: &[u8], query: &str) -> Result<SentFields<'_>, ApiError> {
        let mut fields = SentFields {
            table: self,
            values: Map::new(),
        };
        for (header, field) in HEADER_FIELDS {
            if let Some(value) = headers.get(header)
                && self.has(field)
            {
                fields.set_text(field, &String::from_utf8_lossy(value.as_bytes()));
            }
        }
        if !json.is_empty() {
            let body: Map<String, Value> = serde_json::from_slice(json)
                .map_err(|error| ApiError::of_status(StatusCode::BAD_REQUEST, format!("invalid body: {error}")))?;
            for (name, value) in body {
                let name = name.replace('-', "_");
                // An unknown field is rejected even without a value.
                if !value.is_null() || !self.has(&name) {
                    fields.values.insert(name, value);
                }
            }
        }
        for (name, text) in parse_query(query)? {
            fields.set_text(&name, &text);
        }
        Ok(fields)
    }
}

/// The values of a repeated name are joined with commas. A name without a value is a flag that is set.
fn parse_query(query: &str) -> Result<BTreeMap<String, String>, ApiError> {
    let mut parameters = BTreeMap::<String, String>::new();
    for (position, pair) in query.split('&').filter(|pair| !pair.is_empty()).enumerate() {
        let (name, value) = pair.split_once('=').unwrap_or((pair, "true"));
        let invalid = |reason| ApiError::of_status(StatusCode::BAD_REQUEST, format!("`{name}` {reason}"));
        if position == MAX_QUERY_PAIRS {
            return Err(invalid("is one parameter too many; send a JSON body"));
        }
        let decode = |text| percent::decode(text).map_err(|_| invalid("is not encoded correctly"));
        let value = decode(value)?;
        parameters
            .entry(decode(name)?.replace('-', "_"))
            .and_modify(|earlier| earlier.extend([",", &value]))
            .or_insert_with(|| value.to_string());
    }
    Ok(parameters)
}

impl SentFields<'_> {
    /// An empty text is mostly the same as no field, because forms send their empty inputs.
    pub(super) fn set_text(&mut self, name: &str, text: &str) {
        let value = match (self.table.kinds.get(name), text) {
            (Some(_), "") if !self.table.can_be_cleared(name) => return,
            (Some(FieldKind::Flag), "true" | "1") => Value::Bool(true),
            (Some(FieldKind::Flag), "false" | "0") => Value::Bool(false),
            (Some(FieldKind::Json), _) => match serde_json::from_str(text) {
                Ok(value @ (Value::Number(_) | Value::Object(_))) => value,
                _ => text.into(),
            },
            _ => text.into(),
        };
        self.values.insert(name.to_owned(), value);
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.values.get(name)
    }

    pub(super) fn asks_for_dry_run(&self) -> bool {
        self.table.has("dry_run") && self.values.get("dry_run") == Some(&Value::Bool(true))
    }

    /// Each error names its field.
    pub(super) fn decode<T: DeserializeOwned>(self) -> Result<T, ApiError> {
        serde_path_to_error::deserialize(self.into_object()?).map_err(invalid_field)
    }

    /// Fails if a field is unknown or missing.
    fn into_object(self) -> Result<Value, ApiError> {
        if let Some(unknown) = self.values.keys().find(|name| !self.table.has(name)) {
            let nearest = nearest_name(unknown, self.table.kinds.keys().map(String::as_str));
            let hint = nearest.map_or(String::new(), |known| format!("; did you mean `{known}`?"));
            return Err(ApiError::field(unknown, format_args!("unknown field{hint}")));
        }
        if let Some(missing) = self.table.required.iter().find(|name| !self.has(name)) {
            let cause = message!(MissingField, "this field is required");
            return Err(ApiError::from(Problem::invalid(missing, cause)));
        }
        Ok(Value::Object(self.values))
    }
}

fn invalid_field(error: serde_path_to_error::Error<serde_json::Error>) -> ApiError {
    ApiError::field(&error.path().to_string(), error.inner())
}

#[cfg(test)]
mod tests {
    use orana_api::changes::{ApplyRuleTemplate, CallTimeout, RuleTemplateKind};

    use super::*;

    fn decode(body: &str, query: &str) -> Result<ApplyRuleTemplate, String> {
        let headers = HeaderMap::from_iter([("orana-reason".parse().unwrap(), "slow".parse().unwrap())]);
        let table = FieldTable::new(TypeSchema::of::<ApplyRuleTemplate>());
        let decoded = table
            .read(&headers, body.as_bytes(), query)
            .and_then(SentFields::decode);
        decoded.map_err(|error| {
            let problem = error.into_problem();
            problem
                .field
                .unwrap_or_else(|| StatusCode::from_u16(problem.status).unwrap().to_string())
        })
    }

    #[test]
    fn body_and_query_give_the_same_request() {
        let expected = ApplyRuleTemplate {
            service: Some(vec!["a".to_owned(), "b".to_owned()].into()),
            timeout: Some(CallTimeout::Millis(250)),
            tag: Some("7".to_owned()),
            dry_run: true,
            reason: Some("slow".to_owned()),
            ..ApplyRuleTemplate::new(RuleTemplateKind::Timeout)
        };
        for (body, query) in [
            (
                r#"{"template":"timeout","service":["a","b"],"timeout":250,"tag":"7","dry_run":true,"remove":null}"#,
                "",
            ),
            (
                "",
                "template=timeout&service=a&service=b&timeout=250&tag=7&dry-run&method=",
            ),
            (
                r#"{"template":"timeout","service":"a,b","timeout":1}"#,
                "timeout=250&tag=7&dry_run=1",
            ),
        ] {
            assert_eq!(decode(body, query), Ok(expected.clone()), "{body} {query}");
        }
    }

    #[test]
    fn an_error_names_the_field() {
        for (body, query, wrong) in [
            ("", "", "template"),
            ("", "template=sleep", "template"),
            ("", "template=tag&dryrun=true", "dryrun"),
            ("", "template=tag&dry_run=yes", "dry_run"),
            (r#"{"template":"tag","dryrun":null}"#, "", "dryrun"),
            (r#"{"template":"tag","weight":-1}"#, "", "weight"),
            ("[]", "", "400 Bad Request"),
            ("", "template=%zz", "400 Bad Request"),
        ] {
            assert_eq!(decode(body, query), Err(wrong.to_owned()), "{body} {query}");
        }
    }
}
