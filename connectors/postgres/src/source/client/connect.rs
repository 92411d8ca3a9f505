//! Connects to a server for CDC, using the same connection settings as the sink.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, internal::MessageSizeLimit};
use tokio::time::timeout;
use tokio_postgres::config::{ChannelBinding, SslMode};

use super::{
    auth::{PgLogin, PgSessionMode, local_settings_sql, session_settings_sql},
    connection::PgWireConnection,
    error::PgWireError,
    session_mark::SessionMark,
};
use crate::{
    client::{
        no_server_error,
        pooler::statement_mode_error,
        transport::{PgTransport, connect_error},
    },
    config::address::{PgConnectSettings, PgHost},
    source::{PostgresCdcConfig, PostgresSnapshot},
};

/// Oldest supported major version. It is the first whose `pgoutput` streams logical messages, which
/// incremental snapshots need as watermarks.
///
/// Source: PostgreSQL manual, "Release 14", logical replication.
const VERSION_MIN: u32 = 14;

/// The database to capture and the credentials for it.
#[derive(Clone)]
pub(crate) struct PgCdcEndpoint {
    settings: PgConnectSettings,
    /// The configuration, if it has secret references. They are resolved again for each connection.
    config: Option<Arc<PostgresCdcConfig>>,
    /// Set if the sessions belong to a running source.
    pub(crate) mark: Option<SessionMark>,
    /// Whether a standby or a pooler will do, because the sessions only read tables.
    only_reads: bool,
    /// The size above which the source refuses a row.
    pub(crate) size_limit: MessageSizeLimit,
}

impl PgCdcEndpoint {
    /// Resolves secrets and loads the configured certificates.
    pub(crate) fn from_config(config: &PostgresCdcConfig) -> Result<Self, ConnectorError> {
        let proxy_password = config
            .proxy
            .as_ref()
            .and_then(|settings| settings.password.as_ref());
        let credentials = [config.connection_string.as_ref(), config.password.as_ref()];
        let mut secrets = credentials.into_iter().chain([proxy_password]).flatten();
        let may_rotate = secrets.any(|secret| secret.literal().is_none());
        Ok(Self {
            settings: PgConnectSettings::resolve(&config.connection_fields())?,
            config: may_rotate.then(|| Arc::new(config.clone())),
            mark: None,
            only_reads: config.snapshot == PostgresSnapshot::Only,
            size_limit: MessageSizeLimit::current(),
        })
    }

