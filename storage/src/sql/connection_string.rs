//! Parses the `--db-conn` formats for PostgreSQL and MySQL into a URL that the driver accepts.

/// The SQL dialect of the database server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlStoreDialect {
    /// PostgreSQL and compatible databases.
    Postgres,
    /// MySQL and MariaDB.
    MySql,
}

/// The connection string is invalid. The error does not include it, because it may contain a
/// password (I10).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`db_conn` is not a valid connection string for {server}; expected {example}")]
pub struct ConnectionStringError {
    server: &'static str,
    example: &'static str,
}

impl SqlStoreDialect {
    /// Returns the type name to use in an integer `CAST`.
    pub(super) fn integer_type(self) -> &'static str {
        match self {
            Self::Postgres => "BIGINT",
            Self::MySql => "SIGNED",
        }
    }

    fn connection_string_error(self) -> ConnectionStringError {
        match self {
            Self::Postgres => ConnectionStringError {
                server: "a PostgreSQL database",
                example: "`postgres://user:password@host:5432/database`",
            },
            Self::MySql => ConnectionStringError {
                server: "a MySQL or MariaDB database",
                example: "`user:password@tcp(host:3306)/database` or `mysql://user:password@host:3306/database`",
            },
        }
    }
}

/// Returns the connection string with its password masked (I10).
pub fn mask_connection_string(dialect: SqlStoreDialect, text: &str) -> String {
    let text = text.trim();
    let (scheme, rest) = match text.split_once("://") {
        Some((scheme, rest)) => (format!("{scheme}://"), rest),
        None => (String::new(), text),
    };
    if scheme.is_empty() && dialect == SqlStoreDialect::Postgres {
        let Some(pairs) = parse_keyword_pairs(rest) else {
            return PASSWORD_MASK.to_owned();
        };
        let masked = pairs.into_iter().map(|(name, value)| match &*name {
            "password" => format!("password={PASSWORD_MASK}"),
            _ => format!("{name}={value}"),
        });
        return masked.collect::<Vec<_>>().join(" ");
    }
    let (credentials, target) = rest.rsplit_once('@').unwrap_or(("", rest));
    let credentials = match credentials.split_once(':') {
        Some((user, _)) => format!("{user}:{PASSWORD_MASK}@"),
        None if credentials.is_empty() => String::new(),
        None => format!("{credentials}@"),
    };
    let (target, parameters) = target.split_once('?').unwrap_or((target, ""));
    let parameters = parameters.split('&').filter(|item| !item.is_empty());
    let parameters = parameters.map(|item| match item.split_once('=') {
        Some((name @ "password", _)) => format!("{name}={PASSWORD_MASK}"),
        _ => item.to_owned(),
    });
    let parameters: Vec<_> = parameters.collect();
    let separator = if parameters.is_empty() { "" } else { "?" };
    format!(
        "{scheme}{credentials}{target}{separator}{}",
        parameters.join("&")
    )
}

/// Placeholder for a password.
const PASSWORD_MASK: &str = "***";

/// Converts a connection string to the URL that the driver expects.
pub(super) fn normalize(
    dialect: SqlStoreDialect,
    text: &str,
) -> Result<String, ConnectionStringError> {
    let text = text.trim();
    let schemes: &[&str] = match dialect {
        SqlStoreDialect::Postgres => &["postgres://", "postgresql://"],
        SqlStoreDialect::MySql => &["mysql://", "mariadb://"],
    };
    let after_scheme = schemes.iter().find_map(|scheme| text.strip_prefix(scheme));
    let url = match (after_scheme, dialect) {
        (Some(rest), _) if !rest.is_empty() => Some(format!("{}{rest}", schemes[0])),
        (None, SqlStoreDialect::Postgres) => parse_libpq_format(text),
        (None, SqlStoreDialect::MySql) => parse_go_mysql_dsn(text),
        _ => None,
    };
    url.ok_or_else(|| dialect.connection_string_error())
}

/// Parses the libpq keyword/value format, `host=… user=…`.
fn parse_libpq_format(text: &str) -> Option<String> {
    let mut url = "postgres://localhost/?".to_owned();
    for (index, (name, value)) in parse_keyword_pairs(text)?.into_iter().enumerate() {
        if index > 0 {
            url.push('&');
        }
        url += &format!("{name}={}", percent_encode(&value));
    }
    Some(url)
}

fn parse_keyword_pairs(text: &str) -> Option<Vec<(String, String)>> {
    let (mut pairs, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let (name, value) = rest.split_once('=')?;
        let (value, after) = parse_keyword_value(value.trim_start())?;
        let name = name.trim();
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        if name.is_empty() || !name.chars().all(is_name) {
            return None;
        }
        pairs.push((name.to_owned(), value));
        rest = after.trim_start();
    }
    (!pairs.is_empty()).then_some(pairs)
}

/// Parses one value, which may be single-quoted, and returns it with the remaining input.
fn parse_keyword_value(text: &str) -> Option<(String, &str)> {
    let is_quoted = text.starts_with('\'');
    let mut value = String::new();
    let mut chars = text.char_indices().skip(usize::from(is_quoted));
    while let Some((index, c)) = chars.next() {
        match c {
            '\\' => value.push(chars.next()?.1),
            '\'' if is_quoted => return Some((value, &text[index + 1..])),
            c if !is_quoted && c.is_whitespace() => return Some((value, &text[index..])),
            c => value.push(c),
        }
    }
    (!is_quoted).then_some((value, ""))
}

