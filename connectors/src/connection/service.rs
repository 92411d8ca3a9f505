//! The keys that all connectors have alike which go out to a web service, and what follows from them.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Problems, Secret};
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
    access::{AuthSettings, TlsSettings, check_way},
    proxy::{Proxy, ProxySettings, dial, failure_kind},
    tls::{Trust, Versions, client_config_as},
    watch::watch_as_usual,
    web::{Headers, Way, shown, unsendable},
};

/// Who Hermod is at a web service, and the way there.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct WebAccess {
    /// Headers of every request, an object or text `NAME:VALUE,NAME:VALUE`. Their values are treated as secrets;
    /// `${env:NAME}` and `${file:PATH}` are resolved when the connector is opened.
    #[serde(default)]
    pub headers: BTreeMap<String, Secret>,
    /// Parameters that are added to the address, an object or text `NAME:VALUE,NAME:VALUE`. Their values are treated as secrets.
    #[serde(default)]
    pub parameters: BTreeMap<String, Secret>,
    /// Proves to the service who Hermod is.
    #[serde(default)]
    pub auth: Option<AuthSettings>,
    /// Certificates, where the machine's own store is not enough.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub tls: Option<TlsSettings>,
    /// Proxy on the way to the service. Without it Hermod connects directly, whatever the environment says.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub proxy: Option<ProxySettings>,
    /// Longest time for connecting, TLS included, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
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
            tls: None,
            proxy: None,
            connect_timeout_ms: default_connect_timeout_ms(),
        }
    }
}

impl WebAccess {
    /// Adds what is wrong with it. `own` are the headers that the connector sets itself, in lower case.
    pub(crate) fn check(&self, own: &[&str], problems: &mut Problems) {
        check_headers(&self.headers, own, problems);
        check_auth(self.auth.as_ref(), &self.headers, problems);
        check_way((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    /// Returns an address with its parameters, and the headers of every request.
    pub(crate) fn open(&self, url: &str) -> Result<(Url, Headers), ConnectorError> {
        let mut url = Url::parse(url).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "the address is not a URL").with_source(error)
        })?;
        let mut headers = self.headers()?;
        for (name, secret) in &self.parameters {
            let value = secret.resolve()?;
            set_parameter(&mut url, name, &value);
            headers.credentials.add(value);
        }
        Ok((url, headers))
    }

    /// Resolves secrets.
    pub(crate) fn headers(&self) -> Result<Headers, ConnectorError> {
        let mut headers = Headers::default();
        for (name, secret) in &self.headers {
            let known = HeaderName::from_bytes(name.as_bytes());
            let known = known.map_err(|_| unsendable(name))?;
            headers.add(known, &secret.resolve()?)?;
        }
        if let Some(auth) = &self.auth {
            headers.add(AUTHORIZATION, &auth.header()?)?;
            headers.credentials.extend(auth.credentials()?);
        }
        Ok(headers)
    }

    /// Returns how the service is believed to be who it says it is, and what Hermod shows it.
    fn encryption(&self, url: &Url) -> Result<ClientConfig, ConnectorError> {
        let tls = self.tls.as_ref();
        let trust = if is_encrypted(url) {
            tls.map_or(Trust::Platform, TlsSettings::trust)
        } else {
            // Without TLS the client would still load the machine's certificates, and fail where there are none.
            Trust::Nobody
        };
        let identity = tls.and_then(TlsSettings::identity);
        client_config_as(&trust, identity.as_ref(), Versions::default())
    }

    fn proxy(&self) -> Result<Option<Proxy>, ConnectorError> {
        self.proxy.as_ref().map(ProxySettings::open).transpose()
    }

    /// Makes the client that sends requests to an address.
    pub(crate) fn client(
        &self,
        url: &Url,
        headers: HeaderMap,
        timeout: Option<Duration>,
    ) -> Result<Client, ConnectorError> {
        let way = Way {
            tls: self.encryption(url)?,
            proxy: self.proxy()?,
            timeout,
            connect_timeout: Duration::from_millis(self.connect_timeout_ms),
        };
        way.client(url, headers)
    }

