//! Settings shared by all connectors that call a web service, and the clients built from them.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};
use reqwest::{
    Client,
    header::{AUTHORIZATION, HeaderMap, HeaderName},
};
use rustls::{ClientConfig, pki_types::ServerName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::TlsConnector;
use url::Url;

use super::{
    access::{AuthSettings, TlsSettings, check_transport},
    identity::{IdentitySettings, IdentityTarget, RequestAuthenticator},
    keepalive::set_default_keepalive,
    proxy::{ProxySelector, ProxySettings, connect_error_kind, dial},
    tls::{DisabledTlsVersions, ServerTrust, build_client_config},
    web::{HttpClientOptions, SensitiveHeaders, display_url, invalid_header_error},
};

/// Authentication and connection settings for a web service.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct WebAccess {
    /// Headers added to every request, as an object or a `NAME:VALUE,NAME:VALUE` string. Values are
    /// treated as secrets. `${env:NAME}` and `${file:PATH}` are resolved when the connector is
    /// opened.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub headers: BTreeMap<String, Secret>,
    /// Query parameters added to the URL, as an object or a `NAME:VALUE,NAME:VALUE` string. Values
    /// are treated as secrets.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub parameters: BTreeMap<String, Secret>,
    /// The authentication strategy for requests to the service.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub auth: Option<AuthSettings>,
    /// Short-lived credentials from OAuth 2.0, AWS IAM, Google Cloud or Microsoft Entra ID, instead
    /// of `auth`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// TLS settings, for a custom CA or a client certificate.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// Proxy used to reach the service. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
    /// Timeout for establishing a connection, including the TLS handshake, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl Default for WebAccess {
    fn default() -> Self {
        Self {
            headers: BTreeMap::new(),
            parameters: BTreeMap::new(),
            auth: None,
            identity: None,
            tls: None,
            proxy: None,
            connect_timeout_ms: default_connect_timeout_ms(),
        }
    }
}

impl WebAccess {
    /// Validates the settings. `reserved` lists the headers that the connector sets itself, in
    /// lowercase.
    #[doc(hidden)]
    pub fn check(&self, reserved: &[&str], problems: &mut ConfigProblems) {
        check_headers(&self.headers, reserved, problems);
        check_auth(self.auth.as_ref(), &self.headers, problems);
        self.check_identity(problems);
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    /// Validates `identity`.
    #[doc(hidden)]
    pub fn check_identity(&self, problems: &mut ConfigProblems) {
        let mut names = self.headers.keys();
        let has_header = names.any(|name| name.eq_ignore_ascii_case("authorization"));
        let alternatives = [
            ("auth", self.auth.is_some()),
            ("headers.Authorization", has_header),
        ];
        if let Some(identity) = &self.identity {
            identity.check(IdentityTarget::Web, &alternatives, problems);
        }
    }

    /// Returns what authenticates requests to `url` in addition to `headers`.
    #[doc(hidden)]
    pub fn authenticator(&self, url: &Url, headers: &mut SensitiveHeaders) -> RequestAuthenticator {
        let (host, proxy) = (url.host_str().unwrap_or_default(), self.proxy.as_ref());
        let identity = self.identity.as_ref();
        let identity = identity.map(|settings| settings.open(IdentityTarget::Web, host, proxy));
        RequestAuthenticator::new(identity, headers)
    }

    /// Returns the URL with the query parameters applied, and the headers for every request.
    #[doc(hidden)]
    pub fn open(&self, url: &str) -> Result<(Url, SensitiveHeaders), ConnectorError> {
        let mut url = resolve_url(url)?;
        let mut headers = self.headers()?;
        headers.credentials.add_url(&url);
        for (name, secret) in &self.parameters {
            let value = secret.resolve()?;
            set_parameter(&mut url, name, &value);
            headers.credentials.add(value);
        }
        Ok((url, headers))
    }

    /// Resolves secrets and returns the headers for every request.
    #[doc(hidden)]
    pub fn headers(&self) -> Result<SensitiveHeaders, ConnectorError> {
        let mut headers = SensitiveHeaders::default();
        for (name, secret) in &self.headers {
            let parsed_name = HeaderName::from_bytes(name.as_bytes());
            let parsed_name = parsed_name.map_err(|_| invalid_header_error(name))?;
            headers.add(parsed_name, &secret.resolve()?)?;
        }
        if let Some(auth) = &self.auth {
            headers.add(AUTHORIZATION, &auth.header()?)?;
            headers.credentials.extend(auth.credentials()?);
        }
        if let Some(proxy) = &self.proxy {
            proxy.add_secrets(&mut headers.credentials)?;
        }
        Ok(headers)
    }

    /// Returns the TLS client configuration: server verification and client certificate.
    fn tls_config(&self, url: &Url) -> Result<ClientConfig, ConnectorError> {
        let tls = self.tls.as_ref();
        let trust = if is_encrypted(url) {
            tls.map_or(ServerTrust::Platform, TlsSettings::trust)
        } else {
            // Otherwise the client would load the system trust store even for plain HTTP, and fail
            // on hosts that have none.
            ServerTrust::RejectAll
        };
        let identity = tls.and_then(TlsSettings::identity);
        build_client_config(&trust, identity.as_ref(), DisabledTlsVersions::default())
    }

    fn proxy(&self) -> Result<Option<ProxySelector>, ConnectorError> {
        self.proxy.as_ref().map(ProxySettings::open).transpose()
    }

    /// Builds the HTTP client for `url`.
    #[doc(hidden)]
    pub fn client(
        &self,
        url: &Url,
        headers: HeaderMap,
        timeout: Option<Duration>,
    ) -> Result<Client, ConnectorError> {
        let options = HttpClientOptions {
            tls: self.tls_config(url)?,
            proxy: self.proxy()?,
            timeout,
            connect_timeout: Duration::from_millis(self.connect_timeout_ms),
        };
        options.client(url, headers)
    }

    /// Connects to `url`, using TLS if its scheme requires it.
    #[doc(hidden)]
    pub async fn connect(&self, url: &Url) -> Result<Box<dyn WebStream>, ConnectorError> {
        let tls = is_encrypted(url)
            .then(|| self.tls_config(url))
            .transpose()?;
        let proxy = self.proxy()?;
        let connect_timeout = Duration::from_millis(self.connect_timeout_ms);
        timeout(connect_timeout, open(url, proxy.as_ref(), tls))
            .await
            .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            .map_err(|error| {
                let message = format!("cannot connect to `{}`", display_url(url));
                ConnectorError::new(connect_error_kind(&error), message)
                    .denied()
                    .with_cause(crate::handshake::network_cause(&error))
                    .with_source(error)
            })
    }
}

/// Sets a query parameter, replacing any existing ones with that name.
pub fn set_parameter(url: &mut Url, name: &str, value: &str) {
    let others = url.query_pairs().filter(|(key, _)| key != name);
    let others: Vec<(String, String)> = others
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();
    let mut pairs = url.query_pairs_mut();
    pairs.clear().extend_pairs(others).append_pair(name, value);
}

fn is_encrypted(url: &Url) -> bool {
    matches!(url.scheme(), "https" | "wss")
}

/// A TCP or TLS stream.
pub trait WebStream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> WebStream for T {}

async fn open(
    url: &Url,
    proxy: Option<&ProxySelector>,
    tls: Option<ClientConfig>,
) -> io::Result<Box<dyn WebStream>> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let port = url.port_or_known_default().unwrap_or_default();
    let stream: TcpStream = dial(proxy, host, port).await?;
    stream.set_nodelay(true)?;
    set_default_keepalive(&stream)?;
    let Some(tls) = tls else {
        return Ok(Box::new(stream));
    };
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(tls)).connect(name, stream);
    Ok(Box::new(stream.await?))
}

