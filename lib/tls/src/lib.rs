//! Chooses the cryptography of all TLS connections: ring, or aws-lc-rs with the feature `aws-lc`.
//!
//! This crate is internal, and promises no API.

use std::sync::{Arc, LazyLock};

use rustls::crypto::CryptoProvider;

/// Returns the provider for a client or a server.
pub fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| Arc::new(choose()));
    Arc::clone(&PROVIDER)
}

#[cfg(not(feature = "aws-lc"))]
#[expect(deprecated, reason = "it builds quickly, and releases use aws-lc-rs")]
fn choose() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

#[cfg(feature = "aws-lc")]
fn choose() -> CryptoProvider {
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    // Some client libraries still link ring, and rustls then has no default of its own. The program may
    // have set one already.
    provider.clone().install_default().ok();
    provider
}

#[cfg(test)]
mod tests {
    use rustls::NamedGroup;

    #[test]
    fn key_exchange_is_post_quantum_with_aws_lc() {
        let preferred = super::provider().kx_groups[0].name();
        assert_eq!(
            preferred == NamedGroup::X25519MLKEM768,
            cfg!(feature = "aws-lc")
        );
    }
}
