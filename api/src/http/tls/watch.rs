//! Reloads changed TLS files and warns before the certificate expires.

use std::{
    sync::{Arc, PoisonError},
    time::{Duration, UNIX_EPOCH},
};

use prometheus::{IntGauge, Registry};
use tokio_util::sync::CancellationToken;

use super::{
    Tls,
    files::{LoadedTlsConfig, TlsError, TlsFileContents},
};
use crate::clock;

/// How long before expiry the warnings start. Automatic renewal should have run weeks earlier.
const EXPIRY_WARNING_PERIOD: Duration = Duration::from_hours(14 * 24);

/// Interval between expiry warnings.
const EXPIRY_WARNING_INTERVAL: Duration = Duration::from_hours(24);

/// Gauge that exports the certificate's expiry time.
pub(crate) struct TlsMetrics(IntGauge);

impl TlsMetrics {
    pub(crate) fn register(registry: &Registry) -> prometheus::Result<Self> {
        let expires_at = IntGauge::new(
            "hermod_tls_certificate_end_timestamp_seconds",
            "Expiry time of the server's TLS certificate, as a Unix timestamp in seconds",
        )?;
        registry.register(Box::new(expires_at.clone()))?;
        Ok(Self(expires_at))
    }
}

/// Tracks logged warnings so that they are not repeated on every check.
#[derive(Default)]
struct TlsWarningState {
    /// The error from the last check, and whether it has been logged.
    last_error: Option<(String, bool)>,
    /// Time of the last expiry warning, as a Unix timestamp in seconds.
    expiry_warned_at: Option<u64>,
}

impl Tls {
    /// Polls the files for changes until `stop` is cancelled.
    pub(crate) async fn watch_files(&self, metrics: &TlsMetrics, stop: &CancellationToken) {
        let mut warnings = TlsWarningState::default();
        loop {
            let expires_at = self.loaded().expires_at;
            metrics.0.set(expires_at as i64);
            warnings.warn_on_expiry(expires_at, clock::system_time_s());
            let sleep = tokio::time::sleep(self.files.look_every);
            if stop.run_until_cancelled(sleep).await.is_none() {
                return;
            }
            let (files, previous_fingerprint) = (self.files.clone(), self.loaded().fingerprint);
            // Reading can block on an unresponsive disk.
            let reloaded = tokio::task::spawn_blocking(move || {
                let contents = TlsFileContents::read(&files)?;
                let is_unchanged = contents.fingerprint() == previous_fingerprint;
                let loaded = (!is_unchanged).then(|| LoadedTlsConfig::new(&files, &contents));
                loaded.transpose()
            });
            match reloaded.await {
                Ok(reloaded) => self.apply_reload(reloaded, &mut warnings),
                Err(error) => tracing::error!(%error, "failed to check the TLS files for changes"),
            }
        }
    }

    fn apply_reload(
        &self,
        reloaded: Result<Option<LoadedTlsConfig>, TlsError>,
        warnings: &mut TlsWarningState,
    ) {
        match reloaded {
            Ok(None) => warnings.last_error = None,
            Ok(Some(loaded)) => {
                let expires_at = loaded.expires_at;
                *self.loaded.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(loaded);

                tracing::info!(
                    certificate = %self.files.certificate.display(),
                    ends = clock::rfc3339(UNIX_EPOCH + Duration::from_secs(expires_at)),
                    "reloaded the changed TLS files"
                );
                *warnings = TlsWarningState::default();
            }
            Err(error) => warnings.warn_on_load_error(error.to_string()),
        }
    }
}

impl TlsWarningState {
    /// Logs a load error once. Renewal writes the files one at a time, so the error must persist
    /// for two consecutive checks.
    fn warn_on_load_error(&mut self, message: String) {
        let previous = self
            .last_error
            .take()
            .filter(|(previous, _)| *previous == message);
        let is_logged = match previous {
            None => false,
            Some((_, true)) => true,
            Some((_, false)) => {
                tracing::warn!(
                    error = message,
                    "cannot load the changed TLS files; the previous ones stay in use until this is fixed"
                );
                true
            }
        };
        self.last_error = Some((message, is_logged));
    }

    /// Warns once a day if the certificate is about to expire or has expired.
    fn warn_on_expiry(&mut self, ends: u64, now: u64) {
        let is_due = ends < now + EXPIRY_WARNING_PERIOD.as_secs();
        let warned_recently = self
            .expiry_warned_at
            .is_some_and(|timestamp| now < timestamp + EXPIRY_WARNING_INTERVAL.as_secs());
        if !is_due || warned_recently {
            return;
        }
        self.expiry_warned_at = Some(now);
        let timestamp = clock::rfc3339(UNIX_EPOCH + Duration::from_secs(ends));
        if ends <= now {
            tracing::error!(
                ended = timestamp,
                "the TLS certificate has expired and clients will reject it; renew the \
                 certificate in `tls_cert`"
            );
        } else {
            let days = (ends - now) / (24 * 60 * 60);
            tracing::warn!(
                ends = timestamp,
                days,
                "the TLS certificate expires soon; renew the certificate in `tls_cert`"
            );
        }
    }
}

#[cfg(test)]
mod tests;
