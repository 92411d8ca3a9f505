//! A connection that runs the caller's own statements, for reading catalogs and applying DDL.

use async_trait::async_trait;
use hermod_sdk::ConnectorError;

/// The rows of a result. Each value is text or NULL.
pub type SqlTextRows = Vec<Vec<Option<String>>>;

/// Why a statement did not run.
#[derive(Debug, thiserror::Error)]
pub enum SqlSessionError {
    /// The server refused it.
    #[error("{message}")]
    Refused {
        /// PostgreSQL's SQLSTATE, or MySQL's error number.
        code: String,
        /// The server's explanation.
        message: String,
    },
    /// The connection failed.
    #[error("{}", .0.report())]
    Connection(#[from] ConnectorError),
}

/// A connection to a SQL database whose statements have no time limit.
#[async_trait]
pub trait SqlSession: Send {
    /// Runs a statement and returns its rows. PostgreSQL takes several, as one transaction.
    async fn run(&mut self, sql: &str) -> Result<SqlTextRows, SqlSessionError>;
}
