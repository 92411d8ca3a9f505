//! The nodes of a cluster, and one request to them after the other.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind};
use reqwest::{
    Client, Method, StatusCode,
    header::{AUTHORIZATION, CONTENT_TYPE},
};
use serde::Deserialize;
use url::Url;

use super::{answer::Cause, options::ElasticsearchOptions};
use crate::{
    connection::{
        access::{AuthSettings, TlsSettings},
        proxy::ProxySettings,
        tls::{Trust, Versions, client_config_as},
        web::{Body, Credentials, Headers, Way, shown, why},
    },
    http::{failure, retry_after},
};

/// The way to a cluster.
pub(super) struct Link {
    nodes: Vec<Node>,
    /// The node that is asked: the last one that has answered.
    at: AtomicUsize,
    credentials: Credentials,
}

struct Node {
    client: Client,
    url: Url,
    /// Names the proxy before it, if there is one.
    through: String,
}

/// An answer, whatever it says.
pub(super) struct Answer {
    pub(super) status: StatusCode,
    retry_after: Option<Duration>,
    pub(super) body: Bytes,
    node: String,
}

/// Why there is no answer.
pub(super) struct Silence {
    pub(super) error: ConnectorError,
    /// Whether the connection ended while the request was on its way.
    pub(super) is_broken_off: bool,
    is_encrypted: bool,
}

impl Silence {
    /// Returns the error of the first request to a cluster, which may be of another mind about encryption.
    pub(super) fn at_first(self) -> ConnectorError {
        if self.is_broken_off && !self.is_encrypted {
            let mend = "where the cluster wants encryption, write `https` in `url`";
            return self.error.with_mend(mend);
        }
        self.error
    }
}

impl From<Silence> for ConnectorError {
    fn from(silence: Silence) -> Self {
        silence.error
    }
}

impl Link {
    /// Makes the way, and connects to nobody yet.
    pub(super) fn of(options: &ElasticsearchOptions) -> Result<Self, ConnectorError> {
        let wrong = |message| ConnectorError::new(ErrorKind::Internal, message);
        let mut headers = Headers::default();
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
        let node = |url: Url| {
            let way = Way {
                tls: {
                    let tls = options.tls.as_ref();
                    // Without TLS the client would still load the machine's certificates, and fail where there are none.
                    let trust = match url.scheme() {
                        "https" => tls.map_or(Trust::Platform, TlsSettings::trust),
                        _ => Trust::Nobody,
                    };
                    let identity = tls.and_then(TlsSettings::identity);
                    client_config_as(&trust, identity.as_ref(), Versions::default())?
                },
                proxy: options
                    .proxy
                    .as_ref()
                    .map(ProxySettings::open)
                    .transpose()?,
                timeout: Some(Duration::from_millis(options.timeout_ms)),
                connect_timeout: Duration::from_millis(options.connect_timeout_ms),
            };
            let client = way.client(&url, headers.all.clone())?;
            let proxy = options
                .proxy
                .as_ref()
                .and_then(|proxy| Url::parse(&proxy.url).ok());
            let through = proxy.and_then(|proxy| {
                let (host, port) = (proxy.host_str()?, proxy.port_or_known_default()?);
                Some(format!(" through the proxy `{host}:{port}`"))
            });
            Ok(Node {
                client,
                url,
                through: through.unwrap_or_default(),
            })
        };
        let nodes: Result<_, ConnectorError> = options
            .urls()
            .map_err(wrong)?
            .into_iter()
            .map(node)
            .collect();
        Ok(Self {
            nodes: nodes?,
            at: AtomicUsize::new(0),
            credentials: headers.credentials,
        })
    }

    /// Asks something that changes nothing.
    pub(super) async fn look(&self, path: &str, bytes_max: usize) -> Result<Answer, Silence> {
        self.exchange(Method::GET, path, None, bytes_max).await
    }

    /// Sends a question in JSON.
    pub(super) async fn ask(
        &self,
        path: &str,
        body: Bytes,
        bytes_max: usize,
    ) -> Result<Answer, Silence> {
        let body = Some((body, "application/json"));
        self.exchange(Method::POST, path, body, bytes_max).await
    }

