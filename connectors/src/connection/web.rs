//! What all that speaks to web services needs alike: the client, its headers, and answers that are read up to a limit.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hermod_sdk::{ConnectorError, ErrorKind, RefusalKind, cause_of_request};
use reqwest::{
    Client, Response,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use rustls::ClientConfig;
use url::Url;

use super::{coding::unpack, proxy::Proxy, resolver::PolicyResolver};

/// Shorter header values are no credentials, and blotting them out would blot out words.
const CREDENTIAL_BYTES_MIN: usize = 6;

/// What is looked for in the other side's words before they are shown: some services repeat what they were sent (I10).
#[derive(Default)]
pub(crate) struct Credentials(Vec<String>);

impl Credentials {
    pub(crate) fn extend(&mut self, more: impl IntoIterator<Item = String>) {
        self.0.extend(more);
    }

    /// Adds one, unless it is so short that it may be a word.
    pub(crate) fn add(&mut self, one: String) {
        if one.len() >= CREDENTIAL_BYTES_MIN {
            self.0.push(one);
        }
    }

    /// Returns a text without them.
    pub(crate) fn blot_out(&self, mut text: String) -> String {
        for credential in &self.0 {
            if text.contains(credential.as_str()) {
                text = text.replace(credential.as_str(), "[redacted]");
            }
        }
        text
    }
}

/// The headers of every request.
#[derive(Default)]
pub(crate) struct Headers {
    pub(crate) all: HeaderMap,
    pub(crate) credentials: Credentials,
}

impl Headers {
    /// Adds a header whose value nobody is shown.
    pub(crate) fn add(&mut self, name: HeaderName, text: &str) -> Result<(), ConnectorError> {
        let mut value = HeaderValue::from_str(text).map_err(|_| unsendable(name.as_str()))?;
        value.set_sensitive(true);
        self.all.insert(name, value);
        // `Bearer TOKEN`: the token alone gives it away as well.
        let parts = text.split_whitespace();
        let parts = parts.filter(|part| part.len() >= CREDENTIAL_BYTES_MIN);
        self.credentials.extend(parts.map(str::to_owned));
        Ok(())
    }
}

pub(crate) fn unsendable(name: &str) -> ConnectorError {
    let message = format!("the value of the header `{name}` cannot be sent");
    ConnectorError::new(ErrorKind::Auth, message)
}

/// How a service is reached.
pub(crate) struct Way {
    pub(crate) tls: ClientConfig,
    pub(crate) proxy: Option<Proxy>,
    /// Longest time for one request, unless its answer has no end.
    pub(crate) timeout: Option<Duration>,
    /// Longest time for connecting.
    pub(crate) connect_timeout: Duration,
}

impl Way {
    /// Makes the client of an address. It follows no redirect, and takes no proxy but the one that is configured.
    pub(crate) fn client(
        mut self,
        url: &Url,
        headers: HeaderMap,
    ) -> Result<Client, ConnectorError> {
        self.tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let mut builder = Client::builder()
            .default_headers(headers)
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(self.connect_timeout)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .dns_resolver(PolicyResolver)
            .tls_backend_preconfigured(self.tls);
        if let Some(timeout) = self.timeout {
            builder = builder.timeout(timeout);
        }
        let failed = |error: reqwest::Error| {
            ConnectorError::new(ErrorKind::Internal, "the HTTP client cannot be made")
                .with_source(error.without_url())
        };
        if let Some(proxy) = self.proxy
            && let Some(proxy) = proxy.of_client(url).map_err(failed)?
        {
            builder = builder.proxy(proxy);
        }
        builder.build().map_err(failed)
    }
}

/// The body of an answer.
pub(crate) struct Body {
    pub(crate) bytes: Bytes,
    /// Whether it was longer than what was read of it.
    pub(crate) cut: bool,
}

impl Body {
    /// Reads it up to a limit: an endless answer is not read to its end (I9).
    pub(crate) async fn read(
        response: &mut Response,
        bytes_max: usize,
    ) -> Result<Self, reqwest::Error> {
        let mut read = BytesMut::new();
        let mut cut = false;
        while !cut && let Some(chunk) = response.chunk().await? {
            let room = bytes_max - read.len();
            cut = chunk.len() > room;
            read.extend_from_slice(&chunk[..chunk.len().min(room)]);
        }
        let read = read.freeze();
        // Some proxies pack answers though nobody has asked them to, and what failed may stand in there.
        let unpacked = unpack(response.headers(), read.clone(), bytes_max);
        cut |= unpacked
            .as_ref()
            .is_err_and(|refusal| refusal.kind == RefusalKind::TooLarge);
        Ok(Self {
            bytes: unpacked.unwrap_or(read),
            cut,
        })
    }
}

/// Says why a request has failed. The address is left out: its query may be a secret (I10).
pub(crate) fn why(error: reqwest::Error) -> String {
    cause_of_request(&error.without_url())
}

/// Returns an address without user, password, query and fragment.
pub(crate) fn shown(url: &Url) -> String {
    let port = url
        .port()
        .map_or_else(String::new, |port| format!(":{port}"));
    let host = url.host_str().unwrap_or_default();
    format!("{}://{host}{port}{}", url.scheme(), url.path())
}

/// Returns the last part of an address's path, which names what stands there; else the host.
pub(crate) fn last_part(url: &Url) -> String {
    let mut parts = url.path().rsplit('/');
    let last = parts.find(|part| !part.is_empty());
    last.or(url.host_str()).unwrap_or_default().to_owned()
}
