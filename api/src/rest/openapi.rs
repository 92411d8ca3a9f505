//! Generates the OpenAPI 3.1 document from the route table.

use schemars::generate::{SchemaGenerator, SchemaSettings};
use serde_json::{Map, Value, json};

use super::{
    dto::{ID_PATTERN, ProblemDetails},
    permission::RouteAccess,
    route::{ApiRoute, MakeSchema, ParameterKind, QueryParameter, SuccessResponse},
};
use crate::ingress::sse;

fn generator(serialize: bool) -> SchemaGenerator {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.definitions_path = "/components/schemas".into();
        settings.meta_schema = None;
    });
    if serialize {
        settings.for_serialize().into_generator()
    } else {
        settings.into_generator()
    }
}

/// Returns the schema of each operation's request body, and the components they reference.
pub(crate) fn request_schemas(routes: &[ApiRoute]) -> (Vec<(&'static str, Value)>, Value) {
    let mut generator = generator(false);
    let schemas = routes.iter().filter_map(|route| {
        let make_schema = route.request?;
        Some((route.id, make_schema(&mut generator).to_value()))
    });
    let schemas = schemas.collect();
    (schemas, Value::Object(generator.take_definitions(true)))
}

/// Builds the document.
pub(crate) fn document(routes: &[ApiRoute]) -> Value {
    let (requests, request_definitions) = request_schemas(routes);
    let mut response_schemas = generator(true);
    let mut paths: Map<String, Value> = Map::new();
    for route in routes {
        let body = requests.iter().find(|(id, _)| *id == route.id);
        let operation = operation(route, body.map(|(_, schema)| schema), &mut response_schemas);
        let path = paths.entry(route.path).or_insert_with(|| json!({}));
        if let Value::Object(methods) = path {
            methods.insert(route.method.as_str().to_lowercase(), operation);
        }
    }
    paths.insert(sse::PATH.to_owned(), sse_path_item(&mut response_schemas));
    let mut schemas = response_schemas.take_definitions(true);
    // If a type is used in both requests and responses, the request schema wins. The two differ
    // only in that responses always include every field.
    if let Value::Object(request_definitions) = request_definitions {
        for (name, schema) in request_definitions {
            schemas.insert(name, schema);
        }
    }
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Hermod",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "The REST API of a Hermod node. Errors are problem documents (RFC 9457).",
            "license": {"name": "MIT OR Apache-2.0", "identifier": "MIT OR Apache-2.0"},
        },
        "servers": [{"url": "/"}],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                "session": {"type": "apiKey", "in": "cookie", "name": super::identity::COOKIE_NAME},
                "token": {"type": "http", "scheme": "bearer"},
                "registration": {
                    "type": "apiKey", "in": "header", "name": "X-Worker-Registration-Token",
                },
            },
        },
    })
}

fn operation(
    route: &ApiRoute,
    body: Option<&Value>,
    response_schemas: &mut SchemaGenerator,
) -> Value {
    let mut operation = json!({
        "operationId": route.id,
        "summary": route.summary,
        "tags": [route.area()],
        "x-role": role(route.access),
        "security": security(route.access),
        "parameters": parameters(route),
        "responses": responses(route, response_schemas),
    });
    if let Some(schema) = body {
        operation["requestBody"] = json!({
            "required": !route.is_body_optional,
            "content": {"application/json": {"schema": schema}},
        });
    }
    if route.takes_file {
        operation["requestBody"] = json!({
            "required": true,
            "content": {"application/octet-stream": {}},
        });
    }
    if route.short_form_handler.is_some() {
        operation["requestBody"]["description"] =
            "A workflow in the short form, `{id, source, steps, sink}`, \
            is also accepted. `hermod validate --print-schema` prints its schema."
                .into();
    }
    operation
}

/// Returns the `x-role` value for an access level.
pub(crate) fn role(access: RouteAccess) -> &'static str {
    match access {
        RouteAccess::Public => "Public",
        RouteAccess::Own => "Own",
        RouteAccess::Role(role) => role.as_str(),
        RouteAccess::Registration => "Registration",
    }
}

fn security(access: RouteAccess) -> Value {
    match access {
        RouteAccess::Public => json!([]),
        RouteAccess::Registration => json!([{"session": []}, {"token": []}, {"registration": []}]),
        RouteAccess::Own | RouteAccess::Role(_) => json!([{"session": []}, {"token": []}]),
    }
}

