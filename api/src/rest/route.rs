//! Route definitions: the access rule, parameters, schemas and handler of each operation.

use std::{future::Future, pin::Pin, sync::Arc};

use hyper::Method;
use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::{
    context::ApiContext,
    permission::{RouteAccess, RoutePermission},
    request::{ApiRequest, ApiResponse},
};
use crate::http::problem::HttpProblem;

/// The type of a query parameter.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ParameterKind {
    /// A string of up to 200 characters.
    Text,
    /// Items that are separated by commas.
    List,
    /// An integer in the given inclusive range.
    Number(u64, u64),
    /// `true` or `false`.
    Flag,
    /// One of these strings.
    Choice(&'static [&'static str]),
}

/// A query parameter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct QueryParameter {
    pub(crate) name: &'static str,
    pub(crate) kind: ParameterKind,
    pub(crate) summary: &'static str,
    pub(crate) is_required: bool,
}

impl QueryParameter {
    /// Creates an optional parameter.
    pub(crate) const fn new(
        name: &'static str,
        kind: ParameterKind,
        summary: &'static str,
    ) -> Self {
        Self {
            name,
            kind,
            summary,
            is_required: false,
        }
    }

    /// Marks the parameter as required.
    pub(crate) const fn required(self) -> Self {
        Self {
            is_required: true,
            ..self
        }
    }
}

/// Generates the schema of a type.
pub(crate) type MakeSchema = fn(&mut SchemaGenerator) -> Schema;

/// The response of a successful request.
#[derive(Clone, Copy)]
pub(crate) enum SuccessResponse {
    /// A JSON document.
    Json(u16, MakeSchema),
    /// A status without a body.
    Empty(u16),
    /// Server-sent events, with the name and payload schema of each.
    Events(&'static [(&'static str, MakeSchema)]),
}

pub(crate) type HandlerFuture =
    Pin<Box<dyn Future<Output = Result<ApiResponse, HttpProblem>> + Send>>;

/// A route's handler function.
pub(crate) type RouteHandler = fn(Arc<ApiContext>, ApiRequest) -> HandlerFuture;

/// An entry in the route table.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool is an independent property"
)]
pub(crate) struct ApiRoute {
    pub(crate) method: Method,
    pub(crate) path: &'static str,
    pub(crate) id: &'static str,
    pub(crate) summary: &'static str,
    pub(crate) access: RouteAccess,
    pub(crate) parameters: Vec<QueryParameter>,
    pub(crate) request: Option<MakeSchema>,
    /// Whether the body may be omitted.
    pub(crate) is_body_optional: bool,
    /// Whether the body is a file, which the handler reads itself.
    pub(crate) takes_file: bool,
    pub(crate) success: SuccessResponse,
    /// Error statuses in addition to those implied by the other fields.
    pub(crate) extra_errors: &'static [u16],
    /// Whether `If-Match` is required.
    pub(crate) if_match: bool,
    /// Whether the response has an `ETag`.
    pub(crate) etag: bool,
    /// Whether unknown query parameters are accepted.
    pub(crate) any_query: bool,
    pub(crate) handler: RouteHandler,
    /// The handler for a body that is a workflow in the short form. It validates the body itself.
    pub(crate) short_form_handler: Option<RouteHandler>,
}

/// Creates a route. The access rule is a required argument, so that it cannot be forgotten.
pub(crate) fn route(
    (method, path): (Method, &'static str),
    id: &'static str,
    access: RouteAccess,
    summary: &'static str,
    success: SuccessResponse,
    handler: RouteHandler,
) -> ApiRoute {
    ApiRoute {
        method,
        path,
        id,
        summary,
        access,
        parameters: Vec::new(),
        request: None,
        is_body_optional: false,
        takes_file: false,
        success,
        extra_errors: &[],
        if_match: false,
        etag: false,
        any_query: false,
        handler,
        short_form_handler: None,
    }
}

/// Generates the schema of `T`.
pub(crate) fn schema<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<T>()
}

