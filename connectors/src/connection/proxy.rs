//! The key `proxy`, which all connectors that go out have alike, and TCP connections through it.

use std::{fmt, io, sync::Arc};

use hermod_sdk::{ConnectorError, ErrorKind, Problems, Secret, access::resolve_host};
use http::Uri;
use hyper_util::{
    client::{
        legacy::connect::{
            HttpConnector,
            proxy::{SocksV5, Tunnel},
        },
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioIo,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tower_service::Service;
use url::Url;

/// Stands for the proxies that the process's environment names.
const ENVIRONMENT: &str = "environment";

/// A proxy on the way to the other side. Without one Hermod connects directly, whatever the environment says.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ProxySettings {
    /// Address of the proxy, `http://host:port` or `socks5://host:port`; or `environment`, which takes it from
    /// `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    #[schemars(example = "http://proxy.example.com:3128")]
    pub url: String,
    /// User at the proxy.
    #[serde(default)]
    pub username: Option<String>,
    /// Password of that user.
    #[serde(default)]
    pub password: Option<Secret>,
}

impl ProxySettings {
    /// Adds what is wrong with it; `pointer` is its place.
    pub(super) fn check(&self, pointer: &str, problems: &mut Problems) {
        let at = format!("{pointer}/url");
        if self.url == ENVIRONMENT {
            if self.username.is_some() || self.password.is_some() {
                let message = "with `environment` user and password stand there too";
                problems.add(at, message);
            }
            return;
        }
        let Ok(url) = Url::parse(&self.url) else {
            let message =
                "is no address; write `http://host:port`, `socks5://host:port` or `environment`";
            problems.add(at, message);
            return;
        };
        if !matches!(url.scheme(), "http" | "socks5" | "socks5h") {
            let message = format!("scheme `{}` is not `http` or `socks5`", url.scheme());
            problems.add(at, message);
        } else if url.host_str().is_none_or(str::is_empty) {
            problems.add(at, "names no host");
        }
        // I10: an address is shown in errors and logs, so it holds no credentials.
        if !url.username().is_empty() || url.password().is_some() {
            let message =
                "must not hold a user or password; put them into `username` and `password`";
            problems.add(format!("{pointer}/url"), message);
        }
    }

    /// Resolves secrets.
    pub(crate) fn open(&self) -> Result<Proxy, ConnectorError> {
        if self.url == ENVIRONMENT {
            return Ok(Proxy(Matcher::from_env().into()));
        }
        let wrong = || ConnectorError::new(ErrorKind::Internal, "the proxy's address is no URL");
        let mut url = Url::parse(&self.url).map_err(|_| wrong())?;
        if let Some(name) = &self.username {
            url.set_username(name).map_err(|()| wrong())?;
        }
        let password = self.password.as_ref().map(Secret::resolve).transpose()?;
        url.set_password(password.as_deref())
            .map_err(|()| wrong())?;
        Ok(Proxy(
            Matcher::builder().all(url.to_string()).build().into(),
        ))
    }
}

/// Which proxy leads to which server.
#[derive(Clone)]
pub(crate) struct Proxy(Arc<Matcher>);

impl Proxy {
    /// Returns what an HTTP client is told of the proxy that stands before an address, if one does.
    pub(crate) fn of_client(
        &self,
        address: &Url,
    ) -> Result<Option<reqwest::Proxy>, reqwest::Error> {
        let found = address.as_str().parse::<Uri>().ok();
        let Some(found) = found.and_then(|address| self.0.intercept(&address)) else {
            return Ok(None);
        };
        let proxy = reqwest::Proxy::all(found.uri().to_string())?;
        Ok(Some(match (found.basic_auth(), found.raw_auth()) {
            (Some(header), _) => proxy.custom_http_auth(header.clone()),
            (None, Some((user, password))) => proxy.basic_auth(user, password),
            (None, None) => proxy,
        }))
    }
}

/// Without credentials (I10).
impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Proxy")
    }
}

/// Connects to a server, through the proxy that stands before it.
pub(crate) async fn dial(proxy: Option<&Proxy>, host: &str, port: u16) -> io::Result<TcpStream> {
    let Some(proxy) = proxy else {
        return TcpStream::connect(&*resolve_host(host, port).await?).await;
    };
    let place = if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    };
    // A database is reached as a site with `https` is: through a tunnel.
    let address: Uri = format!("https://{place}")
        .parse()
        .map_err(io::Error::other)?;
    let Some(found) = proxy.0.intercept(&address) else {
        return TcpStream::connect(&*resolve_host(host, port).await?).await;
    };
    let shown = found
        .uri()
        .authority()
        .map_or_else(String::new, |authority| {
            authority
                .as_str()
                .rsplit('@')
                .next()
                .unwrap_or_default()
                .to_owned()
        });
    let stream = through(&found, address).await;
    stream.map_err(|error| {
        io::Error::other(format!(
            "the proxy `{shown}` does not lead to `{place}`: {error}"
        ))
    })
}

async fn through(proxy: &Intercept, address: Uri) -> Result<TcpStream, String> {
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    let to = proxy.uri().clone();
    let stream = match to.scheme_str() {
        Some("http") => {
            let mut tunnel = Tunnel::new(to, connector);
            if let Some(credentials) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(credentials.clone());
            }
            tunnel.call(address).await.map_err(|error| told(&error))?
        }
        Some("socks5" | "socks5h") => {
            let mut socks = SocksV5::new(to, connector);
            if let Some((user, password)) = proxy.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            socks.call(address).await.map_err(|error| told(&error))?
        }
        scheme => {
            let scheme = scheme.unwrap_or_default();
            return Err(format!("`{scheme}` is not `http` or `socks5`"));
        }
    };
    Ok(TokioIo::into_inner(stream))
}

/// Returns the kind of a failure to connect: `Auth` if a proxy refused its credentials, so that they are read again.
pub(crate) fn failure_kind(error: &dyn std::error::Error) -> ErrorKind {
    // hyper-util does not export the types of these errors.
    let refusals = ["proxy authorization required", "credentials not accepted"];
    let text = told(error);
    if refusals.iter().any(|refusal| text.contains(refusal)) {
        ErrorKind::Auth
    } else {
        ErrorKind::Unavailable
    }
}

/// Writes an error with its causes.
fn told(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}