fn parameters(route: &ApiRoute) -> Value {
    let path_params = route.path_params().map(|name| {
        let schema = match name {
            "version" | "seq" => json!({"type": "integer", "minimum": 0}),
            _ => json!({"type": "string", "pattern": ID_PATTERN}),
        };
        json!({"name": name, "in": "path", "required": true, "schema": schema})
    });
    let query = route.parameters.iter().map(|parameter| {
        let mut query = json!({
            "name": parameter.name,
            "in": "query",
            "description": parameter.summary,
            "schema": parameter_schema(parameter),
        });
        if parameter.is_required {
            query["required"] = true.into();
        }
        query
    });
    let mut parameters: Vec<Value> = path_params.chain(query).collect();
    if route.if_match {
        parameters.push(json!({
            "name": "If-Match",
            "in": "header",
            "required": true,
            "description": "The `ETag` of the version that the change is based on",
            "schema": {"type": "string", "pattern": "^\"[0-9]+\"$"},
        }));
    }
    if route.is_unsafe() && route.access != RouteAccess::Public {
        parameters.push(json!({
            "name": "X-CSRF-Token",
            "in": "header",
            "description": "Required with a session: the `csrf_token` from `GET /api/me`",
            "schema": {"type": "string"},
        }));
    }
    parameters.into()
}

fn parameter_schema(parameter: &QueryParameter) -> Value {
    match parameter.kind {
        ParameterKind::Text => json!({"type": "string", "maxLength": 200}),
        ParameterKind::List => {
            json!({"type": "string", "maxLength": super::middleware::MAX_QUERY_LIST_BYTES})
        }
        ParameterKind::Choice(choices) => json!({"type": "string", "enum": choices}),
        ParameterKind::Flag => json!({"type": "boolean"}),
        ParameterKind::Number(min, max) => {
            json!({"type": "integer", "minimum": min, "maximum": max})
        }
    }
}

fn responses(route: &ApiRoute, response_schemas: &mut SchemaGenerator) -> Value {
    let mut responses = Map::new();
    let (status, mut success) = match route.success {
        SuccessResponse::Json(status, make_schema) => (
            status,
            response_object("Success", "application/json", make_schema, response_schemas),
        ),
        SuccessResponse::Empty(status) => (status, json!({"description": "Success"})),
        SuccessResponse::Events(events) => (200, event_stream_response(events, response_schemas)),
    };
    if route.etag {
        success["headers"] = json!({"ETag": {"schema": {"type": "string"}}});
    }
    responses.insert(status.to_string(), success);
    for status in route.error_statuses() {
        responses.insert(status.to_string(), problem_response(response_schemas));
    }
    responses.into()
}

/// Describes an event stream. Event payloads go in `x-events`, because `OpenAPI` cannot express
/// them.
fn event_stream_response(
    events: &[(&str, MakeSchema)],
    response_schemas: &mut SchemaGenerator,
) -> Value {
    let names: Vec<_> = events.iter().map(|(name, _)| *name).collect();
    let schemas = events.iter().map(|(name, make_schema)| {
        let schema = make_schema(response_schemas).to_value();
        ((*name).to_owned(), schema)
    });
    let schemas: Map<String, Value> = schemas.collect();
    json!({
        "description": format!("Server-sent events: `{}`", names.join("`, `")),
        "content": {"text/event-stream": {"schema": {"type": "string"}, "x-events": schemas}},
    })
}

/// Describes the streams that sinks publish. They are not in the route table, because nodes without
/// an API serve them too.
fn sse_path_item(response_schemas: &mut SchemaGenerator) -> Value {
    let query = [
        ("stream", "Name of the stream"),
        (
            "token",
            "The stream's token, if it requires one. May be sent as `Authorization: Bearer` instead",
        ),
        (
            "last_event_id",
            "ID of the last event received. The `Last-Event-ID` header takes precedence",
        ),
    ];
    let parameters = query.map(|(name, summary)| {
        let schema = json!({"type": "string", "maxLength": 1000});
        let required = name == "stream";
        json!({"name": name, "in": "query", "required": required, "description": summary, "schema": schema})
    });
    let mut responses = Map::new();
    let description = "Server-sent events: one per message, `binary` for non-text messages, and `gap` if messages were missed";
    let stream = json!({"description": description, "content": {"text/event-stream": {"schema": {"type": "string"}}}});
    responses.insert("200".to_owned(), stream);
    for status in [400, 401, 404, 429, 503] {
        responses.insert(status.to_string(), problem_response(response_schemas));
    }
    json!({"get": {
        "operationId": "readStream",
        "summary": "Subscribes to the stream of an `sse` sink",
        "tags": ["streams"],
        "x-role": "Public",
        "security": [],
        "parameters": parameters,
        "responses": responses,
    }})
}

fn response_object(
    description: &str,
    content_type: &str,
    make_schema: MakeSchema,
    response_schemas: &mut SchemaGenerator,
) -> Value {
    let schema = make_schema(response_schemas).to_value();
    json!({"description": description, "content": {content_type: {"schema": schema}}})
}

fn problem_response(response_schemas: &mut SchemaGenerator) -> Value {
    response_object(
        "A problem document",
        "application/problem+json",
        super::route::schema::<ProblemDetails>,
        response_schemas,
    )
}
