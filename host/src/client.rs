//! The HTTP API client.
//!
//! Commands that change a running platform are ordinary API requests. Authorization is always
//! enforced by the server, never here.

mod account;
mod address;
mod diff;
mod event;
mod problem;
mod response;
mod secret;
mod session;
mod tls;

use std::time::Duration;

use hermod_api::ErrorCode;
use hermod_model::resources::UnpagedList;
use reqwest::{
    Method, StatusCode,
    header::{AUTHORIZATION, CONTENT_TYPE, COOKIE, ETAG, HeaderMap, HeaderValue, IF_MATCH},
};
use schemars::JsonSchema;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::{
    config::variable::{SERVER_VARIABLE, TOKEN_VARIABLE},
    error::CommandError,
};

pub use account::SavedLogin;
pub use address::ServerAddress;
pub use diff::{DocumentChange, diff_documents};
pub use event::ServerSentEvent;
pub use problem::RequestBodyOrigin;
pub use response::{parse, parse_partial};
pub use secret::{ClientSecret, PasswordPrompt, read_password};
pub use session::PasswordSession;
pub use tls::client_config;

/// Connection timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Read timeout. Replaying many dead letters takes a while; event streams send a keep-alive four
/// times a minute.
const READ_TIMEOUT: Duration = Duration::from_mins(2);

/// Maximum response size.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// Page size, which is the API's maximum.
const PAGE_SIZE: usize = 200;

/// Header that carries a session's CSRF token.
const CSRF_HEADER: &str = "x-csrf-token";

/// The credentials sent with each request.
enum ClientCredentials {
    Anonymous,
    Token(ClientSecret),
    Session {
        cookie: ClientSecret,
        csrf: ClientSecret,
    },
}

/// A client for one server, authenticated as one user.
pub struct ApiClient {
    server: ServerAddress,
    http: reqwest::Client,
    runtime: Runtime,
    credentials: ClientCredentials,
}

/// A successful API response.
#[derive(Debug)]
pub struct ClientResponse {
    /// The object's version, for use in `If-Match`.
    pub etag: Option<String>,
    /// The JSON body, or null if there is none.
    pub body: Value,
}

impl ClientResponse {
    /// Decodes the body with [`parse`].
    pub fn parse<T: DeserializeOwned + JsonSchema>(&self) -> Result<T, CommandError> {
        parse(&self.body)
    }
}

/// Resolves the server from the flag, the environment, the saved login or the local default, in
/// that order.
pub fn resolve_server(flag: Option<&str>) -> Result<ServerAddress, CommandError> {
    if let Some(flag) = flag {
        return ServerAddress::parse(flag);
    }
    if let Some(url) = env_var(SERVER_VARIABLE) {
        return ServerAddress::parse(&url);
    }
    match SavedLogin::read()? {
        Some(account) => ServerAddress::parse(&account.server),
        None => ServerAddress::parse(ServerAddress::DEFAULT),
    }
}

/// Returns an environment variable if it is set and not empty.
pub fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.is_empty())
}

impl ApiClient {
    /// Creates a client with the token from the environment or from the last login.
    ///
    /// # Errors
    /// Fails if there is no login for this server. A saved token is only sent to the server that
    /// issued it (I10).
    pub fn signed_in(flag: Option<&str>) -> Result<Self, CommandError> {
        let server = resolve_server(flag)?;
        if let Some(token) = env_var(TOKEN_VARIABLE) {
            return Self::new(
                server,
                ClientCredentials::Token(ClientSecret::new(token.trim())),
            );
        }
        match SavedLogin::for_server(&server)? {
            Some(account) => Self::new(server, ClientCredentials::Token(account.token)),
            None => Err(CommandError::new(
                ErrorCode::SignIn,
                format!("you are not logged in to `{server}`"),
            )
            .with_hint("run `hermod login`, or set HERMOD_TOKEN to an API token")),
        }
    }

    /// Creates a client for the routes that need no login.
    pub fn anonymous(flag: Option<&str>) -> Result<Self, CommandError> {
        Self::new(resolve_server(flag)?, ClientCredentials::Anonymous)
    }

    /// Creates a client that presents a secret as its bearer token.
    pub fn with_secret(flag: Option<&str>, secret: &str) -> Result<Self, CommandError> {
        Self::new(
            resolve_server(flag)?,
            ClientCredentials::Token(ClientSecret::new(secret)),
        )
    }

    /// Creates a client with the token of a saved login.
    pub fn from_account(account: &SavedLogin) -> Result<Self, CommandError> {
        let server = ServerAddress::parse(&account.server)?;
        Self::new(server, ClientCredentials::Token(account.token.clone()))
    }