/// Parses the Go MySQL driver's DSN format, `user:password@tcp(host:port)/database?…`. The password
/// may contain unescaped `@`, `:` and `/`.
fn parse_go_mysql_dsn(text: &str) -> Option<String> {
    let (credentials, target) = match text.rsplit_once('@') {
        Some((credentials, target)) => (credentials, target),
        None => ("", text),
    };
    // A socket path also contains slashes.
    let slash = target
        .find(")/")
        .map_or_else(|| target.find('/'), |index| Some(index + 1))?;
    let (target, rest) = (&target[..slash], &target[slash + 1..]);
    let (database, parameters) = rest.split_once('?').unwrap_or((rest, ""));
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (protocol, host) = match target
        .strip_suffix(')')
        .and_then(|target| target.split_once('('))
    {
        Some(parts) => parts,
        None if target.is_empty() || target == "tcp" => ("tcp", "127.0.0.1:3306"),
        None => return None,
    };
    let mut query = Vec::new();
    for (name, value) in parameters
        .split('&')
        .filter_map(|item| item.split_once('='))
    {
        let mode = match (name, value) {
            ("tls", "true") => "VERIFY_IDENTITY",
            ("tls", "skip-verify") => "REQUIRED",
            ("tls", "preferred") => "PREFERRED",
            ("tls", "false") => "DISABLED",
            // The other parameters only affect how the Go driver decodes values.
            _ => continue,
        };
        query.push(format!("ssl-mode={mode}"));
    }
    let host = match protocol {
        "tcp" => host.to_owned(),
        "unix" => {
            query.push(format!("socket={}", percent_encode(host)));
            "localhost".to_owned()
        }
        _ => return None,
    };
    let (user, password) = (percent_encode(user), percent_encode(password));
    let query = query.join("&");
    Some(format!(
        "mysql://{user}:{password}@{host}/{}?{query}",
        percent_encode(database)
    ))
}

/// Percent-encodes `text` for use as a URL component.
fn percent_encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded += &format!("%{byte:02X}");
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_connection_strings() {
        for (dialect, text, expected) in [
            (
                SqlStoreDialect::Postgres,
                "postgres://a:b@h:5432/d?sslmode=disable",
                "postgres://a:b@h:5432/d?sslmode=disable",
            ),
            (
                SqlStoreDialect::Postgres,
                " postgresql://h/d ",
                "postgres://h/d",
            ),
            (
                SqlStoreDialect::Postgres,
                "host=h port=5432 user=a password='b c\\'d' dbname=d",
                "postgres://localhost/?host=h&port=5432&user=a&password=b%20c%27d&dbname=d",
            ),
            (
                SqlStoreDialect::MySql,
                "user:pass@tcp(localhost:3306)/hermod",
                "mysql://user:pass@localhost:3306/hermod?",
            ),
            (
                SqlStoreDialect::MySql,
                "u:p@/x:y@tcp([::1]:3306)/d?parseTime=true&tls=skip-verify",
                "mysql://u:p%40%2Fx%3Ay@[::1]:3306/d?ssl-mode=REQUIRED",
            ),
            (
                SqlStoreDialect::MySql,
                "u@unix(/run/mysqld.sock)/d",
                "mysql://u:@localhost/d?socket=%2Frun%2Fmysqld.sock",
            ),
            (
                SqlStoreDialect::MySql,
                "u:p@/d",
                "mysql://u:p@127.0.0.1:3306/d?",
            ),
            (
                SqlStoreDialect::MySql,
                "mariadb://u:p@h/d",
                "mysql://u:p@h/d",
            ),
        ] {
            assert_eq!(normalize(dialect, text).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn masks_passwords_and_rejects_malformed_connection_strings() {
        for (dialect, text, masked) in [
            (
                SqlStoreDialect::Postgres,
                "postgres://a:b@c@h/d?password=e&sslmode=disable",
                "postgres://a:***@h/d?password=***&sslmode=disable",
            ),
            (
                SqlStoreDialect::Postgres,
                "host=h password='b c:d@e' user=a",
                "host=h password=*** user=a",
            ),
            (
                SqlStoreDialect::Postgres,
                "postgres://h/d",
                "postgres://h/d",
            ),
            (
                SqlStoreDialect::MySql,
                "u:p@/x:y@tcp(h:3306)/d?tls=true",
                "u:***@tcp(h:3306)/d?tls=true",
            ),
            (
                SqlStoreDialect::MySql,
                "mysql://u:p@h/d",
                "mysql://u:***@h/d",
            ),
        ] {
            assert_eq!(mask_connection_string(dialect, text), masked);
        }
        for (dialect, text) in [
            (SqlStoreDialect::Postgres, ""),
            (SqlStoreDialect::Postgres, "hermod.db"),
            (SqlStoreDialect::Postgres, "mysql://h/d"),
            (SqlStoreDialect::Postgres, "host='h"),
            (SqlStoreDialect::MySql, ""),
            (SqlStoreDialect::MySql, "hermod"),
            (SqlStoreDialect::MySql, "u:p@pipe(x)/d"),
        ] {
            let error = normalize(dialect, text).unwrap_err().to_string();
            assert!(error.contains("expected `"), "{text}: {error}");
        }
    }
}
