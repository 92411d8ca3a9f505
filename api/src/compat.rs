//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation, and the constructors that take a [`Platform`]. New
//! code does not use this module. Whatever is exported from `platform` is in `platform::compat`.

mod methods;

use std::sync::Arc;

use hermod_storage::registry::MetadataRegistry;

use crate::{ApiError, ApiOptions, HstsOptions, Platform, RestApi};

#[doc(hidden)]
pub use crate::{
    CallDirection as Calls, EngineCounts as Engines, ErrorCode as Code,
    FirstAdministratorError as FirstError, ForwardOutcome as Forward,
    ForwardedRequest as Forwarded, ForwardedResponse as ForwardedAnswer, HstsOptions as Hsts,
    InvalidNetworkError as NoNetwork, ListenerOptions as Entrances, PushIngress as Intake,
    PushSourceLocation as Whereabouts, RestApi as Api, SchemaRegistration as Registered,
    ServerLimits as Limits, SseEventBatch as News, SsePollRequest as Listen,
    SsePollResponse as Heard, TrustedProxies as Proxies, WorkerCounts as Workers,
    WorkerGateway as WorkerDock, create_first_administrator as make_first_administrator,
    handle_forwarded as answer_forwarded, handle_or_forward as answer_anywhere,
    import_schemas as bring_schemas, poll_local_stream as answer_listener,
    request_token_file as ask_token_file,
};

impl RestApi {
    /// Creates the API.
    ///
    /// # Errors
    /// Returns [`ApiError`] if an option is invalid.
    pub fn new(
        options: ApiOptions,
        registry: MetadataRegistry,
        platform: Arc<dyn Platform>,
    ) -> Result<Self, ApiError> {
        Self::with_hsts(options, HstsOptions::default(), registry, platform)
    }

    /// Creates the API with the given HSTS settings.
    ///
    /// # Errors
    /// Returns [`ApiError`] if an option is invalid.
    pub fn with_hsts(
        options: ApiOptions,
        hsts: HstsOptions,
        registry: MetadataRegistry,
        platform: Arc<dyn Platform>,
    ) -> Result<Self, ApiError> {
        Self::with_services(options, hsts, registry, platform.into())
    }
}
