//! Parses server addresses.

use std::{
    fmt,
    net::IpAddr,
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use reqwest::Url;

use crate::error::CommandError;

/// The base URL of a server, without `/api`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerAddress {
    url: Url,
    /// The Unix socket to connect to, if this is not a network address.
    socket: Option<PathBuf>,
}

impl ServerAddress {
    /// The default address of a local node.
    pub const DEFAULT: &'static str = "http://127.0.0.1:8080";

    /// Parses a URL or a Unix socket address.
    pub fn parse(text: &str) -> Result<Self, CommandError> {
        let invalid = |message: &str| {
            // The input may contain a password, so it is not echoed (I10).
            CommandError::new(
                ErrorCode::Configuration,
                format!("the server address {message}"),
            )
            .with_hint(
                "use a full address, such as https://hermod.example.org, http://127.0.0.1:8080 or \
             unix:/run/hermod/api.sock",
            )
        };
        if let Some(path) = text.trim().strip_prefix("unix:") {
            // `unix:///run/x` is equivalent to `unix:/run/x`.
            let path = path.strip_prefix("//").unwrap_or(path);
            if !path.starts_with('/') {
                return Err(invalid("must contain an absolute socket path"));
            }
            let url = Url::parse("http://localhost")
                .map_err(|error| invalid(&format!("is invalid: {error}")))?;
            let socket = Some(path.into());
            return Ok(Self { url, socket });
        }
        let mut url =
            Url::parse(text.trim()).map_err(|error| invalid(&format!("is invalid: {error}")))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(invalid("must start with `http://`, `https://` or `unix:`"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(invalid(
                "must not contain a username or password; `hermod login` prompts for them",
            ));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(invalid("must not contain a query or fragment"));
        }
        // Normalize the path so that equivalent URLs compare equal.
        let path = url.path().trim_end_matches('/').to_owned();
        url.set_path(&path);
        Ok(Self { url, socket: None })
    }

    /// Returns the URL of an API resource from its path segments.
    pub fn api(&self, path: &[&str]) -> Url {
        let mut url = self.url.clone();
        // An `http` or `https` URL always has a path.
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().push("api").extend(path);
        }
        url
    }

    /// Returns the host and port.
    pub fn endpoint(&self) -> (&str, u16) {
        let host = self.url.host_str().unwrap_or_default();
        let port = self.url.port_or_known_default().unwrap_or(80);
        (host.trim_matches(['[', ']']), port)
    }

    /// Returns the Unix socket path, if any.
    pub fn socket(&self) -> Option<&Path> {
        self.socket.as_deref()
    }

    /// Returns whether the connection uses TLS.
    pub fn is_encrypted(&self) -> bool {
        self.url.scheme() == "https"
    }

    /// Returns whether the server is on this machine.
    pub fn is_local(&self) -> bool {
        let host = self.url.host_str().unwrap_or_default();
        match host.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(address) => address.is_loopback(),
            Err(_) => host == "localhost" || host.ends_with(".localhost"),
        }
    }
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.socket {
            Some(path) => write!(f, "unix:{}", path.display()),
            None => f.write_str(self.url.as_str().trim_end_matches('/')),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_path_segments() {
        let server = ServerAddress::parse("https://h.example/base/").unwrap();
        assert_eq!(
            server,
            ServerAddress::parse("https://H.example/base").unwrap()
        );
        assert_eq!(server.to_string(), "https://h.example/base");
        let url = server.api(&["workflows", "a/../b?c", "status"]);
        assert_eq!(
            url.as_str(),
            "https://h.example/base/api/workflows/a%2F..%2Fb%3Fc/status"
        );
    }

    #[test]
    fn i10_rejects_url_with_password_without_echoing_it() {
        for bad in [
            "http://ann:hunter2@h",
            "hunter2",
            "ftp://hunter2",
            "http://h/?x=hunter2",
            "localhost:8080",
        ] {
            let failure = ServerAddress::parse(bad).unwrap_err();
            assert_eq!(failure.code, ErrorCode::Configuration);
            assert!(!failure.to_string().contains("hunter2"), "{failure}");
        }
    }

    #[test]
    fn parses_unix_socket_address() {
        let server = ServerAddress::parse("unix:/run/hermod/api.sock").unwrap();
        assert_eq!(
            server,
            ServerAddress::parse("unix:///run/hermod/api.sock").unwrap()
        );
        assert_eq!(server, ServerAddress::parse(&server.to_string()).unwrap());
        assert_eq!(server.socket(), Some(Path::new("/run/hermod/api.sock")));
        assert!(server.is_local() && !server.is_encrypted());
        assert!(ServerAddress::parse("unix:api.sock").is_err());
    }

    #[test]
    fn recognizes_loopback_addresses() {
        for url in ["http://localhost:1", "http://127.0.0.9", "http://[::1]:80"] {
            assert!(ServerAddress::parse(url).unwrap().is_local(), "{url}");
        }
        assert!(!ServerAddress::parse("http://10.0.0.1").unwrap().is_local());
    }
}
