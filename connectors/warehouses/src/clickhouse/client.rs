//! A client for ClickHouse's HTTP interface.

use std::{convert::Infallible, str::FromStr, sync::Arc, time::Duration};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use hermod_connectors_kit::connection::{
    access::{AuthSettings, TlsSettings},
    compression::RequestCompression,
    proxy::{ProxySettings, connect_error_kind},
    tls::{DisabledTlsVersions, ServerTrust, build_client_config},
    web::{
        HttpClientOptions, LimitedBody, SecretRedactor, SensitiveHeaders, display_url,
        request_source,
    },
};
use hermod_sdk::{ConnectorError, ErrorKind};
use reqwest::{
    Body, Client, RequestBuilder, Response,
    header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, HeaderMap, HeaderValue},
};
use url::{Host, Url};

use super::{
    config::ClickHouseSinkConfig,
    error::{RequestError, ServerFault},
    syntax::unescape,
};

/// The first long-term release with every feature and setting that the sink uses.
const VERSION_MIN: (u32, u32) = (24, 3);

/// I9: limits on what is read of a response.
const RESULT_BYTES_MAX: usize = 32 << 20;
const ERROR_BYTES_MAX: usize = 64 << 10;

/// The timeout of statements whose duration depends on the size of a table.
const LONG_TIMEOUT: Duration = Duration::from_hours(6);

/// How long a write pauses while an earlier one with its query ID is running. The server may release
/// an ID only just after it has responded.
const BUSY_PAUSES_MS: [u64; 4] = [10, 50, 200, 500];

/// A setting's name and value.
pub(super) type Setting<'a> = (&'a str, &'a str);

/// I3: whatever the user's profile says, a response means that the rows are stored.
const WRITE_SETTINGS: &[Setting<'static>] = &[
    ("async_insert", "0"),
    ("wait_for_async_insert", "1"),
    ("distributed_foreground_insert", "1"),
];

/// Whatever the user's profile says, a query sees all confirmed writes.
const READ_SETTINGS: &[Setting<'static>] = &[
    ("select_sequential_consistency", "1"),
    ("use_query_cache", "0"),
    ("do_not_merge_across_partitions_select_final", "0"),
];

const STATEMENT_SETTINGS: &[Setting<'static>] = &[
    ("alter_sync", "2"),
    ("mutations_sync", "2"),
    ("data_type_default_nullable", "0"),
];

/// Sends statements to one server.
#[derive(Clone)]
pub(super) struct ClickHouseClient {
    http: Client,
    url: Url,
    has_proxy: bool,
    compression: RequestCompression,
    redactor: Arc<SecretRedactor>,
    /// The query ID of all writes.
    query_id: Option<String>,
}

impl ClickHouseClient {
    /// Creates the client without connecting.
    pub(super) fn new(config: &ClickHouseSinkConfig) -> Result<Self, ConnectorError> {
        let url = config.parsed_url()?;

        let mut headers = SensitiveHeaders::default();
        if config.username.is_some() || config.password.is_some() {
            let auth = AuthSettings::Basic {
                username: config.username.as_deref().unwrap_or("default").to_owned(),
                password: config.password.clone(),
            };
            headers.add(AUTHORIZATION, &auth.header()?)?;
            headers
                .credentials
                .add(auth.credentials()?.unwrap_or_default());
        }
        if let Some(proxy) = &config.proxy {
            proxy.add_secrets(&mut headers.credentials)?;
        }

        // Plain HTTP must also work on hosts that have no trust store.
        let tls = config.tls.as_ref();
        let trust = match url.scheme() {
            "https" => tls.map_or(ServerTrust::Platform, TlsSettings::trust),
            _ => ServerTrust::RejectAll,
        };
        let identity = tls.and_then(TlsSettings::identity);
        let options = HttpClientOptions {
            tls: build_client_config(&trust, identity.as_ref(), DisabledTlsVersions::default())?,
            proxy: config.proxy.as_ref().map(ProxySettings::open).transpose()?,
            timeout: Some(Duration::from_millis(config.timeout_ms)),
            connect_timeout: Duration::from_millis(config.connect_timeout_ms),
        };

        Ok(Self {
            http: options.client(&url, headers.all)?,
            has_proxy: config.proxy.is_some(),
            compression: config
                .compression
                .unwrap_or_else(|| default_compression(&url)),
            redactor: Arc::new(headers.credentials),
            query_id: None,
            url,
        })
    }

