//! Server-side cursors, which return documents in batches of raw BSON.

use std::time::Duration;

use bson::{RawDocument, RawDocumentBuf, Timestamp, rawdoc};
use futures_util::{StreamExt as _, TryStreamExt as _, future::BoxFuture, stream::BoxStream};
use hermod_sdk::{ConnectorError, ErrorKind};
use mongodb::{options::RunCursorCommandOptions, raw_batch_cursor::RawBatch};
use tokio::time::timeout;

use super::MongodbClient;
use crate::mongodb::error::MongodbCommandError;

/// Time limit for a batch that is expected to be slow (I9).
const SLOW_BATCH_TIMEOUT: Duration = Duration::from_hours(6);

/// The settings for a cursor's later batches.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MongodbFetchOptions {
    /// Maximum number of documents. The server also limits each batch to 16 MiB.
    pub(crate) batch_size: Option<u32>,
    /// How long a change stream waits for an event.
    pub(crate) await_time: Option<Duration>,
}

/// An open cursor. Dropping it closes it on the server.
pub(crate) struct MongodbCursor {
    batches: BoxStream<'static, mongodb::error::Result<RawBatch>>,
    client: MongodbClient,
}

/// One batch from a cursor.
pub(crate) struct MongodbCursorBatch(RawBatch);

impl MongodbCursorBatch {
    pub(crate) fn documents(&self) -> Result<Vec<&RawDocument>, ConnectorError> {
        let documents = self.0.doc_slices().ok().and_then(|documents| {
            let documents = documents.into_iter();
            documents
                .map(|document| document.ok()?.as_document())
                .collect()
        });
        documents.ok_or_else(|| {
            let message = "cannot parse the server's cursor response";
            ConnectorError::new(ErrorKind::Unavailable, message)
        })
    }

    /// Returns the change stream's resume token after this batch.
    pub(crate) fn resume_token(&self) -> Option<&RawDocument> {
        let cursor = self.0.as_raw_document().get_document("cursor").ok()?;
        cursor.get_document("postBatchResumeToken").ok()
    }

    /// Returns the latest time that the server knows of.
    pub(crate) fn cluster_time(&self) -> Option<Timestamp> {
        let time = self.0.as_raw_document().get_document("$clusterTime").ok()?;
        time.get_timestamp("clusterTime").ok()
    }
}

impl MongodbCursor {
    /// Returns the next batch, which may be empty, or `None` after the last one.
    pub(crate) fn next(
        &mut self,
    ) -> BoxFuture<'_, Result<Option<MongodbCursorBatch>, MongodbCommandError>> {
        Box::pin(async move {
            let batch = self.client.within_deadline(self.batches.try_next()).await?;
            Ok(batch.map(MongodbCursorBatch))
        })
    }

    /// Like [`next`](Self::next), but keeps waiting while the deployment responds to other commands.
    pub(crate) fn next_slow(
        &mut self,
    ) -> BoxFuture<'_, Result<Option<MongodbCursorBatch>, MongodbCommandError>> {
        Box::pin(async move {
            let patient = self.client.with_timeout(SLOW_BATCH_TIMEOUT);
            let mut batch = Box::pin(patient.within_deadline(self.batches.try_next()));
            loop {
                if let Ok(result) = timeout(self.client.command_timeout, &mut batch).await {
                    return Ok(result?.map(MongodbCursorBatch));
                }
                self.client.run_command(rawdoc! {"ping": 1}).await?;
            }
        })
    }
}

impl MongodbClient {
    /// Runs a query.
    pub(crate) fn open_cursor(
        &self,
        command: RawDocumentBuf,
        fetch: MongodbFetchOptions,
    ) -> BoxFuture<'_, Result<MongodbCursor, MongodbCommandError>> {
        Box::pin(async move {
            let mut options = RunCursorCommandOptions::default();
            options.selection_criteria = Some(self.members.clone());
            (options.batch_size, options.max_time) = (fetch.batch_size, fetch.await_time);
            let database = self.driver.client.database(&self.database);
            let command = database.run_raw_cursor_command(command);
            let batches = command.with_options(options).batch();
            Ok(MongodbCursor {
                batches: self.within_deadline(Box::pin(batches)).await?.boxed(),
                client: self.clone(),
            })
        })
    }

    /// Runs a query and passes each document to `visit` as it arrives.
    pub(crate) async fn for_each(
        &self,
        command: RawDocumentBuf,
        action: &str,
        mut visit: impl FnMut(&RawDocument) + Send,
    ) -> Result<(), ConnectorError> {
        let to_error = |failure: MongodbCommandError| failure.into_connector_error(action);
        let cursor = self.open_cursor(command, MongodbFetchOptions::default());
        let mut cursor = cursor.await.map_err(to_error)?;
        while let Some(batch) = cursor.next().await.map_err(to_error)? {
            batch.documents()?.into_iter().for_each(&mut visit);
        }
        Ok(())
    }

    /// Runs a query and returns all its documents.
    pub(crate) async fn fetch_all(
        &self,
        command: RawDocumentBuf,
        action: &str,
    ) -> Result<Vec<RawDocumentBuf>, ConnectorError> {
        let mut documents = Vec::new();
        let collect = |document: &RawDocument| documents.push(document.to_owned());
        self.for_each(command, action, collect).await?;
        Ok(documents)
    }
}
