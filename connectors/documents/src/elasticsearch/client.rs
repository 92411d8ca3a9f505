//! HTTP client for a cluster, with failover between its nodes.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use hermod_connectors_kit::{
    connection::{
        access::AuthSettings,
        compression::RequestCompression,
        identity::{IdentityTarget, RequestAuthenticator},
        service::WebAccess,
        web::{LimitedBody, SecretRedactor, SensitiveHeaders, display_url, request_source},
    },
    http_status::{classify_status, retry_after},
};
use hermod_sdk::{ConnectorError, ErrorKind};
use reqwest::{
    Client, Method, StatusCode,
    header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE},
};
use serde::Deserialize;
use url::Url;

use super::{config::ElasticsearchOptions, response::ElasticsearchErrorCause};

/// Client for an Elasticsearch or OpenSearch cluster.
pub(super) struct ElasticsearchClient {
    nodes: Vec<ElasticsearchNode>,
    /// Index of the node to try first: the last one that responded.
    current: AtomicUsize,
    compression: RequestCompression,
    redactor: SecretRedactor,
}

struct ElasticsearchNode {
    client: Client,
    authenticator: RequestAuthenticator,
    compression: RequestCompression,
    url: Url,
    /// Suffix for error messages that names the proxy, if there is one.
    proxy_suffix: String,
}

/// An HTTP response with any status.
pub(super) struct ElasticsearchResponse {
    pub(super) status: StatusCode,
    retry_after: Option<Duration>,
    pub(super) body: Bytes,
    node: String,
}

/// Error for a request that got no response.
pub(super) struct ElasticsearchTransportError {
    pub(super) error: ConnectorError,
    /// Whether the connection closed while the request was in flight.
    pub(super) is_connection_reset: bool,
    is_encrypted: bool,
}

impl ElasticsearchTransportError {
    /// Converts the error of an initial request, adding a hint if the cluster may require TLS.
    pub(super) fn with_tls_hint(self) -> ConnectorError {
        if self.is_connection_reset && !self.is_encrypted {
            let hint = "if the cluster requires TLS, use `https` in `url`";
            return self.error.with_remedy(hint);
        }
        self.error
    }
}

/// A failure before the request was sent.
impl From<ConnectorError> for ElasticsearchTransportError {
    fn from(error: ConnectorError) -> Self {
        Self {
            error,
            is_connection_reset: false,
            is_encrypted: false,
        }
    }
}

impl From<ElasticsearchTransportError> for ConnectorError {
    fn from(failure: ElasticsearchTransportError) -> Self {
        failure.error
    }
}

impl ElasticsearchClient {
    /// Creates the client without connecting.
    pub(super) fn new(options: &ElasticsearchOptions) -> Result<Self, ConnectorError> {
        let internal_error = |message| ConnectorError::new(ErrorKind::Internal, message);
        let mut headers = SensitiveHeaders::default();
        if let Some(key) = &options.api_key {
            headers.add(AUTHORIZATION, &format!("ApiKey {}", key.resolve()?.trim()))?;
        } else if let Some(username) = &options.username {
            let auth = AuthSettings::Basic {
                username: username.clone(),
                password: options.password.clone(),
            };
            headers.add(AUTHORIZATION, &auth.header()?)?;
            headers.credentials.extend(auth.credentials()?);
        }
        if let Some(proxy) = &options.proxy {
            proxy.add_secrets(&mut headers.credentials)?;
        }
        let urls = options.urls().map_err(internal_error)?;
        let host = urls.first().and_then(Url::host_str).unwrap_or_default();
        let identity = options.identity.as_ref();
        let identity = identity
            .map(|settings| settings.open(IdentityTarget::Search, host, options.proxy.as_ref()));
        let authenticator = RequestAuthenticator::new(identity, &mut headers);

        let mut access = WebAccess::default();
        access.tls.clone_from(&options.tls);
        access.proxy.clone_from(&options.proxy);
        access.connect_timeout_ms = options.connect_timeout_ms;
        let timeout = Duration::from_millis(options.timeout_ms);
        let build_node = |url: Url| {
            let client = access.client(&url, headers.all.clone(), Some(timeout))?;
            let proxy = options
                .proxy
                .as_ref()
                .and_then(|proxy| Url::parse(&proxy.url).ok());
            let proxy_suffix = proxy.and_then(|proxy| {
                let (host, port) = (proxy.host_str()?, proxy.port_or_known_default()?);
                Some(format!(" through proxy `{host}:{port}`"))
            });
            Ok(ElasticsearchNode {
                client,
                authenticator: authenticator.clone(),
                compression: options.compression,
                url,
                proxy_suffix: proxy_suffix.unwrap_or_default(),
            })
        };
        let nodes: Result<_, ConnectorError> = urls.into_iter().map(build_node).collect();
        Ok(Self {
            nodes: nodes?,
            current: AtomicUsize::new(0),
            compression: options.compression,
            redactor: headers.credentials,
        })
    }

