//! TLS of the server: its files, what is made of them, and how a connection begins.

mod files;
mod greeting;
mod watch;

use std::{
    path::PathBuf,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use rustls::ServerConfig;

use files::Loaded;
pub use files::TlsError;
pub(crate) use greeting::{Greeted, greet};
pub(crate) use watch::Metrics;

/// Where certificate, key and authority are: PEM files.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TlsFiles {
    /// The server's certificate, and behind it those that lead to its authority.
    pub certificate: PathBuf,
    /// Its key, not encrypted.
    pub key: PathBuf,
    /// Authorities of one of which each client has to show a certificate. Default: none has to show any.
    pub client_authority: Option<PathBuf>,
    /// How often the files are looked at for changes. Default 5 s.
    pub look_every: Duration,
}

impl TlsFiles {
    /// Names a certificate and its key.
    pub fn new(certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        Self {
            certificate: certificate.into(),
            key: key.into(),
            client_authority: None,
            look_every: Duration::from_secs(5),
        }
    }
}

/// How the server speaks TLS. While it runs, changed files are taken up; those that cannot be used leave the last good ones in
/// their place.
#[derive(Clone, Debug)]
pub struct Tls {
    files: Arc<TlsFiles>,
    loaded: Arc<RwLock<Arc<Loaded>>>,
}

/// What a connection is for, as far as TLS has to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Use {
    /// HTTP/1.1, with a client's certificate where they are asked for.
    Http,
    /// HTTP/1.1 for probes and those who collect metrics, which have no certificates.
    Probes,
    /// HTTP/2, with a client's certificate where they are asked for.
    Grpc,
}

impl Tls {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`] if they cannot be used.
    pub fn load(files: TlsFiles) -> Result<Self, TlsError> {
        let loaded = Loaded::new(&files, &files::Contents::read(&files)?)?;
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
        let loaded = Loaded::new(&self.files, &files::Contents::read(&self.files)?)?;
        *self.loaded.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(loaded);
        Ok(())
    }

    /// Returns the first name that the certificate is made out to, if a client can use it as it stands.
    pub fn name(&self) -> Option<String> {
        self.loaded().name.clone()
    }

    /// Returns when the certificate ends, in seconds since 1970.
    pub fn ends(&self) -> u64 {
        self.loaded().ends
    }

    fn loaded(&self) -> Arc<Loaded> {
        let loaded = self.loaded.read().unwrap_or_else(PoisonError::into_inner);
        loaded.clone()
    }

    /// Returns how a connection that begins now is spoken to.
    pub(crate) fn config(&self, purpose: Use) -> Arc<ServerConfig> {
        let loaded = self.loaded();
        match purpose {
            Use::Http => loaded.http.clone(),
            Use::Probes => loaded.probes.clone(),
            Use::Grpc => loaded.grpc.clone(),
        }
    }
}