    fn new(server: ServerAddress, credentials: ClientCredentials) -> Result<Self, CommandError> {
        let build_failure = |error: &dyn std::error::Error| {
            CommandError::new(
                ErrorCode::Control,
                format!("cannot create the HTTP client: {error}"),
            )
        };
        let mut http = reqwest::Client::builder()
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(READ_TIMEOUT)
            // Never send a token through a redirect or a proxy.
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .tls_backend_preconfigured(tls::client_config(server.is_encrypted())?);
        if let Some(path) = server.socket() {
            http = http.unix_socket(path);
        }
        let http = http.build().map_err(|error| build_failure(&error))?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| build_failure(&error))?;
        Ok(Self {
            server,
            http,
            runtime,
            credentials,
        })
    }

    /// Returns the server's address.
    pub fn server(&self) -> &ServerAddress {
        &self.server
    }

    /// Starts building a request. `path` holds the segments after `/api`.
    pub fn request<'a>(&'a self, method: Method, path: &[&str]) -> ApiRequestBuilder<'a> {
        ApiRequestBuilder {
            client: self,
            method,
            url: self.server.api(path),
            body: None,
            etag: None,
            headers: Vec::new(),
            origin: None,
        }
    }

    /// Fetches an object.
    pub fn get(&self, path: &[&str]) -> Result<ClientResponse, CommandError> {
        self.request(Method::GET, path).send()
    }

    /// Sends a POST request without a body.
    pub fn post(&self, path: &[&str]) -> Result<ClientResponse, CommandError> {
        self.request(Method::POST, path).send()
    }

    /// Sends a POST request with a JSON body.
    pub fn post_json(
        &self,
        path: &[&str],
        body: &impl Serialize,
    ) -> Result<ClientResponse, CommandError> {
        self.request(Method::POST, path).body(body).send()
    }

    /// Sends a DELETE request without a precondition.
    pub fn delete(&self, path: &[&str]) -> Result<ClientResponse, CommandError> {
        self.request(Method::DELETE, path).send()
    }

    /// Fetches an object, or returns `None` if it does not exist.
    pub fn find(&self, path: &[&str]) -> Result<Option<ClientResponse>, CommandError> {
        match self.get(path) {
            Ok(response) => Ok(Some(response)),
            Err(failure) if failure.code == ErrorCode::NoSuchObject => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Fetches all pages of a collection.
    pub fn list_all(
        &self,
        collection: &str,
        search: Option<&str>,
    ) -> Result<Vec<Value>, CommandError> {
        let mut items = Vec::new();
        for page in 1_usize.. {
            let UnpagedList { data }: UnpagedList<Value> = self
                .request(Method::GET, &[collection])
                .query("page", page)
                .query("limit", PAGE_SIZE)
                .query_if("search", search)
                .send()?
                .parse()?;
            let is_last = data.len() < PAGE_SIZE;
            items.extend(data);
            if is_last {
                break;
            }
        }
        Ok(items)
    }

    /// Deletes the current version of an object.
    pub fn remove(&self, path: &[&str], discard: bool) -> Result<(), CommandError> {
        let etag = self.get(path)?.etag;
        let mut request = self.request(Method::DELETE, path).if_match(etag);
        if discard {
            request = request.query("discard", true);
        }
        request.send().map(drop)
    }

    fn headers(&self) -> Result<HeaderMap, CommandError> {
        let mut headers = HeaderMap::new();
        let mut add = |name: reqwest::header::HeaderName, text: String| {
            let mut value = HeaderValue::try_from(text).map_err(|_| {
                let message = "the token contains invalid characters";
                CommandError::new(ErrorCode::SignIn, message).with_hint(
                    "set HERMOD_TOKEN to the token exactly as it was issued, or run `hermod login`",
                )
            })?;
            value.set_sensitive(true);
            headers.insert(name, value);
            Ok::<_, CommandError>(())
        };
        match &self.credentials {
            ClientCredentials::Anonymous => {}
            ClientCredentials::Token(token) => {
                add(AUTHORIZATION, format!("Bearer {}", token.reveal()))?;
            }
            ClientCredentials::Session { cookie, csrf } => {
                add(COOKIE, cookie.reveal().to_owned())?;
                add(
                    reqwest::header::HeaderName::from_static(CSRF_HEADER),
                    csrf.reveal().to_owned(),
                )?;
            }
        }
        Ok(headers)
    }
}

/// A builder for an API request.
pub struct ApiRequestBuilder<'a> {
    client: &'a ApiClient,
    method: Method,
    url: reqwest::Url,
    body: Option<String>,
    etag: Option<String>,
    headers: Vec<(&'static str, String)>,
    origin: Option<RequestBodyOrigin<'a>>,
}

impl<'a> ApiRequestBuilder<'a> {
    /// Adds a query parameter.
    #[must_use]
    pub fn query(mut self, name: &str, value: impl std::fmt::Display) -> Self {
        self.url
            .query_pairs_mut()
            .append_pair(name, &value.to_string());
        self
    }

    /// Adds a query parameter if it has a value.
    #[must_use]
    pub fn query_if(self, name: &str, value: Option<&(impl std::fmt::Display + ?Sized)>) -> Self {
        match value {
            Some(value) => self.query(name, value),
            None => self,
        }
    }

    /// Sets the JSON body.
    #[must_use]
    pub fn body(mut self, body: &impl Serialize) -> Self {
        self.body = Some(json!(body).to_string());
        self
    }

    /// Sets the version that the change is based on.
    #[must_use]
    pub fn if_match(mut self, etag: Option<String>) -> Self {
        self.etag = etag;
        self
    }

    /// Sets an additional header if it has a value.
    #[must_use]
    pub fn header_if(mut self, name: &'static str, value: Option<String>) -> Self {
        self.headers.extend(value.map(|value| (name, value)));
        self
    }

    /// Sets the file that the body came from, so that errors can point into it.
    #[must_use]
    pub fn with_origin(mut self, origin: RequestBodyOrigin<'a>) -> Self {
        self.origin = Some(origin);
        self
    }

    /// Sends the request.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response is received. If a change may have
    /// been applied anyway, the failure says so.
    pub fn send(self) -> Result<ClientResponse, CommandError> {
        self.send_with_headers().map(|(response, _)| response)
    }

    /// Sends the request and also returns the response headers.
    fn send_with_headers(self) -> Result<(ClientResponse, HeaderMap), CommandError> {
        self.client.runtime.block_on(self.exchange())
    }

    async fn exchange(&self) -> Result<(ClientResponse, HeaderMap), CommandError> {
        let mut response = self.open().await?;
        let (status, headers) = (response.status(), response.headers().clone());
        let mut bytes = Vec::new();
        while let Some(chunk) = response
            .chunk()
            .await
            .map_err(|error| self.transport_failure(&error))?
        {
            if bytes.len() + chunk.len() > RESPONSE_BYTES_MAX {
                let message = format!("the response from `{}` is too large", self.client.server);
                return Err(CommandError::new(ErrorCode::Control, message));
            }
            bytes.extend_from_slice(&chunk);
        }
        let body = serde_json::from_slice(&bytes);
        if !status.is_success() {
            let error_response = problem::ServerErrorResponse {
                server: &self.client.server,
                status,
                headers: &headers,
                body: body.unwrap_or(Value::Null),
            };
            return Err(error_response.into_failure(self.origin.as_ref()));
        }
        let body = match body {
            Ok(body) => body,
            Err(_) if status == StatusCode::NO_CONTENT || bytes.is_empty() => Value::Null,
            Err(_) => return Err(problem::unexpected_response(&self.client.server, status)),
        };
        let etag = headers.get(ETAG).and_then(|tag| tag.to_str().ok());
        let etag = etag.map(str::to_owned);
        Ok((ClientResponse { etag, body }, headers))
    }

    async fn open(&self) -> Result<reqwest::Response, CommandError> {
        let mut request = self
            .client
            .http
            .request(self.method.clone(), self.url.clone())
            .headers(self.client.headers()?);
        if let Some(etag) = &self.etag {
            request = request.header(IF_MATCH, etag);
        }
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        if let Some(body) = &self.body {
            request = request
                .header(CONTENT_TYPE, "application/json")
                .body(body.clone());
        }
        request
            .send()
            .await
            .map_err(|error| self.transport_failure(&error))
    }

    /// Converts a transport error to a failure.
    fn transport_failure(&self, error: &reqwest::Error) -> CommandError {
        let (server, cause) = (&self.client.server, problem::root_cause(error));
        let is_write = self.method != Method::GET;
        if is_write && !error.is_connect() && !error.is_builder() {
            let message =
                format!("the connection to `{server}` was lost before it responded: {cause}");
            return CommandError::new(ErrorCode::StoreUnknown, message);
        }
        CommandError::new(
            ErrorCode::Control,
            format!("cannot reach `{server}`: {cause}"),
        )
        .with_hint("check the URL (`--server`, HERMOD_SERVER) and that a node is listening there")
    }
}
