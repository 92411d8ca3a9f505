//! Database URLs, with the password kept apart from what may be shown (I10).
//!
//! Except for ClickHouse, only the connectors interpret hosts and parameters. A general URL parser
//! would reject their lists of hosts.

mod clickhouse;

use std::fmt;

use hermod_host::{client::ClientSecret, error::CommandError};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::error::refused;

/// A kind of database server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerKind {
    Postgres,
    Mysql,
    Mongodb,
    /// Only a target.
    ClickHouse,
}

/// The URL of a database on a server. It is displayed without password and parameters.
pub(crate) struct DatabaseUrl {
    pub(crate) kind: ServerKind,
    scheme: String,
    user: String,
    /// Percent-encoded.
    password: Option<ClientSecret>,
    /// The hosts and the path.
    location: String,
    parameters: Vec<String>,
}

impl DatabaseUrl {
    /// Parses the parts before and after `://`.
    pub(crate) fn parse(scheme: &str, rest: &str) -> Result<Self, CommandError> {
        let (kind, scheme) = match scheme {
            "postgres" | "postgresql" => (ServerKind::Postgres, "postgres"),
            "mysql" | "mariadb" => (ServerKind::Mysql, "mysql"),
            "mongodb" | "mongodb+srv" => (ServerKind::Mongodb, scheme),
            "clickhouse" | "clickhouse+http" | "clickhouse+https" | "clickhouses" => {
                (ServerKind::ClickHouse, scheme)
            }
            _ => {
                return Err(refused(
                    "a URL must start with `postgres://`, `mysql://`, `mongodb://`, `clickhouse://` or `sqlite:`",
                    "for other systems, write a workflow; `hermod connectors` lists them",
                ));
            }
        };
        let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
        if query.contains('@') {
            return Err(refused(
                "a URL has `@` after `?`, so it is unclear where its password ends",
                "write `?` in a password as `%3F`, and `@` in a parameter as `%40`",
            ));
        }

        let (login, location) = address.rsplit_once('@').unwrap_or(("", address));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let mut url = Self {
            kind,
            scheme: scheme.to_owned(),
            user: user.to_owned(),
            password: None,
            location: location.to_owned(),
            parameters: query.split_terminator('&').map(str::to_owned).collect(),
        };
        if !password.is_empty() {
            url.set_password(&percent_decode_str(password).decode_utf8_lossy());
        }
        if matches!(kind, ServerKind::Mysql | ServerKind::Mongodb) && url.database().is_empty() {
            return Err(refused(
                format!("`{url}` names no database"),
                "add it to the URL's path, as in `/shop`",
            ));
        }
        Ok(url)
    }

    pub(crate) fn database(&self) -> String {
        let (_, path) = self.location.split_once('/').unwrap_or_default();
        percent_decode_str(path).decode_utf8_lossy().into_owned()
    }

    pub(crate) fn has_password(&self) -> bool {
        self.password.is_some() || self.parameters.iter().any(|pair| is_secret(pair))
    }

    pub(crate) fn set_password(&mut self, password: &str) {
        let encoded = utf8_percent_encode(password, NON_ALPHANUMERIC);
        self.password = Some(ClientSecret::new(encoded.to_string()));
    }

    /// Takes a missing password from `variable`, or else from the one that the database's own client
    /// reads.
    pub(crate) fn read_password_from(&mut self, variable: &str) {
        let customary = match self.kind {
            ServerKind::Postgres => Some("PGPASSWORD"),
            ServerKind::Mysql => Some("MYSQL_PWD"),
            ServerKind::ClickHouse => Some("CLICKHOUSE_PASSWORD"),
            ServerKind::Mongodb => None,
        };
        let password = [variable]
            .into_iter()
            .chain(customary)
            .find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()));
        if let Some(password) = password.filter(|_| !self.has_password()) {
            self.set_password(&password);
        }
    }

    /// Returns what tells this database from others, whoever logs in.
    pub(crate) fn identity(&self) -> String {
        let is_address = |pair: &&String| {
            let name = pair.split('=').next();
            matches!(
                name,
                Some("host" | "hostaddr" | "port" | "dbname" | "socket")
            )
        };
        let address: Vec<_> = self.parameters.iter().filter(is_address).cloned().collect();
        // PostgreSQL's default database is named after the user.
        let user = if self.database().is_empty() {
            &self.user
        } else {
            ""
        };
        format!(
            "{}://{user}@{}?{}",
            self.scheme,
            self.location,
            address.join("&")
        )
    }

    /// Returns the whole URL, including the password.
    pub(crate) fn reveal(&self) -> String {
        let mut url = match &self.password {
            Some(password) => {
                let Self {
                    scheme,
                    user,
                    location,
                    ..
                } = self;
                format!("{scheme}://{user}:{}@{location}", password.reveal())
            }
            None => self.to_string(),
        };
        if !self.parameters.is_empty() {
            url += &format!("?{}", self.parameters.join("&"));
        }
        url
    }
}

impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = if self.user.is_empty() { "" } else { "@" };
        write!(f, "{}://{}{at}{}", self.scheme, self.user, self.location)
    }
}

fn is_secret(parameter: &str) -> bool {
    parameter.to_ascii_lowercase().contains("password=")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_password_is_shown_only_to_the_connector() {
        for rest in [
            "ann:a@b/zz@one,two:1/shop",
            "ann@one,two:1/shop?password=zz",
        ] {
            let url = DatabaseUrl::parse("postgresql", rest).unwrap();
            assert_eq!(url.to_string(), "postgres://ann@one,two:1/shop");
            assert!(url.has_password() && url.reveal().contains("zz"));
            assert!(!url.identity().contains("zz"));
        }
        let error = DatabaseUrl::parse("mysql", "ann:zz?zz@db/shop")
            .err()
            .unwrap();
        assert!(!error.to_string().contains("zz"));
    }
}
