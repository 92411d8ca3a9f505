//! Hints for resolving PostgreSQL errors.

use std::io;

use hermod_connectors_kit::connection::handshake::certificate_hint;
use hermod_sdk::{ConnectorError, ErrorKind};

/// Creates the error for a failed connection to `server`: the cause, followed by what to check.
pub(crate) fn connect_failure(server: &str, cause: &io::Error) -> ConnectorError {
    let tls_error = cause
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<rustls::Error>());
    let hint = match (tls_error, cause.kind()) {
        (Some(rustls::Error::InvalidCertificate(problem)), _) => certificate_hint(problem),
        (_, io::ErrorKind::ConnectionRefused) => {
            ". Check that the server is running and that the host and port are correct"
        }
        (_, io::ErrorKind::NotFound) => "; the socket directory has no socket for this port",
        (_, io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {
            "; the server closed the connection, so check that it is PostgreSQL and supports \
             the configured `sslmode`"
        }
        _ => "",
    };
    let message = format!("cannot connect to `{server}`: {cause}{hint}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Creates the error for a server that declines TLS although `sslmode` requires it.
pub(crate) fn tls_unsupported(server: &str) -> ConnectorError {
    let message = format!(
        "`{server}` does not support TLS, which `sslmode` requires. Set `ssl = on` on the server, \
         or `sslmode: disable` to connect without encryption"
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}

/// Returns the hint for a SQLSTATE.
///
/// Source: PostgreSQL manual, appendix A.
pub(crate) fn hint_for(code: &str) -> Option<&'static str> {
    Some(match code {
        "0A000" => {
            "the table or one of its triggers uses a feature that this operation does not support"
        }
        "23514" => "create a partition for the row",
        "25006" => "the server or session is read-only. Connect to the primary",
        "28P01" => "check `user` and `password`",
        "28000" => {
            "the server's `pg_hba.conf` does not allow this connection. Check `user`, `dbname`, \
             `sslmode` and this host's address"
        }
        "3D000" => "create the database, or correct `dbname`",
        "3F000" => "create the schema, or correct `table`",
        "42501" => {
            "grant the user SELECT, INSERT, UPDATE and DELETE on the table and on \
             `hermod_tokens` in the same schema, and USAGE on the schema; creating the tables \
             also requires CREATE"
        }
        "42P01" => "recreate the table, or correct `table` or the trigger that references it",
        "42703" => "add the column, or correct `columns` or the trigger that references it",
        "42P10" => {
            "create a unique index on exactly the key columns, or set `operation_mode: insert`"
        }
        "42704" => "create the missing object, or correct `columns`",
        "53100" => "free disk space on the server; Hermod retries automatically",
        "53200" => "the server is out of memory; Hermod retries automatically",
        "53300" => {
            "close other connections, or raise `max_connections` or the user's or database's \
             `CONNECTION LIMIT`; Hermod retries automatically"
        }
        "55000" => "put the table into the required state; Hermod retries automatically",
        "55006" | "55P03" => "another session holds a lock; Hermod retries automatically",
        "57014" => "if this recurs, check for locks and slow triggers, or raise `timeout_ms`",
        "57P01" | "57P02" | "57P03" => {
            "the server is shutting down or starting up; Hermod retries automatically"
        }
        _ => return None,
    })
}
