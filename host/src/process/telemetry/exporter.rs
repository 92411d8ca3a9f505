//! Sends exports to a collector.
//!
//! Source: the OTLP specification, "OTLP/HTTP Response".

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use hermod_connection::{
    compression::RequestCompression,
    tls::{DisabledTlsVersions, build_client_config},
    web::{LimitedBody, SecretRedactor, describe_request_error},
};
use hermod_connectors_kit::http_status::retry_after;
use prost::Message as _;
use rand::RngExt as _;
use reqwest::{Client, Url};
use tokio_util::sync::CancellationToken;

use super::{
    settings::{SignalSettings, invalid_setting},
    sleep_unless_stopped,
    wire::OtlpResource,
};
use crate::{client, error::CommandError};

const ATTEMPTS_MAX: u32 = 5;
/// The first delay, which doubles with each attempt.
const BACKOFF: Duration = Duration::from_secs(1);
const RETRY_AFTER_MAX: Duration = Duration::from_mins(1);
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// The response to an export of any signal.
#[derive(prost::Message)]
struct ExportResponse {
    #[prost(message, optional, tag = "1")]
    partial_success: Option<PartialSuccess>,
}

#[derive(prost::Message)]
struct PartialSuccess {
    #[prost(int64, tag = "1")]
    rejected: i64,
    #[prost(string, tag = "2")]
    error_message: String,
}

/// `google.rpc.Status`, the body of an error response.
#[derive(prost::Message)]
struct ErrorStatus {
    #[prost(string, tag = "2")]
    message: String,
}

struct ExportFailure {
    reason: String,
    is_retryable: bool,
    retry_after: Option<Duration>,
}

/// Sends one signal type to a collector.
pub(super) struct OtlpExporter {
    http: Client,
    secrets: SecretRedactor,
    url: Url,
    compression: RequestCompression,
    pub(super) resource: OtlpResource,
    /// Whether the last export failed, which has already been logged.
    is_failing: bool,
}

impl OtlpExporter {
    pub(super) fn new(
        settings: SignalSettings,
        resource: OtlpResource,
    ) -> Result<Self, CommandError> {
        let (is_encrypted, tls) = (settings.url.scheme() == "https", &settings.tls);
        let tls = if is_encrypted && (tls.ca_file.is_some() || tls.identity().is_some()) {
            build_client_config(
                &tls.trust(),
                tls.identity().as_ref(),
                DisabledTlsVersions::default(),
            )
            .map_err(|error| invalid_setting("otlp_endpoint", error.report()))?
        } else {
            client::client_config(is_encrypted)?
        };

        let mut secrets = SecretRedactor::default();
        secrets.add_url(&settings.url);
        secrets.add_headers(&settings.headers);

        let http = Client::builder()
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .default_headers(settings.headers)
            .timeout(settings.timeout)
            .redirect(reqwest::redirect::Policy::none())
            .tls_backend_preconfigured(tls)
            .build()
            .map_err(|error| invalid_setting("otlp_endpoint", error.to_string()))?;
        Ok(Self {
            http,
            secrets,
            url: settings.url,
            compression: settings.compression,
            resource,
            is_failing: false,
        })
    }

