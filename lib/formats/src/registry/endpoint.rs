//! HTTP access to a schema registry: its address, TLS, credentials and error responses.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use hermod_connection::{
    access::{AuthSettings, TlsSettings, check_transport},
    identity::{IdentitySettings, IdentityTarget, RequestAuthenticator},
    proxy::ProxySettings,
    service::WebAccess,
    web::{LimitedBody, SecretRedactor, request_source},
};
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};
use reqwest::{
    Client, StatusCode,
    header::{AUTHORIZATION, CONTENT_TYPE},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;

/// Timeout for one request.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum response size (I9). A schema can be 512 KiB, and JSON escaping can expand one character
/// to six.
const RESPONSE_BYTES_MAX: usize = 4 << 20;
/// The registry's error codes for a missing subject, version and schema, and for a deleted subject
/// and version.
const NOT_FOUND_CODES: [u64; 5] = [40401, 40402, 40403, 40404, 40406];
/// The headers in which Confluent Cloud expects the values of Kafka's SASL extensions.
const EXTENSION_HEADERS: [(&str, &str); 2] = [
    ("logicalCluster", "target-sr-cluster"),
    ("identityPoolId", "confluent-identity-pool-id"),
];

/// The URL and credentials of a registry.
#[derive(Clone, PartialEq)]
pub(super) struct RegistryEndpoint {
    pub(super) url: Url,
    pub(super) username: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) identity: Option<IdentitySettings>,
    pub(super) tls: Option<TlsSettings>,
}

impl RegistryEndpoint {
    pub(super) fn check(&self, problems: &mut ConfigProblems) {
        if !matches!(self.url.scheme(), "http" | "https") {
            problems.add("/url", "must be an HTTP or HTTPS URL");
        }
        if !self.url.username().is_empty() || self.url.password().is_some() {
            problems.add(
                "/url",
                "must not contain credentials. Use `username` and `password` instead",
            );
        }
        check_transport((self.tls.as_ref(), None), None, problems);
        let mut secrets: Vec<_> = self
            .password
            .iter()
            .map(|secret| ("/password".to_owned(), secret))
            .collect();
        if let Some(identity) = &self.identity {
            identity.check(
                IdentityTarget::Web,
                &[("username", self.username.is_some())],
                problems,
            );
            let own = identity.secrets().into_iter();
            secrets.extend(own.map(|(key, secret)| (format!("/identity/{key}"), secret)));
        }
        for (pointer, secret) in secrets {
            if secret.literal().is_some_and(|text| !text.is_empty()) {
                let message = "must be a secret reference, `${env:NAME}` or `${file:PATH}`, because these settings \
                               are stored in the log with buffered messages";
                problems.add(pointer, message);
            }
        }
    }
}

#[derive(Clone)]
struct RegistryConnection {
    client: Client,
    authenticator: RequestAuthenticator,
    secrets: SecretRedactor,
}

/// Sends requests to a registry.
pub(super) struct RegistryTransport {
    pub(super) endpoint: RegistryEndpoint,
    /// Created on first use, because loading certificates can fail.
    client: Mutex<Option<RegistryConnection>>,
}

impl RegistryTransport {
    pub(super) fn new(endpoint: RegistryEndpoint) -> Self {
        Self {
            endpoint,
            client: Mutex::default(),
        }
    }

    /// Sends a GET request, or a POST request if there is a body. Returns `None` if the registry
    /// itself says that the resource does not exist: a bare 404 comes from a proxy or a wrong URL.
    pub(super) async fn request<T: DeserializeOwned>(
        &self,
        path: &[&str],
        body: Option<&Value>,
    ) -> Result<Option<T>, ConnectorError> {
        let base = &self.endpoint.url;
        let (status, bytes, secrets) = self.exchange(path, body).await?;
        let unexpected = || {
            let message = format!(
                "unexpected response ({status}) from `{base}`. Check that it is a schema registry"
            );
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        if status.is_success() {
            return serde_json::from_slice(&bytes)
                .map(Some)
                .map_err(|_| unexpected());
        }
        let error: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let kind = match status.as_u16() {
            404 if error["error_code"]
                .as_u64()
                .is_some_and(|code| NOT_FOUND_CODES.contains(&code)) =>
            {
                return Ok(None);
            }
            300..=399 | 404 => return Err(unexpected()),
            401 | 403 => ErrorKind::ACTION_REQUIRED,
            408 | 425 | 429 | 500.. => ErrorKind::Unavailable,
            // Nothing can be written until an operator fixes this.
            _ => ErrorKind::Internal,
        };
        let reason = secrets.quote(error["message"].as_str().unwrap_or_default(), 300);
        let message =
            format!("the schema registry at `{base}` rejected the request: {status} {reason}");
        Err(ConnectorError::new(kind, message.trim_end()).denied())
    }

    /// Returns the response's status and body, and the secrets that it may echo.
    async fn exchange(
        &self,
        path: &[&str],
        body: Option<&Value>,
    ) -> Result<(StatusCode, bytes::Bytes, SecretRedactor), ConnectorError> {
        let endpoint = &self.endpoint;
        let mut url = endpoint.url.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        let RegistryConnection {
            client,
            authenticator,
            mut secrets,
        } = self.client()?;
        let mut request = match body {
            Some(body) => client
                .post(url)
                .header(CONTENT_TYPE, "application/json")
                .body(body.to_string()),
            None => client.get(url),
        };
        if let Some(username) = endpoint.username.clone() {
            // Resolved for each request, so that a rotated password applies at once.
            let password = endpoint.password.clone();
            let auth = AuthSettings::Basic { username, password };
            let header = auth.header()?;
            secrets.add(auth.credentials()?.unwrap_or_default());
            secrets.add_header_value(&header);
            request = request.header(AUTHORIZATION, header);
        }
        if let Some(IdentitySettings::OAuth2(oauth)) = &endpoint.identity {
            for (extension, header) in EXTENSION_HEADERS {
                if let Some(value) = oauth.extensions.get(extension) {
                    request = request.header(header, value);
                }
            }
        }
        let unreachable = |error: reqwest::Error| {
            let message = format!("cannot reach the schema registry at `{}`", endpoint.url);
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(request_source(error))
        };
        let mut response = authenticator.send(request).await?.map_err(unreachable)?;
        let body = LimitedBody::read(&mut response, RESPONSE_BYTES_MAX)
            .await
            .map_err(unreachable)?;
        Ok((response.status(), body.bytes, secrets))
    }

    fn client(&self) -> Result<RegistryConnection, ConnectorError> {
        let mut slot = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = &*slot {
            return Ok(client.clone());
        }
        let mut access = WebAccess::default();
        access.identity.clone_from(&self.endpoint.identity);
        access.tls.clone_from(&self.endpoint.tls);
        access.proxy = Some(ProxySettings::environment());
        let (url, mut headers) = (&self.endpoint.url, access.headers()?);
        let authenticator = access.authenticator(url, &mut headers);
        let client = access.client(url, headers.all, Some(TIMEOUT))?;
        let connection = RegistryConnection {
            client,
            authenticator,
            secrets: headers.credentials,
        };
        Ok(slot.insert(connection).clone())
    }
}
