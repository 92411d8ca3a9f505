//! HTTP API client for the chaos test.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};

use crate::http::{KeepAliveConnection, RawHttpResponse};

/// Default response timeout. The load senders set their own.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// An API client with a single keep-alive connection.
pub(super) struct ChaosApiClient {
    address: SocketAddr,
    token: String,
    timeout: Duration,
    connection: Option<KeepAliveConnection>,
}

impl ChaosApiClient {
    pub(super) fn new(address: SocketAddr, token: &str) -> Self {
        Self {
            address,
            token: token.to_owned(),
            timeout: RESPONSE_TIMEOUT,
            connection: None,
        }
    }

    pub(super) fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sends one request without retrying. Any error other than a refused connection leaves the
    /// outcome unknown.
    pub(super) fn call(
        &mut self,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> std::io::Result<RawHttpResponse> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => KeepAliveConnection::open_at(self.address, self.timeout)?,
        };
        let mut head = format!("{method} {path} HTTP/1.1\r\nContent-Type: application/json");
        if !self.token.is_empty() {
            head += &format!("\r\nAuthorization: Bearer {}", self.token);
        }
        let response = connection.request(&(head + headers), body)?;
        if response.is_keep_alive() {
            self.connection = Some(connection);
        }
        Ok(response)
    }

    /// Fetches a JSON document.
    pub(super) fn get(&mut self, path: &str) -> anyhow::Result<Value> {
        let response = self.call("GET", path, "", "")?;
        ensure!(
            response.status == 200,
            "`{path}` returned {}: {}",
            response.status,
            body_text(&response)
        );
        Ok(serde_json::from_slice(&response.body)?)
    }

    /// Fetches a JSON document, retrying until it succeeds or `timeout` has elapsed.
    pub(super) fn get_with_retry(
        &mut self,
        path: &str,
        timeout: Duration,
    ) -> anyhow::Result<Value> {
        let started = Instant::now();
        loop {
            match self.get(path) {
                Ok(value) => return Ok(value),
                Err(error) if started.elapsed() > timeout => return Err(error),
                Err(_) => std::thread::sleep(Duration::from_millis(50)),
            }
        }
    }

    /// Posts a JSON document, retrying on 503, which means that the request had no effect.
    pub(super) fn post(&mut self, path: &str, body: &Value) -> anyhow::Result<Value> {
        let started = Instant::now();
        loop {
            let response = self.call("POST", path, "", &body.to_string())?;
            match response.status {
                200 | 201 => return Ok(serde_json::from_slice(&response.body)?),
                204 => return Ok(Value::Null),
                503 if started.elapsed() < Duration::from_secs(20) => {
                    std::thread::sleep(Duration::from_millis(200));
                }
                status => bail!("`{path}` returned {status}: {}", body_text(&response)),
            }
        }
    }
}

/// Logs in and creates an API token.
pub(super) fn create_token(address: SocketAddr, password: &str) -> anyhow::Result<String> {
    let mut client = ChaosApiClient::new(address, "").with_timeout(Duration::from_secs(20));
    let login = json!({"username": "admin", "password": password});
    let response = client.call("POST", "/api/login", "", &login.to_string())?;
    ensure!(
        response.status == 200,
        "login returned {}: {}",
        response.status,
        body_text(&response)
    );
    let cookie = response
        .header("set-cookie")
        .and_then(|value| value.split(';').next())
        .context("the login response sets no cookie")?;
    let me: Value = serde_json::from_slice(&response.body)?;
    let csrf = me["csrf_token"]
        .as_str()
        .context("the login response contains no CSRF token")?;
    let headers = format!("\r\nCookie: {cookie}\r\nX-CSRF-Token: {csrf}");
    let token_request = json!({"name": "chaos", "role": "Administrator"});
    let created = client.call("POST", "/api/tokens", &headers, &token_request.to_string())?;
    ensure!(
        created.status == 201,
        "token creation returned {}: {}",
        created.status,
        body_text(&created)
    );
    let created: Value = serde_json::from_slice(&created.body)?;
    Ok(created["token"]
        .as_str()
        .context("the response contains no token")?
        .to_owned())
}

fn body_text(response: &RawHttpResponse) -> String {
    String::from_utf8_lossy(&response.body).into_owned()
}