    /// Returns the endpoint's origin, without the parts that may contain secrets.
    pub(super) fn display_url(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    /// Sends an export, retrying transient failures unless the node is stopping. What the collector
    /// does not take is dropped, and logged once per outage.
    pub(super) async fn send(&mut self, export: &impl prost::Message, stop: &CancellationToken) {
        let result = match self
            .compression
            .compress(export.encode_to_vec().into())
            .await
        {
            Ok(body) => self.send_with_retries(body, stop).await,
            Err(error) => Err(error.report()),
        };
        match (&result, self.is_failing) {
            (Err(reason), false) => {
                tracing::warn!(endpoint = %self.display_url(), reason, "cannot export to the collector; traces and metrics are dropped until it recovers");
            }
            (Ok(()), true) => {
                tracing::info!(endpoint = %self.display_url(), "exports to the collector resumed");
            }
            _ => {}
        }
        self.is_failing = result.is_err();
    }

    async fn send_with_retries(&self, body: Bytes, stop: &CancellationToken) -> Result<(), String> {
        let mut attempt = 1;
        loop {
            let Err(failure) = self.post(body.clone()).await else {
                return Ok(());
            };
            let backoff =
                BACKOFF.mul_f64(f64::from(1 << (attempt - 1)) * rand::rng().random_range(0.8..1.2));
            let delay = failure
                .retry_after
                .map_or(backoff, |delay| delay.min(RETRY_AFTER_MAX));
            // During a known outage, newer data is worth more than another attempt.
            let may_retry = failure.is_retryable
                && attempt < ATTEMPTS_MAX
                && (!self.is_failing || failure.retry_after.is_some());
            if !may_retry || !sleep_unless_stopped(delay, stop).await {
                return Err(failure.reason);
            }
            attempt += 1;
        }
    }

    async fn post(&self, body: Bytes) -> Result<(), ExportFailure> {
        let mut request = self
            .http
            .post(self.url.clone())
            .header("content-type", "application/x-protobuf")
            .body(body);
        if let Some(encoding) = self.compression.content_encoding() {
            request = request.header("content-encoding", encoding);
        }
        let mut response = request.send().await.map_err(|error| ExportFailure {
            reason: describe_request_error(error),
            is_retryable: true,
            retry_after: None,
        })?;
        let body = LimitedBody::read(&mut response, RESPONSE_BYTES_MAX).await;
        let (status, body) = (response.status(), body.map_or_default(|body| body.bytes));
        let reason = if status.is_success() {
            match ExportResponse::decode(body)
                .ok()
                .and_then(|response| response.partial_success)
            {
                Some(partial) if partial.rejected > 0 => {
                    format!(
                        "the collector rejected {} items: {}",
                        partial.rejected, partial.error_message
                    )
                }
                _ => return Ok(()),
            }
        } else {
            let detail = ErrorStatus::decode(body).map_or_default(|status| status.message);
            format!("the collector responded with {status} {detail}")
        };
        Err(ExportFailure {
            reason: self.secrets.quote(reason.trim_end(), 400),
            // A partial success must not be retried.
            is_retryable: matches!(status.as_u16(), 429 | 502..=504),
            retry_after: retry_after(response.headers(), SystemTime::now()),
        })
    }
}

#[cfg(test)]
mod tests {
    use hermod_testkit::{MockHttpAction, MockHttpServer};

    use super::*;

    #[tokio::test]
    async fn retries_only_what_the_specification_allows_and_reports_partial_success() {
        let collector = MockHttpServer::start();
        let settings = SignalSettings {
            url: collector.url("/v1/traces").parse().unwrap(),
            headers: reqwest::header::HeaderMap::new(),
            timeout: Duration::from_secs(30),
            compression: RequestCompression::None,
            tls: hermod_connection::access::TlsSettings::default(),
        };
        let (exporter, stop) = (
            OtlpExporter::new(settings, OtlpResource::default()).unwrap(),
            CancellationToken::new(),
        );
        let busy = |status| MockHttpAction::status(status).with_header("retry-after", "0");
        let partial = MockHttpAction::status(200).with_body(*b"\x0a\x07\x08\x02\x12\x03old");
        collector.script([
            busy(429),
            busy(503),
            MockHttpAction::status(200),
            busy(500),
            partial,
        ]);
        let send = || exporter.send_with_retries(Bytes::from_static(b"x"), &stop);
        assert_eq!((send().await, collector.seen().len()), (Ok(()), 3));
        assert_eq!(
            send().await.unwrap_err(),
            "the collector responded with 500 Internal Server Error"
        );
        assert_eq!(
            send().await.unwrap_err(),
            "the collector rejected 2 items: old"
        );
        assert_eq!(collector.seen().len(), 5);
    }
}