    /// Sends a GET request.
    pub(super) async fn get(
        &self,
        path: &str,
        bytes_max: usize,
    ) -> Result<ElasticsearchResponse, ElasticsearchTransportError> {
        self.request(Method::GET, path, None, bytes_max).await
    }

    /// Sends a POST request with a JSON body.
    pub(super) async fn post_json(
        &self,
        path: &str,
        body: Bytes,
        bytes_max: usize,
    ) -> Result<ElasticsearchResponse, ElasticsearchTransportError> {
        let body = Some((body, "application/json"));
        self.request(Method::POST, path, body, bytes_max).await
    }

    /// Sends a PUT request with a JSON body.
    pub(super) async fn put_json(
        &self,
        path: &str,
        body: Bytes,
        bytes_max: usize,
    ) -> Result<ElasticsearchResponse, ElasticsearchTransportError> {
        let body = Some((body, "application/json"));
        self.request(Method::PUT, path, body, bytes_max).await
    }

    /// Sends a POST request with an NDJSON body.
    pub(super) async fn post_ndjson(
        &self,
        path: &str,
        body: Bytes,
        bytes_max: usize,
    ) -> Result<ElasticsearchResponse, ElasticsearchTransportError> {
        let body = Some((body, "application/x-ndjson"));
        self.request(Method::POST, path, body, bytes_max).await
    }

