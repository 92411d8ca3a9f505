//! Constraints that involve more than one key.

use super::{ConfigErrors, NodeConfig};

/// Records an error for each invalid combination of keys.
pub(super) fn check(config: &NodeConfig, errors: &mut ConfigErrors) {
    let requires = |name: &str, required_by: &str| {
        format!("`{required_by}` also requires `{name}`; both are paths to PEM files")
    };
    match (&config.tls_cert, &config.tls_key) {
        (None, Some(_)) => errors.push_at("tls_cert", requires("tls_cert", "tls_key")),
        (Some(_), None) => errors.push_at("tls_key", requires("tls_key", "tls_cert")),
        (None, None) if config.tls_client_ca.is_some() => {
            errors.push_at("tls_cert", requires("tls_cert", "tls_client_ca"));
        }
        _ => {}
    }
    // Port 0 picks a different free port for each listener.
    let shared = config.ingress_listen.filter(|address| address.port() != 0);
    if let Some(address) = shared.filter(|_| shared == config.metrics_listen) {
        let message = format!(
            "`ingress_listen` and `metrics_listen` are both `{address}`. Use a different port for each"
        );
        errors.push_at("metrics_listen", message);
    }
}
