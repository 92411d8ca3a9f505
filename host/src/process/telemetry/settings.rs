//! Combines Hermod's `otlp_*` keys with the standard `OTEL_*` variables. The keys take precedence.
//!
//! Source: the OpenTelemetry specification, "OTLP Exporter Configuration Options" and "Environment
//! Variable Specification". As it requires, a value that cannot be understood is logged and ignored.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use hermod_api::ErrorCode;
use hermod_connection::{access::TlsSettings, compression::RequestCompression};
use percent_encoding::percent_decode_str;
use reqwest::{
    Url,
    header::{HeaderMap, HeaderName, HeaderValue},
};

use crate::{
    config::OtlpConfig,
    error::{CommandError, ErrorDetail},
};

/// Where and how one signal is exported.
pub(super) struct SignalSettings {
    pub(super) url: Url,
    pub(super) headers: HeaderMap,
    pub(super) timeout: Duration,
    pub(super) compression: RequestCompression,
    pub(super) tls: TlsSettings,
}

pub(super) struct TelemetrySettings<'a> {
    pub(super) config: &'a OtlpConfig,
    /// Looks up an environment variable.
    pub(super) environment: &'a dyn Fn(&str) -> Option<String>,
}

pub(super) fn invalid_setting(key: &str, reason: impl Into<String>) -> CommandError {
    let detail = ErrorDetail::at(format!("/{key}"), reason.into());
    CommandError::new(ErrorCode::Configuration, ErrorCode::Configuration.title())
        .with_details(vec![detail])
}