    async fn request(
        &self,
        method: Method,
        path: &str,
        body: Option<(Bytes, &'static str)>,
        bytes_max: usize,
    ) -> Result<ElasticsearchResponse, ElasticsearchTransportError> {
        let body = match body {
            Some((body, content_type)) => {
                Some((self.compression.compress(body).await?, content_type))
            }
            None => None,
        };
        let first = self.current.load(Ordering::Relaxed);
        let mut index = first;
        loop {
            let node = &self.nodes[index % self.nodes.len()];
            let request = node.request(method.clone(), path, body.clone());
            let result = match node.authenticator.send(request).await? {
                Ok(response) => node.read(response, bytes_max).await,
                Err(error) => Err(error),
            };
            let error = match result {
                Ok(mut response) => {
                    self.current.store(index, Ordering::Relaxed);
                    // Some proxies echo the request, including its credentials (I10).
                    if !response.status.is_success() {
                        let text = String::from_utf8_lossy(&response.body).into_owned();
                        response.body = self.redactor.redact(text).into();
                    }
                    return Ok(response);
                }
                Err(error) => error,
            };
            index = index.wrapping_add(1);
            // A request that was never sent can safely go to the next node immediately.
            if !error.is_connect() || index.wrapping_sub(first) >= self.nodes.len() {
                self.current.store(index, Ordering::Relaxed);
                return Err(node.transport_error(error));
            }
        }
    }
}

impl ElasticsearchNode {
    fn request(
        &self,
        method: Method,
        path: &str,
        body: Option<(Bytes, &'static str)>,
    ) -> reqwest::RequestBuilder {
        let mut url = self.url.clone();
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        // The cluster may be served under a path prefix.
        url.set_path(&format!("{}/{path}", self.url.path().trim_end_matches('/')));
        url.set_query(Some(query).filter(|query| !query.is_empty()));
        let mut request = self.client.request(method, url);
        if let Some((body, content_type)) = body {
            request = request.header(CONTENT_TYPE, content_type).body(body);
            if let Some(encoding) = self.compression.content_encoding() {
                request = request.header(CONTENT_ENCODING, encoding);
            }
        }
        request
    }

    async fn read(
        &self,
        mut response: reqwest::Response,
        bytes_max: usize,
    ) -> Result<ElasticsearchResponse, reqwest::Error> {
        let body = LimitedBody::read(&mut response, bytes_max).await?;
        Ok(ElasticsearchResponse {
            status: response.status(),
            retry_after: retry_after(response.headers(), SystemTime::now()),
            // A truncated body cannot be trusted, so discard it.
            body: if body.truncated {
                Bytes::new()
            } else {
                body.bytes
            },
            node: display_url(&self.url),
        })
    }

    fn transport_error(&self, cause: reqwest::Error) -> ElasticsearchTransportError {
        let node = display_url(&self.url);
        let is_connection_reset = !cause.is_connect() && !cause.is_timeout();
        let message = if cause.is_timeout() {
            format!("the request to `{node}` timed out")
        } else if cause.is_connect() {
            format!("cannot connect to `{node}`{}", self.proxy_suffix)
        } else {
            format!("`{node}` closed the connection without responding")
        };
        let error = ConnectorError::new(
            hermod_connectors_kit::connection::proxy::connect_error_kind(&cause),
            message,
        );
        ElasticsearchTransportError {
            error: error.denied().with_source(request_source(cause)),
            is_connection_reset,
            is_encrypted: self.url.scheme() == "https",
        }
    }
}

impl ElasticsearchResponse {
    /// Returns the body if the status indicates success, and an error otherwise.
    pub(super) fn into_body(self, operation: &str) -> Result<Bytes, ConnectorError> {
        match classify_status(self.status) {
            None => Ok(self.body),
            Some(kind) => Err(self.status_error(kind, operation)),
        }
    }

    fn status_error(&self, kind: ErrorKind, operation: &str) -> ConnectorError {
        #[derive(Deserialize)]
        struct ElasticsearchErrorBody {
            error: ElasticsearchErrorCause,
        }

        let (node, status) = (&self.node, self.status);
        let mut message = match status.as_u16() {
            401 => format!("authentication with `{node}` failed"),
            _ => format!("{operation}: `{node}` returned {status}"),
        };
        if let Ok(error_body) = serde_json::from_slice::<ElasticsearchErrorBody>(&self.body) {
            message.push_str(": ");
            message.push_str(&error_body.error.describe());
        } else if let Ok(body) = serde_json::from_slice::<serde_json::Value>(&self.body)
            // Amazon OpenSearch Service reports IAM errors in this form.
            && let Some(reason) = body["message"].as_str().or(body["Message"].as_str())
        {
            message.push_str(": ");
            message.extend(reason.lines().next().unwrap_or_default().chars().take(400));
        }
        let is_denied = matches!(status.as_u16(), 401 | 403 | 407);
        let error = ConnectorError::new(kind, message).denied_if(is_denied);
        let error = match status.as_u16() {
            401 => error.with_remedy("check `username` and `password`, `api_key` or `identity`"),
            300..=399 | 404 | 405 => {
                error.with_remedy("check that `url` points to Elasticsearch or OpenSearch")
            }
            _ => error,
        };
        match self.retry_after {
            Some(wait) => error.with_retry_after(wait),
            None => error,
        }
    }
}