    /// Sends lines of JSON.
    pub(super) async fn send(
        &self,
        path: &str,
        body: Bytes,
        bytes_max: usize,
    ) -> Result<Answer, Silence> {
        let body = Some((body, "application/x-ndjson"));
        self.exchange(Method::POST, path, body, bytes_max).await
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<(Bytes, &'static str)>,
        bytes_max: usize,
    ) -> Result<Answer, Silence> {
        let begin = self.at.load(Ordering::Relaxed);
        let mut at = begin;
        loop {
            let node = &self.nodes[at % self.nodes.len()];
            let exchanged = node.exchange(method.clone(), path, body.clone(), bytes_max);
            let error = match exchanged.await {
                Ok(mut answer) => {
                    self.at.store(at, Ordering::Relaxed);
                    // Some proxies repeat what they were sent (I10).
                    if !answer.status.is_success() {
                        let text = String::from_utf8_lossy(&answer.body).into_owned();
                        answer.body = self.credentials.blot_out(text).into();
                    }
                    return Ok(answer);
                }
                Err(error) => error,
            };
            at = at.wrapping_add(1);
            // A request that was never sent can go to the next one at once.
            if !error.is_connect() || at.wrapping_sub(begin) >= self.nodes.len() {
                self.at.store(at, Ordering::Relaxed);
                return Err(node.silence(error));
            }
        }
    }
}

impl Node {
    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<(Bytes, &'static str)>,
        bytes_max: usize,
    ) -> Result<Answer, reqwest::Error> {
        let mut url = self.url.clone();
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        // A cluster may stand behind a path of its own.
        url.set_path(&format!("{}/{path}", self.url.path().trim_end_matches('/')));
        url.set_query(Some(query).filter(|query| !query.is_empty()));
        let mut request = self.client.request(method, url);
        if let Some((body, kind)) = body {
            request = request.header(CONTENT_TYPE, kind).body(body);
        }
        let mut response = request.send().await?;
        let body = Body::read(&mut response, bytes_max).await?;
        Ok(Answer {
            status: response.status(),
            retry_after: retry_after(response.headers(), SystemTime::now()),
            // A part of an answer says nothing that can be relied on.
            body: if body.cut { Bytes::new() } else { body.bytes },
            node: shown(&self.url),
        })
    }

    fn silence(&self, cause: reqwest::Error) -> Silence {
        let node = shown(&self.url);
        let is_broken_off = !cause.is_connect() && !cause.is_timeout();
        let message = if cause.is_timeout() {
            format!("`{node}` has not answered in time")
        } else if cause.is_connect() {
            format!("`{node}` cannot be reached{}", self.through)
        } else {
            format!("`{node}` has ended the connection without an answer")
        };
        let error = ConnectorError::new(crate::connection::proxy::failure_kind(&cause), message);
        Silence {
            error: error.with_source(why(cause)),
            is_broken_off,
            is_encrypted: self.url.scheme() == "https",
        }
    }
}

impl Answer {
    /// Returns the body of a success.
    pub(super) fn success(self, doing: &str) -> Result<Bytes, ConnectorError> {
        match failure(self.status) {
            None => Ok(self.body),
            Some(kind) => Err(self.failure(kind, doing)),
        }
    }

    fn failure(&self, kind: ErrorKind, doing: &str) -> ConnectorError {
        #[derive(Deserialize)]
        struct Refusal {
            error: Cause,
        }

        let (node, status) = (&self.node, self.status);
        let mut message = match status.as_u16() {
            401 => format!("`{node}` does not let Hermod in"),
            _ => format!("{doing}: `{node}` has answered {status}"),
        };
        if let Ok(refusal) = serde_json::from_slice::<Refusal>(&self.body) {
            message.push_str(": ");
            message.push_str(&refusal.error.words());
        }
        let error = ConnectorError::new(kind, message);
        let error = match status.as_u16() {
            401 => error.with_mend("check `username` and `password`, or `api_key`"),
            300..=399 | 404 | 405 => {
                error.with_mend("check whether `url` leads to Elasticsearch or OpenSearch")
            }
            _ => error,
        };
        match self.retry_after {
            Some(wait) => error.with_retry_after(wait),
            None => error,
        }
    }
}
