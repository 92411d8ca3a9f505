//! The `proxy` setting shared by all outbound connectors, and TCP connections through a proxy.

use std::{fmt, io, sync::Arc};

use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret, access::resolve_host};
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

use crate::{access::AuthSettings, web::SecretRedactor};

/// Value of `url` that selects the proxies from the environment.
const ENVIRONMENT: &str = "environment";

/// Proxy for outbound connections. If unset, Hermod connects directly and ignores proxy environment
/// variables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ProxySettings {
    /// The proxy URL: `http://host:port` or `socks5://host:port`. Set to `environment` to use
    /// `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    #[schemars(example = "http://proxy.example.com:3128")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub url: String,
    /// The username for proxy authentication.
    #[serde(default)]
    pub username: Option<String>,
    /// The password for proxy authentication.
    #[serde(default)]
    pub password: Option<Secret>,
}

impl ProxySettings {
    /// Returns the settings that select the proxies from the environment.
    #[doc(hidden)]
    pub fn environment() -> Self {
        Self {
            url: ENVIRONMENT.to_owned(),
            username: None,
            password: None,
        }
    }

    /// Adds the proxy's credentials, which its error pages may quote (I10).
    #[doc(hidden)]
    pub fn add_secrets(&self, redactor: &mut SecretRedactor) -> Result<(), ConnectorError> {
        if let Some(password) = &self.password {
            let login = AuthSettings::Basic {
                username: self.username.clone().unwrap_or_default(),
                password: Some(password.clone()),
            };
            redactor.add(password.resolve()?);
            redactor.add_header_value(&login.header()?);
        }
        Ok(())
    }

    /// Validates the settings, reporting errors at `pointer`.
    #[doc(hidden)]
    pub fn check(&self, pointer: &str, problems: &mut ConfigProblems) {
        let url_pointer = format!("{pointer}/url");
        if self.url == ENVIRONMENT {
            if self.username.is_some() || self.password.is_some() {
                let message = "with `environment`, put the username and password in the environment variables instead";
                problems.add(url_pointer, message);
            }
            return;
        }
        let Ok(url) = Url::parse(&self.url) else {
            let message =
                "is not a valid URL. Use `http://host:port`, `socks5://host:port` or `environment`";
            problems.add(url_pointer, message);
            return;
        };
        if !matches!(url.scheme(), "http" | "socks5" | "socks5h") {
            let message = format!("scheme `{}` is not `http` or `socks5`", url.scheme());
            problems.add(url_pointer, message);
        } else if url.host_str().is_none_or(str::is_empty) {
            problems.add(url_pointer, "has no host");
        }
        // I10: URLs appear in errors and logs, so they must not contain credentials.
        if !url.username().is_empty() || url.password().is_some() {
            let message = "must not contain credentials. Use `username` and `password` instead";
            problems.add(format!("{pointer}/url"), message);
        }
    }

    /// Resolves secrets and builds the proxy matcher.
    #[doc(hidden)]
    pub fn open(&self) -> Result<ProxySelector, ConnectorError> {
        if self.url == ENVIRONMENT {
            return Ok(ProxySelector(Matcher::from_env().into()));
        }
        let invalid_url = || ConnectorError::new(ErrorKind::Internal, "the proxy URL is invalid");
        let mut url = Url::parse(&self.url).map_err(|_| invalid_url())?;
        if let Some(name) = &self.username {
            url.set_username(name).map_err(|()| invalid_url())?;
        }
        let password = self.password.as_ref().map(Secret::resolve).transpose()?;
        url.set_password(password.as_deref())
            .map_err(|()| invalid_url())?;
        let matcher = Matcher::builder().all(url.to_string()).build_strict();
        Ok(ProxySelector(matcher.map_err(|_| invalid_url())?.into()))
    }
}

/// Selects the proxy to use for a destination.
#[derive(Clone)]
pub struct ProxySelector(Arc<Matcher>);

impl ProxySelector {
    /// Returns the `reqwest` proxy configuration for `address`, if a proxy applies to it.
    pub(crate) fn for_http_client(
        &self,
        address: &Url,
    ) -> Result<Option<reqwest::Proxy>, reqwest::Error> {
        let intercept = address.as_str().parse::<Uri>().ok();
        let Some(intercept) = intercept.and_then(|address| self.0.intercept(&address)) else {
            return Ok(None);
        };
        let proxy = reqwest::Proxy::all(intercept.uri().to_string())?;
        Ok(Some(match (intercept.basic_auth(), intercept.raw_auth()) {
            (Some(header), _) => proxy.custom_http_auth(header.clone()),
            (None, Some((user, password))) => proxy.basic_auth(user, password),
            (None, None) => proxy,
        }))
    }
}

/// Omits credentials (I10).
impl fmt::Debug for ProxySelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Proxy")
    }
}

/// Opens a TCP connection to a server, through a proxy if one applies.
pub async fn dial(proxy: Option<&ProxySelector>, host: &str, port: u16) -> io::Result<TcpStream> {
    let Some(proxy) = proxy else {
        return TcpStream::connect(&*resolve_host(host, port).await?).await;
    };
    let target = if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    };
    // Match as `https`, so that protocols other than HTTP are tunneled too.
    let address: Uri = format!("https://{target}")
        .parse()
        .map_err(io::Error::other)?;
    let Some(intercept) = proxy.0.intercept(&address) else {
        return TcpStream::connect(&*resolve_host(host, port).await?).await;
    };
    let proxy_address = intercept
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
    let stream = connect_via_proxy(&intercept, address).await;
    stream.map_err(|error| {
        io::Error::other(format!(
            "cannot reach `{target}` through proxy `{proxy_address}`: {error}"
        ))
    })
}

async fn connect_via_proxy(proxy: &Intercept, address: Uri) -> Result<TcpStream, String> {
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    let proxy_uri = proxy.uri().clone();
    let stream = match proxy_uri.scheme_str() {
        Some("http") => {
            let mut tunnel = Tunnel::new(proxy_uri, connector);
            if let Some(credentials) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(credentials.clone());
            }
            tunnel
                .call(address)
                .await
                .map_err(|error| format_error_chain(&error))?
        }
        Some("socks5" | "socks5h") => {
            let mut socks = SocksV5::new(proxy_uri, connector);
            if let Some((user, password)) = proxy.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            socks
                .call(address)
                .await
                .map_err(|error| format_error_chain(&error))?
        }
        scheme => {
            let scheme = scheme.unwrap_or_default();
            return Err(format!("`{scheme}` is not `http` or `socks5`"));
        }
    };
    Ok(TokioIo::into_inner(stream))
}

/// Classifies a connection error. Returns `Auth` if a proxy rejected the credentials, so that they
/// are reloaded. Callers therefore mark the error with `ConnectorError::denied`.
pub fn connect_error_kind(error: &dyn std::error::Error) -> ErrorKind {
    // hyper-util does not export these error types, so match on their text.
    let auth_failures = ["proxy authorization required", "credentials not accepted"];
    let text = format_error_chain(error);
    if auth_failures.iter().any(|pattern| text.contains(pattern)) {
        ErrorKind::ACTION_REQUIRED
    } else {
        ErrorKind::Unavailable
    }
}

/// Formats an error with its chain of sources.
fn format_error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}
