//! Parser for connection strings in URL or keyword/value form.
//!
//! Source: PostgreSQL manual, "Connection Strings". Unlike libpq, it accepts unambiguous input such
//! as an unescaped `/` or `@` in a URL's password.

use percent_encoding::percent_decode_str;

/// Keyword/value pairs in input order. The last occurrence of a keyword wins.
pub(crate) type ConninfoPairs = Vec<(String, String)>;

/// A malformed connection string. I10: the error never quotes the input, because a password may be
/// anywhere in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ConninfoParseError {
    #[error(
        "the connection string is neither a URL (`postgres://user:password@host:5432/db`) nor a \
         list of keyword/value pairs (`host=… user=…`). To use an environment variable, write \
         `${{env:NAME}}`"
    )]
    UnknownFormat,
    #[error("the connection string must use the scheme `postgres://` or `postgresql://`")]
    UnsupportedScheme,
    #[error("value {0} of the connection string has an unterminated quote")]
    UnterminatedQuote(usize),
    #[error(
        "parameter {0} of the connection string has no `=`. Encode `&` and `?` in values as `%26` and `%3F`"
    )]
    MissingEquals(usize),
    #[error("the connection string is not valid UTF-8")]
    InvalidUtf8,
    #[error("the connection string has a `[` without a matching `]`")]
    UnclosedBracket,
}

/// Parses a connection string.
pub(crate) fn parse(text: &str) -> Result<ConninfoPairs, ConninfoParseError> {
    let text = text.trim();
    for scheme in ["postgres://", "postgresql://"] {
        if let Some(rest) = text.strip_prefix(scheme) {
            return parse_url(rest);
        }
    }
    let first = text.split(['=', ' ']).next().unwrap_or_default();
    if first.contains("://") {
        return Err(ConninfoParseError::UnsupportedScheme);
    }
    parse_pairs(text)
}

fn parse_url(text: &str) -> Result<ConninfoPairs, ConninfoParseError> {
    let mut parsed = ConninfoPairs::new();
    let (credentials, rest) = split_credentials(text);
    if let Some(credentials) = credentials {
        let (user, password) = match credentials.split_once(':') {
            Some((user, password)) => (user, Some(password)),
            None => (credentials, None),
        };
        if !user.is_empty() {
            parsed.push(("user".to_owned(), percent_decode_text(user)?));
        }
        if let Some(password) = password {
            parsed.push(("password".to_owned(), percent_decode_text(password)?));
        }
    }
    let (rest, parameters) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, dbname) = rest.split_once('/').unwrap_or((rest, ""));
    if !servers.is_empty() {
        let (mut hosts, mut ports) = (Vec::new(), Vec::new());
        for server in servers.split(',') {
            let (host, port) = host_and_port(server)?;
            hosts.push(percent_decode_text(host)?);
            ports.push(percent_decode_text(port)?);
        }
        parsed.push(("host".to_owned(), hosts.join(",")));
        if ports.iter().any(|port| !port.is_empty()) {
            parsed.push(("port".to_owned(), ports.join(",")));
        }
    }
    if !dbname.is_empty() {
        parsed.push(("dbname".to_owned(), percent_decode_text(dbname)?));
    }
    let parameters = parameters.split('&').enumerate();
    for (index, parameter) in parameters.filter(|(_, parameter)| !parameter.is_empty()) {
        let (keyword, value) = parameter
            .split_once('=')
            .ok_or(ConninfoParseError::MissingEquals(index + 1))?;
        parsed.push((percent_decode_text(keyword)?, percent_decode_text(value)?));
    }
    Ok(parsed)
}

/// Splits the credentials from the servers. The separator is the first `@`, unless another follows
/// before the path: a host name cannot contain `@`, but a password can.
fn split_credentials(text: &str) -> (Option<&str>, &str) {
    let Some(first_at) = text.find('@') else {
        return (None, text);
    };
    let has_parameters_before = text[..first_at]
        .split_once('?')
        .is_some_and(|(_, parameters)| parameters.contains('='));
    if has_parameters_before {
        return (None, text);
    }
    let servers = &text[first_at + 1..];
    let path_start = servers.find(['/', '?']).unwrap_or(servers.len());
    let last_at = servers[..path_start]
        .rfind('@')
        .map_or(first_at, |index| first_at + 1 + index);
    (Some(&text[..last_at]), &text[last_at + 1..])
}

fn host_and_port(server: &str) -> Result<(&str, &str), ConninfoParseError> {
    let Some(address) = server.strip_prefix('[') else {
        return Ok(server.split_once(':').unwrap_or((server, "")));
    };
    let (host, rest) = address
        .split_once(']')
        .ok_or(ConninfoParseError::UnclosedBracket)?;
    Ok((host, rest.strip_prefix(':').unwrap_or(rest)))
}