    /// Connects to the first suitable server.
    pub(crate) async fn connect(
        &self,
        session_mode: PgSessionMode,
    ) -> Result<PgWireConnection, ConnectorError> {
        let current = self.config.as_deref().map(Self::from_config).transpose()?;
        let endpoint = current.as_ref().unwrap_or(self);
        let mut connection = endpoint.connect_any(session_mode).await?;
        connection.size_limit = self.size_limit;

        if let Some(mark) = self.mark {
            match connection.query(&mark.lock_statement()).await {
                // If advisory locks are denied, a successor waits for the server's timeout instead.
                Ok(_) | Err(PgWireError::Server(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(connection)
    }

    async fn connect_any(
        &self,
        session_mode: PgSessionMode,
    ) -> Result<PgWireConnection, ConnectorError> {
        let mut errors = Vec::new();
        for server in &self.settings.servers {
            let connect_timeout = self.settings.connect_timeout;
            let result = timeout(connect_timeout, self.connect_to(server, session_mode)).await;
            match result.unwrap_or_else(|_| Err(connect_timeout_error(server, connect_timeout))) {
                Ok(connection) => return Ok(connection),
                Err(error) => errors.push(error),
            }
        }
        Err(no_server_error(&self.settings, errors))
    }

    async fn connect_to(
        &self,
        server: &PgHost,
        session_mode: PgSessionMode,
    ) -> Result<PgWireConnection, ConnectorError> {
        // Unix sockets do not use TLS.
        let modes = if server.is_unix_socket() {
            &[SslMode::Disable]
        } else {
            self.settings.modes
        };
        let login = self.login(&self.settings.login_options(server).await?, session_mode)?;
        let mut modes = modes.iter().peekable();
        while let Some(mode) = modes.next() {
            let transport = PgTransport::open(&self.settings, server, *mode).await?;
            match PgWireConnection::open(transport, &login).await {
                // `pg_hba.conf` may require the other TLS mode.
                Err(error) if modes.peek().is_some() && error.code() == Some("28000") => {}
                Err(error) => return Err(startup_error(server, error)),
                Ok(mut connection) => {
                    let is_pooled =
                        check_server(&mut connection, server, &login, self.only_reads).await?;
                    if is_pooled {
                        configure_pooled(&mut connection, server).await?;
                    } else {
                        configure_direct(&mut connection, &login).await?;
                    }
                    return Ok(connection);
                }
            }
        }
        let message = "no TLS mode is left to try";
        Err(ConnectorError::new(ErrorKind::Internal, message))
    }

    fn login(
        &self,
        options: &tokio_postgres::Config,
        session_mode: PgSessionMode,
    ) -> Result<PgLogin, ConnectorError> {
        let user = match options.get_user() {
            Some(user) => user.to_owned(),
            // Default to the operating system user, as libpq does.
            None => std::env::var("USER").map_err(|_| {
                let message =
                    "`user` is not set, and the `USER` environment variable is missing. Set `user`";
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            })?,
        };
        Ok(PgLogin {
            user,
            password: options.get_password().unwrap_or_default().to_vec(),
            database: options.get_dbname().map(str::to_owned),
            options: options.get_options().map(str::to_owned),
            application_name: options.get_application_name().map(str::to_owned),
            allows_channel_binding: options.get_channel_binding() != ChannelBinding::Disable,
            requires_channel_binding: options.get_channel_binding() == ChannelBinding::Require,
            session_mode,
            accepts_pooler: self.only_reads && session_mode == PgSessionMode::Sql,
        })
    }
}

/// Rejects standbys (no watermarks or slot), connection poolers (no persistent session) and
/// unsupported versions, unless they will do. Returns whether the server is a pooler.
async fn check_server(
    connection: &mut PgWireConnection,
    server: &PgHost,
    login: &PgLogin,
    accepts_standby: bool,
) -> Result<bool, ConnectorError> {
    let query = "SET LOCAL statement_timeout = 0; SELECT pg_backend_pid(), pg_is_in_recovery()";
    let rows = connection
        .query(query)
        .await
        .map_err(ConnectorError::from)?;
    let cell = |index: usize| rows.first().and_then(|row| row.get(index)?.as_deref());
    let is_pooled = cell(0) != Some(&*connection.backend_pid().to_string());
    if is_pooled && !login.accepts_pooler {
        let message = format!(
            "`{}` is a connection pooler such as PgBouncer, but CDC requires a dedicated \
             session. Connect directly to the server, usually on port 5432",
            server.display_name()
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    if connection.version() < VERSION_MIN {
        let message = format!(
            "`{}` runs PostgreSQL {}, but CDC requires version {VERSION_MIN} or later",
            server.display_name(),
            connection.version()
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    if cell(1) == Some("t") && !accepts_standby {
        let message = format!(
            "`{}` is a standby. Connect to the primary, or list all servers separated by commas \
             so that Hermod can find it",
            server.display_name()
        );
        return Err(ConnectorError::new(ErrorKind::Unavailable, message));
    }
    Ok(is_pooled)
}

/// I11: changes nothing in the session, which the pooler also lends to others.
async fn configure_pooled(
    connection: &mut PgWireConnection,
    server: &PgHost,
) -> Result<(), ConnectorError> {
    connection.local_settings = Some(local_settings_sql(connection.version()));

    // Unlike `query`, this keeps the error of a pooler that then closes the connection.
    connection.send_query("BEGIN").await?;
    let started = connection.wait_until_ready().await;
    if let Err(PgWireError::Server(response)) = &started
        && let Some(error) = statement_mode_error(server, &response.message)
    {
        return Err(error);
    }
    started?;

    connection.query("COMMIT").await?;
    Ok(())
}

async fn configure_direct(
    connection: &mut PgWireConnection,
    login: &PgLogin,
) -> Result<(), ConnectorError> {
    if login.accepts_pooler {
        connection.query(&session_settings_sql()).await?;
    }
    connection.use_code_page().await?;

    // These cannot be startup parameters, because older servers would reject them.
    let sql = match connection.version() {
        ..17 => "SET idle_session_timeout = 0",
        _ => "SET idle_session_timeout = 0; SET transaction_timeout = 0",
    };
    connection.query(sql).await?;
    Ok(())
}

fn startup_error(server: &PgHost, wire_error: PgWireError) -> ConnectorError {
    if let PgWireError::Server(response) = &wire_error
        && response.message.contains("unsupported startup parameter")
    {
        let message = format!(
            "`{}` is PgBouncer, which rejects a startup parameter that CDC requires ({}). \
             Connect directly to the server, usually on port 5432",
            server.display_name(),
            response.message
        );
        return ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
    }
    match wire_error {
        PgWireError::Io(error) => connect_error(server, error),
        wire_error => wire_error.into(),
    }
}

fn connect_timeout_error(server: &PgHost, limit: Duration) -> ConnectorError {
    let (display_name, limit) = (server.display_name(), limit.as_millis());
    let message = format!("connecting to `{display_name}` timed out after {limit} ms");
    ConnectorError::new(ErrorKind::Unavailable, message)
}