/// Declares a 200 response with a JSON body of type `T`.
pub(crate) fn json<T: JsonSchema>() -> SuccessResponse {
    SuccessResponse::Json(200, schema::<T>)
}

/// Declares a 201 response with a JSON body of type `T`.
pub(crate) fn created<T: JsonSchema>() -> SuccessResponse {
    SuccessResponse::Json(201, schema::<T>)
}

/// Declares a 202 response with a JSON body of type `T`.
pub(crate) fn accepted<T: JsonSchema>() -> SuccessResponse {
    SuccessResponse::Json(202, schema::<T>)
}

impl ApiRoute {
    /// Returns the API area that the route belongs to, which is the path segment after `/api/`.
    pub(crate) fn area(&self) -> &'static str {
        self.path.split('/').nth(2).unwrap_or_default()
    }

    /// Returns what a caller needs to use the route.
    pub(crate) fn permission(&self) -> RoutePermission {
        RoutePermission {
            id: self.id,
            access: self.access,
            area: self.area(),
        }
    }

    /// Declares a request body of type `T`.
    pub(crate) fn body<T: JsonSchema>(mut self) -> Self {
        self.request = Some(schema::<T>);
        self
    }

    /// Declares a request body of type `T` that may be omitted or `null`.
    pub(crate) fn optional_body<T: JsonSchema>(mut self) -> Self {
        self.is_body_optional = true;
        self.body::<Option<T>>()
    }

    /// Declares that the request body is a file.
    pub(crate) fn file_body(mut self) -> Self {
        self.takes_file = true;
        self
    }

    /// Also accepts a workflow in the short form as the body.
    pub(crate) fn or_short_form(mut self, handler: RouteHandler) -> Self {
        self.short_form_handler = Some(handler);
        self
    }

    /// Returns the short form's handler, if `body` is meant for it.
    pub(crate) fn short_form_handler_for(&self, body: &serde_json::Value) -> Option<RouteHandler> {
        self.short_form_handler
            .filter(|_| hermod_engine::internal::is_short_form(body))
    }

    /// Adds query parameters.
    pub(crate) fn query(mut self, parameters: &[QueryParameter]) -> Self {
        self.parameters.extend_from_slice(parameters);
        self
    }

    /// Requires an `If-Match` header with the version that the change is based on.
    pub(crate) fn if_match(mut self) -> Self {
        self.if_match = true;
        self
    }

    /// Declares an `ETag` header in the response.
    pub(crate) fn etag(mut self) -> Self {
        self.etag = true;
        self
    }

    /// Accepts unknown query parameters, for routes that third parties call.
    pub(crate) fn any_query(mut self) -> Self {
        self.any_query = true;
        self
    }

    /// Declares additional error statuses.
    pub(crate) fn errors(mut self, statuses: &'static [u16]) -> Self {
        self.extra_errors = statuses;
        self
    }

    /// Returns the names of the path parameters.
    pub(crate) fn path_params(&self) -> impl Iterator<Item = &'static str> {
        self.path
            .split('/')
            .filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'))
    }

    /// Returns whether the route can modify state.
    pub(crate) fn is_unsafe(&self) -> bool {
        self.method != Method::GET
    }

    /// Returns all error statuses that the route can respond with.
    pub(crate) fn error_statuses(&self) -> Vec<u16> {
        let mut statuses = vec![400, 500, 503, 504];
        statuses.extend(self.extra_errors);
        if self.access != RouteAccess::Public {
            statuses.extend([401, 403]);
        }
        if self.path_params().next().is_some() {
            statuses.push(404);
        }
        if self.request.is_some() || self.takes_file {
            statuses.extend([408, 413, 415, 422]);
        }
        if self.is_unsafe() {
            statuses.push(507);
        }
        if self.if_match {
            statuses.extend([412, 428]);
        }
        statuses.sort_unstable();
        statuses.dedup();
        statuses
    }
}
