//! The REST API: the route table and its handlers.
//!
//! The router, role checks, OpenAPI document, and parameter and body validation are all derived
//! from the table. A route exists only if it is in the table, and every entry declares a role.

mod alert;
mod audit;
mod bundle;
mod connection;
mod connectors;
pub(crate) mod cors;
mod dead_letter;
mod dependents;
mod draft;
mod dto;
mod endpoints;
mod error;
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
mod oidc;
mod openapi;
mod overview;
mod page;
mod pushed;
mod request;
mod resources;
mod route;
mod routes;
mod schema;
mod scope;
pub(crate) mod secret;
mod session;
mod sessions;
mod setting;
mod short_form;
mod sink_control;
mod status_cache;
mod stream;
mod tables;
mod tap;
mod token;
mod trace;
mod two_factor;
mod user;
mod validation;
mod verification;
mod workflow;

use std::{
    ops::Deref,
    sync::{Arc, OnceLock},
    time::Duration,
};

use axum::{Router, body::Body};
use hermod_sdk::Secret;
use hermod_storage::registry::MetadataRegistry;
use hyper::Response;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{
    Ui,
    access::{LoginRateLimiter, PasswordError, PasswordService},
    platform::PlatformServices,
};
use cors::AllowedOrigins;
use login_audit::LoginAudit;
use status_cache::WorkflowStatusCache;
use validation::RequestValidators;

pub(crate) use self::pushed::IngressAddresses;
pub use cors::HstsOptions;

/// Prefix of all API paths.
pub(crate) const PREFIX: &str = "/api";

/// The default Content Security Policy. Inline styles are allowed because UI components use `style`
/// attributes.
const CONTENT_SECURITY_POLICY: &str = "default-src 'self'; style-src 'self' 'unsafe-inline'; \
    img-src 'self' data:; object-src 'none'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// Maximum number of concurrent event streams.
const MAX_EVENT_STREAMS: usize = 256;

/// Options for the REST API.
#[derive(Clone, Debug)]
pub struct ApiOptions {
    /// Origins allowed to make cross-origin requests, exactly as browsers send them
    /// (`HERMOD_CORS_ALLOW_ORIGINS`). Empty by default.
    pub allow_origins: Vec<String>,
    /// Whether to send HSTS even if the request is not known to have used HTTPS
    /// (`HERMOD_HSTS_ENABLE`).
    pub hsts: bool,
    /// The token with which workers register themselves (`HERMOD_WORKER_REG_TOKEN`). If unset, only
    /// administrators can register workers.
    pub worker_registration_token: Option<Secret>,
    /// The Content Security Policy (`HERMOD_CSP`).
    pub content_security_policy: String,
    /// Maximum size of a request body, in bytes. Defaults to 4 MiB.
    pub body_bytes_max: usize,
    /// Maximum duration of a live tap before the client must reconnect. Defaults to 10 minutes.
    pub tap_duration_max: Duration,
    /// Closes event streams, so that they do not delay shutdown.
    pub stop: CancellationToken,
    /// The web UI.
    pub ui: Ui,
}

impl Default for ApiOptions {
    fn default() -> Self {
        Self {
            allow_origins: Vec::new(),
            hsts: false,
            worker_registration_token: None,
            content_security_policy: CONTENT_SECURITY_POLICY.to_owned(),
            body_bytes_max: 4 << 20,
            tap_duration_max: Duration::from_mins(10),
            stop: CancellationToken::new(),
            ui: Ui::default(),
        }
    }
}

/// An error initializing the API.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// An option is invalid.
    #[error("invalid `{option}`: {reason}")]
    Option {
        /// Name of the option.
        option: &'static str,
        /// Why it is invalid.
        reason: String,
    },
    /// Password hashing is unavailable.
    #[error(transparent)]
    Password(#[from] PasswordError),
}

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
        let validators = RequestValidators::new(&routes).map_err(|reason| ApiError::Option {
            option: "routes",
            reason,
        })?;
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
            status_cache: WorkflowStatusCache::default(),
            ingress_address: Arc::default(),
            openapi_document: openapi::document(&routes),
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

/// The context passed to every handler.
pub(crate) struct ApiContext {
    /// For a scoped token, this registry can write only the objects in scope.
    registry: MetadataRegistry,
    services: Arc<ApiServices>,
}

impl Deref for ApiContext {
    type Target = ApiServices;

    fn deref(&self) -> &ApiServices {
        &self.services
    }
}

/// The part of [`ApiContext`] that is the same for every caller.
pub(crate) struct ApiServices {
    options: Arc<ApiOptions>,
    hsts: HstsOptions,
    origins: AllowedOrigins,
    platform: PlatformServices,
    passwords: PasswordService,
    login_limiter: LoginRateLimiter,
    login_audit: LoginAudit,
    validators: RequestValidators,
    registration_token: Option<String>,
    stream_permits: Arc<Semaphore>,
    trace_permits: Arc<Semaphore>,
    status_cache: WorkflowStatusCache,
    ingress_address: Arc<OnceLock<IngressAddresses>>,
    openapi_document: Value,
}