    /// Returns a client whose writes start only once every earlier one with this ID has ended.
    pub(super) fn with_query_id(&self, id: String) -> Self {
        Self {
            query_id: Some(id),
            ..self.clone()
        }
    }

    /// Logs in, and fails if the server is too old.
    pub(super) async fn check_version(&self) -> Result<(), ConnectorError> {
        // An old server would refuse the settings.
        let body = self
            .read(self.post(&[]).body("SELECT version()"), ERROR_BYTES_MAX)
            .await?;

        let text = String::from_utf8_lossy(&body);
        let mut parts = text.trim().split('.');
        let major: u32 = parse_field(parts.next().unwrap_or_default())?;
        let minor: u32 = parse_field(parts.next().unwrap_or_default())?;
        if (major, minor) >= VERSION_MIN {
            return Ok(());
        }

        let message = format!(
            "connected to ClickHouse {major}.{minor}, but the sink needs version {}.{} or later",
            VERSION_MIN.0, VERSION_MIN.1
        );
        Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))
    }

    /// Runs a query that has `N` columns of text.
    pub(super) async fn rows<const N: usize>(
        &self,
        sql: &str,
    ) -> Result<Vec<[String; N]>, RequestError> {
        parse_rows(&self.fetch(sql, RESULT_BYTES_MAX).await?)
    }

    /// Like [`rows`](Self::rows), for a query that reads a whole table.
    pub(super) async fn scan_rows<const N: usize>(
        &self,
        sql: &str,
    ) -> Result<Vec<[String; N]>, RequestError> {
        let response = self.stream(sql).await?;
        parse_rows(&self.read_body(response, RESULT_BYTES_MAX).await?)
    }

    /// Runs a query that reads a whole table and returns one value.
    pub(super) async fn scan_value<T: FromStr>(&self, sql: &str) -> Result<T, RequestError> {
        let [value] = self
            .scan_rows(sql)
            .await?
            .pop()
            .ok_or(RequestError::Malformed)?;
        parse_field(&value)
    }

    /// Runs a query that returns one row.
    pub(super) async fn row<const N: usize>(&self, sql: &str) -> Result<[String; N], RequestError> {
        self.rows(sql).await?.pop().ok_or(RequestError::Malformed)
    }

    /// Runs a query and returns its output.
    pub(super) async fn fetch(&self, sql: &str, bytes_max: usize) -> Result<Bytes, RequestError> {
        self.read(self.post(&[READ_SETTINGS]).body(sql.to_owned()), bytes_max)
            .await
    }

    /// Starts a query that may run for long.
    pub(super) async fn stream(&self, sql: &str) -> Result<Response, RequestError> {
        let request = self.post(&[READ_SETTINGS]).timeout(LONG_TIMEOUT);
        self.send(request.body(sql.to_owned())).await
    }

    /// Runs a statement that changes only metadata.
    pub(super) async fn execute(&self, sql: &str) -> Result<(), RequestError> {
        self.complete(|| self.statement(sql)).await
    }

    /// Runs a statement that may rewrite a table.
    pub(super) async fn rewrite(&self, sql: &str) -> Result<(), RequestError> {
        self.complete(|| self.statement(sql).timeout(LONG_TIMEOUT))
            .await
    }

    /// Runs an `INSERT … FORMAT` statement, whose data is the concatenation of `chunks`.
    pub(super) async fn insert(
        &self,
        sql: &str,
        settings: &[Setting<'_>],
        mut chunks: Vec<Bytes>,
    ) -> Result<(), RequestError> {
        let mut headers = HeaderMap::new();
        if let Some(encoding) = self.compression.content_encoding() {
            chunks = vec![self.compression.compress(chunks.concat().into()).await?];
            headers.insert(CONTENT_ENCODING, HeaderValue::from_static(encoding));
        }

        // With the length, the server can tell an interrupted body from a complete one.
        let len: usize = chunks.iter().map(Bytes::len).sum();
        headers.insert(CONTENT_LENGTH, len.into());

        self.complete(|| {
            let body = stream::iter(chunks.clone()).map(Ok::<_, Infallible>);
            self.post_write(&[&[("query", sql)], WRITE_SETTINGS, settings])
                .headers(headers.clone())
                .body(Body::wrap_stream(body))
        })
        .await
    }

    fn statement(&self, sql: &str) -> RequestBuilder {
        self.post_write(&[WRITE_SETTINGS, READ_SETTINGS, STATEMENT_SETTINGS])
            .body(sql.to_owned())
    }

    fn post_write(&self, parameters: &[&[Setting<'_>]]) -> RequestBuilder {
        let request = self.post(parameters);
        match &self.query_id {
            Some(id) => request.header("x-clickhouse-query-id", id),
            None => request,
        }
    }

    fn post(&self, parameters: &[&[Setting<'_>]]) -> RequestBuilder {
        let mut url = self.url.clone();
        for group in parameters {
            url.query_pairs_mut().extend_pairs(*group);
        }
        self.http.post(url)
    }

    async fn complete(&self, request: impl Fn() -> RequestBuilder) -> Result<(), RequestError> {
        for pause_ms in BUSY_PAUSES_MS {
            match self.attempt(request()).await {
                Err(error) if error.fault() == Some(ServerFault::Busy) => {
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                }
                result => return result,
            }
        }
        self.attempt(request()).await
    }

    /// A server that has already sent its status reports a failure in the body.
    async fn attempt(&self, request: RequestBuilder) -> Result<(), RequestError> {
        let response = self.send(request).await?;
        let status = response.status();
        let body = self.read_body(response, ERROR_BYTES_MAX).await?;

        let text = self.redacted(&body);
        match text.find("Code: ") {
            Some(start) => Err(RequestError::from_response(status, &text[start..])),
            None => Ok(()),
        }
    }

    async fn read(&self, request: RequestBuilder, bytes_max: usize) -> Result<Bytes, RequestError> {
        self.read_body(self.send(request).await?, bytes_max).await
    }

    async fn read_body(
        &self,
        mut response: Response,
        bytes_max: usize,
    ) -> Result<Bytes, RequestError> {
        match LimitedBody::read(&mut response, bytes_max).await {
            Ok(body) if body.truncated => Err(RequestError::TooLarge),
            Ok(body) => Ok(body.bytes),
            Err(error) => Err(self.transport_error(error)),
        }
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, RequestError> {
        let mut response = request
            .send()
            .await
            .map_err(|error| self.transport_error(error))?;
        if response.status().is_success() {
            return Ok(response);
        }

        let body = LimitedBody::read(&mut response, ERROR_BYTES_MAX)
            .await
            .map_err(|error| self.transport_error(error))?;
        Err(RequestError::from_response(
            response.status(),
            &self.redacted(&body.bytes),
        ))
    }

    /// I10: some proxies echo the request, including its credentials.
    fn redacted(&self, body: &[u8]) -> String {
        self.redactor
            .redact(String::from_utf8_lossy(body).into_owned())
    }

    fn transport_error(&self, cause: reqwest::Error) -> RequestError {
        let server = display_url(&self.url);
        let message = if cause.is_timeout() {
            format!("the request to `{server}` timed out")
        } else if cause.is_connect() && self.has_proxy {
            format!("cannot connect to `{server}` through the proxy")
        } else if cause.is_connect() {
            format!("cannot connect to `{server}`")
        } else {
            format!("`{server}` closed the connection without responding")
        };

        ConnectorError::new(connect_error_kind(&cause), message)
            .denied()
            .with_source(request_source(cause))
            .into()
    }
}

/// Parses a field of a result.
pub(super) fn parse_field<T: FromStr>(text: &str) -> Result<T, RequestError> {
    text.parse().map_err(|_| RequestError::Malformed)
}

/// Decodes a field that was selected with `base64Encode`.
pub(super) fn decode_field(text: impl AsRef<[u8]>) -> Result<Bytes, RequestError> {
    BASE64_STANDARD
        .decode(text)
        .map(Bytes::from)
        .map_err(|_| RequestError::Malformed)
}

fn parse_rows<const N: usize>(body: &[u8]) -> Result<Vec<[String; N]>, RequestError> {
    String::from_utf8_lossy(body)
        .lines()
        .map(|line| {
            let fields: Vec<String> = line.split('\t').map(unescape).collect();
            fields.try_into().map_err(|_| RequestError::Malformed)
        })
        .collect()
}

/// Without a network in between, compression only costs time.
fn default_compression(url: &Url) -> RequestCompression {
    match url.host() {
        Some(Host::Domain("localhost")) => RequestCompression::None,
        Some(Host::Ipv4(address)) if address.is_loopback() => RequestCompression::None,
        Some(Host::Ipv6(address)) if address.is_loopback() => RequestCompression::None,
        _ => RequestCompression::Zstd,
    }
}
