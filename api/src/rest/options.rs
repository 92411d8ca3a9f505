//! The options of the REST API, and the errors of its initialization.

use std::time::Duration;

use hermod_sdk::Secret;
use tokio_util::sync::CancellationToken;

use crate::{Ui, access::PasswordError};

/// The default Content Security Policy. Inline styles are allowed because UI components use `style`
/// attributes.
const CONTENT_SECURITY_POLICY: &str = "default-src 'self'; style-src 'self' 'unsafe-inline'; \
    img-src 'self' data:; object-src 'none'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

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
