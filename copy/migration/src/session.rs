//! The connection through which a database is read and changed, and the errors of this crate.

use std::{io, path::PathBuf};

use async_trait::async_trait;

/// The rows of a result. Each value is text or NULL.
pub type TextRows = Vec<Vec<Option<String>>>;

/// A connection to a database.
#[async_trait]
pub trait SchemaSession: Send {
    /// Runs a statement and returns its rows. PostgreSQL takes several, as one transaction.
    async fn run(&mut self, sql: &str) -> Result<TextRows, StatementError>;
}

/// A statement that did not run.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct StatementError {
    /// PostgreSQL's SQLSTATE or MySQL's error number. `None` if the connection failed.
    pub code: Option<String>,
    /// The cause.
    pub message: String,
}

/// Why a schema cannot be read or planned.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum MigrationError {
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error("the server's catalog has an unexpected form: {0}")]
    Catalog(#[from] serde_json::Error),
    #[error("`pg_dump` was not found {place}; it must be of version {needed} or later")]
    DumpMissing { place: String, needed: u32 },
    #[error("`{path}` is too old: it is of version {found}, and the server of version {needed}")]
    DumpTooOld {
        path: PathBuf,
        found: u32,
        needed: u32,
    },
    #[error("cannot run `{path}`: {source}")]
    DumpUnusable { path: PathBuf, source: io::Error },
    #[error("`pg_dump` failed: {0}")]
    DumpFailed(String),
    #[error("`{0}` is not of the form TYPE=TYPE or TABLE.COLUMN=TYPE")]
    CastSyntax(String),
    #[error("`--cast {0}` matches no column of the selected tables")]
    CastUnused(String),
    #[error("`--cast {cast}` names no type of the target: {source}")]
    CastType {
        cast: String,
        source: StatementError,
    },
    #[error("the name `{0}` is longer than the 63 bytes that PostgreSQL allows")]
    NameTooLong(String),
    #[error("the target has no schema to create tables in. Check its `search_path`")]
    NoTargetSchema,
    #[error("the tables cannot be replaced, because the target would also lose {0}")]
    Dependent(String),
}

/// Returns a value of a row, or an empty string for NULL.
pub(crate) fn text(row: &[Option<String>], index: usize) -> &str {
    row.get(index)
        .and_then(Option::as_deref)
        .unwrap_or_default()
}

/// Returns a value of a result's first row, or an empty string if there is none.
pub(crate) fn first_text(rows: &TextRows, index: usize) -> &str {
    rows.first().map_or("", |row| text(row, index))
}
