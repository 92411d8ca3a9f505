//! Converts a `clickhouse://` URL to the options of the sink, which takes an HTTP URL.

use hermod_host::error::CommandError;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::DatabaseUrl;
use crate::error::refused;

const HTTP_PORT: &str = "8123";
const HTTPS_PORT: &str = "8443";

impl DatabaseUrl {
    /// Returns a `clickhouse` sink for this database, including the password.
    pub(crate) fn clickhouse_sink(&self) -> Result<Value, CommandError> {
        let mut sink = json!({"type": "clickhouse", "url": self.http_url()?, "mapping": "auto"});
        if !self.database().is_empty() {
            sink["database"] = self.database().into();
        }
        if !self.user.is_empty() {
            sink["username"] = percent_decode_str(&self.user).decode_utf8_lossy().into();
        }
        if let Some(password) = &self.password {
            sink["password"] = percent_decode_str(password.reveal())
                .decode_utf8_lossy()
                .into();
        }
        Ok(sink)
    }

    fn http_url(&self) -> Result<String, CommandError> {
        let address = self.location.split('/').next().unwrap_or_default();
        let (host, port) = match address.rsplit_once(':') {
            // The colons of an IPv6 address are in brackets.
            Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
            _ => (address, None),
        };

        let mut is_secure = match &*self.scheme {
            "clickhouse" => matches!(port, Some(HTTPS_PORT | "443")),
            scheme => scheme != "clickhouse+http",
        };
        for parameter in &self.parameters {
            is_secure = match parameter.as_str() {
                "secure" | "secure=true" | "secure=1" => true,
                "secure=false" | "secure=0" => false,
                // I10: the parameter is not echoed, because it may be a password.
                _ => {
                    return Err(refused(
                        "the only parameter of a ClickHouse URL is `secure=true` or `secure=false`",
                        "write `clickhouse://USER:PASSWORD@HOST:8123/DATABASE`, and set other \
                         options with `--to-option`",
                    ));
                }
            };
        }

        Ok(if is_secure {
            format!("https://{host}:{}", port.unwrap_or(HTTPS_PORT))
        } else {
            format!("http://{host}:{}", port.unwrap_or(HTTP_PORT))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sink(url: &str) -> Result<Value, CommandError> {
        let (scheme, rest) = url.split_once("://").unwrap();
        DatabaseUrl::parse(scheme, rest)?.clickhouse_sink()
    }

    #[test]
    fn port_and_tls_imply_each_other() {
        for (url, expected) in [
            ("clickhouse://db", "http://db:8123"),
            ("clickhouse://[::1]/shop", "http://[::1]:8123"),
            ("clickhouse://db:8443/shop", "https://db:8443"),
            ("clickhouse://db/shop?secure=true", "https://db:8443"),
            ("clickhouse://db:8443?secure=false", "http://db:8443"),
            ("clickhouse+https://[::1]:7/shop", "https://[::1]:7"),
        ] {
            assert_eq!(sink(url).unwrap()["url"], expected);
        }
    }

    #[test]
    fn i10_password_goes_only_into_its_option() {
        let options = sink("clickhouse://a%40b:z%2Fz@db/shop").unwrap();
        assert_eq!(options["url"], "http://db:8123");
        assert_eq!(options["username"], "a@b");
        assert_eq!(options["password"], "z/z");

        let error = sink("clickhouse://db/shop?password=zz").unwrap_err();
        assert!(!error.to_string().contains("zz"));
    }
}