fn percent_decode_text(text: &str) -> Result<String, ConninfoParseError> {
    let text = percent_decode_str(text).decode_utf8();
    Ok(text
        .map_err(|_| ConninfoParseError::InvalidUtf8)?
        .into_owned())
}

fn parse_pairs(text: &str) -> Result<ConninfoPairs, ConninfoParseError> {
    let mut parsed = ConninfoPairs::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (keyword, after) = rest
            .split_once('=')
            .ok_or(ConninfoParseError::UnknownFormat)?;
        let keyword = keyword.trim_end();
        if keyword.is_empty() || keyword.contains(char::is_whitespace) {
            return Err(ConninfoParseError::UnknownFormat);
        }
        let (value, after) = parse_value(after.trim_start())
            .ok_or(ConninfoParseError::UnterminatedQuote(parsed.len() + 1))?;
        parsed.push((keyword.to_owned(), value));
        rest = after.trim_start();
    }
    Ok(parsed)
}

/// Parses a leading value: a bare word or a single-quoted string. A backslash escapes the next
/// character.
fn parse_value(text: &str) -> Option<(String, &str)> {
    let (is_quoted, text) = match text.strip_prefix('\'') {
        Some(inside) => (true, inside),
        None => (false, text),
    };
    let mut value = String::new();
    let mut characters = text.char_indices();
    while let Some((index, character)) = characters.next() {
        match character {
            '\\' => value.extend(characters.next().map(|(_, escaped)| escaped)),
            '\'' if is_quoted => return Some((value, &text[index + 1..])),
            _ if !is_quoted && character.is_whitespace() => return Some((value, &text[index..])),
            _ => value.push(character),
        }
    }
    (!is_quoted).then_some((value, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_and_format(text: &str) -> String {
        let pairs = parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let pairs = pairs
            .iter()
            .map(|(keyword, value)| format!("{keyword}={value}"));
        pairs.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn parses_url_and_keyword_forms() {
        for (text, expected) in [
            ("postgresql://", ""),
            ("postgresql://localhost", "host=localhost"),
            ("postgres://localhost:5433", "host=localhost port=5433"),
            ("postgresql://localhost/db", "host=localhost dbname=db"),
            ("postgresql://u@localhost", "user=u host=localhost"),
            ("postgresql://u:p%40@h", "user=u password=p@ host=h"),
            ("postgresql://a:1,b/d", "host=a,b port=1, dbname=d"),
            (
                "postgresql://[2001:db8::1]:7/d",
                "host=2001:db8::1 port=7 dbname=d",
            ),
            (
                "postgresql:///d?host=l&port=5433",
                "dbname=d host=l port=5433",
            ),
            ("postgresql://%2Frun%2Fpg/d", "host=/run/pg dbname=d"),
            (
                "postgresql://h/d?options=-c%20a%3Db",
                "host=h dbname=d options=-c a=b",
            ),
            (
                "postgresql://h/d?options=a@b",
                "host=h dbname=d options=a@b",
            ),
            // Passwords that are not percent-encoded.
            (
                "postgresql://u:p@ss@h/d",
                "user=u password=p@ss host=h dbname=d",
            ),
            (
                "postgresql://u:a/b@h/d",
                "user=u password=a/b host=h dbname=d",
            ),
            (
                "postgresql://u:50%off@h/d",
                "user=u password=50%off host=h dbname=d",
            ),
            (
                "host=h  port = 5 user='a b' password='it\\'s \\\\'",
                "host=h port=5 user=a b password=it's \\",
            ),
            ("host='' user=a\\ b", "host= user=a b"),
            ("", ""),
        ] {
            assert_eq!(parse_and_format(text), expected, "{text}");
        }
    }

    #[test]
    fn i10_rejects_malformed_input_without_echoing_it() {
        for (text, expected) in [
            ("hunter2", ConninfoParseError::UnknownFormat),
            ("host=h hunter2", ConninfoParseError::UnknownFormat),
            ("=hunter2", ConninfoParseError::UnknownFormat),
            (
                "mysql://u:hunter2@h/d",
                ConninfoParseError::UnsupportedScheme,
            ),
            (
                "jdbc:postgresql://h/d?password=hunter2",
                ConninfoParseError::UnsupportedScheme,
            ),
            (
                "host=h password='hunter2",
                ConninfoParseError::UnterminatedQuote(2),
            ),
            (
                "postgres://h/d?a=b&hunter2",
                ConninfoParseError::MissingEquals(2),
            ),
            (
                "postgres://u:hunter2@[::1/d",
                ConninfoParseError::UnclosedBracket,
            ),
            ("postgres://u:hunter2%ff@h", ConninfoParseError::InvalidUtf8),
        ] {
            let error = parse(text).unwrap_err();
            assert_eq!(error, expected, "{text}");
            assert!(!error.to_string().contains("hunter2"));
        }
    }
}
