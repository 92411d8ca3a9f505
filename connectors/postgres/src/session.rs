//! A [`SqlSession`] with PostgreSQL, and the same login for PostgreSQL's own programs.

use std::path::{Path, PathBuf};

use async_trait::async_trait;
use hermod_connectors_kit::{
    connection::access::TlsSettings,
    session::{SqlSession, SqlSessionError, SqlTextRows},
};
use hermod_connectors_sql::tls_mode::PostgresTlsMode;
use hermod_sdk::{ConnectorError, ErrorKind};
use tokio_postgres::SimpleQueryMessage;

use crate::{
    PostgresOptions,
    client::{PgClientHandle, connect, connect_read_only, pooler::ensure_dedicated_sessions},
    config::address::PgConnectSettings,
    error::connector_error,
};

/// The trust store of Debian and its relatives. libpq finds the system's only from version 16 on.
const SYSTEM_ROOTS: &str = "/etc/ssl/certs/ca-certificates.crt";

/// Connects with a sink's settings.
pub async fn open(
    options: &PostgresOptions,
    is_read_only: bool,
) -> Result<Box<dyn SqlSession>, ConnectorError> {
    let settings = PgConnectSettings::resolve(&options.connection_fields())?;
    if is_read_only {
        return Ok(Box::new(PgSession(connect_read_only(&settings, 0).await?)));
    }

    let (mut client, tasks) = connect(&settings, 0).await?;
    // Otherwise the server finishes a long statement for a client that has gone.
    client
        .configure(&[("client_connection_check_interval", "1s")])
        .await
        .map_err(connector_error)?;
    Ok(Box::new(PgSession((client, tasks))))
}

/// Returns the environment variables with which a libpq program logs in as [`open`] does.
///
/// I10: they include the password, which other users could read in an argument.
///
/// # Errors
/// Fails if such a program cannot use the address, or would harm its other clients.
pub async fn libpq_environment(
    options: &PostgresOptions,
) -> Result<Vec<(&'static str, String)>, ConnectorError> {
    let fields = options.connection_fields();
    let settings = PgConnectSettings::resolve(&fields)?;
    let Some(first) = settings.servers.first().filter(|_| fields.proxy.is_none()) else {
        let message = "PostgreSQL's programs cannot connect through `proxy`";
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    };
    Box::pin(ensure_dedicated_sessions(&settings)).await?;
    let login = settings.login_options(first).await?;

    let mut hosts = Vec::new();
    let mut addresses = Vec::new();
    let mut ports = Vec::new();
    for server in &settings.servers {
        hosts.push(server.host.clone());
        addresses.push(server.address.map_or_default(|ip| ip.to_string()));
        ports.push(server.port.to_string());
    }

    let tls = fields.settings()?.tls;
    let mut mode = fields.sslmode.or(tls.mode);
    let mut roots = fields.ca_file().map(Path::to_owned).or(tls.ca_file);
    let names_system = roots.as_deref() == Some(Path::new("system"));
    if names_system || (roots.is_none() && mode == Some(PostgresTlsMode::VerifyFull)) {
        let has_file = Path::new(SYSTEM_ROOTS).exists();
        roots = Some(if has_file { SYSTEM_ROOTS } else { "system" }.into());
        mode = Some(PostgresTlsMode::VerifyFull);
    }
    let mode = match mode {
        Some(PostgresTlsMode::Disable) => "disable",
        Some(PostgresTlsMode::VerifyCa) => "verify-ca",
        Some(PostgresTlsMode::VerifyFull) => "verify-full",
        Some(PostgresTlsMode::Require) => "require",
        _ if fields.identity.is_some() => "require",
        _ => "prefer",
    };
    let (certificate, key) = match fields.tls.and_then(TlsSettings::identity) {
        Some(identity) => (Some(identity.certificate), Some(identity.key)),
        None => (tls.certificate, tls.key),
    };

    let path = |path: Option<PathBuf>| path.map(|path| path.display().to_string());
    let password = String::from_utf8_lossy(login.get_password().unwrap_or_default());
    let variables = [
        ("PGHOST", Some(hosts.join(","))),
        ("PGHOSTADDR", Some(addresses.join(","))),
        ("PGPORT", Some(ports.join(","))),
        ("PGUSER", login.get_user().map(str::to_owned)),
        ("PGPASSWORD", Some(password.into_owned())),
        ("PGDATABASE", login.get_dbname().map(str::to_owned)),
        ("PGOPTIONS", login.get_options().map(str::to_owned)),
        (
            "PGCONNECT_TIMEOUT",
            Some(settings.connect_timeout.as_secs().max(2).to_string()),
        ),
        ("PGSSLMODE", Some(mode.to_owned())),
        ("PGSSLROOTCERT", path(roots)),
        ("PGSSLCERT", path(certificate)),
        ("PGSSLKEY", path(key)),
    ];
    Ok(variables
        .into_iter()
        .filter_map(|(name, value)| Some((name, value.filter(|value| !value.is_empty())?)))
        .collect())
}

struct PgSession(PgClientHandle);

#[async_trait]
impl SqlSession for PgSession {
    async fn run(&mut self, sql: &str) -> Result<SqlTextRows, SqlSessionError> {
        let (client, _) = &self.0;
        let messages = client.simple_query(sql).await.map_err(session_error)?;

        let mut rows = Vec::new();
        for message in messages {
            if let SimpleQueryMessage::Row(row) = message {
                let values = (0..row.len()).map(|at| row.get(at).map(str::to_owned));
                rows.push(values.collect());
            }
        }
        Ok(rows)
    }
}

fn session_error(error: tokio_postgres::Error) -> SqlSessionError {
    let Some(refusal) = error.as_db_error() else {
        return connector_error(error).into();
    };
    SqlSessionError::Refused {
        code: refusal.code().code().to_owned(),
        message: match refusal.detail() {
            Some(detail) => format!("{} ({})", refusal.message(), detail.trim_end_matches('.')),
            None => refusal.message().to_owned(),
        },
    }
}