    /// Connects to an address, with TLS where its scheme says so.
    pub(crate) async fn connect(&self, url: &Url) -> Result<Box<dyn Stream>, ConnectorError> {
        let tls = is_encrypted(url)
            .then(|| self.encryption(url))
            .transpose()?;
        let proxy = self.proxy()?;
        let limit = Duration::from_millis(self.connect_timeout_ms);
        timeout(limit, open(url, proxy.as_ref(), tls))
            .await
            .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            .map_err(|error| {
                let message = format!("`{}` cannot be reached", shown(url));
                ConnectorError::new(failure_kind(&error), message).with_source(error)
            })
    }
}

/// Sets a parameter of an address, in place of those of its name.
pub(crate) fn set_parameter(url: &mut Url, name: &str, value: &str) {
    let others = url.query_pairs().filter(|(known, _)| known != name);
    let others: Vec<(String, String)> = others
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();
    let mut pairs = url.query_pairs_mut();
    pairs.clear().extend_pairs(others).append_pair(name, value);
}

fn is_encrypted(url: &Url) -> bool {
    matches!(url.scheme(), "https" | "wss")
}

/// A connection, encrypted or not.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for T {}

async fn open(
    url: &Url,
    proxy: Option<&Proxy>,
    tls: Option<ClientConfig>,
) -> io::Result<Box<dyn Stream>> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let port = url.port_or_known_default().unwrap_or_default();
    let stream: TcpStream = dial(proxy, host, port).await?;
    stream.set_nodelay(true)?;
    watch_as_usual(&stream)?;
    let Some(tls) = tls else {
        return Ok(Box::new(stream));
    };
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(tls)).connect(name, stream);
    Ok(Box::new(stream.await?))
}

/// Adds what is wrong with an address. `schemes` are the plain and the encrypted one.
pub(crate) fn check_url(text: &str, schemes: [&str; 2], problems: &mut Problems) {
    let Ok(url) = Url::parse(text) else {
        problems.add("/url", "is not a URL");
        return;
    };
    if !schemes.contains(&url.scheme()) {
        let [plain, encrypted] = schemes;
        let message = format!(
            "scheme `{}` is not `{plain}` or `{encrypted}`",
            url.scheme()
        );
        problems.add("/url", message);
    }
    // I10: an address is shown in errors and logs, so it holds no credentials.
    if !url.username().is_empty() || url.password().is_some() {
        let message = "must not hold a user or password; put `Authorization` into `headers`";
        problems.add("/url", message);
    }
}

/// Adds what is wrong with headers. `own` are those that the connector sets itself, in lower case.
pub(crate) fn check_headers(
    headers: &BTreeMap<String, Secret>,
    own: &[&str],
    problems: &mut Problems,
) {
    for name in headers.keys() {
        let message = match HeaderName::from_bytes(name.as_bytes()) {
            Err(_) => format!("`{name}` is not a header's name"),
            Ok(known) if own.contains(&known.as_str()) => {
                format!("`{known}` is set by Hermod itself")
            }
            Ok(_) => continue,
        };
        let pointer = name.replace('~', "~0").replace('/', "~1");
        problems.add(format!("/headers/{pointer}"), message);
    }
}

/// Adds a problem if the header `Authorization` is told twice.
pub(crate) fn check_auth(
    auth: Option<&AuthSettings>,
    headers: &BTreeMap<String, Secret>,
    problems: &mut Problems,
) {
    let mut names = headers.keys();
    if auth.is_some() && names.any(|name| name.eq_ignore_ascii_case("authorization")) {
        problems.add(
            "/auth",
            "the header `Authorization` stands in `headers` already",
        );
    }
}