impl TelemetrySettings<'_> {
    fn variable(&self, name: &str) -> Option<String> {
        let value = (self.environment)(name)?;
        Some(value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn parsed<T>(&self, name: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let parsed = parse(&self.variable(name)?);
        if parsed.is_none() {
            tracing::warn!("`{name}` has an unsupported value and is ignored");
        }
        parsed
    }

    /// Returns a positive number of milliseconds.
    pub(super) fn duration(&self, name: &str) -> Option<Duration> {
        self.parsed(name, |text| {
            text.parse()
                .ok()
                .filter(|ms| *ms > 0)
                .map(Duration::from_millis)
        })
    }

    /// Returns the settings for `traces` or `metrics`, or `None` if that signal is not exported.
    pub(super) fn signal(&self, signal: &str) -> Result<Option<SignalSettings>, CommandError> {
        let upper = signal.to_ascii_uppercase();
        let is = |name: &str, value: &str| {
            self.variable(name)
                .is_some_and(|text| text.eq_ignore_ascii_case(value))
        };
        let is_disabled =
            is("OTEL_SDK_DISABLED", "true") || is(&format!("OTEL_{upper}_EXPORTER"), "none");
        if is_disabled && self.config.endpoint.is_none() {
            return Ok(None);
        }
        let specific = |option: &str| format!("OTEL_EXPORTER_OTLP_{upper}_{option}");
        // The variable that applies: the one for this signal if it is set, or else the general one.
        let name = |option: &str| match self.variable(&specific(option)) {
            Some(_) => specific(option),
            None => format!("OTEL_EXPORTER_OTLP_{option}"),
        };
        let with_path = |base: String| format!("{}/v1/{signal}", base.trim_end_matches('/'));
        let url = self.config.endpoint.clone().map(with_path);
        let url = url.or_else(|| self.variable(&specific("ENDPOINT")));
        let Some(url) = url.or_else(|| self.variable("OTEL_EXPORTER_OTLP_ENDPOINT").map(with_path))
        else {
            return Ok(None);
        };
        let url = Url::parse(&url)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or_else(|| {
            invalid_setting(
                "otlp_endpoint",
                "must be a URL such as http://localhost:4318",
            )
        })?;
        if is(&name("PROTOCOL"), "grpc") {
            tracing::warn!(
                "`{}` is `grpc`, but Hermod exports over HTTP; use the collector's HTTP port, usually 4318",
                name("PROTOCOL")
            );
        }
        let headers = match &self.config.headers {
            Some(secret) => secret
                .resolve()
                .map_err(|error| invalid_setting("otlp_headers", error.to_string()))?,
            None => self.variable(&name("HEADERS")).unwrap_or_default(),
        };
        let mut tls = TlsSettings::default();
        tls.ca_file = self.variable(&name("CERTIFICATE")).map(PathBuf::from);
        tls.certificate_file = self
            .variable(&name("CLIENT_CERTIFICATE"))
            .map(PathBuf::from);
        tls.key_file = self.variable(&name("CLIENT_KEY")).map(PathBuf::from);
        let compression = self.parsed(&name("COMPRESSION"), |text| {
            serde_json::from_value(text.to_ascii_lowercase().into()).ok()
        });
        Ok(Some(SignalSettings {
            url,
            headers: parse_headers(&headers).ok_or_else(|| {
                let origin = match self.config.headers {
                    Some(_) => String::new(),
                    None => format!("is taken from `{}` and ", name("HEADERS")),
                };
                let reason =
                    format!("{origin}must be a comma-separated list of `name=value` pairs");
                invalid_setting("otlp_headers", reason)
            })?,
            timeout: self
                .duration(&name("TIMEOUT"))
                .unwrap_or(Duration::from_secs(10)),
            compression: compression.unwrap_or_default(),
            tls,
        }))
    }

    /// Returns the attributes that describe this node.
    pub(super) fn resource(&self, node_name: String) -> BTreeMap<String, String> {
        let defaults = [
            ("service.name", "hermod".to_owned()),
            ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
            ("service.instance.id", node_name),
        ];
        let mut attributes = BTreeMap::from(defaults.map(|(key, value)| (key.to_owned(), value)));
        attributes.extend(
            self.parsed("OTEL_RESOURCE_ATTRIBUTES", parse_pairs)
                .unwrap_or_default(),
        );
        let name = self
            .config
            .service_name
            .clone()
            .or_else(|| self.variable("OTEL_SERVICE_NAME"));
        attributes.extend(name.map(|name| ("service.name".to_owned(), name)));
        attributes
    }

    /// Returns the share of messages without a trace context that are traced.
    pub(super) fn trace_share(&self) -> f64 {
        let ratio = |text: &str| {
            text.parse()
                .ok()
                .filter(|ratio| (0.0..=1.0).contains(ratio))
        };
        let sampler = |name: &str| match name
            .to_ascii_lowercase()
            .trim_start_matches("parentbased_")
        {
            "always_on" => Some(1.0),
            "always_off" => Some(0.0),
            "traceidratio" => Some(self.parsed("OTEL_TRACES_SAMPLER_ARG", ratio).unwrap_or(1.0)),
            _ => None,
        };
        let is_default = (self.config.trace_share - DEFAULT_TRACE_SHARE).abs() < f64::EPSILON;
        let share = is_default.then(|| self.parsed("OTEL_TRACES_SAMPLER", sampler));
        share.flatten().unwrap_or(self.config.trace_share)
    }
}

/// The default of the key `trace_share`.
const DEFAULT_TRACE_SHARE: f64 = 0.01;

/// Parses `name=value` pairs that are separated by commas and percent-encoded, as in W3C Baggage.
fn parse_pairs(text: &str) -> Option<Vec<(String, String)>> {
    let decode = |text: &str| {
        percent_decode_str(text.trim())
            .decode_utf8()
            .map_or_else(|_| text.trim().to_owned(), Into::into)
    };
    let parts = text.split(',').filter(|part| !part.trim().is_empty());
    parts
        .map(|part| {
            part.split_once('=')
                .map(|(name, value)| (decode(name), decode(value)))
        })
        .collect()
}

fn parse_headers(text: &str) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for (name, value) in parse_pairs(text)? {
        let mut value = HeaderValue::from_bytes(value.as_bytes()).ok()?;
        value.set_sensitive(true);
        headers.insert(HeaderName::try_from(name).ok()?, value);
    }
    Some(headers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standard_variables_apply_per_signal() {
        let variables = BTreeMap::from([
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://a:4318/base/"),
            ("OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", "http://b/push"),
            (
                "OTEL_EXPORTER_OTLP_HEADERS",
                "Authorization=Basic%20YT+i==, x = 1%2C2",
            ),
            ("OTEL_EXPORTER_OTLP_METRICS_HEADERS", "y=100%"),
            ("OTEL_EXPORTER_OTLP_TRACES_COMPRESSION", "GZIP"),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "soon"),
            ("OTEL_RESOURCE_ATTRIBUTES", "service.name=a,team=data%20eng"),
            ("OTEL_SERVICE_NAME", "b"),
            ("OTEL_TRACES_SAMPLER", "parentbased_traceidratio"),
            ("OTEL_TRACES_SAMPLER_ARG", "0.5"),
        ]);
        let config = OtlpConfig {
            endpoint: None,
            headers: None,
            service_name: None,
            trace_share: DEFAULT_TRACE_SHARE,
        };
        let environment = |name: &str| variables.get(name).map(ToString::to_string);
        let settings = TelemetrySettings {
            config: &config,
            environment: &environment,
        };
        let [traces, metrics] =
            ["traces", "metrics"].map(|signal| settings.signal(signal).unwrap().unwrap());
        assert_eq!(
            [traces.url.as_str(), metrics.url.as_str()],
            ["http://a:4318/base/v1/traces", "http://b/push"]
        );
        assert_eq!(
            [
                &traces.headers["authorization"],
                &traces.headers["x"],
                &metrics.headers["y"]
            ],
            ["Basic YT+i==", "1,2", "100%"]
        );
        assert_eq!(metrics.headers.len(), 1);
        assert_eq!(
            [traces.compression, metrics.compression],
            [RequestCompression::Gzip, RequestCompression::None]
        );
        assert_eq!(traces.timeout, Duration::from_secs(10));
        let resource = settings.resource("n1".to_owned());
        assert_eq!(
            [&resource["service.name"], &resource["team"]],
            ["b", "data eng"]
        );
        assert_eq!(settings.trace_share().to_string(), "0.5");

        let environment = |name: &str| {
            environment(name)
                .or_else(|| (name == "OTEL_TRACES_EXPORTER").then(|| "none".to_owned()))
        };
        let settings = TelemetrySettings {
            config: &config,
            environment: &environment,
        };
        assert!(
            settings.signal("traces").unwrap().is_none()
                && settings.signal("metrics").unwrap().is_some()
        );
    }
}
