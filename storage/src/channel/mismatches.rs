//! Recognizes the handshakes that fail because two nodes have different secrets, and remembers
//! with whom they failed.

use std::{
    collections::BTreeMap,
    io,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use rustls::{AlertDescription, CertificateError};
use tokio::time::Instant;

/// How long a mismatch counts. Members are dialed far more often, so only a node that was stopped
/// or removed is forgotten.
const RETENTION: Duration = Duration::from_secs(10);

/// The time of the last mismatch with each address that this node dialed. Incoming connections are
/// left out, because anyone can open one.
#[derive(Default)]
pub(super) struct SecretMismatches(Mutex<BTreeMap<String, Instant>>);

impl SecretMismatches {
    pub(super) fn record(&self, address: &str) {
        self.recent().insert(address.to_owned(), Instant::now());
    }

    pub(super) fn clear(&self, address: &str) {
        self.recent().remove(address);
    }

    pub(super) fn addresses(&self) -> Vec<String> {
        self.recent().keys().cloned().collect()
    }

    fn recent(&self) -> MutexGuard<'_, BTreeMap<String, Instant>> {
        let mut mismatches = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        mismatches.retain(|_, at| at.elapsed() < RETENTION);
        mismatches
    }
}

/// Returns whether either side of a handshake refused the other's secret.
///
/// The authorities of all secrets have the same name. So a certificate from another secret has a
/// bad signature, whereas that of an unrelated TLS server has an unknown issuer. The side that
/// finds a bad signature sends `decrypt_error`. Source: RFC 8446, section 6.2.
pub(super) fn is_secret_mismatch(error: &io::Error) -> bool {
    matches!(
        error.get_ref().and_then(|cause| cause.downcast_ref()),
        Some(
            rustls::Error::InvalidCertificate(CertificateError::BadSignature)
                | rustls::Error::AlertReceived(AlertDescription::DecryptError)
        )
    )
}
