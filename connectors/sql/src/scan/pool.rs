//! Keeps a connection open from one table to the next.

use std::{
    ops::Deref,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError,
    scan::{ChecksumColumn, RangeChecksum, RowVisitor, TableDescription},
};
use tokio::time::Instant;

use super::reader::{RowValueSupport, SqlScanReader, TableSegment};
use crate::query::reader::SqlQueryOrigin;

/// A connection that has been idle for longer is replaced, because the server may have closed it.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// Holds at most one idle connection.
pub struct ConnectionPool<C>(Arc<Mutex<Option<(C, Instant)>>>);

impl<C> Default for ConnectionPool<C> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<C> ConnectionPool<C> {
    /// Takes the idle connection, or else awaits `connect`.
    pub(super) async fn take(
        &self,
        connect: impl Future<Output = Result<C, ConnectorError>>,
    ) -> Result<C, ConnectorError> {
        match self.take_idle() {
            Some(connection) => Ok(connection),
            None => connect.await,
        }
    }

    pub(super) fn take_idle(&self) -> Option<C> {
        let (connection, since) = self
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()?;
        (since.elapsed() < IDLE_MAX).then_some(connection)
    }

    /// Returns a connection whose last call has succeeded.
    pub(super) fn put(&self, connection: C) {
        let idle = (connection, Instant::now());
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(idle);
    }
}

impl<R: SqlScanReader> ConnectionPool<R> {
    /// Lends the idle reader, or else awaits `connect`.
    pub async fn lend(
        &self,
        connect: impl Future<Output = Result<R, ConnectorError>>,
    ) -> Result<PooledReader<R>, ConnectorError> {
        Ok(PooledReader {
            reader: Some(self.take(connect).await?),
            pool: Self(self.0.clone()),
            succeeded_at: None,
        })
    }
}

/// A reader that returns to its pool when it is dropped, unless its last call failed or was canceled.
pub struct PooledReader<R> {
    /// `None` only while it is being dropped.
    reader: Option<R>,
    pool: ConnectionPool<R>,
    succeeded_at: Option<Instant>,
}

impl<R> PooledReader<R> {
    fn begin_call(&mut self) -> &mut R {
        self.succeeded_at = None;
        self.reader.as_mut().expect("it has not been dropped")
    }

    fn end_call<T>(&mut self, result: Result<T, ConnectorError>) -> Result<T, ConnectorError> {
        self.succeeded_at = result.is_ok().then(Instant::now);
        result
    }
}

impl<R> Deref for PooledReader<R> {
    type Target = R;

    fn deref(&self) -> &R {
        self.reader.as_ref().expect("it has not been dropped")
    }
}

impl<R> Drop for PooledReader<R> {
    fn drop(&mut self) {
        if self
            .succeeded_at
            .is_some_and(|time| time.elapsed() < IDLE_MAX)
            && let Some(reader) = self.reader.take()
        {
            self.pool.put(reader);
        }
    }
}

#[async_trait]
impl<R: SqlScanReader> SqlScanReader for PooledReader<R> {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<Option<TableDescription>, ConnectorError> {
        let result = self.begin_call().describe(origin).await;
        self.end_call(result)
    }

    fn row_value_support(&self) -> RowValueSupport {
        R::row_value_support(self)
    }

    fn quote_identifier(&self, name: &str) -> String {
        R::quote_identifier(self, name)
    }

    fn select_item(&self, column: usize) -> String {
        R::select_item(self, column)
    }

    fn literal(&self, column: usize, json: &str) -> Option<String> {
        R::literal(self, column, json)
    }

    async fn stream(
        &mut self,
        sql: &str,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        let result = self.begin_call().stream(sql, columns, visitor).await;
        self.end_call(result)
    }

    async fn segment(
        &mut self,
        table: &str,
        start: Option<i64>,
    ) -> Result<TableSegment, ConnectorError> {
        let result = self.begin_call().segment(table, start).await;
        self.end_call(result)
    }

    async fn checksum(
        &mut self,
        select: &str,
        columns: &[ChecksumColumn],
    ) -> Result<RangeChecksum, ConnectorError> {
        let result = self.begin_call().checksum(select, columns).await;
        self.end_call(result)
    }
}
