//! Exports traces and metrics to an OpenTelemetry collector, using OTLP over HTTP with Protobuf.

mod metrics;
mod spans;
mod wire;

use std::{collections::BTreeMap, time::Duration};

use hermod_api::ErrorCode;
use hermod_engine::{EngineMetrics, TaskGroup};
use reqwest::{
    Client, Url,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use tokio_util::sync::CancellationToken;

use crate::{
    client,
    config::NodeConfig,
    error::{CommandError, ErrorDetail},
};
use wire::{AnyValue, InstrumentationScope, KeyValue, OtlpResource, value};

/// Interval between metric exports.
const METRICS_INTERVAL: Duration = Duration::from_secs(15);

/// Timeout of one export.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The standard OpenTelemetry variables, used when the corresponding Hermod setting is not set.
const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const HEADERS: &str = "OTEL_EXPORTER_OTLP_HEADERS";
const SERVICE: &str = "OTEL_SERVICE_NAME";

/// Sends one signal type to a collector.
struct OtlpExporter {
    http: Client,
    url: Url,
    resource: OtlpResource,
    /// Whether the last export failed, which has already been logged.
    is_failing: bool,
}

/// Starts exporting, if a collector is configured.
pub(crate) fn start(
    config: &NodeConfig,
    metrics: &EngineMetrics,
    tasks: &TaskGroup,
) -> Result<(), CommandError> {
    let from_env = |name: &str| std::env::var(name).ok().filter(|text| !text.is_empty());
    let Some(endpoint) = config.otlp.endpoint.clone().or_else(|| from_env(ENDPOINT)) else {
        return Ok(());
    };
    let name = config
        .otlp
        .service_name
        .clone()
        .or_else(|| from_env(SERVICE));
    let headers = match &config.otlp.headers {
        Some(headers) => {
            let headers = headers.resolve();
            Some(headers.map_err(|error| invalid_setting("otlp_headers", error.to_string()))?)
        }
        None => from_env(HEADERS),
    };
    let exporter = |signal: &str| {
        OtlpExporter::new(&endpoint, signal, headers.as_deref().unwrap_or_default(), {
            let name = name.clone().unwrap_or_else(|| "hermod".to_owned());
            resource(config, name)
        })
    };
    let (traces, metrics_exporter) = (exporter("traces")?, exporter("metrics")?);
    tracing::info!(endpoint = %traces.display_url(), "exporting traces and metrics");
    let stop = tasks.cancelled();
    if let Some(span_receiver) = metrics
        .spans()
        .collect(config.otlp.trace_share, spans::QUEUE_CAPACITY)
    {
        tasks.spawn("traces", spans::export(traces, span_receiver, stop.clone()));
    }
    let registry = metrics.registry().clone();
    tasks.spawn(
        "metrics export",
        metrics::export(metrics_exporter, registry, stop.clone()),
    );
    Ok(())
}

fn invalid_setting(key: &str, reason: String) -> CommandError {
    let detail = ErrorDetail::at(format!("/{key}"), reason);
    CommandError::new(ErrorCode::Configuration, ErrorCode::Configuration.title())
        .with_details(vec![detail])
}

fn resource(config: &NodeConfig, name: String) -> OtlpResource {
    let attributes = BTreeMap::from([
        ("service.name", name),
        ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
        ("service.instance.id", config.node_name()),
    ]);
    let attributes = attributes.into_iter();
    OtlpResource {
        attributes: attributes
            .map(|(key, text)| attribute(key, &text))
            .collect(),
    }
}

fn attribute(key: &str, text: &str) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue {
            value: Some(value::AnyValueKind::String(text.to_owned())),
        }),
    }
}

fn scope() -> InstrumentationScope {
    InstrumentationScope {
        name: "hermod".to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
    }
}

/// Parses a comma-separated list of `name=value` pairs.
fn parse_headers(text: &str) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for part in text.split(',').filter(|part| !part.trim().is_empty()) {
        let (name, value) = part.split_once('=')?;
        let mut value = HeaderValue::from_str(value.trim()).ok()?;
        value.set_sensitive(true);
        headers.insert(HeaderName::try_from(name.trim()).ok()?, value);
    }
    Some(headers)
}

impl OtlpExporter {
    fn new(
        endpoint: &str,
        signal: &str,
        header_list: &str,
        resource: OtlpResource,
    ) -> Result<Self, CommandError> {
        let url = format!("{}/v1/{signal}", endpoint.trim_end_matches('/'));
        let url = Url::parse(&url).ok();
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or_else(|| {
            let reason = "must be a URL such as http://localhost:4318";
            invalid_setting("otlp_endpoint", reason.to_owned())
        })?;
        let headers = parse_headers(header_list).ok_or_else(|| {
            invalid_setting(
                "otlp_headers",
                "must be a comma-separated list of `name=value` pairs".to_owned(),
            )
        })?;
        let tls = client::client_config(url.scheme() == "https")?;
        let http = Client::builder()
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .default_headers(headers)
            .timeout(TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .tls_backend_preconfigured(tls)
            .build()
            .map_err(|error| invalid_setting("otlp_endpoint", error.to_string()))?;
        Ok(Self {
            http,
            url,
            resource,
            is_failing: false,
        })
    }

    /// Returns the endpoint's origin, without the parts that may contain secrets.
    fn display_url(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    /// Sends an export. Failed exports are dropped, and logged once per outage.
    async fn send(&mut self, export: &impl prost::Message) {
        let request = self
            .http
            .post(self.url.clone())
            .header("content-type", "application/x-protobuf")
            .body(export.encode_to_vec());
        let failure = match request.send().await {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => Some(format!(
                "the collector responded with {}",
                response.status()
            )),
            Err(error) => Some(error.without_url().to_string()),
        };
        match failure {
            Some(reason) if !self.is_failing => {
                self.is_failing = true;
                tracing::warn!(
                    endpoint = %self.display_url(), reason,
                    "cannot export to the collector; traces and metrics are dropped until it recovers"
                );
            }
            None if self.is_failing => {
                self.is_failing = false;
                tracing::info!(endpoint = %self.display_url(), "exports to the collector resumed");
            }
            Some(_) | None => {}
        }
    }
}

/// Sleeps, and returns `false` if `stop` was cancelled.
async fn sleep_unless_stopped(duration: Duration, stop: &CancellationToken) -> bool {
    stop.run_until_cancelled(tokio::time::sleep(duration))
        .await
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_header_list() {
        let parsed = parse_headers("authorization=Basic YTpi=, x-scope = a,").unwrap();
        assert_eq!(parsed["authorization"], "Basic YTpi=");
        assert_eq!(parsed["x-scope"], "a");
        assert!(parse_headers("nothing").is_none());
        assert!(parse_headers("").unwrap().is_empty());
    }
}
