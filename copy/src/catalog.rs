//! Connects to either side of a copy to read its schema or to change it.

use std::collections::BTreeSet;

use async_trait::async_trait;
use hermod_connectors::internal::{
    SqlSession, SqlSessionError, mysql_session, postgres_session, sqlite_session,
};
use hermod_host::error::CommandError;
use hermod_migration::{
    DatabaseEngine, DatabaseSchema, MigrationError, SchemaSession, StatementError, TableName,
    TextRows, read_schema,
};
use hermod_sdk::{ErrorKind, Message};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::{
    document::{login_options, with_options},
    endpoint::{CopyEndpoint, CopySide},
    error::{failed, refused},
    request::CopyRequest,
    url::{DatabaseUrl, ServerKind},
};

/// A connection to one side.
pub(crate) struct CatalogSession {
    inner: Box<dyn SqlSession>,
    engine: DatabaseEngine,
}

/// Returns the engine of an endpoint that is a SQL database with a schema.
pub(crate) fn engine_of(endpoint: &CopyEndpoint) -> Option<DatabaseEngine> {
    match (endpoint, endpoint.server_kind()) {
        (CopyEndpoint::Sqlite(_), _) => Some(DatabaseEngine::Sqlite),
        (_, Some(ServerKind::Postgres)) => Some(DatabaseEngine::Postgres),
        (_, Some(ServerKind::Mysql)) => Some(DatabaseEngine::Mysql),
        _ => None,
    }
}

/// Returns the names that a schema has for the tables of a copy.
pub(crate) fn names_of(tables: &[Message]) -> BTreeSet<TableName> {
    tables
        .iter()
        .map(|table| (table.schema.to_string(), table.table.to_string()).into())
        .collect()
}

/// Returns the libpq variables with which PostgreSQL's programs reach one side.
pub(crate) async fn libpq_login(
    request: &CopyRequest,
    side: CopySide,
) -> Result<Vec<(&'static str, String)>, CommandError> {
    let (CopyEndpoint::Server(url), options) = endpoint_of(request, side) else {
        return Ok(Vec::new());
    };
    postgres_session::libpq_environment(&settings(url, options)?)
        .await
        .map_err(|error| match error.kind() {
            ErrorKind::Unavailable => failed(error.report()),
            _ => refused(
                error.report(),
                "use the direct address of the source's server as FROM",
            ),
        })
}

fn endpoint_of(request: &CopyRequest, side: CopySide) -> (&CopyEndpoint, &[String]) {
    match side {
        CopySide::From => (&request.from, &request.arguments.from_option),
        CopySide::To => (&request.to, &request.arguments.to_option),
    }
}

fn settings<T: DeserializeOwned>(url: &DatabaseUrl, options: &[String]) -> Result<T, CommandError> {
    let config = with_options(
        json!({"connection_string": url.reveal()}),
        &login_options(options),
    )?;
    serde_json::from_value(config).map_err(failed)
}

impl CatalogSession {
    /// Connects to a side for which [`engine_of`] has an answer.
    pub(crate) async fn open(request: &CopyRequest, side: CopySide) -> Result<Self, CommandError> {
        let (endpoint, options) = endpoint_of(request, side);
        let (inner, engine) = match endpoint {
            CopyEndpoint::Sqlite(path) => {
                (sqlite_session::open(path).await, DatabaseEngine::Sqlite)
            }
            CopyEndpoint::Server(url) if url.kind == ServerKind::Postgres => {
                let settings = settings(url, options)?;
                let opening = postgres_session::open(&settings, side == CopySide::From);
                (Box::pin(opening).await, DatabaseEngine::Postgres)
            }
            CopyEndpoint::Server(url) => {
                let settings = settings(url, options)?;
                (
                    Box::pin(mysql_session::open(&settings)).await,
                    DatabaseEngine::Mysql,
                )
            }
            CopyEndpoint::File(..) | CopyEndpoint::Export(_) | CopyEndpoint::Stdout => {
                unreachable!("a file has no schema")
            }
        };

        let inner = inner
            .map_err(|error| failed(format!("cannot use `{endpoint}`: {}", error.report())))?;
        Ok(Self { inner, engine })
    }

    pub(crate) async fn read_schema(&mut self) -> Result<DatabaseSchema, CommandError> {
        let engine = self.engine;
        read_schema(self, engine)
            .await
            .map_err(|error| failed(format!("cannot read a schema: {error}")))
    }
}

/// Reads the schema of one side.
pub(crate) async fn read(
    request: &CopyRequest,
    side: CopySide,
) -> Result<DatabaseSchema, CommandError> {
    CatalogSession::open(request, side)
        .await?
        .read_schema()
        .await
}

/// Converts an error that occurs before anything is changed.
pub(crate) fn planning_error(error: MigrationError) -> CommandError {
    let hint = match error {
        MigrationError::DumpMissing { .. }
        | MigrationError::DumpTooOld { .. }
        | MigrationError::DumpUnusable { .. } => {
            "install PostgreSQL's client programs of the source's version or later, and put them \
             on the `PATH` or name them with `--pg-dump`"
        }
        MigrationError::CastSyntax(_)
        | MigrationError::CastUnused(_)
        | MigrationError::CastType { .. } => {
            "write it like `--cast datetime=timestamptz` or `--cast users.token=uuid`"
        }
        MigrationError::NameTooLong(_) => {
            "rename it at the source, or leave its table out with `--tables`"
        }
        MigrationError::NoTargetSchema => "create one, or name one with `--into 'SCHEMA.{table}'`",
        MigrationError::Dependent(_) => "drop that yourself, or migrate into an empty database",
        MigrationError::Statement(_)
        | MigrationError::Catalog(_)
        | MigrationError::DumpFailed(_) => {
            return failed(error);
        }
    };
    refused(error, hint)
}

#[async_trait]
impl SchemaSession for CatalogSession {
    async fn run(&mut self, sql: &str) -> Result<TextRows, StatementError> {
        self.inner.run(sql).await.map_err(|error| StatementError {
            message: error.to_string(),
            code: match error {
                SqlSessionError::Refused { code, .. } => Some(code),
                SqlSessionError::Connection(_) => None,
            },
        })
    }
}
