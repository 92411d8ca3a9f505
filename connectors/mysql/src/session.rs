//! A [`SqlSession`] with MySQL or MariaDB.

use async_trait::async_trait;
use hermod_connectors_kit::session::{SqlSession, SqlSessionError, SqlTextRows};
use hermod_sdk::ConnectorError;

use crate::{MysqlOptions, client::MysqlSession, error::MysqlSessionError};

/// Connects with a sink's settings.
pub async fn open(options: &MysqlOptions) -> Result<Box<dyn SqlSession>, ConnectorError> {
    let mut session = MysqlSession::connect(&options.connect_options()?).await?;
    session.accept_single_statements().await?;
    Ok(Box::new(session))
}

#[async_trait]
impl SqlSession for MysqlSession {
    async fn run(&mut self, sql: &str) -> Result<SqlTextRows, SqlSessionError> {
        let mut rows = Vec::new();
        if !self.query(sql).await.map_err(session_error)? {
            return Ok(rows);
        }

        while let Some(row) = self.next_row().await.map_err(session_error)? {
            let values = row
                .fields()
                .map(|field| field.map(|bytes| String::from_utf8_lossy(bytes).into_owned()));
            rows.push(values.collect());
        }
        Ok(rows)
    }
}

fn session_error(error: MysqlSessionError) -> SqlSessionError {
    match error {
        MysqlSessionError::Server { code, text, .. } => SqlSessionError::Refused {
            code: code.to_string(),
            message: text,
        },
        other => SqlSessionError::Connection(other.into()),
    }
}
