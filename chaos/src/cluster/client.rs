//! HTTP API client for the chaos test.

use std::{
    collections::HashMap,
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};

use super::balancer::Route;
use crate::http::{KeepAliveConnection, RawHttpResponse};

/// Default response timeout. The load senders set their own.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// An API client with one keep-alive connection per address.
pub(super) struct ChaosApiClient {
    route: Route,
    token: String,
    timeout: Duration,
    connections: HashMap<SocketAddr, KeepAliveConnection>,
}

impl ChaosApiClient {
    pub(super) fn new(route: impl Into<Route>, token: &str) -> Self {
        Self {
            route: route.into(),
            token: token.to_owned(),
            timeout: RESPONSE_TIMEOUT,
            connections: HashMap::new(),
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
    ) -> io::Result<RawHttpResponse> {
        let (address, mut connection) = self.connect()?;
        let mut head = format!("{method} {path} HTTP/1.1\r\nContent-Type: application/json");
        if !self.token.is_empty() {
            head += &format!("\r\nAuthorization: Bearer {}", self.token);
        }
        let response = connection.request(&(head + headers), body)?;
        if response.is_keep_alive() {
            self.connections.insert(address, connection);
        }
        Ok(response)
    }

    fn connect(&mut self) -> io::Result<(SocketAddr, KeepAliveConnection)> {
        let mut last_error = io::Error::other("no node is ready");
        for address in self.route.candidates() {
            let idle = self.connections.remove(&address);
            let idle = idle.filter(KeepAliveConnection::is_open);
            match idle.map_or_else(|| KeepAliveConnection::open_at(address, self.timeout), Ok) {
                Ok(connection) => return Ok((address, connection)),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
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
