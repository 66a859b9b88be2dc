//! Tells utoipa about the requests of `orana-api`: their schemas become parameters, bodies and responses.

use std::borrow::Cow;

use axum::http::{Method, StatusCode};
use orana_access::Role;
use orana_api::{Problem, RequestInput};
use utoipa::openapi::extensions::ExtensionsBuilder;
use utoipa::openapi::path::{OperationBuilder, Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::{KnownFormat, SchemaFormat, SchemaType};
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{
    ComponentsBuilder, Content, HttpMethod, Info, Object, OneOf, OpenApi, OpenApiBuilder, Paths, Ref, RefOr, Required,
    Response, ResponseBuilder, Schema, Type,
};
use utoipa::{PartialSchema, ToSchema};

use super::dispatch::RouteSpec;
use super::export::{CSV_TYPE, JSON_LINES_TYPE};
use super::fields::HEADER_FIELDS;
use crate::PROBLEM_TYPE;

pub(super) const PATH: &str = "/v1/openapi.json";
const JSON_TYPE: &str = "application/json";

/// Named schemas, for the components of the document.
type Schemas = Vec<(String, RefOr<Schema>)>;

/// A type's implementation of [`ToSchema`] as a value, so that the code that reads schemas is not generic.
#[derive(Clone, Copy)]
pub(super) struct TypeSchema {
    name: fn() -> Cow<'static, str>,
    schema: fn() -> RefOr<Schema>,
    add_components: fn(&mut Schemas),
}

impl TypeSchema {
    pub(super) fn of<T: ToSchema>() -> TypeSchema {
        TypeSchema {
            name: T::name,
            schema: T::schema,
            add_components: T::schemas,
        }
    }

    /// The fields of a struct. Other types have none.
    pub(super) fn object(self) -> Object {
        match (self.schema)() {
            RefOr::T(Schema::Object(object)) => object,
            _ => Object::new(),
        }
    }

    /// The schemas that this type refers to.
    pub(super) fn components(self) -> Schemas {
        let mut schemas = Schemas::new();
        (self.add_components)(&mut schemas);
        schemas
    }

    /// Adds the type and its components to `schemas`, and returns a reference to the type.
    fn reference(self, schemas: &mut Schemas) -> RefOr<Schema> {
        let name = (self.name)();
        schemas.extend(self.components());
        schemas.push((name.to_string(), (self.schema)()));
        Ref::from_schema_name(name).into()
    }
}

/// Any bytes.
pub struct BinaryBody;

impl PartialSchema for BinaryBody {
    fn schema() -> RefOr<Schema> {
        let format = SchemaFormat::KnownFormat(KnownFormat::Binary);
        Object::builder().schema_type(Type::String).format(Some(format)).into()
    }
}

impl ToSchema for BinaryBody {}

/// The document without paths.
pub(super) fn frame() -> OpenApi {
    let mut schemas = Schemas::new();
    TypeSchema::of::<Problem>().reference(&mut schemas);
    let components = ComponentsBuilder::new()
        .schemas_from_iter(schemas)
        .security_scheme("user", SecurityScheme::Http(Http::new(HttpAuthScheme::Basic)))
        .security_scheme("token", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    let scheme = |name| SecurityRequirement::new(name, [""; 0]);
    OpenApiBuilder::new()
        .info(Info::new("Orana", env!("CARGO_PKG_VERSION")))
        .components(Some(components.build()))
        .security(Some([SecurityRequirement::default(), scheme("user"), scheme("token")]))
        .build()
}

/// Adds the path of the document itself.
pub(super) fn finish(document: &mut OpenApi, role: Option<Role>) {
    let response = ResponseBuilder::new()
        .description("OpenAPI 3.1")
        .content(JSON_TYPE, Content::new(Some(Object::new())));
    let operation = OperationBuilder::new()
        .operation_id(Some("get_openapi"))
        .summary(Some("Shows this description."))
        .response("200", response);
    let mut paths = Paths::new();
    paths.add_path_operation(PATH, vec![HttpMethod::Get], operation);
    complete(&mut paths, role);
    document.paths.merge(paths);
    // axum marks a placeholder that can contain slashes with a star, which OpenAPI does not know.
    let paths = std::mem::take(&mut document.paths.paths).into_iter();
    document.paths.paths = paths.map(|(path, item)| (path.replace("{*", "{"), item)).collect();

    let schemas = document
        .components
        .iter_mut()
        .flat_map(|components| components.schemas.values_mut());
    for schema in schemas {
        if let RefOr::T(Schema::OneOf(union)) = schema
            && let Some(object) = merge_single_key_objects(union)
        {
            *schema = object.into();
        }
    }
}

/// Describes an externally tagged enum as one object that has exactly one of its properties. Client generators turn
/// that into one class, whereas a union gets a numbered class per variant, or fails in openapi-python-client.
fn merge_single_key_objects(union: &OneOf) -> Option<Object> {
    let mut merged = Object::builder()
        .description(union.description.clone())
        .min_properties(Some(1))
        .max_properties(Some(1))
        .build();
    for variant in &union.items {
        match variant {
            RefOr::T(Schema::Object(object)) if object.properties.len() == 1 => {
                merged.properties.extend(object.properties.clone());
            }
            _ => return None,
        }
    }
    (merged.properties.len() == union.items.len()).then_some(merged)
}

/// Adds what all operations have: the role, the topic, and the form of errors.
pub(super) fn complete(paths: &mut Paths, role: Option<Role>) {
    let problem = ResponseBuilder::new()
        .description("A problem, as in RFC 9457.")
        .content(PROBLEM_TYPE, Content::new(Some(Ref::from_schema_name(Problem::name()))))
        .build();
    for (path, item) in &mut paths.paths {
        let topic = path.split(['/', '.']).nth(2).unwrap_or_default();
        for operation in [
            &mut item.get,
            &mut item.put,
            &mut item.post,
            &mut item.patch,
            &mut item.delete,
        ]
        .into_iter()
        .flatten()
        {
            operation.tags = Some(vec![topic.to_owned()]);
            operation.extensions = Some(ExtensionsBuilder::new().add("x-role", role.map(Role::name)).build());
            for statuses in ["4XX", "5XX"] {
                operation
                    .responses
                    .responses
                    .insert(statuses.to_owned(), problem.clone().into());
            }
        }
    }
}

/// Describes a route.
pub(super) fn describe(route: &RouteSpec) -> (Schemas, Paths) {
    let mut schemas = route.request.components();
    let request = route.request.object();
    let mut operation = OperationBuilder::new()
        .operation_id(Some(snake_case(&(route.request.name)())))
        .summary(request.description.clone())
        .parameters(Some(parameters(&request, route.path, route.input)));

    let body = match route.input {
        RequestInput::Query => None,
        RequestInput::Json => Some((JSON_TYPE, route.request.reference(&mut schemas))),
        RequestInput::Text => Some(("text/plain", String::schema())),
    };
    if let Some((content_type, schema)) = body {
        let body = RequestBodyBuilder::new()
            .required(Some(Required::True))
            .content(content_type, Content::new(Some(schema)));
        operation = operation.request_body(Some(body.build()));
    }

    let mut response = ResponseBuilder::new()
        .description("The response.")
        .content(JSON_TYPE, Content::new(Some(route.response.reference(&mut schemas))));
    if route.can_export {
        for content_type in [JSON_LINES_TYPE, CSV_TYPE] {
            response = response.content(content_type, Content::new(Some(String::schema())));
        }
    }
    let response: Response = response.build();
    let of_dry_run = route.fields.has("dry_run").then_some(StatusCode::OK);
    for status in [Some(route.status), route.other_status, of_dry_run]
        .into_iter()
        .flatten()
    {
        operation = operation.response(status.as_str(), response.clone());
    }

    let method = match route.method {
        Method::POST => HttpMethod::Post,
        Method::PUT => HttpMethod::Put,
        Method::PATCH => HttpMethod::Patch,
        Method::DELETE => HttpMethod::Delete,
        _ => HttpMethod::Get,
    };
    let mut paths = Paths::new();
    paths.add_path_operation(route.path, vec![method], operation);
    (schemas, paths)
}

/// The placeholders of the path, and the fields that do not travel in a JSON body.
fn parameters(request: &Object, path: &str, input: RequestInput) -> Vec<Parameter> {
    let parameter = |name: &str, place, is_required| {
        let required = if is_required { Required::True } else { Required::False };
        ParameterBuilder::new()
            .name(name)
            .parameter_in(place)
            .required(required)
    };
    let mut parameters = Vec::new();
    for name in path
        .split('/')
        .filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'))
    {
        parameters.push(
            parameter(name, ParameterIn::Path, true)
                .schema(Some(String::schema()))
                .build(),
        );
    }
    if input == RequestInput::Json {
        return parameters;
    }
    for (name, schema) in &request.properties {
        let header = HEADER_FIELDS
            .iter()
            .find(|(header, field)| field == name && header.starts_with("If-"));
        let builder = match header {
            Some((header, _)) => parameter(header, ParameterIn::Header, false),
            None => parameter(name, ParameterIn::Query, request.required.contains(name)),
        };
        let schema = without_null(schema);
        let description = match &schema {
            RefOr::T(Schema::Object(object)) => object.description.clone(),
            RefOr::Ref(reference) => Some(reference.description.clone()),
            RefOr::T(_) => None,
        };
        parameters.push(builder.description(description).schema(Some(schema)).build());
    }
    parameters
}

/// An optional parameter is left out, and never `null`.
fn without_null(schema: &RefOr<Schema>) -> RefOr<Schema> {
    match schema {
        // utoipa puts `null` first.
        RefOr::T(Schema::OneOf(choice)) => choice.items.last().unwrap_or(schema).clone(),
        RefOr::T(Schema::Object(object)) => {
            let mut object = object.clone();
            if let SchemaType::Array(kinds) = &object.schema_type
                && let Some(kind) = kinds.iter().find(|kind| **kind != Type::Null)
            {
                object.schema_type = kind.clone().into();
            }
            object.into()
        }
        _ => schema.clone(),
    }
}

fn snake_case(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push('_');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
