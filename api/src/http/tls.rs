//! Server-side TLS: certificate files, rustls configurations and the handshake.

mod files;
mod handshake;
mod watch;

use std::{
    path::PathBuf,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use rustls::ServerConfig;

use files::LoadedTlsConfig;

pub use files::TlsError;
pub(crate) use handshake::{HandshakeOutcome, perform_handshake};
pub(crate) use watch::TlsMetrics;

/// Paths of the PEM files with the certificate, private key and client CA.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TlsFiles {
    /// The server certificate, followed by any intermediate certificates.
    pub certificate: PathBuf,
    /// The unencrypted private key.
    pub key: PathBuf,
    /// CA certificates for verifying clients (mutual TLS). Default: none, so client certificates
    /// are not required.
    pub client_authority: Option<PathBuf>,
    /// Interval at which the files are checked for changes. Default: 5 s.
    pub look_every: Duration,
}

impl TlsFiles {
    /// Creates the settings from a certificate path and a key path.
    pub fn new(certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        Self {
            certificate: certificate.into(),
            key: key.into(),
            client_authority: None,
            look_every: Duration::from_secs(5),
        }
    }
}

/// The server's TLS configuration. Changed files are reloaded while the server runs. If they are
/// invalid, the last valid configuration stays in use.
#[derive(Clone, Debug)]
pub struct Tls {
    files: Arc<TlsFiles>,
    loaded: Arc<RwLock<Arc<LoadedTlsConfig>>>,
}

/// Selects the ALPN protocol and client authentication for a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TlsProfile {
    /// HTTP/1.1, with client certificates if they are configured.
    Http,
    /// HTTP/1.1 for health probes and metrics scrapers, which have no client certificates.
    Probes,
    /// HTTP/2, with client certificates if they are configured.
    Grpc,
}

impl Tls {
    /// Loads the TLS files.
    ///
    /// # Errors
    /// Returns [`TlsError`] if they are unreadable or invalid.
    pub fn load(files: TlsFiles) -> Result<Self, TlsError> {
        let loaded = LoadedTlsConfig::new(&files, &files::TlsFileContents::read(&files)?)?;
        Ok(Self {
            files: Arc::new(files),
            loaded: Arc::new(RwLock::new(Arc::new(loaded))),
        })
    }

    /// Reads the files again now, without waiting for the next periodic check. Open connections are not affected.
    ///
    /// # Errors
    /// [`TlsError`] if they cannot be used; the previous certificate stays in use.
    pub fn reload(&self) -> Result<(), TlsError> {
        let loaded =
            LoadedTlsConfig::new(&self.files, &files::TlsFileContents::read(&self.files)?)?;
        *self.loaded.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(loaded);
        Ok(())
    }

    /// Returns the first DNS name in the certificate that is not a wildcard, if any.
    pub fn name(&self) -> Option<String> {
        self.loaded().name.clone()
    }

    /// Returns the certificate's expiry time as a Unix timestamp in seconds.
    pub fn expires_at(&self) -> u64 {
        self.loaded().expires_at
    }

    fn loaded(&self) -> Arc<LoadedTlsConfig> {
        let loaded = self.loaded.read().unwrap_or_else(PoisonError::into_inner);
        loaded.clone()
    }

    /// Returns the current rustls configuration for a new connection.
    pub(crate) fn config(&self, profile: TlsProfile) -> Arc<ServerConfig> {
        let loaded = self.loaded();
        match profile {
            TlsProfile::Http => loaded.http.clone(),
            TlsProfile::Probes => loaded.probes.clone(),
            TlsProfile::Grpc => loaded.grpc.clone(),
        }
    }
}
