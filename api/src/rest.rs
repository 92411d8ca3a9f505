//! The REST API: the route table and its handlers.
//!
//! The router, role checks, OpenAPI document, and parameter and body validation are all derived
//! from the table. A route exists only if it is in the table, and every entry declares a role.

mod alert;
mod audit;
mod bundle;
mod connection;
mod connection_use;
mod connector_kind;
mod connectors;
mod context;
pub(crate) mod cors;
mod dead_letter;
mod deferred_versions;
mod dependents;
mod draft;
mod endpoints;
mod error;
mod etag;
mod events;
mod filter;
mod fleet;
mod history;
mod identity;
mod job;
mod label;
mod login_audit;
mod messages;
mod middleware;
mod named_connection;
mod oidc;
mod openapi;
mod options;
mod overview;
mod ownership;
mod page;
mod permission;
mod publication;
mod pushed;
mod request;
mod resources;
mod role;
mod route;
mod routes;
mod schema;
mod scope;
mod scoped_context;
pub(crate) mod secret;
mod session;
mod sessions;
mod setting;
mod short_form;
mod sign_in;
mod sink_control;
mod source_key;
mod status_cache;
mod stream;
mod tables;
mod tap;
mod token;
mod trace;
mod two_factor;
mod upload;
pub(crate) mod upload_store;
mod url_paths;
mod user;
mod validation;
mod verification;
mod workflow;

use hermod_model::resources as dto;

use std::sync::{Arc, OnceLock};

use axum::{Router, body::Body};
use hermod_sdk::Secret;
use hermod_storage::registry::MetadataRegistry;
use hyper::Response;
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::{
    Ui,
    access::{LoginRateLimiter, PasswordService},
    platform::PlatformServices,
};
use context::{ApiContext, ApiServices};
use cors::AllowedOrigins;
use login_audit::LoginAudit;
use route::ApiRoute;
use status_cache::WorkflowStatusCache;
use validation::RequestValidators;

pub(crate) use context::IngressAddresses;
pub use cors::HstsOptions;
pub use options::{ApiError, ApiOptions};

/// Prefix of all API paths.
pub(crate) const PREFIX: &str = "/api";

/// Maximum number of concurrent event streams.
const MAX_EVENT_STREAMS: usize = 256;

/// The REST API for a store and a node. Pass it to [`Server::with_api`](crate::Server::with_api).
#[derive(Clone)]
pub struct RestApi {
    pub(crate) router: Router,
    options: Arc<ApiOptions>,
    hsts: HstsOptions,
    ingress_address: Arc<OnceLock<IngressAddresses>>,
}

impl RestApi {
    /// Sets the ingress address, once the server has bound its listeners.
    pub(crate) fn set_ingress_address(&self, ingress_address: IngressAddresses) {
        self.ingress_address.get_or_init(|| ingress_address);
    }

    /// Adds the security headers to a response that the API router did not produce.
    pub(crate) fn add_security_headers(&self, https: bool, response: &mut Response<Body>) {
        cors::add_security_headers(&self.options, self.hsts, https, response);
    }

    /// Returns the web UI.
    pub(crate) fn ui(&self) -> &Ui {
        &self.options.ui
    }
}

impl RestApi {
    /// Creates the API on top of a node's services.
    ///
    /// # Errors
    /// Returns [`ApiError`] if an option is invalid.
    pub fn with_services(
        options: ApiOptions,
        hsts: HstsOptions,
        registry: MetadataRegistry,
        platform: PlatformServices,
    ) -> Result<Self, ApiError> {
        let registration_token = match &options.worker_registration_token {
            None => None,
            Some(token) => Some(resolve_registration_token(token)?),
        };
        let routes = routes::routes();
        let (schemas, components) = openapi::request_schemas(&routes);
        let validators = RequestValidators::new(schemas, components);
        let options = Arc::new(options);
        let services = Arc::new(ApiServices {
            origins: AllowedOrigins::new(&options.allow_origins)?,
            platform,
            passwords: PasswordService::new()?,
            login_limiter: LoginRateLimiter::default(),
            login_audit: LoginAudit::default(),
            validators,
            registration_token,
            stream_permits: Arc::new(Semaphore::new(MAX_EVENT_STREAMS)),
            trace_permits: Arc::new(Semaphore::new(trace::MAX_CONCURRENT_TRACES)),
            upload_permits: Semaphore::new(upload::MAX_CONCURRENT_UPLOADS),
            preview_permits: Semaphore::new(upload::MAX_CONCURRENT_PREVIEWS),
            status_cache: WorkflowStatusCache::default(),
            ingress_address: Arc::default(),
            permissions: routes.iter().map(ApiRoute::permission).collect(),
            openapi_document: std::sync::LazyLock::new(openapi),
            options: options.clone(),
            hsts,
        });
        let context = Arc::new(ApiContext { registry, services });
        Ok(Self {
            router: middleware::router(&context, routes),
            ingress_address: context.ingress_address.clone(),
            options,
            hsts,
        })
    }
}

fn resolve_registration_token(token: &Secret) -> Result<String, ApiError> {
    let invalid = |reason: String| ApiError::Option {
        option: "HERMOD_WORKER_REG_TOKEN",
        reason,
    };
    let text = token
        .resolve()
        .map_err(|error| invalid(error.to_string()))?;
    if text.len() < 16 {
        return Err(invalid("must be at least 16 characters long".to_owned()));
    }
    Ok(text)
}

/// Returns the OpenAPI 3.1 document of the API.
pub fn openapi() -> Value {
    openapi::document(&routes::routes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_request_schema_compiles_and_rejects_a_number() {
        let (schemas, components) = openapi::request_schemas(&routes::routes());
        let validators = RequestValidators::new(schemas.clone(), components);
        for (id, _) in schemas {
            assert!(!validators.check(id, &7.into()).is_empty(), "{id}");
        }
    }
}