/// Parses a `url` option, which may be a reference to a secret.
pub fn resolve_url(text: &str) -> Result<Url, ConnectorError> {
    let resolved = Secret::new(text).resolve()?;
    Url::parse(resolved.trim())
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https" | "ws" | "wss"))
        .ok_or_else(|| {
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, "`url` is not a valid URL")
                .with_remedy("the variable or file must hold the whole URL, with its scheme")
        })
}

/// Validates a URL, unless it is a reference to a secret. `schemes` holds the plaintext scheme and
/// the TLS scheme.
pub fn check_url(text: &str, schemes: [&str; 2], problems: &mut ConfigProblems) {
    if Secret::new(text).literal().is_none() {
        return;
    }
    let Ok(url) = Url::parse(text) else {
        problems.add("/url", "is not a valid URL");
        return;
    };
    if !schemes.contains(&url.scheme()) {
        let [plaintext, encrypted] = schemes;
        let message = format!(
            "scheme `{}` is not `{plaintext}` or `{encrypted}`",
            url.scheme()
        );
        problems.add("/url", message);
    }
    // I10: a URL that is written out is stored unencrypted.
    if !url.username().is_empty() || url.password().is_some() {
        let message = "must not contain credentials. Set `Authorization` in `headers` instead";
        problems.add("/url", message);
    }
}

/// Validates header names. `reserved` lists the headers that the connector sets itself, in
/// lowercase.
pub fn check_headers(
    headers: &BTreeMap<String, Secret>,
    reserved: &[&str],
    problems: &mut ConfigProblems,
) {
    for name in headers.keys() {
        let message = match HeaderName::from_bytes(name.as_bytes()) {
            Err(_) => format!("`{name}` is not a valid header name"),
            Ok(parsed_name) if reserved.contains(&parsed_name.as_str()) => {
                format!("`{parsed_name}` is set by Hermod and cannot be overridden")
            }
            Ok(_) => continue,
        };
        let pointer = name.replace('~', "~0").replace('/', "~1");
        problems.add(format!("/headers/{pointer}"), message);
    }
}

/// Reports an error if both `auth` and an `Authorization` header are set.
pub fn check_auth(
    auth: Option<&AuthSettings>,
    headers: &BTreeMap<String, Secret>,
    problems: &mut ConfigProblems,
) {
    let mut names = headers.keys();
    if auth.is_some() && names.any(|name| name.eq_ignore_ascii_case("authorization")) {
        problems.add(
            "/auth",
            "conflicts with the `Authorization` header in `headers`. Set only one of them",
        );
    }
}
